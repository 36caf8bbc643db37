/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fork_server.h - starts the process of an attempt by asking `raftfs-task start` to fork
 * (mr/task/process/fork_server.h). Thread-safe.
 *
 * The tasks are our own children. They get their parent-death signal when the thread that launched
 * the fork server ends, so that thread must outlive all attempts.
 */
#pragma once

#include "mr/spec/spec.h"
#include <sys/types.h>
#include "cluster/base/defs.h"

struct fork_server;

struct fork_server *fork_server_create(void);
void fork_server_destroy(struct fork_server *s);
/* Launches the server unless it is running. An error is reported by the next fork. */
void fork_server_launch(struct fork_server *s, const char *path);
/* Starts a task in a new session, with copies of fds as its descriptors 0 .. n-1. Returns 0 or a
 * negative errno; after -ESRCH the server has died and must be launched again. */
NODISCARD int fork_server_spawn(struct fork_server *s, char *const *argv, char *const *env,
                                const int *fds, unsigned n, pid_t *ret);
/* Collects a killed process whenever it ends: it may be stuck in a file system. */
void fork_server_abandon(pid_t pid);

/* The `env` of a task; g_strfreev. partition: that of a reduce; NULL for a map. sharing: how many
 * tasks divide the processors of this machine among them. */
char **task_environment(const struct spec *s, const char *job, const char *task, uint32_t attempt,
                        uint32_t reduces, const uint32_t *partition, unsigned sharing);
