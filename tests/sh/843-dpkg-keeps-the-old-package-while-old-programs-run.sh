#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/debian cluster/install
# When the preinst refuses, dpkg leaves the old package installed and whole. Once the node is stopped, it upgrades.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/guarded.sh"
last=$(tail -n 1 "$top/tests/data/releases" | cut -d ' ' -f 1)
on_machine_with "$last"
[ ! -e /var/lib/dpkg ] || fail "this is no throwaway machine"
mkdir -p /var/lib/dpkg/updates && : >/var/lib/dpkg/status && rm /usr/local/sbin/raftfs* || fail "prepare the machine"

make_package() { # VERSION SBIN [PREINST]
    mkdir -p "$1/DEBIAN" "$1/usr" && cp -r "$2" "$1/usr" && { [ $# = 2 ] || cp "$3" "$1/DEBIAN"; } &&
        printf '%s\n' 'Package: raftfs' "Version: $1" 'Architecture: all' 'Maintainer: A <a@raftfs.example>' \
            'Description: a test' >"$1/DEBIAN/control" &&
        dpkg-deb -Z none --build "$1" >/dev/null || fail "make the package $1"
}
installed() { dpkg-query -W -f '${Version} ${Status}' raftfs; }
mkdir sbin && echo new >sbin/raftfsd || fail "the new files"
make_package 1 "/run/work/$last/sbin"
make_package 2 sbin /run/work/preinst

say "the package installs on a new machine"
dpkg -i 2.deb >dpkg.log 2>&1 && dpkg -i 1.deb >dpkg.log 2>&1 || fail "dpkg"

say "an upgrade beside a node below the oldest level changes nothing"
/usr/sbin/raftfsctl init stuck --nodes 3 >/dev/null || fail "init"
/usr/sbin/raftfsd -c "$T/stuck/n1.conf" 2>stuck.log &
wait_for 60 has_level stuck/admin.conf 1 || fail "the node does not answer"
expect_fail dpkg -i 2.deb -- "process $!, at level 1"
same "$(installed)" "1 install ok installed" "the package"
cmp /usr/sbin/raftfsd "/run/work/$last/sbin/raftfsd" || fail "the old program is gone"

say "it works once the node has stopped"
kill $! && wait $!
dpkg -i 2.deb >dpkg.log 2>&1 || fail "dpkg"
same "$(installed) $(cat /usr/sbin/raftfsd)" "2 install ok installed new" "the package"
