# SPDX-License-Identifier: Apache-2.0
"""The journal of a run, its counts, and how it fails."""
import collections
import time

PATIENCE = 240  # seconds after which anything counts as hung
counts = collections.defaultdict(collections.Counter)
journal = None


class Failure(Exception):
    pass


def require(condition, text):
    if not condition:
        raise Failure(text)


def note(text):
    global journal
    journal = journal or open("journal.log", "a", buffering=1)
    now = time.time()
    journal.write(f"{time.strftime('%T', time.gmtime(now))}.{int(now % 1 * 1000):03} {text}\n")


def count(kind, outcome="ok"):
    counts[kind][outcome] += 1


def print_counts():
    for kind, outcomes in sorted(counts.items()):
        print(f"{kind:28}", ", ".join(f"{n} {outcome}" for outcome, n in outcomes.most_common()))


def eventually(check):
    """Repeats `check` until it raises no error, and returns its result."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            return check()
        except (Failure, OSError) as e:
            require(time.monotonic() < deadline, f"still after {PATIENCE} s: {e}")
        time.sleep(0.1)
