#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: mr/task mr/service
# Python's processes, Java and an installation outside the system's directories work, and so does the advice of `error`.
# CONDA_ENV names an environment with Python to try, too.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/jobs.sh"
need_fuse
need_own_network
cluster_start 1
cluster_mount mnt && echo x >mnt/in || fail "mount"
gives() { # JOB TEXT LINE...
    name=$1 text=$2 && shift 2
    printf '%s\n' 'input: /in' 'tries: 1' "$@" | job_run "$name"
    same "$(cat "mnt/jobs/$name"/out/part-*)" "$text" "the result of $name"
}
gives_after_advice() { # JOB TEXT LINE...
    (shift 2 && printf '%s\n' 'input: /in' 'tries: 1' "$@") >"mnt/jobs/$1.job"
    wait_says "mnt/jobs/$1" failed
    eval "ctl $(sed -n 's/^remedy: .* run: raftfsctl //p' "mnt/jobs/$1/error")" || fail "$(cat "mnt/jobs/$1/error")"
    gives "$@"
}

say "Python has semaphores, shared memory, sockets, its user and its host"
cat >mnt/m.py <<'END'
import getpass, multiprocessing, multiprocessing.shared_memory, socket, sqlite3
if __name__ == "__main__":
    getpass.getuser(), socket.gethostbyname(socket.gethostname())
    sqlite3.connect("/tmp/db").execute("create table t (x)")
    multiprocessing.shared_memory.SharedMemory(create=True, size=4096).unlink()
    for method in "fork", "spawn", "forkserver":
        with multiprocessing.get_context(method).Pool(2) as pool:
            total = sum(pool.map(abs, [-1, -2]))
    with multiprocessing.Manager() as manager:
        print(manager.list([total])[0])
END
gives python 3 'files: /m.py' 'map: python3 m.py'

if PATH=/usr/bin command -v javac >/dev/null; then
    say "Java finds its host, and has temporary files"
    cat >mnt/M.java <<'END'
public class M {
    public static void main(String[] args) throws Exception {
        java.io.File.createTempFile("job", null);
        System.out.println(java.net.InetAddress.getLocalHost().isLoopbackAddress());
    }
}
END
    gives java true 'files: /M.java' 'map: java -Xmx128m M.java'
fi

say "an installation needs the setting that the error prints"
/usr/bin/python3 -m venv --without-pip "$T/own env" || fail "venv"
ln -s 'own env' venv
gives_after_advice venv 3 'files: /m.py' "map: $T/venv/bin/python m.py"
[ -z "${CONDA_ENV:-}" ] || gives_after_advice conda 3 'files: /m.py' "map: $CONDA_ENV/bin/python m.py"

say "so does a service of the node"
port=$(free_port)
mkdir www && echo served >www/page
python3 -m http.server -b 127.0.0.1 -d "$T/www" "$port" >www.log 2>&1 &
kill_at_end $!
wait_for 30 curl -fs "http://127.0.0.1:$port/page" || fail "the service"
echo "http://127.0.0.1:$port/page" >mnt/in
# shellcheck disable=SC2016 # the job's shell expands it
gives_after_advice fetch served 'each: line' 'map: curl -fs "$1"'
ctl set job-access | grep -qF "$T/venv" || fail "the list has lost its path: $(ctl set job-access)"
