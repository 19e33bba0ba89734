#!/usr/bin/env bash
# run.sh STATED WORK CLUSTER STEP...: boots an emulated machine (the guest), which runs the steps and prints a line for each check.
#
# `cargo xtask verify networks mesh` calls this script. The guest brings its own kernel, because virtual IPs need IPVS and encrypted
# networks need ESP. It has no network device and no disk, so it cannot change the host. The exit status is 0 only if the guest
# reports that all steps have passed. The directory WORK keeps the guest's `output`, and the `logs` of its servers.
set -euo pipefail
usage='usage: run.sh STATED WORK CLUSTER STEP...'
stated=${1:?$usage} work=${2:?$usage} cluster=${3:?$usage} steps=${4:?$usage}
for step in "${@:5}"; do steps+=,$step; done

"$(dirname "$0")/image.sh" "$stated" "$work"
cd "$work"
rm -f output logs

machine=(
    -machine 'pc,accel=tcg' -m 3072 -nodefaults -display none -net none -no-reboot
    # The guest's clock counts instructions and skips idle time. A busy host therefore causes no timeouts in the guest; otherwise
    # dockerd gives up on containerd after 15 s. Durations that the guest prints are not real time.
    -icount 'shift=0,sleep=off'
    -kernel vmlinuz -initrd initrd
    # The kernel passes CLUSTER and STEPS to guest/init.sh as environment variables.
    -append "console=ttyS0 quiet panic=-1 mitigations=off init_on_alloc=0 norandmaps CLUSTER=$cluster STEPS=$steps"
    -serial stdio -serial file:logs
)
if ! timeout --foreground --verbose 2h qemu-system-x86_64 "${machine[@]}" </dev/null |
    while IFS= read -r line; do echo "[$SECONDS s] ${line%$'\r'}"; done | tee output ||
    ! grep -q "] passed: $steps\$" output; then
    echo "error: the guest did not pass all steps; see $PWD/output and $PWD/logs" >&2
    exit 1
fi
