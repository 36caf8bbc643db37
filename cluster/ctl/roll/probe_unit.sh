#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# probe_unit.sh UNIT CLUSTER - succeeds if the unit runs the installed raftfsd. node_unit.c names the other statuses.
# shellcheck disable=SC3013 # every sh has -ef
unit=$1 cluster=$2 program=/usr/local/sbin/raftfsd
systemctl show -p ExecStart "$unit" | grep -qF "$program " || exit 80
systemctl -q is-active "$unit" || exit 81
pid=$(systemctl show --value -p MainPID "$unit")
conf=$(tr '\0' '\n' <"/proc/$pid/cmdline" | sed -n '/^-c$/{n;p;}')
! grep -s '^cluster[[:blank:]]' -- "$conf" | grep -qiv "$cluster" || exit 82
[ "/proc/$pid/exe" -ef $program ] || exit 83
