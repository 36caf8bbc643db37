# SPDX-License-Identifier: Apache-2.0
# booted_backup.sh - the part of booted.sh that checks raftfs-backup@.timer, with the recipe of the installed raftfs-tasks(7).

# shellcheck shell=sh
backup_unit=raftfs-backup@kv
backup_count() { raftfsctl backup list /backup/kv | wc -l; }
backup_property() { systemctl show --value -p "$1" $backup_unit.service; }

backup_timer_set_up() {
    say "the manual's recipe enables the timer, and takes a backup"
    task backup-timer >/tmp/recipe && [ -s /tmp/recipe ] || fail "raftfs-tasks(7) has no recipe"
    sh -e /tmp/recipe >/tmp/recipe.log 2>&1 || fail "the recipe: $(cat /tmp/recipe.log)"
    systemctl -q is-active $backup_unit.timer || fail "the timer is not active"
    systemctl stop $backup_unit.timer $backup_unit.service || fail "stop"
    [ "$(backup_count)" -gt 0 ] || fail "there is no backup"
    raftfsctl -c /srv/raftfs/admin.conf backup status >/tmp/status 2>&1 || fail "backup status: $(cat /tmp/status)"

    say "without its directory the unit fails"
    mv /backup/kv /backup/away || fail "mv"
    ! systemctl start $backup_unit.service 2>/dev/null && [ ! -e /backup/kv ] || fail "it has run"
    mv /backup/away /backup/kv && systemctl reset-failed $backup_unit.service || fail "reset"

    # After the reboot the timer has missed a night, and that run replaces all earlier backups.
    raftfsctl backup list /backup/kv >/var/tmp/backups-before || fail "backup list"
    printf '%s\n' 'OPTIONS=--full --rate 1G' KEEP=1 KEEP_WITHIN=0d >>/srv/raftfs/backup-kv.env
    touch -d '3 days ago' /var/lib/systemd/timers/stamp-$backup_unit.timer || fail "touch"
}

backup_has_ended() {
    case $(backup_property ActiveState) in
    failed) ;;
    inactive) [ "$(backup_property InactiveEnterTimestampMonotonic)" != 0 ] ;;
    *) false ;;
    esac
}

backup_timer_after_reboot() {
    say "the timer makes up for a night that it has missed, and prunes"
    polls=0
    until backup_has_ended; do
        polls=$((polls + 1))
        [ $polls -lt 900 ] || fail "no run has ended: $(systemctl list-timers --all --no-pager)"
        sleep 1
    done
    [ "$(backup_property Result)" = success ] || fail "the run: $(journalctl -b --no-pager -u $backup_unit.service)"
    systemctl stop $backup_unit.timer || fail "stop"
    [ "$(backup_count)" = 1 ] && ! raftfsctl backup list /backup/kv | grep -qxFf /var/tmp/backups-before ||
        fail "expected only a new backup: $(ls /backup/kv)"
    raftfsctl backup verify /backup/kv >/dev/null || fail "backup verify"
}
