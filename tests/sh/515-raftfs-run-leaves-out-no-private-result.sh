#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/local
# raftfs-run does not take another user's private job for a refused one, which patterns skip.
. "$(dirname "$0")/lib.sh"
[ "$(id -u)" = 0 ] || skip "run as root, to become an ordinary user"
install -Dt bin "$bin/mr/local/raftfs-run" && install -Dt libexec/raftfs "$bin/mr/raftfs-task" && chown 4001 "$T" ||
    fail "install raftfs-run"
for job in a b; do mkdir -p mnt/jobs/$job/out && echo $job >mnt/jobs/$job/out/part-0 || fail "make a result"; done
printf 'input: /jobs/*/out/part-*\nmap: cat\n' >all.job
run() { setpriv --reuid 4001 --regid 4001 --clear-groups bin/raftfs-run -m mnt all.job; }

chmod 711 mnt/jobs/b
same "$(run | sort | xargs)" "a b" "the lines"
chmod 700 mnt/jobs/b
expect_fail run -- "no access"
