/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/guest/stamps.h"

#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/rng.h"
#include "fs/change/change.h"
#include "fs/coherence.h"
#include "fs/core/core.h"
#include "fs/schema/schema.h"

#define STEP    (2 * UINT32_C(0x1e3779b9)) /* large, since a mount mixes sizes into a stamp */
#define POLL_US 1000

struct stamped_file {
    fs_ino ino;
    unsigned handles;
    uint64_t version;       /* the stamps cover the data versions up to this one */
    uint32_t stamp;         /* advances with each change */
    uint64_t author;        /* of the last change */
    uint32_t authors_stamp; /* after the last change by anybody else */
};

struct stamps {
    struct volume *volume;
    pthread_mutex_t lock; /* a leaf; guards what follows */
    GHashTable *files;    /* a set of struct stamped_file */
    struct rng rng;
};

static void count_change(struct stamped_file *f, uint64_t author)
{
    if (f->author != author)
        f->authors_stamp = f->stamp;
    f->author = author;
    f->stamp += STEP;
}

static void on_change(void *stamps, const struct change *change)
{
    struct stamps *s = stamps;

    pthread_mutex_lock(&s->lock);
    struct stamped_file *f = g_hash_table_lookup(s->files, &change->ino);
    if (f && (change->kind == CHANGE_ROLLED_BACK || change->old_version > f->version))
        count_change(f, STAMPS_UNKNOWN_AUTHOR);
    if (f && change->kind == CHANGE_COMMITTED)
        f->version = MAX(f->version, change->version);
    pthread_mutex_unlock(&s->lock);
}

void stamps_note_change(struct stamps *s, fs_ino ino, uint64_t author)
{
    pthread_mutex_lock(&s->lock);
    struct stamped_file *f = g_hash_table_lookup(s->files, &ino);
    if (f)
        count_change(f, author);
    pthread_mutex_unlock(&s->lock);
}

/* --- handles --- */

void stamps_open(struct stamps *s, fs_ino ino)
{
    struct volume_data now = {0};

    (void)volume_get_data(s->volume, ino, &now);
    pthread_mutex_lock(&s->lock);
    struct stamped_file *f = g_hash_table_lookup(s->files, &ino);
    if (!f) {
        f = g_new(struct stamped_file, 1);
        *f = (struct stamped_file){
            .ino = ino, .version = now.version, .stamp = (uint32_t)rng_next(&s->rng) | 1};
        g_hash_table_add(s->files, f);
    }
    f->handles++;
    pthread_mutex_unlock(&s->lock);
}

void stamps_close(struct stamps *s, fs_ino ino)
{
    pthread_mutex_lock(&s->lock);
    struct stamped_file *f = g_hash_table_lookup(s->files, &ino);
    if (--f->handles == 0)
        g_hash_table_remove(s->files, f);
    pthread_mutex_unlock(&s->lock);
}

/* --- questions --- */

uint32_t stamps_peek(struct stamps *s, fs_ino ino, uint64_t viewer)
{
    pthread_mutex_lock(&s->lock);
    const struct stamped_file *f = g_hash_table_lookup(s->files, &ino);
    const uint32_t stamp = !f ? 0 : f->author == viewer ? f->authors_stamp : f->stamp;
    pthread_mutex_unlock(&s->lock);
    return stamp;
}

static uint64_t covered_version(struct stamps *s, fs_ino ino)
{
    pthread_mutex_lock(&s->lock);
    const struct stamped_file *f = g_hash_table_lookup(s->files, &ino);
    const uint64_t version = f ? f->version : UINT64_MAX;
    pthread_mutex_unlock(&s->lock);
    return version;
}

/* A read may show a commit of this volume before its reply has arrived. */
static void await_commit(struct stamps *s, fs_ino ino, uint64_t version, uint64_t until_ns)
{
    struct volume_data now;

    while (covered_version(s, ino) < version && volume_get_data(s->volume, ino, &now) &&
           now.changing && clock_mono_ns() < until_ns)
        g_usleep(POLL_US);
}

/* earlier: what was covered before `version` was read. Only a restored cluster goes back behind that. */
static void cover_version(struct stamps *s, fs_ino ino, uint64_t earlier, uint64_t version)
{
    pthread_mutex_lock(&s->lock);
    struct stamped_file *f = g_hash_table_lookup(s->files, &ino);
    if (f && (version > f->version || version < earlier)) {
        count_change(f, STAMPS_UNKNOWN_AUTHOR);
        f->version = version;
    }
    pthread_mutex_unlock(&s->lock);
}

uint32_t stamps_get(struct stamps *s, fs_ino ino, uint64_t viewer, uint64_t until_ns,
                    uint64_t *ret_size)
{
    const uint32_t before = stamps_peek(s, ino, viewer);
    const uint64_t earlier = covered_version(s, ino);
    struct volume_attr a;

    if (volume_getattr(s->volume, ino, &a) < 0)
        return 0;
    await_commit(s, ino, a.data_version, until_ns);
    cover_version(s, ino, earlier, a.data_version);
    const uint32_t stamp = stamps_peek(s, ino, viewer);
    /* The size must include each change that the stamp does. */
    if (stamp != before && volume_getattr(s->volume, ino, &a) < 0)
        return 0;
    *ret_size = a.size;
    return stamp;
}

/* --- life --- */

struct stamps *stamps_create(struct volume *volume)
{
    struct stamps *s = g_new0(struct stamps, 1);

    s->volume = volume;
    pthread_mutex_init(&s->lock, NULL);
    s->files = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    rng_seed_os(&s->rng);
    change_subscribe(volume->changes, CHANGE_COMMITTED | CHANGE_ROLLED_BACK, on_change, s);
    return s;
}

void stamps_destroy(struct stamps *s)
{
    change_unsubscribe(s->volume->changes, on_change, s);
    g_hash_table_unref(s->files);
    pthread_mutex_destroy(&s->lock);
    g_free(s);
}
