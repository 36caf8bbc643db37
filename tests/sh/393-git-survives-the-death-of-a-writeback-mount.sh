#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/writeback
# A write-back mount is killed at random moments while git commits, switches branches and packs. `git fsck` then finds
# nothing but dangling objects, and each commit before `sync DIR` is there. That is more than ext4 gives after a power
# cut, which may leave empty objects: git does not sync them.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/writeback.sh"
need_git
git config --global gc.auto 0
git config --global maintenance.auto false
groups=2
cluster_start 1
writeback_mount a || fail "mount"
git init -q -b main a/repo && git -C a/repo commit -q --allow-empty -m first && sync a || fail "git init"

work() { # ROUND: until the mount dies
    cd a/repo || return
    n=0
    while n=$((n + 1)) && mkdir -p "d$((n % 4))"; do
        for i in 1 2 3 4 5; do seq "$1$n$i" "$1$n${i}00" | head -n 3000 >"d$((n % 4))/f$i"; done
        git add -A && git commit -qm "round $1, commit $n" && commit=$(git rev-parse HEAD) || return
        case $((n % 6)) in
        1) sync . && echo "$commit" >>"$T/synced" ;;
        3) git checkout -q HEAD~2 && git checkout -q main ;;
        5) git repack -qad && git pack-refs --all ;;
        esac || return
    done
}
for round in $(seq "$(by_tier 2 40)"); do
    : >synced
    # git repeats a failed readdir for ever, with a warning each time, until SIGPIPE ends it.
    work "$round" 2>&1 | sed -u 100q >work.errors &
    worker=$!
    wait_for 60 [ -s synced ] || fail "no commit: $(cat work.errors)"
    has_logged a
    kill -0 $worker || fail "git has failed: $(cat work.errors)"
    kill_at_random "$round" 1.5
    wait $worker
    forget_mount a
    writeback_mount a || fail "mount again"
    # As after any crash, git leaves its lock files to the user.
    find a/repo/.git \( -name '*.lock' -o -name packed-refs.new \) -delete || fail "find"
    git -C a/repo fsck --strict --full --no-dangling >fsck 2>&1 || fail "git fsck in round $round: $(cat fsck)"
    same "$(cat fsck)" "" "what git fsck says in round $round"
    git -C a/repo merge-base --is-ancestor "$(tail -n 1 synced)" main || fail "a synced commit is lost in round $round"
    git -C a/repo checkout -qf main || fail "git checkout in round $round"
done
say "$(git -C a/repo rev-list --count main) commits"
unmount "$T/a" || fail "unmount"
