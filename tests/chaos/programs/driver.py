# SPDX-License-Identifier: Apache-2.0
"""driver.py create|damage|owner|rival PROGRAM DATA HOME SEED - one life of a program, which ends with its standard input.

It reports events on its standard output. HOME/begun and HOME/over count the faults: after each, the driver commits and
reports `recovered`. Before that it audits after any error or restart, and now and then otherwise. It goes on after
errors, and ends after several in a row.
"""
import contextlib
import os
import random
import signal
import sys
import threading
import time
import traceback

from databases import Browser, Postgres, Redis, Sqlite
from files import Bulk, Ext4, Git, Rename
from locked_job import LockedJob
from program import OWNER, RIVAL, Busy, Error, Wrong, load, tell

PROGRAMS = {"postgres": Postgres, **dict.fromkeys(Sqlite.MODES, Sqlite), "browser": Browser, "git": Git, "redis": Redis,
            "ext4": Ext4, "rename": Rename, "locked-job": LockedJob, "bulk": Bulk}


def rest(program, fault):
    """Programs work only around a fault, so that many fit on a small machine."""
    while program.writer == OWNER and load(f"{program.home}/over") == load(f"{program.home}/begun") == fault:
        time.sleep(0.05)
    if load(f"{program.home}/over") == fault and not program.is_aimed_at():
        time.sleep(program.random.uniform(0, 0.5))


def serve(program):
    is_started, must_audit, recovered = False, True, None
    errors, tolerance = 0, program.random.choice((2, 4, 8))
    while errors < tolerance and not (program.server and program.server.poll() is not None):
        try:
            if not is_started:
                program.start()
                is_started = True
            fault = load(f"{program.home}/over")
            program.step()
            if fault != recovered:
                if must_audit or program.random.random() < 0.25:
                    program.audit()
                    program.check()
                    must_audit = False
                    tell("audit")
                recovered = fault
                tell("recovered", fault)
            errors = 0
            if program.rests:
                rest(program, fault)
        except (Error, OSError) as e:
            tell("busy" if isinstance(e, Busy) else "error", e)
            if not is_started or "locking protocol" in str(e):  # SQLite has already tried for ten seconds
                return
            errors, must_audit = errors + 1, True
            with contextlib.suppress(Error, OSError):
                program.after_error()
            time.sleep(program.random.choice((0, 0.05, 0.3)))


def audit_damaged(program):
    program.start()
    program.step()
    program.audit()
    program.damage()
    try:
        program.audit()
        program.check()
    except (Error, Wrong) as e:
        tell("found", e)
    else:
        sys.exit(f"the audit of {program.name} finds no damage")


def end_with_input():
    os.read(0, 1)
    os._exit(0)


def main(role, name, data, home, seed):
    program = PROGRAMS[name](name, data, home, RIVAL if role == "rival" else OWNER, random.Random(seed))
    if role == "create":
        program.create()
        return
    if role == "damage":
        audit_damaged(program)
        return
    signal.signal(signal.SIGHUP, lambda *_: None)
    threading.Thread(target=end_with_input, daemon=True).start()
    try:
        serve(program)
    except Wrong as e:
        tell("wrong", e)
    except Exception:
        tell("wrong", f"the driver has failed: {traceback.format_exc(-2)}")
    os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
