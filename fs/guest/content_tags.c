/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/guest/content_tags.h"

#include <pthread.h>
#include "cluster/base/thread.h"
#include "fs/change/change.h"
#include "fs/coherence.h"
#include "fs/core/core.h"
#include "fs/schema/schema.h"

/* A reader waits for a block lease, and a writer for its recall in each shard. So an attempt that fails, or
 * replaces a recalled one, is charged so many times as long as it took. The next may follow at once, since a shard that
 * has moved fails the first; the one after that waits until the charge is over. */
#define PAUSE_FACTOR   100
#define ATTEMPT_MAX_NS UINT64_C(600000000)

#define RETRY_NS   UINT64_C(10000000)
#define RETRIES_NS UINT64_C(50000000)
#define RIVAL_MS   100 /* a reader waits so long for another one's attempt */

struct tagged_file {
    fs_ino ino;
    GList link;
    uint64_t tag; /* 0: it has ended */
    uint64_t data_version;
    struct block_lease *blocks; /* or NULL */
    uint64_t paused_until_ns;   /* it gets no block lease before then */
    uint64_t charged_until_ns;
};

struct content_tags {
    struct volume *volume;
    pthread_mutex_t lock; /* guards what follows; only the cache's lock is taken under it */
    GHashTable *files;    /* a set of struct tagged_file */
    GQueue lru;           /* the same, most recently used first */
    GHashTable *leasing;  /* the inodes for which a thread is asking for a block lease */
    pthread_cond_t leased;
    uint64_t no_retries_until_ns;
    uint64_t last_tag;
};

/* A group promises nothing until the volume listens to it, which the first request only sets in motion. */
static struct block_lease *ask_groups(struct volume *v, const struct volume_attr *a,
                                      uint64_t until_ns)
{
    const struct timespec pause = clock_timespec(RETRY_NS);

    for (;;) {
        struct block_lease *blocks = block_lease_create(v, a->ino, a->size);
        if (blocks || clock_boot_ns() + RETRY_NS > until_ns)
            return blocks;
        (void)nanosleep(&pause, NULL);
    }
}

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

static void set_tag(struct content_tags *t, struct tagged_file *f, const struct volume_attr *a,
                    struct block_lease *blocks)
{
    block_lease_destroy(f->blocks);
    f->blocks = blocks;
    f->data_version = a->data_version;
    f->tag = ++t->last_tag;
}

/* The lock is released while the groups are asked. */
static void lease_blocks(struct content_tags *t, const struct volume_attr *a)
{
    const uint64_t began_ns = clock_boot_ns();
    const bool retries = t->no_retries_until_ns <= began_ns;

    g_hash_table_add(t->leasing, (void *)&a->ino);
    pthread_mutex_unlock(&t->lock);
    struct block_lease *blocks = ask_groups(t->volume, a, retries ? began_ns + RETRIES_NS : 0);
    pthread_mutex_lock(&t->lock);
    g_hash_table_remove(t->leasing, &a->ino);
    pthread_cond_broadcast(&t->leased);

    struct tagged_file *f = use_file(t, a->ino);
    const uint64_t now_ns = clock_boot_ns();
    if (retries && !blocks) /* a group that refuses promises would delay each of its files */
        t->no_retries_until_ns = now_ns + PAUSE_FACTOR * RETRIES_NS;
    if (is_current(t, f, a)) { /* the old one had only expired */
        block_lease_destroy(blocks);
        return;
    }
    if (!blocks || f->blocks) {
        f->paused_until_ns = f->charged_until_ns;
        f->charged_until_ns = MAX(now_ns, f->charged_until_ns) +
                              PAUSE_FACTOR * MIN(now_ns - began_ns, ATTEMPT_MAX_NS);
    }
    if (blocks)
        set_tag(t, f, a, blocks);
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
    /* The kernel fetches several parts of a mapping at once. */
    const bool has_rival = g_hash_table_contains(t->leasing, &ino);
    const uint64_t until_ns = clock_deadline(RIVAL_MS);
    while (g_hash_table_contains(t->leasing, &ino) &&
           cond_wait_until(&t->leased, &t->lock, until_ns))
        ;
    struct tagged_file *f = use_file(t, ino);
    const bool is_due = !has_rival && !is_current(t, f, &valid.attr);
    if (is_due && !needs_block_lease(&valid.attr))
        set_tag(t, f, &valid.attr, NULL);
    else if (is_due && f->paused_until_ns <= clock_boot_ns())
        lease_blocks(t, &valid.attr);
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
    pthread_cond_init(&t->leased, NULL);
    t->leasing = g_hash_table_new(ino_hash, g_int64_equal);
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
    g_hash_table_unref(t->leasing);
    pthread_cond_destroy(&t->leased);
    pthread_mutex_destroy(&t->lock);
    g_free(t);
}
