//! `statectl`, the client. It is in this package so that one command installs or tests both programs.

fn main() -> std::process::ExitCode {
    statectl::main()
}
