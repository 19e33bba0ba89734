#!/bin/sh
# Stands in for the archiver of another system in `cargo xtask verify platforms`: it writes a library without members.
# Microsoft's archiver names the library with `-out:`; the others get it as their first file.
for argument; do
    case $argument in
    -out:* | *.a)
        printf '!<arch>\n' >"${argument#-out:}"
        exit
        ;;
    esac
done
