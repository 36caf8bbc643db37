#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup cluster/ctl fs/fuse
# Encrypted backups show no name, text or setting. They are verified, pruned, mounted and restored with their key.
# Another key, or none, is refused, and a plain backup among them is never believed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"
cluster_start 1
await_level cluster
cluster_mount m || fail "mount"
raftfsctl backup newkey - >key && raftfsctl backup newkey - >other || fail "newkey"
id=$(cut -d ' ' -f 9 key)
secret=zq7Xk2-needle
{ head -c 100000 /dev/urandom && echo $secret && head -c 2000000 /dev/urandom; } >large
cp large m/large && cp m/large m/clone && echo first >m/$secret && ctl set backup-max-age 9d >/dev/null || fail "write"
result() { ctl backup status --json | jq -r '.findings[] | select(.kind == "backup") | .result'; }

say "nothing is readable, and an incremental backup of clones stays small"
ctl backup --key key b >/dev/null && ctl backup twin >/dev/null || fail "the first backup"
echo second >m/$secret && cp m/large m/clone2 || fail "write"
ctl backup --key key --verify-every 1d b >/dev/null && ctl backup twin >/dev/null || fail "the second backup"
[ $(($(stat -c %s b/*.part) - $(stat -c %s twin/*.part))) -lt 10000 ] || fail "it is larger than a plain one: $(ls -l b twin)"
same "$(grep -rla -e $secret -e backup-max-age b)" "" "files with plain text"
python3 "$top/tests/lib/decrypt_backup.py" "$(cat key)" b/*.part.settings | grep -qa backup-max-age || fail "decrypt the settings"
same "$(raftfsctl backup list b | grep -c "key $id$") $(raftfsctl backup list --json b | jq -r '.[0].key')" "2 $id" "the list"

say "so it is through a pipe"
ctl backup --key key --since b/*.part - >piped && raftfsctl backup verify --key key - <piped >/dev/null || fail "a pipe"
expect_fail ctl backup --since b/*.part - -- "encrypted with key $id"

say "another key or none is no damage, changes nothing, and counts as a failure"
before=$(ls b)
for wrong in "" --key=other; do
    for verb in "" verify "prune --keep 1"; do
        # shellcheck disable=SC2086 # lists
        expect_fail ctl backup $verb $wrong b -- "encrypted with key $id"
    done
    # shellcheck disable=SC2086
    expect_fail ctl backup verify $wrong b/*.full -- "encrypted with key $id"
done
same "$(ls b) $(result)" "$before failed" "the directory and the result"
for missing in gone ""; do
    ctl backup --key key fresh >/dev/null || fail "backup"
    expect_fail ctl backup --key "$missing" never -- "No such file"
    same "$(result) $(echo never*)" "failed never*" "the result without a key file"
done

say "the key may lie neither among the backups nor in the cluster"
mkdir b/sub && cp key b/sub && ln -s b/sub/key link && cp key m || fail "copy the key"
expect_fail ctl backup --key link b -- "among the backups"
expect_fail ctl backup --key m/key b -- "this very cluster"
rm -r b/sub

say "a newer plain backup stops backup and verify; a mount skips it"
echo forged >m/$secret && ctl backup plain >/dev/null && cp plain/*.full b || fail "a plain backup"
expect_fail ctl backup --key key b -- "is not encrypted"
expect_fail ctl backup verify --key key b -- "is not encrypted"
backup_mount old b,key=key 2>said && grep -q "is not encrypted" said || fail "mount: $(cat said)"
same "$(cat old/$secret)" second "the mounted text"

say "the mount restarts with its relative key path, and goes on if the key is gone"
expect_restart
(cd / && raftfs --restart "$T/old") && cmp large old/clone2 || fail "restart"
mv key paper
expect_fail raftfs --restart old -- "key file"
cmp large old/clone && unmount old || fail "read without the key file"
expect_fail backup_mount old fresh -- "encrypted with key $id"
expect_fail backup_mount old fresh,key=other -- "encrypted with key $id"

say "a restore tells the true time, and brings the settings back"
unmount m && node_end 1 && rm -r cluster || fail "end the cluster"
cluster_start 1
expect_fail ctl restore fresh -- "encrypted with key $id"
ctl restore --key paper b >said 2>&1 || fail "restore: $(cat said)"
time=$(raftfsctl backup list --json b | jq -r '.[1].time')
grep -q "has the files of $time" said && grep -q "applied: set backup-max-age" said || fail "restore says: $(cat said)"
cluster_mount m && cmp large m/clone2 || fail "the restored files"
same "$(cat m/$secret)" second "the restored text"

say "prune takes the settings along"
ctl backup --key paper pruned >/dev/null && ctl backup --key paper --full pruned >/dev/null || fail "backup"
raftfsctl backup prune --key paper --keep 1 pruned >/dev/null || fail "prune"
same "$(echo pruned/*.full* | wc -w)" 2 "files"
