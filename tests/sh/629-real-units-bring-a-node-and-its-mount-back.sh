#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install cluster/ctl
# Under real systemd, init --ssh makes a cluster that runs jobs, and its nodes and mounts return after a power cut.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/systemd_machines.sh"
boot_machines 3
await_well() { on 1 raftfsctl health --wait=90s >health.log || says_well health.log || fail "the cluster is not well"; }
await_mount() { wait_for 90 on "$1" test -d /mnt/kv/jobs || fail "no mount on machine $1"; }

DESTDIR=$shared/root meson install -C "$bin" --no-rebuild >install.txt 2>&1 || fail "meson install: $(tail install.txt)"
for k in 1 2 3; do
    same "$(on $k find /usr/local /srv -mindepth 1)" "" "the files of a new machine"
    on $k 'cd /run/work/root && tar c * | tar x -C / --keep-directory-symlink' || fail "install on machine $k"
done

say "init"
on 1 raftfsctl init --ssh /srv/raftfs --mount /mnt/kv "$three" >init.log 2>&1 || fail "init"
await_well
for k in 1 2 3; do await_mount $k; done

say "a job runs, confined, within the restrictions of the node's unit"
on 1 sh -e >job.log 2>&1 <<'END' || fail "the job"
echo hello >/mnt/kv/in
printf 'input: /in\nmap: cd /; [ ! -e run/work ] && tr a-z A-Z\n' >/mnt/kv/jobs/upper.job
cat /mnt/kv/jobs/upper/wait
END
same "$(on 2 'cat /mnt/kv/jobs/upper/out/part-*')" HELLO "the job's output"

say "a power cut"
power_off 3
expect_fail on 1 ssh -o ConnectTimeout=1 host3 true -- "connect to host host3"
on 1 'echo meanwhile >/mnt/kv/file' || fail "write without machine 3"
power_on 3
await_mount 3
same "$(on 3 cat /mnt/kv/file)" meanwhile "the file on machine 3"
await_unit 3 raftfsd@n3
await_well
