/* SPDX-License-Identifier: Apache-2.0 */
/*
 * item_file.h - the local copy of an input file, for `each: file`.
 *
 * A command may remove its copy, as gzip does. The file stays open, so another run can get it again,
 * unless the command has written to it. Errors set the task's msg.
 */
#pragma once

#include "mr/base/content_digest.h"
#include "mr/task/io/input.h"

struct item_file {
    char *path; /* in the filesystem; NULL: there is no file */
    int fd;
    uint64_t size, mtime_ns;
    uint32_t mode;
    struct content_digest digest;
    bool placed; /* a command has had it */
};

/* Reads the present segment into a file whose mode and mtime_ns are set. At most one file may be
 * fetched and not yet placed. One that exceeds `disk` is incomplete. */
NODISCARD int item_file_fetch(struct item_file *f, struct input *in);
/* Puts it at `path`, whose directory must exist. */
NODISCARD int item_file_place(struct item_file *f, struct task *t, const char *path);
bool item_file_is_intact(const struct item_file *f);
void item_file_finish(struct item_file *f);
