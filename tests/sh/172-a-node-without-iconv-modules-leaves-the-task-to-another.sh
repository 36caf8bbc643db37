#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/spec mr/table mr/task
# A job whose encoding some nodes cannot convert runs on the others. If none can, the error names the node and its lack.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null || skip "run as root, for a mount namespace"
modules=$(find /usr/lib/*/gconv /usr/lib64/gconv -maxdepth 0 2>/dev/null | head -n 1)
[ -n "$modules" ] || skip "no iconv modules"
cat >without <<END
#!/bin/sh
exec unshare -m sh -c 'mount -t tmpfs none $modules && exec "\$@"' sh "\$@"
END
chmod 755 without
ns_exec() { case " $lacking " in *" $1 "*) echo "$T/without" ;; esac; }
lacking="n1 n2"
cluster_start 3
cluster_mount "$T/mnt" || fail "mount"
run() { cp "$1.job" mnt/jobs/ && timeout 120 cat "mnt/jobs/$1/wait" | cut -d ' ' -f 1; }

mkdir mnt/in mnt/wide
for i in 1 2 3; do
    printf 'word\ngr\374n\n' >"mnt/in/$i.csv" && printf '\377\376o\0k\0\n\0' >"mnt/wide/$i.txt" || fail "write"
done
printf 'input: /in/*\nformat: csv\nheader: yes\nencoding: windows-1252\nmap: @select word\n' >table.job
printf 'input: /wide/*\nmap: @words\nreduce: @sum\n' >wide.job

say "the one node that has the modules does the work"
has_workers() { [ "$(ctl status --json | jq '.groups[0].sessions')" -ge 4 ]; }
wait_for 60 has_workers || fail "$(ctl status)"
same "$(run table)" "done" "the table's job"
same "$(cat mnt/jobs/table/out/part-* | grep -c grün)" 3 "the converted rows"
same "$(run wide)" "done" "the job on UTF-16"
same "$(cat mnt/jobs/wide/out/part-* | xargs)" "ok 3" "the words"

say "a mistaken name is still the spec's fault"
sed s/windows-1252/widows-1252/ table.job >mistake.job
expect_fail cp mistake.job mnt/jobs/ -- "Invalid argument"
grep -q '^mistake.job:4: encoding: "widows-1252" is not' mnt/jobs/last-error || fail "$(cat mnt/jobs/last-error)"

say "no node has them"
node_end 3
lacking="n1 n2 n3"
node_start 3
same "$(run table)" failed "the table's job"
grep -q '^reason: .*lacks the iconv module for windows-1252.*node [123]$' mnt/jobs/table/error || fail "$(cat mnt/jobs/table/error)"

say "a field in Windows-1252 is told from a constant in UTF-8 without a module"
{ seq 500000 && printf 'gr\374n\n'; } >mnt/latin # beyond what the submission reads
printf 'input: /latin\nwhere: 1 = grün\nmap: cat\n' >where.job
same "$(run where)" failed "the job with a condition"
grep -q 'encoding: windows-1252' mnt/jobs/where/error || fail "$(cat mnt/jobs/where/error)"
