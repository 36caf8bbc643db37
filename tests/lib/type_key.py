# SPDX-License-Identifier: Apache-2.0
"""type_key.py FILE ANSWER... - runs `raftfsctl backup newkey FILE` on a terminal, and exits with its status.

Each time that it asks for the key, the next answer is typed: right, wrong, or end (of the input).
Prints the key that was shown. Fails if FILE exists before the last answer, or if the key is still on the screen.
"""
import os
import pty
import re
import sys

path, *answers = sys.argv[1:]
pid, terminal = pty.fork()
if pid == 0:
    os.execvp("raftfsctl", ["raftfsctl", "backup", "newkey", path])


def screen_with(prompt):
    text = b""
    while prompt not in text:
        text += os.read(terminal, 4096)
    return text.split(b"\033[2J")[-1]


for answer in answers:
    key = re.search(rb"(\w{8} ){8}\w{8}", screen_with(b"clears the screen."))[0]
    os.write(terminal, b"\n")
    assert key not in screen_with(b"on one line:") and not os.path.exists(path)
    typo = (b"3" if key.startswith(b"2") else b"2") + key[1:]
    os.write(terminal, {"right": key.upper() + b"\n", "wrong": typo + b"\n", "end": b"\4"}[answer])
print(key.decode())
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
