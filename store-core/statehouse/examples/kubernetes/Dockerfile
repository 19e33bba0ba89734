# In the root of the repository: docker buildx build --load -f store-core/statehouse/examples/kubernetes/Dockerfile -t jobs:1 .
FROM rust:1-trixie AS build
WORKDIR /source
COPY . .
RUN cargo build --locked --release --package statehouse --example kubernetes

FROM debian:trixie-slim
COPY --from=build /source/target/release/examples/kubernetes /usr/local/bin/jobs
USER 1000:1000
ENTRYPOINT ["jobs"]
