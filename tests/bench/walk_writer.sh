#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# walk_writer.sh - what it costs a writer that another mount walks its tree again and again. Prints medians, and
# asserts only that the writer succeeds. Needs root.
#
#   variable   default     meaning
#   RTT_US     1000        the round trip between any two machines, in microseconds
#   SYSTEMS    raftfs      or raftfs@DIR, see fs_systems.sh
#   WALKS      du grep_r
#   FILES      2000        in each of two trees, with a directory for 12 files
#   CHANGES    300         files that the writer creates, or rewrites, in one run, directory by directory; FILES at most
#   RUNS       3
#
# All machines share this one's processors. So the writer's speed is also given as a share of that beside a walk of
# the other tree, which takes as much processor time but causes no recall.
delay=${RTT_US:-1000}
makes_links=yes
groups=
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
files=${FILES:-2000} changes=${CHANGES:-300} walks=${WALKS:-du grep_r}
[ "$changes" -le "$files" ] || changes=$files
metrics_port=7080
need_fuse
command -v curl >/dev/null || skip "no curl"
mkdir walker
tmpfs="$tmpfs $T/walker"

write_files() { # TREE PREFIX COUNT
    for i in $(seq 0 $(($3 - 1))); do echo "$i" >"$1/$((i / 12))/$2$i" || return; done
}
make_tree() { seq -f "$1/%g" 0 $((files / 12)) | xargs mkdir -p && write_files "$1" f "$files"; }
create() { write_files "$at/same" "new$(now)-" "$changes"; }
rewrite() { write_files "$at/same" f "$changes"; }

keep_walking() { # WALK TREE
    until [ -e stop ]; do
        case $1 in
        du) du -s "walker/$2" ;;
        grep_r) grep -r no_such_word "walker/$2" ;;
        *) fail "unknown walk: $1" ;;
        esac >/dev/null
        : >walked
    done
}

measure() { # CHANGE NAME; records changes a second, and waits for a recall for each change
    waits=$(raftfs_metric raftfs_recall_waits_total) begin=$(now)
    "$1" || fail "$system: $1"
    echo "$(since "$begin") $(($(raftfs_metric raftfs_recall_waits_total) - waits))" |
        awk -v n="$changes" '{ printf "%.0f %.2f\n", n / $1, $2 / n }' >>"results/$1.$2"
}

measure_beside() { # WALK TREE
    rm -f stop walked
    (at=$T/walker && raftfs_mount) || fail "$system: no second mount"
    keep_walking "$1" "$2" &
    walking=$!
    kill_at_end $walking
    wait_for 300 test -e walked || fail "$system: $1 does not end"
    for change in create rewrite; do measure $change "$1.$2"; done
    : >stop
    wait $walking && umount walker || fail "$system: the second mount does not end"
}

median_of() { cut -d ' ' -f "$2" "results/$1" | median; } # NAME FIELD
row() { printf '%-8s %-8s %8s %9s %14s %13s  %s\n' "$@"; }
report() { # CHANGE WALK
    rate=$(median_of "$1.$2.same" 1)
    row "$1" "$2" "$rate" "$((100 * rate / $(median_of "$1.alone" 1))) %" \
        "$((100 * rate / $(median_of "$1.$2.other" 1))) %" "$(median_of "$1.$2.same" 2)" "$system"
}

lan_start "$delay"
row writer walk files/s 'of alone' 'of other tree' recalls/file system
for system in ${SYSTEMS:-raftfs}; do
    mkdir results
    system_start "$system" && system_unmount && writeback_mount && make_tree "$at/same" && make_tree "$at/other" &&
        system_remount || fail "$system: cannot make the trees"
    for _ in $(seq "${RUNS:-3}"); do
        for change in create rewrite; do measure $change alone; done
        for walk in $walks; do
            for tree in other same; do measure_beside "$walk" $tree; done
        done
    done
    for change in create rewrite; do
        for walk in $walks; do report $change "$walk"; done
    done
    system_stop && rm -r results || fail "$system does not stop"
done
lan_stop
