/* SPDX-License-Identifier: Apache-2.0 */
/*
 * work_dir.h - creates and removes the hidden working directories of a run, in the job's
 * directory.
 *
 * `.work-RUN` holds the attempts' private files, and `.out-RUN` the output until it is
 * published. The second stage of a job (mr/stage.h) has `.work-RUN.2`, and so on.
 */
#pragma once

#include "fs/volume.h"
#include "mr/state.h"

#define HIDDEN_NAME_MAX 40
/* what: "work" or "out". */
void hidden_dir_name(char buf[HIDDEN_NAME_MAX], const char *what, uint64_t epoch);

/* Finds the directory `name` in another one, or makes it with mode 0755. In the directory of a private job it
 * is closed instead (job_acl.h). 0 or a negative errno. */
NODISCARD int ensure_dir(struct volume *v, fs_ino parent, const char *name,
                         const struct volume_caller *who, fs_ino *ret);

struct dir_entry {
    char *name;
    uint32_t type;
};
/* The entries of a directory (struct dir_entry), as far as it can be read. */
GArray *dir_entries(struct volume *v, fs_ino dir);

struct file_removal {
    struct volume *volume;
    const struct volume_caller *who;
    uint64_t until_ns; /* of clock_mono_ns; then -ETIMEDOUT */
    bool (*selects)(const void *ctx, const char *name); /* NULL: all */
    const void *ctx;
};
/* Unlinks the selected entries of `dir` that are no directories, in parallel and in bounded memory. Those that the
 * sticky bit protects stay. 0 or a negative errno. */
NODISCARD int remove_files(const struct file_removal *r, fs_ino dir);
/* Removes a tree with the permissions of `who`, for it may hold directories of other users.
 * Gives up at until_ns (clock_mono_ns). */
void remove_dir_as(struct volume *v, fs_ino parent, const char *name,
                   const struct volume_caller *who, uint64_t until_ns);

/* Removes the hidden directories, the splits and the snapshot of a finished run. Its task records
 * stay, for `tasks`. So do files that the job's user has moved there and has no permission to remove. */
NODISCARD int job_clean(struct state *st, struct volume *v, struct bytes name,
                        const struct job_record *j);
/* The same for one stage of a running job, once the next stage has read its output. */
NODISCARD int job_clean_stage(struct state *st, struct volume *v, struct bytes name,
                              const struct job_record *j, unsigned stage);
