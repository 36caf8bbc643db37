#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tier: ci. Folders: fs/lock fs/fuse
# A mount loses locks that were taken in the usual ways. All who work under them get EIO, also after their holders have
# exited and the serving process has restarted. Their neighbours go on.
. "$(dirname "$0")/lib.sh"
. "$top/tests/lib/restart.sh"
[ "$(id -u)" = 0 ] || skip "only root may read the descriptors of all processes"

cluster_start 1
await_level cluster
mount_kind rival

cat >program.py <<'END'
"""Each actor is a process that evaluates the lines that it gets through a socket. Ending the socket ends it."""
import contextlib, errno, fcntl, os, pty, socket, subprocess, sys, time

def attempt(call, *args):
    try:
        call(*args)
        return "ok"
    except OSError as e:
        return errno.errorcode[e.errno]

def save():
    with open(f"{top}/data", "w") as f:
        f.write("text")

def append(fd=None):
    os.write(fd or log, b"line\n")

def lock(name, how=fcntl.flock, mode=fcntl.LOCK_EX):
    global held
    held = os.open(f"{top}/{name}", os.O_RDWR | os.O_CREAT)
    how(held, mode)

def read(path, flags=os.O_RDONLY):
    global held
    held = os.open(path, flags)

def spawn(prefix=""):
    subprocess.Popen(prefix.split() + ACTOR)

def spawn_on_terminal():
    if pty.fork()[0] == 0:
        os.execv(sys.executable, ACTOR)

def act():
    global log
    link = socket.socket(socket.AF_UNIX)
    link.connect("actors")
    log = os.open(f"{top}/log", os.O_WRONLY | os.O_APPEND)
    for line in link.makefile():
        reply = os.getpid() if line == "pid\n" else attempt(eval, line)
        link.sendall(f"{reply}\n".encode())
    os._exit(0)

class Actor:
    def __init__(self, script=None):
        self.starter = script and subprocess.Popen(["sh", "-c", script, "sh", *ACTOR], env={**os.environ, "top": top})
        self.link = listener.accept()[0]
        self.replies = self.link.makefile()
        self.pid = int(self.ask("pid"))

    def ask(self, line):
        self.link.sendall(f"{line}\n".encode())
        return self.replies.readline().strip()

    def do(self, line):
        assert (got := self.ask(line)) == "ok", (line, got)
        return self

    def child(self, line="spawn()"):
        self.do(line)
        return Actor()

    def end(self):
        self.link.shutdown(socket.SHUT_RDWR)
        self.starter.wait()

def expect(wanted, actors, line="save()"):
    got = {name: actor.ask(line) for name, actor in actors.items()}
    assert set(got.values()) == {wanted}, f"{line} should give {wanted}: {got}"

def eventually(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "it takes too long"
        time.sleep(0.05)  # this is no wait, but the interval of a poll

def parent_of(pid):
    with open(f"/proc/{pid}/stat") as f:
        return int(f.read().rpartition(")")[2].split()[1])

def shell(command):
    print(command, flush=True)
    sys.stdin.readline()

def direct():
    global listener
    listener = socket.socket(socket.AF_UNIX)
    listener.settimeout(120)
    listener.bind("actors")
    listener.listen()
    open(f"{top}/log", "w").close()
    plain = 'exec "$@"'
    master = Actor(plain).do("lock('master', fcntl.lockf)")
    closer = Actor(plain).do("lock('closer')")
    editor = Actor(plain).do("lock('editor')")
    sharer = Actor(plain).do("lock('shared', fcntl.flock, fcntl.LOCK_SH)")
    postmaster = Actor('exec flock -F "$top/postmaster" "$@" 2>>"$top/stderr"')
    leader = Actor('exec setsid "$@"').do("lock('leader')")
    fenced = {
        "flock -F": postmaster,
        "a child that has the descriptor": postmaster.child("subprocess.Popen(['setsid', *ACTOR], close_fds=False)"),
        "flock 9": Actor('exec 9>"$top/nine"; flock 9; exec "$@"'),
        "a child of that without the descriptor": Actor('exec 9>"$top/ten"; flock 9; "$@" 9>&-; :'),
        "flock -o": Actor('exec flock -o "$top/o" "$@"'),
        "a worker": master.child(),
        "a worker after setsid": master.child("spawn('setsid')"),
        "an orphan in the holder's session": leader.child("subprocess.run(['sh', '-c', '\"$@\" &', 'sh', *ACTOR])"),
    }
    helper = closer.child()
    terminal = editor.child("spawn_on_terminal()")
    quitter = Actor(plain).do("lock('quitter')")
    closed_terminal = quitter.child("spawn_on_terminal()")
    job = closed_terminal.child("spawn('nohup')")
    spared = {
        "a stranger": Actor(plain),
        "a reader of the lock file": Actor(plain).do("read(top + '/editor')"),
        "one that has it open on another mount": Actor('exec "$@" 9>>"rival/${top#*/}/editor"'),
        "a shell in an editor's terminal": terminal,
        "a daemon that was started there": terminal.child("spawn('setsid')"),
        "the holder of a shared lock": sharer,
        "one that has only the path": Actor(plain).do("read(top + '/o', os.O_PATH)"),
        "a shell that has unlocked": Actor('exec 9>"$top/once"; flock 9; flock -u 9; exec "$@"'),
        "one that has a shared lock since": Actor('exec 9>"$top/again"; flock 9; flock -u 9; flock -s 9; exec "$@"'),
        "a program that has unlocked": Actor(plain).do("lock('twice', fcntl.lockf)").do("fcntl.lockf(held, fcntl.LOCK_UN)"),
    }
    expect("ok", fenced | spared)
    os.fsync(os.open(f"{top}/data", os.O_RDONLY))

    shell("lose")
    assert master.ask("os.read(held, 1)") == "EIO"
    master.end()  # before its workers have asked for anything
    expect("EIO", fenced)
    expect("EIO", fenced, "append(os.open(top + '/log', os.O_WRONLY | os.O_APPEND))")
    expect("ok", spared)
    if not top.startswith("guest"):  # whose descriptors have ended with the session
        expect("EIO", fenced, "append()")
        postmaster.do("append(2)")
    postmaster.do("os.dup2(os.open(top + '/stderr', os.O_WRONLY | os.O_APPEND), 2)").do("append(2)")
    with open(f"{top.split('/')[0]}.log") as f:
        text = f.read()
    assert all(text.count(f"process {actor.pid} (python") == 1 for actor in fenced.values()), text

    quitter.end()
    assert closed_terminal.replies.readline() == ""
    eventually(lambda: parent_of(job.pid) != closed_terminal.pid)
    spared["a job that has outlived an editor and its terminal"] = job

    fenced["a child that was started after the loss"] = postmaster.child()
    fenced.pop("flock -F").end()
    fenced["a new child of an orphan"] = fenced["a worker"].child()
    expect("EIO", fenced)
    shell("restart")
    expect("EIO", fenced)
    expect("ok", spared)

    successor = Actor(plain)
    eventually(lambda: successor.ask("lock('master', fcntl.lockf)") == "ok")
    expect("ok", {"a new holder": successor})
    expect("EIO", fenced)

    closer.ask("os.close(held)")
    expect("ok", {"one that has closed the file": closer, "its new child": closer.child()})
    expect("EIO", {"its old child": helper})
    eventually(lambda: closer.ask("lock('closer')") == "ok")
    expect("ok", {"a child whose parent has the lock again": helper})

role, top = sys.argv[1:]
ACTOR = [sys.executable, "-S", __file__, "act", top]
globals()[role]()
END

resume() { setfattr -n raftfs.writeback -v resume "$kind" && touch "$kind/$kind/probe" && sync "$kind/$kind/probe"; }
lose() {
    name=":$T/$kind"
    [ "$kind" != guest ] || name="guests on node"
    session=$(ctl session list --json | jq -r --arg name "$name" '.[] | select(.name | contains($name)) | .session')
    ctl session evict --continue "$session" >/dev/null && wait_for 60 resume || fail "evict $kind"
}

for kind in plain writeback guest; do
    say "$kind"
    mount_kind "$kind"
    rm -f actors go asks && mkfifo go asks && mkdir "$kind/$kind" || fail "mkdir"
    python3 program.py direct "$kind/$kind" >asks <go &
    program=$!
    kill_at_end "$program"
    {
        while read -r request; do
            case $request in
            lose) lose ;;
            restart) upgrade "$T/$kind" ;;
            esac
            echo >&8
        done
    } <asks 8>go
    wait "$program" || fail "the processes on $kind"
done
