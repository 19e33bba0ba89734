#!/bin/bash
# The guest's first process. It starts the cluster $CLUSTER, runs the steps in $STEPS (separated by commas), and turns the guest off.
#
# Starting a Go program is expensive under emulation, and dockerd starts several for each container. The guest's scripts therefore never
# poll with `docker`, enter containers with `nsenter`, and send requests with a small C program.
set -u
if [[ $$ != 1 || $0 != /init ]]; then
    echo "error: this script sets the clock and reboots, so it runs only in the guest; run 'cargo xtask verify networks mesh'" >&2
    exit 2
fi
# Without garbage collection, a Go program starts in half the instructions.
export PATH=/usr/bin:/usr/sbin HOME=/ GOGC=off GOMEMLIMIT=300MiB

# runc cannot pivot away from the initial file system, but it can from a bind mount of it.
if [[ ${1:-} != moved ]]; then
    mount --bind / /mnt && cd /mnt && mount --move . / && exec chroot . /init moved
    exit 1
fi

# shellcheck source-path=SCRIPTDIR source=cluster.sh
source /lab/cluster.sh
# shellcheck source-path=SCRIPTDIR source=checks.sh
source /lab/checks.sh
# shellcheck source-path=SCRIPTDIR source=steps.sh
source /lab/steps.sh

prepare_kernel() {
    mount -t proc proc /proc &&
        mount -t sysfs sys /sys &&
        mount -t devtmpfs dev /dev &&
        mount -t cgroup2 cgroup /sys/fs/cgroup &&
        ln -s /proc/self/fd /dev/fd || return
    # If ip_vs is loaded only after the engines have started, they cannot set net.ipv4.vs.* in their first load balancer.
    modprobe -a overlay br_netfilter vxlan ip_vs ip_vs_rr xt_ipvs esp4 xfrm_user || return
    # The engines' load balancers inherit this setting from the first namespace, but each dockerd sets it only in its own namespace.
    # Without it, IPVS counts connections, and every request times out.
    echo 1 >/proc/sys/net/ipv4/ip_forward
}

# Stops at the first step that fails, because later steps build on it.
run_steps() {
    local step
    check "Linux $(uname -r) has IPVS and ESP" prepare_kernel || return
    check "$(stated --version) runs a cluster ($CLUSTER)" start_cluster "$CLUSTER" || return
    for step in ${STEPS//,/ }; do
        echo "== $step"
        all_checks_pass "step_$step" || { echo "failed: $step; no later step has run"; return 1; }
    done
    echo "passed: $STEPS"
}

run_steps
print_logs >/dev/ttyS1 2>&1
reboot -f
