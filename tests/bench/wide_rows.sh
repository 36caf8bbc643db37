#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# wide_rows.sh SYSTEM FILES RESULTS STEP... - measures rows and yardsticks of wide.sh, which sets its variables, on one tree.
# Adds a line "STEP SECONDS" to the file RESULTS for each step that has succeeded and given the right result.
#
# The cluster is what `raftfsctl init` makes of three nodes. A step first runs those that it needs. One that reads
# the tree does so through a new mount; the nodes keep their caches.
groups=
unset RTT_US # wide.sh has delayed the loopback
. "$(dirname "$0")/../lib/bench.sh"
system_select "$1"
[ -x "$build/raftfsd" ] || fail "no raftfsd in $build"
PATH=$build:$build/fs/fuse:$build/cluster/ctl:$PATH
files=$2 results=$3
shift 3
locks=$(((files + 9) / 10))
export RAFTFS_CONF="$T/cluster/admin.conf" RESTIC_REPOSITORY="$T/restic" RESTIC_CACHE_DIR="$T/restic-cache" RESTIC_PASSWORD=x

# --- running steps ---

# Runs each step once, whoever asks first.
need() { # STEP...
    while [ $# -gt 0 ]; do
        if [ ! -e "steps/$1" ]; then
            : >"steps/$1"
            if step "$1"; then
                echo ok >"steps/$1"
                [ ! -s seconds ] || echo "$1 $(cat seconds)" | tee -a "$results"
            else
                echo "$1 failed: $(tail -n 1 errors)"
            fi
            : >seconds
            : >errors
        fi
        [ -s "steps/$1" ] || { echo "it needs $1" >errors && return 1; }
        shift
    done
}
clocked() { # COMMAND...: leaves the files output, errors and seconds
    begin=$(now)
    "$@" >output 2>errors
    ended=$?
    since "$begin" >seconds
    [ -s errors ] || echo "exit status $ended" >errors
    return $ended
}
timed() { clocked timeout -v -k 5 "$LIMIT" "$@"; }
quietly() { "$@" >/dev/null 2>errors; }
has_lines() { # COUNT PATTERN: in the output
    found=$(grep -c -- "$2" output)
    [ "$found" -ge "$1" ] || { echo "$found lines have '$2', not $1" >errors && false; }
}

# --- the tree, mounts and clusters ---

make_tree() {
    python3 - "$files" "$PER_DIR" "$KIB" <<'END'
import os, random, sys
files, per_dir, kib = map(int, sys.argv[1:])
words = [random.randbytes(16).hex()[:31] + "\n" for _ in range(50_000)]
for i in range(files):
    directory = f"local/tree/d{i // per_dir // 100}/d{i // per_dir}"
    os.makedirs(directory, exist_ok=True)
    with open(f"{directory}/f{i}", "w") as file:
        file.writelines(random.choices(words, k=32 * kib))
END
}
drop_mount() { ! is_mounted "$T/mnt" || unmount "$T/mnt"; }
new_mount() { drop_mount && quietly mount_with mnt "$@"; } # OPTIONS...
mount_cluster() { new_mount -o "conf=$T/cluster/client.conf${1:+,$1}"; } # [OPTION]
mount_tree() { need writeback.cp && mount_cluster "$@"; }
mount_guest() { need guest && new_mount -o "conf=$T/cluster/guest.conf"; }
is_well() { quietly ctl health --wait="${LIMIT}s"; }
drop_cluster() {
    drop_mount
    for pid in $nodes; do kill -KILL "$pid" && wait "$pid"; done 2>/dev/null
    nodes=
    rm -rf cluster n?.log
}
new_cluster() { drop_cluster && cluster_start 3 && await_level cluster && await_shards; }
# n1 is stopped for the command. It has a replica of everything.
without_n1() { # COMMAND...
    need writeback.cp && node_end 1 || return
    "$@"
    set -- $?
    node_start 1 && is_well && return "$1"
}

# --- work that several steps share ---

# tar reads no file for /dev/null.
read_all() { timed tar cvf /dev/zero -C "$1" tree && has_lines "$files" /f; }
list_all() { timed find "$1/tree" && has_lines "$files" /f; }
stat_all() { timed du -a "$1/tree" && has_lines "$files" /f; }
change_local() { sync -f . && timed sh -c "$1 && sync -f ."; }
change_mounted() { timed sh -c "$1 && sync mnt"; } # `sync -f` would not reach the mount
timed_until() { timed sh -c "$1 && until $2; do sleep 0.02; done"; } # COMMAND CONDITION
run_job() {                                                          # NAME MAP REDUCE
    printf 'input: /top/tree/**\nmap: %s\n%s\n' "$2" "${3:+reduce: $3}" >"$1.job"
    mount_tree && timed sh -c "cp $1.job mnt/jobs/ && cat mnt/jobs/$1/wait" && has_lines 1 ^done
}
under_locks() { # DIR COMMAND...: a tenth of the files are locked meanwhile
    python3 - "$locks" "$@" <<'END' 2>errors
import fcntl, glob, os, resource, subprocess, sys, time
resource.setrlimit(resource.RLIMIT_NOFILE, resource.getrlimit(resource.RLIMIT_NOFILE)[1:] * 2)
held = [open(path, "r+") for path in sorted(glob.glob(sys.argv[2] + "/tree/*/*/*"))[:int(sys.argv[1])]]
for file in held:
    fcntl.lockf(file, fcntl.LOCK_EX)
begin = time.monotonic()
subprocess.run(sys.argv[3:], stdout=open("output", "w"), check=True, timeout=int(os.environ["LIMIT"]))
print(f"{time.monotonic() - begin:.3f}", file=open("seconds", "w"))
END
}
change_one_file() { echo more >>"$1/tree/d0/d0/f0"; }
is_restored() { mount_cluster && quietly diff -r -x f0 local/tree mnt/top/tree; }
# Prints the shard that has the most keys, and a group that does not own it.
largest_shard() {
    shard=$(ctl scan --keys | cut -d : -f 1 | uniq -c | sort -n | awk 'END { print $2 }')
    ctl config --json | jq -r --argjson shard "$shard" '"\($shard) \(.owners - [.owners[$shard]] | first)"'
}
damaged_copy() {
    mkdir damaged && cp backups/*.full damaged/ && set -- damaged/* &&
        printf damage | dd of="$1" bs=1 seek=$(($(stat -c %s "$1") / 2)) conv=notrunc status=none
}

# --- the steps ---

step() {
    case $1 in
    local.cp) change_local 'mkdir copy && cp -r local/tree copy/' ;;
    local.chmod) need local.cp && change_local 'chmod -R g+w copy' ;;
    local.rm) need local.chmod && change_local 'rm -r copy' ;;
    local.tar) read_all local ;;
    local.find) list_all local ;;
    local.du) stat_all local ;;
    local.words) timed sh -c "find local -type f -exec cat {} + | awk '{ n[\$1]++ } END { for (w in n) print w, n[w] }'" ;;
    local.xargs) timed sh -c "find local -type f | xargs -P $(nproc) -n 1 wc -c" ;;
    local.lslocks) under_locks local lslocks && has_lines "$locks" POSIX ;;
    node.cp) without_n1 change_local 'cp -r cluster/n1 n1-copy' && rm -r n1-copy ;;
    put) need cluster && timed raftfsctl -c cluster/admin.conf put 7:key value ;;

    restic.backup) quietly restic init && timed restic backup local ;;
    restic.again) need restic.backup && change_one_file local && timed restic backup local ;;
    restic.list) need restic.again && timed restic snapshots ;;
    restic.diff)
        # shellcheck disable=SC2046 # two ids
        need restic.again && timed restic diff $(restic snapshots --json | jq -r '.[].id') && has_lines 1 /f0
        ;;
    restic.check) need restic.backup && timed restic check --read-data ;;
    restic.restore) need restic.backup && change_local 'restic restore latest --target restored' && rm -r restored ;;
    restic.prune) need restic.diff && timed restic forget --keep-last 1 --prune ;;

    cluster) new_cluster ;;
    writeback.cp)
        need cluster && mount_cluster writeback && change_mounted 'mkdir mnt/top && cp -r local/tree mnt/top/' && drop_mount
        ;;
    writeback.chmod) mount_tree writeback && change_mounted 'chmod -R g+w mnt/top/tree' && drop_mount ;;
    writeback.rm) need snapshot.take && mount_tree writeback && change_mounted 'rm -r mnt/top/tree' && drop_mount ;;
    flat.cp)
        mkdir flat && find local -type f -exec ln -t flat {} + && need cluster && mount_cluster writeback &&
            change_mounted 'mkdir mnt/beside && cp -r flat mnt/beside/' && drop_mount
        ;;
    flat.du) need flat.cp && mount_cluster && timed du -a mnt/beside/flat && has_lines "$files" /flat/f ;;
    flat.chmod) need flat.cp && mount_cluster writeback && change_mounted 'chmod -R g+w mnt/beside/flat' && drop_mount ;;
    flat.rm) need flat.cp && mount_cluster writeback && change_mounted 'rm -r mnt/beside/flat' && drop_mount ;;
    tar) mount_tree && read_all mnt/top ;;
    find) mount_tree && list_all mnt/top ;;
    du) mount_tree && stat_all mnt/top ;;
    getfacl) mount_tree && timed getfacl -R mnt/top/tree && has_lines "$files" 'file: .*/f' ;;
    guest) need writeback.cp && quietly ctl cert add guest --subtree /top ;;
    guest.tar) mount_guest && read_all mnt ;;
    guest.find) mount_guest && list_all mnt ;;
    guest.du) mount_guest && stat_all mnt ;;
    quota.set) mount_tree && timed_until 'setfattr -n raftfs.quota.bytes -v 1T mnt/top' 'grep "ok  */top" mnt/.raftfs/quotas' ;;
    quota.remove)
        # The key that asks for the walk is the last thing to go.
        need quota.set && mount_tree && timed_until 'setfattr -x raftfs.quota.bytes mnt/top' 'raftfsctl get 0:Vc 2>&1 | grep -q found'
        ;;
    job.words) run_job words @words @count ;;
    job.command) run_job command 'wc -c' ;;

    locks) mount_tree && under_locks mnt/top raftfsctl locks mnt && has_lines "$locks" '^[0-9]' ;;
    status) need writeback.cp && timed raftfsctl status ;;
    health) need writeback.cp && timed raftfsctl health --wait ;;
    removed) need writeback.rm && timed raftfsctl removed --below /top ;;
    scan) need writeback.cp && timed raftfsctl scan && has_lines "$files" : ;;
    scan.keys) need writeback.cp && timed raftfsctl scan --keys && has_lines "$files" : ;;
    check | scrub) need writeback.cp && timed raftfsctl "$1" ;;

    snapshot.take) need writeback.cp && timed raftfsctl snapshot take first ;;
    snapshot.changes)
        need snapshot.take && mount_tree && change_one_file mnt/top && quietly ctl snapshot take second && mount_tree &&
            timed cat mnt/top/.snap/first..second && has_lines 1 /f0 && quietly ctl snapshot remove second
        ;;
    snapshot.tar) need snapshot.take && mount_tree && read_all mnt/top/.snap/first ;;
    snapshot.list) need writeback.rm && timed raftfsctl snapshot list ;;
    snapshot.dry-run) need writeback.rm && timed raftfsctl snapshot remove --dry-run first ;;
    snapshot.remove)
        need writeback.rm &&
            timed_until 'raftfsctl snapshot remove first' 'raftfsctl snapshot list --json | jq -e ".held_bytes == 0"'
        ;;

    backup) need writeback.cp && timed raftfsctl backup backups ;;
    backup.again) need backup && mount_tree && change_one_file mnt/top && timed raftfsctl backup backups ;;
    backup.snapshot) need snapshot.take && timed raftfsctl backup --snapshot first snapshot-backups ;;
    backup.list) need backup.again && timed raftfsctl backup list backups ;;
    backup.verify) need backup.again && timed raftfsctl backup verify backups ;;
    backup.mount.tar) need backup.again && new_mount -o "backup=$T/backups" && read_all mnt/top ;;
    backup.prune)
        need backup.again && cp -r backups pruned && quietly ctl backup --full pruned && timed raftfsctl backup prune --keep 1 pruned
        ;;
    restore) need backup && new_cluster && timed raftfsctl -c cluster/admin.conf restore backups && is_restored ;;
    restore.damaged)
        need backup && damaged_copy && new_cluster || return
        timed raftfsctl -c cluster/admin.conf restore --skip-damaged damaged
        [ $? = 1 ] && has_lines 1 '^keys'
        ;;

    dump.wal) without_n1 timed raftfsctl dump wal cluster/n1 ;;
    rescue) without_n1 timed raftfsctl rescue --give-up n2,n3 "$T/cluster/n1" "$T/rescued" ;;
    dump.state)
        # The rescued node has all of it in its stores, where n1 may have it only in its log.
        need rescue && timed raftfsctl dump state --keys rescued/n1 && has_lines "$files" .
        ;;

    manual) need writeback.cp && drop_mount && quietly ctl balance manual ;; # so that only the command moves data
    shard.move)
        # shellcheck disable=SC2046 # a shard and a group
        need manual && timed raftfsctl shard move $(largest_shard)
        ;;
    group.join) need manual && quietly ctl group create --gid 9 && timed raftfsctl group join 9 ;;
    group.leave) need group.join && timed raftfsctl group leave 9 ;;
    node.drain) need writeback.cp && timed raftfsctl node drain n2 && quietly ctl node resume n2 ;;
    node.add) need manual && clocked node_come 4 add "n4=127.0.0.1:$(free_port)" ;;
    rebalance) need node.add && timed raftfsctl rebalance ;;
    node.remove) need rebalance && timed raftfsctl node remove n4 ;;
    node.replace) need manual && node_kill 3 && clocked replace_n3 ;;

    init.from)
        drop_cluster && new_mount -o "data=$T/store,writeback" && mkdir mnt/top && cp -r local/tree mnt/top/ && drop_mount &&
            wait_for 20 store_is_closed && timed raftfsctl init "$T/cluster" --from "$T/store" --nodes 3 --port "$(free_port 3)"
        ;;
    balance.auto)
        need init.from && nodes_start 3 && is_well &&
            timed_until 'raftfsctl balance auto' 'raftfsctl status --json | jq -e ".config > 0 and .shards_moving == 0"' && is_restored
        ;;
    *) fail "there is no step $1" ;;
    esac
}
replace_n3() { node_come 5 replace n3 "n5=127.0.0.1:$(free_port)" && is_well; }
store_is_closed() { ! pgrep -f -- "$T/store"; }

mkdir steps && make_tree || fail "make the tree"
status=0
for wanted; do need "$wanted" || status=1; done
exit $status
