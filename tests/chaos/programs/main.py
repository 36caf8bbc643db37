# SPDX-License-Identifier: Apache-2.0
"""main.py SEED FAULTS LANE... - real programs judge mounts under faults, by the standard of a disk that loses power.

sh/705 prepares the working directory, and puts chaos/features on the module path.
In its settings, lists have commas, and the default is all:

    RAFTFS_MOUNTS     ordinary, writeback, guest. Each is a lane with its own three nodes; repeat one for more lanes
    RAFTFS_PROGRAMS   postgres, sqlite-delete, sqlite-truncate, sqlite-persist, sqlite-wal, sqlite-wal-normal, git,
                      redis, ext4, rename, locked-job, browser
    RAFTFS_KINDS      the faults of injector.py, equally often. By default slow ones are rare, and the short form leaves
                      them out
    RAFTFS_FAULTS     the number of faults in all lanes together: 24, or 200 in the long form
    RAFTFS_MBIT       gives each node and the lane's mount a link of so many Mbit/s, and adds the program bulk, which
                      fills them without a pause and reads back all that it writes. By default there is no limit
    RAFTFS_FAILURES   the number of failures that ends the run: 1. Until then a failed program begins again with new
                      files
"""
import collections
import itertools
import os
import random
import sys
import threading
import time
import traceback

from cluster import HERE, output_of
from driver import PROGRAMS
from injector import HARMLESS, WEIGHTS, Injector, applies, tolerated
from lane import Lane
from program import MBIT
from service import DRIVER, TROUBLES


def chosen(variable, known):
    names = os.environ.get(variable, "").replace(",", " ").split()
    for name in names:
        if name not in known:
            sys.exit(f"{variable} has '{name}', which is none of: {' '.join(known)}")
    return names


def draw_faults(lane, kinds):
    deck, r = [kind for kind in kinds if applies(kind, lane.kind)], random.Random(f"{lane.seed} faults")
    while deck:
        r.shuffle(deck)
        yield from deck


def in_runs(lane, faults):
    """Of each dozen the harmless ones come first, because the lane has to settle before them."""
    while dozen := list(itertools.islice(faults, 12)):
        yield from sorted(dozen, key=lambda fault: fault not in HARMLESS[lane.kind])


def make_template(program, seed):
    """Also shows on a local copy that the program's audit finds damage."""
    template, home = f"{HERE}/templates/{program}", f"{HERE}/damaged/{program}"
    os.makedirs(template)
    os.makedirs(home)
    output_of(*DRIVER, "create", program, template, f"{HERE}/templates", seed)
    output_of("cp", "-a", template, f"{home}/data")
    verdict = output_of(*DRIVER, "damage", program, f"{home}/data", home, seed).splitlines()[-1]
    print(f"-- {program}, damaged on purpose: {verdict:.100}", flush=True)


def run_lane(lane, programs, faults, must_stop):
    try:
        lane.start(programs)
        injector = Injector(lane)
        for fault in in_runs(lane, faults):
            if must_stop():
                return
            lane.replace_failed()
            if fault in HARMLESS[lane.kind] and lane.tolerated == TROUBLES:
                lane.settle()
            lane.tolerated = tolerated(fault, lane.kind)
            lane.number, lane.fault, began = lane.number + 1, fault, time.monotonic()
            injector.inject(fault)
            lane.recover()
            lane.count(fault, "faults")
            lane.count(fault, "seconds", time.monotonic() - began)
            if lane.number % 10 == 0:
                print(f"-- {lane.name}: {lane.number} faults", flush=True)
        if not must_stop():
            lane.replace_failed()
            lane.finish()
    except Exception:
        lane.fail("the lane ends", traceback.format_exc())


def print_table(lanes, rows, columns):
    """Each cell has a number for each kind of mount."""
    kinds = list(dict.fromkeys(lane.kind for lane in lanes))
    table = [["/".join(kinds), *columns]]
    for title, summed in *((row, [row]) for row in rows), ("all", rows):
        table.append([title, *("/".join(
            f"{sum(lane.counts[row][column] for lane in lanes if lane.kind == kind for row in summed):.0f}"
            for kind in kinds) for column in columns)])
    widths = [max(map(len, column)) for column in zip(*table)]
    for line in [], *table:
        print("  ".join(map(str.ljust, line, widths)).rstrip())


def main(seed, faults, names):
    programs = chosen("RAFTFS_PROGRAMS", PROGRAMS) or [name for name in PROGRAMS if name != "bulk"]
    if MBIT and "bulk" not in programs:
        programs.append("bulk")
    kinds = chosen("RAFTFS_KINDS", WEIGHTS) or list(collections.Counter(WEIGHTS).elements())
    failure_limit = int(os.environ.get("RAFTFS_FAILURES", 1))
    for program in programs:
        make_template(program, seed)
    lanes = [Lane(name, seed) for name in names]

    def failures():
        return [failure for lane in lanes for failure in lane.failures]

    def must_stop():
        return len(failures()) >= failure_limit or os.path.exists("stop")

    threads = []
    for index, lane in enumerate(lanes):
        share = itertools.islice(draw_faults(lane, kinds), len(range(index, faults, len(lanes))))
        threads.append(threading.Thread(target=run_lane, args=(lane, programs, share, must_stop), daemon=True))
        threads[-1].start()
    for thread in threads:
        thread.join()
    print_table(lanes, programs, ("commit", "rival commit", "audit", "exposed", "error", "exit",
                                  "remedy", "remedy again", "failed"))
    print_table(lanes, [kind for kind in WEIGHTS if kind in kinds], ("faults", "seconds", "verdicts", "error", "remedy", "failed"))
    for failure in failures():
        print(f"FAILED: {failure}")
    sys.stdout.flush()
    os._exit(bool(failures()))  # the drivers end with their input


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3:])
