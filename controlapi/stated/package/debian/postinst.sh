#!/bin/sh
# An installation starts nothing: on a machine with a state, the server would make the engine join that cluster.
# An upgrade restarts a running server. Its socket stays open.
set -e
[ "$1" = configure ] || exit 0

if command -v systemd-sysusers >/dev/null; then
    systemd-sysusers ${DPKG_ROOT:+"--root=$DPKG_ROOT"} statehouse.conf
fi
# Records the links of the enabled units, so that a purge removes them.
deb-systemd-helper update-state stated.service stated.socket >/dev/null || true

if [ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ]; then
    systemctl --system daemon-reload || true
    if [ -n "$2" ]; then
        deb-systemd-invoke try-restart stated.service || true
    fi
fi
if [ -z "$2" ]; then
    echo "Statehouse is installed, but not started. To start it: systemctl enable --now stated"
    echo "If this machine is in a Docker swarm, first read /usr/share/doc/statehouse/docs/server/migrating.md."
fi
