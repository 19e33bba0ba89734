#!/usr/bin/env bash
# image.sh STATED WORK: writes the guest's kernel (`vmlinuz`) and its root file system (`initrd`) to the directory WORK.
#
# The programs are copies of those of the host, which must be Debian 12 on amd64. The kernel is downloaded and unpacked, not installed.
set -euo pipefail
usage='usage: image.sh STATED WORK'
sources=$(realpath "$(dirname "$0")") stated=$(realpath "${1:?$usage}")
mkdir -p "${2:?$usage}"
cd "$2"
# Only Debian's programs: another `docker` in /usr/local may not match the engine.
PATH=/usr/sbin:/usr/bin
libraries=usr/lib/x86_64-linux-gnu

# Unpacks the package $kernel and the module tools into a directory of that name, which later runs reuse.
download_kernel() {
    local package
    [[ -d $kernel ]] && return
    rm -rf download
    mkdir download
    if ! (cd download && apt-get -qq download "$kernel" kmod); then
        echo "error: cannot download $kernel; run 'apt-get update'" >&2
        exit 1
    fi
    for package in download/*.deb; do dpkg -x "$package" download/files; done
    ln -s kmod download/files/bin/depmod
    mv download/files "$kernel"
    rm -r download
}

add_directories() {
    local name
    mkdir -p root/{usr/{bin,lib64},"$libraries",proc,sys,dev,tmp,run,etc,var,mnt,lab/image/{bin,tmp}}
    for name in bin sbin lib lib64; do ln -s "usr/$name" "root/$name"; done
    ln -s bin root/usr/sbin
    ln -s ../run root/var/run
    echo 'root:x:0:0::/:/bin/sh' >root/etc/passwd
    printf 'root:x:0:\ndocker:x:999:\n' >root/etc/group
    echo '127.0.0.1 localhost' >root/etc/hosts
    printf 'tcp 6\nudp 17\nesp 50\n' >root/etc/protocols
    : >root/etc/resolv.conf
}

add_programs() {
    local name
    for name in dockerd docker containerd containerd-shim-runc-v2 runc docker-init docker-proxy \
        ip nsenter unshare bash busybox xtables-nft-multi; do
        cp -L "$(command -v "$name" || echo "$name")" root/usr/bin/
    done
    strip -o root/usr/bin/stated "$stated"
    cp "$kernel/bin/kmod" root/usr/bin/modprobe
    cp -R "/$libraries/xtables" "root/$libraries/"
    # ldd fails for the static programs, which need no libraries.
    for name in $(ldd root/usr/bin/* "root/$libraries"/xtables/* 2>/dev/null | grep -o '[[:space:]]/[^ ]*' | sort -u); do
        cp -L "$name" "root$name"
    done
    for name in iptables iptables-save ip6tables; do ln -s xtables-nft-multi "root/usr/bin/$name"; done
    for name in $(busybox --list); do [[ -e root/usr/bin/$name ]] || ln -s busybox "root/usr/bin/$name"; done
}

add_modules() {
    (
        cd "$kernel"
        cp -R --parents lib/modules/*/{modules.*,kernel/{net,crypto,lib,fs/overlayfs,drivers/net/{veth.ko,vxlan}}} ../root/usr/
    )
    "$kernel/bin/depmod" -b root "${kernel#linux-image-}"
}

add_tests() {
    local messages
    # The linker warns about getaddrinfo in a static program. The warning does not apply to DNS, which is part of glibc itself.
    messages=$(cc -O -static -o root/usr/bin/probe "$sources/probe.c" 2>&1) || { echo "$messages" >&2; exit 1; }
    cp root/usr/bin/probe root/lab/image/bin/
    cp "$sources"/guest/* root/lab/
    install "$sources/guest/init.sh" root/init
}

kernel=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends: linux-image/ {print $2}') || true
: "${kernel:?apt does not know linux-image-cloud-amd64; run apt-get update}"
download_kernel
cp "$kernel"/boot/vmlinuz-* vmlinuz
rm -rf root
add_directories
add_programs
add_modules
add_tests
(cd root && find . | busybox cpio -o -H newc) >initrd
rm -r root
