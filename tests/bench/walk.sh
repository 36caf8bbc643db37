#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# walk.sh - programs that walk an old tree, each on a new mount, over a network with latency. The servers keep their
# caches. Prints medians, and asserts only that the programs succeed. Needs root.
#
#   SYSTEMS='raftfs raftfs@/src/old/build/gcc' WALKS='du grep_r' sh tests/bench/walk.sh
#
#   variable   default               meaning
#   RTT_US     1000                  the round trip between any two machines, in microseconds
#   SYSTEMS    raftfs moosefs ceph   see fs_systems.sh; one that is not installed is skipped
#   WALKS      all                   of those in `walk` below; rm_r must come last
#   FILES      2000                  in a tree like that of a program's sources, with a directory for 12 files
#   FLAT       5000                  empty files in one directory, for ls_l_flat
#   RUNS       3                     each on a new cluster; the systems take turns
#
# It also prints the mount's peak memory, and for raftfs the reads from the cluster and the requests of the kernel.
delay=${RTT_US:-1000}
makes_links=yes
groups=
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
walks=${WALKS:-find find_size du ls_lR ls_l_flat git_status rsync_same rsync_same_X grep_r tar_c cp_r cp_a rm_r}
files=${FILES:-2000}
work=$at/work
need_fuse
need_git
for program in python3 rsync getfattr; do command -v $program >/dev/null || skip "no $program"; done
case $walks in *ls_l_flat*) flat=${FLAT:-5000} ;; *) flat=0 ;; esac

tree_git() { git -c gc.auto=0 --git-dir="$T/git" --work-tree="$work/tree" "$@"; }

walk() { # NAME; in $work
    case $1 in
    find) [ "$(find tree -type f | wc -l)" = "$files" ] ;;
    find_size) [ "$(find tree -type f -size +0 | wc -l)" = "$files" ] ;;
    du) du -s tree ;;
    ls_lR) ls -lR tree ;;
    ls_l_flat) ls -l flat ;;
    git_status) changed=$(tree_git status --porcelain) && [ -z "$changed" ] ;;
    rsync_same) rsync -a tree/ "$T/same" ;;
    rsync_same_X) rsync -aX tree/ "$T/same" ;;
    grep_r) grep -r no_such_word tree || [ $? = 1 ] ;;
    tar_c) tar --xattrs --sort=name -cf "$T/copy" tree ;;
    cp_r) cp -r tree "$T/copy" ;;
    cp_a) cp -a tree "$T/copy" ;;
    rm_r) rm -r tree ;;
    *) return 1 ;;
    esac
}

# The files get an old date, because git reads a file again if it is as new as the index.
make_files() {
    python3 - "$work" "$files" "$flat" <<'END'
import os, random, sys
from concurrent.futures import ThreadPoolExecutor

top, files, flat = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
rng = random.Random(1)
dirs = ["tree"]
while len(dirs) < files // 12:
    parent = rng.choice(dirs)
    if parent.count("/") < 4:
        dirs.append(f"{parent}/d{len(dirs)}")
homes = rng.choices(dirs, [rng.lognormvariate(0, 1.2) for _ in dirs], k=files)
sizes = {f"{home}/f{i}.c": 1 + int(rng.lognormvariate(7, 1.1)) for i, home in enumerate(homes)}
sizes.update({f"flat/f{i}": 0 for i in range(flat)})

def make(name):
    with open(f"{top}/{name}", "w") as f:
        f.write(random.Random(name).randbytes(sizes[name]).hex())
    os.utime(f"{top}/{name}", (1700000000, 1700000000))

with ThreadPoolExecutor(48) as pool:
    list(pool.map(lambda name: os.makedirs(f"{top}/{name}", exist_ok=True), dirs + ["flat"]))
    list(pool.map(make, sizes))
END
}

prepare() {
    rm -rf "$T/git" "$T/same"
    make_files && sync "$work" && tree_git init -q && tree_git add -A && tree_git commit -qm tree &&
        rsync -a "$work/tree/" "$T/same"
}

counter() { getfattr -n "raftfs.$1" --only-values "$at" 2>/dev/null | grep -o '[0-9]\+' | head -n 1 | grep . || echo 0; }

measure() { # WALK; prints seconds, reads, requests of the kernel and MB
    reads=$(counter requests) asked=$(counter asked) begin=$(now)
    (cd "$work" && walk "$1") >/dev/null || fail "$system: $1"
    echo "$begin $(now) $(($(counter requests) - reads)) $(($(counter asked) - asked)) $(mount_peak_kb)" |
        awk '{ printf "%.3f %d %d %d\n", $2 - $1, $3, $4, $5 / 1024 }'
}

results() { echo "$T/results/$(echo "$system" | tr / _).$1"; } # WALK
median_of() { cut -d ' ' -f "$2" "$(results "$1")" | median; }  # WALK FIELD

systems=
for system in ${SYSTEMS:-raftfs moosefs ceph}; do
    if system_is_installed "$system"; then systems="$systems $system"; else echo "skipped $system: not installed" >&2; fi
done
mkdir results
lan_start "$delay"
for run in $(seq "${RUNS:-3}"); do
    for system in $systems; do
        system_start "$system" && prepare || fail "$system: cannot make the tree"
        for each in $walks; do
            rm -rf "$T/copy"
            system_remount || fail "$system: no new mount"
            measure "$each" >>"$(results "$each")"
        done
        system_stop || fail "$system does not stop"
    done
done
lan_stop

echo "round trip $delay us, $files files; median of $run"
row() { printf '%-14s %8s %8s %8s %5s  %s\n' "$@"; }
row walk seconds reads kernel MB system
for each in $walks; do
    for system in $systems; do
        row "$each" "$(median_of "$each" 1)" "$(median_of "$each" 2)" "$(median_of "$each" 3)" "$(median_of "$each" 4)" "$system"
    done
done
