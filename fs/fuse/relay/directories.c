/* SPDX-License-Identifier: Apache-2.0 */
/*
 * directories.c - answers the LOOKUP and GETATTR of directories, and that they have no ACL.
 *
 * A directory becomes known by the node's reply to such a request. From then on a GUEST_LEASE takes the place of the
 * request, so it costs no further message. It also renews the leases of the directories that were used lately, so one
 * message serves a whole path. Files are left to walk.c, since leases at each lookup would delay the writers of files that
 * are polled.
 */
#include <sys/stat.h>
#include "cluster/base/clock.h"
#include "fs/fuse/relay/cache_impl.h"
#include "fs/schema/schema.h"

#define DIRECTORIES_MAX 1024
#define RECENT_NS       UINT64_C(250000000)
#define PASSES_MAX      15U

/* A node that cannot cache a directory reads more for a GUEST_LEASE than for the request that it replaces. So after
 * each refusal, more requests are passed on as they are. */
struct backoff {
    unsigned passes, next_passes;
};

struct directory {
    uint64_t ino;
    GList link;
    uint64_t used_ns;
    uint64_t uncounted; /* lookups that the kernel holds, and the node has not seen */
    struct lease
        asked; /* what the last request would have got; a refusal is not repeated at once */
    struct backoff lookups, getattrs;

    struct lease lease; /* of the next two */
    struct fuse_attr attr;
    bool has_acl;

    struct lease name_lease; /* of the next two */
    uint64_t parent;         /* 0: no name is known */
    char *name;
    uint64_t naming; /* tells this name from the directory's earlier and later ones */
    bool is_private; /* the node would not show the name to all callers, but did so to this one: */
    uint32_t uid;
};

struct directories {
    GHashTable *by_ino, *by_name; /* sets of struct directory; the first owns them */
    GQueue lru;                   /* the same, most recently used first */
    uint64_t last_naming;
};

/* --- the table --- */

static guint name_hash(const void *directory)
{
    const struct directory *d = directory;

    return g_str_hash(d->name) ^ ino_hash(&d->parent);
}

static gboolean name_equal(const void *one, const void *other)
{
    const struct directory *a = one, *b = other;

    return a->parent == b->parent && strcmp(a->name, b->name) == 0;
}

static void directory_destroy(void *directory)
{
    g_free(((struct directory *)directory)->name);
    g_free(directory);
}

struct directories *directories_create(void)
{
    struct directories *all = g_new0(struct directories, 1);

    all->by_ino = g_hash_table_new_full(ino_hash, g_int64_equal, directory_destroy, NULL);
    all->by_name = g_hash_table_new(name_hash, name_equal);
    return all;
}

void directories_destroy(struct directories *all)
{
    g_hash_table_unref(all->by_name);
    g_hash_table_unref(all->by_ino);
    g_free(all);
}

static struct directory *find(const struct directories *all, uint64_t ino)
{
    return g_hash_table_lookup(all->by_ino, &ino);
}

static struct directory *find_name(const struct directories *all, uint64_t parent, const char *name)
{
    return g_hash_table_lookup(all->by_name,
                               &(struct directory){.parent = parent, .name = (char *)name});
}

static void drop_name(struct directories *all, struct directory *d)
{
    if (!d || !d->parent)
        return;
    g_hash_table_remove(all->by_name, d);
    g_free(TAKE(d->name));
    d->parent = d->naming = 0;
    d->name_lease = (struct lease){0};
}

void directories_drop_name(struct directories *all, uint64_t parent, const char *name)
{
    drop_name(all, find_name(all, parent, name));
}

static void drop(struct directories *all, struct directory *d)
{
    drop_name(all, d);
    g_queue_unlink(&all->lru, &d->link);
    g_hash_table_remove(all->by_ino, d);
}

/* It adds one that is new. */
static struct directory *use(struct directories *all, uint64_t ino)
{
    struct directory *d = find(all, ino);

    if (d) {
        g_queue_unlink(&all->lru, &d->link);
    } else {
        if (all->lru.length == DIRECTORIES_MAX)
            drop(all, g_queue_peek_tail(&all->lru));
        d = g_new0(struct directory, 1);
        d->ino = ino;
        d->link.data = d;
        g_hash_table_add(all->by_ino, d);
    }
    g_queue_push_head_link(&all->lru, &d->link);
    d->used_ns = clock_boot_ns();
    return d;
}

static void set_name(struct directories *all, struct directory *d, uint64_t parent,
                     const char *name)
{
    drop_name(all, d);
    d->parent = parent;
    d->name = g_strdup(name);
    d->naming = ++all->last_naming;
    g_hash_table_add(all->by_name, d);
}

/* The node keeps a directory only while it counts a lookup, so the next one has to reach it. */
uint64_t directories_forget(struct directories *all, uint64_t ino, uint64_t lookups)
{
    struct directory *d = find(all, ino);

    if (!d)
        return lookups;
    const uint64_t uncounted = MIN(lookups, d->uncounted);
    d->uncounted -= uncounted;
    if (lookups > uncounted)
        drop(all, d);
    return lookups - uncounted;
}

/* --- leases --- */

struct lease_request {
    struct enc items;
    unsigned n;
    struct {
        uint64_t ino, naming;
    } asked[GUEST_LEASES_MAX];
};

static void add_item(struct lease_request *q, const struct directory *d)
{
    const struct guest_lease_item item = {.nodeid = d->ino, .parent = d->parent};
    const char *name = d->name ?: "";

    enc_raw(&q->items, &item, sizeof(item));
    enc_raw(&q->items, name, strlen(name) + 1);
    q->asked[q->n].ino = d->ino;
    q->asked[q->n++].naming = d->naming;
}

static void add_renewals(struct lease_request *q, const struct relay_cache *c)
{
    const uint64_t now_ns = clock_boot_ns();

    for (const GList *l = c->directories->lru.head; l && q->n < GUEST_LEASES_MAX; l = l->next) {
        const struct directory *d = l->data;
        if (d->used_ns + RECENT_NS < now_ns)
            break;
        const bool is_due =
            d->asked.epoch != c->epoch || d->asked.until_ns < now_ns + GUEST_LEASE_NS / 2;
        if (is_due && d->ino != q->asked[0].ino)
            add_item(q, d);
    }
}

static void take_lease(struct directory *d, uint64_t naming, const struct guest_lease_out *out,
                       struct lease lease, uint32_t uid)
{
    d->asked = lease;
    if (out->flags & GUEST_LEASED) {
        d->lease = lease;
        d->attr = out->attr;
        d->has_acl = out->flags & GUEST_HAS_ACL;
    }
    if ((out->flags & GUEST_NAME_LEASED) && d->naming == naming) {
        d->name_lease = lease;
        d->is_private = out->flags & GUEST_NAME_PRIVATE;
        d->uid = uid;
    }
}

/* *ret: what the node says of this directory. */
static int ask(struct cache_call *k, const struct directory *first, struct guest_lease_out *ret)
{
    struct lease_request q = {0};
    struct guest_lease_out out[GUEST_LEASES_MAX];
    struct lease lease;

    add_item(&q, first);
    if (cache_wants_leases(k->cache))
        add_renewals(&q, k->cache);
    const int r = cache_ask_for_leases(k, GUEST_DIRECTORY, enc_view(&q.items), q.n, out, &lease);
    enc_finish(&q.items);
    if (r)
        return r;
    for (unsigned i = 0; i < q.n; i++) {
        struct directory *d = find(k->cache->directories, q.asked[i].ino);
        if (d)
            take_lease(d, q.asked[i].naming, &out[i], lease, k->head.uid);
    }
    *ret = out[0];
    return 0;
}

/* --- requests --- */

static bool backoff_passes(struct backoff *b)
{
    if (b->passes == 0)
        return false;
    b->passes--;
    return true;
}

static void backoff_note(struct backoff *b, bool is_leased)
{
    *b = is_leased ? (struct backoff){0}
                   : (struct backoff){b->next_passes, MIN(2 * b->next_passes + 1, PASSES_MAX)};
}

static int pass_lookup(struct cache_call *k, const char *name)
{
    struct directories *all = k->cache->directories;
    struct fuse_entry_out entry = {0};
    const int r = cache_pass(k);
    const struct bytes result = cache_result(k);

    if (result.n == sizeof(entry))
        memcpy(&entry, result.p, sizeof(entry));
    directories_drop_name(all, k->head.nodeid, name);
    if (S_ISDIR(entry.attr.mode))
        set_name(all, use(all, entry.nodeid), k->head.nodeid, name);
    return r;
}

int directories_lookup(struct cache_call *k)
{
    struct relay_cache *c = k->cache;
    const char *name = (const char *)k->arguments;
    struct directory *d = find_name(c->directories, k->head.nodeid, name);

    if (!d)
        return pass_lookup(k, name);
    struct fuse_entry_out entry = {.nodeid = d->ino, .attr = d->attr};
    d = use(c->directories, d->ino);
    if (!lease_holds(c, d->lease) || !lease_holds(c, d->name_lease) ||
        (d->is_private && d->uid != k->head.uid)) {
        if (backoff_passes(&d->lookups))
            return pass_lookup(k, name);
        struct guest_lease_out now;
        const int r = ask(k, d, &now);
        if (r || k->reply)
            return r;
        d = find(c->directories, entry.nodeid);
        if (!d || !(now.flags & GUEST_NAME_FOUND))
            return pass_lookup(k, name);
        backoff_note(&d->lookups, now.flags & GUEST_NAME_LEASED);
        entry.attr = now.attr;
    }
    d->uncounted++;
    memcpy(cache_reply(k, 0, sizeof(entry)), &entry, sizeof(entry));
    return 0;
}

static int pass_getattr(struct cache_call *k)
{
    struct fuse_attr_out out = {0};
    const int r = cache_pass(k);
    const struct bytes result = cache_result(k);
    struct directory *d = find(k->cache->directories, k->head.nodeid);

    if (result.n == sizeof(out))
        memcpy(&out, result.p, sizeof(out));
    if (S_ISDIR(out.attr.mode))
        (void)use(k->cache->directories, k->head.nodeid);
    else if (d)
        drop(k->cache->directories, d);
    return r;
}

int directories_getattr(struct cache_call *k)
{
    struct relay_cache *c = k->cache;

    if (!find(c->directories, k->head.nodeid))
        return pass_getattr(k);
    struct directory *d = use(c->directories, k->head.nodeid);
    struct fuse_attr_out out = {.attr = d->attr};
    if (!lease_holds(c, d->lease)) {
        if (backoff_passes(&d->getattrs))
            return pass_getattr(k);
        struct guest_lease_out now;
        const int r = ask(k, d, &now);
        if (r || k->reply)
            return r;
        if (!(now.flags & GUEST_FOUND))
            return pass_getattr(k);
        d = find(c->directories, k->head.nodeid);
        if (d)
            backoff_note(&d->getattrs, now.flags & GUEST_LEASED);
        out.attr = now.attr;
    }
    memcpy(cache_reply(k, 0, sizeof(out)), &out, sizeof(out));
    return 0;
}

/* The kernel asks this right after a GETATTR, so the lease is fresh if there is any. */
int directories_getxattr(struct cache_call *k)
{
    const struct directory *d = find(k->cache->directories, k->head.nodeid);

    if (!d || d->has_acl || !lease_holds(k->cache, d->lease) || !cache_deny_acl(k))
        return cache_pass(k);
    return 0;
}
