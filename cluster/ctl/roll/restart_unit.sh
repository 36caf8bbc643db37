#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# restart_unit.sh UNIT BUILD - restarts the unit unless it runs that build, and waits until it has started.
# shellcheck disable=SC3013 # every sh has -ef
unit=$1 build=$2
umask 077
# The lock covers the decision but not the wait, so a start that hangs does not block going back.
{
    flock 9 || exit
    [ "$(raftfs-install --status)" = "archive $build" ] || exit 84
    if ! [ "/proc/$(systemctl show --value -p MainPID "$unit")/exe" -ef /usr/local/sbin/raftfsd ]; then
        systemctl reset-failed "$unit" 2>/dev/null
        systemctl --no-block restart "$unit" || exit
    fi
} 9>/run/raftfs-roll.lock || exit
systemctl -q start "$unit"
