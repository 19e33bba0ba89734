# shellcheck shell=bash
# How the steps send requests and judge the answers. A task answers `NODE.SLOT/VERSION`; a failed request is a line that starts with `!`.

CHECKS=0 FAILURES=0

# check DESCRIPTION COMMAND...: prints and counts whether the command succeeds.
check() {
    CHECKS=$((CHECKS + 1))
    if "${@:2}"; then
        echo "ok    $1"
    else
        echo "FAIL  $1"
        FAILURES=$((FAILURES + 1))
        return 1
    fi
}

# all_checks_pass COMMAND...: a command that checks nothing does not pass.
all_checks_pass() {
    CHECKS=0 FAILURES=0
    "$@" && ((CHECKS > 0 && FAILURES == 0))
}

# from_task ARGUMENT...: runs the probe in the namespaces of the task of the service `client`.
from_task() {
    local pid words
    for pid in $(pidof probe); do
        # Other probes may end meanwhile.
        mapfile -d '' words 2>/dev/null <"/proc/$pid/cmdline" || continue
        if [[ ${words[2]:-} == client ]]; then
            nsenter -t "$pid" -n -m /bin/probe "$@"
            return
        fi
    done
    echo '!no-client'
    return 1
}

# from_outside ARGUMENT...: runs the probe on a machine outside the cluster.
from_outside() { on outside probe "$@"; }

# Prints how often each line of the input occurs.
tally() { sort | uniq -c | awk '{printf "%s%s x%s", (NR > 1 ? ", " : ""), $2, $1}'; }

# answers_match COUNT PATTERN: all lines of $ANSWERS match the pattern, and COUNT of them are distinct.
answers_match() { [[ $ANSWERS ]] && ! grep -qvE "$2" <<<"$ANSWERS" && (($(sort -u <<<"$ANSWERS" | wc -l) == $1)); }

ask_and_match() {
    ANSWERS=$("${@:3}" 12)
    answers_match "$1" "$2"
}

# expect COUNT PATTERN from_task|from_outside tcp|udp HOST PORT: waits until twelve requests in a row get matching answers.
expect() {
    local start=$SECONDS
    await 200 ask_and_match "$@"
    check "${*:3}: $(tally <<<"$ANSWERS") (after $((SECONDS - start)) s)" answers_match "$1" "$2"
}

# expect_published COUNT PATTERN PORT: the same for an ingress port, on both nodes and with both protocols.
expect_published() {
    local node protocol
    for node in e1 e2; do
        for protocol in tcp udp; do expect "$1" "$2" from_outside "$protocol" "${ADDRESS[$node]}" "$3" || return; done
    done
}

# start_load SERVICE: sends ten requests a second to the service's virtual IP, and as many to port 8080 of each node.
start_load() {
    local node
    rm -f /proc/[0-9]*/root/tmp/stop
    from_task tcp "$1" 80 0 >/lab/load.virtual-ip &
    LOADS=($!)
    for node in e1 e2; do
        from_outside tcp "${ADDRESS[$node]}" 8080 0 >"/lab/load.$node" &
        LOADS+=($!)
    done
}

# stop_load: checks that each sender ran until now, and that none of its requests failed.
stop_load() {
    local pid route file
    check "the load is still running" all_running "${LOADS[@]}"
    for pid in $(pidof probe); do touch "/proc/$pid/root/tmp/stop" 2>/dev/null; done
    wait "${LOADS[@]}"
    for route in virtual-ip e1 e2; do
        file=/lab/load.$route
        check "through $route, $(grep -c '^!' "$file") of $(wc -l <"$file") requests failed: $(tally <"$file")" only_answers "$file"
    done
}

all_running() {
    local pid
    for pid; do kill -0 "$pid" || return; done
}

only_answers() { [[ -s $1 ]] && ! grep -q '^!' "$1"; }
