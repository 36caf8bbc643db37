/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_ids.c - the kernel's node IDs, and aliases for directories that another mount has moved.
 *
 * A node ID is the inode number, unless the kernel would reject that. It has one dentry for each directory
 * node. When it finds the directory under another parent, it moves the dentry there, but only tries the
 * locks for that. If a rename between directories is in progress (the caller's own included), or a change in
 * the old parent, the call fails with ESTALE. Most system calls are then retried once.
 *
 * So a moved directory is *offered* under its ID once to each call that is known to be retried. All others
 * get an *alias*: a new ID for the same inode, which to the kernel is a new directory. stat(2) shows no
 * difference. Processes inside the old node stay there, so their getcwd(3) and ".." give the old place. An
 * alias for a call that only works on names is temporary: the next other call is offered the old node again.
 *
 * Directories and aliases have a `struct id_node`; a file under its own number needs none.
 *
 * The kernel does not report whether it accepted an offer. It did if the thread's next request is about that
 * node. Until then the node's place is uncertain, and the same call gets no second offer.
 *
 * Nor does it say whether a LOOKUP creates a dentry or revalidates one. A revalidation that finds another
 * node drops the reply and the dentry, and asks again. It holds no lock, so it can race with a rename or
 * removal of that dentry. One that finds the same node moves nothing, even if the dentry has gone to another
 * parent since the kernel found it. So when a directory returns to a parent, only an offer to a LOOKUP that
 * began after that shows where the kernel has it.
 */
#include "fs/fuse/kcache/kcache_impl.h"

#include <pthread.h>
#include "cluster/activity/path.h"
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/kcache/node_names.h"
#include "fs/schema/schema.h"

#define ALIAS     (UINT64_C(1) << 63) /* no inode number has this bit */
#define THREADS   1024                /* slots by thread ID; the latest thread wins */
#define DEPTH_MAX 4096
/* A thread that is still running this long after a reply has applied it. */
#define ANSWER_NS UINT64_C(10000000000)

/* The reply for a name. The kernel has applied it by the thread's next request at the latest. */
struct answer {
    uint64_t parent;    /* 0: there is none */
    uint64_t node;      /* 0: a file, or nothing */
    uint64_t displaced; /* the other node that had the name; or 0 */
    uint64_t ns;
};

/* Not in base/threads.h, whose users copy one slot at a time under another lock. These slots must change atomically
 * with the nodes, a request may scan and change those of other threads, and thread 0 needs one too. */
struct thread {
    uint32_t pid;
    struct answer last;
    uint64_t answered_ns; /* of `last`, and kept after it: the thread's next LOOKUP began later */
    uint64_t probe;   /* the alias that it got to displace another node and has not used; or 0 */
    uint64_t offered; /* the node that it was offered and has not used; or 0 */
    uint32_t offer_moves; /* node.moves then; 0: its use will not show where the node is */
    uint64_t offer_call;  /* caller_call.id of that */
};

struct node_ids {
    struct volume *volume;
    struct saved *saved; /* or NULL */
    pthread_mutex_t lock;
    GHashTable *by_id;  /* a set of all nodes, which owns them */
    GHashTable *by_ino; /* &ino -> the newest node */
    struct node_names *dentries;
    bool file_names;
    uint64_t serial;       /* of aliases */
    uint64_t displaced_ns; /* when an answer last displaced a node */
    struct thread threads[THREADS];
};

struct node_ids *node_ids_create(struct volume *v)
{
    struct node_ids *n = g_new0(struct node_ids, 1);

    n->volume = v;
    pthread_mutex_init(&n->lock, NULL);
    n->by_id = g_hash_table_new_full(ino_hash, g_int64_equal, saved_remove, NULL);
    n->by_ino = g_hash_table_new(ino_hash, g_int64_equal);
    n->dentries = node_names_create();
    n->serial = g_random_int(); /* a file handle may have an alias of an earlier mount */
    return n;
}

void node_ids_destroy(struct node_ids *n)
{
    if (!n)
        return;
    node_names_destroy(n->dentries);
    g_hash_table_destroy(n->by_ino);
    g_hash_table_destroy(n->by_id);
    pthread_mutex_destroy(&n->lock);
    g_free(n);
}

void node_ids_keep_file_names(struct node_ids *n)
{
    pthread_mutex_lock(&n->lock);
    n->file_names = true;
    pthread_mutex_unlock(&n->lock);
}

/* --- the table; the lock is held -------------------------------------------------------------- */

static struct id_node *find(struct node_ids *n, uint64_t id)
{
    return g_hash_table_lookup(n->by_id, &id);
}

static struct id_node *newest(struct node_ids *n, fs_ino ino)
{
    return g_hash_table_lookup(n->by_ino, &ino);
}

static struct id_node *insert(struct node_ids *n, struct id_node *node)
{
    node->next = newest(n, node->ino);
    g_hash_table_add(n->by_id, node);
    g_hash_table_replace(n->by_ino, &node->ino, node);
    return node;
}

static struct id_node *add(struct node_ids *n, uint64_t id, fs_ino ino)
{
    const struct id_node *older = newest(n, ino);
    const struct id_node node = {.id = id, .ino = ino, .rank = older ? older->rank + 1 : 0};

    return insert(n, saved_add(n->saved, SAVED_NODE, &node, sizeof(node)));
}

static int by_rank(const void *a, const void *b)
{
    const struct id_node *x = *(struct id_node *const *)a, *y = *(struct id_node *const *)b;

    return (x->rank > y->rank) - (x->rank < y->rank);
}

void node_ids_restore(struct node_ids *n, struct saved *saved)
{
    g_autoptr(GPtrArray) nodes = saved_inherit(saved, SAVED_NODE);

    n->saved = saved;
    g_ptr_array_sort(nodes, by_rank);
    for (guint i = 0; i < nodes->len; i++)
        (void)insert(n, nodes->pdata[i]);
    node_names_restore(n->dentries, saved);
}

static void drop(struct node_ids *n, struct id_node *node)
{
    struct id_node *first = newest(n, node->ino), **at = &first;

    while (*at != node)
        at = &(*at)->next;
    *at = node->next;
    if (first)
        g_hash_table_replace(n->by_ino, &first->ino, first);
    else
        g_hash_table_remove(n->by_ino, &node->ino);
    node_names_drop(n->dentries, node->id);
    g_hash_table_remove(n->by_id, node);
}

/* An inode's first alias contains its number, so that a file handle outlives it. Further ones have the numbers of mount
 * 0, which creates no inodes. */
static struct id_node *add_alias(struct node_ids *n, fs_ino ino)
{
    uint64_t id = ALIAS | ino;

    while (find(n, id))
        id = ALIAS | n->serial++ % (UINT64_C(1) << INO_COUNTER_BITS);
    return add(n, id, ino);
}

static struct id_node *add_first(struct node_ids *n, fs_ino ino)
{
    return find(n, ino) ? add_alias(n, ino) : add(n, ino, ino);
}

static fs_ino inode_of(struct node_ids *n, uint64_t id)
{
    const struct id_node *node = id & ALIAS ? find(n, id) : NULL;

    return node ? node->ino : id & ~ALIAS;
}

/* The node that processes are most likely in. */
static struct id_node *preferred(struct node_ids *n, fs_ino ino)
{
    struct id_node *node = newest(n, ino);

    while (node && (node->temporary || node->dead))
        node = node->next;
    return node;
}

static struct thread *thread_of(struct node_ids *n, uint32_t pid)
{
    struct thread *t = &n->threads[pid % THREADS];

    if (t->pid != pid)
        *t = (struct thread){.pid = pid};
    return t;
}

/* --- requests --------------------------------------------------------------------------------- */

/* The thread asks about this node, so the kernel has applied the reply that gave it. */
static void note_use(struct node_ids *n, struct thread *t, uint64_t id)
{
    struct id_node *node = id == t->offered || id == t->probe ? find(n, id) : NULL;

    if (node && id == t->offered && node->moves == t->offer_moves)
        node->uncertain = false;
    if (node && id == t->probe)
        node->temporary = false;
    if (id == t->offered)
        t->offered = 0;
    if (id == t->probe)
        t->probe = 0;
}

fs_ino node_ids_resolve(struct node_ids *n, uint32_t pid, uint64_t id)
{
    struct thread *t = &n->threads[pid % THREADS];

    pthread_mutex_lock(&n->lock);
    if (t->pid == pid) {
        t->last = (struct answer){0};
        note_use(n, t, id);
    }
    fs_ino ino = inode_of(n, id);
    pthread_mutex_unlock(&n->lock);
    return ino;
}

/* --- answers; the lock is held ---------------------------------------------------------------- */

static void note_answer(struct node_ids *n, uint32_t pid, uint64_t parent, uint64_t node,
                        uint64_t had)
{
    const struct answer a = {
        .parent = parent,
        .node = node,
        .displaced = had != node && find(n, had) ? had : 0,
        .ns = clock_mono_ns(),
    };
    struct thread *t = thread_of(n, pid);

    t->last = a;
    t->answered_ns = a.ns;
    if (a.displaced)
        n->displaced_ns = a.ns;
}

/* Whether the kernel may still work on the thread's last answer. This reads /proc under the lock, but it is asked only
 * when a directory has moved. */
static bool is_in_flight(struct thread *t)
{
    if (clock_mono_ns() < t->last.ns + ANSWER_NS && caller_may_await_answer((pid_t)t->pid))
        return true;
    t->last = (struct answer){0};
    return false;
}

static void set_parent(struct id_node *node, uint64_t parent)
{
    if (node->parent != parent && ++node->moves > 2) /* its first parent counts as one */
        node->moved_ns = clock_mono_ns();
    node->parent = parent;
}

static struct id_node *place(struct node_ids *n, struct id_node *node, const struct node_entry *e)
{
    node_names_drop(n->dentries, node->id);
    node_names_set(n->dentries, e->parent, e->name, node->id);
    set_parent(node, e->parent);
    return node;
}

/* Whether a reply with the node under another parent may be in flight: it would move the dentry back. */
static bool crosses_answer(struct node_ids *n, const struct id_node *node, uint64_t parent)
{
    for (unsigned i = 0; i < THREADS; i++) {
        struct thread *t = &n->threads[i];
        if (t->last.node == node->id && t->last.parent != parent && is_in_flight(t))
            return true;
    }
    return false;
}

/* Whether the kernel may have `dir` below the node. To move the node there gives ELOOP, and no second try. */
static bool may_be_above(struct node_ids *n, const struct id_node *node, uint64_t dir)
{
    const struct id_node *at = find(n, dir);

    for (unsigned depth = 0; at; at = find(n, at->parent))
        if (at == node || at->uncertain || ++depth == DEPTH_MAX)
            return true;
    return false;
}

static bool may_offer(struct node_ids *n, const struct id_node *node, const struct node_entry *e,
                      const struct caller_call *call)
{
    const struct thread *t = thread_of(n, e->pid);

    return call->kind == CALL_OTHER && !(t->offered && t->offer_call == call->id) &&
           !may_be_above(n, node, e->parent) && !crosses_answer(n, node, e->parent);
}

static struct id_node *offer(struct node_ids *n, struct id_node *node, const struct node_entry *e,
                             const struct caller_call *call)
{
    struct thread *t = thread_of(n, e->pid);

    place(n, node, e)->uncertain = true;
    t->probe = 0;
    t->offered = node->id;
    bool began_later =
        t->answered_ns >= node->moved_ns || clock_mono_ns() >= node->moved_ns + ANSWER_NS;
    t->offer_moves = began_later ? node->moves : 0;
    t->offer_call = call->id;
    return node;
}

/* A call has one offer, which a revalidation would waste. So a name that another node has gets a new alias first. If
 * the kernel drops that and asks again, it gets the offer. */
static struct id_node *probe(struct node_ids *n, const struct node_entry *e)
{
    struct id_node *node = place(n, add_alias(n, e->ino), e);

    node->temporary = true;
    thread_of(n, e->pid)->probe = node->id;
    return node;
}

/* `there`: the inode's node that has the name already; or NULL. */
static struct id_node *alias(struct node_ids *n, struct id_node *there, const struct node_entry *e,
                             bool temporary)
{
    struct id_node *node = there && there->temporary ? there : place(n, add_alias(n, e->ino), e);

    node->temporary = temporary;
    return node;
}

/* call NULL: it is not known yet; then the result is NULL if it matters. */
static struct id_node *choose(struct node_ids *n, const struct node_entry *e,
                              const struct caller_call *call)
{
    uint64_t has_name = node_names_find(n->dentries, e->parent, e->name);
    struct id_node *there = find(n, has_name), *node = preferred(n, e->ino);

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
    if (!e->apart && may_offer(n, node, e, call)) {
        bool displaces =
            has_name && has_name != node->id && has_name != thread_of(n, e->pid)->probe;
        return displaces ? probe(n, e) : offer(n, node, e, call);
    }
    return alias(n, there, e,
                 !e->is_dir || call->kind == CALL_RENAMES || call->kind == CALL_CREATES);
}

/* For a file handle. NULL: a file under its own number. */
static struct id_node *choose_unnamed(struct node_ids *n, const struct node_entry *e)
{
    struct id_node *node = e->parent ? find(n, e->parent) : preferred(n, e->ino);

    if (node || (!e->is_dir && !(e->parent & ALIAS)))
        return node;
    return e->parent ? add(n, e->parent, e->ino) : add_first(n, e->ino);
}

uint64_t node_ids_enter(struct node_ids *n, const struct node_entry *e, bool *ret_cacheable)
{
    struct id_node *node = NULL;

    pthread_mutex_lock(&n->lock);
    uint64_t had = e->name ? node_names_find(n->dentries, e->parent, e->name) : 0;
    if (!e->name) {
        node = choose_unnamed(n, e);
    } else if (!e->is_dir && !e->apart) {
        node_names_set(n->dentries, e->parent, e->name, n->file_names ? e->ino : 0);
    } else if (!(node = choose(n, e, NULL))) {
        pthread_mutex_unlock(&n->lock);
        struct caller_call call = caller_call((pid_t)e->pid);
        pthread_mutex_lock(&n->lock);
        had = node_names_find(n->dentries, e->parent, e->name);
        node = choose(n, e, &call);
    }
    if (e->name)
        note_answer(n, e->pid, e->parent, node ? node->id : 0, had);
    if (node)
        node->lookups++;
    uint64_t id = node ? node->id : e->ino;
    *ret_cacheable = id == e->ino && !(node && node->uncertain);
    pthread_mutex_unlock(&n->lock);
    return id;
}

fs_ino node_ids_forget(struct node_ids *n, uint64_t id, uint64_t lookups)
{
    pthread_mutex_lock(&n->lock);
    fs_ino ino = inode_of(n, id);
    struct id_node *node = find(n, id);
    if (node && node->lookups > lookups)
        node->lookups -= lookups;
    else if (node)
        drop(n, node);
    /* A lookup takes its reference first, and enters its name under the lock. */
    if (n->volume)
        volume_unref(n->volume, ino, lookups);
    if (n->volume && n->file_names && !volume_is_referenced(n->volume, ino))
        node_names_drop(n->dentries, ino);
    pthread_mutex_unlock(&n->lock);
    return ino;
}

/* --- names ------------------------------------------------------------------------------------ */

void node_ids_absent(struct node_ids *n, uint32_t pid, uint64_t parent, const char *name)
{
    pthread_mutex_lock(&n->lock);
    note_answer(n, pid, parent, 0, node_names_find(n->dentries, parent, name));
    node_names_set(n->dentries, parent, name, 0);
    pthread_mutex_unlock(&n->lock);
}

/* The directory that the kernel has under the name may live on: another mount may have moved it away, and put the one
 * there that was removed. */
static void mark_dead(struct node_ids *n, uint64_t id)
{
    struct id_node *node = find(n, id);

    if (node)
        node->dead = true;
}

static void mark_uncertain(struct node_ids *n, uint64_t id)
{
    struct id_node *node = find(n, id);

    if (node) {
        node->uncertain = true;
        node->moves++;
    }
}

/* The kernel has locked `parent` to rename or remove an entry. A thread whose revalidation has displaced a node there
 * waits for that lock before it asks again, so the entry may be either node. */
static void doubt_displaced(struct node_ids *n, uint64_t parent, bool removes)
{
    if (clock_mono_ns() >= n->displaced_ns + ANSWER_NS)
        return;
    for (unsigned i = 0; i < THREADS; i++) {
        struct answer *a = &n->threads[i].last;
        if (!a->displaced || a->parent != parent || !is_in_flight(&n->threads[i]))
            continue;
        mark_uncertain(n, a->node);
        mark_uncertain(n, a->displaced);
        if (removes)
            mark_dead(n, a->displaced);
    }
}

void node_ids_removed(struct node_ids *n, uint64_t parent, const char *name)
{
    pthread_mutex_lock(&n->lock);
    doubt_displaced(n, parent, true);
    mark_dead(n, node_names_find(n->dentries, parent, name));
    node_names_set(n->dentries, parent, name, 0);
    pthread_mutex_unlock(&n->lock);
}

static void move(struct node_ids *n, uint64_t id, uint64_t parent, const char *name)
{
    struct id_node *node = find(n, id);

    node_names_set(n->dentries, parent, name, id);
    if (node)
        set_parent(node, parent);
}

/* The kernel moves the entries that it has, whatever the names led to in the cluster. */
void node_ids_renamed(struct node_ids *n, uint64_t parent, const char *name, uint64_t new_parent,
                      const char *new_name, bool exchange)
{
    pthread_mutex_lock(&n->lock);
    doubt_displaced(n, new_parent, !exchange);
    doubt_displaced(n, parent, false);
    uint64_t moved = node_names_find(n->dentries, parent, name);
    uint64_t target = node_names_find(n->dentries, new_parent, new_name);
    if (!exchange)
        mark_dead(n, target);
    move(n, exchange ? target : 0, parent, name);
    move(n, moved, new_parent, new_name);
    pthread_mutex_unlock(&n->lock);
}

void node_ids_drop_names(struct node_ids *n, fs_ino ino)
{
    pthread_mutex_lock(&n->lock);
    node_names_drop(n->dentries, ino);
    pthread_mutex_unlock(&n->lock);
}

bool node_ids_prepend_path(struct node_ids *n, uint64_t id, struct path_builder *b)
{
    pthread_mutex_lock(&n->lock);
    while (id != FS_ROOT) {
        const struct node_name *e = node_names_of(n->dentries, id);
        if (!e || !path_builder_prepend(b, e->name))
            break;
        id = e->parent;
    }
    pthread_mutex_unlock(&n->lock);
    return id == FS_ROOT;
}

static void visit_names(struct node_ids *n, uint64_t id, node_name_fn *each, void *arg)
{
    each(arg, id, 0, NULL);
    for (const struct node_name *e = node_names_of(n->dentries, id); e; e = e->next)
        each(arg, id, e->parent, e->name);
}

void node_ids_names(struct node_ids *n, fs_ino ino, node_name_fn *each, void *arg)
{
    pthread_mutex_lock(&n->lock);
    visit_names(n, ino, each, arg);
    for (const struct id_node *node = newest(n, ino); node; node = node->next)
        if (node->id != ino)
            visit_names(n, node->id, each, arg);
    pthread_mutex_unlock(&n->lock);
}
