/* SPDX-License-Identifier: Apache-2.0 */
/*
 * new_store.h - creates the state store of a new replica on the job thread.
 *
 * That takes about a dozen syncs. On the node's loop they would delay the heartbeats and requests of
 * all other groups. The functions are for the loop. While the object exists, nothing else may use the
 * store's directory.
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
/* Once done: hands the store over, for group_open. After an error the result has no store, so that
 * group_open tries again and handles the error. */
struct group_origin new_store_take(struct new_store *s);
