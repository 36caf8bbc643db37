#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/ctl cluster/kv
# raftfsctl snapshot usage charges each old byte to the user who owned it.
. "$(dirname "$0")/lib.sh"
need_fuse
[ "$(id -u)" = 0 ] || skip "chown needs root"
make_file() { head -c "$3" /dev/urandom >"m/$2" && chown "$1" "m/$2" || fail "write $2"; } # UID NAME SIZE
take() { sync m && ctl snapshot take "$1" >/dev/null || fail "snapshot $1"; }
usage_is() { ctl snapshot usage --json | jq -e "$1"; }
# Removed files are reclaimed in the background, so each fact is awaited, and the next snapshot may still have their data.
holds() { # UID MIB [SNAPSHOT]
    wait_for 30 usage_is ".owners[] | select(.uid == $1 and (.snapshot | test(\"${3:-}\"))) | .bytes / 1048576 | round == $2" ||
        fail "expected uid, MiB and snapshot $*, got: $(ctl snapshot usage)"
}
adds_up() { usage_is "[.owners[].bytes] | add == $(ctl snapshot remove --dry-run --json "$@" | jq .freed_bytes)"; }

groups=2
cluster_start 1
cluster_mount m || fail "mount"
same "$(ctl snapshot usage)" "no snapshot holds removed or overwritten data" "without snapshots"

make_file 2001 rewritten 2M
make_file 2002 removed 20M
make_file 2003 untouched 3M
make_file 2004 given 4M
make_file 2006 patched 8M
mkdir m/small && (cd m/small && head -c 1M /dev/urandom | split -b 4K) && chown -R 2007 m/small || fail "small files"
take one
make_file 2001 rewritten 3M
chown 2005 m/given && rm -r m/removed m/small || fail "changes"
take two
make_file 2001 rewritten 1M
rm m/given && dd if=/dev/zero of=m/patched bs=1M seek=3 count=1 conv=notrunc status=none || fail "changes"

say "each version of a file that was rewritten counts, also the one that only the newest snapshot has"
holds 2001 5 two
say "a removed file counts whole, in all shards"
holds 2002 20
say "hundreds of small files count by their sizes"
holds 2007 1
say "data counts for its owner in the last snapshot that has it"
holds 2005 4 two
say "of a file that is changed in place, only the changed blocks count"
holds 2006 1 two
say "a file that has not changed does not count"
usage_is '[.owners[] | select(.uid == 2003)] == []' >/dev/null || fail "an untouched file counts"
say "the text begins with the largest owner"
same "$(ctl snapshot usage | sed -n 2p | tr -s ' ' | cut -d ' ' -f 1-3)" "2002 21 MB" "the first row"
say "after a removal, what an older snapshot also has counts for that"
ctl snapshot remove two >/dev/null || fail "remove"
holds 2004 4 one

say "after random changes, the owners' bytes add up to what removing all snapshots would free"
for round in a b c; do
    python3 - "$RAFTFS_SEED$round" <<'END' || fail "random changes"
import os, random, sys
r = random.Random(sys.argv[1])
for _ in range(60):
    path = "m/random%d" % r.randrange(8)
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | (os.O_TRUNC if r.random() < 0.1 else 0))
    os.pwrite(fd, r.randbytes(r.randrange(1, 100000)), r.randrange(1 << r.randrange(10, 26)))
    os.fchown(fd, 3000 + r.randrange(3), 0)
    os.close(fd)
    if r.random() < 0.1:
        os.unlink(path)
END
    take "$round"
done
rm m/random* || fail "rm"
wait_for 30 adds_up one a b c || fail "the sum: $(ctl snapshot usage --json)"
say "almost all of that has an owner"
wait_for 30 usage_is '[.owners[] | select(.uid == null) | .bytes] | add < 10000' || fail "$(ctl snapshot usage)"
