#!/usr/bin/env bash
# A throwaway copy of this machine, with its own systemd and no network. Sourced by run.sh.
#
# The copy is an overlay over the root file system, in namespaces of its own. It gets none of the machine's sockets, enabled units or
# containers, and it cannot write to the machine's files or kernel settings.

scratch=$(mktemp -d)
cgroup=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/statehouse-package-$$

# Builds the root of the copy, and becomes its systemd. Runs in the new namespaces.
become_init() {
    set -euo pipefail
    local root=$1/root device
    mount -t tmpfs none "$1"
    mkdir "$1"/{root,upper,work}
    mount -t overlay overlay -o "lowerdir=/,upperdir=$1/upper,workdir=$1/work" "$root"
    cd "$root"
    mkdir -p var/lib/{docker,containerd} etc/docker
    for directory in dev run tmp var/lib/{docker,containerd} etc/{docker,systemd/system}; do
        mount -t tmpfs -o mode=755 none "$directory"
    done
    chmod 1777 tmp
    for device in null zero full random urandom tty; do
        cp -a "/dev/$device" dev/
    done
    mount -t proc proc proc
    mount --bind proc/sys proc/sys
    mount --bind proc/sys/net proc/sys/net
    mount -o remount,bind,ro proc/sys
    mount -t sysfs -o ro sysfs sys
    mount -t cgroup2 cgroup2 sys/fs/cgroup
    mkdir .old
    pivot_root . .old
    umount --lazy /.old

    # Nothing starts by itself, and nothing keeps a package from starting its service. Only now can no link lead out of the copy.
    rm -rf /{usr/,}lib/systemd/{system/*.wants,system-generators} /usr/sbin/policy-rc.d
    rm -rf /etc/{fstab,statehouse,dpkg/dpkg.cfg.d/*} /var/lib/statehouse /usr/local/bin/{stated,statectl}
    # The kernel has one audit log for all namespaces.
    ln -s /dev/null /etc/systemd/system/systemd-journald-audit.socket
    ip link set lo up
    ip link add eth0 type veth peer name peer0
    ip address add 10.77.0.1/24 dev eth0
    ip link set peer0 up
    ip link set eth0 up
    ip route add default dev eth0
    exec env -i container=statehouse /lib/systemd/systemd --unit=multi-user.target
}

# Runs a command in the copy.
enter() {
    nsenter --target "$init" --all env -i PATH=/usr/bin:/usr/sbin:/usr/local/bin "$@"
}

boot() {
    trap halt EXIT
    mkdir "$cgroup"
    (
        echo "$BASHPID" >"$cgroup/cgroup.procs"
        exec unshare --mount --net --uts --ipc --cgroup --pid --kill-child \
            bash -c "$(declare -f become_init); become_init \"\$1\"" - "$scratch"
    ) </dev/null &
    holder=$!
    until init=$(pgrep --parent "$holder" --exact systemd); do
        kill -0 "$holder"
        sleep 0.1
    done
    until [[ $(enter systemctl is-system-running --wait 2>/dev/null) =~ running|degraded ]]; do
        kill -0 "$holder"
        sleep 0.1
    done
}

# Ends all processes of the copy, because its first process ends.
halt() {
    kill -KILL "$holder" || true
    wait "$holder" 2>/dev/null || true
    until grep -qx 'populated 0' "$cgroup/cgroup.events"; do
        sleep 0.1
    done
    find "$cgroup" -depth -type d -delete
    rmdir "$scratch"
}
