# shellcheck shell=bash
# The steps. xtask/src/verify/mesh.rs lists and describes them. `deploy` always runs first, and any of the others may follow it.

# What the stack should look like now: the version that `web` answers with, and the published port of `solo`.
VERSION=1 SOLO_PORT=8081

# deploy NONE|CMD SECONDS: deploys stack.yml without or with a health check. New tasks of `web` start to listen after that many seconds.
# With a health check, `web` has no template, because an engine would then lose its route in a failover (see docs/server/networks.md).
deploy() {
    local hostname='{{.Node.Hostname}}.{{.Task.Slot}}'
    [[ $1 == NONE ]] || hostname=
    VERSION=$VERSION HEALTH_CHECK=$1 DELAY=$2 WEB_HOSTNAME=$hostname manager stack deploy --resolve-image never -c /lab/stack.yml mesh >/dev/null
}

# change ARGUMENT...: runs `docker service` with the arguments.
change() { check "service $*" quietly manager service "$@"; }

quietly() { "$@" >/dev/null; }

# The task of `solo` runs on e2, so its port on e1 and its virtual IP test traffic between nodes.
expect_all_routes() {
    local protocol
    for protocol in tcp udp; do
        expect 2 "/$VERSION\$" from_task "$protocol" web 80 && expect 1 '^e2' from_task "$protocol" solo 80 || return
    done
    expect_published 2 "/$VERSION\$" 8080 && expect_published 1 '^e2' "$SOLO_PORT"
}

step_deploy() {
    check "the stack is accepted" deploy NONE 0 && expect_all_routes
}

# count_packets SERVICE: sends requests, and counts on the switch the ESP packets, and the VXLAN packets that show an answer from e2.
count_packets() {
    on switch iptables -Z || return
    check "$1 answers" quietly from_task tcp "$1" 80 12 || return
    { read -r ESP && read -r READABLE; } < <(on switch iptables -nvxL FORWARD | awk 'NR > 2 {print $1}')
}

step_encrypted() {
    on switch iptables -A FORWARD -p esp &&
        on switch iptables -A FORWARD -p udp --dport 4789 -m string --algo kmp --string e2. || return
    # The plain network shows that the second rule can find an answer.
    count_packets web || return
    check "plain network: $ESP ESP packets, $READABLE readable answers" test $((READABLE > 0)) = 1
    count_packets solo || return
    check "encrypted network: $ESP ESP packets, $READABLE readable answers" test $((ESP > 0 && READABLE == 0)) = 1
    on switch iptables -F
}

has_leader() { LEADER=$(leader) && [[ $LEADER ]]; }

find_leader() { check "all managers are reachable" await 120 has_leader; }

kill_leader() { check "the leader on $LEADER is killed" stop "stated-$LEADER" KILL; }

restart_manager() { stop "stated-$1" TERM && start_manager "$1"; }

step_kill() {
    find_leader || return
    start_load web
    kill_leader || return
    sleep 30
    check "the manager on $LEADER starts again" start_manager "$LEADER" || return
    sleep 30
    stop_load
    expect_all_routes
}

step_restart() {
    local name
    start_load web
    for name in "${MANAGERS[@]}"; do
        check "the manager on $name restarts" restart_manager "$name" || return
        sleep 15
    done
    stop_load
    expect_all_routes
}

# New tasks do not listen for 8 s, so requests fail if a task gets traffic before it is healthy.
step_update() {
    start_load web
    VERSION=$((VERSION + 1)) SOLO_PORT=8081
    check "the update is accepted" deploy CMD 8 && expect 2 "/$VERSION\$" from_task tcp web 80 || return
    # The load continues while the last old task stops.
    sleep 8
    stop_load
    expect_all_routes
}

# The update waits 8 s for each new task, so the leader dies in the middle of it.
step_failover() {
    find_leader || return
    start_load web
    VERSION=$((VERSION + 1)) SOLO_PORT=8081
    check "the update is accepted" deploy CMD 8 || return
    sleep 6
    kill_leader || return
    sleep 10
    check "the manager on $LEADER starts again" start_manager "$LEADER" && expect 2 "/$VERSION\$" from_task tcp web 80 || return
    sleep 8
    stop_load
    expect_all_routes
}

step_scale() {
    local replicas
    for replicas in 3 2; do
        change scale -d "mesh_web=$replicas" &&
            expect "$replicas" "/$VERSION\$" from_task tcp web 80 &&
            expect_published "$replicas" "/$VERSION\$" 8080 || return
    done
}

step_publish() {
    SOLO_PORT=8082
    change update -d --no-resolve-image --publish-rm 80/tcp --publish-rm 80/udp \
        --publish-add 8082:80/tcp --publish-add 8082:80/udp mesh_solo &&
        expect_published 1 '^e2' 8082 &&
        expect 1 '^!refused' from_outside tcp "${ADDRESS[e1]}" 8081 &&
        expect 1 '^!refused' from_outside tcp "${ADDRESS[e2]}" 8081
}

# The name SERVICE.NETWORK resolves to the virtual IP on that network.
step_network() {
    change update -d --no-resolve-image --network-add mesh_back mesh_solo &&
        expect 1 '^e2' from_task tcp mesh_solo.mesh_back 80 &&
        expect_all_routes
}

esp_keys() { on e2 ip xfrm state | grep -o 'spi 0x[0-9a-f]*'; }

# disjoint LINES LINES: neither list is empty, and they share no line.
disjoint() { [[ $1 && $2 ]] && ! grep -qxF "$1" <<<"$2"; }

# The leader replaces one of three keys every 12 hours of the wall clock.
step_keys() {
    local before
    before=$(esp_keys)
    start_load solo
    for _ in 1 2 3; do
        date -s "@$((EPOCHSECONDS + 13 * 3600))" >/dev/null
        sleep 10
    done
    stop_load
    check "all ESP keys are new" disjoint "$before" "$(esp_keys)"
    expect_all_routes
}

restart_engine() { stop "$1" TERM && start_engine "$1"; }

step_worker() {
    check "the engine of e2 restarts" restart_engine e2 && expect_all_routes
}

# Beside a manager, the restarted engine knows only itself as a gossip peer. The other engine looks for it once a minute.
step_engine() {
    check "the engine of e1 restarts" restart_engine e1 && expect_all_routes
}
