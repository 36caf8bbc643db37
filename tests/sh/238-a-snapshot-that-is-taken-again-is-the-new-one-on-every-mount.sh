#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/fuse cluster/kv
# Once a snapshot is taken, its name leads to it on every mount. The times of .snap change only with its entries.
. "$(dirname "$0")/lib.sh"
need_fuse
cluster_start 1
await_level cluster
ctl cert add reader --read-only >/dev/null || fail "cert add"
cluster_mount "$T/a" && cluster_mount "$T/b" && guest_mount reader || fail "mount"
mkdir a/d a/.snap/empty || fail "mkdir"

say "no mount has cached the removed snapshot, or that the name was missing"
by_ctl() { ctl snapshot "$1" nightly >/dev/null; }
by_mount() { if [ "$1" = take ]; then mkdir a/.snap/nightly; else rmdir a/.snap/nightly; fi; }
for night in $(seq "$(by_tier 4 40)"); do
    if [ $((night % 2)) = 0 ]; then by=by_ctl; else by=by_mount; fi
    rm -f a/d/night* && echo "$night" | tee "a/d/night$night" >a/d/f || fail "write"
    cat a/d/.snap/nightly/f b/d/.snap/nightly/f reader/d/.snap/nightly/f "b/d/.snap/nightly/night$night" >/dev/null 2>&1
    [ "$night" = 1 ] || $by remove || fail "remove"
    $by take || fail "take"
    for snapdir in a/d/.snap b/d/.snap reader/d/.snap; do
        same "$(cat $snapdir/nightly/f "$snapdir/nightly/night$night" | xargs)" "$night $night" "$snapdir $by"
        same "$(xargs <$snapdir/empty..nightly)" "+ f + night$night" "the changes in $snapdir $by"
    done
done

say "the times of .snap"
times_of() { stat -c '%.9Y %.9Z' "$1/d/.snap" | tr -d .; }
all_agree() { [ "$(times_of a)" = "$(times_of b)" ] && [ "$(times_of a)" = "$(times_of reader)" ]; }
have_risen() {
    ls a/d/.snap >/dev/null && wait_for 10 all_agree || fail "the mounts differ after $1"
    now=$(times_of a)
    [ "${now% *}" -gt "${last% *}" ] && [ "${now#* }" -gt "${last#* }" ] || fail "$last, and $now after $1"
    last=$now
}
last="0 0"
have_risen "the first snapshots"
touch a/d/other && same "$(times_of a)" "$last" "after a change of the directory"
by_ctl remove && have_risen "a removal" || fail "remove"
by_ctl take && have_risen "a new snapshot" || fail "take"
ctl snapshot schedule hourly=1 >/dev/null && wait_for 30 sh -c 'ls -d b/d/.snap/auto-*' || fail "schedule"
have_risen "a scheduled snapshot"
ctl snapshot schedule off >/dev/null || fail "schedule off"
for name in $(cd a/.snap && echo *); do ctl snapshot remove "$name" >/dev/null || fail "remove"; done
have_risen "the removal of all"
