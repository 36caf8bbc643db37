# SPDX-License-Identifier: Apache-2.0
"""passed.py VERB ARGUMENT... - remembers the tests that have passed, each under a hash of all that it depends on.

    pending LABEL TESTS RESULTS   copies the names of the input that have not passed; adds the others to the file RESULTS
    record LABEL TESTS            copies the output of a run, and records each test as soon as a line says that it passed
    product                       prints a hash of the product's sources

TESTS says what the names are: `sh` for shell tests, a build directory for tests of meson, or else the patterns of the
files that the test reads, in which * also matches a slash. The records are files in $RAFTFS_PASSED. A test is not
recorded if one of its files has changed since $RAFTFS_SINCE, in nanoseconds, for it may have run on either version.
"""
import fnmatch
import functools
import hashlib
import json
import os
import re
import signal
import sys
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
DOCS = r".*\.md$|man/.*\.(\d|svg)$"
# Every test depends on these. The exceptions are tests themselves, or only say which tests run.
LIBRARIES = r"tests/(lib/(?!booted|mixed_cluster|long\.sh)|data/|sh/lib\.sh|run\.sh|packages|meson\.build)"
SCRIPTS = r"tests/(lib/|sh/)?[^/]*\.sh$"
# These variables say where things are. All other settings can change what a test does.
PLACES = r"RAFTFS_(ARM64|BUILD|CCACHE|LINT_CACHE|LOCKED|NETWORK|PASSED|SINCE|SYSTEMS)$|KEEP$|TMPDIR$"
# How shell_test.sh and meson report a test that has passed.
PASSED = rb"ok   \S+?:(\S+) \((\d+) s\)$", rb" *\d+/\d+ .*?([^\s:]+) +OK +(\d+)\.\d+s$"


@functools.cache
def tree():
    """The files of the checkout. The commit's id is none of them, although it is compiled in."""
    paths = [TOP / name for name in ("meson.build", "README.md", ".gitattributes")]
    paths += [path for folder in ("cluster", "fs", "man", "mr", "tests") for path in (TOP / folder).rglob("[!.]*")]
    return {str(path.relative_to(TOP)) for path in paths if path.is_file() and "__pycache__" not in path.parts}


def matching(regex):
    return {file for file in tree() if re.match(regex, file)}


@functools.cache
def digest(file):
    path = TOP / file
    return file, hashlib.sha256(path.read_bytes()).hexdigest(), os.access(path, os.X_OK)


def hash_of(files, *facts):
    return hashlib.sha256(json.dumps([sorted(map(digest, files)), facts], sort_keys=True).encode()).hexdigest()


@functools.cache
def code(file):
    """The text of a file, without the comment lines of a script."""
    return re.sub(r"(?m)^ *#.*", "", (TOP / file).read_text(errors="replace"))


@functools.cache
def product():
    return tree() - matching("tests/") - matching(DOCS)


@functools.cache
def shared():
    return product() | (matching(LIBRARIES) - matching(DOCS))


@functools.cache
def shared_hash():
    machine = os.getuid(), os.access("/dev/fuse", os.W_OK), Path("/etc/os-release").read_text()
    return hash_of(shared(), machine)


@functools.cache
def c_libraries():
    """The C files of tests/ that are no test, such as the simulator."""
    def is_test(file):
        return re.search(r"(?m)^\w+ fuzz_one\(" if file.startswith("tests/fuzz/") else r"(?m)^TEST(_WITH)?\(|^int main\(", code(file))

    return {file for file in matching(r"tests/.*\.[ch]$") if file.endswith(".h") or not is_test(file)}


def files_at(path):
    """A manual or a script stands for itself. A program, or a name with a variable, stands for its folder."""
    if path in tree() and (re.match(DOCS, path) or re.match(SCRIPTS, path)):
        return {path}
    while not (TOP / path).is_dir():
        path = os.path.dirname(path)
    path = path.rstrip("/")
    return set() if path in ("tests", "tests/lib", "tests/sh") else matching(re.escape(path) + r"/(?!.*\.md$)")


@functools.cache
def named_by(script):
    """The manuals, test programs and other scripts that a script names."""
    text = code(script)
    files = set()
    for path in re.findall(r'(?:(?<=top/)|(?<=top"/))man\b[\w./-]*|\btests/[\w./-]+|\bREADME\.md', text):
        files |= files_at(path)
    for number in re.findall(r"(?<=/)\d{3}-|(?<=tests/sh/)\[0-9\]", text):
        files |= matching("tests/sh/" + number)
    return files | (files_at("man") if "meson install" in text else set())


def shell_inputs(tests):
    files, queue = set(), set(tests)
    while queue:
        files.add(file := queue.pop())
        if re.match(SCRIPTS, file):
            queue |= named_by(file) - files
    return files


@functools.cache
def meson_info(build, what, key):
    return {item[key]: item for item in json.loads(Path(build, "meson-info", f"intro-{what}.json").read_text())}


def meson_inputs(build, name):
    """The sources and arguments of a test, and how it is compiled and run."""
    test = meson_info(build, "tests", "name")[name]
    compiled = [unit for target in sorted(test["depends"])
                for unit in meson_info(build, "targets", "id")[target]["target_sources"] if "sources" in unit]
    paths = test["cmd"] + [source for unit in compiled for source in unit["sources"]]
    files = {os.path.relpath(os.path.realpath(path), TOP) for path in paths if os.path.isabs(path)}
    return files & tree(), [test["cmd"], test["env"], test["timeout"], compiled]


def listed_inputs(patterns):
    files = set()
    for pattern in patterns.split():
        if not (found := fnmatch.filter(tree(), pattern)):
            sys.exit(f"passed.py: no file matches {pattern}")
        files |= {file for file in found if file == pattern or not file.endswith(".md")}
    return files | shell_inputs(files & matching("tests/sh/"))


def identify(label, tests, name):
    """Returns the path of a test's record, and the files that the test depends on."""
    if tests == "sh":
        files, definition = shell_inputs([f"tests/sh/{name}.sh"]), None
    elif os.path.isdir(f"{tests}/meson-info"):
        files, definition = meson_inputs(tests, name)
    else:
        files, definition = listed_inputs(tests), None
    read = {word for file in files if file.endswith(".sh") for word in re.findall(r"\$\{([A-Z_]+):?[-=]", code(file))}
    settings = {variable: value for variable, value in os.environ.items()
                if (variable.startswith("RAFTFS_") or variable in read) and not re.match(PLACES, variable)}
    if any(file.endswith(".c") for file in files):
        files |= c_libraries()
    key = hash_of(files, shared_hash(), label, name, definition, settings)
    return Path(os.environ["RAFTFS_PASSED"], key), files | shared()


def has_changed(file):
    try:
        return os.stat(TOP / file).st_ctime_ns >= int(os.environ["RAFTFS_SINCE"])
    except FileNotFoundError:
        return True


def pending(label, tests, results):
    for name in sys.stdin.read().split():
        path, _ = identify(label, tests, name)
        if path.exists():
            with open(results, "a", encoding="utf-8") as file:
                file.write(path.read_text())
        else:
            print(name)


def record(label, tests):
    for line in sys.stdin.buffer:
        if match := re.match(PASSED[0], line) or re.match(PASSED[1], line):
            name, seconds = (group.decode() for group in match.groups())
            path, files = identify(label, tests, name)
            if changed := next(filter(has_changed, files), None):
                line += f"     {name} will run again: {changed} has changed meanwhile\n".encode()
            else:
                path.with_suffix(".new").write_text(f"passed {seconds} {label}:{name}\n")
                path.with_suffix(".new").rename(path)
        sys.stdout.buffer.write(line)
        sys.stdout.buffer.flush()


signal.signal(signal.SIGINT, signal.SIG_DFL)
{"pending": pending, "record": record, "product": lambda: print(hash_of(product())[:14])}[sys.argv[1]](*sys.argv[2:])
