#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# check-running.sh - fails while this machine runs a node or a mount below the oldest feature level of this version.
#
# The new raftfsctl could not reach those, so backups and the upgrade itself would fail. The archive's installer runs this
# script, and the package's preinst contains it. README.md in this folder says how it finds the levels.
# shellcheck disable=SC3013,SC2016 # every sh has -ef; another shell expands the command
OLDEST_LEVEL=10 OLDEST_VERSION=0.7.0
# Programs before 0.4.0 name no levels. This text tells them from others that only have their name.
EARLY_TEXT='does not answer like a raftfsd'
LIMIT_S=20
set +e -u
export LC_ALL=C

echo_lines() { printf '%s\n' "$1"; }

# Prints a command's output and errors. Any file may be on a mount that hangs, where even SIGKILL does not end a process;
# then only head ends, which frees the caller. Another user's process must get neither root's terminal nor the installer's lock.
# The shell kills its process group, because the timeout of uutils would kill only the shell.
bounded() {
    setsid -w timeout $LIMIT_S sh -c 'trap "kill -KILL 0" TERM; "$@" 2>&1 | head -c 1000000 & wait' sh "$@" </dev/null 9>&-
}

# A container has programs of its own, which this installation does not replace.
is_of_this_system() { [ "$(bounded sh -c '[ "$1/root/usr" -ef /usr ] && echo yes' sh "$process")" = yes ]; }

# Nor does it replace a user's own copy, which must not keep root from upgrading.
is_a_users_copy() { [ "$uid" != 0 ] && [ "$(bounded stat -L -c %u "$process/exe")" = "$uid" ]; }

# Prints "OLDEST-NEWEST", "early" or nothing. The file is read, never run, and /proc has it also after it was replaced.
levels_of_program() {
    bounded grep -aoE -e ', feature levels [0-9]+-[0-9]+\)' -e "$EARLY_TEXT" "$process/exe" |
        sed -n "s/^, feature levels \(.*\))\$/\1/p; s/^$EARLY_TEXT\$/early/p" | sort | head -n 1
}

lines_of() { bounded cat "$process/$1" | tr '\n\0' '?\n'; } # cmdline or environ
status_of() { sed -n "s/^$1:[[:blank:]]*//p" "$process/status"; }

node_conf() { echo_lines "$arguments" | sed -nE '/^(-c|--conf)$/{n;p;}; s/^--conf=//p' | tail -n 1; }

# Prints nothing for a backup, nor for a private store, whose nodes are processes of their own. As in fs/fuse/options.c.
mount_conf() {
    options=$(echo_lines "$arguments" | sed -n '/^-o$/{n;p;d;}; s/^-o//p' | tr , '\n')
    ! echo_lines "$options" | grep -qE '^(data|replicas|backup)=' || return 0
    {
        echo_lines "$arguments" | sed '1d; /^-[ot]$/{N;d;}; /^-/d' | sed '$d' | grep -vxE 'none|raftfs|fuse'
        echo_lines "$options" | sed -n 's/^conf=//p'
    } | tail -n 1
}

# Runs the installed raftfsctl in the network of the process, and as its user, who has chosen the configuration.
ask_cluster() { # CONF
    set -- "$(command -v raftfsctl)" -c "$1" --timeout 5 status
    gid=$(status_of Gid | cut -f 1)
    [ "$uid" = "$(status_of Uid | cut -f 1)" ] || return # it has become another process meanwhile
    [ "$uid" = "$(id -u)" ] || set -- setpriv --no-new-privs --reset-env --reuid "$uid" --regid "$gid" \
        --groups "$(echo "$gid $(status_of Groups)" | sed 's/ *$//; s/ /,/g')" "$@"
    [ "$process/ns/net" -ef /proc/self/ns/net ] || set -- nsenter --net="$process/ns/net" "$@"
    bounded "$@"
}

# Prints a number, "unknown", or nothing if no cluster's level concerns the process.
level_of_cluster() {
    if [ "$name" = raftfsd ]; then conf=$(node_conf); else conf=$(mount_conf); fi
    case $conf in
    '') return ;;
    /*) ;;
    *) conf=$(lines_of environ | sed -n 's/^PWD=//p')/$conf ;; # both programs have changed to /
    esac
    answer=$(ask_cluster "$conf")
    case $answer in *"is a guest's configuration"*) return ;; esac
    # Any node tells the level, also without a leader, and also when it refuses a raftfsctl of another version.
    # The highest counts, because a node that has lost its state says 1.
    echo_lines "$answer" | sed -nE 's/^(.* uses )?feature level ([0-9]{1,4}).*/\2/p' | sort -n | tail -n 1 | grep . ||
        echo unknown
}

report() { # VERDICT TEXT
    echo_lines "$1 process ${process#/proc/}, $2: $(echo_lines "$arguments" | paste -sd ' ' | tr -c '[:print:]\n' '?' | cut -c 1-120)"
}

examine() {
    uid=$(status_of Uid | cut -f 1)
    is_of_this_system && ! is_a_users_copy || return
    levels=$(levels_of_program) arguments=$(lines_of cmdline)
    case $name:$levels in
    *:) ;;
    *:early) report old "a version before $OLDEST_VERSION" ;;
    raftfs:* | mount.*) ;; # the holder of a mount is never upgraded, and only its serving process counts
    *)
        if [ "${levels#*-}" -lt $OLDEST_LEVEL ]; then
            report old "a version before $OLDEST_VERSION"
        elif [ "${levels%-*}" -lt $OLDEST_LEVEL ]; then
            level=$(level_of_cluster)
            case $level in
            '') ;;
            unknown) report unknown "no answer" ;;
            *) [ "$level" -ge $OLDEST_LEVEL ] || report old "at level $level" ;;
            esac
        fi
        ;;
    esac
}

findings=$(
    exec 2>/dev/null
    for process in /proc/[0-9]*; do
        read -r name <"$process/comm" || continue
        case $name in raftfsd | raftfs | raftfs-server | mount.raftfs | mount.fuse.raft) examine & ;; esac
    done
    wait
)
listed() { echo_lines "$findings" | sed -n "s/^$1 /  /p" | sort -k 2n | grep .; } # VERDICT

# A roll shows only the beginning of a long refusal, so the advice comes first.
if old=$(listed old); then
    cat >&2 <<END
raftfs: this version cannot be installed while nodes or mounts below feature level $OLDEST_LEVEL run here. Either
- upgrade all nodes and mounts to $OLDEST_VERSION, and run its \`raftfsctl upgrade finish\`; or
- back up with the old raftfsctl, unmount everything, and stop all nodes.
Then install again; see raftfs-upgrade(7). These still run:
$old
END
    exit 1
fi
# A machine that is cut off from its cluster must still be able to get a new version.
if unknown=$(listed unknown); then
    cat >&2 <<END
raftfs: warning: this version needs feature level $OLDEST_LEVEL, and the level of these is unknown. Before you restart them,
check it with the \`raftfsctl upgrade\` of $OLDEST_VERSION; see raftfs-upgrade(7).
$unknown
END
fi
