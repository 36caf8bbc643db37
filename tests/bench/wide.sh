#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# wide.sh - how the time of features and of raftfsctl's commands grows with the data: on a small tree and on ten times
# that, beside a yardstick. Fails if a row does, and asserts no time. Needs root and restic.
#
#   sh tests/bench/wide.sh                                           about three minutes
#   ONLY='backup|restore' FILES=4 KIB=8192 SYSTEMS='raftfs@/src/old/build/gcc raftfs' sh tests/bench/wide.sh
#
#   variable   default   meaning
#   ONLY       all       a regular expression that chooses rows; wide_rows.sh has their commands
#   FILES      1000      in the small tree
#   PER_DIR    100       files in each directory; the rows `flat.*` have all in one
#   KIB        1         the size of a file
#   SYSTEMS    raftfs    raftfs@DIR is another build directory
#   RUNS       1         each on a new cluster; the sizes and systems take turns
#   RTT_US     0         the round trip of the loopback
#   LIMIT      60        seconds after which a row has failed
#   FORMAT     text      of the table; or mdoc
#
#   column     meaning; times are medians, in seconds
#   growth     the time for the large tree over that for the small one; 10 is linear, and less means a fixed cost
#   beside     the yardstick: restic, the same work on the local disk or an ordinary mount, or a copy of a node's files
#   its time   for the large tree; restic spends about half a second of it on its key
#   ratio      the row's time for the large tree over that
#
# There is no row for the commands that grow only with the number of nodes, mounts or certificates. Other benchmarks
# time clones (snapshots.sh), large files (bulk.sh), creates under a quota (quota.sh), sorting and tables (sort.sh,
# tables.sh), incremental jobs (keep.sh), upgrades (restart.sh, rolling.sh) and the repair after a node's death (heal.sh).
. "$(dirname "$0")/../lib/bench.sh"
need_fuse
need_own_network
export PER_DIR="${PER_DIR:-100}" KIB="${KIB:-1}" LIMIT="${LIMIT:-60}"
: "${SYSTEMS:=raftfs}" "${RUNS:=1}" "${FILES:=1000}"
small=$FILES large=$((10 * FILES))

# ROW YARDSTICK, in the order in which they run: the last ones remove the tree, or replace the cluster.
all_rows() {
    cat <<END
writeback.cp local.cp
tar local.tar
find local.find
du local.du
getfacl du
guest.tar tar
guest.find find
guest.du du
writeback.chmod local.chmod
quota.set local.chmod
quota.remove local.chmod
job.words local.words
job.command local.xargs
locks local.lslocks
status put
health put
scan tar
scan.keys du
snapshot.take put
snapshot.changes restic.diff
snapshot.tar tar
check restic.check
scrub restic.check
backup restic.backup
backup.again restic.again
backup.snapshot restic.backup
backup.list restic.list
backup.verify restic.check
backup.mount.tar tar
backup.prune restic.prune
dump.wal node.cp
rescue node.cp
dump.state node.cp
shard.move node.cp
group.join node.cp
group.leave node.cp
node.drain put
node.add node.cp
rebalance node.cp
node.remove node.cp
node.replace node.cp
writeback.rm local.rm
removed put
snapshot.list restic.list
snapshot.dry-run restic.prune
snapshot.remove restic.prune
flat.cp writeback.cp
flat.du du
flat.chmod writeback.chmod
flat.rm writeback.rm
restore restic.restore
restore.damaged restic.restore
init.from node.cp
balance.auto node.cp
END
}
all_rows | awk -v only="${ONLY:-.}" '$1 ~ only' | grep . >rows || fail "ONLY matches none of: $(all_rows | cut -d ' ' -f 1 | xargs)"
# A yardstick that is a row keeps its place; the others go first.
steps=$(all_rows | awk 'NR == FNR { wanted[$1]; wanted[$2]; next }
    $1 in wanted { rows = rows " " $1; delete wanted[$1] }
    END { for (step in wanted) printf "%s ", step; print rows }' rows -)

# Adds lines "SYSTEM FILES STEP SECONDS" to the results. A step that was not reached has failed, too.
measure() { # FILES
    echo "run $run, $system, $1 files" >&2
    : >measured
    # shellcheck disable=SC2086 # they are several
    RAFTFS_BIN=$bin sh "$top/tests/bench/wide_rows.sh" "$system" "$1" "$T/measured" $steps >&2 || status=1
    for step in $steps; do
        seconds=$(awk -v step="$step" '$1 == step { print $2 }' measured)
        echo "$system $1 $step ${seconds:-failed}" >>results
        [ -z "$seconds" ] || sample "$step, $1 files" "$seconds"
    done
}

seconds_of() { # STEP FILES
    awk -v key="$system $2 $1" '$1 " " $2 " " $3 == key { print $4 }' results >values
    grep -m 1 failed values || median <values
}
ratio() { case "$1 $2" in *failed*) echo - ;; *) awk "BEGIN { printf \"%.1f\", $1 / $2 }" ;; esac; }
table() {
    printf 'row\t%s files\t%s files\tgrowth\tbeside\tits time\tratio\n' "$small" "$large"
    while read -r row yardstick; do
        few=$(seconds_of "$row" "$small") many=$(seconds_of "$row" "$large") its=$(seconds_of "$yardstick" "$large")
        echo "$row $few $many $(ratio "$many" "$few") $yardstick $its $(ratio "$many" "$its")"
    done <rows | tr ' ' '\t'
}

status=0
for run in $(seq "$RUNS"); do
    for files in "$small" "$large"; do
        for system in $SYSTEMS; do measure "$files"; done
    done
done
for system in $SYSTEMS; do
    printf '\n%s, files of %s KiB, round trip %s us; median of %s\n\n' "$system" "$KIB" "${RTT_US:-0}" "$RUNS"
    table | awk -v format="${FORMAT:-text}" -f "$top/tests/bench/fs_table.awk"
done
exit $status
