#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""examples.py PAGE [SECTION] - prints the examples of a manual page or of README.md as a script for tests/manual.sh.

An example is a literal block: .Bd -literal to .Ed in EXAMPLES or RECIPES, or a fenced block of Markdown. A line that
begins with "$ " is a command. It continues after a backslash, through a here-document, and while the shell finds it
incomplete. The lines after it are its output, standard error included, and are compared if there are any. All runs of
white space are equal, and "..." matches anything.

Comments (.\\" in a manual, <!-- --> in Markdown) right before a block:

    not run: REASON   the block is skipped
    file: PATH        the block is the contents of this file, which is written
    output varies     its output is not compared
    numbers vary      any number in its output matches any other
    fails             its last command must exit with a status other than 0
    retry             its last command is repeated until it passes

Comments anywhere among the examples:

    run: COMMAND           a command that the reader does not see
    examples: whole page   blocks in other sections are run, too
    examples: no cluster   the machines begin with the programs only
    examples: each section manual.sh runs each section on new machines

With SECTION, only the examples of DESCRIPTION and of that section are printed.
"""
import re
import shlex
import subprocess
import sys

MARKS = ("not run", "file", "output varies", "numbers vary", "fails", "retry")
ROFF_ESCAPES = {"e": "\\", "\\": "\\", "&": "", "-": "-", "(aq": "'", "(dq": '"', "(ti": "~", "(ha": "^", "(ga": "`",
                "(rs": "\\"}

# The cluster of raftfs-tutorial(7), once its groups have got their shards.
CLUSTER = """\
raftfsctl init /srv/raftfs --node n1=10.0.0.1:7001 --node n2=10.0.0.2:7001 --node n3=10.0.0.3:7001 >/dev/null
for k in 2 3; do (cd /srv/raftfs && tar c ca.crt client.* n$k n$k.*) | ssh n$k tar x -C /srv/raftfs; done
for k in 1 2 3; do ssh n$k systemctl enable --now raftfsd@n$k; done
raftfsctl -c /srv/raftfs/admin.conf health --wait=60s >/dev/null 2>&1
until raftfsctl -c /srv/raftfs/admin.conf config --json | jq -e '.config > 0 and .moving == []' >/dev/null; do sleep 0.1; done
mkdir /mnt/kv
raftfs -o conf=/srv/raftfs/client.conf /mnt/kv"""


def refuse(where, why):
    sys.exit(f"{where}: {why}")


def unescape(where, line):
    def character(match):
        if match[1] not in ROFF_ESCAPES:
            refuse(where, f"unknown escape \\{match[1]}: write \\e for a backslash")
        return ROFF_ESCAPES[match[1]]

    return re.sub(r"\\(\(..|.?)", character, line)


def read_manual(lines):
    """Yields (where, kind, value): a "comment" and its text, a "block" and its lines, or other "text"."""
    whole = any(line == '.\\" examples: whole page' for _, line in lines)
    section = None
    lines = iter(lines)
    for where, line in lines:
        if line.startswith(".Sh "):
            section = line[4:]
        if line.startswith('.\\" examples:'):
            yield where, "comment", line[4:]
        elif not whole and section not in ("EXAMPLES", "RECIPES"):
            continue
        elif line.startswith('.\\" '):
            yield where, "comment", line[4:]
        elif line.startswith(".Dl "):
            refuse(where, "use .Bd -literal for an example, so that it is run")
        elif line.startswith((".Bd -literal", ".Bd -unfilled")):
            block = []
            for at, line in lines:
                if line == ".Ed":
                    break
                block.append((at, unescape(at, line)))
            yield where, "block", block
        else:
            yield where, "text", line


def read_markdown(lines):
    """The same as read_manual."""
    after_blank = True
    lines = iter(lines)
    for where, line in lines:
        if comment := re.fullmatch(r"<!-- (.*) -->", line):
            yield where, "comment", comment[1]
        elif line.startswith("```"):
            block = []
            for at, line in lines:
                if line == "```":
                    break
                block.append((at, line))
            yield where, "block", block
        elif after_blank and line.startswith("    "):
            refuse(where, "use a fenced block for an example, so that it is run")
        else:
            yield where, "text", line
        after_blank = not line


def is_complete(command):
    if command.endswith("\\"):
        return False
    for end in re.findall(r"<<-? *['\"\\]?([A-Za-z_]\w*)", command):
        if end not in (line.lstrip("\t") for line in command.split("\n")):
            return False
    return subprocess.run(["sh", "-n"], input=command, text=True, stderr=subprocess.DEVNULL).returncode == 0


def commands_of(block):
    """Yields (where, command, output)."""
    while block:
        where, line = block.pop(0)
        if not line.startswith("$ "):
            refuse(where, 'a block begins with "$ ", or is marked "not run: REASON" or "file: PATH"')
        command, output = line[2:], []
        while not is_complete(command):
            if not block:
                refuse(where, "this command is incomplete, or has a syntax error")
            command += "\n" + block.pop(0)[1]
        while block and not block[0][1].startswith("$ "):
            output.append(block.pop(0)[1])
        yield where, command, "\n".join(output).strip("\n")


def pattern_of(output, numbers_vary):
    """The expression for grep -P that the real output must match."""
    def word(text):
        if not numbers_vary:
            return re.escape(text)
        return r"[\d.,]+".join(re.escape(part) for part in re.split(r"\d+(?:[.,]\d+)*", text))

    parts = (r"\s+".join(word(text) for text in part.split()) for part in output.split("..."))
    return r"(?s)\A\s*" + ".*".join(parts) + r"\s*\z"


def step(where, command, output="", marks=()):
    compared = output and "output varies" not in marks
    pattern = pattern_of(output, "numbers vary" in marks) if compared else ""
    flags = " ".join(flag for flag in ("fails", "retry") if flag in marks)
    return "example " + " ".join(shlex.quote(word) for word in (where, flags, command, output, pattern))


def steps_of_block(where, block, marks):
    if "not run" in marks:
        if not marks["not run"]:
            refuse(where, 'say why: "not run: REASON"')
        yield "echo " + shlex.quote(f"# {where} is not run: {marks['not run']}")
    elif "file" in marks:
        contents = "".join(line + "\n" for _, line in block)
        yield step(where, f"cat >{marks['file']} <<'END_OF_FILE'\n{contents}END_OF_FILE")
    else:
        commands = list(commands_of(block))
        for command in commands[:-1]:
            yield step(*command, marks.keys() - {"fails", "retry"})
        yield step(*commands[-1], marks)


def lines_of_sections(lines, names):
    """Yields the lines of these sections of a manual, and those before its first section."""
    is_wanted = True
    for where, line in lines:
        if line.startswith(".Sh "):
            is_wanted = line[4:] in names
        if is_wanted:
            yield where, line


def steps_of_page(path, section=None):
    with open(path, encoding="utf-8") as page:
        lines = [(f"{path}:{number}", line.rstrip("\n")) for number, line in enumerate(page, 1)]
    if section:
        if not any(line == f".Sh {section}" for _, line in lines):
            refuse(path, f"there is no section {section}")
        lines = list(lines_of_sections(lines, ("DESCRIPTION", section)))
    steps, marks, cluster = [], {}, True
    for where, kind, value in (read_markdown if path.endswith(".md") else read_manual)(lines):
        if kind == "block":
            steps += steps_of_block(where, value, marks)
            marks = {}
        elif kind == "text":
            if marks:
                refuse(where, f'"{next(iter(marks))}" belongs right before its block')
        elif value == "examples: no cluster":
            cluster = False
        elif value.startswith("run: "):
            steps.append(step(where, value[5:]))
        elif (mark := value.partition(":"))[0] in MARKS:
            marks[mark[0]] = mark[2].strip()
    if cluster and any(line.startswith("example ") for line in steps):
        steps.insert(0, step("the cluster that examples begin with", CLUSTER))
    return steps


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    for line in steps_of_page(*sys.argv[1:]):
        print(line)
