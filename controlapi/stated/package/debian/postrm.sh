#!/bin/sh
# Even a purge keeps the state: it may be the only copy of a cluster's secrets and keys.
set -e
[ "$1" = remove ] || [ "$1" = purge ] || exit 0

if [ "$1" = purge ] && command -v deb-systemd-helper >/dev/null; then
    deb-systemd-helper purge stated.service stated.socket >/dev/null || true
fi
if [ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload || true
fi
if [ -d "$DPKG_ROOT/var/lib/statehouse" ]; then
    echo "The state in /var/lib/statehouse is kept, with its secrets. Delete it once you no longer need the cluster."
fi
drop_in=/etc/systemd/system/docker.socket.d/statehouse.conf
if [ -e "$DPKG_ROOT$drop_in" ]; then
    echo "Nothing answers at /var/run/docker.sock now. To move the engine back there, which restarts its containers:"
    echo "  systemctl stop docker.socket docker; rm /etc/systemd/system/*.d/statehouse.conf"
    echo "  systemctl daemon-reload; systemctl start docker"
fi
