#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: quick. Folders: fs/guest
# Guests: a certificate that opens one directory, one that is good for one user, and what they do not open.
. "$(dirname "$0")/lib.sh"
need_fuse
need_git
[ "$(id -u)" = 0 ] || skip "run as root, to have files of several users"
cluster_start 3
cluster_mount "$T/kv" || fail "mount"
mkdir -p kv/home/ann/mail kv/home/bob kv/public && chown 1000:1000 kv/home/ann kv/home/ann/mail || fail "mkdir"
echo secret >kv/home/bob/diary && echo private >kv/home/ann/bobs && chown 1001:1001 kv/home/bob/diary kv/home/ann/bobs
chmod 600 kv/home/bob/diary kv/home/ann/bobs && chmod 777 kv/public

say "a certificate for one directory"
ctl cert add shelf --subtree /public >/dev/null || fail "add"
guest_mount shelf -o log="$T/shelf.log" || fail "mount"
same "$(ls -A shelf)" "" "the directory at first"
git -C kv/public init -q --template= tree && echo one >kv/public/tree/a && git -C shelf/tree add a && git -C shelf/tree commit -qm one || fail "git"
same "$(git -C kv/public/tree log --format=%s)" one "the commit, as the other mount has it"
cp -r shelf/tree shelf/copy && tar c -C shelf copy | tar x -C shelf/tree && diff -r kv/public/copy shelf/tree/copy || fail "cp, tar"
mv shelf/copy shelf/moved && ln shelf/moved/a shelf/link && ln -s moved/a shelf/soft && echo two >>shelf/link || fail "mv, ln"
same "$(cat kv/public/moved/a shelf/soft)" "$(printf 'one\ntwo\none\ntwo')" "a file with two names"
seq 200000 >numbers && cp numbers shelf/numbers && cmp numbers kv/public/numbers || fail "a large file"
df shelf >/dev/null && ls -l shelf >listed && grep -q "link$" listed || fail "df, ls"
python3 - shelf/numbers <<'EOF' || fail "mmap"
import mmap, sqlite3, sys
with open(sys.argv[1], "r+b") as f, mmap.mmap(f.fileno(), 0) as m:
    m[0:1] = b"X"
    m.flush()
db = sqlite3.connect("shelf/db")
db.execute("create table t (n)")
db.executemany("insert into t values (?)", [(i,) for i in range(100)])
db.commit()
EOF
same "$(head -c 1 kv/public/numbers)" X "a byte that was written through a mapping"

say "both see at once what the other changes"
for i in 1 2 3 4 5; do
    echo "$i" >kv/public/n && same "$(cat shelf/n)" $i "here" && echo "$i$i" >shelf/n && same "$(cat kv/public/n)" $i$i "there"
    mv kv/public/n kv/public/m && [ -e shelf/m ] && [ ! -e shelf/n ] && rm shelf/m && [ ! -e kv/public/m ] || fail "names"
done

say "a lock excludes the other mount"
flock shelf/link sh -c '! flock -n kv/public/link true' || fail "the lock is given twice"
wait_for 20 flock -n kv/public/link true || fail "it is still held"

say "what lies outside is not there"
same "$(stat -c %i shelf/..)" "$(stat -c %i .)" "the directory above it"
ln -s ../home/bob/diary kv/public/out && ln -s /home/bob/diary kv/public/far || fail "ln"
expect_fail cat shelf/out -- "No such file"
expect_fail cat shelf/far -- "No such file"
for name in jobs .raftfs home; do [ ! -e "shelf/$name" ] || fail "$name is there"; done
expect_fail raftfsctl -c "$T/cluster/shelf.conf" --timeout 5 status -- "guest"
expect_fail raftfsctl -c "$T/cluster/shelf.conf" --timeout 5 get 0:x -- "guest"
expect_fail raftfs -o "conf=$T/cluster/shelf.conf,http=127.0.0.1:1" "$T" -- "no metrics"

say "a certificate for one user"
ctl cert add ann --subtree /home/ann --uid 1000 >/dev/null || fail "add"
guest_mount ann -o log="$T/ann.log" || fail "mount"
echo hello >ann/letter && mkdir ann/letters && mv ann/letter ann/letters || fail "write"
same "$(stat -c %u:%g kv/home/ann/letters/letter)" 1000:1000 "its owner"
expect_fail cat ann/bobs -- "Permission denied"
expect_fail chown 1001 ann/letters -- "not permitted"
chmod 700 ann/letters || fail "chmod"
ctl cert add nowhere --subtree /home/nobody >/dev/null || fail "add"
expect_fail guest_mount nowhere -- "No such file"

say "a revoked certificate opens nothing any more"
ctl cert revoke shelf >/dev/null || fail "revoke"
closed() { ! timeout 5 ls shelf; }
wait_for 10 closed || fail "the mount still reads"

say "its node dies, and the mount goes on with another one: paths are found, what was open gives an error"
mkfifo go
(
    cd ann/letters && exec 3>>open && echo begun >&3 && echo ready >"$T/ready" && read -r _ <"$T/go"
    cat letter && ! echo lost >&3
) >went 2>&1 &
reader=$!
wait_for 30 [ -s ready ] || fail "the reader does not start"
node_kill "$(sed -n 's/.*served by=n\([0-9]\).*/\1/p' ann.log | tail -n 1)"
same "$(timeout 60 cat ann/letters/letter)" hello "a file there"
timeout 60 sh -c 'echo again >>ann/letters/letter' || fail "append"
echo >go
wait $reader || { cat went; fail "a process in its directory does not go on"; }
same "$(head -n 2 went)" "$(printf 'hello\nagain')" "the file, as that process has it"
unmount "$T/ann" || fail "unmount"
