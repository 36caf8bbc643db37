/* SPDX-License-Identifier: Apache-2.0 */
/* subprocess.h - runs a program from PATH, without a shell, and waits for it. */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

/* The program reads `input`, and shares our standard error. Its standard output is appended to `output`
 * unless that is NULL. Returns its exit status, 128 plus the signal that killed it, or -ERR_IO. */
NODISCARD int subprocess_run(const char *const *argv, const char *input, GString *output,
                             struct errmsg *msg);

struct subprocess_io {
    struct bytes input;
    GString *output; /* gets up to 64 KiB; NULL discards it */
    GString *errors; /* likewise for standard error; NULL shares ours */
    /* With `errors`, optional: lines are shown as they come, until one contains this. */
    const char *hold_from;
};

/* The general form of subprocess_run. */
NODISCARD int subprocess_run_io(const char *const *argv, const struct subprocess_io *io,
                                struct errmsg *msg);
