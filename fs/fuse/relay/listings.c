/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/listings.h"

#include <linux/fuse.h>
#include "cluster/base/codec.h"
#include "fs/schema/schema.h"

#define SCAN_FACTOR 4 /* a guess examines at most so many names for each that it may return */

enum order { AS_LISTED, BY_INODE, BY_NAME, ORDERS };

struct listed_name {
    const char *name;
    uint64_t ino;
    uint32_t rank[ORDERS];
    bool was_looked_up;
};

struct listing {
    uint64_t dir;
    GList link;
    uint64_t used_ns;
    GArray *names; /* struct listed_name */
    GStringChunk *text;

    /* Made when they are first needed, since many programs only list. From then on `names` stays as it is. */
    GHashTable *by_name;
    struct listed_name **sorted[ORDERS];
    const struct listed_name *last, *before_last; /* of the lookups; or NULL */
};

struct listings {
    GHashTable *by_dir; /* a set of struct listing */
    GQueue lru;         /* the same, most recently used first */
    size_t n_names;
};

/* --- the table --- */

static void listing_destroy(void *listing)
{
    struct listing *l = listing;

    for (enum order o = 0; o < ORDERS; o++)
        g_free(l->sorted[o]);
    g_clear_pointer(&l->by_name, g_hash_table_unref);
    g_string_chunk_free(l->text);
    g_array_unref(l->names);
    g_free(l);
}

struct listings *listings_create(void)
{
    struct listings *all = g_new0(struct listings, 1);

    all->by_dir = g_hash_table_new_full(ino_hash, g_int64_equal, listing_destroy, NULL);
    return all;
}

void listings_destroy(struct listings *all)
{
    g_hash_table_unref(all->by_dir);
    g_free(all);
}

static void drop(struct listings *all, struct listing *l)
{
    all->n_names -= l->names->len;
    g_queue_unlink(&all->lru, &l->link);
    g_hash_table_remove(all->by_dir, l);
}

static struct listing *use(struct listings *all, uint64_t dir, uint64_t now_ns)
{
    struct listing *l = g_hash_table_lookup(all->by_dir, &dir);

    if (!l)
        return NULL;
    g_queue_unlink(&all->lru, &l->link);
    g_queue_push_head_link(&all->lru, &l->link);
    l->used_ns = now_ns;
    return l;
}

static struct listing *begin(struct listings *all, uint64_t dir, uint64_t now_ns)
{
    struct listing *l = g_new(struct listing, 1);

    *l = (struct listing){.dir = dir,
                          .link.data = l,
                          .used_ns = now_ns,
                          .names = g_array_new(FALSE, FALSE, sizeof(struct listed_name)),
                          .text = g_string_chunk_new(KIB(1))};
    g_hash_table_add(all->by_dir, l);
    g_queue_push_head_link(&all->lru, &l->link);
    return l;
}

bool listings_expire(struct listings *all, uint64_t now_ns)
{
    const guint before = all->lru.length;

    while (all->lru.tail &&
           ((const struct listing *)all->lru.tail->data)->used_ns + LISTINGS_IDLE_NS <= now_ns)
        drop(all, all->lru.tail->data);
    return all->lru.length < before;
}

/* --- READDIR --- */

/* Returns the name, which has no NUL; NULL at the end. */
static const char *take_dirent(struct dec *d, struct fuse_dirent *ret)
{
    const uint8_t *head = dec_take(d, FUSE_NAME_OFFSET);

    if (!head)
        return NULL;
    memcpy(ret, head, FUSE_NAME_OFFSET);
    return (const char *)dec_take(d, FUSE_DIRENT_ALIGN((size_t)ret->namelen));
}

uint64_t dirents_end(struct bytes dirents)
{
    struct dec d = dec_of(dirents);
    struct fuse_dirent last = {0};

    while (take_dirent(&d, &last))
        continue;
    return last.off;
}

static void append(struct listing *l, struct bytes dirents)
{
    struct dec d = dec_of(dirents);
    struct fuse_dirent entry;

    for (const char *text; (text = take_dirent(&d, &entry));) {
        const struct listed_name listed = {
            .name = g_string_chunk_insert_len(l->text, text, entry.namelen), .ino = entry.ino};
        if (strcmp(listed.name, ".") != 0 && strcmp(listed.name, "..") != 0)
            g_array_append_val(l->names, listed);
    }
}

void listings_add(struct listings *all, uint64_t dir, uint64_t offset, struct bytes dirents,
                  uint64_t now_ns)
{
    if (dirents.n == 0)
        return;
    struct listing *l = use(all, dir, now_ns);
    if (l && (offset == 0 || l->by_name))
        drop(all, TAKE(l));
    if (!l)
        l = begin(all, dir, now_ns);
    all->n_names -= l->names->len;
    append(l, dirents);
    all->n_names += l->names->len;
    while (all->lru.length > LISTINGS_MAX || all->n_names > LISTINGS_NAMES_MAX)
        drop(all, all->lru.tail->data);
}

/* --- lookups --- */

static struct listed_name *name_at(const struct listing *l, guint i)
{
    return &g_array_index(l->names, struct listed_name, i);
}

/* The kernel asks again for the names that did not fit into the program's buffer. */
static void index_names(struct listing *l)
{
    l->by_name = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = l->names->len; i-- > 0;) {
        struct listed_name *listed = name_at(l, i);
        struct listed_name *repeated = g_hash_table_lookup(l->by_name, listed->name);
        if (repeated)
            repeated->was_looked_up = true;
        g_hash_table_insert(l->by_name, (char *)listed->name, listed);
    }
}

bool listings_note_lookup(struct listings *all, uint64_t dir, const char *name, uint64_t now_ns)
{
    struct listing *l = use(all, dir, now_ns);

    if (!l)
        return false;
    if (!l->by_name)
        index_names(l);
    struct listed_name *listed = g_hash_table_lookup(l->by_name, name);
    if (!listed || listed->was_looked_up)
        return false;
    listed->was_looked_up = true;
    l->before_last = l->last;
    l->last = listed;
    return true;
}

/* --- guesses --- */

static int compare_inodes(const void *one, const void *other)
{
    const struct listed_name *const *a = one, *const *b = other;

    return ((*a)->ino > (*b)->ino) - ((*a)->ino < (*b)->ino);
}

static int compare_names(const void *one, const void *other)
{
    const struct listed_name *const *a = one, *const *b = other;

    return strcmp((*a)->name, (*b)->name);
}

static void sort(struct listing *l, enum order o)
{
    const guint n = l->names->len;

    l->sorted[o] = g_new(struct listed_name *, n);
    for (guint i = 0; i < n; i++)
        l->sorted[o][i] = name_at(l, i);
    if (o != AS_LISTED)
        qsort(l->sorted[o], n, sizeof(struct listed_name *),
              o == BY_INODE ? compare_inodes : compare_names);
    for (guint i = 0; i < n; i++)
        l->sorted[o][i]->rank[o] = i;
}

/* How many names the last lookup has skipped. A step back counts as more than any step forward. */
static uint32_t skipped(struct listing *l, enum order o)
{
    if (!l->sorted[o])
        sort(l, o);
    return l->last->rank[o] - (l->before_last ? l->before_last->rank[o] + 1 : 0);
}

static enum order likely_order(struct listing *l)
{
    enum order best = AS_LISTED;

    for (enum order o = best + 1; o < ORDERS && skipped(l, best) > 0; o++)
        if (skipped(l, o) < skipped(l, best))
            best = o;
    return best;
}

unsigned listings_guess(struct listings *all, uint64_t dir, unsigned max, const char **ret)
{
    struct listing *l = g_hash_table_lookup(all->by_dir, &dir);
    unsigned n = 0;

    ASSERT(l && l->last);
    const enum order o = likely_order(l);
    const guint next = l->last->rank[o] + 1, end = MIN(l->names->len, next + SCAN_FACTOR * max);
    for (guint i = next; i < end && n < max; i++)
        if (!l->sorted[o][i]->was_looked_up)
            ret[n++] = l->sorted[o][i]->name;
    return n;
}
