#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# freeze.sh COMMIT - lets a release write the stores and backups that tests/data keeps for good (data/stores/README.md).
# It needs root, and runs once for each release: the data is never made again.
. "$(dirname "$0")/../sh/lib.sh"
. "$top/tests/lib/frozen.sh"
release=${1:?usage: freeze.sh COMMIT}
[ ! -e "$top/tests/data/stores/$release" ] || fail "$release is frozen already"
need_fuse
need_own_network
need_release "$release"
PATH=$released
has() { [ "$its_level" -ge "$1" ]; } # LEVEL

# Prints bytes that compress well, although each page differs from all others.
pages() { # NAME BYTES
    awk -v name="$1" -v bytes="$2" 'BEGIN { for (i = 0; i * 4096 < bytes; i++) printf "%-4095s\n", "page " i " of " name }' |
        head -c "$2"
}
fill() ( # DIR
    name=${1##*/}
    mkdir "$1" && cd "$1" || exit
    ! has 6 || { mkdir limited && setfattr -n raftfs.quota.bytes -v 1048576 limited; } || exit
    mkdir -p a/b/c empty limited many && echo text >a/b/c/small && : >a/none && echo name >'a/näme with blanks' &&
        pages "$name/large" 1100000 >a/large && pages "$name/counted" 70000 >limited/counted &&
        echo end | dd of=a/sparse bs=1M seek=3 status=none &&
        ln a/b/c/small hard && ln -s a/large soft && mkfifo pipe && chown 12:34 a/none && chmod 2750 a/b &&
        setfattr -n user.colour -v red a/large limited/counted a && touch -d '2001-02-03 04:05:06.789' a/none || exit
    # Values just below 16 KiB are blobs, even where larger ones are pages.
    for size in 1 4096 16376 16380 16383 16384 65536 65537; do pages "$name/$size" $size >many/$size || exit; done
    has 6 || exit 0
    cp a/large clone && setfacl -m u:12:r,g:34:rw hard && setfacl -d -m u:12:rwx empty
)
change() ( # DIR
    cd "$1" && echo more >>hard && rm a/none many/65536 && mv many/65537 a/b/moved && truncate -s 30000 limited/counted &&
        pages overwritten 5000 | dd of=a/large bs=5000 seek=41 conv=notrunc status=none &&
        setfattr -n user.colour -v blue a/large && echo inherits >empty/file
)
record() { # DIR NAME
    find "$1" -type f -exec sync {} + && describe_tree "$1" >"expected/$2" || fail "describe $1"
}
submit() { # NAME LINE...
    name=$1
    shift
    printf '%s\n' "$@" >"$name.job" && cp "$name.job" mnt/jobs/ || fail "$name: $(cat mnt/jobs/last-error)"
}
# A group flushes after 16 MiB of log.
flush_groups() {
    head -c 1000000 /dev/zero >zeros
    for group in 1 2 3; do
        shard=$(ctl config --json | jq ".owners | index($group)")
        for _ in $(seq 18); do ctl --timeout 60 put "$shard:filler" - <zeros || fail "fill group $group"; done
        ctl --timeout 60 del "$shard:filler" || fail "del"
    done
    for dir in cluster/n[123]/groups/[123]; do wait_for 60 sh -c "ls $dir/*.sst" || fail "$dir is not flushed"; done
}
mount_here() { # DIR [OPTION...]
    cluster_mount "$T/$1" ${2:+-o "$2"} || fail "mount $1"
}
is_gone() { ! ctl status --json | jq -e ".groups[0].sessions >= $1"; } # SESSIONS
has_level() { ctl status --json | jq -e "(.level // 1) == $its_level"; }
writeback=
! has 6 || writeback=writeback

mkdir expected frozen backups
raftfsctl init "$T/cluster" --nodes 3 --port 7001 --shards 128 >init.log || fail "init"
nodes_start 3
await_shards
wait_for 60 has_level || fail "the level"
mount_here mnt
! has 6 || wait_for 60 ctl snapshot list || fail "snapshots"

say "files, snapshots and backups"
fill mnt/early || fail "fill"
record mnt/early first
! has 6 || ctl snapshot take first || fail "snapshot"
mkdir mnt/lines mnt/tables || fail "mkdir"
for i in 1 2 3; do
    seq $((i * 100)) >mnt/lines/$i && printf 'a\n\n' >mnt/tables/narrow$i && printf '"b,c",d\n\n' >mnt/tables/wide$i || fail "input"
done
submit ended 'input: /lines' 'map: cat' 'reduce: wc -l' 'reduces: 1'
grep -q ^done mnt/jobs/ended/wait || fail "the job: $(cat mnt/jobs/ended/status)"
if has 5; then
    submit incremental 'input: /tables' 'format: csv' 'split: file' 'reduce: @count' 'every: 1s'
    grep -q ^kept mnt/jobs/incremental/wait || fail "the job: $(cat mnt/jobs/incremental/status)"
    ctl backup backups || fail "the full backup"
fi
change mnt/early || fail "change"
record mnt/early early
! has 5 || ctl backup backups || fail "the incremental backup"
! has 8 || { ctl upgrade hold && ctl set removed-keep 7d; } || fail "hold"
pages bulk 4194304 >mnt/bulk && sync mnt/bulk && (cd mnt && sha256sum bulk) >expected/bulk || fail "write"
flush_groups

say "a mount dies, and its session times out"
mount_here dead $writeback
mkdir dead/dead && echo synced >dead/dead/file && sync dead/dead/file dead/dead || fail "write"
before=$(sessions)
kill -KILL "$(mount_pid "$T/dead")" # Its serving process dies with it.
wait_for 120 is_gone "$before" || fail "the session stays"

# The last tasks of these jobs wait while this script's directory exists.
say "jobs begin"
! has 11 || jobs_may_use "$T"
hold="map: case \$MR_INPUT in *3) while [ -e $T ]; do sleep 1; done ;; esac; cat"
submit running 'input: /lines' 'split: file' "$hold" 'reduce: wc -l' 'reduces: 1' 'tries: 20'
wait_for 120 grep -Eq '^maps .*done [1-9]' mnt/jobs/running/status || fail "the job: $(cat mnt/jobs/running/status)"
if has 5; then
    submit running-csv 'input: /tables' 'format: csv' 'split: file' "$hold" 'reduce: @count' 'tries: 20'
    wait_for 120 grep -Eq '^maps .*done [1-9]' mnt/jobs/running-csv/status || fail "the job: $(cat mnt/jobs/running-csv/status)"
fi

# Only the directories in the root are spread over the groups.
say "files move between groups, and n3 dies"
for k in 1 2; do
    mkdir -p mnt/from$k mnt/to$k || fail "mkdir"
    (for i in $(seq 5000); do
        echo "$i" >"mnt/from$k/$i" && sync "mnt/from$k/$i" && mv "mnt/from$k/$i" mnt/to$k/ &&
            echo "to$k/$i" >>acknowledged || break
        while [ -e pause ]; do sleep 0.1; done
    done) 2>/dev/null &
    kill_at_end $!
done
owners=$(ctl config --json | jq -c .owners)
make_in_group() { # DIR GROUP
    for try in $(seq 100); do
        mkdir "$1.$try" || break
        [ "$(echo "$owners" | jq ".[$(($(stat -c %i "$1.$try") >> 53))]")" != "$2" ] || { mv "$1.$try" "$1" && return; }
        rmdir "$1.$try"
    done
    fail "no $1 in group $2"
}
for k in 1 2 3; do
    make_in_group mnt/ping$k 1 && make_in_group mnt/pong$k 3
    echo token >mnt/ping$k/token && sync mnt/ping$k/token || fail "write"
done
wait_for 60 grep -q to2/3 acknowledged || fail "no renames"
node_kill 3
touch pause
cp -a --sparse=always cluster/n3 frozen/

say "what only the logs of n1 and n2 have"
fill mnt/late || fail "fill"
record mnt/late second
! has 6 || ctl snapshot take second || fail "snapshot"
change mnt/late || fail "change"
record mnt/late late
mount_here other $writeback
mkdir other/open && exec 7>other/open/unlinked 8>other/open/locked && pages unlinked 70000 >&7 && flock 8 &&
    sync other/open/unlinked && rm other/open/unlinked && sync other/open || fail "the open files"
pages value 1000000 >expected/value && ctl put 9:value - <expected/value && sha256sum <expected/value >sum && mv sum expected/value ||
    fail "put"
# Files go back and forth between two groups, so that a transaction is prepared most of the time. A mount renames only one
# file at a time.
players=
for k in 1 2 3; do
    mount_here player$k
    python3 -c 'import os, signal, sys
os.kill(os.getpid(), signal.SIGSTOP)
while True: os.rename(sys.argv[1], sys.argv[2]); os.rename(sys.argv[2], sys.argv[1])' player$k/ping$k/token player$k/pong$k/token 2>/dev/null &
    players="$players $!"
    kill_at_end $!
    wait_for 20 grep -q '^State:.T' /proc/$!/status || fail "python3"
done
# shellcheck disable=SC2086 # a list
signal_players() { kill "-$1" $players; }

# The files of a stopped process are those that a kill would leave. So this can try moments until one has all features.
say "n2 and n1 die while shards move"
for verb in leave join leave join leave join none; do
    [ $verb != none ] || fail "no moment had all features"
    await_shards
    last=$(leader)
    cp acknowledged expected/moved
    rm -f pause && signal_players CONT
    wait_for 60 ctl group $verb 2 --no-wait || fail "group $verb"
    sleep 0.03 # no wait: it aims the stop into the moves, and the loop tries again if it misses
    node_kill $((3 - last)) STOP
    touch pause && signal_players STOP
    sed "/^peer n[^$last]/d" cluster/admin.conf >last.conf
    raftfsctl -c last.conf --timeout 1 put 9:uncommitted value 2>/dev/null
    node_kill "$last" STOP
    rm -rf frozen/n1 frozen/n2 && cp -a --sparse=always cluster/n1 cluster/n2 frozen/ || fail "copy"
    (PATH=$present && missing_features frozen) | sed 's/^/this moment lacks /' | grep . || break
    node_kill 1 CONT && node_kill 2 CONT
done
node_kill 1 && node_kill 2

pack() { # FILE DIR NAME...
    file=$1 dir=$2
    shift 2
    mkdir -p "${file%/*}" && tar -c --sparse --sort=name --numeric-owner -C "$dir" "$@" | xz -T1 --lzma2=preset=6,dict=64MiB >"$file" ||
        fail "pack $file"
    [ "$(wc -c <"$file")" -lt 262144 ] || fail "$file is too large: remove the release's files, and try again"
}
rm -rf frozen/n?/ballast* frozen/n?/groups/*/LOG frozen/n?/groups/*/LOG.old*
cp -a cluster/n?.conf cluster/admin.conf cluster/client.conf expected frozen/ && sed -i "s|$T/cluster|@DIR@|" frozen/*.conf || fail "copy"
for node in n1 n2 n3; do pack "$top/tests/data/stores/$release/$node.tar.xz" frozen $node; done
pack "$top/tests/data/stores/$release/common.tar.xz" frozen admin.conf client.conf n1.conf n2.conf n3.conf expected
! has 5 || pack "$top/tests/data/backups/$release.tar.xz" . backups expected/first expected/early
