#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: cluster/backup fs/fuse
# With each section of a chain damaged in turn, whatever a mount shows is right. An incomplete file is mounted only by its name.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/backup_mount.sh"

# Prints how many calls gave EIO. Anything else that differs is an error.
cat >compare.py <<'END'
import errno, os
def block(path, at):
    with open(path, "rb", 0) as f:
        data = os.pread(f.fileno(), 65536, at)
        assert not any(data) or f.seek(at, os.SEEK_DATA) == at, f"{path} has a hole at {at}"
        return data
def fails(look, path, *args):
    try:
        assert look("old/" + path, *args) == look("right/" + path, *args), f"{path} {args} differs"
        return 0
    except OSError as e:
        assert e.errno == errno.EIO, e
        return 1
failed = 0
for parent, dirs, files in os.walk("right/d"):
    parent = parent.removeprefix("right/")
    failed += fails(lambda p: sorted(os.listdir(p)), parent)
    for path in (f"{parent}/{name}" for name in files):
        failed += fails(lambda p: (os.stat(p).st_size, os.stat(p).st_mode), path)
        failed += fails(lambda p: {name: os.getxattr(p, name) for name in os.listxattr(p)}, path)
        failed += sum(fails(block, path, at) for at in range(0, os.path.getsize("right/" + path), 65536))
print(failed)
END

embedded_mount m || fail "mount"
await_level store
mkdir m/d right || fail "mkdir"
for i in 1 2 3 4; do
    mkdir "m/$i" && head -c 1200000 /dev/urandom >"m/$i/f" && setfattr -n user.n -v $i "m/$i/f" &&
        setfacl -m u:12:r "m/$i/f" && mv "m/$i" m/d || fail "write"
done
# These keys end the section of the root, so that most others can be damaged without it.
pad() { for i in 1 2; do head -c 1048576 /dev/zero | raftfsctl -c store/admin.conf put "0:~$i" - || fail "put"; done; }
pad
full=$(back_up_store)
head -c 1200000 /dev/urandom >m/d/2/f && rm m/d/3/f && cp m/d/1/f m/d/4/clone && cp -a m/d right || fail "change"
sync m/d || fail "sync"
pad
part=$(back_up_store)
unmount m || fail "unmount"

say "each section in turn"
refused=0 failed=0
for file in "backups/$full" "backups/$part"; do
    for at in $(section_offsets "$file"); do
        flip_byte "$file" $((at + 30))
        if backup_mount old "backups,at=$part" 2>said; then
            n=$(python3 compare.py) && unmount old || fail "with damage in $file at $at"
            failed=$((failed + n))
        else
            grep -q "root directory is lost: $T/$file is damaged.*--skip-damaged" said || fail "mount: $(cat said)"
            refused=$((refused + 1))
        fi
        flip_byte "$file" $((at + 30))
    done
done
[ $refused -gt 0 ] && [ $failed -gt 0 ] || fail "$refused mounts and $failed calls have failed"
grep -q "a read fails: .* is damaged between bytes" backup-mounts.log || fail "the log does not say where"

say "a damaged end"
flip_byte "backups/$part" $((at + 30))
expect_fail backup_mount old backups -- "at=$part mounts what is left"

say "a truncated file is passed over with a warning"
truncate -s -100 "backups/$part"
backup_mount old backups 2>said && [ -e old/d/3/f ] && unmount old || fail "mount the full backup"
grep -q "$part is truncated" said || fail "no warning: $(cat said)"
expect_fail backup_mount old "backups,at=${part%.part}" -- "only its whole name"

say "its whole name mounts it, also on a truncated base"
truncate -s -100 "backups/$full"
backup_mount old "backups,at=$part" 2>said && python3 compare.py && unmount old || fail "mount it by name"
grep -q "what is missing gives EIO" said || fail "no warning: $(cat said)"
