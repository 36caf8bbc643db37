#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/guest
# A guest removes hard links of its open files. They stay open, until another mount takes them away.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mkdir -p kv/d/cache kv/d/env/bin kv/outside && (cd kv/d && seq 220 | xargs mkdir) || fail "mkdir"
ctl cert add guest --subtree /d >/dev/null && mkdir guest &&
    mount_with "$T/guest" -o "conf=$T/cluster/guest.conf,log=$T/guest.log" || fail "mount a guest"
for file in outside/log d/env/bin/table d/env/bin/journal; do
    seq 3 >"kv/$file" && ln "kv/$file" kv/d/cache || fail "link $file"
done
exec 3>>guest/cache/log 4<guest/cache/table 5>>guest/cache/journal
append() { echo "$2" | sh -c "cat >&$1"; }

say "rm -r and a restart of the mount close nothing"
append 3 4 && rm -r guest/cache && append 3 5 || fail "append after rm"
upgrade "$T/guest"
append 3 6 && same "$(xargs <kv/outside/log)" "1 2 3 4 5 6" "the log" || fail "append after the restart"
echo new >/dev/fd/3 && append 3 7 && same "$(xargs </dev/fd/3)" "new 7" "the log" || fail "rewrite"
read -r line <&4 && same "$line" 1 "the table" || fail "read after rm"

say "a file outside cannot be linked, and a rename ends the access"
expect_fail ln -L /dev/fd/3 guest/back -- "No such file" || exit 1
mv kv/outside/log kv/outside/private && echo secret >>kv/outside/private || fail "mv"
expect_fail append 3 8 -- "Input/output error" || exit 1

say "a process whose write lock leaves with the file is fenced until it closes that; others go on"
exec 6>guest/bystander 7>guest/kept
flock 7 && append 6 before || fail "the bystander"
perl -e '
    open(my $lock, ">", "guest/lock") or die "open: $!";
    flock($lock, 2) or die "flock: $!";
    open(my $out, ">", "guest/output") or die "open: $!";
    syswrite($out, "early") or die "write: $!";
    rename("kv/d/lock", "kv/outside/lock") or die "rename: $!";
    open(my $rival, "<", "kv/outside/lock") or die "open: $!";
    alarm 60;
    flock($rival, 2) or die "flock: $!";
    !syswrite($out, "late") && $!{EIO} or die "it can write";
    !open(my $new, ">", "guest/new") && $!{EIO} or die "it can create";
    close($lock);
    open($new, ">", "guest/new") or die "after the close: $!";
' || fail "the fence"
append 6 after && ! flock -n kv/d/kept true || fail "the bystander"
exec 6>&- 7>&-
same "$(cat kv/d/bystander kv/d/output | xargs)" "before after early" "the files"
wait_for 20 flock -n kv/d/kept true || fail "the bystander's unlock"

say "files with a link inside survive a drain"
first=$(sed -n 's/.*served by=n\([0-9]\).*/\1/p' guest.log | tail -n 1)
ctl node drain "n$first" >/dev/null && wait_for 20 grep -q "instead=n$first" guest.log || fail "drain"
same "$(xargs <&4)" "2 3" "the table"
append 5 4 || fail "append after the drain"
exec 3>&- 4<&- 5>&-
