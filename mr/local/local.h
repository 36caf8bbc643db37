/* SPDX-License-Identifier: Apache-2.0 */
/* local.h - what the files of raftfs-run share: a job at once, on this machine, task by task. */
#pragma once

#include "fs/volume.h"
#include "mr/spec/spec.h"

/* volume.c. A directory in the place of the file system. */
struct volume *local_volume_create(const char *root);
void local_volume_destroy(struct volume *v);
/* Adds a file that lies elsewhere. */
fs_ino local_volume_add(struct volume *v, const char *path);
const char *local_volume_path(const struct volume *v, fs_ino ino);
/* Pins the files (struct glob_file) again, so that they may grow from now on (pin.h). */
void local_volume_pin(struct volume *v, GArray *files);

/* mount.c. The directory that paths in a spec begin at: where the mount is that has this file in it, or
 * the current directory; or the only mount there is. g_free. NULL with msg. */
char *local_find_mount(const char *file, struct errmsg *msg);

/* out_files.c. Moves the files below `from` to `out`, and removes `from`. names: the set of those moved
 * so far, which owns its keys. One that is in it is an error; other files in `out` are replaced. */
NODISCARD int local_move_files(const char *from, const char *out, GHashTable *names,
                               struct errmsg *msg);

struct local_job {
    const char *name;
    const char *task_path; /* the program raftfs-task */
    const char *out;       /* $MR_OUT of all tasks, a whole path; made if need be */
    struct bytes text;     /* of the spec */
    unsigned stages;
    struct volume *v;
};
/* run.c. Result to standard output, what commands say to standard error. 0, or a negative error with
 * msg; -ERR_CANCELED: nobody reads the result any more, or a signal came. */
NODISCARD int local_run(const struct local_job *j, struct errmsg *msg);
/* run_task.c. For handlers of signals. */
void local_stop(void);
