#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock fs/fuse fs/writeback
# A machine is cut off, and the workers under its lock go on writing. Another one takes the lock. When the network returns,
# none of those changes arrives, whether or not the successor has touched the file. The long form waits for the time-outs.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
. "$top/tests/lib/namespaces.sh"
need_own_network

net_make 1
net_cluster_init
nodes_start 1
await_level cluster
ctl cert add guest --subtree / >/dev/null && net_mount_on n1 "$T/rival" || fail "the rival's mount"
kinds="plain writeback guest"
changes="overwrite untouched append rename"

cat >worker.py <<'END'
import contextlib, os, sys

directory, change = sys.argv[1:]
gate = open("gate")
fd = os.open(f"{directory}/{change}", os.O_WRONLY | (os.O_APPEND if change == "append" else 0))
for _ in range(2):  # from the second on, appends are buffered
    os.write(fd, b"a")
os.fsync(fd)
os.chdir(directory)
os.write(1, b"ready\n")
gate.read()
os.write(1, b"goes on\n")
with contextlib.suppress(OSError):
    os.rename("rename", "renamed") if change == "rename" else os.write(fd, b"late")
    os.write(1, b"buffered\n")
    os.fsync(fd)
END
said() { [ "$(cat ./*.said | grep -c "$1")" = 12 ]; }

mkfifo gate && exec 8<>gate || fail "mkfifo"
holders=
for kind in $kinds; do
    options=conf=$T/cluster/client.conf
    case $kind in writeback) options=$options,writeback ;; guest) options=conf=$T/cluster/guest.conf ;; esac
    mounts="$mounts $T/$kind"
    mkdir "$kind" && nsenter --net="/run/netns/$net_tag.c" raftfs -o "$options,log=$T/$kind.log" "$T/$kind" || fail "mount $kind"
    mkdir "$kind/$kind" && (cd "$kind/$kind" && touch overwrite untouched append rename) || fail "the files of $kind"
    flock -o "$kind/$kind/lock" sh -c 'for change in $2; do python3 worker.py "$1" "$change" & done; wait' \
        sh "$kind/$kind" "$changes" >>"$kind.said" 8>&- &
    holders="$holders $!"
    kill_at_end $!
done
wait_for 120 said ready || fail "the workers do not start"

say "the machine is cut off"
on_node() { nsenter --net="/run/netns/$net_tag.n1" "$@"; }
cut_link c
exec 8>&-
wait_for 60 said "goes on" && wait_for 60 grep -q buffered plain.said || fail "no write is buffered"
if [ "$(by_tier evict wait)" = evict ]; then
    on_node raftfsctl -c cluster/admin.conf session list --json >sessions.json || fail "session list"
    for session in $(jq -r '.[] | select(.name | test("/plain$|/writeback$|guests on node")) | .session' sessions.json); do
        on_node raftfsctl -c cluster/admin.conf session evict --continue "$session" >/dev/null || fail "evict"
    done
fi
for kind in $kinds; do
    flock -w 150 "rival/$kind/lock" sh -c 'cd "$1" && printf new-one 1<>overwrite && printf new >>append' sh "rival/$kind" ||
        fail "the successor of $kind"
done

say "the network returns"
net_heal
# shellcheck disable=SC2086 # a list
wait $holders
for kind in $kinds; do
    unmount "$T/$kind"
    same "$(cd "rival/$kind" && grep '' $changes 2>&1 | xargs)" "overwrite:new-one untouched:aa append:aanew rename:aa" "the files of $kind"
done
