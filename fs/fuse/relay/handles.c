/* SPDX-License-Identifier: Apache-2.0 */
/* handles.c - the handles that a guest's kernel holds, whether or not a node still has them. */
#include "fs/fuse/relay/unsynced_impl.h"

static void file_destroy(void *file)
{
    g_list_free(((struct file_handles *)file)->handles);
    g_free(file);
}

struct file_handles *relay_file_find(const struct relay_unsynced *u, uint64_t ino)
{
    return g_hash_table_lookup(u->files, &ino);
}

static void insert(struct relay_unsynced *u, struct saved_guest_handle *h)
{
    struct file_handles *file = relay_file_find(u, h->writer.ino);

    if (!file) {
        file = g_new0(struct file_handles, 1);
        file->ino = h->writer.ino;
        g_hash_table_add(u->files, file);
    }
    file->handles = g_list_prepend(file->handles, h);
    g_hash_table_add(u->handles, h);
    u->lost_locks += h->lock_lost;
}

void relay_handles_init(struct relay_unsynced *u)
{
    g_autoptr(GPtrArray) records = saved_inherit(u->saved, SAVED_GUEST_WRITER);

    u->handles = g_hash_table_new_full(g_int64_hash, g_int64_equal, saved_remove, NULL);
    u->abandoned = g_hash_table_new(NULL, NULL);
    u->files = g_hash_table_new_full(g_int64_hash, g_int64_equal, file_destroy, NULL);
    for (guint i = 0; i < records->len; i++) {
        struct saved_guest_handle *h = records->pdata[i];
        u->clock = MAX(u->clock, MAX(h->writer.written, h->writer.unanswered));
        u->clock = MAX(u->clock, MAX(h->locked, h->rewrites));
        insert(u, h);
    }
}

void relay_handles_finish(struct relay_unsynced *u)
{
    g_hash_table_unref(u->abandoned);
    g_hash_table_unref(u->files);
    g_hash_table_unref(u->handles);
}

struct saved_guest_handle *relay_handle_find(const struct relay_unsynced *u, uint64_t number)
{
    return g_hash_table_lookup(u->handles, &number);
}

struct saved_guest_handle *relay_handle_get(const struct relay_call *c)
{
    struct saved_guest_handle *h = relay_handle_find(c->u, c->handle);

    if (h)
        return h;
    const bool opens = guest_opens_file(c->head.opcode);
    h = saved_prepare(c->u->saved, SAVED_OPENER_AT + sizeof(struct saved_opener));
    *h = (struct saved_guest_handle){.writer = {.handle = c->handle, .ino = c->ino},
                                     .request = opens ? c->head.unique : 0,
                                     .flags = opens ? (int32_t)c->in.open.flags : O_RDWR};
    *saved_opener(h) = (struct saved_opener){c->head.uid, c->head.gid};
    saved_commit(h, SAVED_GUEST_WRITER);
    insert(c->u, h);
    if (c->head.opcode == FUSE_TMPFILE)
        relay_file_find(c->u, c->ino)->never_linked = true;
    return h;
}

void relay_handle_remove(struct relay_unsynced *u, uint64_t number)
{
    struct saved_guest_handle *h = relay_handle_find(u, number);

    if (!h)
        return;
    struct file_handles *file = relay_file_find(u, h->writer.ino);
    if (h->rewrites)
        marks_truncation_is_final(u->marks, file->ino);
    u->lost_locks -= h->lock_lost;
    file->handles = g_list_remove(file->handles, h);
    g_hash_table_remove(u->abandoned, h);
    g_hash_table_remove(u->handles, &number);
    if (file->handles)
        return;
    if (file->unlinked)
        marks_remove(u->marks, file->ino);
    g_hash_table_remove(u->files, file);
}

bool relay_handle_may_buffer(const struct relay_unsynced *u, const struct saved_guest_handle *h)
{
    return h->writer.written || g_hash_table_contains(u->abandoned, h);
}

void relay_handle_close_on_node(const struct relay_call *c)
{
    const struct fuse_release_in in = {.fh = c->handle};

    pthread_mutex_unlock(&c->u->lock);
    relay_nodes_tell(c->u->nodes, 0, FUSE_RELEASE, bytes_of(&in, sizeof(in)));
    pthread_mutex_lock(&c->u->lock);
}

const GList *relay_handles_of(const struct relay_unsynced *u, uint64_t ino)
{
    const struct file_handles *file = relay_file_find(u, ino);

    return file ? file->handles : NULL;
}

struct file_users relay_file_users(const struct relay_unsynced *u, uint64_t ino)
{
    struct file_users users = {0};

    for (const GList *l = relay_handles_of(u, ino); l; l = l->next)
        file_users_add(&users, ((const struct saved_guest_handle *)l->data)->flags);
    return users;
}

void relay_handles_unlinked(struct relay_unsynced *u, uint64_t ino)
{
    struct file_handles *file = relay_file_find(u, ino);

    if (file)
        file->unlinked = true;
    else
        marks_remove(u->marks, ino);
}
