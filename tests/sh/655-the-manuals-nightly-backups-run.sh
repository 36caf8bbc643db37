#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup cluster/install man
# The recipes of raftfs-tasks(7) take backups: by the lines of the systemd unit, on another machine, and from cron.
# health notices that none was taken, and failed runs delete no history. tests/boot.sh has the real systemd.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/recipe.sh"
cluster_start 1
await_level cluster
srv=$T/cluster # /srv/raftfs of the machine that runs a recipe
localize() { sed "s|/srv/raftfs|$srv|g; s|/backup/kv|$T/kv|g; s|\(/usr\)\?\(/local\)\?/sbin|$bin/cluster/ctl|g; s/%i/kv/g"; }
run_unit() {
    localize <"$bin/cluster/install/raftfs-backup@.service" |
        sed -n 's/^Environment=//p; s/^EnvironmentFile=/. /p; s/^ExecStartPre=-\(.*\)/\1 || :/p; s/^ExecStart\(Pre\)\?=//p' >unit
    env -i sh -eu unit >unit.log 2>&1
}
systemctl() { [ "$1" != start ] || { ctl health >health-before || :; run_unit; }; }
follow() { # RECIPE
    lines=$(recipe raftfs-tasks.7 "$1" | sed 's/^\$ //' | localize)
    (set -e && eval "$lines") >recipe.log 2>&1
    same $? 0 "the status of the recipe $1"
}
count() { raftfsctl backup list kv 2>/dev/null | wc -l; }

say "neither status nor the name of another machine is taken for a directory"
mkdir here && cd here || fail "mkdir"
same "$(ctl backup status)" "no backup yet" "the status"
# shellcheck disable=SC2088
for target in root@localhost:/kv root@localhost:kv localhost:/kv 'localhost:~' '[::1]:/kv' ssh://localhost/kv; do
    expect_fail ctl backup "$target" -- "must be on this machine"
done
expect_fail ctl backup status kv -- "takes no directory"
same "$(ls)" "" "what was created"
cd .. || fail "cd"

say "health asks for the first backup, and the unit takes it"
follow backup-timer
grep -q "no backup has succeeded" health-before || fail "health before: $(cat health-before)"
ctl backup status >said && grep -q "^the last backup succeeded" said || fail "the status: $(cat said)"
same "$(ctl backup status --json | jq -r '.findings[].result')" ok "the result in JSON"
same "$(count)" 1 "backups"

say "the unit does not create a missing directory"
mv kv away
! run_unit && [ ! -e kv ] || fail "it has run"
mv away kv

say "runs that fail after adding a backup displace none"
printf '%s\n' KEEP=1 OPTIONS=--full >>cluster/backup-kv.env
echo stray >kv/stray.full
! run_unit && ! run_unit || fail "a stray file is not reported"
same "$(count)" 3 "backups"
rm kv/stray.full

say "expired backups are deleted, but only after a successful one"
printf '%s\n' KEEP_WITHIN=0d CONF=missing >>cluster/backup-kv.env
! run_unit || fail "it runs without a cluster"
same "$(count)" 3 "backups"
sed -i /CONF/d cluster/backup-kv.env
run_unit || fail "the unit"
same "$(count) $(echo kv/*.settings | wc -w)" "1 1" "backups and their settings"

say "the manual's options encrypt and thin"
cp cluster/backup-kv.env plain.env && mv kv plain && mkdir kv && raftfsctl backup newkey - >backup.key || fail "prepare"
recipe raftfs-tasks.7 backup-options | sed "s|/root|$T|" >>cluster/backup-kv.env
run_unit && run_unit || fail "the unit"
same "$(raftfsctl backup list kv | grep -c ', key ')" 2 "encrypted backups"
rm -r kv && mv plain kv && mv plain.env cluster/backup-kv.env || fail "clean up"

say "the crontab works with cron's PATH"
recipe raftfs-tasks.7 backup-crontab | localize | sed 's/^[0-9* ]*//' >lines
env -i PATH=/usr/bin:/bin sh -e lines || fail "the crontab"
same "$(count)" 2 "backups"

say "the crontab takes a backup also if nobody has made its directory"
mv kv away
env -i PATH=/usr/bin:/bin sh -e lines || fail "the crontab"
same "$(count)" 1 "backups"
rm -r kv && mv away kv

say "a backup that is overdue fails the status"
ctl set backup-max-age 1s >/dev/null || fail "set"
is_overdue() { ! ctl backup status >said && grep "within backup-max-age" said; }
wait_for 20 is_overdue || fail "the status: $(cat said)"

say "other colons are allowed, and so is any directory that exists"
mkdir -p status last localhost:/kv
for target in 2026-12-30T02:00 status last ./stauts static list-1 localhost:/kv; do
    ctl backup $target >/dev/null && ls $target/*.full >/dev/null || fail "backup $target"
done

say "a new directory that looks like a mistyped subcommand gets a warning"
ctl backup verfy >/dev/null 2>warning && grep -q 'did you mean .backup verify' warning || fail "$(cat warning)"

say "another machine fetches backups with its own key"
unshare -rm true 2>/dev/null || skip "the rest: no namespace for the other machine's files"
mkdir vault
cat >ssh <<END
shift 3 # -T -- HOST
exec unshare -rm sh -ec 'mount -n --bind "$T/vault" "$T/cluster"; exec "\$@"' sh "\$@"
END
export RAFTFS_SSH="sh $T/ssh"
follow vault-key
sed -i "s|$T/cluster|$T/vault|" vault/vault.conf && rm cluster/vault.* || fail "move the key"
srv=$T/vault
follow vault-timer
same "$(count)" 3 "backups"
