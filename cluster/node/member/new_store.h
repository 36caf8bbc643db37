/* SPDX-License-Identifier: Apache-2.0 */
/*
 * new_store.h - creates the state store of a new replica on the job thread.
 *
 * That takes about a dozen syncs. On the node's loop they would delay the heartbeats and requests
 * of all other groups. Instead, the new replica waits for the jobs that were submitted before.
 *
 * Call these functions on the loop. Until the job is done, nothing else may use its directory.
 */
#pragma once

#include "cluster/node/replica/group.h"

struct new_store;

/* Starts the job. A store that is in `dir` already is opened. `dir` is copied. */
struct new_store *new_store_create(struct node *n, uint32_t gid, const char *dir);
/* The job must have ended or been drained. Closes the store unless it was taken. NULL is fine. */
void new_store_destroy(struct new_store *s);

uint32_t new_store_gid(const struct new_store *s);
bool new_store_is_done(const struct new_store *s);
/* Once done: hands the store over, for group_open. 0 or -ERR_*, with text. A corrupt store is no
 * error: ret->unopened then gives the reason, and is valid as long as `s`. */
NODISCARD int new_store_take(struct new_store *s, struct group_origin *ret, struct errmsg *msg);
