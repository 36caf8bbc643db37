/* SPDX-License-Identifier: Apache-2.0 */
/*
 * native_proxy.h - isolates the functions of a user's library, which may crash or corrupt their
 * process.
 *
 * The task continues in a child, under the job's limits. The parent is a proxy: it forwards the
 * child's well-formed frames to the worker, and reports a crash or exit if the child ends
 * without an outcome. So the worker only receives frames that it expects, and only reads files
 * that the proxy has written or that it validates (mr/base/spill.h).
 *
 * The functions, and programs that they run, have an empty standard input, and their standard
 * output goes to the task's log. The task moves its own input and output to other descriptors.
 */
#pragma once

#include "mr/task/task.h"

/* What the child is working on, for the crash report. In memory shared with the proxy. */
struct native_position {
    char what[300];  /* a library and its function */
    char place[300]; /* the input file of the record; "": none */
    uint64_t at;     /* the offset there, or PLACE_UNKNOWN */
};

/* Forks and returns in the child, with t->note set; or returns an error with the task's msg. A
 * task that was started by hand (--raw) does not fork, which helps debugging. */
NODISCARD int native_proxy_start(struct task *t);
