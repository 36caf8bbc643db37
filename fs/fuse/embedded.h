/* SPDX-License-Identifier: Apache-2.0 */
/*
 * embedded.h - the private store of a mount without a cluster: raftfsd processes on Unix sockets.
 *
 * The data directory is made at first use (raftfsctl init --embedded N does the same) and keeps its
 * number of replicas. Each raftfsd is a child that ends when the pipe it inherited is closed, so a
 * killed raftfs leaves none behind. One that dies is started again, with a growing pause. Their
 * output goes to DIR/nK.log.
 *
 * Threads: one supervisor thread; embedded_start and embedded_stop from the main thread.
 */
#pragma once

#include "cluster/client/client.h"

struct embedded;

/* For the holder: creates the store if there is none, and locks it until this process exits. replicas 0: what
 * the directory has, 1 for a new one. */
NODISCARD int embedded_prepare(const char *dir, unsigned replicas, struct errmsg *msg);
NODISCARD int embedded_check(const char *dir, struct errmsg *msg); /* whether raftfsd accepts it */
char *embedded_conf(const char *dir);             /* the client's; g_free */

/* For a server, in a directory that its holder has prepared. */
NODISCARD int embedded_start(const char *dir, struct embedded **ret, struct errmsg *msg);
bool embedded_is_failing(const struct embedded *e); /* a raftfsd exits again and again */
void embedded_stop(struct embedded *e); /* SIGTERM, waits, SIGKILL after 10 s */
/* Waits, for some seconds at most, until a new or upgraded store has the newest feature level, unless it is held.
 * On a busy machine the first job that needs that level would otherwise be refused. */
void embedded_await_level(struct client *c);
/* Ends the other sessions that have this name, which is that of c's. Only one raftfs at a time runs a store,
 * so theirs has died, and its locks and write delegations would stay for 30 s. A failure is logged. */
void embedded_end_predecessors(struct client *c, const char *name);
