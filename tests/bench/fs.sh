#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# fs.sh - everyday programs on raftfs over a network with latency, beside a FUSE daemon that does nothing, CephFS and
# MooseFS. Prints one table of medians for each delay, and asserts nothing. Needs root.
#
#   FORMATS="markdown mdoc" sh tests/bench/fs.sh                                for README.md and the manual
#   RTT_US=1000 SYSTEMS='null writeback' WORKLOADS='tar rm' FILES=200 RUNS=1 sh tests/bench/fs.sh
#   SYSTEMS='raftfs raftfs@/src/old/build/gcc' sh tests/bench/fs.sh             compares two builds
#
#   variable    default                              meaning
#   RTT_US      1000                                 round trips between any two machines, in microseconds
#   MBIT, CLIENT                                     a limit for the links, and the machine of the mount: see fs_systems.sh
#   SYSTEMS     null raftfs writeback moosefs ceph   see fs_systems.sh; one that is not installed is skipped
#   WORKLOADS   small large                          small: tar cp git grep regrep rm sqlite
#                                                    large: write read randread randwrite syncwrite
#                                                    also: owners archive checkout status make mkdir find truncate lines start
#                                                    cable, which needs MBIT and must come last: the third server's
#                                                    link has carried only 10 Mbit/s for ten seconds
#   FILES       1000                                 files in the tree: the first ones of /usr/include, repeated if need be
#   FILE_MB     256                                  size of the large file
#   RUNS        3                                    each on a new cluster; the systems take turns
#   FORMATS     text                                 of the tables; also: markdown mdoc
#   AFTER                                            a command to run in the mount point after each workload
#
# Each workload is followed by `sync DIR`, so the next one starts with nothing left to write. A table has the seconds
# without that, and in parentheses with it if it adds a tenth and 0.1 s. An "old" or "cold" workload starts on a new
# mount; the servers keep their caches. Progress goes to standard error.
delays=${RTT_US:-1000}
makes_links=yes
groups=
. "$(dirname "$0")/../lib/bench.sh"
# shellcheck source=fs_systems.sh
. "$top/tests/bench/fs_systems.sh"
systems=${SYSTEMS:-null raftfs writeback moosefs ceph}
workloads=
for workload in ${WORKLOADS:-small large}; do
    case $workload in
    small) workloads="$workloads tar cp git grep regrep rm sqlite" ;;
    large) workloads="$workloads write read randread randwrite syncwrite" ;;
    *) workloads="$workloads $workload" ;;
    esac
done
formats=${FORMATS:-text}
files=${FILES:-1000}
file_mb=${FILE_MB:-256}
work=$at/work
need_fuse
need_git
git config --global gc.auto 0

# --- inputs, made once on the local disk ---

input_tree() {
    [ -e "$T/tree.tar" ] || (
        cd /usr && find include -type f | LC_ALL=C sort | grep . >"$T/headers" || exit
        into=include
        for left in $(seq "$files" "-$(wc -l <"$T/headers")" 1); do
            head -n "$left" "$T/headers" |
                tar --mtime=@1700000000 --owner=0 --group=0 --transform "s,^include,$into," -rf "$T/tree.tar" -T - || exit
            into=include/again-$left
        done
    )
}
# The same files, but those of an ordinary user.
input_owned_tree() {
    [ -e "$T/owned.tar" ] || (
        input_tree && mkdir "$T/owned" && cd "$T/owned" && tar -xf ../tree.tar &&
            tar -tf ../tree.tar | tar --owner=4001 --group=4001 -cf ../owned.tar -T -
    )
}
# The tree as a packed repository. Its branch "other" changes every fourth file.
input_repository() {
    [ -e "$T/repository" ] || (
        mkdir "$T/repository" && cd "$T/repository" && tar -xf ../tree.tar &&
            git init -q -b main --template= && git add -A && git commit -qm tree && git checkout -qb other &&
            git ls-files | awk 'NR % 4 == 0' | while read -r name; do echo '/* other */' >>"$name"; done &&
            git commit -qam other && git checkout -q main && git gc -q
    )
}
# A C program with one source and one header for every 20 files of the tree.
input_project() {
    [ -e "$T/project" ] || (
        mkdir -p "$T/project/src" "$T/project/include" && cd "$T/project" || exit
        for i in $(seq 0 $((files / 20))); do
            echo "int f$i(int);" >"include/f$i.h"
            printf '#include "f%d.h"\n' "$i" $((i / 2)) $((i / 3)) >"src/f$i.c"
            echo "int f$i(int x) { return x ? f$((i / 2))(x - 1) : $i; }" >>"src/f$i.c"
        done
        echo 'int main(void) { return 0; }' >src/main.c
        # shellcheck disable=SC2016
        printf '%s\n' 'CFLAGS = -Iinclude -MMD' 'program: $(patsubst %.c,%.o,$(wildcard src/*.c)); $(CC) -o $@ $^' >Makefile
    )
}
input_large() { [ -e "$T/large" ] || head -c "${file_mb}M" /dev/urandom >"$T/large"; }

# --- workloads: prepare_NAME is not timed, run_NAME is; both start in $work. Random I/O and appends have 4 KiB ---

need_tree() { [ -e tree ] || { prepare_tar && run_tar; }; }
need_large() { [ -e large ] || { prepare_write && run_write; }; }
remount() { sync "$work" && cd "$T" && system_remount && cd "$work" || return; }

prepare_tar() { input_tree && rm -rf tree && mkdir tree; }
run_tar() { tar -xf "$T/tree.tar" -C tree; }

prepare_owners() { input_owned_tree && rm -rf owned && mkdir owned; }
run_owners() { tar -xf "$T/owned.tar" -C owned; }

prepare_archive() { [ -e owned ] || { prepare_owners && run_owners; } && rm -rf archived; }
run_archive() { cp -a owned archived; }

prepare_cp() { need_tree && rm -rf copy; }
run_cp() { cp -r tree copy; }

prepare_git() { need_tree; }
run_git() { git -C tree init -q && git -C tree add -A && git -C tree commit -qm tree; }

prepare_rm() { [ -e copy ] || { input_tree && mkdir copy && tar -xf "$T/tree.tar" -C copy; }; }
run_rm() { rm -r copy; }

old_git() { git -C tree --git-dir="$work/old.git" --work-tree=. "$@"; }
prepare_checkout() { need_tree && input_repository && cp -r "$T/repository/.git" old.git && old_git reset -q && remount; }
run_checkout() { old_git checkout -q other; }

prepare_status() { [ -e tree/.git ] || { need_tree && run_git; } && run_status; }
run_status() { git -C tree status -s; }

prepare_make() { input_project && cp -r "$T/project" project && remount; }
run_make() { make -s -C project CC=gcc; }

prepare_mkdir() { mkdir directories; }
run_mkdir() {
    perl -e 'chdir "directories"; for (1 .. $ARGV[0]) {
        mkdir "a" and mkdir "a/b" and rmdir "a/b" and rmdir "a" or die "$!\n" }' $((files / 8))
}

prepare_find() { need_tree && remount; }
run_find() { find tree/include -printf '%s %m %T@ %p\n'; }

prepare_grep() { need_tree && remount; }
run_grep() { grep -r no_such_word tree/include || [ $? = 1 ]; }

prepare_regrep() { need_tree && run_grep; }
run_regrep() { run_grep; }

prepare_sqlite() { sqlite3 db 'create table t (id integer primary key, v text)'; }
run_sqlite() { seq -f "insert into t (v) values ('row %g');" $((files / 4)) | sqlite3 db; }

prepare_write() { input_large && rm -f large; }
run_write() { dd if="$T/large" of=large bs=1M conv=fsync status=none; }

prepare_cable() { input_large && lan_degrade 3 10 && sleep 10; }
run_cable() { dd if="$T/large" of=quarter bs=1M count=$((file_mb / 4)) conv=fsync status=none; }

prepare_read() { need_large && remount; }
run_read() { dd if=large of=/dev/null bs=1M status=none; }

prepare_lines() { need_large && remount; }
run_lines() { dd if=large of=/dev/null bs=8K count=2048 status=none; }

prepare_start() { cp "$(command -v perl)" program && remount; }
run_start() { for _ in $(seq 10); do ./program -e 1 || return; done; }

prepare_randread() { need_large && remount; }
run_randread() {
    perl -e 'srand 1; open F, "<", "large" or die "$!\n";
        for (1 .. $ARGV[0]) { sysseek F, 4096 * int rand 256 * $ARGV[1], 0; sysread F, $b, 4096 or die "$!\n" }' \
        $((files / 2)) "$file_mb"
}

prepare_randwrite() { need_large && remount; }
run_randwrite() {
    perl -MIO::Handle -e 'srand 2; open F, "+<", "large" or die "$!\n"; $b = pack "C*", map { rand 256 } 1 .. 4096;
        for (1 .. $ARGV[0]) { sysseek F, 4096 * int rand 256 * $ARGV[1], 0; syswrite F, $b or die "$!\n" }
        F->sync and close F or die "$!\n"' $((files / 2)) "$file_mb"
}

prepare_syncwrite() { :; }
run_syncwrite() {
    perl -MIO::Handle -e 'srand 3; open F, ">", "log" or die "$!\n"; $b = pack "C*", map { rand 256 } 1 .. 4096;
        for (1 .. $ARGV[0]) { syswrite F, $b and F->sync or die "$!\n" }' $((files / 4))
}

prepare_truncate() { :; }
run_truncate() {
    perl -e 'srand 1; open F, ">", "sparse" or die "$!\n"; $size = $ARGV[1] << 20;
        for (1 .. $ARGV[0]) { sysseek F, rand $size, 0; syswrite F, "x" x 512 and truncate F, rand $size or die "$!\n" }' \
        $((files / 4)) "$file_mb"
}

title() { # WORKLOAD
    case $1 in
    tar) echo "tar x" ;;
    owners) echo "tar x, other owners" ;;
    archive) echo "cp -a" ;;
    cp) echo "cp -r" ;;
    git) echo "git add, commit" ;;
    rm) echo "rm -r" ;;
    checkout) echo "git checkout, old tree" ;;
    make) echo "make, old tree" ;;
    mkdir) echo "$((files / 8 * 2)) x mkdir, rmdir" ;;
    find) echo "find, cold" ;;
    grep) echo "grep -r, cold" ;;
    regrep) echo "grep -r, again" ;;
    sqlite) echo "$((files / 4)) SQLite commits" ;;
    write) echo "write $file_mb MiB, fsync" ;;
    cable) echo "write $((file_mb / 4)) MiB, one bad cable" ;;
    read) echo "read $file_mb MiB, cold" ;;
    randread) echo "$((files / 2)) random reads, cold" ;;
    randwrite) echo "$((files / 2)) random writes, fsync" ;;
    syncwrite) echo "$((files / 4)) x append, fsync" ;;
    truncate) echo "$((files / 4)) x write, ftruncate" ;;
    status) echo "git status" ;;
    lines) echo "cold read of 16 MiB in pieces of 8 KiB" ;;
    start) echo "10 starts of perl" ;;
    *) return 1 ;;
    esac
}

# --- measuring ---

between() { awk -v begin="$1" -v end="$2" 'BEGIN { printf "%.3f\n", end - begin }'; }
record() { echo "$2" >>"$T/results/$delay.$column.$1"; } # ROW VALUE

measure() { # WORKLOAD
    cd "$work" && "prepare_$1" && sync "$work" || fail "$system: cannot prepare $1"
    begin=$(now)
    "run_$1" >/dev/null || fail "$system: $1"
    end=$(now)
    sync "$work" || fail "$system: sync after $1"
    synced=$(between "$begin" "$(now)")
    seconds=$(between "$begin" "$end")
    record "$1" "$seconds"
    record "$1.synced" "$synced"
    sample "$(title "$1"), seconds" "$synced"
    echo "$delay us, run $run, $system, $1: $seconds s, with sync $synced s" >&2
    [ -z "${AFTER:-}" ] || (cd "$at" && eval "$AFTER") >&2
    cd "$T" || exit
}

measure_system() {
    system_start "$system" && mkdir "$work" || fail "$system does not start"
    for workload in $workloads; do measure "$workload"; done
    case $workloads in *cable) lan_repair 3 || fail "cannot repair the link" ;; esac
    system_stop || fail "$system does not stop"
    record memory $((peak_kb / 1024))
    sample 'memory of the mount, MB' $((peak_kb / 1024))
}

# --- the table ---

median_of() { median <"results/$delay.$column.$1"; } # ROW
cell() {                                             # ROW
    awk -v row="$1" -v plain="$(median_of "$1")" -v synced="$([ "$1" = memory ] || median_of "$1.synced")" '
        function seconds(s) { return sprintf(s < 0.995 ? "%.2f" : "%.1f", s) }
        BEGIN {
            printf "\t%s", (row == "memory" ? plain : seconds(plain))
            if (synced - plain >= 0.1 && synced >= 1.1 * plain) printf " (%s)", seconds(synced)
        }'
}
row() { # TITLE ROW
    printf %s "$1"
    for column in $(seq "$columns"); do cell "$2"; done
    echo
}

tables() {
    {
        printf Workload
        for system in $installed; do printf '\t%s' "$system"; done | sed 's/\tceph/\tCephFS/; s/\tmoosefs/\tMooseFS/'
        echo
        for workload in $workloads; do row "$(title "$workload")" "$workload"; done
        row "Memory of the mount, MB" memory
    } >table
    printf '\nround trip %s us, %s files; seconds, median of %s\n' "$delay" "$files" "$run"
    for format in $formats; do
        echo
        awk -v format="$format" -f "$top/tests/bench/fs_table.awk" table
    done
}

for workload in $workloads; do title "$workload" >/dev/null || fail "unknown workload: $workload"; done
for format in $formats; do
    case $format in text | markdown | mdoc) ;; *) fail "unknown format: $format" ;; esac
done
installed='' columns=0
for system in $systems; do
    system_is_installed "$system" || {
        echo "skipped $system: not installed" >&2
        continue
    }
    installed="$installed $system" columns=$((columns + 1))
done
mkdir results
for delay in $delays; do
    lan_start "$delay"
    for run in $(seq "${RUNS:-3}"); do
        column=0
        for system in $installed; do
            column=$((column + 1))
            measure_system
        done
    done
    lan_stop
    tables
done
