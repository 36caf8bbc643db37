/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/lock_names.h"

#include <fcntl.h>
#include <string.h>
#include "cluster/base/defs.h"
#include "fs/fuse/base/caller.h"
#include "fs/opcodes.h"

#define PRUNE_EVERY 1024 /* additions to `dropped` */

struct key {
    uint64_t dir;
    const char *name;
};

struct entry {
    struct key key; /* first, so that the table is a set; its name is `text` */
    struct lock_name is;
    GList link;
    char text[];
};

static guint key_hash(const void *key)
{
    const struct key *k = key;

    return g_int64_hash(&k->dir) * 31 + g_str_hash(k->name);
}

static gboolean key_equal(const void *a, const void *b)
{
    const struct key *x = a, *y = b;

    return x->dir == y->dir && strcmp(x->name, y->name) == 0;
}

/* --- requests: a key without a name means none --- */

static struct key first_key(const struct fuse_in_header *h)
{
    return (struct key){h->nodeid, request_first_name(h)};
}

static struct key removed_by(const struct fuse_in_header *h)
{
    const bool removes = h->opcode == FUSE_UNLINK || h->opcode == FUSE_RMDIR ||
                         h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2;

    return removes ? first_key(h) : (struct key){0};
}

static struct key made_by(const struct fuse_in_header *h)
{
    const struct fuse_create_in *create = (const void *)(h + 1);
    const struct fuse_rename_in *rename = (const void *)(h + 1); /* a RENAME2 begins so, too */

    switch (h->opcode) {
    case FUSE_MKDIR:
    case FUSE_MKNOD:
    case FUSE_LINK:
    case FUSE_SYMLINK:
        return first_key(h);
    case FUSE_CREATE:
        return create->flags & O_EXCL ? first_key(h) : (struct key){0};
    case FUSE_RENAME:
    case FUSE_RENAME2:
        return (struct key){rename->newdir, strchr(removed_by(h).name, '\0') + 1};
    default:
        return (struct key){0};
    }
}

bool request_makes_name(const struct fuse_in_header *h)
{
    return made_by(h).name != NULL;
}

bool request_removes_name(const struct fuse_in_header *h)
{
    return removed_by(h).name != NULL;
}

guint request_name_hash(const struct fuse_in_header *h)
{
    const struct key key = h->opcode == FUSE_LOOKUP ? first_key(h) : removed_by(h);

    return key_hash(&key);
}

guint request_new_name_hash(const struct fuse_in_header *h)
{
    const struct key key = made_by(h);

    return key_hash(&key);
}

/* --- the table --- */

static void remove_entry(struct lock_names *all, struct entry *e)
{
    g_queue_unlink(&all->by_age, &e->link);
    g_hash_table_remove(all->by_key, e);
}

static gboolean has_ended(void *process, void *made_ns UNUSED, void *ctx UNUSED)
{
    return !caller_exists((pid_t)GPOINTER_TO_UINT(process));
}

/* Names are dropped oldest first, so an existing entry stays. */
static void note_dropped(struct lock_names *all, uint32_t process, uint64_t made_ns)
{
    if (g_hash_table_contains(all->dropped, GUINT_TO_POINTER(process)))
        return;
    if (++all->additions % PRUNE_EVERY == 0)
        (void)g_hash_table_foreach_remove(all->dropped, has_ended, NULL);
    g_hash_table_insert(all->dropped, GUINT_TO_POINTER(process),
                        g_memdup2(&made_ns, sizeof(made_ns)));
}

void lock_names_add(struct lock_names *all, const struct fuse_in_header *h, struct lock_name name)
{
    const struct key key = made_by(h);
    const size_t size = strlen(key.name) + 1;
    struct entry *e = g_hash_table_lookup(all->by_key, &key);

    if (!e && all->by_age.length == LOCK_NAMES_MAX) {
        e = g_queue_peek_head(&all->by_age);
        note_dropped(all, e->is.maker, e->is.made_ns);
        note_dropped(all, e->is.parent, e->is.made_ns);
    }
    if (e)
        remove_entry(all, e);
    e = g_malloc(sizeof(*e) + size);
    *e = (struct entry){.key = {key.dir, e->text}, .is = name, .link.data = e};
    memcpy(e->text, key.name, size);
    g_hash_table_add(all->by_key, e);
    g_queue_push_tail_link(&all->by_age, &e->link);
}

static struct entry *find_removed(const struct lock_names *all, const struct fuse_in_header *h)
{
    const struct key key = removed_by(h);

    return g_hash_table_lookup(all->by_key, &key);
}

void lock_names_remove(struct lock_names *all, const struct fuse_in_header *h, uint64_t began_ns)
{
    struct entry *e = find_removed(all, h);

    if (e && e->is.made_ns <= began_ns)
        remove_entry(all, e);
}

const struct lock_name *lock_names_find(const struct lock_names *all,
                                        const struct fuse_in_header *h)
{
    const struct entry *e = find_removed(all, h);

    return e ? &e->is : NULL;
}

uint64_t lock_names_dropped_ns(const struct lock_names *all, uint32_t process)
{
    const uint64_t *made_ns = g_hash_table_lookup(all->dropped, GUINT_TO_POINTER(process));

    return made_ns ? *made_ns : UINT64_MAX;
}

void lock_names_init(struct lock_names *all)
{
    *all = (struct lock_names){.by_key = g_hash_table_new_full(key_hash, key_equal, g_free, NULL),
                               .dropped = g_hash_table_new_full(NULL, NULL, NULL, g_free)};
}

void lock_names_finish(struct lock_names *all)
{
    g_hash_table_unref(all->by_key);
    g_hash_table_unref(all->dropped);
}
