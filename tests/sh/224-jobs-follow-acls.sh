#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/acl mr/jobs
# A job reads and writes what ACLs allow its user, and its result inherits the default ACL of its destination.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v setfacl >/dev/null || skip "no setfacl"
embedded_mount "$T/mnt" || fail "mount"
as() {
    id=$1
    shift
    setpriv --reuid "$id" --regid "$id" --clear-groups "$@"
}
finishes() { timeout 60 cat "mnt/jobs/$1/wait" | grep -q "done" || fail "$1: $(cat "mnt/jobs/$1/error")"; }
mkdir -m 700 mnt/logs mnt/team && mkdir mnt/plain && chown 4001 mnt/plain && echo line >mnt/logs/in
wait_for 20 setfacl -m u:4001:rx mnt/logs || fail "setfacl"
setfacl -m u:4001:rwx,u:4002:rx,d:u:4002:rwx mnt/team
# shellcheck disable=SC2016
printf 'input: /logs/in\nmap: cat; mkdir "$MR_OUT/sub"; echo x >"$MR_OUT/sub/f"\noutput: /team/out\n' >team.job

say "an entry that denies keeps a job from a file that others may read"
setfacl -m u:4001:- mnt/logs/in
expect_fail as 4001 cp team.job mnt/jobs/denied.job -- "Invalid argument"
as 4001 grep -q "uid 4001 has no access" mnt/jobs/last-error || fail "no such error"

say "entries that grant let it read its input and publish its result"
setfacl -m u:4001:r,o::- mnt/logs/in
as 4001 cp team.job mnt/jobs/ || fail "submit"
finishes team
same "$(as 4002 cat mnt/team/out/part-00000)" line "the result"

say "the result has the ACLs that files created there would have"
as 4001 sh -c 'mkdir mnt/team/dir && touch mnt/team/file' || fail "create"
for pair in dir:out dir:out/sub file:out/part-00000 file:out/sub/f; do
    same "$(getfacl -cn "mnt/team/${pair#*:}")" "$(getfacl -cn "mnt/team/${pair%:*}")" "the ACL of ${pair#*:}"
done

say "a specification that an ACL lets another user write is refused"
as 4001 sh -c 'printf "input: /logs/in\nmap: cat\noutput: /plain/out\n" >mnt/plain/own.job'
chmod 600 mnt/plain/own.job && setfacl -m u:4002:rw mnt/plain/own.job
as 4001 mv mnt/plain/own.job mnt/jobs/ || fail "mv"
wait_for 20 as 4001 grep -q "its ACL counts too" mnt/jobs/last-error || fail "it was not refused"
as 4001 grep -q "^failed to start" mnt/jobs/own/wait && [ ! -e mnt/jobs/own/spec ] || fail "it has run"

say "the job's directory and its result open to those whom the ACL lets read the specification"
setfacl -m u:4002:r mnt/jobs/own.job && as 4001 sh -c 'mv mnt/jobs/own.job mnt/plain && mv mnt/plain/own.job mnt/jobs' ||
    fail "submit"
finishes own
as 4002 cat mnt/jobs/own/spec mnt/plain/out/part-00000 >/dev/null || fail "the reader is kept out"
for path in jobs/own plain/out; do
    expect_fail setpriv --reuid 4003 --regid 4001 --clear-groups ls "mnt/$path" -- "Permission denied"
done

say "a default ACL of /jobs reaches neither the files between two stages, which root's tasks read as nobody, nor the result"
setfacl -m d:u:4002:rx,d:o::- mnt/jobs && mkdir mnt/open && echo line >mnt/open/in || fail "setfacl"
printf 'input: /open/in\nmap: cat\noutput: /open/out\ntries: 1\nthen:\nmap: cat\n' >stages.job
cp stages.job mnt/jobs/ || fail "submit"
finishes stages
same "$(getfacl -cd mnt/open/out)" "" "the default ACL of the result"
unmount "$T/mnt" || fail "unmount"
