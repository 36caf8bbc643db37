#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# A script and a table that lie beside the data are used by the tasks, whatever language it is in.
. "$(dirname "$0")/lib.sh"
need_fuse
# As after a login, root is in its group, and the store lies where only this group may go.
if [ "$(id -u)" = 0 ]; then raftfs() { setpriv --groups 0 "$bin/fs/fuse/raftfs" "$@"; }; fi
mkdir -m 750 closed
embedded_mount "$T/mnt" -o data="$T/closed/store" || fail "mount"
mkdir mnt/scripts mnt/tables
seq 5 >mnt/in
printf '2\n4\n' >mnt/tables/even
printf '#!/bin/sh\ngrep -vxFf "$1"\n' >mnt/scripts/odd.sh
printf '%s\n' '#!/usr/bin/env python3' 'import sys' 'skip = set(open(sys.argv[1]))' \
    'for line in sys.stdin:' '    if line not in skip: print(line, end="")' >mnt/scripts/odd.py
chmod 755 mnt/scripts/*
odd="1 3 5"

keeps_odd() { # JOB
    cp "$1.job" mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 60 cat "mnt/jobs/$1/wait" | grep -q '^done' || { cat "mnt/jobs/$1/error"; fail "$1"; }
    same "$(cat "mnt/jobs/$1/out/part-00000" | paste -sd' ')" "$odd" "$1"
}

say "a shell script"
printf 'input: /in\nfiles: /scripts/odd.sh /tables/even=t\nmap: ./odd.sh t\n' >shell.job
keeps_odd shell

command -v python3 >/dev/null || skip "no python3"
say "a Python script, which python3 opens by its whole path"
printf 'input: /in\nfiles: /scripts/odd.py /tables/even\nmap: ./odd.py even\n' >python.job
keeps_odd python

say "by its path, as the input"
printf 'input: /in\nmap: /scripts/odd.py /tables/even\n' >path.job
keeps_odd path
unmount "$T/mnt" || fail "unmount"
