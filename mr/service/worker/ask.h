/* SPDX-License-Identifier: Apache-2.0 */
/* ask.h - puts a question to `raftfs-task ask` (mr/task/taskio.h). Any thread. */
#pragma once

#include "mr/service/worker/fork_server.h"
#include "mr/task/taskio.h"

struct question {
    GPtrArray *argv; /* the caller may add to it */
    int fd;          /* becomes ASK_FD of the process; borrowed; -1: none */
    pid_t pid;       /* until its end is collected; 0 */
    int socket;
    struct errmsg text;           /* the answer, or what went wrong */
    int fds[TASK_ANSWER_FDS_MAX]; /* that came with it, or -1; the caller may take them */
};
#define ASK_FD 3

void ask_init(struct question *q, const char *question);
/* Starts the process. -ERR_UNREACHABLE: the fork server has died. */
NODISCARD int ask_begin(struct question *q, struct fork_server *server);
/* Returns the answer's code, or -ERR_TIMEOUT after that time of clock_mono_ms. Then it kills the process. */
NODISCARD int ask_wait(struct question *q, uint64_t deadline_ms);
/* Both of these, for a question that cannot hang. */
NODISCARD int ask(struct question *q, struct fork_server *server);
/* False if the process is stuck in a file system, although it was killed. */
bool ask_has_ended(struct question *q);
void ask_finish(struct question *q);
static inline UNUSED void ask_finish_p(struct question *q)
{
    ask_finish(q);
}
