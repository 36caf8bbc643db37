/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Directories and aliases have a `struct node`; a file under its own number needs none.
 *
 * The kernel does not say whether it took an offer. It did if the thread goes on to ask about that node. Until then
 * the node's place is uncertain, and the same call gets no second offer.
 */
#include "fs/fuse/nodes.h"

#include <pthread.h>
#include "cluster/base/clock.h"
#include "fs/fuse/caller.h"
#include "fs/fuse/dentries.h"
#include "fs/fuse/told.h"
#include "fs/ino_hash.h"
#include "fs/schema.h"

#define ALIAS     (UINT64_C(1) << 63) /* no inode number has this bit */
#define THREADS   1024                /* by thread number: the last one at a slot has it */
#define DEPTH_MAX 4096

struct node {
    uint64_t id;
    fs_ino ino;
    uint64_t lookups;
    struct node *next;  /* of the same inode, and older */
    uint64_t parent;    /* the node that has its entry; 0: none does */
    uint64_t placed_ns; /* when it got that entry, if the answer may still be on its way; or 0 */
    uint32_t placer;    /* the thread which that is for */
    bool uncertain;     /* it was offered there, and may still be where it was */
    bool temporary;
    bool dead; /* the kernel takes it for removed, and finds nothing in it any more */
};

struct thread {
    uint32_t pid;
    uint64_t placed;                /* the node that its last answer gave a new entry; or 0 */
    uint64_t offered, offer_parent; /* the node that it was offered and has not used; or 0 */
    uint64_t offer_call;            /* caller_call.id of that */
};

struct nodes {
    struct volume *volume;
    pthread_mutex_t lock;
    GHashTable *by_id;  /* a set of all nodes, which owns them */
    GHashTable *by_ino; /* &ino -> the newest node */
    struct dentries *dentries;
    bool file_names;
    uint64_t serial; /* of aliases */
    struct thread threads[THREADS];
};

struct nodes *nodes_create(struct volume *v)
{
    struct nodes *n = g_new0(struct nodes, 1);

    n->volume = v;
    pthread_mutex_init(&n->lock, NULL);
    n->by_id = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    n->by_ino = g_hash_table_new(ino_hash, g_int64_equal);
    n->dentries = dentries_create();
    n->serial = g_random_int(); /* a file handle may have an alias of an earlier mount */
    return n;
}

void nodes_destroy(struct nodes *n)
{
    if (!n)
        return;
    dentries_destroy(n->dentries);
    g_hash_table_destroy(n->by_ino);
    g_hash_table_destroy(n->by_id);
    pthread_mutex_destroy(&n->lock);
    g_free(n);
}

void nodes_keep_file_names(struct nodes *n)
{
    pthread_mutex_lock(&n->lock);
    n->file_names = true;
    pthread_mutex_unlock(&n->lock);
}

/* --- the table; the lock is held -------------------------------------------------------------- */

static struct node *find(struct nodes *n, uint64_t id)
{
    return g_hash_table_lookup(n->by_id, &id);
}

static struct node *newest(struct nodes *n, fs_ino ino)
{
    return g_hash_table_lookup(n->by_ino, &ino);
}

static struct node *add(struct nodes *n, uint64_t id, fs_ino ino)
{
    struct node *node = g_new(struct node, 1);

    *node = (struct node){.id = id, .ino = ino, .next = newest(n, ino)};
    g_hash_table_add(n->by_id, node);
    g_hash_table_replace(n->by_ino, &node->ino, node);
    return node;
}

static void drop(struct nodes *n, struct node *node)
{
    struct node *first = newest(n, node->ino), **at = &first;

    while (*at != node)
        at = &(*at)->next;
    *at = node->next;
    if (first)
        g_hash_table_replace(n->by_ino, &first->ino, first);
    else
        g_hash_table_remove(n->by_ino, &node->ino);
    dentries_drop(n->dentries, node->id);
    g_hash_table_remove(n->by_id, node);
}

/* An inode's first alias tells its number, so that a file handle outlives it. Further ones have the numbers of mount
 * 0, which makes no inodes. */
static struct node *add_alias(struct nodes *n, fs_ino ino)
{
    uint64_t id = ALIAS | ino;

    while (find(n, id))
        id = ALIAS | n->serial++ % (UINT64_C(1) << INO_COUNTER_BITS);
    return add(n, id, ino);
}

static struct node *add_first(struct nodes *n, fs_ino ino)
{
    return find(n, ino) ? add_alias(n, ino) : add(n, ino, ino);
}

static fs_ino inode_of(struct nodes *n, uint64_t id)
{
    const struct node *node = id & ALIAS ? find(n, id) : NULL;

    return node ? node->ino : id & ~ALIAS;
}

/* The node that processes are most likely in. */
static struct node *preferred(struct nodes *n, fs_ino ino)
{
    struct node *node = newest(n, ino);

    while (node && (node->temporary || node->dead))
        node = node->next;
    return node;
}

static struct thread *thread_of(struct nodes *n, uint32_t pid)
{
    struct thread *t = &n->threads[pid % THREADS];

    if (t->pid != pid)
        *t = (struct thread){.pid = pid};
    return t;
}

/* --- requests --------------------------------------------------------------------------------- */

fs_ino nodes_resolve(struct nodes *n, uint32_t pid, uint64_t id)
{
    struct thread *t = &n->threads[pid % THREADS];

    pthread_mutex_lock(&n->lock);
    struct node *placed = pid && t->pid == pid && t->placed ? find(n, t->placed) : NULL;
    if (placed && placed->placer == pid)
        placed->placed_ns = 0;
    if (t->pid == pid)
        t->placed = 0;
    if (t->pid == pid && t->offered && t->offered == id) {
        struct node *node = find(n, id);
        if (node && node->parent == t->offer_parent)
            node->uncertain = false;
        t->offered = 0;
    }
    fs_ino ino = inode_of(n, id);
    pthread_mutex_unlock(&n->lock);
    return ino;
}

/* --- answers; the lock is held ---------------------------------------------------------------- */

static struct node *place(struct nodes *n, struct node *node, const struct node_entry *e)
{
    dentries_drop(n->dentries, node->id);
    dentries_set(n->dentries, e->parent, e->name, node->id);
    node->parent = e->parent;
    node->placed_ns = clock_mono_ns();
    node->placer = e->pid;
    thread_of(n, e->pid)->placed = node->id;
    return node;
}

/* Whether the kernel may have `dir` below the node. To move the node there gives ELOOP, and no second try. */
static bool may_be_above(struct nodes *n, const struct node *node, uint64_t dir)
{
    const struct node *at = find(n, dir);

    for (unsigned depth = 0; at; at = find(n, at->parent))
        if (at == node || at->uncertain || ++depth == DEPTH_MAX)
            return true;
    return false;
}

static bool may_offer(struct nodes *n, const struct node *node, const struct node_entry *e,
                      const struct caller_call *call)
{
    const struct thread *t = thread_of(n, e->pid);
    /* An answer that is taken late would move the entry back. */
    bool crosses = node->parent != e->parent && node->placed_ns &&
                   clock_mono_ns() < node->placed_ns + TOLD_SLACK_NS;

    return call->kind == CALL_OTHER && !(t->offered && t->offer_call == call->id) && !crosses &&
           !may_be_above(n, node, e->parent);
}

/* If the kernel has another node under the name, it drops that and the answer, and asks again. */
static struct node *offer(struct nodes *n, struct node *node, const struct node_entry *e,
                          const struct caller_call *call, bool asks_again)
{
    struct thread *t = thread_of(n, e->pid);

    t->offered = node->id;
    t->offer_parent = e->parent;
    t->offer_call = asks_again ? 0 : call->id;
    node->uncertain = true;
    return place(n, node, e);
}

/* `there`: the inode's node that has the name already; or NULL. */
static struct node *alias(struct nodes *n, struct node *there, const struct node_entry *e,
                          bool temporary)
{
    struct node *node = there && there->temporary ? there : place(n, add_alias(n, e->ino), e);

    node->temporary = temporary;
    return node;
}

/* call NULL: it is not known yet; then the result is NULL if it matters. */
static struct node *choose(struct nodes *n, const struct node_entry *e,
                           const struct caller_call *call)
{
    uint64_t has_name = dentries_find(n->dentries, e->parent, e->name);
    struct node *there = find(n, has_name), *node = preferred(n, e->ino);

    if (there && there->ino != e->ino)
        there = NULL;
    if (there && !there->temporary && !there->uncertain)
        return there;
    if (!e->apart && !node)
        return place(n, add_first(n, e->ino), e);
    if (!e->apart && !node->uncertain && (node->parent == e->parent || node->parent == 0))
        return place(n, node, e); /* the kernel needs no lock for that */
    if (!call)
        return NULL;
    if (!e->apart && may_offer(n, node, e, call))
        return offer(n, node, e, call, has_name && has_name != node->id);
    return alias(n, there, e,
                 !e->is_dir || call->kind == CALL_RENAMES || call->kind == CALL_CREATES);
}

/* For a file handle. NULL: a file under its own number. */
static struct node *choose_unnamed(struct nodes *n, const struct node_entry *e)
{
    struct node *node = e->parent ? find(n, e->parent) : preferred(n, e->ino);

    if (node || (!e->is_dir && !(e->parent & ALIAS)))
        return node;
    return e->parent ? add(n, e->parent, e->ino) : add_first(n, e->ino);
}

uint64_t nodes_enter(struct nodes *n, const struct node_entry *e, bool *ret_keeps)
{
    struct node *node = NULL;

    pthread_mutex_lock(&n->lock);
    if (!e->name) {
        node = choose_unnamed(n, e);
    } else if (!e->is_dir && !e->apart) {
        dentries_set(n->dentries, e->parent, e->name, n->file_names ? e->ino : 0);
    } else if (!(node = choose(n, e, NULL))) {
        pthread_mutex_unlock(&n->lock);
        struct caller_call call = caller_call((pid_t)e->pid);
        pthread_mutex_lock(&n->lock);
        node = choose(n, e, &call);
    }
    if (node)
        node->lookups++;
    uint64_t id = node ? node->id : e->ino;
    *ret_keeps = id == e->ino && !(node && node->uncertain);
    pthread_mutex_unlock(&n->lock);
    return id;
}

fs_ino nodes_forget(struct nodes *n, uint64_t id, uint64_t lookups)
{
    pthread_mutex_lock(&n->lock);
    fs_ino ino = inode_of(n, id);
    struct node *node = find(n, id);
    if (node && node->lookups > lookups)
        node->lookups -= lookups;
    else if (node)
        drop(n, node);
    /* A lookup takes its reference first, and enters its name under the lock. */
    if (n->volume)
        volume_unref(n->volume, ino, lookups);
    if (n->volume && n->file_names && !volume_is_referenced(n->volume, ino))
        dentries_drop(n->dentries, ino);
    pthread_mutex_unlock(&n->lock);
    return ino;
}

/* --- names ------------------------------------------------------------------------------------ */

void nodes_absent(struct nodes *n, uint64_t parent, const char *name)
{
    pthread_mutex_lock(&n->lock);
    dentries_set(n->dentries, parent, name, 0);
    pthread_mutex_unlock(&n->lock);
}

/* The directory that the kernel has under the name may live on: another mount may have moved it away, and put the one
 * there that was removed. */
static void mark_dead(struct nodes *n, uint64_t id)
{
    struct node *node = find(n, id);

    if (node)
        node->dead = true;
}

void nodes_removed(struct nodes *n, uint64_t parent, const char *name)
{
    pthread_mutex_lock(&n->lock);
    mark_dead(n, dentries_find(n->dentries, parent, name));
    dentries_set(n->dentries, parent, name, 0);
    pthread_mutex_unlock(&n->lock);
}

static void move(struct nodes *n, uint64_t id, uint64_t parent, const char *name)
{
    struct node *node = find(n, id);

    dentries_set(n->dentries, parent, name, id);
    if (node)
        node->parent = parent;
}

/* The kernel moves the entries that it has, whatever the names led to in the cluster. */
void nodes_renamed(struct nodes *n, uint64_t parent, const char *name, uint64_t new_parent,
                   const char *new_name, bool exchange)
{
    pthread_mutex_lock(&n->lock);
    uint64_t moved = dentries_find(n->dentries, parent, name);
    uint64_t target = dentries_find(n->dentries, new_parent, new_name);
    if (!exchange)
        mark_dead(n, target);
    move(n, exchange ? target : 0, parent, name);
    move(n, moved, new_parent, new_name);
    pthread_mutex_unlock(&n->lock);
}

void nodes_drop_names(struct nodes *n, fs_ino ino)
{
    pthread_mutex_lock(&n->lock);
    dentries_drop(n->dentries, ino);
    pthread_mutex_unlock(&n->lock);
}

static void tell_names(struct nodes *n, uint64_t id, node_name_fn *each, void *arg)
{
    each(arg, id, 0, NULL);
    for (const struct dentry *e = dentries_of(n->dentries, id); e; e = e->next)
        each(arg, id, e->parent, e->name);
}

void nodes_names(struct nodes *n, fs_ino ino, node_name_fn *each, void *arg)
{
    pthread_mutex_lock(&n->lock);
    tell_names(n, ino, each, arg);
    for (const struct node *node = newest(n, ino); node; node = node->next)
        if (node->id != ino)
            tell_names(n, node->id, each, arg);
    pthread_mutex_unlock(&n->lock);
}
