# SPDX-License-Identifier: Apache-2.0
"""Jobs that checksum files of the tree. One that reads a named snapshot runs while the tree changes."""
import dataclasses
import os
import shutil

import calls
import trees
import users
from cluster import HERE
from comparison import LOCAL
from report import count, eventually, note, require

SPACE_ERRORS = "No space left", "no space left", "nearly full"


@dataclasses.dataclass
class Job:
    name: str
    checksums: list
    snapshot: str


def submit(path, text):
    with calls.opened(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o644) as fd:
        calls.write_all(fd, text.encode())


def remove(root, name):
    """Also ends the job, if a submission that failed has started it."""
    if os.path.exists(f"{root}/jobs/{name}/ctl"):
        calls.read_text(f"{root}/jobs/{name}/wait")
    if os.path.exists(f"{root}/jobs/{name}.job"):
        os.unlink(f"{root}/jobs/{name}.job")
    for directory in f"{root}/jobs/{name}", f"{root}/results/{name}":
        if os.path.exists(directory):
            shutil.rmtree(directory)


class Jobs:
    def __init__(self, mounts, snapshots, faults, random):
        self.mounts, self.snapshots, self.faults, self.random = mounts, snapshots, faults, random
        self.running, self.to_remove, self.serial = [], [], 0

    def start(self, tree):
        r, self.serial = self.random, self.serial + 1
        name, uid, mount = f"j{self.serial}", r.choice(list(users.GROUPS)[1:]), r.choice(self.mounts)
        snapshot = r.choice([None, *self.snapshots.trees])
        local, top = LOCAL, "/tree"
        if snapshot:
            tree, local, top = self.snapshots.trees[snapshot], f"{HERE}/local/.snap/{snapshot}/tree", f"/tree/.snap/{snapshot}"
        files = [path for path, entry in tree.items() if entry.is_file and entry.data]
        readable = {path: outcome.value for path in r.sample(files, min(len(files), 6))
                    if not (outcome := users.attempt(uid, calls.checksum, f"{local}/{path}")).error}
        if not readable:
            return
        text = (f"input: {' '.join(f'{top}/{path}' for path in readable)}\nsplit: file\nmap: sha256sum\nreduce: cat\n"
                f"output: /results/{name}\nsnapshot: {'yes' if not snapshot and r.random() < 0.6 else 'no'}\n")
        error = users.attempt(uid, submit, f"{mount.root}/jobs/{name}.job", text).error
        note(f"job {name} on {mount.name} by {uid}: {text!r}: {error or 'submitted'}")
        self.to_remove.append(name)
        if error:
            why = users.attempt(uid, calls.read_text, f"{mount.root}/jobs/last-error").value
            require(self.faults.disk_full and (error == "ENOSPC" or any(text in (why or "") for text in SPACE_ERRORS)),
                    f"submitting {name}: {error}: {why}")
            count("job", "refused for space")
            return
        job = Job(name, sorted(readable.values()), snapshot)
        if snapshot:
            self.running.append(job)
        else:
            self.finish(job)

    def finish(self, job):
        root = self.random.choice(self.mounts).root
        state = users.as_root(calls.read_text, f"{root}/jobs/{job.name}/wait")
        note(f"job {job.name}: {state.strip()}")
        if not state.startswith("done"):
            why = state + (users.attempt(0, calls.read_text, f"{root}/jobs/{job.name}/error").value or "")
            require(self.faults.disk_full and any(text in why for text in SPACE_ERRORS), f"job {job.name}: {why}")
            count("job", "failed for space")
            return
        for directory in f"{root}/jobs/{job.name}/out", f"{root}/results/{job.name}":
            parts = users.as_root(trees.read, directory).values()
            got = sorted(line.split()[0] for part in parts for line in part.data.decode().splitlines())
            require(got == job.checksums, f"{directory} has {got} instead of {job.checksums}")
        count("job")

    def finish_all(self):
        while self.running:
            self.finish(self.running.pop())

    def remove_all(self):
        while self.to_remove:
            name = self.to_remove.pop()
            eventually(lambda: users.as_root(remove, self.mounts[0].root, name))
