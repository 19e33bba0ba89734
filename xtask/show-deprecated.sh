#!/bin/sh
# Runs the compiler with the setting that keeps deprecated items in the documentation. `RUSTFLAGS` would rebuild all dependencies, too.
exec "$@" --cfg show_deprecated
