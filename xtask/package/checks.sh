#!/usr/bin/env bash
# The life of an installation, by the steps of the manual. run.sh runs this inside a throwaway copy of the machine.
set -Eeuo pipefail
if ! grep -qzx container=statehouse /proc/1/environ; then
    echo "error: this script would change this machine; run \`cargo xtask verify package\`" >&2
    exit 1
fi
trap 'echo "error: line $LINENO has failed: $BASH_COMMAND" >&2' ERR
trap '(($? == 0)) || diagnose >&2' EXIT

# An image without a registry: pulling it fails at once, and the engine uses its own copy.
export IMAGE=127.0.0.1:1/busybox:1
manager=unix:///run/statehouse/stated-docker.sock
configuration=/etc/statehouse/stated.toml

diagnose() {
    journalctl --no-pager --unit docker.service --grep 'level=(error|warning)' |
        grep -v 'kernel parameter\|registry\|grpc' | tail -n 20 || true
    journalctl --no-pager --lines 20 --unit stated.service --unit stated.socket
    statectl node ls || true
    statectl task ls --all || true
}
step() { echo "== $*"; }
same() { [[ $1 == "$2" ]] || { echo "expected \"$2\", but found \"$1\"" >&2 && false; }; }
has() { [[ $1 == *"$2"* ]] || { echo "expected \"$2\" in \"$1\"" >&2 && false; }; }
fails() { ! "$@" &>/dev/null; }
eventually() {
    local end=$((SECONDS + 120))
    until "$@" &>/dev/null; do
        ((SECONDS < end)) || { "$@" && return || return 1; }
        sleep 0.3
    done
}
pid() { systemctl show --property MainPID --value "$1"; }
containers() { docker ps --quiet --filter status=running | sort; }
as_nobody() { setpriv --reuid nobody --regid "$1" --clear-groups "${@:2}"; }

deploy() {
    docker stack deploy --resolve-image never --compose-file - shop <<'END'
version: "3.8"
x-common: &common {image: "$IMAGE", command: /busybox sleep 1000, stop_grace_period: 0s}
services:
  web:
    <<: *common
    deploy: {endpoint_mode: dnsrr}
  proxy:
    <<: *common
    volumes: ["/var/run/docker.sock:/socket"]
    deploy: {endpoint_mode: dnsrr, placement: {constraints: [node.role == manager]}}
END
}

# Succeeds if both tasks run, and the socket in the proxy's container leads to a manager.
stack_runs() {
    local process
    process=$(docker inspect --format '{{.State.Pid}}' "$(docker ps --quiet --filter name=shop_proxy)") &&
        same "$(docker --host "unix:///proc/$process/root/socket" service ls --format '{{.Replicas}}' | xargs)" "1/1 1/1"
}

# Runs a command that restarts the manager. Succeeds if that replaces no container.
keeps_containers() {
    local before server
    before=$(containers) server=$(pid stated)
    "$@"
    eventually stack_runs
    fails same "$(pid stated)" "$server"
    eventually has_paired
    # The leader acts on a pairing at once. A new task shows that the engine has received everything that came before it.
    docker service create --quiet --no-resolve-image --name marker --mode replicated-job "$IMAGE" /busybox true >/dev/null
    docker service rm marker >/dev/null
    same "$(containers)" "$before"
}

has_paired() { has "$(journalctl "_PID=$(pid stated)")" "the engine of this machine runs tasks"; }

request_while_stopped() {
    systemctl stop stated.service
    has "$(docker service ls)" shop_web
}

crash() {
    systemctl kill --signal KILL stated.service
    has "$(docker service ls)" shop_web
}

step "a swarm of Docker runs a stack"
systemctl start systemd-journald docker
tar --create --dereference --directory "$(dirname "$(command -v busybox)")" busybox | docker import - "$IMAGE"
docker swarm init >/dev/null
deploy
eventually stack_runs

step "the installation changes nothing about that engine"
engine() { pid docker && containers && stat --format '%i %a %G' /run/docker.sock && docker info --format '{{json .Swarm}}'; }
before=$(engine)
dpkg --install /tmp/statehouse.deb
same "$(engine)" "$before"
fails systemctl is-active stated.service stated.socket
fails systemctl is-enabled stated.service stated.socket
same "$(dpkg --verify statehouse)" ""
same "$(systemd-analyze verify stated.service stated.socket 2>&1)" ""
stated --config $configuration config check
has "$(man statectl-service-create)" --replicas
has "$(bash -c '. /usr/share/bash-completion/completions/stated && complete -p')" stated

step "neither does a start"
systemctl start stated
same "$(engine)" "$before"
has "$(docker --host $manager swarm leave --force 2>&1 || true)" "stated import"
same "$(engine)" "$before"
systemctl stop stated.socket stated

step "the swarm moves"
systemctl stop docker.socket docker
stated import /var/lib/docker/swarm --engine
systemctl enable --now stated
export DOCKER_HOST=$manager
eventually stack_runs
has "$(statectl node ls)" PAIRED

step "a new cluster runs a stack"
docker swarm leave --force
docker swarm init
deploy
eventually stack_runs

step "the group docker may use both sockets, and others may not"
as_nobody docker docker service ls
as_nobody docker statectl --host unix:///run/statehouse/stated.sock service ls
fails as_nobody nogroup docker service ls
fails as_nobody nogroup statectl --host unix:///run/statehouse/stated.sock service ls

step "tasks with the socket survive a restart and a crash of the manager"
keeps_containers request_while_stopped
keeps_containers crash

step "an upgrade keeps them, too, and the configuration"
echo 'drain-seconds = 7' >>$configuration
dpkg-deb --raw-extract /tmp/statehouse.deb /tmp/next
sed --in-place '/^Version:/s/$/+next/' /tmp/next/DEBIAN/control
dpkg-deb -Znone --build /tmp/next /tmp/next.deb
keeps_containers dpkg --install /tmp/next.deb
has "$(<$configuration)" 'drain-seconds = 7'

step "the manager serves /var/run/docker.sock"
unset DOCKER_HOST
systemctl stop stated.socket stated docker.socket docker
cp -R /usr/share/statehouse/docker-sock/. /etc/systemd/system
systemctl daemon-reload
systemctl start stated
eventually stack_runs
has "$(docker node ls)" Leader
has "$(as_nobody docker docker run --rm --volume /var/run/docker.sock:/socket "$IMAGE" /busybox stat -c %i /socket)" \
    "$(stat --format %i /run/docker.sock)"
# An ssh:// context runs this command on the machine.
has "$(printf 'GET /services HTTP/1.0\r\n\r\n' | docker system dial-stdio)" shop_web
keeps_containers systemctl restart stated
systemctl restart docker
eventually stack_runs

step "a manager that is its own engine says so"
has "$(systemd-socket-activate --listen /tmp/own.sock stated --state-dir /tmp/own --engine /tmp/own.sock 2>&1 &
    eventually test -S /tmp/own.sock && fails docker --host unix:///tmp/own.sock ps)" "would call itself"

step "a removal and a purge keep the state and the containers"
before=$(containers)
has "$(dpkg --remove statehouse)" "move the engine back"
fails systemctl is-active stated.service stated.socket
test -e $configuration
has "$(dpkg --purge statehouse)" "/var/lib/statehouse is kept"
same "$(find /etc -path '/etc/statehouse*' -or -name 'stated.service' -or -name 'stated.socket')" ""
same "$(DOCKER_HOST=unix:///run/docker-engine.sock containers)" "$before"
systemctl stop docker.socket docker
rm /etc/systemd/system/*.d/statehouse.conf
systemctl daemon-reload
systemctl start docker

step "the tarball continues with that state"
hash -r
tar -xf /tmp/statehouse.tar.gz -C /usr/local --strip-components=1 --no-overwrite-dir
mkdir -p /etc/statehouse && cp -n /usr/local/share/statehouse/stated.toml /etc/statehouse
systemd-sysusers statehouse.conf && systemctl daemon-reload
same "$(systemd-analyze verify stated.service stated.socket 2>&1)" ""
systemctl enable --now stated
export DOCKER_HOST=$manager
eventually stack_runs

step "a backup brings the cluster back"
statectl save /tmp/backup
systemctl stop stated.socket stated
rm -r /var/lib/statehouse
stated &
eventually statectl service ls
statectl restore --yes /tmp/backup
kill $! && wait $!
echo 'advertise = "10.77.0.1:2377"' >>$configuration
systemctl enable --now stated
eventually stack_runs
step "all checks have passed"
