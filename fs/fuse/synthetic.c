/* SPDX-License-Identifier: Apache-2.0 */
/*
 * synthetic.c - inodes of synthetic files.
 *
 * Each open file has a snapshot of its own, but the kernel has one size and one page cache per inode, and
 * sendfile, splice and copy_file_range go by these even with direct_io. So every LOOKUP of a synthetic
 * file gives a new inode, which the kernel takes for a replaced file. As names are not cached, every
 * open(2) has an inode to itself, with the size of its snapshot. Programs see one st_ino for all of them.
 * Only a bind mount or /proc/PID/fd leads to an inode twice; it then has the size of the newest snapshot.
 *
 * The numbers are those of mount 0 (schema: the root's mount).
 */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include "fs/fuse/daemon.h"
#include "fs/schema/schema.h"
#include "fs/saved/records.h"
#include "cluster/base/clock.h"

#define UNUSED_NAMES_MAX 4096

/* What stays the same from one lookup to the next. */
struct synth_name {
    const struct synth_overlay *overlay; /* this, dir and node.id are the key */
    fs_ino dir;
    struct synth_node node;
    fs_ino st_ino;
    uint64_t size; /* when last asked for, and since when it is so */
    uint64_t since_ns;
    unsigned inodes;
    fuse_ino_t newest; /* of these; 0: that one is forgotten */
    GList unused;      /* its link in synth_table.unused, while it has no inode */
};

/* An inode of the kernel. */
struct synth_inode {
    fuse_ino_t ino;
    struct synth_name *name;
    struct saved_synth_inode *record;
    unsigned readers;      /* handles that are open for reading; with any, the next two count */
    uint64_t size;         /* or SYNTH_PENDING */
    uint64_t mtime_ns; /* fixed, or the kernel would invalidate the pages */
};

struct synth_handle {
    struct synth_table *table;
    const struct synth_ops *ops;
    struct synth_file *_Atomic file;       /* NULL: inherited, and not needed so far */
    struct saved_synth_text *_Atomic text; /* of a reader; NULL: it is pending */
    uint64_t number;
    fuse_ino_t ino;
    int flags;
    bool reads;
};

struct synth_table {
    pthread_mutex_t lock;
    GHashTable *inodes; /* &ino -> struct synth_inode */
    GHashTable *names;  /* a set of struct synth_name */
    /* The kernel forgets one inode of a name before it looks up the next. Oldest first. */
    GQueue unused;
    const struct daemon *d;
    struct saved_synth *numbers;
    GHashTable *inherited; /* a set of struct saved_synth_text */
};

static guint name_hash(gconstpointer p)
{
    const struct synth_name *n = p;
    uint64_t mixed = (n->dir * UINT64_C(0x9e3779b97f4a7c15)) ^ n->node.id;

    return (guint)(mixed ^ (mixed >> 32));
}

static gboolean name_equal(gconstpointer a, gconstpointer b)
{
    const struct synth_name *x = a, *y = b;

    return x->dir == y->dir && x->node.id == y->node.id && x->overlay == y->overlay;
}

bool synth_is(fuse_ino_t ino)
{
    return ino != FS_ROOT && ((ino >> INO_COUNTER_BITS) & (INO_MOUNTS - 1)) == 0;
}

/* --- names and inodes --- */

static uint64_t next_number(uint64_t *last)
{
    return *last = *last + 1 < INO_COUNTERS ? *last + 1 : FS_ROOT + 1;
}

/* Copies both. False: the kernel has forgotten it. */
static bool find_inode(struct synth_table *t, fuse_ino_t ino, struct synth_inode *ret,
                       struct synth_name *ret_name)
{
    pthread_mutex_lock(&t->lock);
    const struct synth_inode *s = g_hash_table_lookup(t->inodes, &ino);
    if (s) {
        *ret = *s;
        *ret_name = *s->name;
    }
    pthread_mutex_unlock(&t->lock);
    return s != NULL;
}

/* The overlays that may have names in a directory, and what they call it: all for a real one. */
static unsigned overlays_in(struct daemon *d, fs_ino *dir, const struct synth_overlay **ret)
{
    struct synth_inode s;
    struct synth_name name;

    *ret = d->overlays;
    if (!synth_is(*dir))
        return d->n_overlays;
    if (!find_inode(d->synthetic, *dir, &s, &name))
        return 0;
    *dir = name.node.id;
    *ret = name.overlay;
    return 1;
}

/* Fills in the key and the node. */
static int ask_overlays(struct daemon *d, fs_ino dir, const char *name, struct synth_name *ret)
{
    const struct synth_overlay *o;
    struct synth_node node;
    unsigned n = overlays_in(d, &dir, &o);

    for (unsigned i = 0; i < n; i++) {
        int r = o[i].ops->lookup(o[i].ctx, dir, name, &node);
        if (r == 0)
            *ret = (struct synth_name){.overlay = &o[i], .dir = dir, .node = node};
        if (r != -ENOENT)
            return r;
    }
    return -ENOENT;
}

bool synth_exists(struct daemon *d, fs_ino dir, const char *name)
{
    struct synth_name found;

    return ask_overlays(d, dir, name, &found) == 0;
}

/* With the lock held, as the next two. The caller gives it an inode if it has none. */
static struct synth_name *use_name(struct synth_table *t, const struct synth_name *found)
{
    struct synth_name *n = g_hash_table_lookup(t->names, found);

    if (!n) {
        n = g_memdup2(found, sizeof(*found));
        n->st_ino = next_number(&t->numbers->last_st_ino);
        n->unused.data = n;
        n->since_ns = clock_wall_ns();
        g_hash_table_add(t->names, n);
    } else if (!n->inodes) {
        g_queue_unlink(&t->unused, &n->unused);
    }
    n->node = found->node;
    return n;
}

static struct synth_inode *insert_inode(struct synth_table *t, struct synth_name *n,
                                        struct saved_synth_inode *record)
{
    struct synth_inode *s = g_new(struct synth_inode, 1);

    *s = (struct synth_inode){.ino = record->ino, .name = n, .record = record};
    n->inodes++;
    n->newest = s->ino;
    g_hash_table_replace(t->inodes, &s->ino, s);
    return s;
}

static struct synth_inode *add_inode(struct synth_table *t, struct synth_name *n)
{
    struct saved_synth_inode r = {.st_ino = n->st_ino,
                                  .dir = n->dir,
                                  .id = n->node.id,
                                  .birth_ns = n->node.birth_ns,
                                  .overlay = (uint32_t)(n->overlay - t->d->overlays),
                                  .mode = n->node.mode,
                                  .uid = n->node.uid,
                                  .gid = n->node.gid,
                                  .slow = n->node.slow};

    do
        r.ino = next_number(&t->numbers->last_ino);
    while (g_hash_table_contains(t->inodes, &r.ino));
    return insert_inode(t, n, saved_add(t->d->saved, SAVED_SYNTH_INODE, &r, sizeof(r)));
}

static void remove_inode(struct synth_table *t, struct synth_inode *s)
{
    struct synth_name *n = s->name;

    if (n->newest == s->ino)
        n->newest = 0;
    g_hash_table_remove(t->inodes, &s->ino);
    if (--n->inodes == 0)
        g_queue_push_tail_link(&t->unused, &n->unused);
    if (t->unused.length > UNUSED_NAMES_MAX)
        g_hash_table_remove(t->names, g_queue_pop_head_link(&t->unused)->data);
}

static struct fuse_attr attr_of(const struct synth_name *n, uint64_t size, uint64_t mtime_ns)
{
    struct fuse_attr attr = fuse_attr_of(&(struct volume_attr){
        .ino = n->st_ino,
        .mode = n->node.mode,
        .nlink = 1,
        .uid = n->node.uid,
        .gid = n->node.gid,
        .size = size,
        .blocks = (size + 511) / 512, /* or it looks sparse */
        .atime_ns = mtime_ns,
        .mtime_ns = mtime_ns,
        .ctime_ns = mtime_ns});

    attr.blksize = 4096;
    return attr;
}

/* The attributes are not cached, so stat(2) asks again, and the last known size will do here. */
void synth_enter(struct daemon *d, const struct synth_overlay *overlay, fs_ino dir,
                 const struct synth_node *node, struct fuse_entry_out *ret)
{
    struct synth_table *t = d->synthetic;
    const struct synth_name found = {.overlay = overlay, .dir = dir, .node = *node};

    pthread_mutex_lock(&t->lock);
    struct synth_name *n = use_name(t, &found);
    struct synth_inode *s = S_ISDIR(n->node.mode) && n->newest
                                ? g_hash_table_lookup(t->inodes, &n->newest)
                                : add_inode(t, n);
    s->record->lookups++;
    *ret = (struct fuse_entry_out){.nodeid = s->ino, .attr = attr_of(n, n->size, n->since_ns)};
    pthread_mutex_unlock(&t->lock);
}

int synth_lookup(struct daemon *d, fs_ino dir, const char *name, struct fuse_entry_out *ret)
{
    struct synth_name found;
    int r = ask_overlays(d, dir, name, &found);

    if (r == 0)
        synth_enter(d, found.overlay, found.dir, &found.node, ret);
    return r;
}

void synth_forget(struct daemon *d, fuse_ino_t ino, uint64_t n)
{
    struct synth_table *t = d->synthetic;

    pthread_mutex_lock(&t->lock);
    struct synth_inode *s = g_hash_table_lookup(t->inodes, &ino);
    if (s) {
        s->record->lookups -= MIN(n, s->record->lookups);
        if (s->record->lookups == 0)
            remove_inode(t, s);
    }
    pthread_mutex_unlock(&t->lock);
}

/* --- attributes --- */

/* An overlay may check the caller's access to other files. */
static void identify_opener(struct request *r)
{
    request_identify(r);
    if (!r->groups)
        request_groups(r);
}

/* The size that this caller would find: of a snapshot taken now. */
static uint64_t size_now(const struct synth_name *n, const struct volume_caller *who)
{
    const struct synth_overlay *o = n->overlay;
    struct synth_file *f;

    if (!S_ISREG(n->node.mode) || n->node.slow ||
        o->ops->open(o->ctx, n->dir, n->node.id, O_RDONLY, who, &f) < 0)
        return 0;
    uint64_t size = o->ops->size(f);
    o->ops->release(f);
    return size == SYNTH_PENDING ? 0 : size;
}

/* Nobody knows when the contents changed. They count as changed when they have another size, not
 * whenever somebody asks, or tar says of each file that it changed while it was read. */
static void note_size(struct synth_name *n, uint64_t size)
{
    if (n->size != size)
        n->since_ns = clock_wall_ns();
    n->size = size;
}

int synth_getattr(struct request *r, fuse_ino_t ino, struct fuse_attr *ret)
{
    struct synth_table *t = r->d->synthetic;
    struct synth_inode before;
    struct synth_name name;

    if (!find_inode(t, ino, &before, &name))
        return -ESTALE;
    identify_opener(r);
    uint64_t size = before.readers ? name.size : size_now(&name, &r->who);
    pthread_mutex_lock(&t->lock);
    struct synth_inode *s = g_hash_table_lookup(t->inodes, &ino);
    bool pending = s && s->readers && s->size == SYNTH_PENDING;
    if (s && s->readers) {
        *ret = attr_of(s->name, pending ? 0 : s->size, s->mtime_ns);
        s->record->discards += pending;
    } else if (s) {
        note_size(s->name, size);
        *ret = attr_of(s->name, size, s->name->since_ns);
    }
    pthread_mutex_unlock(&t->lock);
    /* The program gets 0, for some would copy a larger size without end. The kernel must keep the size
     * that lets sendfile read: it discards an answer that an invalidation has overtaken. */
    if (pending)
        (void)notify_inval_attr(fuse_session_fd(r->d->session), ino);
    channel_set_birth(name.node.birth_ns);
    return s ? 0 : -ESTALE;
}

/* --- open files --- */

/* True: another reader is waiting for the same contents, perhaps with the page locked. */
static bool add_reader(struct synth_table *t, fuse_ino_t ino, uint64_t size)
{
    pthread_mutex_lock(&t->lock);
    struct synth_inode *s = g_hash_table_lookup(t->inodes, &ino);
    bool joins = s && s->readers && size == SYNTH_PENDING;
    if (s) {
        s->readers++;
        s->size = size;
        s->mtime_ns = s->record->mtime_ns = s->name->since_ns;
    }
    pthread_mutex_unlock(&t->lock);
    return joins;
}

/*
 * The kernel's size is raised to that of the snapshot; a short read corrects one that is too large.
 *
 * For pending contents it becomes their limit. That leaves an empty page, which is kept: the kernel fills
 * a page that it finds by a READ that signals interrupt, and a missing one by read-ahead, which they do not.
 */
int synth_open(struct request *r, fuse_ino_t ino, struct fuse_file_info *fi,
               struct synth_handle **ret)
{
    struct synth_handle h = {
        .table = r->d->synthetic, .ino = ino, .reads = (fi->flags & O_ACCMODE) == O_RDONLY};
    struct synth_inode s;
    struct synth_name name;

    if (!find_inode(h.table, ino, &s, &name))
        return -ESTALE;
    h.ops = name.overlay->ops;
    identify_opener(r);
    struct synth_file *file;
    int err = h.ops->open(name.overlay->ctx, name.dir, name.node.id, fi->flags, &r->who, &file);
    if (err < 0)
        return err;
    h.file = file;
    uint64_t size = h.ops->size(h.file);
    if (h.reads && !add_reader(h.table, ino, size))
        notify_grow(fuse_session_fd(r->d->session), ino,
                    size == SYNTH_PENDING ? SYNTH_PENDING_MAX : size);
    fi->direct_io = 1;
    fi->keep_cache = size == SYNTH_PENDING;
    *ret = g_memdup2(&h, sizeof(h));
    return 0;
}

/* Reads are served from this copy, so that a restart between two of them does not mix two snapshots. */
static void save_text(struct synth_handle *h)
{
    const uint64_t size = h->reads ? h->ops->size(h->file) : SYNTH_PENDING;
    struct saved_synth_text *none = NULL;

    if (size == SYNTH_PENDING)
        return;
    struct saved_synth_text *r = saved_prepare(h->table->d->saved, sizeof(*r) + size);
    r->handle = h->number;
    if (h->ops->read(h->file, r->text, size, 0) == (int64_t)size &&
        atomic_compare_exchange_strong(&h->text, &none, r))
        saved_commit(r, SAVED_SYNTH_TEXT);
    else
        saved_remove(r);
}

void synth_save_as(struct synth_handle *h, uint64_t handle)
{
    h->number = handle;
    save_text(h);
}

static uint64_t size_of_text(const struct synth_handle *h)
{
    const struct saved_synth_text *r = h->text;

    return r ? saved_size(r) - sizeof(*r) : SYNTH_PENDING;
}

/* Opens an inherited file again. It is pending or open for writing, and then does not depend on who opens it. */
static int need_file(struct synth_handle *h)
{
    static const struct volume_caller nobody = {.uid = UINT32_MAX, .gid = UINT32_MAX};
    struct synth_file *file, *none = NULL;
    struct synth_inode s;
    struct synth_name name;

    if (h->file)
        return 0;
    if (!find_inode(h->table, h->ino, &s, &name))
        return -ESTALE;
    int err = h->ops->open(name.overlay->ctx, name.dir, name.node.id, h->flags, &nobody, &file);
    if (err == 0 && !atomic_compare_exchange_strong(&h->file, &none, file))
        h->ops->release(file);
    return err;
}

static int64_t read_contents(struct synth_handle *h, void *p, size_t n, uint64_t off)
{
    const uint64_t size = size_of_text(h);

    if (size != SYNTH_PENDING) {
        off = MIN(off, size);
        n = MIN(n, size - off);
        memcpy(p, h->text->text + off, n);
        return (int64_t)n;
    }
    int64_t got = need_file(h);
    if (got == 0)
        got = h->ops->read(h->file, p, n, off);
    if (got >= 0)
        save_text(h);
    return got;
}

int64_t synth_read(struct synth_handle *h, const struct fuse_file_info *fi, bool repeated, void *p,
                   size_t n, uint64_t off)
{
    const bool fills_page = !fi->lock_owner; /* one such READ at a time: it has the page locked */

    pthread_mutex_lock(&h->table->lock);
    struct synth_inode *s = g_hash_table_lookup(h->table->inodes, &h->ino);
    const bool pending = s && s->size == SYNTH_PENDING;
    if (pending && fills_page && !repeated)
        s->record->read_discards = s->record->discards;
    pthread_mutex_unlock(&h->table->lock);
    int64_t got = read_contents(h, p, n, off);
    if (got < 0 || !pending)
        return got;
    pthread_mutex_lock(&h->table->lock);
    s = g_hash_table_lookup(h->table->inodes, &h->ino);
    const bool crossed = s && s->record->discards != s->record->read_discards;
    if (s)
        s->size = size_of_text(h);
    pthread_mutex_unlock(&h->table->lock);
    /* After an invalidation the kernel would not take this short read for the end, and fill its page up
     * with zeros. The program tries again. */
    return crossed && fills_page ? -EINTR : got;
}

int64_t synth_write(struct synth_handle *h, const void *p, size_t n, uint64_t off,
                    const struct volume_caller *who)
{
    int err = need_file(h);

    return err ? err : h->ops->write(h->file, p, n, off, who);
}

void synth_release(struct synth_handle *h)
{
    pthread_mutex_lock(&h->table->lock);
    struct synth_inode *s = g_hash_table_lookup(h->table->inodes, &h->ino);
    if (s && h->reads)
        s->readers--;
    pthread_mutex_unlock(&h->table->lock);
    if (h->file)
        h->ops->release(h->file);
    saved_remove(h->text);
    g_free(h);
}

/* --- directories --- */

static bool list_one(void *arg, const struct synth_node *n)
{
    if (!n->hidden)
        g_ptr_array_add(arg, g_strdup(n->name));
    return true;
}

int synth_list(struct daemon *d, fs_ino dir, GPtrArray *ret_names)
{
    const struct synth_overlay *o;
    unsigned n = overlays_in(d, &dir, &o);

    for (unsigned i = 0; i < n; i++) {
        int r = o[i].ops->readdir(o[i].ctx, dir, list_one, ret_names);
        if (r < 0 && r != -ENOENT)
            return r;
    }
    return 0;
}

/* --- life cycle --- */

static void restore_inode(struct synth_table *t, struct saved_synth_inode *r)
{
    if (r->overlay >= OVERLAYS_MAX) {
        saved_remove(r);
        return;
    }
    const struct synth_name found = {.overlay = &t->d->overlays[r->overlay],
                                     .dir = r->dir,
                                     .node = {.id = r->id,
                                              .mode = r->mode,
                                              .uid = r->uid,
                                              .gid = r->gid,
                                              .birth_ns = r->birth_ns,
                                              .slow = r->slow}};
    struct synth_name *n = use_name(t, &found);
    n->st_ino = r->st_ino;
    insert_inode(t, n, r)->mtime_ns = r->mtime_ns;
}

struct synth_handle *synth_inherit(struct daemon *d, fuse_ino_t ino, int flags, uint64_t handle)
{
    struct synth_inode *s = g_hash_table_lookup(d->synthetic->inodes, &ino);
    void *text = NULL;

    if (!s)
        return NULL;
    g_hash_table_steal_extended(d->synthetic->inherited, &handle, &text, NULL);
    const struct synth_handle h = {.table = d->synthetic,
                                   .ops = s->name->overlay->ops,
                                   .text = (struct saved_synth_text *)text,
                                   .number = handle,
                                   .ino = ino,
                                   .flags = flags,
                                   .reads = (flags & O_ACCMODE) == O_RDONLY};
    if (h.reads) {
        s->readers++;
        s->size = size_of_text(&h);
    }
    return g_memdup2(&h, sizeof(h));
}

void synth_drop_inherited(struct synth_table *t)
{
    g_hash_table_remove_all(t->inherited);
}

static void inode_destroy(void *inode)
{
    saved_remove(((struct synth_inode *)inode)->record);
    g_free(inode);
}

int synth_table_create(struct daemon *d, struct synth_table **ret)
{
    struct synth_table *t = g_new0(struct synth_table, 1);

    g_autoptr(GPtrArray) inodes = saved_inherit(d->saved, SAVED_SYNTH_INODE);
    t->d = d;
    pthread_mutex_init(&t->lock, NULL);
    t->inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, inode_destroy);
    t->names = g_hash_table_new_full(name_hash, name_equal, g_free, NULL);
    t->inherited = g_hash_table_new_full(g_int64_hash, g_int64_equal, saved_remove, NULL);
    t->numbers = saved_inherit_one(d->saved, SAVED_SYNTH);
    if (!t->numbers->last_ino)
        *t->numbers = (struct saved_synth){FS_ROOT, FS_ROOT};
    saved_inherit_set(d->saved, SAVED_SYNTH_TEXT, t->inherited);
    for (guint i = 0; i < inodes->len; i++)
        restore_inode(t, inodes->pdata[i]);
    *ret = t;
    return 0;
}

void synth_table_destroy(struct synth_table *t)
{
    if (!t)
        return;
    g_hash_table_unref(t->inodes);
    g_hash_table_unref(t->names);
    g_hash_table_unref(t->inherited);
    saved_remove(t->numbers);
    pthread_mutex_destroy(&t->lock);
    g_free(t);
}
