# shellcheck shell=bash
# The cluster in the guest: machines, which are network namespaces on one switch, and the engines and the managers that run on them.

# The engines run on e1 and e2. Managers run there, or on m1. The machine `outside` is not part of the cluster.
declare -A ADDRESS=([m1]=10.77.0.1 [e1]=10.77.0.21 [e2]=10.77.0.22 [outside]=10.77.0.99)
declare -A PID
# No registry has this image. Pulling it fails at once, and each engine uses its own copy.
export IMAGE=127.0.0.1:1/probe:1

# await SECONDS COMMAND...: repeats the command until it succeeds. Fails if the time runs out.
await() {
    local end=$((SECONDS + $1))
    until "${@:2}"; do
        ((SECONDS < end)) || return 1
        sleep 2
    done
}

# on MACHINE COMMAND...
on() { nsenter "--net=/lab/machines/$1" "${@:2}"; }

# engine MACHINE ARGUMENT...: runs `docker` with the engine of that machine.
engine() { docker -H "unix:///lab/$1/docker.sock" "${@:2}"; }

# manager ARGUMENT...: runs `docker` with the Docker API of the `stated` on the machine $MANAGER.
manager() { docker -H "unix:///lab/$MANAGER/stated-docker.sock" "$@"; }

# start NAME MACHINE TEXT COMMAND...: starts a server, and waits until it prints the text.
start() {
    local log=/lab/logs/$1
    [[ ! -e $log ]] || cat "$log" >>"$log.earlier"
    : >"$log"
    nsenter "--net=/lab/machines/$2" unshare --uts sh -c "hostname $2; exec \"\$@\"" - "${@:4}" >>"$log" 2>&1 </dev/null &
    PID[$1]=$!
    await 120 grep -q "$3" "$log"
}

# stop NAME SIGNAL: fails if the server has already ended.
stop() {
    kill "-$2" "${PID[$1]}" || return
    wait "${PID[$1]}" 2>/dev/null || true
}

# start_engine MACHINE
start_engine() {
    start "$1" "$1" 'API listen on' dockerd --storage-driver overlay2 \
        --data-root "/lab/$1/data" --exec-root "/lab/$1/exec" --pidfile "/lab/$1/pid" -H "unix:///lab/$1/docker.sock"
}

# start_manager MACHINE OPTION...
start_manager() {
    local engine=()
    [[ $1 == m1 ]] || engine=(--engine "unix:///lab/$1/docker.sock")
    start "stated-$1" "$1" 'try:' stated --state-dir "/lab/$1/state" --listen "unix:///lab/$1/stated.sock" \
        --docker-socket "unix:///lab/$1/stated-docker.sock" "${engine[@]}" "${@:2}" --listen-remote 0.0.0.0:2377 \
        --advertise "${ADDRESS[$1]}:2377"
}

# Prints the machine of the leader, once all managers are reachable.
leader() {
    local nodes
    nodes=$(manager node ls --format '{{.ManagerStatus}} {{.Hostname}}') &&
        (($(grep -cE '^(Leader|Reachable) ' <<<"$nodes") == ${#MANAGERS[@]})) &&
        sed -n 's/^Leader //p' <<<"$nodes"
}

create_machines() {
    local name
    mkdir -p /lab/{machines,logs,e1,e2,m1}
    for name in switch "${!ADDRESS[@]}"; do
        touch "/lab/machines/$name"
        unshare "--net=/lab/machines/$name" ip link set lo up || return
    done
    on switch ip link add br0 up type bridge || return
    for name in "${!ADDRESS[@]}"; do
        on switch ip link add "to-$name" up master br0 type veth peer name eth0 netns "/lab/machines/$name" &&
            on "$name" ip addr add "${ADDRESS[$name]}/24" dev eth0 &&
            on "$name" ip link set eth0 up || return
    done
}

# start_cluster three|pair|alone: there is a manager on each machine, one beside the engine of e1, or one without an engine.
start_cluster() {
    local name workers token
    case $1 in
        three) MANAGERS=(e1 e2 m1) workers=() ;;
        pair) MANAGERS=(e1) workers=(e2) ;;
        alone) MANAGERS=(m1) workers=(e1 e2) ;;
        *) return 1 ;;
    esac
    MANAGER=${MANAGERS[0]}
    create_machines || return
    for name in e1 e2; do
        start_engine "$name" && tar -C /lab/image -c . | engine "$name" import - "$IMAGE" >/dev/null || return
    done
    start_manager "$MANAGER" && token=$(manager swarm join-token -q manager) || return
    for name in "${MANAGERS[@]:1}"; do STATED_TOKEN=$token start_manager "$name" --join "${ADDRESS[$MANAGER]}:2377" || return; done
    token=$(manager swarm join-token -q worker) || return
    for name in "${workers[@]}"; do
        engine "$name" swarm join --token "$token" "${ADDRESS[$MANAGER]}:2377" >/dev/null || return
    done
}

print_logs() {
    manager stack ps --no-trunc mesh
    tail -n 300 /lab/logs/*
}
