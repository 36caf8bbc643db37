/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/guest/content_tags.h"

#include <pthread.h>
#include "cluster/base/clock.h"
#include "fs/change/change.h"
#include "fs/coherence.h"
#include "fs/core/core.h"
#include "fs/schema/schema.h"

/* A block lease of a larger file covers many shards, and a writer waits for a recall in each. */
#define CHEAP_LEASE_MAX MIB(1024)
#define PAUSE_NS        UINT64_C(10000000000)

struct tagged_file {
    fs_ino ino;
    GList link;
    uint64_t tag; /* 0: it has ended */
    uint64_t data_version;
    struct block_lease *blocks; /* or NULL */
    uint64_t paused_until_ns;   /* it gets no block lease before then */
};

struct content_tags {
    struct volume *volume;
    pthread_mutex_t lock; /* guards what follows; only the cache's lock is taken under it */
    GHashTable *files;    /* a set of struct tagged_file */
    GQueue lru;           /* the same, most recently used first */
    uint64_t last_tag;
};

/* --- with the lock held --- */

static void file_destroy(void *file)
{
    block_lease_destroy(((struct tagged_file *)file)->blocks);
    g_free(file);
}

static struct tagged_file *use_file(struct content_tags *t, fs_ino ino)
{
    struct tagged_file *f = g_hash_table_lookup(t->files, &ino);

    if (f) {
        g_queue_unlink(&t->lru, &f->link);
    } else {
        if (t->lru.length == CONTENT_TAGS_MAX)
            g_hash_table_remove(t->files, g_queue_pop_tail_link(&t->lru)->data);
        f = g_new0(struct tagged_file, 1);
        f->ino = ino;
        f->link.data = f;
        g_hash_table_add(t->files, f);
    }
    g_queue_push_head_link(&t->lru, &f->link);
    return f;
}

static bool needs_block_lease(const struct volume_attr *a)
{
    return a->size > FS_INODE_STRIPE;
}

static bool is_current(const struct content_tags *t, const struct tagged_file *f,
                       const struct volume_attr *a)
{
    return f->tag && f->data_version == a->data_version &&
           (!needs_block_lease(a) || (f->blocks && block_lease_is_valid(t->volume, f->blocks)));
}

/* The lock is released while the groups are asked for a block lease. */
static void renew(struct content_tags *t, const struct volume_attr *a)
{
    struct block_lease *blocks = NULL;

    if (needs_block_lease(a)) {
        if (clock_boot_ns() < use_file(t, a->ino)->paused_until_ns)
            return;
        pthread_mutex_unlock(&t->lock);
        blocks = block_lease_create(t->volume, a->ino, a->size);
        pthread_mutex_lock(&t->lock);
    }
    struct tagged_file *f = use_file(t, a->ino);
    if (is_current(t, f, a)) { /* the old block lease had only expired */
        block_lease_destroy(blocks);
        return;
    }
    if (a->size > CHEAP_LEASE_MAX && (!blocks || f->blocks))
        f->paused_until_ns = clock_boot_ns() + PAUSE_NS;
    if (needs_block_lease(a) && !blocks)
        return;
    block_lease_destroy(f->blocks);
    f->blocks = blocks;
    f->data_version = a->data_version;
    f->tag = ++t->last_tag;
}

/* --- calls --- */

uint64_t content_tag_find(struct content_tags *t, fs_ino ino, struct volume_attr *ret)
{
    struct valid_attr valid;

    if (!volume_get_valid_attr(t->volume, ino, &valid))
        return 0;
    pthread_mutex_lock(&t->lock);
    const struct tagged_file *f = use_file(t, ino);
    const uint64_t tag = is_current(t, f, &valid.attr) ? f->tag : 0;
    pthread_mutex_unlock(&t->lock);
    if (tag)
        *ret = valid.attr;
    return tag;
}

uint64_t content_tag_get(struct content_tags *t, fs_ino ino, struct volume_attr *ret)
{
    struct valid_attr valid;

    if (!volume_get_valid_attr(t->volume, ino, &valid))
        return 0;
    pthread_mutex_lock(&t->lock);
    if (!is_current(t, use_file(t, ino), &valid.attr))
        renew(t, &valid.attr);
    pthread_mutex_unlock(&t->lock);
    return content_tag_find(t, ino, ret); /* the file may have changed meanwhile */
}

/* A write announces CHANGE_DATA before its bytes are in the buffer, and CHANGE_INODE after. */
static void on_change(void *tags, const struct change *change)
{
    struct content_tags *t = tags;

    if (change->kind == CHANGE_INODE && !change->local)
        return;
    pthread_mutex_lock(&t->lock);
    struct tagged_file *f = g_hash_table_lookup(t->files, &change->ino);
    if (f)
        f->tag = 0;
    pthread_mutex_unlock(&t->lock);
}

struct content_tags *content_tags_create(struct volume *volume)
{
    struct content_tags *t = g_new0(struct content_tags, 1);

    t->volume = volume;
    pthread_mutex_init(&t->lock, NULL);
    t->files = g_hash_table_new_full(ino_hash, g_int64_equal, file_destroy, NULL);
    change_subscribe(volume->changes, CHANGE_INODE | CHANGE_DATA | CHANGE_ROLLED_BACK, on_change,
                     t);
    return t;
}

void content_tags_destroy(struct content_tags *t)
{
    if (!t)
        return;
    change_unsubscribe(t->volume->changes, on_change, t);
    g_hash_table_unref(t->files);
    pthread_mutex_destroy(&t->lock);
    g_free(t);
}
