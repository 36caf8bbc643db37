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
await_key mnt 'each: file'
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

say "an incremental job is open to those whom the ACL of the specification names, and to no others"
owner touch mnt/jobs/kept.job && setfacl -m g:4100:r mnt/jobs/kept.job || fail "setfacl"
run kept "$@" 'output: /home/kept' 'every: 100ms'
rm -r mnt/jobs/kept/out && echo good >new && mv new mnt/in/.new && mv mnt/in/.new mnt/in/new
wait_for 30 test -e mnt/home/kept/new || fail "no update"
is_private kept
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

say "status quotes no input to others"
tar cf mnt/in/secret.tar spec && run warns 'map: wc -l' 'output: /home/warns'
owner grep -q '^warning.*secret' mnt/jobs/warns/status || fail "no warning"
same "$(stranger grep -e ^warning -e secret mnt/jobs/warns/status)" "warning   (private)" "the warning"
unmount "$T/mnt" || fail "unmount"
