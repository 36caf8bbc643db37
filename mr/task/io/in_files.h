/* SPDX-License-Identifier: Apache-2.0 */
/*
 * in_files.h - writes the input of a command to files in the directory in/, for `feed: files`.
 *
 *     in_files_init(&f, task, command);
 *     for each input:
 *         in_files_add(&f, &file, next, ctx);
 *
 * Files are numbered in their order: in/00000.csv. Together they have at most `disk` bytes; but its default does
 * not limit a reduce, which may get all input (mr/single_reduce.h). Errors come with the task's msg.
 */
#pragma once

#include "mr/task/task.h"

struct in_files {
    struct task *t;
    const char *command;
    unsigned n;
    uint64_t bytes;
    GString *origins;   /* of the files, one on each line */
    GPtrArray *headers; /* of char *: their distinct header rows, without line ends */
    GPtrArray *tables;  /* of char *: the paths of those that have one */
    char *missed;       /* says that the command seems to select other suffixes; or NULL */
};

struct in_file {
    const char *origin; /* the path of an input file, or the name of the task */
    const char *suffix;
    struct bytes header; /* with its line end; or none */
};

void in_files_init(struct in_files *f, struct task *t, const char *command);
void in_files_finish(struct in_files *f);
/* `next` gives the contents as in struct command_io. Without any, no file is created. */
NODISCARD int in_files_add(struct in_files *f, const struct in_file *file,
                           int (*next)(void *ctx, struct bytes *ret), void *ctx);

/* Unknown where access times are not recorded. */
enum files_read { FILES_READ_UNKNOWN, FILES_READ_NONE, FILES_READ_SOME, FILES_READ_ALL };
enum files_read in_files_were_read(const struct in_files *f);

/* The suffix for the text of an input file; g_free. */
char *in_files_map_suffix(const struct spec *s, const char *path);
const char *in_files_reduce_suffix(const struct spec *s);
