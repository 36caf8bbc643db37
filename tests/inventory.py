#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""inventory.py BUILD SKIPS - compares what the tree has with what `run.sh` and `run.sh --ci` have compiled, linted and run.

SKIPS is a file of patterns for the tests that may be skipped. The last line counts the tests of both runs.
"""
import collections
import fnmatch
import json
import os
import re
import subprocess
import sys
from pathlib import Path

build, skips = (Path(arg).resolve() for arg in sys.argv[1:])
os.chdir(Path(__file__).resolve().parent.parent)


def tracked(*patterns):
    return subprocess.run(["git", "ls-files", *patterns], check=True, capture_output=True, text=True).stdout.splitlines()


def lines(path):
    return [line for line in Path(path).read_text().splitlines() if line and not line.startswith("#")]


def compiled(variant, flag=""):
    """The sources of which this build has an object file, made with the flag."""
    commands = json.loads((build / variant / "compile_commands.json").read_text())
    return {os.path.relpath(build / variant / c["file"]) for c in commands
            if flag in c["command"] and (build / variant / c["output"]).exists()}


def meson(what):
    return json.loads((build / "gcc/meson-info" / f"intro-{what}.json").read_text())


def source_faults():
    plain, asan = compiled("gcc", "-Werror"), compiled("asan", "-fsanitize=address")
    linted = set(lines(build / "gcc/linted"))
    for source in tracked("*.c", "*.cc"):
        if source not in plain:
            yield f"{source} was not compiled"
        if not source.startswith("tests/") and source not in asan:
            yield f"{source} was not compiled with sanitizers"
        if source not in linted:
            yield f"{source} was not linted"


def expected_tests():
    yield from ("tidy", "lint")
    tier = {name: line.split()[0] for line in lines("tests/tiers") for name in line.split()[1:]}
    left_out = {"ci-asan": "plain", "ci-plain": "asan"}
    labels = {"unit": ["plain", "asan"], "trace": ["plain", "asan"], "sim": ["plain", "asan"], "threads": ["tsan"], "sh": []}
    for test in meson("tests"):
        name = test["name"]
        possible = {label for suite in test["suite"] for label in labels.get(suite.split(":")[-1], ["plain"])}
        if tier.get(name) != "long":  # no other line of tests/tiers may take a test out of CI
            yield from (f"{label}:{name}" for label in possible - {left_out.get(tier.get(name))} or possible)
    yield from (f"plain:raft-{Path(trace).stem}" for trace in tracked("tests/trace/raft/*"))
    for script in tracked("tests/sh/*"):
        if script != "tests/sh/lib.sh" and "\n# Tier: long." not in Path(script).read_text():
            yield f"sh:{Path(script).stem}"
        if "\n# Tier: quick." in Path(script).read_text():
            yield f"asan-sh:{Path(script).stem}"
    for source in tracked("tests/fuzz/*.c"):
        if re.search(r"^\w+ fuzz_one\(", Path(source).read_text(), re.M):
            yield f"asan:seeds-{Path(source).stem}"


def test_faults(results):
    names = {name for _, name in results}
    yield from (f"{name} did not run" for name in sorted(set(expected_tests()) - names))
    commands = {test["cmd"][0] for test in meson("tests")}
    for target in meson("targets"):
        if target["name"].startswith("test_") and target["filename"][0] not in commands:
            yield f"no test runs the program {target['name']}"
    allowed = lines(skips)
    for result, name in results:
        if result.startswith("skipped") and not any(fnmatch.fnmatch(name, pattern) for pattern in allowed):
            yield f"{name} was skipped, and {os.path.relpath(skips)} does not allow that"


def main():
    results, faults = [], []
    try:
        for tier in "default", "ci":
            results += [tuple(line.split()[:3:2]) for line in lines(build / f"{tier}.results")]
        faults += test_faults(results)
        faults += source_faults()
    except FileNotFoundError as e:
        faults.append(f"there is no {e.filename}: did both runs reach their end?")
    for fault in faults[:40] or ["ok"]:
        print("inventory:", fault)
    results.append(("failed" if faults else "passed", "inventory"))
    counts = collections.Counter(result for result, _ in results)
    if counts["failed"]:
        print("failed:", *(name for result, name in results if result == "failed"))
    print(f"{counts['passed']} passed, {counts['failed']} failed, {counts['skipped']} skipped")
    return bool(faults)


sys.exit(main())
