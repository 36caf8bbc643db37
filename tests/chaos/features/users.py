# SPDX-License-Identifier: Apache-2.0
"""A process for each user. Only these use the mounts, so that a hang is noticed and no other child inherits a file."""
import multiprocessing
import os

import calls
from report import PATIENCE, Failure, require

TEAM = 4100
GROUPS = {0: [], 4001: [TEAM], 4002: [TEAM], 4003: []}  # by uid, which is also the primary group
connections = {}


def serve(uid, connection):
    os.setgroups(GROUPS[uid])
    os.setgid(uid)
    os.setuid(uid)
    os.umask(0o022 if uid == 4003 else 0o002)
    while True:
        request = connection.recv()
        try:
            connection.send(calls.run(*request))
        except Failure as failure:
            connection.send(failure)


def start():
    """Call it before there are threads."""
    for uid in GROUPS:
        connections[uid], theirs = multiprocessing.Pipe()
        multiprocessing.get_context("fork").Process(target=serve, args=(uid, theirs), daemon=True).start()
        theirs.close()


def attempt(uid, function, *arguments):
    """Returns a calls.Outcome. Only for the main thread."""
    connections[uid].send((function, *arguments))
    require(connections[uid].poll(PATIENCE), f"{function.__name__} {str(arguments)[:200]} hangs")
    reply = connections[uid].recv()
    if isinstance(reply, Failure):
        raise reply
    return reply


def as_root(function, *arguments):
    """Returns the result of a function that must succeed."""
    outcome = attempt(0, function, *arguments)
    require(not outcome.error, f"{function.__name__} {str(arguments)[:200]}: {outcome.error}")
    return outcome.value


def finish():
    for process in multiprocessing.active_children():
        process.kill()
