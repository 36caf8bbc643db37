/* SPDX-License-Identifier: Apache-2.0 */
/*
 * verify.h - reads a whole state store, to learn whether all of its checksums hold: the table files,
 * then every row with its value. Reader threads do that in steps, and the store may be written
 * meanwhile. It stops at the first error. On the node's thread.
 *
 * This is the one definition of a sound store, for a received state and for a replica's own.
 */
#pragma once

#include "cluster/node/impl.h"

struct verify;

/* Called once, and never inside verify_create. It may destroy the verify. */
typedef void verify_done_fn(void *arg, int err);

struct verify *verify_create(struct node *n, struct store *store, verify_done_fn *done, void *arg);
/* The same without pages and blobs, for a store that nobody writes. */
struct verify *verify_tables_create(struct node *n, struct store *store, verify_done_fn *done,
                                    void *arg);
/* Waits for a step that is under way; `done` is not called. It must come before the store is closed.
 * NULL is fine. */
void verify_destroy(struct verify *v);
