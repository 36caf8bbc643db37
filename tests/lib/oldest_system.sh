# SPDX-License-Identifier: Apache-2.0
# oldest_system.sh - a system that has only what the archive asks for. Sourced after sh/lib.sh.
#
# Its glibc 2.34 and libgcc_s 11 are conda-forge's (unpack.sh), and it has no other library. sh and fusermount3 run on them.
# Its few other tools are this machine's, and run with their own libraries, where no other program looks.
#
#   boot_oldest_system      makes it in the directory $system, with the user ann and without a network
#   inside COMMAND...       runs a shell command there as root
#   unpack_archive LABEL    unpacks that build (archive.sh) into /root/LABEL there
#   build_of LABEL          prints its name
#   $sysroot                the headers and libraries, for a compiler

# shellcheck shell=sh disable=SC2154 # sh/lib.sh sets variables
system=$T/system conda=$(dirname "$bin")/glibc-2.34
sysroot=$conda/x86_64-conda-linux-gnu/sysroot
tools='basename bash cat chmod cp cut env find flock grep gzip id install ln ls mkdir mount mv printenv readlink realpath rm rmdir sed
    setpriv sha256sum sleep sort sync tar umount uname'

add_tool() { # PATH
    cp "/$1" opt/bin && cat >"$1" <<END && chmod +x "$1"
#!/bin/sh
exec /opt/lib/ld-linux-x86-64.so.2 --library-path /opt/lib --argv0 "\$0" /opt/bin/${1#*/} "\$@"
END
}

add_tools() {
    for tool in $tools; do add_tool "bin/$tool" || return; done
    add_tool sbin/mount.fuse3 && ldd opt/bin/* | grep -o '/lib[^ ]*' | sort -u | xargs cp -t opt/lib
}

# Like RHEL's fuse3, it has no mount.fuse.
make_system() (
    mkdir "$system" && cd "$system" && mkdir -p usr/bin usr/sbin usr/lib64 usr/local opt/bin opt/lib etc dev proc sys run srv \
        mnt/kv root home/ann var && mkdir -m 1777 tmp var/tmp && chown 1000:1000 home/ann &&
        ln -s usr/bin usr/sbin usr/lib64 . &&
        cp "$sysroot"/lib64/*.so.* "$conda/lib/libgcc_s.so.1" lib64 &&
        cp -p /bin/sh /bin/fusermount3 "$sysroot/usr/bin/getconf" bin &&
        printf '%s\n' root:x:0:0::/root:/bin/sh ann:x:1000:1000::/home/ann:/bin/sh nobody:x:65534:65534::/:/bin/sh >etc/passwd &&
        printf '%s\n' root:x:0: ann:x:1000: nobody:x:65534: >etc/group && : >etc/fstab && add_tools
)

boot_oldest_system() {
    need_fuse
    need_own_network
    [ "$(uname -m)" = x86_64 ] && [ -d "$sysroot" ] || skip "no glibc 2.34 for this machine in $conda, where run.sh unpacks it"
    make_system || fail "make the system"
    sh "$top/tests/lib/enter.sh" -n "$system" sh -c ': >/tmp/booted && exec sleep infinity' >"$T/system.log" 2>&1 &
    kill_at_end $!
    wait_for 60 test -e "$system/tmp/booted" || fail "the system does not start"
    init=$(pgrep -P $!)
}

inside() {
    nsenter --target "$init" --mount --pid --net /bin/env -i -C /root HOME=/root \
        PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin sh -c "$*"
}

unpack_archive() {
    archive=$(sh "$top/tests/lib/archive.sh" "$bin" "$1") || exit
    mkdir -p "$system/root/$1" && tar xf "$archive" -C "$system/root/$1" --strip-components 1 || fail "unpack $archive"
}

build_of() { sed -n 's/^build=//p' "$system/root/$1/build-info"; }
