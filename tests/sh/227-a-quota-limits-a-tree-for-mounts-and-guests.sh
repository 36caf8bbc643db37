#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/quota fs/guest
# Directory quotas with the usual tools, on a plain mount, a write-back mount and a guest.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
. "$top/tests/lib/quota.sh"
groups=2
cluster_start 1
writeback_mount back && cluster_mount plain || fail "mount"
mkdir -p plain/home/plain plain/home/back plain/home/guest
ctl cert add guest --subtree /home/guest >/dev/null && guest_mount guest || fail "mount a guest"
full="Disk quota exceeded"
export LC_ALL=C

for mount in plain back guest; do
    say "$mount: writes and creates end at the limits"
    [ $mount = guest ] && dir=guest || dir=$mount/home/$mount
    limit plain/home/$mount bytes 1M
    limit plain/home/$mount files 40
    mkdir $dir/sub || fail "mkdir"
    expect_fail dd if=/dev/zero of=$dir/sub/large bs=64k count=17 -- "$full"
    same "$(stat -c %s $dir/sub/large)" 1048576 "what was written"
    expect_fail truncate -s 2M $dir/sub/large -- "$full"
    # shellcheck disable=SC2046
    expect_fail touch $(seq -f "$dir/sub/%g" 38) -- "$full"
    sync $dir || fail "sync"
    same "$(listed plain /home/$mount)" "1048576 1048576 40 40 full" "the list"
    same "$(df --output=size,avail,itotal,iavail $dir | awk 'END { print $1, $2, $3, $4 }')" "1024 0 40 0" "df"
    rm $dir/sub/large && echo again >$dir/sub/38 || fail "a write right after rm"

    say "$mount: so do extended attributes"
    value=$(printf '%060000d' 0) count=0
    while [ $count -lt 20 ] && setfattr -n user.$count -v "$value" $dir/sub/38 2>refusal; do count=$((count + 1)); done
    same $count 17 "attributes of 60,000 bytes that fit"
    grep -q "$full" refusal || fail "$(cat refusal)"
    rm $dir/sub/38 && echo again >$dir/sub/38 || fail "replace the file"
    becomes_exact plain /home/$mount
done
has_logged back
same "$(writeback_stat back lost_changes)" 0 "changes that write-back has lost"

say "a bad limit changes nothing, and neither does a guest"
expect_fail setfattr -n raftfs.quota.bytes -v 1.5G plain/home/guest -- "Invalid argument"
expect_fail setfattr -n raftfs.quota.bytes -v 1G plain/home/guest/sub/1 -- "Not a directory"
expect_fail setfattr -n raftfs.quota.bytes -v 1G guest -- "Operation not permitted"
expect_fail setfattr -x raftfs.quota.bytes guest -- "Operation not permitted"
same "$(getfattr --only-values -n raftfs.quota.bytes guest)" 1048576 "the limit"
same "$(getfattr -d -m - plain/home/guest)" "" "the attributes that cp -a would copy"

say "mv copies a directory across a border, and ln refuses"
mv plain/home/plain/sub plain/moved || fail "mv"
expect_fail ln plain/moved/38 plain/home/plain/link -- "cross-device"
mv plain/moved/38 plain/home/plain || fail "mv of a file"
becomes_exact back /home/plain

say "mv of a tree that does not fit leaves the source whole"
mkdir plain/project plain/small && limit plain/small bytes 1M
for name in a b c; do head -c 400k /dev/urandom >plain/project/$name || fail "write"; done
expect_fail mv plain/project plain/small -- "$full"
same "$(cd plain/project && echo *)" "a b c" "the source"

say "cp over a file restores it if the copy or the clone does not fit"
head -c 2M /dev/urandom >large && cp large plain/large && cp plain/project/a old || fail "make the files"
for mount in plain back; do
    rm -rf $mount/small/project && cp old $mount/small/doc || fail "cp"
    for source in large $mount/large; do
        expect_fail cp $source $mount/small/doc -- "$full"
        cmp old plain/small/doc && cmp old back/small/doc || fail "the file after cp $source"
    done
done
becomes_exact plain /small

say "a tree that exists is counted, and its quota can be removed"
for name in bytes files; do setfattr -x raftfs.quota.$name back/home/back || fail "remove a limit"; done
limit plain/home/back bytes 0
becomes_exact plain /home/back
limit plain/moved files 0
becomes_exact back /moved
setfattr -x raftfs.quota.files plain/moved || fail "remove a limit"
same "$(listed back /moved)" "" "a quota that was removed"
