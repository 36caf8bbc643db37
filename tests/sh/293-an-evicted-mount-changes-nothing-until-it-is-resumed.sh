#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/client cluster/ctl cluster/survey fs/core fs/writeback
# A mount hangs, with files open and mapped, and is evicted. Its service takes no lock, and is started elsewhere. When
# the mount is back it changes nothing, also after restarts and further sessions, until it is resumed.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 1
await_level cluster
mount_kind other
resume="setfattr -n raftfs.writeback -v resume"
printf 'input: /none\nmap: cat\n' >late.job

cat >service.py <<'END'
import errno, mmap, os, sys

def refused(call, *args):
    try:
        call(*args)
    except OSError as error:
        return error.errno == errno.EIO
    return False

os.chdir(sys.argv[1])
state, log = os.open("state", os.O_RDWR), os.open("log", os.O_WRONLY | os.O_APPEND)
mapping = mmap.mmap(os.open("mapped", os.O_RDWR), 0)
mapping[0:3] = b"old"
mapping.flush()
print("ready", flush=True)
sys.stdin.readline()
assert refused(os.mkdir, "first"), "the call by which the mount learns of it"
assert refused(os.pwrite, state, b"old", 0), "a write"
assert refused(os.write, log, b"old\n"), "an append"
assert refused(os.ftruncate, state, 0), "a truncation"
mapping[0:3] = b"old"
assert refused(mapping.flush), "a mapped write"
END

evict() { ctl session evict "$@" "$(hostname):$T/$kind" >said 2>&1 || fail "evict: $(cat said)"; }
is_refused() { expect_fail "$@" -- "Input/output error"; }
is_reported() { ctl health | grep -F "$T/$kind " | grep -qF "refuses all changes"; }
changes_nothing() {
    for change in "mkdir $dir/new" "touch $dir/new" "rm $dir/state" "mv $dir/log $dir/state" "chmod 600 $dir/state" \
        "ln $dir/state $dir/link" "cp late.job $dir/state" "setfattr -n user.a -v b $dir/state" "cp late.job $kind/jobs"; do
        # shellcheck disable=SC2086 # a command with its arguments
        is_refused $change
    done
    same "$(cat "$dir/state" "$dir/log" "$dir/mapped" | xargs)" "new new new" "what the evicted mount reads"
}

for kind in plain writeback; do
    say "$kind: it hangs, is evicted, and comes back"
    mount_kind $kind
    dir=$kind/$kind
    mkdir $dir && echo one | tee $dir/state $dir/log >$dir/mapped || fail "the service's files"
    rm -f go ready && mkfifo go
    python3 service.py $dir <go >ready &
    service=$!
    exec 8>go
    wait_for 60 test -s ready && sync $dir || fail "the service is not ready"
    server=$(server_pid "$T/$kind")
    kill -STOP "$server"
    evict
    grep -qF "$resume" said || fail "the command names no remedy: $(cat said)"
    for file in state log mapped; do echo new 1<>other/$kind/$file || fail "the successor"; done
    kill -CONT "$server"
    echo >&8
    wait $service || fail "the old service"
    changes_nothing
    grep -qF "$resume '$T/$kind'" $kind/.raftfs/health && grep -qF "$resume" $kind.log ||
        fail "the mount names no remedy: $(cat $kind/.raftfs/health)"
    is_reported || fail "health: $(ctl health)"

    say "$kind: restarts and further sessions do not end that"
    upgrade "$T/$kind"
    changes_nothing
    evict --continue
    crash "$T/$kind"
    changes_nothing

    say "$kind: resume does, for good"
    $resume $kind && mkdir $dir/resumed && sync $dir || fail "resume"
    ! is_reported || fail "health still reports it"
    evict --continue
    upgrade "$T/$kind"
    rmdir $dir/resumed && sync $dir || fail "the fence is back"

    say "$kind: a serving process that dies before it has learned of it passes it on"
    kill -STOP "$(server_pid "$T/$kind")"
    evict
    crash "$T/$kind"
    changes_nothing
    $resume $kind || fail "resume"

    say "$kind: resume works before the mount has noticed"
    evict
    $resume $kind && mkdir $dir/again || fail "resume"
    unmount "$T/$kind" || fail "unmount"
done
