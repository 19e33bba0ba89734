#!/bin/sh
# Stops the manager before a removal. The engine and its containers keep running.
set -e

if [ "$1" = remove ] && [ -z "$DPKG_ROOT" ] && [ -d /run/systemd/system ]; then
    deb-systemd-invoke stop stated.socket stated.service || true
fi
