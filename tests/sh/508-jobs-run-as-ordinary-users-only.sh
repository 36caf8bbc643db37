#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/service
# A cluster believes the machines of its mounts about their users. But no job runs as one of the nodes'
# system users; and a spec that the members of a group may write to runs as none of them.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
cluster_start 1
cluster_mount "$T/mnt" || fail "mount"
echo line >mnt/in
printf 'input: /in\nmap: cat >/dev/null; id -u\n' >id.job
chmod 644 id.job
submit() { # UID NAME [UMASK]
    setpriv --reuid "$1" --regid 5000 --clear-groups sh -c "umask ${3:-022}; cat id.job >'$T/mnt/jobs/$2.job'"
}
ends() { timeout 60 cat "mnt/jobs/$1/wait" | grep "^$2" || { cat "mnt/jobs/$1/error"; fail "$1"; }; }

say "not as a user of the system"
submit 33 system || fail "submit"
ends system failed
grep -q 'no jobs of uids below 1000' mnt/jobs/system/error || fail "$(cat mnt/jobs/system/error)"

say "as anybody else"
submit 4321 ordinary || fail "submit"
ends ordinary "done"
same "$(cat mnt/jobs/ordinary/out/part-00000)" 4321 "who ran it"

say "not if the group may write to it; the user who submitted it is told"
submit 4321 shared 002
grep -q "^failed to start" mnt/jobs/shared/wait && [ ! -e mnt/jobs/shared/spec ] || fail "it was submitted"
setpriv --reuid 4321 --clear-groups cat "$T/mnt/jobs/last-error" | grep -q 'nobody else may write' || fail "last-error"
[ -z "$(cat mnt/jobs/last-error)" ] || fail "root reads another's last-error"

say "as a user of the system where the node's configuration allows it"
node_end 1
echo 'job-min-uid 33' >>"$T/cluster/n1.conf"
node_start 1
wait_for 20 ctl status || fail "no leader"
submit 33 system || fail "submit"
ends system "done"
unmount "$T/mnt" || fail "unmount"
