/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_pool.h - what a live volume holds of its snapshots: their open volumes (volume_at), and the catalog as
 * last read. Private to the files of fs/ itself. Any thread.
 */
#pragma once

#include <pthread.h>
#include "cluster/base/proto/snapshot.h"
#include "fs/volume.h"

/* The caches of all snapshots together. They may exceed it by what is read between two calls of volume_release. */
#define SNAPSHOT_CACHE_BYTES MIB(64)
#define SNAPSHOT_IDLE_MAX                                                                          \
    32 /* volumes that stay open for their caches; an empty one takes 160 KiB */

struct snapshot_pool {
    struct volume *live;
    pthread_mutex_t lock; /* before the locks of the caches; never held during a request */
    GHashTable *open;     /* &number -> struct pooled_volume */
    GQueue by_use;        /* the head was used last */
    unsigned idle;
    size_t bytes; /* of the caches, each as of its last release */

    struct snapshot_catalog *catalog; /* NULL: not read yet, or outdated */
    uint64_t catalog_ns;              /* when it was requested, or became outdated */
    bool catalog_in_use;              /* a name was found in it */
    uint64_t changed_ns;              /* the highest `changed` of all catalogs that were read */
};

/* --- snapshot_pool.c --- */
struct snapshot_pool *snapshot_pool_create(struct volume *live);
void snapshot_pool_destroy(struct snapshot_pool *p); /* all its volumes are released */
/* With the lock held: from now on volume_at refuses this snapshot if it is open, and its cache is dropped. */
void snapshot_pool_drop(struct snapshot_pool *p, uint64_t number);
/* The same for each that the catalog shows to be removed. */
void snapshot_pool_drop_removed(struct snapshot_pool *p, const struct snapshot_catalog *c);

/* --- volume.c --- */
/* A volume with the state of each layer, but without threads or a session. */
struct volume *volume_new(const struct volume_options *o);
void volume_free(struct volume *v);
