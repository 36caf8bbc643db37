#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl mr/service
# Nodes of the last release store and ignore job-access. It applies when the level rises, and commands are confined.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_own_network
need_last_release
mkdir allowed other && echo allowed >allowed/file && echo other >other/file || fail "prepare"
commands_see() { # JOB TEXT
    printf '%s\n' 'input: /in' "map: cat $T/allowed/file $T/other/file; true" | job_run "$1"
    same "$(cat "mnt/jobs/$1"/out/part-* | xargs)" "$2" "what $1 sees"
}
restart_from() { PATH=$1 && node_end 1 && nodes_start 1 && await_level cluster; }

say "it is set on a node of the last release"
PATH=$released
cluster_start 1
await_level cluster
PATH=$present
ctl upgrade hold >/dev/null && ctl set job-access "$T/allowed" >/dev/null || fail "hold and set"
cluster_mount mnt && echo x >mnt/in || fail "mount"

say "a held node confines nothing"
restart_from "$present"
commands_see held "allowed other"

say "the last release starts again, and is well"
restart_from "$released"
wait_for 30 health && ctl set >/dev/null || fail "health: $(ctl health)"

say "it applies at the new level"
restart_from "$present"
ctl --timeout 120 upgrade finish >/dev/null || fail "upgrade finish"
commands_see finished allowed
