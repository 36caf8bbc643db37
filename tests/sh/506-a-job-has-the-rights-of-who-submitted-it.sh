#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: mr/service
# Commands run as the user who submitted them, whatever others are made to write.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "run as root, to become ordinary users"
command -v runuser >/dev/null || skip "no runuser"
embedded_mount "$T/mnt" || fail "mount"
echo line >mnt/in
uid=$(id -u daemon)
printf 'input: /in\nmap: cat >/dev/null; id -u\n#' >id.job
ran_as() { # JOB UID
    timeout 60 cat "mnt/jobs/$1/wait" | grep -q done || { cat "mnt/jobs/$1/error"; fail "$1"; }
    same "$(cat "mnt/jobs/$1/out/part-00000")" "$2" "who ran $1"
}

say "as the user who copied it"
runuser -u daemon cp id.job "$T/mnt/jobs/" || fail "cp"
ran_as id "$uid"

say "in no group of the nodes' own that only the host of the mount grants"
printf 'input: /in\nmap: cat >/dev/null; id -G\n' >groups.job
chmod 644 groups.job
setpriv --reuid "$uid" --regid 6 --groups 6,42,5000 cp groups.job "$T/mnt/jobs/" || fail "cp"
ran_as groups "$(id -g nobody) 5000"

say "in each of 60,000 groups"
printf 'input: /in\nmap: cat >/dev/null; id -G | wc -w\n' >all.job
chmod 644 all.job
perl -e '($(, $)) = (5000, join(" ", 5000, 5000..64999)); ($<, $>) = (shift) x 2; exec @ARGV' \
    "$uid" cp all.job "$T/mnt/jobs/" || fail "cp"
ran_as all 60000

say "as the user who opened it, though another user's program wrote to the descriptor"
perl -e 'sub as { $> = 0; $) = "$_[0] $_[0]"; $> = $_[0] }
    as($ARGV[0]); open(my $f, ">", $ARGV[1]) or die "open: $!";
    as(65534); syswrite($f, $ARGV[2]) or die "write: $!";
    as($ARGV[0]); close($f) or die "close: $!"' "$uid" mnt/jobs/fd.job "$(cat id.job)" || fail "perl"
ran_as fd "$uid"

say "never as a user who writes to a file that was a spec once"
mkdir -m 777 mnt/shared
runuser -u daemon -- sh -c "cd $T/mnt && mv jobs/id.job shared/log && chmod 666 shared/log" || fail "mv"
runuser -u nobody -- sh -c "echo hello >>$T/mnt/shared/log" || fail "write"
grep -q '^run *1$' mnt/jobs/id/status || fail "the job ran again"
ran_as id "$uid"
unmount "$T/mnt" || fail "unmount"
