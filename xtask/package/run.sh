#!/usr/bin/env bash
# Usage: run.sh PACKAGE TARBALL
# Runs the steps of checks.sh in a throwaway copy of this machine. `cargo xtask verify package` calls this.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
PATH=$PATH:/usr/sbin

if [[ $EUID != 0 ]] || ! hash dockerd docker busybox ip man pgrep /lib/systemd/systemd || [[ ! -e /lib/systemd/system/docker.socket ]]; then
    echo "error: this check needs root, and Debian's systemd, docker.io, busybox-static, iproute2, man-db and procps" >&2
    exit 1
fi
# shellcheck source=xtask/package/machine.sh
. "$here/machine.sh"
boot
enter tee /tmp/statehouse.deb <"$1" >/dev/null
enter tee /tmp/statehouse.tar.gz <"$2" >/dev/null
enter tee /tmp/checks.sh <"$here/checks.sh" >/dev/null
enter timeout 15m bash /tmp/checks.sh </dev/null
