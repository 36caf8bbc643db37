#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse fs/acl
# With -o idmap, files behave as on a local disk, through an ID-mapped mount and beside it. A container's root, whose
# files are stored as root's, is not root for quotas, snapshots and jobs. An older kernel refuses the option.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to map IDs"
export LC_ALL=C
cluster_start 1
await_level cluster

say "where the option cannot work, it is refused"
ctl cert add guest --subtree / >/dev/null || fail "cert add"
expect_fail guest_mount guest -o idmap -- "a guest's mount cannot use it"
expect_fail cluster_mount "$T/mnt" -o idmap,trust_root -- "trust_root cannot work with idmap"
if ! printf '6.12\n%s\n' "$(uname -r)" | sort -CV; then
    expect_fail cluster_mount "$T/mnt" -o idmap -- "Linux 6.12"
    ! is_mounted "$T/mnt" || fail "it is mounted all the same"
    skip "the rest: ID mappings need Linux 6.12"
fi

for tool in setpriv setfacl setfattr nsenter python3; do command -v $tool >/dev/null || skip "no $tool"; done
unshare -U true 2>/dev/null || skip "no user namespaces"
cluster_mount "$T/mnt" -o idmap || fail "mount"
mkfifo hold
unshare -U cat "$T/hold" &
container=$!
exec 5>hold
for map in uid_map gid_map; do echo '0 100000 65536' >/proc/$container/$map || skip "cannot map IDs"; done
bind_mapped() { mkdir "$2" && python3 "$top/tests/lib/bind_idmapped.py" "$1" "$2" $container && tmpfs="$T/$2 $tmpfs"; }
mkdir disk && setfacl -m u:5:rx disk && bind_mapped disk disk-mapped || skip "$T has no ACLs or ID mappings"
bind_mapped mnt mnt-mapped || fail "bind"

as() { # WHO COMMAND...
    who=$1
    shift
    case $who in
    root) "$@" ;;
    user) setpriv --reuid 7 --regid 7 --groups 8 "$@" ;;
    mapped-root) nsenter -U -t $container "$@" ;;
    mapped-user) nsenter -U -t $container setpriv --reuid 7 --regid 7 --groups 8 "$@" ;;
    # Outside of the namespace, and with a group that the mapping does not make the stored group 6.
    mapped-outside) setpriv --reuid 100000 --regid 100000 --groups 6 "$@" ;;
    esac
}

cat >prepare <<'SH'
set -e
for ids in 0:6 5:6 5:8 7:6 7:8; do
    mkdir $ids && cd $ids
    mkdir sticky sticky/dir team
    touch sticky/gone sticky/moved written cut emptied allocated mode acl tagged private granted given
    setfattr -n trusted.a tagged
    chown -R $ids . && chown 5 sticky
    chmod 1777 sticky && chmod 2777 team && chmod 6777 written cut emptied allocated && chmod 2755 acl
    chmod 640 private granted && setfacl -m u:7:rw granted && setfacl -d -m g:9:r team
    cd ..
done
SH
cat >steps <<'SH'
for ids in *; do
    cd $ids
    for step in 'rm -f sticky/gone' 'rmdir sticky/dir' 'mv sticky/moved sticky/new' 'echo a >>written' 'truncate -s 1 cut' \
        ': >emptied' 'fallocate -l 9 allocated' 'chmod 2755 mode' 'setfacl -m u:9:r acl' 'setfacl -m o::- acl' \
        'perl -e "sysopen(F, q(team/new), 01101, 02755) or die"' 'getfattr -m trusted tagged' 'cat private' \
        'exec 3>>granted && echo a >&3 && cat granted' 'chgrp 8 given' 'mkdir sticky/d' 'mkfifo sticky/p' 'ln granted team/link'; do
        sh -c "$step" 2>/dev/null
        echo "$ids: $step: $?"
    done
    cd ..
done
SH
outcome() ( # WHO PLACE
    case $1 in mapped-*) view=$2-mapped ;; *) view=$2 ;; esac
    mkdir "$2/$1" && cd "$2/$1" && sh "$T/prepare" && cd "$T/$view/$1" && as "$1" sh "$T/steps" &&
        cd "$T/$2/$1" && find . | sort | xargs getfacl -n
)
for name in root user mapped-root mapped-user mapped-outside; do
    say "$name"
    outcome $name disk >want && outcome $name mnt >got || fail "the steps"
    diff want got || fail "$name: not as on the local disk"
done

say "only the host's root changes quotas and snapshots"
mkdir -m 700 mnt/closed && mkdir -m 777 mnt/closed/vol && bind_mapped mnt/closed/vol vol || fail "a volume"
as mapped-user sh -c 'umask 77; echo old >vol/f' || fail "write"
setfattr -n raftfs.quota.bytes -v 1M mnt/closed/vol && mkdir mnt/.snap/a mnt/.snap/b mnt/.snap/c && rmdir mnt/.snap/c || fail "as root"
grep -q /closed/vol mnt/.raftfs/quotas || fail "root does not see the quota"
for name in mapped-root mapped-outside; do
    expect_fail as $name setfattr -x raftfs.quota.bytes vol -- "not permitted"
    expect_fail as $name mkdir mnt-mapped/.snap/c -- "not permitted"
    expect_fail as $name rmdir mnt-mapped/.snap/a -- "not permitted"
    as $name cat mnt-mapped/.raftfs/quotas >quotas && ! grep /closed quotas || fail "$name sees the quota"
done
expect_fail as mapped-root dd if=/dev/zero of=vol/big bs=1M count=2 conv=fsync -- "quota exceeded"

say "a container reads its snapshots, but not below a directory that was opened to it only later"
same "$(as mapped-user cat vol/.snap/a/f)" old "the old file"
cat mnt/.snap/a..b || fail "root's list of changes"
expect_fail as mapped-user cat vol/.snap/a..b -- "Permission denied"
setfacl -m u:7:x mnt/closed || fail "setfacl"
expect_fail as mapped-user cat mnt-mapped/closed/vol/.snap/a/f -- "Permission denied"

say "a job belongs to who submits it, and nobody submits one as a mapped user"
echo a >mnt/words
printf 'input: /words\nmap: @words\nreduce: @count\n' >spec
as user cp spec mnt/jobs/copied.job && as user cp spec mnt/jobs/draft && as user mv mnt/jobs/draft mnt/jobs/moved.job || fail "submit"
cat mnt/jobs/copied/wait mnt/jobs/moved/wait >/dev/null || fail "wait"
same "$(stat -c %u:%g mnt/jobs/copied mnt/jobs/moved | uniq)" 7:7 "the owner"
as user sh -c 'echo kill >mnt/jobs/copied/ctl' || fail "its owner cannot control it"
for name in mapped-root mapped-user mapped-outside; do
    expect_fail as $name cp spec mnt-mapped/jobs/$name.job -- "not permitted"
    as $name cp spec mnt-mapped/jobs/draft && as $name mv mnt-mapped/jobs/draft mnt-mapped/jobs/$name.job || fail "mv"
    [ ! -e mnt/jobs/$name ] || fail "$name has submitted a job"
    ! as $name sh -c 'echo kill >mnt-mapped/jobs/copied/ctl' 2>/dev/null || fail "$name controls another user's job"
done
