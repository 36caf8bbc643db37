/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/data/content_cache.h"

#include <pthread.h>

struct contents {
    fs_ino ino; /* the key in `all` */
    uint64_t version;
    size_t size;
    GList used; /* in `by_use` */
    uint8_t data[];
};

struct content_cache {
    pthread_mutex_t lock;
    size_t bytes, bytes_max;
    GHashTable *all;
    GQueue by_use; /* the one that was used last is the first */
};

static void drop(struct content_cache *t, struct contents *x)
{
    g_hash_table_remove(t->all, &x->ino);
    g_queue_unlink(&t->by_use, &x->used);
    t->bytes -= sizeof(*x) + x->size;
    g_free(x);
}

static void evict_to(struct content_cache *t, size_t bytes)
{
    while (t->bytes > bytes)
        drop(t, g_queue_peek_tail(&t->by_use));
}

static void add(struct content_cache *t, struct contents *x)
{
    g_hash_table_insert(t->all, &x->ino, x);
    x->used = (GList){.data = x};
    g_queue_push_head_link(&t->by_use, &x->used);
    t->bytes += sizeof(*x) + x->size;
    evict_to(t, t->bytes_max);
}

void content_cache_update(struct content_cache *t, fs_ino ino, uint64_t version, uint64_t size,
                          const struct buffer *b)
{
    ASSERT(!b->tail);
    pthread_mutex_lock(&t->lock);
    struct contents *old = g_hash_table_lookup(t->all, &ino), *x = NULL;
    bool whole = buffer_covers(b, 0, size);
    if (size <= CONTENT_CACHE_FILE_MAX && (whole || (old && old->version == version - 1))) {
        x = g_malloc0(sizeof(*x) + size);
        *x = (struct contents){.ino = ino, .version = version, .size = size};
        if (!whole)
            memcpy(x->data, old->data, MIN(old->size, size));
        buffer_overlay(b, x->data, size, 0);
    }
    if (old)
        drop(t, old);
    if (x)
        add(t, x);
    pthread_mutex_unlock(&t->lock);
}

void content_cache_offer(struct content_cache *t, fs_ino ino, uint64_t version, uint64_t size,
                         const struct bytes *blocks)
{
    ASSERT(size <= CONTENT_CACHE_FILE_MAX);
    struct contents *x = g_malloc0(sizeof(*x) + size);
    *x = (struct contents){.ino = ino, .version = version, .size = size};
    for (uint64_t off = 0; off < size; off += FS_BLOCK, blocks++) {
        size_t room = MIN(FS_BLOCK, size - off);
        if (blocks->n)
            memcpy(x->data + off, blocks->p, MIN(blocks->n, room));
    }
    pthread_mutex_lock(&t->lock);
    struct contents *old = g_hash_table_lookup(t->all, &ino);
    if (old && old->version < version)
        drop(t, TAKE(old));
    if (old)
        g_free(x);
    else
        add(t, x);
    pthread_mutex_unlock(&t->lock);
}

bool content_cache_has(struct content_cache *t, fs_ino ino, uint64_t version)
{
    pthread_mutex_lock(&t->lock);
    const struct contents *found = g_hash_table_lookup(t->all, &ino);
    bool has = found && found->version == version;
    pthread_mutex_unlock(&t->lock);
    return has;
}

size_t content_cache_bytes(struct content_cache *t)
{
    pthread_mutex_lock(&t->lock);
    size_t bytes = t->bytes;
    pthread_mutex_unlock(&t->lock);
    return bytes;
}

void content_cache_shrink(struct content_cache *t, size_t bytes)
{
    pthread_mutex_lock(&t->lock);
    evict_to(t, bytes);
    pthread_mutex_unlock(&t->lock);
}

bool content_cache_read(struct content_cache *t, fs_ino ino, uint64_t version, void *p, size_t n,
                        uint64_t off)
{
    pthread_mutex_lock(&t->lock);
    struct contents *x = g_hash_table_lookup(t->all, &ino);
    bool cached = x && x->version == version;
    if (cached) {
        size_t there = off < x->size ? MIN(n, x->size - off) : 0;
        memcpy(p, x->data + off, there);
        memset((uint8_t *)p + there, 0, n - there);
        g_queue_unlink(&t->by_use, &x->used);
        g_queue_push_head_link(&t->by_use, &x->used);
    }
    pthread_mutex_unlock(&t->lock);
    return cached;
}

struct content_cache *content_cache_create(size_t bytes_max)
{
    struct content_cache *t = g_new0(struct content_cache, 1);
    pthread_mutex_init(&t->lock, NULL);
    t->bytes_max = bytes_max;
    t->all = g_hash_table_new(ino_hash, g_int64_equal);
    return t;
}

void content_cache_remove(struct content_cache *t, fs_ino ino)
{
    pthread_mutex_lock(&t->lock);
    struct contents *x = g_hash_table_lookup(t->all, &ino);
    if (x)
        drop(t, x);
    pthread_mutex_unlock(&t->lock);
}

void content_cache_destroy(struct content_cache *t)
{
    while (t->by_use.head)
        drop(t, g_queue_peek_tail(&t->by_use));
    g_hash_table_destroy(t->all);
    pthread_mutex_destroy(&t->lock);
    g_free(t);
}
