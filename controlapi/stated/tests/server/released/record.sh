#!/usr/bin/env bash
# record.sh BINARIES OUT: writes the server fixtures of a release to the new directory OUT. Needs `faketime`.
#
# The clock is set back until every certificate has expired, so no later day differs from today. The keys protect nothing.
set -euo pipefail
if [[ -z ${FAKETIME:-} ]]; then exec faketime --exclude-monotonic '2001-01-01' "$0" "$@"; fi
PATH="$(realpath "$1"):$PATH" out=$(realpath "$2") work=$(mktemp -d)
mkdir "$out" "$out"/{single,three,alone,locked}
cd "$work"
trap 'jobs -rp | xargs -r kill -9 || true; rm -rf "$work"' EXIT
export STATE_HOST=unix://$work/1.sock

await() { for _ in {1..600}; do eval "$1" && return; sleep 0.1; done; echo "timed out: $1" >&2; exit 1; }
start() {
    : >"$1.out"
    stated --state-dir "$1" --listen "unix://$work/$1.sock" --log warn "${@:2}" >"$1.out" &
    await "grep -q ^try: $1.out"
}
status() { statectl cluster status -o json; }
# Copies the directories while the servers run, as a crash would leave them. Retries if the state changes meanwhile.
keep() {
    await "status >status.json && sleep 2 && cp -r status.json ${*:2} '$out/$1' && status | cmp -s status.json"
}

start 1
printf hunter2 | statectl secret create password - -l team=web
printf 'listen 80' | statectl config create site -
printf x | statectl config create removed -
statectl config rm removed
statectl network create --subnet 10.9.0.0/24 net
statectl apply -f - <<<'{"kind": "volume", "spec": {"annotations": {"name": "data"}, "driver": {"name": "d"}, "accessMode": {"mount": {}}}}'
statectl service create --name web --env A=1 --network net --secret password --config site -p 80:80 --constraint node.id==x nginx
statectl service update web --replicas 2
statectl network create --opt encrypted private
statectl service create --name api --replicas 3 --network net --network private -p 443 nginx
keep single 1
statectl save "$out/single/saved"
kill $! && wait

start 1 --listen-remote 127.0.0.1:0
first=$(statectl node ls -q)
token=$(statectl cluster ls -o json | sed -n 's/.*"manager": "\(.*\)".*/\1/p')
for n in 2 3; do STATED_TOKEN=$token start $n --listen-remote 127.0.0.1:0 --join "$(sed -n 's/^nodes join at: //p' 1.out)"; done
printf x | statectl config create replicated -
keep three 1 2 3

for node in $(statectl node ls -q | grep -v "$first"); do
    statectl node demote "$node"
    await "statectl node rm --force $node"
done
keep alone 1

statectl cluster update --autolock true
statectl cluster unlock-key -q >"$out/locked/unlock-key"
printf x | statectl config create encrypted -
keep locked 1

# These files only occupy disk space, and a start creates them again.
find "$out" -name reserve -delete
