#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task mr/service
# A task's directory lies in the store, which is closed to the job's user. Its absolute path works nevertheless, for all
# kinds of user code.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
[ "$(id -u)" != 0 ] || unshare -m true 2>/dev/null || skip "no mount namespaces"
[ -x /usr/bin/python3 ] || skip "no python3"
mkdir -m 700 closed closed/store && ln -s closed/store store
embedded_mount "$T/mnt" || fail "mount"
printf 'a\na\n' | tee want >mnt/in
cat >use.py <<'END'
import os, sqlite3, tempfile
sqlite3.connect("x.db").execute("create table if not exists t (x)")
here = os.getcwd()
os.chdir("/")
for path in os.environ["PWD"], os.environ["HOME"], tempfile.gettempdir():
    assert os.path.samefile(path, here)
    tempfile.NamedTemporaryFile(dir=path).close()
END
chmod a+r use.py
use="python3 $T/use.py && cat"
spec() { printf '%s\n' 'input: /in' 'tries: 1' "$@"; }

say "commands of each phase and stage"
spec "map: $use" 'skip-bad: 1' | job_expect map want
await_level store
spec 'each: file' 'files: /in' "map: $use \"\$1\"" 'combine: test -s in && cat' 'reduce: cat' | job_expect items want
spec "combine: $use" "reduce: $use" 'then:' "map: $use" | job_expect others want

say "a long name of the job leaves room in the path for that of a socket"
# shellcheck disable=SC2016 # the task expands it
spec 'map: [ "$(basename "$TMPDIR" | wc -c)" -lt 40 ] && cat' | job_expect "$(printf %0100d 0)" want

say "a native function"
cat >f.c <<'END'
#include <raftfs/mapreduce.h>
#include <stdlib.h>
#include <unistd.h>
static int map(struct mr_task *t, const char *line, size_t n)
{
    return *getenv("TMPDIR") == '/' ? access(getenv("TMPDIR"), W_OK) : -1;
}
const struct mr_functions raftfs_mapreduce = {MR_VERSION, .map = map};
END
cc -shared -fPIC -I "$top/mr/include" -o f.so f.c && install f.so mnt || fail "compiling"
spec 'map: native: /f.so' | job_run native

say "the disk limit applies to temporary files"
# shellcheck disable=SC2016 # the task expands it
spec 'disk: 1M' 'map: cd /; head -c 2M /dev/zero >"$(mktemp)"; true' >mnt/jobs/large.job
grep -q ^failed mnt/jobs/large/wait && grep -q 'disk limit' mnt/jobs/large/error || fail "$(cat mnt/jobs/large/status)"
unmount "$T/mnt" || fail "unmount"
