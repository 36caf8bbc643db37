#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service fs/data
# However a log is written, and through whichever kind of mount, a job can tell that it has only grown.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
cluster_mount "$T/back" -o writeback || fail "write-back mount"
RAFTFS_GUESTS=guest cluster_mount "$T/guest" || fail "guest"
await_level cluster
jobs_may_use "$T"
mkdir mnt/logs

# Each line is 2500, and the writes end within one. No file is closed before the end.
cat >writer.py <<'PY'
import os, sys
mounts, stream = sys.argv[1:], b"2500\n" * 300000
logs, shared = [], []
for m in mounts:
    for how, flags in ("append", os.O_APPEND), ("plain", 0), ("synced", os.O_SYNC), ("rotated", os.O_APPEND):
        logs.append([os.open(f"{m}/logs/{m}-{how}", os.O_WRONLY | os.O_CREAT | flags, 0o644), 0])
    shared.append(os.open(f"{m}/logs/shared", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644))
side = [os.open(f"{m}/{m}.side", os.O_WRONLY | os.O_CREAT, 0o644) for m in mounts]
for rounds, line in enumerate(sys.stdin, 1):
    for log in logs:
        for n in map(int, line.split()):
            log[1] += os.write(log[0], stream[log[1] % 5:][:n])
        os.fsync(log[0])
    for fd in shared + (side if rounds > 1 else []):
        os.write(fd, b"2500\n")
        os.fsync(fd)
    print(rounds, flush=True)
PY
mkfifo sizes
python3 writer.py mnt back guest <sizes >rounds &
kill_at_end $!
exec 3>sizes
round=0
write() { # SIZE...
    echo "$@" >&3
    round=$((round + 1))
    wait_for 60 grep -qx $round rounds || fail "the writer has stopped"
}

write 4096 4096

# The first attempt of each task fails, so the one that counts reads what has been written since.
cat >x.job <<JOB
input:  /logs
files:  /mnt.side /back.side /guest.side
split:  1M
map:    [ \$MR_ATTEMPT -gt 1 ] || { until [ -e $T/go ]; do timeout 0.1 tail -f /dev/null; done; exit 1; }; cat
reduce: @count
JOB
run() { # SIZE...: those are written once the logs are pinned
    rm -f go
    lines=$(for log in mnt/logs/*; do cat "$log"; done | tr -cd '\n' | wc -c)
    cp x.job mnt/jobs/ || fail "cp: $(cat mnt/jobs/last-error)"
    wait_for 60 grep -q 'running [1-9]' mnt/jobs/x/status || fail "status: $(cat mnt/jobs/x/status)"
    write "$@"
    for m in mnt back guest; do mv $m/logs/$m-rotated* "$m/logs/$m-rotated.$round" || fail "rotate"; done
    touch go
    timeout 100 cat mnt/jobs/x/wait | grep -q '^done' || fail "$(cat mnt/jobs/x/error)"
    same "$(cat mnt/jobs/x/out/part-*)" "$(printf '2500\t%s' "$lines")" "the lines"
}

say "short logs, and side inputs that are empty"
run 3 7 4096 300004
say "logs that have blocks of their own"
run 4096 1 70000
exec 3>&-
