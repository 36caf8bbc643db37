#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/task
# The example for functions in C is built with what is installed, and gives what awk gives.
. "$(dirname "$0")/lib.sh"
need_fuse
for tool in pkg-config g++; do command -v $tool >/dev/null || skip "no $tool"; done
meson install -C "$bin" --no-rebuild --tags devel --destdir "$T/new" >install.log || fail "meson install"
PKG_CONFIG_PATH=$(dirname "$(find new -name raftfs.pc)") PKG_CONFIG_SYSROOT_DIR=$T/new
export PKG_CONFIG_PATH PKG_CONFIG_SYSROOT_DIR
library() { # NAME FILE [COMPILER]
    # shellcheck disable=SC2046 # several options
    ${3:-gcc} -Wall -Wextra -Werror -shared -fPIC -O2 $(pkg-config --cflags raftfs) -o "mnt/lib/$1.so" "$2" || fail "$1"
}
ends() { # JOB HOW: its spec on standard input
    cat >"$1.job"
    cp "$1.job" mnt/jobs/ || fail "$1: $(cat mnt/jobs/last-error)"
    timeout 60 cat "mnt/jobs/$1/wait" | grep -q "^$2" || { cat "mnt/jobs/$1/error"; fail "$1 is not $2"; }
}

embedded_mount "$T/mnt" || fail "mount"
mkdir mnt/lib mnt/logs
awk 'BEGIN { for (i = 0; i < 30000; i++) printf "10.0.0.%d - - [21/Dec/2026:09:15:00 +0000] \"GET /%d.html%s HTTP/1.1\" %d %d\n",
    i % 99, i % 700, i % 3 ? "" : "?x=1", i % 11 ? 200 : 404, i }' >mnt/logs/access.log
gzip <mnt/logs/access.log >mnt/logs/access.log.1.gz

say "the example"
library pages "$(find new -name pages.c)"
ends pages 'done' <<'JOB'
input:  /logs/access.log*
map:    native: /lib/pages.so
reduce: native: /lib/pages.so
JOB
sed 's/[?"]/ /g' mnt/logs/access.log | awk -v OFS='\t' '{ n[$7] += 2; bad[$7] += 2 * ($(NF - 1) >= 400); sum[$7] += 2 * $NF }
    END { for (p in n) print p, n[p], bad[p], sum[p] }' | sort >expected
sort mnt/jobs/pages/out/part-* | cmp - expected || fail "awk counts otherwise"
PATH=$bin/mr/local:$PATH raftfs-run -m mnt pages.job | sort | cmp - expected || fail "raftfs-run counts otherwise"

say "C++, a crash, and a library without functions"
cat >crash.cc <<'CC'
#include <raftfs/mapreduce.h>
static int map(mr_task *t, const char *, size_t) { return *static_cast<volatile int *>(t->own); }
const mr_functions raftfs_mapreduce = {MR_VERSION, map, nullptr, nullptr, nullptr, nullptr};
CC
library crash crash.cc g++
printf 'input: /logs/access.log\ntries: 1\nmap: native: /lib/crash.so\n' | ends crash failed
grep -q '/lib/crash.so: map was killed by SIGSEGV at /logs/access.log:0' mnt/jobs/crash/error || fail "$(cat mnt/jobs/crash/error)"
echo 'int nothing;' >none.c
library none none.c
printf 'input: /logs/access.log\nmap: native: /lib/none.so\n' | ends none failed
grep -q '/lib/none.so has no raftfs_mapreduce' mnt/jobs/none/error || fail "$(cat mnt/jobs/none/error)"
unmount "$T/mnt" || fail "unmount"
