/* SPDX-License-Identifier: Apache-2.0 */
/*
 * saved.h - the saved state of a mount: records in a memory file, which outlive the serving process.
 *
 * The process may be killed at any instruction. So a record appears and disappears by one store, and its owner
 * orders the changes of its fields so that each step leaves a usable state. records.h has the kinds.
 *
 * With `s` NULL records come from the heap, so that an owner needs no second way to hold its state. So they do if
 * the file cannot grow, and it is then abandoned. One process at a time has a file open. Thread safe.
 */
#pragma once

#include <glib.h>
#include "cluster/base/err.h"

struct saved;

/* Whether saved_open would accept the file's version. It works while another process has it open. -ERR_FORMAT. */
NODISCARD int saved_check(int fd, struct errmsg *msg);
/* An empty file becomes a new state. fd is borrowed. -ERR_FORMAT, -ERR_CORRUPT, -ERR_NO_MEMORY. */
NODISCARD int saved_open(int fd, struct saved **ret, struct errmsg *msg);
void saved_close(struct saved *s); /* leaves the records in the file; accepts NULL */
/* Before a record is added whose kind an inherited file's version may lack. saved_open leaves the version alone,
 * because the previous program takes over again if this one fails to start. One thread at a time. */
void saved_raise_version(struct saved *s);
/* The records no longer describe the mount, so no process may open the file again. Accepts NULL. */
void saved_abandon(struct saved *s);

/* A zeroed record of less than 2 GiB, aligned to 8 bytes. It never moves, and counts from saved_commit on. */
void *saved_prepare(struct saved *s, size_t size);
void saved_commit(void *record, unsigned kind); /* SAVED_FREE takes that back */
void *saved_add(struct saved *s, unsigned kind, const void *contents, size_t size); /* both */
void saved_remove(void *record); /* accepts NULL */
size_t saved_size(const void *record);
/* The n bytes that follow the first `head` bytes of a record. If it ends there, they are added as zeros; both together
 * must fit into the power of two that it takes. */
void *saved_tail(void *record, size_t head, size_t n);

/* The records of a kind that the file had when it was opened, in no order. Each has at least the size of its
 * struct. Only the first call gets them; the caller owns them and the array. */
GPtrArray *saved_inherit(struct saved *s, unsigned kind);
void saved_inherit_set(struct saved *s, unsigned kind, GHashTable *set); /* adds them to a set */
/* For a kind with a single record: that one, or a new one of zeros. Call it once. */
void *saved_inherit_one(struct saved *s, unsigned kind);

/* Stores before this reach the file before those after it. A kill stops a thread like a signal, so only the
 * compiler could reorder them. */
static inline void saved_order(void)
{
    __atomic_signal_fence(__ATOMIC_SEQ_CST);
}
