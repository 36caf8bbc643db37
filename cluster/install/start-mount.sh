#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# start-mount UNIT - one attempt of raftfs-mount@.service: starts a mount unit, and then what the boot has left out for
# lack of it. systemd never tries a unit again whose dependency has failed. Status 1 asks for another attempt.
set -fu
LOCKS_S=60

show() { systemctl show --value --property="$1" -- "$2"; }
# systemctl quotes names that have a backslash.
related() { show "$@" | sed '/"/{s/"//g; s/\\\\/\\/g;}'; }
# This mode never cancels a stop that is under way.
start() { systemctl start --quiet --job-mode=fail "$@"; }

is_wanted() { # UNIT
    for other in $(related WantedBy,RequiredBy "$1"); do
        if [ "$(show ActiveState "$other")" = active ] || [ -n "$(show Job "$other")" ]; then return 0; fi
    done
    return 1
}

# A unit that has run since the boot was stopped on purpose, or has a Restart= of its own. Mounts have none.
is_left_out() { # UNIT
    [ "$(show InactiveExitTimestampMonotonic "$1")" = 0 ] || [ "${1##*.} $(show ActiveState "$1")" = 'mount failed' ]
}

# systemd itself looks the source of a bind mount up, and would hang while the group that has it is down.
start_bind_mount() { # UNIT
    stat -- "$(show What "$1")" >/dev/null 2>&1
    start -- "$1"
}

start_dependents() { # UNIT
    for unit in $(related RequiredBy,BoundBy "$1"); do
        case $seen in *" $unit "*) continue ;; esac
        seen="$seen$unit "
        if is_left_out "$unit" && is_wanted "$unit"; then
            printf 'starting %s\n' "$unit"
            case $unit in
            *.mount) start_bind_mount "$unit" ;;
            *) start --no-block -- "$unit" ;;
            esac || status=1
        fi
        start_dependents "$unit"
    done
}

# After a power cut this machine's old session keeps its locks until it times out, which is up to 30 seconds after the
# cluster is back. So a daemon that has failed right after the mount gets one more start.
restart_early_failures() { # UNIT
    daemons=
    for unit in $seen; do
        case $(show Type "$unit"):$unit in oneshot:*) ;; *.service) daemons="$daemons $unit" ;; esac
    done
    [ -n "$daemons" ] || return 0
    sleep $LOCKS_S
    limit_us=$(($(show ActiveEnterTimestampMonotonic "$1") + LOCKS_S * 1000000))
    for unit in $daemons; do
        if [ "$(show ActiveState "$unit")" = failed ] && is_wanted "$unit" &&
            [ "$(show InactiveEnterTimestampMonotonic "$unit")" -le $limit_us ]; then
            printf 'starting %s again\n' "$unit"
            start --no-block -- "$unit"
        fi
    done
}

# The generator has replaced a long mount point by a hash.
if point=$(readlink "/run/systemd/generator/raftfs-paths/$1"); then set -- "$point"; fi
case $(show LoadState "$1") in not-found | masked) exit 0 ;; esac
start -- "$1" || exit 1
seen=' ' status=0
start_dependents "$1"
[ $status != 0 ] || restart_early_failures "$1"
exit $status
