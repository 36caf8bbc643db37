/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pinned_view.h - read views of a replica that stay open for a slow reader, such as a backup. Each
 * shows the state as of a KV_CMD_MOMENT entry, and has that entry's name (cluster/node/moment.h).
 *
 * Views exist in memory only, at most PINNED_VIEW_MAX per replica. A view is dropped when it has
 * been unused for PINNED_VIEW_MS, and when the store closes (a restart, an incoming snapshot). One
 * that was never used also gives way to a new one.
 *
 * While a view is open, overwritten data stays on disk. So a view is abandoned when the disk is
 * nearly full (space.h) and half of the space that was free at its entry has been used. A disk
 * that was already full accepts almost no writes, so its view survives: a full cluster can be
 * backed up.
 */
#pragma once

#include "cluster/node/impl.h"

#define PINNED_VIEW_MAX 4
#define PINNED_VIEW_MS  60000

struct pinned_view {
    uint64_t name;
    struct kv *kv;
    struct store_view *view; /* NULL: abandoned, because the disk is nearly full */
    uint64_t time;           /* of the entry, as returned by kv_date */
    uint64_t asked_at;       /* tick of the last use */
    uint64_t free_bytes;     /* on the disk, when the entry was applied */
    /* The shards that the group has served since the moment began, with their write counters. */
    unsigned n_shards;
    struct kv_version *shards;
    bool counted; /* the counters have been read */
};

/* Called while a KV_CMD_MOMENT entry is applied. */
void pinned_view_add(struct group *g, const struct msg_moment_entry *m);
struct pinned_view *pinned_view_find(const struct group *g, uint64_t name);
/* Reads the write counters from the view, once. -ERR_IO, -ERR_CORRUPT; -ERR_NO_SPACE: the view was
 * abandoned; STORE_MISS (kv/nowait.h). */
NODISCARD int pinned_view_count(struct pinned_view *k, struct prefetch *p);
void pinned_view_drop(struct group *g, uint64_t name);
/* Must be called before the store is closed. */
void pinned_view_drop_all(struct group *g);
/* Periodic: drops unused views, and abandons those that take too much space. */
void pinned_view_expire(struct group *g);
