#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# threads.sh [DIR] : CPU ms for a MiB of a large file, with three nodes and a mount on loopback; "name<TAB>value" lines.
# *.total is that of all raftfs processes. *.busiest is that of the busiest thread, for a MiB that its process handles:
# 1000 divided by it is the MiB/s that no number of cores can exceed. Every process handles all of a write, and a node
# that part of a read which it sent. Needs root, ss, raftfs on PATH, and a DIR (/var/tmp) on a disk. MIB is the size (256).
# A thread that ends before dd counts only in the total. VERBOSE=1 lists the others.
# Runs differ by a fifth or more: divide by replimit.c of the same minute, and take the median of three.
set -u -o pipefail
[ -n "${INSIDE:-}" ] || INSIDE=1 exec unshare -m -n bash "$0" "$@"
MIB=${MIB:-256} nodes=
die() { echo "threads.sh: $*" >&2; exit 1; }
ip link set lo up && w=$(mktemp -d "$(realpath "${1:-/var/tmp}")/threads.XXXXXX") && cd "$w" && mkdir mnt || exit 1
trap '{ umount mnt || umount -l mnt; kill $nodes; wait; } 2>/dev/null; cd /; rm -rf "$w"' EXIT; trap 'exit 1' INT TERM
[ "$(stat -f -c %T .)" != tmpfs ] || die "no read is cold on tmpfs"
attach() { raftfs -o "conf=$w/c/client.conf" "$w/mnt" || die "cannot mount"; }
sample() { # "sent PID BYTES", "process PID NAME MS" (with threads that have ended), "thread PID TID MS"
  ss -Htinp | awk '{ if (match($0, /pid=[0-9]+/)) p = substr($0, RSTART + 4, RLENGTH - 4)
    if (match($0, /bytes_acked:[0-9]+/)) print "sent", p, substr($0, RSTART + 12, RLENGTH - 12) }'
  for p in $(pgrep --ns $$ --nslist net '^raftfs'); do
    awk -v hz="$(getconf CLK_TCK)" '{ print "process", $1, $2, ($14 + $15) * 1000 / hz }' "/proc/$p/stat"
    grep -sH . /proc/"$p"/task/*/schedstat | awk -F'[/: ]' '{ print "thread", $3, $5, $7 / 1e6 }'
  done
}
measure() { # NAME SECONDS-FOR-LATE-WORK DD-ARGUMENTS...
  sample >before; dd bs=1M status=none "${@:3}" || die "the $1 failed"; sample | grep ^thread >after; sleep "$2"; sample >>after
  awk -v n="$1" -v mib="$MIB" -v verbose="${VERBOSE:-}" '{ sign = FILENAME == "after" ? 1 : -1 }
    $1 == "sent" { sent[$2] += sign * $3 / 2^20 }
    $1 == "process" { name[$2] = $3; total += sign * $4 }
    $1 == "thread" { owner[$3] = $2; if (sign > 0) ms[$3] = $4 - was[$3]; else was[$3] = $4 }
    END { for (t in ms) { p = owner[t]; handled = n == "read" && name[p] == "(raftfsd)" ? sent[p] : mib
        if (handled < mib / 5) continue # its idle work would count too much
        cost = ms[t] / handled; if (cost > most) most = cost
        if (verbose && cost >= 0.05) printf "%s %s %s thread %s: %.2f for %d MiB\n", n, name[p], p, t, cost, handled | "sort >&2" }
      printf "%s.total\t%.1f\n%s.busiest\t%.2f\n", n, total / mib, n, most }' before after
}

raftfsctl init "$w/c" --node n1=127.0.0.1:7001 --node n2=127.0.0.1:7002 --node n3=127.0.0.1:7003 >/dev/null || exit 1
for i in 1 2 3; do raftfsd -c "$w/c/n$i.conf" 2>"n$i.log" & nodes="$nodes $!"; done
head -c "${MIB}M" /dev/urandom >data
raftfsctl -c c/admin.conf health --wait=60s >/dev/null || die "the cluster is not well"
for _ in $(seq 120); do raftfsctl -c c/admin.conf rebalance --dry-run >/dev/null 2>&1 && break; sleep 0.5; done
attach
dd if=data of=mnt/first bs=1M count=96 conv=fsync status=none # a group's first large entries take another path
sleep 2
measure write 2 if=data of=mnt/f conv=fsync
umount mnt; sleep 12; attach # an idle group flushes after 10 s
find c -type f -size +1M -exec dd of={} oflag=nocache conv=nocreat,notrunc,fdatasync count=0 status=none \; # POSIX_FADV_DONTNEED
measure read 0 if=mnt/f of=/dev/null
cmp -s data mnt/f || die "the file has other bytes"
