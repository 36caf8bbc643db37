#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# tidy.sh - the written rules that a machine can check. Each says what it protects.
set -u
cd "$(dirname "$0")/.." || exit 1
bad=0
list=$(mktemp)
trap 'rm -f "$list"' EXIT
complain() {
    echo "tidy: $*"
    bad=1
}
sources() { git ls-files "$@" 2>/dev/null || find "$@" -type f; }
complain_of() { # WHAT, lines on standard input
    while IFS= read -r line; do complain "$1: $line"; done
}
uses() { # PATTERN FILE...: lines "FILE:TEXT" with it, comments left out
    pattern=$1
    shift
    grep -HE "$pattern" "$@" | sed 's|/\*.*||; s|^\([^:]*:\) \*.*|\1|' | grep -E "$pattern"
}

# Data flows one way: which folder may include which. The layers of fs/ go from top to bottom.
fs_layers="fs fs/salvage fs/file fs/tree fs/prefetch fs/lock fs/orphan fs/data fs/quota fs/core fs/writeback fs/cache fs/change fs/acl fs/schema"
layer_of() { # FILE: sets $layer to its folder, or to the parent of a folder that only groups files by topic
    layer=${1%/*}
    case $layer in
    cluster/base/* | cluster/ctl/* | cluster/kv/* | cluster/store/* | cluster/survey/*) layer=${layer%/*} ;;
    mr/task/* | fs/fuse/restart | fs/fuse/snapdir | fs/fuse/status) layer=${layer%/*} ;;
    esac
}
allow() { # FOLDER: sets $allowed
    case $1 in
    cluster/base) allowed="cluster/base" ;;
    cluster/activity | cluster/raft | cluster/store | cluster/client) allowed="cluster/base $1" ;;
    cluster/backup) allowed="cluster/base cluster/client cluster/store cluster/backup" ;;
    cluster/kv) allowed="cluster/base cluster/store cluster/kv" ;;
    cluster/survey) allowed="cluster/base cluster/client cluster/survey" ;;
    cluster/web) allowed="cluster/base cluster/client cluster/http cluster/survey cluster/web" ;;
    cluster/setup | cluster/http) allowed="cluster/base $1" ;;
    cluster/node/callback) allowed="cluster/base cluster/node/callback" ;; # pure
    cluster/node | cluster/node/*) allowed="cluster/base cluster/raft cluster/store cluster/kv cluster/node cluster/node/link cluster/node/replica cluster/node/txn cluster/node/shard cluster/node/member cluster/node/balance cluster/node/callback cluster/node/flow cluster/node/scrub cluster/node/slow cluster/node/snapshot cluster/node/write" ;;
    cluster/raftfsd) allowed="cluster/base cluster/activity cluster/http cluster/setup cluster/survey cluster/web cluster/node cluster/raftfsd" ;;
    # raft, store and kv: the files of a stopped node (dump).
    cluster/ctl) allowed="cluster/base cluster/activity cluster/client cluster/survey cluster/backup cluster/setup cluster/raft cluster/store cluster/kv cluster/ctl" ;;
    fs/guest) allowed="cluster/base cluster/activity cluster/client $fs_layers fs/guest" ;;
    fs/fuse) allowed="cluster/base cluster/activity cluster/client cluster/http cluster/survey cluster/setup $fs_layers fs/saved fs/fuse fs/fuse/relay fs/fuse/kcache fs/fuse/base fs/guest" ;;
    fs/fuse/relay) allowed="cluster/base cluster/client fs/acl fs/saved fs/schema fs/guest fs/fuse/relay fs/fuse/kcache fs/fuse/base" ;;
    fs/fuse/kcache) allowed="cluster/base cluster/activity fs fs/change fs/saved fs/schema fs/fuse/kcache fs/fuse/base" ;;
    fs/fuse/base) allowed="cluster/base cluster/client fs/acl fs/lock fs/saved fs/fuse/base" ;;
    fs/change) allowed="cluster/base fs/change" ;;
    fs/saved) allowed="cluster/base cluster/client fs/saved" ;;
    fs | fs/*) allowed="cluster/base cluster/client $fs_layers fs/saved" ;;
    mr/base) allowed="cluster/base mr/base" ;;
    mr/spec | mr/table) allowed="cluster/base mr/base $1" ;;
    mr/task) allowed="cluster/base mr/base mr/spec mr/table $1" ;;
    mr | mr/jobs) allowed="cluster/base cluster/client fs fs/acl mr/base mr/spec mr $1" ;;
    mr/service/*) allowed="cluster/base cluster/activity cluster/client fs fs/acl mr/base mr/spec mr/table mr mr/task mr/service $1" ;;
    mr/service | mr/local) allowed="cluster/base cluster/client fs fs/acl mr/base mr/spec mr/table mr mr/task mr/service mr/service/coord mr/service/worker $1" ;;
    *) allowed= ;;
    esac
}
# shellcheck disable=SC2046
{
    grep -H '^#include "' $(sources cluster fs mr | grep '\.[ch]$') | tr -d '"' >"$list"
    while IFS=': ' read -r file _ included; do
        case $file in fs/fuse/server.c | fs/fuse/server_backup.c | fs/fuse/server_volume.c | cluster/raftfsd/main.c | cluster/raftfsd/activity_service.c | cluster/raftfsd/guest_* | cluster/raftfsd/job_service.* | cluster/raftfsd/quota_report.c | cluster/raftfsd/start_check.c | cluster/raftfsd/volume_view.c) continue ;; esac # they wire things together
        [ "$file:$included" != cluster/ctl/cmd_restore.c:fs/salvage/salvage.h ] || continue # so does this
        [ "$file:$included" != cluster/ctl/backup_place.c:fs/schema/schema.h ] || continue
        [ "$file:$included" != cluster/ctl/lost_files.c:fs/salvage/damaged_files.h ] || continue
        case $file:$included in cluster/ctl/cmd_cert.c:fs/salvage/path_inodes.h | cluster/ctl/cmd_removed.c:fs/salvage/path_inodes.h) continue ;; esac
        [ "$file:$included" != cluster/ctl/snapshot_owners.c:fs/schema/schema.h ] || continue
        [ "$file:$included" != cluster/ctl/cmd_upgrade.c:mr/jobs/old_runs.h ] || continue
        [ "$file:$included" != mr/preview.c:mr/task/taskio.h ] || continue # it starts that program
        case $file:$included in fs/fuse/base/*:fs/opcodes.h) continue ;; esac # a pure table
        layer_of "$file" && allow "$layer"
        layer_of "$included"
        case " $allowed " in
        *" $layer "*) ;;
        *) complain "$file may not include $included" ;;
        esac
        # mr/ sees the volume, the synthetic files and the format of ACLs, not the inside of fs/.
        case $file:$included in
        mr/*:fs/volume.h | mr/*:fs/link.h | mr/*:fs/parallel.h | mr/*:fs/path.h | mr/*:fs/quota_wait.h | mr/*:fs/synth.h | mr/*:fs/acl/acl.h) ;;
        mr/*:fs/*) complain "$file: mr/ includes only fs/volume.h, fs/link.h, fs/parallel.h, fs/path.h, fs/quota_wait.h, fs/synth.h and fs/acl/acl.h" ;;
        cluster/backup/*:cluster/store/sorter.h) ;;
        cluster/backup/*:cluster/store/*) complain "$file: of cluster/store, backups include only sorter.h" ;;
        # The log and the state stores share only the disk.
        cluster/store/wal/*:cluster/store/state/* | cluster/store/state/*:cluster/store/wal/*) complain "$file may not include $included" ;;
        # The kernel's caches and the relay have one public header each.
        fs/fuse/kcache/*:fs/fuse/kcache/* | fs/fuse/relay/*:fs/fuse/relay/*) ;;
        *:fs/fuse/kcache/kcache.h | *:fs/fuse/relay/relay.h) ;;
        *:fs/fuse/kcache/* | *:fs/fuse/relay/*) complain "$file may not include $included: it is private to its folder" ;;
        # Healing, commands and the planner all move replicas, and have to take turns.
        cluster/node/member/*:cluster/node/balance/balancer.h) ;;
        # Healing and the planner read one table of the nodes' reports.
        cluster/node/member/heal.c:cluster/node/balance/disk_reports.h) ;;
        # Links, replicas and members need each other, and know no part of a replica by name (part.h). The
        # parts know them, and those of txn/ and shard/ not each other.
        cluster/node/link/*:cluster/node/* | cluster/node/replica/*:cluster/node/* | cluster/node/member/*:cluster/node/*)
            case $included in
            cluster/node/link/* | cluster/node/replica/* | cluster/node/member/*) ;;
            cluster/node/impl.h | cluster/node/node.h | cluster/node/part.h | cluster/node/write/stage.h) ;;
            *) complain "$file may not include $included: let it be a part (part.h)" ;;
            esac
            ;;
        cluster/node/txn/*:cluster/node/shard/* | cluster/node/shard/*:cluster/node/txn/*)
            complain "$file may not include $included: one part knows no other"
            ;;
        # The parser, the coordinator and the worker have one public header each. raftfs-run plays
        # coordinator and worker with their own code, so that it gives the same result.
        mr/spec/*:mr/spec/* | mr/service/coord/*:mr/service/coord/* | mr/service/worker/*:mr/service/worker/*) ;;
        mr/*:mr/spec/spec.h | mr/service/service.c:mr/service/coord/coord.h | mr/service/service.c:mr/service/worker/worker.h) ;;
        mr/local/run.c:mr/service/coord/plan.h | mr/local/run_impl.h:mr/service/worker/attempt_impl.h) ;;
        mr/*:mr/spec/* | mr/*:mr/service/*/*) complain "$file may not include $included: it is private to its folder" ;;
        # raftfs-task is a program of its own: others see what they say to it.
        mr/task/*:mr/task/* | mr/*:mr/task/taskio.h) ;;
        mr/*:mr/task/*) complain "$file: others include only mr/task/taskio.h" ;;
        esac
    done <"$list"

    # A layer of fs/ uses only those below it, and others see only its public header (fs/core/core.h).
    # All layers implement the contracts in fs/, so an include does not show a call upward: the first pass
    # over the sources finds the layer that defines each function.
    awk -v layers="$fs_layers" '
        function folder(path) { sub(/\/[^\/]*$/, "", path); return path }
        BEGIN { for (n = split(layers, names); n > 0; n--) depth[names[n]] = n }
        FNR == 1 { own = folder(FILENAME); at = own in depth ? depth[own] : 0 }
        { sub(/\/\*.*|^ *\*( .*|\/)?$/, "") }
        pass == 1 && at && FILENAME ~ /\.c$/ && /^[a-z]/ && !/;/ && match($0, /[a-z_0-9]+\(/) {
            name = substr($0, RSTART, RLENGTH)
            if (/^static/) private[FILENAME, name] = 1; else defined[name] = at
        }
        pass == 2 && /^#include "fs\// {
            split($0, quoted, "\"")
            header = quoted[2]; other = folder(header)
            if (other == own || !(other in depth)) next
            if (header ~ /^fs\/lock\/(debt|lost_lock)\.h$/) next # plain values, for guests too
            if (other == "fs") wrong = at && header !~ /^fs\/(volume|coherence|handover|link|parallel|quota_wait)\.h$/
            else wrong = depth[other] < at || header != other substr(other, 3) ".h"
            if (wrong) print FILENAME " includes " header
        }
        pass == 2 && at {
            for (line = $0; match(line, /[a-z_0-9]+\(/); line = substr(line, RSTART + RLENGTH)) {
                name = substr(line, RSTART, RLENGTH)
                if (FILENAME ~ /\.c$/ && name in defined && defined[name] < at && !((FILENAME, name) in private))
                    print FILENAME " calls " name ") of " names[defined[name]]
            }
        }' pass=1 $(sources fs | grep '\.[ch]$') pass=2 $(sources fs | grep '\.[ch]$') >"$list"
    complain_of "against the layers of fs/" <"$list"

    # No operation has a branch on `-o writeback`, and none sends a transaction past the log.
    # shellcheck disable=SC2046
    grep -nE 'writeback_[a-z_]+\(|->writeback|\btxn_(run|start|wait)\(' $(sources fs | grep '\.[ch]$') |
        grep -vE '^fs/(writeback|salvage|fuse|guest)/|^fs/core/(core|route|session)\.c:|CONTENT_CACHE_WRITEBACK|^fs/orphan/reclaim\.c:.*&t, 1000' >"$list"
    complain_of "only fs/core/route.c knows of write-back; use volume_run" <"$list"

    # Privilege is decided in one place.
    uses '(\.|->)capable\b *($|[^ =]|==)' $(sources fs mr | grep '\.[ch]$' | grep -v '^fs/acl/') |
        grep -v 'conn->capable' >"$list"
    complain_of "ask fs/acl/capability.h" <"$list"

    awk 'FNR <= 2 && /SPDX-License-Identifier: Apache-2.0/ { good[FILENAME] = 1 }
        END { for (i = 1; i < ARGC; i++) if (!(ARGV[i] in good)) print ARGV[i] }' \
        $(sources cluster fs mr tests man | grep '\.\([ch]\|sh\)$') >"$list"
    complain_of "no SPDX line" <"$list"

    # Functions that overflow, hide chance or read the clock behind the simulator's back.
    uses '\b(strcpy|strcat|sprintf|vsprintf|gets|rand|srand|random|gettimeofday)\(' \
        $(sources cluster fs mr | grep '\.[ch]$') >"$list"
    complain_of "a banned function" <"$list"
    # GLib's macros evaluate an argument more than once; those for byte order do so only on some processors.
    uses '\b(MIN|MAX|CLAMP|ABS|GU?INT[0-9]+_[A-Z_]+)\([^;]*\bdec_[a-z0-9]+\(' \
        $(sources cluster fs mr tests | grep '\.[ch]$') >"$list"
    complain_of "a macro would decode twice; use a variable" <"$list"
    # A job's patterns must match the same on every machine.
    uses '\b(setlocale|g_option_context_parse)\(' \
        $(sources cluster fs mr | grep '\.[ch]$' | grep -v base/text/command_line.c) >"$list"
    complain_of "programs stay in the C locale; use command_line_parse" <"$list"
    uses '\b(time|clock_gettime|getrandom|clock_mono_[nm]s|clock_deadline|clock_wall_ns)\(' \
        $(sources cluster/raft cluster/kv cluster/node | grep '\.[ch]$' | grep -v '_uv') |
        grep -v '\(->\|\.\)\(clock\|mono\|wall\)' >"$list"
    complain_of "time or chance not through the node's environment" <"$list"

    # The codes of err.h overlap with errnos: -ERR_BUSY equals -EINTR. A variable `no` holds an errno.
    awk '/^}/ { code = errno = 0 }
        !/-E|errno|err_/ || /^ *\/?\* / { next }
        /[ (]no [=!]?= -ERR_|err_(text|name|errno|retryable)\(-?(no|errno)\)/ { print FILENAME ":" FNR }
        sub(/.* return /, " ") {
            gsub(/\/\*.*|[=!]= -E[A-Z_]+/, "")
            if (/ -ERR_| err_from_errno\(/) code = 1
            if (/ -E[A-Z2]+[^A-Z2_]| -errno| -err_errno\(/) errno = 1
            if (code && errno) print FILENAME ":" FNR
        }' $(sources cluster fs mr | grep '\.[ch]$') >"$list"
    complain_of "mixes errnos with the codes of err.h; convert with err_errno or err_from_errno" <"$list"

    # Tests wait for conditions. (A job's command may sleep; a kill at a random moment is no wait.)
    grep -HnE '^[^"]*(^|[^_a-z"])(sleep|usleep|nanosleep) *[0-9(]' \
        $(sources tests/sh tests/unit tests/sim | grep '\.\(sh\|c\)$' | grep -v 'sh/lib.sh') |
        grep -v 'this is no wait' >"$list"
    complain_of "sleeps" <"$list"

    # After a mount that failed, a test would go on with the local disk, and pass.
    grep -HnE '^ *(cluster|embedded|net)_mount [^|&]*[^\|&]$' $(sources tests/sh tests/bench | grep '\.sh$') >"$list"
    complain_of "a mount without || fail" <"$list"

    # A file is read in one sitting.
    awk 'FNR == 701 { print FILENAME }' $(sources cluster fs mr tests | grep '\.[ch]$') >"$list"
    complain_of "over 700 lines" <"$list"

    # A newcomer finds a file by the table that files.sh prints.
    sh tests/files.sh cluster fs mr tests/sim tests/course | sed -n 's/  *?$//p' >"$list"
    complain_of "neither it nor its header begins with a comment on its purpose" <"$list"
}

# Each shell test names the tier that it is meant for, and the folders that it tests.
for test in tests/sh/[0-9]*.sh; do
    { read -r _ && read -r _ && read -r line; } <"$test"
    case $line in
    '# Tier: '*'. Folders: '?*) ;;
    *)
        complain "$test: its third line must be like '# Tier: ci. Folders: fs/quota mr/jobs'"
        continue
        ;;
    esac
    case ${line#'# Tier: '} in
    quick.* | default.* | ci.* | long.*) ;;
    *) complain "$test: the tiers are quick, default, ci and long" ;;
    esac
    for folder in ${line#*Folders: }; do [ -d "$folder" ] || complain "$test: there is no folder $folder"; done
done

# Only raftfs-upgrade(7) speaks of other releases, so that all other pages describe today's product.
grep -HniE -e '\blevels? [0-9]|(^|[^0-9.])0\.[0-9]+\.[0-9]+([^0-9.]|\.?$)|\b(d97c76f|1709617a|8a6a4542|5368616e|6b41d847|bffc5595|abe2c656)' \
    -e '\b(older|earlier) (release|level)|\bolder version' README.md man/*.[1-8] |
    grep -v -e '^man/raftfs-upgrade\.7:' -e ' image: docker\.io/' >"$list"
complain_of "belongs in raftfs-upgrade(7)" <"$list"

# Code that compares with a level below LEVEL_OLDEST serves no program that can connect. Stored data has names of its own.
oldest=$(sed -n 's/^#define LEVEL_OLDEST //p' cluster/base/level.h)
grep -rnwE "LEVEL_($(seq -s '|' "$oldest"))" cluster fs mr tests >"$list"
complain_of "names a level that every cluster has (cluster/base/level.h)" <"$list"

# A planted bug that is not planted shows nothing.
misfits=$(sh tests/mutate/run.sh --fits) || complain "tests/mutate/bugs: $misfits"

for entry in $(git ls-tree --name-only HEAD 2>/dev/null); do
    case $entry in
    .* | meson.build | README.md | fs | cluster | mr | tests | man) ;;
    *) complain "$entry does not belong at the top" ;;
    esac
done
[ $bad -eq 0 ] && echo "tidy: ok"
exit $bad
