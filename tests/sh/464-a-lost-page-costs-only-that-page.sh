#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/backup fs/salvage
# The only copy of a page is damaged. Only that page gives EIO, and health, scrub and backup name its file. The rest
# can be backed up, restored and rescued, and the cluster is well when no file or snapshot has the page any more.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/flip_page.sh"
need_fuse
says() { grep -qF -- "$2" "$1" || fail "it does not say '$2': $(cat "$1")"; }
fails() { "$@" >out 2>&1; same $? 1 "the status of $* ($(cat out))"; }
pages() { dd if="$1" bs=4096 skip="$2" count="$3" status=none; }
same_pages() { pages "$1" "$2" "$3" >got && pages data "$2" "$3" | cmp -s - got; }
lacks_page_122() {
    same_pages "$1" 0 122 && same_pages "$1" 123 400 || fail "the sound pages of $1"
    expect_fail pages "$1" 122 1 -- "Input/output error"
}
health_says() { ctl health | grep -F -- "$1"; }
new_cluster() { # DIR: starts its only node
    raftfsd -c "$T/$1/n1.conf" >>"$1.log" 2>&1 &
    kill_at_end $!
    await_level "$1"
}

port=$(free_port)
raftfsctl init cluster --nodes 1 --shards 16 --port "$(free_port)" >init.log || fail "raftfsctl init"
printf 'scrub-rate 500\nhttp 127.0.0.1:%s\n' "$port" >>cluster/n1.conf
nodes_start 1
await_level cluster
cluster_mount mnt || fail "mount"
ctl backup backups >/dev/null || fail "the first backup"
head -c 2M /dev/urandom >data
mkdir -p mnt/a/b && cp data mnt/a/b/spoilt && echo sound >mnt/a/other && ln mnt/a/b/spoilt mnt/link || fail "cp"
sync mnt/a/b mnt/a/b/spoilt && cp mnt/a/b/spoilt mnt/clone && unmount mnt || fail "clone"
ctl snapshot take before >/dev/null || fail "snapshot"
damage cluster/n1 data 500000

say "only that page gives EIO"
cluster_mount mnt || fail "mount"
for file in a/b/spoilt .snap/before/a/b/spoilt; do lacks_page_122 mnt/$file; done

say "health and scrub name the file; the status page and the metrics do not"
for command in health scrub; do
    fails ctl $command
    says out "there is no good copy"
    says out "lost data in /a/b/spoilt, first in the block at byte 458752"
    says out "lost data in /link,"
done
if command -v curl >/dev/null; then
    serves() { curl -sf "http://127.0.0.1:$port/$1" >served && grep "$2" served; }
    wait_for 30 serves metrics '^raftfs_lost_blocks [1-9]' || fail "the metrics"
    wait_for 30 serves health.json data-lost && ! grep spoilt served || fail "the status page: $(cat served)"
fi

say "a backup goes on, and says so"
fails ctl backup --snapshot before of-snapshot
says out "lost data in /.snap/before/a/b/spoilt,"
for _ in 1 2; do
    fails ctl backup --trust-base backups
    says out "lost data in /a/b/spoilt,"
    says out ".full, with gaps"
done
fails raftfsctl backup verify backups
says out "has gaps"
raftfsctl backup prune --keep 1 backups >out || fail "prune"
same "$(raftfsctl backup list --json backups | jq -c 'map(.has_gaps)')" "[false,true]" "what prune keeps"

say "only --skip-damaged restores it"
for from in backups of-snapshot; do
    raftfsctl init "new-$from" --nodes 1 --shards 16 --port "$(free_port)" >init.log || fail "raftfsctl init"
    new_cluster "new-$from"
    [ $from = backups ] || expect_fail raftfsctl -c "new-$from/admin.conf" restore $from -- "has gaps"
    fails raftfsctl -c "new-$from/admin.conf" restore --skip-damaged $from
    says out "/a/b/spoilt	65536 bytes between offsets 458752 and 524288"
    mount_with "mnt-$from" -o conf="$T/new-$from/client.conf" || fail "mount"
    for file in a/b/spoilt clone; do
        same_pages "mnt-$from/$file" 0 112 && same_pages "mnt-$from/$file" 128 400 || fail "the restored $file"
    done
    same "$(cat "mnt-$from/a/other")" sound "another file"
    unmount "mnt-$from" || fail "unmount"
done

say "a replaced file is left in its snapshot"
cp data mnt/a/b/spoilt && cmp data mnt/link && rm mnt/clone || fail "replace"
wait_for 30 health_says "lost data in /.snap/before/a/b/spoilt," || fail "health: $(ctl health)"
ctl snapshot remove before >/dev/null || fail "remove the snapshot"
wait_for 90 health || fail "health: $(ctl health)"
ctl backup backups >out 2>&1 || fail "backup: $(cat out)"
