#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# acl.sh - what the kernel's checks for ACLs cost where no file has one, beside a build that knows no ACLs. Prints the
# median seconds and FUSE requests of each workload, and their ratios to the first system. Asserts nothing. Needs root.
#
#   SYSTEMS='raftfs@/src/old/build/gcc raftfs' sh tests/bench/acl.sh
#
#   variable    default    meaning
#   SYSTEMS     raftfs     see fs_systems.sh: raftfs, writeback, colocated or private, each also with @DIR
#   RTT_US      1000       round trip between any two machines, in microseconds
#   FILES       2000       files in the tree: the first ones of /usr/include
#   RUNS        3          each on a new cluster; the systems take turns
#
#   tar cp git   an ordinary user extracts the tree in a directory of their own, copies it with cp -a, and commits it
#   ls           that user runs ls -lR
#   cold warm    another user runs grep -r on a new mount, and then again; three times in each run
delay=${RTT_US:-1000}
makes_links=yes
groups=
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
systems=${SYSTEMS:-raftfs}
owner=4001 stranger=4002
need_fuse
need_git
git config --global gc.auto 0
(cd /usr && find include -type f | LC_ALL=C sort | head -n "${FILES:-2000}" | tar -cf "$T/tree.tar" -T -) || fail "tar"

requests() { getfattr --absolute-names -n raftfs.asked --only-values "$at"; }
measure() { # WORKLOAD UID COMMAND
    before=$(requests) began=$(now)
    (cd "$at/home" && setpriv --reuid "$2" --regid "$2" --clear-groups sh -ec "$3") >/dev/null || fail "$1 on $system"
    echo "$system $1 $(since "$began") $(($(requests) - before))" >>"$T/results"
}
grep_tree() { measure "$1" $stranger 'grep -r "no such words" include || [ $? = 1 ]'; }

lan_start "$delay"
for _ in $(seq "${RUNS:-3}"); do
    for system in $systems; do
        system_is_installed "$system" && system_start "$system" || fail "cannot start $system"
        mkdir "$at/home" && chown $owner:$owner "$at/home" || fail "mkdir"
        measure tar $owner "tar -xf $T/tree.tar"
        measure cp $owner "cp -a include copy"
        measure git $owner "cd copy; git init -q --template=; git add -A; git commit -qm tree"
        measure ls $owner "ls -lR include"
        for _ in 1 2 3; do
            system_remount || fail "cannot mount $system again"
            grep_tree cold
            grep_tree warm
        done
        system_stop || fail "cannot stop $system"
    done
done
lan_stop

column_of() { awk -v s="$system" -v w="$workload" -v c="$1" '$1 == s && $2 == w { print $c }' "$T/results" | median; }
printf '%-8s %8s %6s %9s %6s  %s\n' workload seconds ratio requests ratio system
for workload in tar cp git ls cold warm; do
    for system in $systems; do echo "$workload $(column_of 3) $(column_of 4) $system"; done |
        awk 'NR == 1 { s = $2; r = $3 } { printf "%-8s %8.2f %6.2f %9d %6.2f  %s\n", $1, $2, $2 / s, $3, $3 / r, $4 }'
done
