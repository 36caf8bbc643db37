#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl
# init --from keeps the settings.
. "$(dirname "$0")/lib.sh"
embedded_mount mnt || fail "mount"
raftfsctl -c store/client.conf set jobs off && raftfsctl -c store/client.conf set job-access '/apps ~/a:rw' || fail "set"
unmount mnt && wait_for 20 flock -n store true || fail "unmount"
raftfsctl init cluster --nodes 1 --port "$(free_port)" --from store >init.log || fail "init --from"
nodes_start 1
await_level cluster
same "$(ctl set --json | jq -r .jobs.value)" off "jobs"
same "$(ctl set --json | jq -r '.["job-access"].value')" '/apps ~/a:rw' "job-access"
