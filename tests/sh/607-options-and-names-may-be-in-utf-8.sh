#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: cluster/base
# Options take UTF-8 and --help prints it, whichever locale is set. Jobs still match bytes, as in the C locale.
. "$(dirname "$0")/lib.sh"
PATH=$bin/mr/local:$bin/mr:$PATH

for LC_ALL in C no_SUCH.UTF-8 C.UTF-8; do
    export LC_ALL
    say "in the locale $LC_ALL"
    for program in raftfsd raftfsctl "raftfsctl init" raftfs-run raftfs-task; do
        $program --help | grep -qF '[OPTION…]' || fail "$($program --help | head -n 2)"
    done
    raftfsctl init "Büro-$LC_ALL" --nodes 1 --name Büro >/dev/null || fail "init"
    grep -q '^#.* Büro' "Büro-$LC_ALL/client.conf" || fail "the name is not in client.conf"
done

say "a node whose directory has such a name runs jobs"
need_fuse
mkdir mnt
mount_with mnt -o "data=$T/Büro" || fail "mount"
mkdir mnt/Bücher
printf 'a\nä\n' >mnt/Bücher/a
echo b >mnt/Bücher/ä
printf 'input: /Bücher/?\nmap: @grep ^.$\n' >bytes.job
cp bytes.job mnt/jobs/ && cat mnt/jobs/bytes/wait || fail "the job"

say "? in a path matches one byte, and . of @grep one character"
same "$(cat mnt/jobs/bytes/out/part-* | xargs)" "a ä" "the job's result"
same "$(raftfs-run -m mnt bytes.job | xargs)" "a ä" "the result of raftfs-run"

say "a session is listed by its name, but without control characters"
cluster_start 1
odd=$T/Tür$(printf '\033\302\233\377')
cluster_mount "$odd" || fail "mount"
ctl session list | grep -q '/Tür????$' || fail "$(ctl session list)"
unmount "$odd" || fail "unmount"
