/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/names.h"

#include <pthread.h>
#include <stdio.h>
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/threads.h"
#include "fs/guest/protocol.h"
#include "fs/schema/schema.h"
#include "fs/saved/records.h"

struct relay_names {
    struct node_ids *nodes;
    struct threads *threads;
    struct saved *saved;
    pthread_mutex_t lock; /* guards what follows */
    GHashTable *counts;   /* a set of struct saved_count: lookups under all IDs of an inode */
};

struct relay_names *relay_names_create(struct node_ids *nodes, struct saved *saved)
{
    struct relay_names *n = g_new0(struct relay_names, 1);

    n->nodes = nodes;
    n->threads = threads_create();
    n->counts = g_hash_table_new_full(ino_hash, g_int64_equal, saved_remove, NULL);
    n->saved = saved;
    saved_inherit_set(saved, SAVED_GUEST_LOOKUPS, n->counts);
    pthread_mutex_init(&n->lock, NULL);
    return n;
}

void relay_names_destroy(struct relay_names *n)
{
    if (!n)
        return;
    g_hash_table_unref(n->counts);
    threads_destroy(n->threads);
    pthread_mutex_destroy(&n->lock);
    g_free(n);
}

/* --- lookups that the kernel holds --- */

static void count_lookup(struct relay_names *n, fs_ino ino)
{
    pthread_mutex_lock(&n->lock);
    struct saved_count *c = g_hash_table_lookup(n->counts, &ino);
    if (!c) {
        c = saved_add(n->saved, SAVED_GUEST_LOOKUPS, &(struct saved_count){.ino = ino}, sizeof(*c));
        g_hash_table_add(n->counts, c);
    }
    c->count++;
    pthread_mutex_unlock(&n->lock);
}

fs_ino relay_names_forget(struct relay_names *n, uint64_t id, uint64_t lookups)
{
    const fs_ino ino = node_ids_forget(n->nodes, id, lookups);

    pthread_mutex_lock(&n->lock);
    struct saved_count *c = g_hash_table_lookup(n->counts, &ino);
    if (c && c->count > lookups) {
        c->count -= lookups;
    } else if (c) {
        g_hash_table_remove(n->counts, c);
        node_ids_drop_names(n->nodes, ino);
    }
    pthread_mutex_unlock(&n->lock);
    return ino;
}

/* --- link(2) --- */

static fs_ino linked_by(const struct fuse_in_header *h)
{
    return ((const struct fuse_link_in *)(const void *)(h + 1))->oldnodeid;
}

static bool is_retry(struct relay_names *n, const struct fuse_in_header *h)
{
    const struct thread_past past = threads_get(n->threads, h->pid);

    return past.link_refused && /* else /proc need not be read */
           thread_link_try(&past, linked_by(h), caller_call((pid_t)h->pid).id) == LINK_RETRY;
}

static void answer_link(struct relay_names *n, const struct fuse_in_header *h,
                        struct fuse_out_header *out)
{
    const bool missed = h->opcode == FUSE_LINK && out->error == -ENOENT;
    const uint64_t call = missed ? caller_call((pid_t)h->pid).id : 0;
    struct thread_past past = threads_get(n->threads, h->pid);

    past.link_refused = missed && thread_link_try(&past, linked_by(h), call) != LINK_UNNAMED;
    past.link_call = call;
    past.file.ino = 0;
    threads_put(n->threads, &past);
    if (past.link_refused)
        out->error = -ESTALE;
}

/* The kernel would refuse by itself to link a file without links. */
static void answer_getattr(struct relay_names *n, const struct fuse_in_header *h,
                           struct fuse_attr *a)
{
    if (a->nlink == 0 && !S_ISDIR(a->mode) &&
        threads_get(n->threads, h->pid).file.ino == h->nodeid &&
        caller_call((pid_t)h->pid).kind == CALL_CREATES)
        a->nlink = 1;
}

/* --- names that a node refuses to some callers --- */

bool relay_names_defer_refusal(struct relay_names *n, const struct fuse_in_header *h, fs_ino ino)
{
    pthread_mutex_lock(&n->lock);
    const bool is_held = g_hash_table_contains(n->counts, &ino);
    pthread_mutex_unlock(&n->lock);
    if (!is_held || !h->pid)
        return false;
    struct thread_past past = threads_get(n->threads, h->pid);
    past.refusal = (struct thread_refusal){.ino = ino, .unique = h->unique, .uid = h->uid};
    threads_put(n->threads, &past);
    return true;
}

static bool is_part_of_walk(uint32_t opcode)
{
    return opcode == FUSE_LOOKUP || opcode == FUSE_GETATTR || opcode == FUSE_GETXATTR ||
           opcode == FUSE_READLINK;
}

/* link(2) walks another path in between, and goes on if the check of the file fails. unlink(2) and the like name only
 * the parent, for which the node refuses them. */
bool relay_names_take_refusal(struct relay_names *n, const struct fuse_in_header *h)
{
    struct thread_past past = threads_get(n->threads, h->pid);

    if (!past.refusal.ino)
        return false;
    const bool links = h->opcode == FUSE_LINK || h->opcode == GUEST_RELINK;
    const bool has_handle =
        guest_names_handle(h->opcode) || h->opcode == FUSE_READDIR || h->opcode == FUSE_RELEASEDIR;
    const bool is_refused = !has_handle && past.refusal.uid == h->uid &&
                            (links || !past.refusal.is_told) &&
                            past.refusal.ino == (links ? linked_by(h) : h->nodeid);
    /* chown(2) and the audit of a path read security.capability first, and ignore an error. */
    past.refusal.is_told |= is_refused && h->opcode != FUSE_GETXATTR;
    if (!is_part_of_walk(h->opcode))
        past.refusal.ino = 0;
    threads_put(n->threads, &past);
    return is_refused;
}

/* --- entries --- */

/* Whether this is the second LOOKUP of a rename(2) whose first one found the same inode. The kernel would take the two
 * for links of one file, and do nothing; but another mount may have moved it in between. */
static bool is_pair(struct relay_names *n, const struct fuse_in_header *h, const char *name,
                    const struct fuse_entry_out *found)
{
    struct thread_past past = threads_get(n->threads, h->pid);
    struct thread_lookup now = {.dir = h->nodeid, .ino = found->nodeid};

    g_strlcpy(now.name, name, sizeof(now.name));
    bool pair = thread_is_second_lookup(&past, &now);
    if (!pair)
        past.first = now;
    if (past.refusal.ino == now.ino && past.refusal.unique != h->unique)
        past.refusal.ino = 0;      /* the thread may reach it after all */
    if (S_ISREG(found->attr.mode)) /* link(2) goes on to look up the path of the new name */
        past.file = now;
    threads_put(n->threads, &past);
    return pair && caller_call((pid_t)h->pid).kind == CALL_RENAMES;
}

static uint64_t answer_entry(struct relay_names *n, const struct fuse_in_header *h, uint64_t parent,
                             struct fuse_entry_out *out)
{
    const char *name = request_first_name(h);
    const struct node_entry e = {.pid = h->pid,
                                 .parent = name ? parent : 0,
                                 .name = name,
                                 .ino = out->nodeid,
                                 .is_dir = S_ISDIR(out->attr.mode),
                                 .apart = h->opcode == FUSE_LOOKUP && is_pair(n, h, name, out)};
    bool keeps;

    count_lookup(n, e.ino);
    out->nodeid = node_ids_enter(n->nodes, &e, &keeps);
    if (name && out->attr.nlink == 0) /* it had one when the name was read */
        out->attr.nlink = 1;
    return out->nodeid;
}

static void answer_rename(struct relay_names *n, const struct fuse_in_header *h,
                          const struct relay_original *was)
{
    const struct fuse_rename2_in *in = (const void *)(h + 1);
    const char *name = request_first_name(h);

    node_ids_renamed(n->nodes, was->node, name, was->new_parent, name + strlen(name) + 1,
                     h->opcode == FUSE_RENAME2 && (in->flags & RENAME_EXCHANGE));
}

/* --- requests and answers --- */

struct relay_original relay_names_request(struct relay_names *n, struct fuse_in_header *h)
{
    struct relay_original was = {.opcode = h->opcode, .node = h->nodeid};

    if (h->nodeid)
        h->nodeid = node_ids_resolve(n->nodes, h->pid, h->nodeid);
    if (h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2) {
        struct fuse_rename_in *in = (void *)(h + 1); /* both begin so */
        was.new_parent = in->newdir;
        in->newdir = node_ids_resolve(n->nodes, h->pid, in->newdir);
    } else if (h->opcode == FUSE_LINK) {
        struct fuse_link_in *in = (void *)(h + 1);
        in->oldnodeid = node_ids_resolve(n->nodes, h->pid, in->oldnodeid);
        h->opcode = is_retry(n, h) ? (uint32_t)GUEST_RELINK : (uint32_t)FUSE_LINK;
    }
    if (h->opcode != FUSE_LOOKUP && h->opcode != FUSE_GETATTR)
        threads_end_pair(n->threads, h->pid);
    return was;
}

uint64_t relay_names_answer(struct relay_names *n, struct fuse_in_header *h,
                            const struct relay_original *was, struct fuse_out_header *out)
{
    const size_t size = out->len - sizeof(*out);
    void *body = out + 1;

    if (was->opcode == FUSE_LINK)
        answer_link(n, h, out);
    h->opcode = was->opcode;
    if (h->opcode == FUSE_LOOKUP && out->error == -ENOENT)
        node_ids_absent(n->nodes, h->pid, was->node, request_first_name(h));
    if (out->error)
        return 0;
    switch (h->opcode) {
    case FUSE_LOOKUP:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
    case FUSE_CREATE:
    case FUSE_TMPFILE:
        return size >= sizeof(struct fuse_entry_out) ? answer_entry(n, h, was->node, body) : 0;
    case FUSE_UNLINK:
    case FUSE_RMDIR:
        node_ids_removed(n->nodes, was->node, request_first_name(h));
        break;
    case FUSE_RENAME:
    case FUSE_RENAME2:
        answer_rename(n, h, was);
        break;
    case FUSE_GETATTR:
        if (size >= sizeof(struct fuse_attr_out))
            answer_getattr(n, h, &((struct fuse_attr_out *)body)->attr);
        break;
    }
    return 0;
}
