#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: long. Folders: fs/fuse fs/guest
# Tools make, rename and remove many names that are no locks, and print a line for each into a log on the mount.
# The log is still stored about once a second, and not with each name.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/lock_holders.sh"
need_git
for tool in rsync make; do command -v $tool >/dev/null || skip "no $tool"; done
python3 -c 'import sqlite3' 2>/dev/null || skip "no sqlite3 in python3"
mkdir source && (cd source && seq 40 | split -l 1) && tar -cf source.tar source || fail "make the files"
cat >Makefile <<'EOF'
all: $(notdir $(wildcard ../../source/*))
%: ../../source/%
	cp $< $@.new
	mv $@.new $@
EOF
cat >insert.py <<'EOF'
import sqlite3
db = sqlite3.connect("db", isolation_level=None)
db.executescript("PRAGMA synchronous=OFF; CREATE TABLE t(n)")  # with write-back, a sync stores all files
for n in range(40):
    db.execute("INSERT INTO t VALUES(1)")
    print(n, flush=True)
EOF
one_node
run_cases <<'PY' || fail "a tool sends further commits"
import os, subprocess, sys, time
from lock_holders import RIVAL, Place, await_true, run


def logs_cheaply(name, command):
    def case(mount):
        """Another mount watches the log grow. It is in the root, which a write-back mount never has delegated."""
        log, sizes, began = f"{mount}-{name}.txt", {0}, time.monotonic()
        script = f"exec >{mount}/{log}; cd {Place(mount).here}; {command}"
        open(f"{mount}/{log}", "w").close()
        with subprocess.Popen(["sh", "-ec", script]) as shell:
            await_true(lambda: sizes.add(os.stat(f"{RIVAL}/{log}").st_size) or shell.poll() is not None, "it ends", 0.002)
        seconds = time.monotonic() - began
        assert shell.returncode == 0, "it has failed"
        with open(f"{RIVAL}/{log}") as lines:
            assert len(list(lines)) >= 40, "it has not logged"
        assert len(sizes) < 10 + 2 * seconds, f"the log was stored {len(sizes)} times in {seconds:.1f} s"
    case.__name__ = name
    return case


# The exit of each of make's commands would flush the log, so cat writes that one.
run([logs_cheaply("tar", "stdbuf -oL tar -xvf ../../source.tar; stdbuf -oL tar -xvf ../../source.tar"),
     logs_cheaply("cp", "cp -r ../../source .; stdbuf -oL cp -rv --remove-destination ../../source ."),
     logs_cheaply("rsync", "rsync -rv --outbuf=L ../../source ."),
     logs_cheaply("git", "git init -q; cp ../../source/* .; stdbuf -oL git add -v ."),
     logs_cheaply("rm", "cp -r ../../source .; stdbuf -oL rm -rv source"),
     logs_cheaply("sqlite", "python3 ../../insert.py"),
     logs_cheaply("make", "make -f ../../Makefile | cat")], sys.argv[1:])
PY
