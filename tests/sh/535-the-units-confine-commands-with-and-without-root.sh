#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/install cluster/archive
# Under real systemd, a node from the archive confines commands as root, and as User=raftfs with the recipe of
# raftfsd(8). An override that has only User=raftfs gets a notice, and errors with the remedies.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/systemd_machines.sh"
. "$top/tests/lib/recipe.sh"
archive=$(sh "$top/tests/lib/archive.sh" "$bin") || exit
mkdir "$shared/first" && tar -xzf "$archive" --strip-components 1 -C "$shared/first" || fail "unpack $archive"
cat >"$shared/probe.py" <<'END'
import os, socket
with socket.create_server(("127.0.0.1", 0)) as own:
    socket.create_connection(own.getsockname()).close()
open("/tmp/own", "w").close()
print("open" if os.path.exists("/run/work") else "confined", len(socket.if_nameindex()), os.path.exists("/mnt/kv/in"))
END
boot_machines 1
run_job() { # NAME USER
    on 1 setpriv --reuid "$2" --regid "$2" --clear-groups sh >"$1.log" 2>&1 <<END
printf '%s\n' 'input: /in' 'files: /probe.py' 'map: python3 probe.py' 'tries: 1' >/mnt/kv/jobs/$1.job
cd /mnt/kv/jobs/$1 && cat wait >/dev/null
cat out/part-* || cat error
END
}
gives() { run_job "$1" "$2" && same "$(cat "$1.log")" "$3" "the result of $1"; }
await_node() { on 1 raftfsctl health --wait=90s >health.log || says_well health.log || fail "the cluster is not well"; }
restart_with_override() {
    on 1 'mkdir -p /etc/systemd/system/raftfsd@.service.d && cat >/etc/systemd/system/raftfsd@.service.d/override.conf &&
        systemctl stop raftfsd@n1 && chown -R raftfs: /srv/raftfs && systemctl daemon-reload && systemctl start raftfsd@n1' ||
        fail "restart"
    await_node
}
has_notice() { on 1 raftfsctl health --json | jq -e '.findings[] | select(.kind == "job-confinement")' >notice; }

say "as root"
on 1 '/run/work/first/install && raftfsctl init --ssh /srv/raftfs --mount /mnt/kv --node n1=10.0.0.1:7001' >init.log 2>&1 ||
    fail "init"
await_node
wait_for 90 on 1 'echo x >/mnt/kv/in && test -d /mnt/kv/jobs && cp /run/work/probe.py /mnt/kv' || fail "no mount"
gives root ann "confined 1 True"
! has_notice || fail "$(cat notice)"

say "as raftfs, with the recipe"
# These machines cover /proc/sys themselves. The kernel accepts any whole /proc instead, so the test checks the unit's.
on 1 'mkdir -m 700 /run/closed && mount --mkdir -t proc proc /run/closed/proc' || fail "a whole /proc"
recipe raftfsd.8 without-root | restart_with_override
covers() { on 1 "cut -d ' ' -f 5 /proc/$1/mountinfo | grep ^/proc/ | sort -u"; } # PID
same "$(covers "$(on 1 pgrep -x raftfsd)")" "$(covers 1)" "the mounts in the node's /proc"
gives recipe raftfs "confined 1 True"
! has_notice || fail "$(cat notice)"

say "as raftfs, with a covered /proc/sys"
on 1 umount /run/closed/proc || fail "umount"
printf '%s\n' '[Service]' User=raftfs | restart_with_override
has_notice && grep -q 'ProtectKernelTunables=no.*job-access all' notice || fail "health: $(cat health.log)"
run_job covered raftfs
grep -q ProtectKernelTunables covered.log && grep -q 'job-access all' covered.log || fail "the error: $(cat covered.log)"
on 1 raftfsctl set job-access all >/dev/null || fail "set"
run_job all raftfs && grep -q ^open all.log || fail "with all: $(cat all.log)"
! has_notice || fail "$(cat notice)"
