/* SPDX-License-Identifier: Apache-2.0 */
/*
 * question.h - `raftfs-task ask`: does for the worker what a process with threads cannot do, or what
 * may hang (mr/task/taskio.h has the questions).
 */
#pragma once

#include "mr/task/confine/confine.h"

/* Sends the answer, and exits. `path` is that of --directory. */
NORETURN void question_answer(const char *question, const char *path, const struct confinement *c,
                              const struct sandbox *user);
