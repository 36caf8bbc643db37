#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# backup.sh - raftfsctl backup, restore and a mounted backup beside tar of the mount. Prints, asserts nothing.
#
#   sh tests/bench/backup.sh [MIB [FILES]]      default 256 and 4000; three TLS nodes
#
# One large file of MIB and FILES small ones of 4 KiB. tar reads through a new mount, and writes through
# another one. In MB/s of content, and how many times as fast as tar; with a key also how much longer it takes than without.
. "$(dirname "$0")/../lib/bench.sh"
mib=${1:-256}
files=${2:-4000}
bytes=$((mib * 1048576 + files * 4096))

noise() { openssl enc -aes-128-ctr -pass pass:x -nosalt </dev/zero 2>/dev/null | head -c "$1"; }
rate() { # NAME COMMAND...
    name=$1
    shift
    sync -f "$T"
    begin=$(now)
    "$@" >/dev/null || fail "$name"
    since "$begin" | awk -v n="$bytes" '{ print n / $1 / 1e6 }' >"$name"
}
pack() { tar cf files.tar -C reader data; }
unpack() { tar xf files.tar -C writer && sync -f writer; }
new_cluster() {
    for i in 1 2 3; do node_end "$i"; done
    rm -r cluster
    cluster_start 3
}
beside() { # WHAT TAR
    awk -v what="$1" -v tar="$(cat "$2")" '{ printf "%s\t%.0f MB/s\ttar %.0f MB/s\t%.1f times\n", what, $1, tar, $1 / tar }' "$1"
}

beside_plain() { # WHAT
    awk -v what="$1" -v plain="$(cat "$1")" '{ printf "%s --key\t%.0f MB/s\tplain %.0f MB/s\t%+.0f %% time\n", what, $1, plain, (plain / $1 - 1) * 100 }' "$1-key"
}

raftfsctl backup newkey - >key || fail "newkey"
cluster_start 3
cluster_mount writer || fail "mount"
mkdir -p writer/data/small backups
noise $((mib * 1048576)) >writer/data/large
noise $((files * 4096)) | split -a 4 -b 4096 - writer/data/small/
unmount writer || fail "umount"
cluster_mount reader || fail "mount"
rate tar-out pack
unmount reader || fail "umount"
rate backup ctl backup backups
rate backup-key ctl backup --key key encrypted
rate verify raftfsctl backup verify backups
rate verify-key raftfsctl backup verify --key key encrypted
mount_with old -o backup=backups || fail "mount the backup"
rate mounted sh -c 'tar c -C old data | cat' # tar reads nothing for /dev/null
unmount old || fail "umount"
mount_with old -o backup=encrypted,key=key || fail "mount the encrypted backup"
rate mounted-key sh -c 'tar c -C old data | cat'
unmount old || fail "umount"
new_cluster
rate restore ctl restore backups
new_cluster
rate restore-key ctl restore --key key encrypted
new_cluster
cluster_mount writer || fail "mount"
rate tar-in unpack
beside backup tar-out
beside verify tar-out
beside mounted tar-out
beside restore tar-in
for what in backup verify mounted restore; do beside_plain $what; done
