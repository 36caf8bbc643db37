#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/tree
# One mount replaces, removes and moves files and directories without a pause. Processes of another one make every call
# that takes a path. None gets ESTALE, nor an error that no state of its path explains.
. "$(dirname "$0")/lib.sh"
need_fuse
command -v python3 >/dev/null || skip "no python3"
cluster_start 1
cluster_mount "$T/a" || fail "mount a"
cluster_mount "$T/b" || fail "mount b"
cat >race.py <<'PY'
import ctypes, errno, itertools, multiprocessing, os, random, subprocess, sys
from errno import EEXIST, EINVAL, ENODATA, ENOENT, ENOTEMPTY
seed, calls = map(int, sys.argv[1:])
libc = ctypes.CDLL(None, use_errno=True)
A, B = os.path.abspath("a"), os.path.abspath("b")
SCRIPT = b"#!/bin/sh\n"

def exchange(one, other):
    if libc.renameat2(-100, one.encode(), -100, other.encode(), 2) < 0:
        raise OSError(ctypes.get_errno(), "renameat2")

def opens(flags):
    return lambda path: os.close(os.open(path, flags, 0o755))

def save(path):
    fd = os.open(f"{A}/new", os.O_WRONLY | os.O_CREAT, 0o755)
    os.write(fd, SCRIPT)
    os.close(fd)
    os.rename(f"{A}/new", path)

def read(path):
    with open(path, "rb") as f:
        assert f.read() == SCRIPT

def link(path):
    os.link(path, f"{B}/to-aside/link{os.getpid()}")
    os.unlink(f"{B}/aside/link{os.getpid()}")

def there_and_back(path):
    aside = f"{B}/aside/{os.getpid()}"
    os.rename(path, aside)
    try:
        os.rename(aside, path)
    except OSError:
        os.rename(aside, f"{aside}.{random.random()}")
        raise

def chdir(path):
    os.chdir(path)
    os.chdir("/")

# Each call, with the errors that it may give for a name that is there.
ANY = {"stat": (os.stat,), "access": (lambda p: os.access(p, os.R_OK) or os.stat(p),), "open": (opens(os.O_RDONLY),),
       "O_PATH": (opens(os.O_PATH),), "chmod": (lambda p: os.chmod(p, 0o755),), "utime": (os.utime,),
       "chown": (lambda p: os.chown(p, os.getuid(), -1),), "setxattr": (lambda p: os.setxattr(p, "user.a", b"1"),),
       "getxattr": (lambda p: os.getxattr(p, "user.a"), ENODATA), "listxattr": (os.listxattr,),
       "removexattr": (lambda p: os.removexattr(p, "user.a"), ENODATA), "statfs": (os.statvfs,),
       "readlink": (os.readlink, EINVAL)}
EXCLUSIVE = {"O_EXCL": (opens(os.O_CREAT | os.O_EXCL), EEXIST)}
READ = {"read": (read,), "exec": (lambda p: subprocess.run([p], check=True),)}
WRITE = {"truncate": (lambda p: os.truncate(p, 1),), "O_TRUNC": (opens(os.O_WRONLY | os.O_TRUNC),)}
CREATE = {"O_CREAT": (opens(os.O_RDWR | os.O_CREAT),), "O_CREAT|O_TRUNC": (opens(os.O_RDWR | os.O_CREAT | os.O_TRUNC),)}
DIRECTORY = {"chdir": (chdir,), "opendir": (os.listdir,), "mkdir": (os.mkdir, EEXIST)}

def may_be_absent(calls):
    return {name: (*call, ENOENT) for name, call in calls.items()}

def quietly(call, *args):
    try:
        call(*args)
    except OSError as e:
        if e.errno not in (ENOENT, EEXIST, ENOTEMPTY):
            raise

def replace_symlink():
    os.symlink("read", f"{A}/new")
    os.rename(f"{A}/new", f"{A}/symlink")

def replace_directory():
    os.mkdir(f"{A}/new")
    os.rename(f"{A}/new", f"{A}/dir")

def come_and_go():
    opens(os.O_CREAT)(f"{A}/lock")
    quietly(os.unlink, f"{A}/lock")

def circulate():
    for one, other in ("p", "q"), ("q", "r"), ("r", "p"):
        quietly(os.rename, f"{A}/{one}/moved", f"{A}/{other}/moved")
    quietly(os.mkdir, f"{A}/p/moved")

def swap():
    exchange(f"{A}/p/swapped", f"{A}/q/swapped")

# What mount a does, the paths that mount b uses, its calls, and by how many processes. Linux itself refuses to link a
# file that another process has just seen without links.
SCENES = {
    "a replaced file is read": (lambda: save(f"{A}/read"), ["read"], ANY | READ | EXCLUSIVE, 3),
    "a replaced file is written": (lambda: save(f"{A}/written"), ["written"], WRITE | CREATE, 3),
    "a replaced file is linked": (lambda: save(f"{A}/read"), ["read"], {"link": (link,)}, 1),
    "a replaced symlink": (replace_symlink, ["symlink"], READ | {"readlink": (os.readlink,), "lstat": (os.lstat,)}, 2),
    "a replaced directory": (replace_directory, ["dir"], ANY | DIRECTORY, 3),
    "a file that comes and goes": (come_and_go, ["lock"], may_be_absent(ANY | WRITE) | EXCLUSIVE, 2),
    "a lock file": (come_and_go, ["lock"], CREATE | may_be_absent({"unlink": (os.unlink,), "link": (link,)}), 3),
    "a directory that moves": (circulate, ["p/moved", "q/moved", "r/moved"], may_be_absent(
        ANY | DIRECTORY | {"rmdir": (os.rmdir,), "rename": (there_and_back,)}), 3),
    "directories that change places": (swap, ["p/swapped", "q/swapped"], ANY | DIRECTORY | {
        "below": (lambda p: read(f"{p}/sub/f"),), "exchange": (lambda p: exchange(f"{B}/p/swapped", f"{B}/q/swapped"),)}, 3),
}

def caller(number, paths, table, wrong):
    rnd = random.Random(f"{seed} {number}")
    for _ in range(calls):
        name, path = rnd.choice(sorted(table)), rnd.choice(paths)
        call, *allowed = table[name]
        try:
            call(f"{B}/{path}")
        except OSError as e:
            if e.errno not in allowed:
                wrong.put(f"{name}: {errno.errorcode[e.errno]}")

for path in "aside", "dir", "r", "p/swapped/sub", "q/swapped/sub":
    os.makedirs(f"{A}/{path}")
for path in "read", "written", "p/swapped/sub/f", "q/swapped/sub/f":
    save(f"{A}/{path}")
replace_symlink()
os.symlink("aside", f"{A}/to-aside")
failed = False
for scene, (change, paths, table, processes) in SCENES.items():
    wrong = multiprocessing.SimpleQueue()
    callers = [multiprocessing.Process(target=caller, args=(i, paths, table, wrong), daemon=True) for i in range(processes)]
    for p in callers:
        p.start()
    errors = []
    while any(p.is_alive() for p in callers) or not wrong.empty():
        change()
        while not wrong.empty():
            errors.append(wrong.get())
    print("--", scene, *(f"\n   {len(list(same))} times {error}" for error, same in itertools.groupby(sorted(errors))), flush=True)
    failed |= bool(errors) or any(p.exitcode for p in callers)
sys.exit(failed)
PY
seed=$RAFTFS_SEED
python3 race.py "$seed" "${CALLS:-$(by_tier 150 2500)}" || fail "replay: RAFTFS_SEED=$seed sh $0"
unmount "$T/a" && unmount "$T/b" || fail "unmount"
