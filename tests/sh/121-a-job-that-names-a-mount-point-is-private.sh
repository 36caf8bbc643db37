#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/jobs
# A command can reach closed files from a mount point, or through a bind mount, without naming their path in the cluster.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
embedded_mount "$T/mnt" || fail "mount"
await_level store
owner() { setpriv --reuid 4001 --regid 4001 --clear-groups "$@"; }
stranger() { setpriv --reuid 4003 --regid 4003 --clear-groups "$@"; }
stranger_reads() { # NAME COMMAND: prints what another user reads of the result
    printf '%s\n' 'input: /in' "map: $2" >spec && owner cp spec "mnt/jobs/$1.job" || fail "$(owner cat mnt/jobs/last-error)"
    timeout 60 cat "mnt/jobs/$1/wait" >/dev/null
    same "$(owner cat "mnt/jobs/$1/out/part-00000" "mnt/jobs/$1/error" 2>/dev/null | wc -l)" 1 "the lines of $1" >&2
    stranger cat "mnt/jobs/$1/out/part-00000" 2>&1 | sed 's/.*Permission denied/nothing/'
}
echo open >mnt/in && mkdir -m 700 mnt/home && echo secret >mnt/home/notes && chown -R 4001 mnt/home || fail "set-up"
mkdir part && mount --bind mnt/home part && mounts="$mounts $T/part" || fail "bind"

same "$(stranger_reads file "cat $T/mnt/in")" open "with an open file"
same "$(stranger_reads pattern "cat $T/mnt/h*/notes")" nothing "with a pattern at the mount point"
same "$(stranger_reads top "cd $T/mnt/ && cat home/notes")" nothing "with the mount point"
same "$(stranger_reads slashes "cd /$T/mnt && cat home/notes")" nothing "with two slashes before the mount point"
same "$(stranger_reads bound "cat $T/part/notes")" nothing "with a bind mount"
same "$(stranger_reads future "echo $T/part/future")" nothing "with a file that a bind mount may get"
same "$(stranger_reads above "cd $T && cat part/notes")" nothing "with a directory above a mount point"
same "$(stranger_reads matched "cat $T/p*/notes")" nothing "with a pattern that matches a mount point"

say "a side input is a path of the cluster, whatever the machine has there"
mkdir -p "mnt$T/part" && echo open >"mnt$T/part/words" || fail "set-up"
same "$(stranger_reads side "cat words$(printf '\nfiles: %s' "$T/part/words")")" open "with a side input"

say "a symbolic link counts as its target on the machine"
ln -s "$T/mnt/home" mnt/absolute && ln -s absolute mnt/relative && ln -s /bin/cat mnt/cat-2 && ln -s cat-2 mnt/cat &&
    ln -s loop mnt/loop && ln -s ../mnt/home mnt/up && ln -s "$T/mnt/future" mnt/later || fail "ln"
same "$(stranger_reads link "cat $T/mnt/relative/notes")" nothing "with links to a closed file"
same "$(stranger_reads climbs "cat $T/mnt/up/notes")" nothing "with a link through the parent of the mount point"
same "$(stranger_reads dangles "echo $T/mnt/later")" nothing "with a link to a file that may come"
same "$(stranger_reads program "env $T/mnt/cat")" open "with a link to a program"
same "$(stranger_reads loop "cat; : $T/mnt/loop")" open "with a link that never ends"

say "a job that waits for another is private from the start"
printf '%s\n' 'input: /in' 'map: tail -f /dev/null' >spec && owner cp spec mnt/jobs/endless.job || fail "submit"
printf '%s\n' 'input: /in' 'after: endless' 'map: cat' 'then:' "map: grep -r secret $T/mnt" >spec &&
    owner cp spec mnt/jobs/later.job || fail "$(owner cat mnt/jobs/last-error)"
expect_fail stranger cat mnt/jobs/later/spec -- 'Permission denied'
