#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/acl
# Root without capabilities, a user with single ones, and root of a user namespace get what a local disk gives them,
# on a mount and on a guest's. Quotas, snapshots and other users' names need a capability in the mount's namespace.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to give capabilities"
for tool in setpriv setfacl setfattr nsenter fallocate; do command -v $tool >/dev/null || skip "no $tool"; done
mkdir disk && setfacl -m u:5:r disk && setfattr -n trusted.a disk || skip "$T has no ACLs or trusted attributes"
unshare -U true 2>/dev/null || skip "no user namespaces"

mkfifo hold
unshare -U cat hold &
holder=$!
exec 5>hold
echo '0 100000 65536' >/proc/$holder/uid_map && echo '0 100000 65536' >/proc/$holder/gid_map || skip "cannot map IDs"
cluster_start 1 5>&-
await_level cluster
cluster_mount "$T/mnt" 5>&- || fail "mount"
mkdir mnt/g
ctl cert add guest --subtree /g --privileged >/dev/null && guest_mount guest 5>&- || fail "mount a guest"

as() { # WHO COMMAND...
    who=$1
    shift
    case $who in
    root) "$@" ;;
    bare) setpriv --bounding-set -all --inh-caps -all "$@" ;;
    nested) nsenter -U -t $holder "$@" ;;
    *) setpriv --reuid 100007 --regid 100007 --clear-groups --inh-caps "+$who" --ambient-caps "+$who" "$@" ;;
    esac
}

# Each step says whether it worked. The namespace maps the IDs of `in`, the owner alone of `half`, and none of `out`.
cat >prepare <<'SH'
set -e
for ids in in:100005:100006 half:100005:6 out:5:6; do
    mkdir "${ids%%:*}" && cd "${ids%%:*}"
    mkdir sticky sticky/dir team
    touch sticky/gone sticky/moved written cut emptied allocated mode acl own-mode own-acl tagged
    setfattr -n trusted.a tagged
    chown -R "${ids#*:}" . && chown "$1" own-*
    chmod 1777 sticky && chmod 2777 team && chmod 6777 written cut emptied allocated && chmod 2755 acl own-acl
    cd ..
done
SH
cat >steps <<'SH'
for ids in in half out; do
    cd $ids
    for step in 'rm -f sticky/gone' 'rmdir sticky/dir' 'mv sticky/moved sticky/new' 'echo a >>written' 'truncate -s 1 cut' \
        ': >emptied' 'fallocate -l 9 allocated' 'chmod 2755 mode' 'chmod 2755 own-mode' 'setfacl -m o::r acl' \
        'setfacl -m o::r own-acl' 'perl -e "sysopen(F, q(team/new), 01101, 02755) or die"' 'getfattr -m trusted tagged'; do
        sh -c "$step" 2>/dev/null
        echo "$ids: $step: $?"
    done
    cd ..
done
SH
outcome() { # WHO UID DIRECTORY
    mkdir "$3" && cd "$3" && sh "$T/prepare" "$2" && as "$1" sh "$T/steps" && find . -mindepth 1 -printf '%p %m %U:%G\n' | sort
}
for caller in root:0 bare:0 nested:100000 fowner:100007 fsetid:100007 sys_admin:100007; do
    name=${caller%:*}
    say "$name"
    (outcome "$name" "${caller#*:}" "disk/$name") >want || fail "on the local disk"
    for place in mnt guest; do
        (outcome "$name" "${caller#*:}" "$place/$name") >got || fail "in $place"
        diff want got || fail "$name in $place: not as on the local disk"
    done
done

say "a quota needs CAP_SYS_ADMIN"
mkdir -m 777 mnt/g/q
for q in mnt/g/q guest/q; do
    as sys_admin setfattr -n raftfs.quota.bytes -v 1M $q || fail "set it in $q"
    for name in bare nested dac_override; do
        expect_fail as $name setfattr -x raftfs.quota.bytes $q -- "not permitted"
        expect_fail as $name setfattr -n raftfs.quota.bytes -v 1G $q -- "not permitted"
    done
done
ctl cert add plain --subtree /g >/dev/null && guest_mount plain 5>&- || fail "mount a guest"
expect_fail as sys_admin setfattr -x raftfs.quota.bytes plain/q -- "not permitted"
ctl cert add one --subtree /g --uid 0 --privileged >/dev/null && guest_mount one 5>&- || fail "mount a guest"
expect_fail as bare setfattr -x raftfs.quota.bytes one/q -- "not permitted"

say "so does a snapshot"
chmod 777 mnt && mkdir -m 700 mnt/in mnt/out && chown 100005:100006 mnt/in && chown 5:6 mnt/out || fail "mkdir"
mkdir mnt/.snap/a && touch mnt/in/mapped mnt/out/unmapped && mkdir mnt/.snap/b || fail "take snapshots"
expect_fail as bare mkdir mnt/.snap/c -- "not permitted"
expect_fail as bare rmdir mnt/.snap/a -- "not permitted"

say "a list of changes has the names that ls shows"
names() { as "$1" cat mnt/.snap/a..b | grep -o '[a-z]*mapped' | xargs; }
same "$(names bare)" "" "for root without capabilities"
same "$(names nested)" "mapped" "for root of a namespace"
same "$(names dac_read_search)" "mapped unmapped" "with CAP_DAC_READ_SEARCH"

say "and .raftfs no quota of another user"
setfattr -n raftfs.quota.bytes -v 1M mnt/out || fail "set a quota"
grep -q /out mnt/.raftfs/quotas || fail "root does not see it"
as bare cat mnt/.raftfs/quotas >quotas && ! grep /out quotas || fail "root without capabilities sees it"

say "a job has no more privileges than who submitted it"
echo a >mnt/words
job() { printf 'input: /words\nmap: @words\nreduce: @count\noutput: %s\n' "$2" >spec && as "$1" cp spec "mnt/jobs/$3.job"; }
job bare /out/result refused 2>/dev/null && fail "a result for a closed directory was accepted"
job bare /result allowed && job root /out/result roots || fail "submit"
cat mnt/jobs/allowed/wait mnt/jobs/roots/wait >/dev/null && cmp mnt/result/part-* mnt/out/result/part-* || fail "the results"
mkdir -m 777 mnt/closing && chown 5 mnt/closing
jobs_may_use "$T"
printf 'input: /words\nmap: until [ -e %s ]; do sleep 0.1; done; cat\noutput: /closing/result\n' "$T/closed" >spec # this is no wait
as bare cp spec mnt/jobs/late.job && chmod 700 mnt/closing && touch closed || fail "submit"
ended=$(cat mnt/jobs/late/wait)
[ ! -e mnt/closing/result ] || fail "it has written to a directory that was closed meanwhile: $ended"
exec 5>&-
wait $holder
