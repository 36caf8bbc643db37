#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/activity cluster/ctl
# `raftfsctl removed` finds the removals and renames of each kind of mount, and of jobs.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/activity.sh"
need_other_user
cluster_start 1
await_level cluster
umask 0
cluster_mount "$T/ordinary" -o allow_other && cluster_mount "$T/writeback" -o allow_other,writeback || fail "mount"
mkdir -p ordinary/srv/home && ctl cert add guest --subtree /srv/home >/dev/null &&
    ctl cert add ann --subtree /srv/home --uid 54000 >/dev/null || fail "cert add"
guest_mount guest -o allow_other && guest_mount ann || fail "mount the guests"
kinds='ordinary writeback guest'
if printf '6.12\n%s\n' "$(uname -r)" | sort -CV; then
    cluster_mount "$T/idmap" -o allow_other,idmap || fail "mount with idmap"
    kinds="$kinds idmap"
fi

for kind in $kinds; do
    dir=$kind/srv/home/$kind
    [ "$kind" != guest ] || dir=guest/guest
    mkdir -p "$dir/src/lib" "$dir/full/x" && touch "$dir/file" "$dir/old" "$dir/src/lib/a.c" || fail "make files"
    ! rmdir "$dir/full" 2>/dev/null || fail "rmdir"
    # The mount first sees this process as a shell.
    # shellcheck disable=SC2016
    $as_user sh -c 'echo $$; : <"$0" && exec rm "$0"' "$dir/file" >"$kind.pid" &&
        mv "$dir/old" "$dir/full/new" && rm -r "$dir/src" || fail "remove in $dir"
done
touch ann/hers && rm ann/hers || fail "remove as one user"
odd=$(printf 'a\nb\033[0m\\ é\377')
long=$(printf '%0250d/' 1 2 3 4 5)file
mkdir -p "ordinary/${long%/*}" ordinary/before && touch "ordinary/$odd" "ordinary/$long" ordinary/before/file &&
    rm "ordinary/$odd" "ordinary/$long" || fail "remove odd names"
(cd ordinary/before && mv "$T/writeback/before" "$T/writeback/after" && rm file) || fail "remove in a renamed directory"
umask 022
echo 'a b' >ordinary/words
for job in first second; do
    printf 'input: /words\nmap: @words\nreduce: @count\noutput: /result\noverwrite: yes\n' >ordinary/jobs/$job.job &&
        grep -q '^done' ordinary/jobs/$job/wait || fail "the $job job"
done

for kind in $kinds; do
    say "$kind"
    dir=/srv/home/$kind
    expect_record "$dir/file" ".kind == \"unlink\" and .path == \"$dir/file\" and .machine == \"$(uname -n):$T/$kind\"
        and .uid == 54321 and .user == null and .command == \"rm\" and .pid == $(cat "$kind.pid")"
    for name in old full/new; do
        expect_record "$dir/$name" ".kind == \"rename\" and .path == \"$dir/old\" and .to == \"$dir/full/new\""
    done
    expect_record "$dir/src/lib/a.c" ".kind == \"rmdir\" and .path == \"$dir/src\" and .user == \"root\""
    expect_fail ctl removed "$dir/full" -- "no record matches"
    grep -q -e --below "$T/.err" || fail "--below is not suggested"
done

say "a guest's certificate decides its user; a job replaces a result"
expect_record /srv/home/hers '.guest and .uid == 54000'
expect_record /result/part-00000 '.machine == "n1:jobs" and .command == "second"'

say "paths that are stale, or too long"
expect_record /after/file '.kind == "unlink"'
expect_record "/$long" '.path | startswith("?/")'

say "names stay text, and reach no log"
same "$(ctl removed "//./$odd" 2>/dev/null | sed 's/.*  root(0)  rm\[[0-9]*\]  //')" 'removed /a\x0ab\x1b[0m\\ é\xff' "an odd name"
! grep -l /hers ./*.log || fail "a log has a name"

say "options"
ctl removed --below /srv/home || fail "--below"
same "$(ctl removed --below --limit 2 --json / | jq -c '[(.records | length), .more]')" '[2,true]' "--limit"
expect_fail ctl removed --below --older-than 1d / -- "the records go back to"
expect_fail ctl removed file -- "from the filesystem's root"
expect_fail ctl removed --limit 0 / -- "1 to 500"
