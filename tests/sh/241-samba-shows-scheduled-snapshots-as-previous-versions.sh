#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/kv
# With the share of raftfs-snapshots(7), an SMB client lists and reads the scheduled snapshots.
# smbd is the installed one, or that which run.sh has unpacked. It has a network of its own, with only loopback.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, for smbd"
unpacked=$(dirname "$bin")/samba
PATH=$unpacked/usr/sbin:$PATH:/usr/sbin
for tool in smbd smbclient unshare nsenter ip; do command -v $tool >/dev/null || skip "no $tool"; done
unshare -mnpf true 2>/dev/null || skip "cannot make namespaces"
cluster_start 1
await_level cluster
cluster_mount "$T/mnt" || fail "mount"

mkdir -p mnt/share/sub mnt/share/gone && echo old | tee mnt/share/f mnt/share/sub/f >mnt/share/sub/deleted &&
    chown -R nobody mnt/share && sync mnt/share && mkdir mnt/.snap/manual || fail "make files"
ctl snapshot schedule hourly=2 >/dev/null && wait_for 30 sh -c 'ls -d mnt/.snap/auto-*' &&
    ctl snapshot schedule off >/dev/null || fail "schedule"
versions=$(find mnt/.snap/ -maxdepth 1 -name 'auto-*' | sed -E 's/.*auto-(....)-(..)-(..)-(..)(..)/@GMT-\1.\2.\3-\4.\5.00/' | sort)
version=$(echo "$versions" | head -n 1)
echo new | tee mnt/share/f >mnt/share/sub/f && rm -r mnt/share/gone mnt/share/sub/deleted || fail "change"

mkdir state
{
    echo "[global]"
    for key in 'lock directory' 'state directory' 'cache directory' 'pid directory' 'private dir' 'ncalrpc dir'; do
        echo "$key = $T/state"
    done
    printf '%s\n' "log file = $T/smbd.log" 'interfaces = 127.0.0.1' 'bind interfaces only = yes' 'smb ports = 445' \
        'load printers = no' 'disable spoolss = yes' 'map to guest = bad user' 'guest ok = yes'
    recipe raftfs-snapshots.7 samba
} >smb.conf
# smbd loads modules from one fixed directory. Its time zone is not UTC, which the names of snapshots are in.
modules=$(smbd -b | sed -n 's/^ *MODULESDIR: //p')
cp -a "$modules" modules && { [ ! -d "$unpacked$modules" ] || cp -a "$unpacked$modules/." modules; } || fail "copy modules"
# shellcheck disable=SC2016 # the inner shell expands it
TZ=EST5 unshare -mnpf --kill-child sh -c 'mount --bind "$0/modules" "$1" && ip link set lo up && touch "$0/isolated" &&
    exec smbd -F --debug-stdout -s "$0/smb.conf"' "$T" "$modules" >smbd.log 2>&1 </dev/null &
server=$!
kill_at_end "$server"
smb() { nsenter -t $server -n smbclient -s smb.conf -N //127.0.0.1/share -c "$1"; }
wait_for 30 test -e isolated && wait_for 30 smb ls || fail "smbd does not answer"
contents() { rm -f got && smb "get $1 got" >>smbclient.log 2>&1 && cat got; }

for path in f sub sub/f; do
    same "$(smb "allinfo $path" | grep '^@GMT' | sort)" "$versions" "the previous versions of $path"
done
same "$(contents f) $(contents "$version/f") $(contents "$version/sub/f")" "new old old" "a file and its previous version"
same "$(contents "$version/sub/deleted")" old "a deleted file"
smb "ls $version/*" | grep -q '^ *gone ' || fail "the previous version of the share does not list the directory"
smb "put smb.conf $version/f" >>smbclient.log 2>&1
same "$(contents f) $(contents "$version/f")" "new old" "after a write to a previous version"
