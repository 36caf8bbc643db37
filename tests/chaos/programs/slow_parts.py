# SPDX-License-Identifier: Apache-2.0
"""Makes the link or the disk of one node slow, for the duration of a `with` block."""
import contextlib
import os
from pathlib import Path

from cluster import HERE, output_of
from program import MBIT

PRELOAD = "env", f"LD_PRELOAD={os.environ['SLOW_DISK_LIBRARY']}", f"SLOW_DISK={HERE}/disk"
# In the format of lib/slow_disk.c.
DISK_SPEEDS = {"syncs": "350 350 0 0", "varying syncs": "50 700 0 0", "reads and writes": "0 0 3072 3072", "reads": "0 0 3072 0"}


@contextlib.contextmanager
def link(lane, node):
    ends = ((), Path(f"{lane.home}/machine{node}/device").read_text().strip()), (lane.on_machine(node), "eth0")

    def limit(mbit):
        queue = ("tbf", "rate", f"{mbit}mbit", "burst", "64k", "latency", "30ms") if mbit else ("pfifo",)
        for prefix, device in ends:
            output_of(*prefix, "tc", "qdisc", "replace", "dev", device, "root", *queue)

    limit(float(MBIT) / 10 if MBIT else 10)
    lane.note(f"n{node} has a slow link")
    yield
    limit(MBIT)


@contextlib.contextmanager
def disk(lane, node, what):
    control = Path(f"{HERE}/disk/speed-{lane.cluster.nodes[node].pid}")
    control.write_text(DISK_SPEEDS[what])
    lane.note(f"n{node} has slow {what}")
    yield
    control.unlink()
