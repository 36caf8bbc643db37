#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: default. Folders: fs/fuse cluster/kv
# DIR/.snap on a private store: programs read a snapshot as they read the tree then, and change nothing in it.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v rsync >/dev/null || skip "no rsync"
need_git
for tool in getfattr setfacl sqlite3 python3; do command -v $tool >/dev/null || skip "no $tool"; done
export LC_ALL=C
embedded_mount "$T/mnt" || fail "mount"
await_level store

fill() (
    mkdir "$1" && cd "$1" && mkdir dir empty many repo || exit
    echo old >dir/file && ln dir/file hard && ln -s dir/file soft && mkfifo fifo || exit
    head -c 700000 /dev/urandom >large && truncate -s 40M sparse && echo end >>sparse || exit
    printf '#!/bin/sh\necho ran\n' >script && chmod 750 script && touch -d 2001-02-03 script || exit
    setfattr -n user.colour -v red dir/file && setfacl -m u:1234:r large && setfacl -d -m g:55:rx dir || exit
    seq -f 'many/a-name-that-is-long-enough-to-fill-several-replies-%g' 150 | xargs touch || exit
    sqlite3 base 'create table t(x); insert into t values(42)' || exit
    cd repo && git init -q --template= && echo one >f && git add f && git commit -qm first
)
describe() ( # all that cp -a preserves
    cd "$1" || exit
    find . -printf '%p %y %m %n %U %G %T@ %l\n' | sort
    find . -type f -printf '%p %s %b\n' | sort
    find . -type f | sort | xargs cksum
    find . | sort | xargs getfattr -h -d -m - -e hex
)
is_as_before() { describe "$1" >now 2>&1 && diff before now || fail "$2"; }

fill mnt/tree && describe mnt/tree >before || fail "make the tree"
usage=$(du -s mnt/tree | cut -f1)
exec 3>mnt/open && python3 -c 'import os; os.write(3, b"buffered"); os.mkdir("mnt/.snap/monday")' || fail "take"
exec 3>&-
old=mnt/tree/.snap/monday

say "a snapshot is of the whole volume, and has what was still buffered"
same "$(cat mnt/.snap/monday/open)" buffered "the open file"

say ".snap is not listed"
same "$(find mnt -name '.snap*')" "" "what find shows"

say "two versions of a file are different files, and hard links are one"
echo new >mnt/tree/dir/file
same "$(diff $old/dir/file mnt/tree/dir/file | tr -d '\n')" "1c1< old---> new" "diff"
same "$(stat -c %i $old/hard)" "$(stat -c %i $old/dir/file)" "the inode number of a link"
same "$(python3 -c 'import os, sys; print(all(e.inode() == e.stat(follow_symlinks=False).st_ino
    for d in sys.argv[1:] for e in os.scandir(d)))' $old mnt/tree/.snap)" True "inode numbers of readdir"

say "OLD..NEW lists the changes"
rm -r mnt/tree/empty && echo x >"mnt/tree/two
lines" && setfacl -m u:7:r mnt/tree/many && mkdir mnt/.snap/tuesday || fail "change the tree"
printf '%s\n' 'M dir/file' '- empty/' 'M hard' 'M many/' '+ two\012lines' >changes
cmp changes $old..tuesday || fail "the list is: $(cat $old..tuesday)"
cp $old..tuesday copied && cmp changes copied || fail "cp of the list"
python3 -c 'import shutil, sys; shutil.copyfile(*sys.argv[1:])' $old..tuesday sent && cmp changes sent || fail "sendfile"
expect_fail cat $old..never -- "No such file"

say "the tree is whole after rm -r, and programs work in it"
mv mnt/tree mnt/moved && rm -r mnt/moved/* || fail "rm -r"
old=mnt/moved/.snap/monday
is_as_before $old "the snapshot"
same "$(du -s $old | cut -f1)" "$usage" "du"
same "$($old/script)" ran "a script"
same "$(sqlite3 $old/base 'select x from t')" 42 "sqlite3"
same "$(git -C $old/repo status --porcelain 2>&1; git -C $old/repo log --format=%s)" first "git"
git clone -q $old/repo mnt/clone && same "$(cat mnt/clone/f)" one "git clone" || fail "git clone"
same "$(python3 -c 'import mmap, os, sys
f = os.open(sys.argv[1], os.O_RDONLY)
print(os.lseek(f, 0, os.SEEK_DATA), mmap.mmap(f, 0, prot=mmap.PROT_READ)[-4:-1].decode())' $old/sparse)" \
    "41943040 end" "SEEK_DATA and mmap"
flock -s $old/large true || fail "a shared lock"
expect_fail flock -x $old/large true -- "No locks available"

say "cp -a and tar bring it back"
cp -a $old mnt/copy || fail "cp -a"
is_as_before mnt/copy "the copy"
options='--posix --sparse --xattrs --acls'
# shellcheck disable=SC2086
mkdir mnt/unpacked && tar c $options -C $old . | tar xp $options -C mnt/unpacked || fail "tar"
is_as_before mnt/unpacked "what tar unpacked"
rsync -aH $old/dir $old/hard synced && same "$(stat -c %h synced/hard)" 2 "links after rsync -H" || fail "rsync"

say "nothing in it changes"
for change in "touch $old/new" "touch $old/large" "truncate -s 0 $old/large" "chmod 600 $old/large" "rm $old/large" \
    "mkdir $old/new" "rmdir $old/empty" "ln -s x $old/new" "mkfifo $old/new" "ln mnt/open $old/new" \
    "mv $old/large $old/new" "mv $old/large mnt/new" "mv mnt/open $old/new" "setfattr -n user.x $old/large" \
    "setfattr -x user.colour $old/hard" "setfacl -b $old/large" "touch mnt/.snap/file" "mv $old mnt/moved/.snap/other"; do
    # shellcheck disable=SC2086
    expect_fail $change -- "Read-only file system"
done
expect_fail ln $old/large mnt/new -- "Invalid cross-device link"
expect_fail mkdir mnt/.snap/monday -- "File exists"
expect_fail mkdir mnt/.snap/a..b -- "Invalid argument"
expect_fail rmdir mnt/moved/.snap -- "Operation not permitted"
expect_fail mv -T mnt/unpacked mnt/moved/.snap -- "Operation not permitted"

say "only the .snap of the root takes and removes snapshots, and a recursive deletion removes none"
expect_fail mkdir -p mnt/moved/.snap/data -- "Operation not permitted"
expect_fail rmdir $old -- "Operation not permitted"
expect_fail rm -rf mnt/.snap/monday -- "Read-only file system"
expect_fail find mnt/.snap/monday -delete -- "Directory not empty"
python3 -c 'import shutil; shutil.rmtree("mnt/.snap", ignore_errors=True)' || fail "rmtree"
same "$(echo mnt/.snap/*)" "mnt/.snap/monday mnt/.snap/tuesday" "the snapshots"

say "a directory lists the snapshots that have it"
same "$(echo mnt/moved/.snap/*) $(ls mnt/copy/.snap)" "$old mnt/moved/.snap/tuesday " "the lists"
rmdir mnt/.snap/tuesday && same "$(ls mnt/moved/.snap)" monday "the list after rmdir" || fail "rmdir"

say "-o snapdir gives it another name, and a real .snap hides it"
unmount "$T/mnt" && embedded_mount "$T/mnt" -o snapdir=.past || fail "mount with snapdir"
same "$(cat mnt/moved/.past/monday/hard)" old "a file of the snapshot"
echo mine >mnt/moved/.snap || fail "a real .snap"
unmount "$T/mnt" && embedded_mount "$T/mnt" || fail "mount again"
same "$(cat mnt/moved/.snap)" mine "the real .snap"
mv mnt/moved/.snap mnt/moved/other && same "$(ls mnt/moved/.snap)" monday "the list without it" || fail "mv"
unmount "$T/mnt" || fail "unmount"
expect_fail embedded_mount "$T/mnt" -o snapdir=a/b -- "must be a file name"
