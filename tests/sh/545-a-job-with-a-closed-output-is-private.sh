#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs mr/service/coord
# If the output of a job is closed to some users, /jobs shows them its state, but no data and no names of files.
# shellcheck disable=SC2016
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v setfacl >/dev/null || skip "no setfacl"
embedded_mount "$T/mnt" || fail "mount"
owner() { setpriv --reuid 4001 --regid 4001 --clear-groups "$@"; }
colleague() { setpriv --reuid 4002 --regid 4001 --clear-groups "$@"; }
stranger() { setpriv --reuid 4003 --regid 4003 --clear-groups "$@"; }
friend() { setpriv --reuid 4004 --regid 4004 --groups 4100 "$@"; }
finishes() { stranger timeout 60 cat "mnt/jobs/$1/wait" | grep -Eq '^(done|kept)' || fail "$1: $(cat "mnt/jobs/$1/error")"; }
run() { # NAME LINE...
    name=$1 && shift
    printf '%s\n' 'input: /in' "$@" >spec && owner cp spec "mnt/jobs/$name.job" || fail "$(owner cat mnt/jobs/last-error)"
    finishes "$name"
}
# Root finds the paths, so a name that is hard to guess protects nothing.
is_private() { # DIRECTORY
    find "mnt/jobs/$1" -type f ! -name status ! -name progress ! -name ctl >paths
    for user in colleague stranger; do
        same "$($user xargs grep -sc '' <paths)" "" "what a $user reads of $1"
    done
}
mkdir mnt/in mnt/open && mkdir -m 750 mnt/home && chown 4001:4001 mnt/home mnt/open || fail "mkdir"
echo good >mnt/in/secret && echo bad >mnt/in/secret2
set -- 'each: file' 'map: echo log >&2; grep good "$1" >"$2"' 'skip-bad: 1' 'tries: 1' 'overwrite: yes'

say "results, logs and lists are closed, also those of earlier runs"
run home "$@" 'output: /home/out' && run home "$@" 'output: /home/out'
is_private home && is_private .history/home.1
owner grep -r '' mnt/jobs/home mnt/jobs/.history/home.1 >/dev/null || fail "the owner is kept out"
same "$(stranger cat mnt/jobs/home/status mnt/jobs/home/progress)" "$(cat mnt/jobs/home/status mnt/jobs/home/progress)" "the state"
same "$(colleague cat mnt/home/out/secret)" good "the output, for the group of the home"

say "the output consists of links, also if it replaces another"
is_linked() { same "$(stat -c %i "mnt/jobs/$1/out/secret")" "$(stat -c %i "mnt/$2/secret")" "the inode in $2"; }
is_linked home home/out

say "but it does not get around a quota"
owner mkdir mnt/home/small && setfattr -n raftfs.quota.bytes -v 1M mnt/home/small || fail "quota"
run small "$@" 'output: /home/small/out'
same "$(stat -c %h mnt/home/small/out/secret)" 1 "the names of a file under a quota"

say "an incremental job is open to those whom the ACL of the specification names, and to no others"
owner touch mnt/jobs/kept.job && setfacl -m g:4100:r mnt/jobs/kept.job || fail "setfacl"
run kept "$@" 'output: /home/kept' 'every: 100ms'
rm -r mnt/jobs/kept/out && echo good >new && mv new mnt/in/.new && mv mnt/in/.new mnt/in/new
wait_for 30 test -e mnt/home/kept/new || fail "no update"
is_private kept && is_linked kept home/kept
(cd mnt/jobs/kept && friend grep -r '' out tasks skipped plan >/dev/null) || fail "the named group is kept out"
same "$(colleague ls mnt/home/kept | xargs)" "new secret" "the output, for the group of the home"
echo kill >mnt/jobs/kept/ctl

say "the output itself counts, and so do its ACLs, unless they only grant"
for acl in o::- u:4003:- d:o::- u:4004:rwx; do
    rm -rf mnt/open/out && owner mkdir mnt/open/out && setfacl -m $acl mnt/open/out || fail "setfacl"
    run acl "$@" 'output: /open/out'
    [ $acl = u:4004:rwx ] || is_private acl
done
same "$(stranger cat mnt/jobs/acl/out/secret)" good "the result of an open job"

say "root's job of two stages is private if the output is named in a later write"
{ env printf 'input: /in/secret\nfeed: files\nmap: cat in/*\nthen:\nmap: cat\n' && echo 'output: /home/late'; } >mnt/jobs/late.job
finishes late && is_private late

say "root's jobs read root's private results"
ends() { # RUNNER LINE...: prints the result or the error
    runner=$1 && shift
    printf '%s\n' "$@" >spec && $runner cp spec "mnt/jobs/$runner.job" 2>/dev/null || { $runner cat mnt/jobs/last-error; return; }
    timeout 60 cat "mnt/jobs/$runner/wait" >/dev/null
    cat "mnt/jobs/$runner/error" "mnt/jobs/$runner"/out/part-* 2>/dev/null
}
root() { "$@"; }
ln -s jobs/late/out mnt/latest || fail "ln"
for input in /jobs/late/out '/jobs/lat*/out/**' /latest/part-00000; do
    same "$(ends root "input: $input" 'map: cat')" good "$input"
done
same "$(ends root 'input: /jobs/late/spec' 'files: /jobs/late/spec /jobs/late/out/part-00000' 'snapshot: yes' \
    'map: cmp - spec && cat part-00000')" good "closed files and side inputs, in a snapshot"

say "they read nothing else that is closed, and nothing through another user's link"
is_denied() { ends "$1" "input: $2" 'map: cat' | grep -q 'has no access' || fail "$1 is not denied $2"; }
mkdir -m 700 mnt/closed && echo x >mnt/closed/file && (umask 077 && echo x >mnt/jobs/.history/moved) &&
    owner ln -s ../jobs/late/out mnt/open/dir && owner ln -s ../jobs/late/out/part-00000 mnt/open/file || fail "set-up"
for input in /jobs/home/out /closed/file /jobs/late/../../closed /jobs/.history/moved /open/dir /open/file; do
    is_denied root $input
done

say "root without its capabilities and the job user gain nothing"
powerless() { setpriv --bounding-set -all --inh-caps -all "$@"; }
nobody() { setpriv --reuid 65534 --regid 65534 --clear-groups "$@"; }
is_denied powerless /jobs/late/out && is_denied nobody /jobs/late/out
expect_fail nobody cat mnt/jobs/late/out/part-00000 -- 'Permission denied'

say "status quotes no input to others"
tar cf mnt/in/secret.tar spec && run warns 'feed: files' 'split: file' 'map: cat in/* | wc -l' 'output: /home/warns'
owner grep -q '^warning.*secret' mnt/jobs/warns/status || fail "no warning"
same "$(stranger grep -e ^warning -e secret mnt/jobs/warns/status)" "warning   (private)" "the warning"
unmount "$T/mnt" || fail "unmount"
