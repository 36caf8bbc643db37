/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/unsynced.h"

#include "fs/fuse/relay/failover_impl.h"
#include "fs/saved/losses.h"

struct relay_unsynced {
    struct relay_nodes *nodes;
    struct saved *saved;

    pthread_mutex_t lock; /* guards what follows */
    GHashTable *writers;  /* a set of struct saved_writer, by handle */
    struct losses losses;
    uint64_t clock; /* counts buffered writes, and abandoned requests for their outcome */
};

/* A request of the kernel. It covers the writes that were answered before it began. */
struct call {
    struct relay_unsynced *u;
    struct relay_ask *ask;
    struct fuse_in_header head;
    uint8_t *in; /* what follows the head */
    uint64_t began;
    bool had_writes; /* its handle had unflushed ones then; a concurrent request may end them */
};

struct relay_unsynced *relay_unsynced_create(struct relay_nodes *nodes, struct saved *saved)
{
    struct relay_unsynced *u = g_new0(struct relay_unsynced, 1);
    g_autoptr(GPtrArray) writers = saved_inherit(saved, SAVED_GUEST_WRITER);
    g_autoptr(GPtrArray) losses = saved_inherit(saved, SAVED_LOSS);

    u->nodes = nodes;
    u->saved = saved;
    pthread_mutex_init(&u->lock, NULL);
    u->writers = g_hash_table_new_full(g_int64_hash, g_int64_equal, saved_remove, NULL);
    for (guint i = 0; i < writers->len; i++) {
        struct saved_writer *w = writers->pdata[i];
        u->clock = MAX(u->clock, MAX(w->written, w->unanswered));
        g_hash_table_add(u->writers, w);
    }
    losses_init(&u->losses);
    for (guint i = 0; i < losses->len; i++)
        losses_inherit(&u->losses, losses->pdata[i]);
    return u;
}

void relay_unsynced_destroy(struct relay_unsynced *u)
{
    losses_finish(&u->losses);
    g_hash_table_unref(u->writers);
    pthread_mutex_destroy(&u->lock);
    g_free(u);
}

/* --- the lock is held, but not while a node is asked --- */

static struct saved_writer *note_write(const struct call *c, uint64_t handle)
{
    struct relay_unsynced *u = c->u;
    const struct saved_writer now = {
        .handle = handle, .ino = c->head.nodeid, .written = ++u->clock};
    struct saved_writer *w = g_hash_table_lookup(u->writers, &handle);

    if (!w) {
        w = saved_add(u->saved, SAVED_GUEST_WRITER, &now, sizeof(now));
        g_hash_table_add(u->writers, w);
    }
    w->written = now.written;
    return w;
}

/* The outcome of the covered writes through this handle is known. */
static void end_writes(const struct call *c, uint64_t handle, bool lost)
{
    struct relay_unsynced *u = c->u;
    const struct saved_writer *w = g_hash_table_lookup(u->writers, &handle);

    if (lost && (w || c->had_writes))
        losses_add(&u->losses, u->saved, c->head.nodeid, -EIO);
    if (w && w->written <= c->began && !w->unanswered)
        g_hash_table_remove(u->writers, &handle);
}

/* A FLUSH and an FSYNC have their flags in the same place. */
static void add_flag(const struct call *c, uint32_t flag)
{
    uint8_t *flags = c->in + offsetof(struct fuse_fsync_in, fsync_flags);

    put_le32(flags, get_le32(flags) | flag);
}

/* relay_nodes_ask. A node gives the outcome of writes once, so it has to hear of a reply that has not arrived. */
static int ask_node(struct call *c, struct buf **ret, struct bytes *ret_answer)
{
    struct relay_unsynced *u = c->u;
    const bool syncs = c->head.opcode == FUSE_FLUSH || c->head.opcode == FUSE_FSYNC;
    const uint64_t handle = syncs ? get_le64(c->in) : 0;
    struct saved_writer *w = syncs ? g_hash_table_lookup(u->writers, &handle) : NULL;

    c->had_writes = w != NULL;
    if (w && w->unanswered)
        add_flag(c, GUEST_REPLY_MISSED);
    const uint64_t covered = w ? w->unanswered : 0;
    pthread_mutex_unlock(&u->lock);
    const int r = relay_nodes_ask(u->nodes, c->ask, ret, ret_answer);
    pthread_mutex_lock(&u->lock);
    if (!c->had_writes)
        return r;
    w = r < 0 ? note_write(c, handle) : g_hash_table_lookup(u->writers, &handle);
    if (r < 0)
        w->unanswered = w->written;
    else if (w && w->unanswered == covered && relay_error_of(*ret_answer) != EINTR)
        w->unanswered = 0;
    return r;
}

/* The answer to a FLUSH. It succeeds after a loss if another call has reported that. */
static bool tells_loss(struct bytes answer)
{
    return relay_error_of(answer) != 0 || answer.n > sizeof(struct fuse_out_header);
}

/* Finds out what has become of the unflushed writes through this handle, if it has any. */
static int check_writer(const struct call *c, uint64_t handle)
{
    struct enc body CLEANUP(enc_finish) = {0};
    const struct fuse_flush_in in = {.fh = handle,
                                     .unused = GUEST_FLUSH_TELL_LOSS | GUEST_FLUSH_NO_CLOSE};
    struct call own = *c;
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;

    if (!g_hash_table_contains(c->u->writers, &handle))
        return 0;
    own.head.opcode = FUSE_FLUSH;
    own.head.len = sizeof(own.head) + sizeof(in);
    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, &own.head, sizeof(own.head));
    enc_raw(&body, &in, sizeof(in));
    struct relay_ask a = {.body = body.p,
                          .len = own.head.len,
                          .again = true,
                          .small = true,
                          .cancel = c->ask->cancel};
    own.ask = &a;
    own.in = body.p + RELAY_HEAD + sizeof(own.head);
    int r = ask_node(&own, &reply, &answer);
    if (r == 0 && relay_error_of(answer) == EINTR)
        r = -ERR_CANCELED;
    /* An FSYNC has stored the writes that it covers, so what is buffered now came later. */
    const bool is_stored = c->head.opcode == FUSE_FSYNC && relay_error_of(answer) == EBUSY;
    if (r == 0)
        end_writes(&own, handle, !is_stored && tells_loss(answer));
    buf_unref(reply);
    return r;
}

/* The handles through which the request's inode has unflushed writes. */
static GArray *list_writers(const struct call *c)
{
    GArray *handles = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    GHashTableIter all;
    gpointer key;

    g_hash_table_iter_init(&all, c->u->writers);
    while (g_hash_table_iter_next(&all, &key, NULL)) {
        const struct saved_writer *w = key;
        if (w->ino == c->head.nodeid)
            g_array_append_val(handles, w->handle);
    }
    return handles;
}

/* The file was emptied through a new handle. A rollback may bring the old contents back, and its FLUSH tells that. */
static void forget_losses(const struct call *c, uint64_t opened)
{
    g_autoptr(GArray) handles = list_writers(c);

    if (handles->len > 0 || losses_find(&c->u->losses, c->head.nodeid))
        (void)note_write(c, opened);
    for (guint i = 0; i < handles->len; i++)
        end_writes(c, g_array_index(handles, uint64_t, i), false);
    losses_remove(&c->u->losses, c->head.nodeid);
}

/* The node has stored all that it knows of. */
static int check_fsync(const struct call *c, uint64_t own)
{
    g_autoptr(GArray) handles = list_writers(c);

    end_writes(c, own, false);
    for (guint i = 0; i < handles->len; i++) {
        const uint64_t handle = g_array_index(handles, uint64_t, i);
        int r = handle == own ? 0 : check_writer(c, handle);
        if (r < 0)
            return r;
    }
    if (!losses_find(&c->u->losses, c->head.nodeid))
        return 0;
    losses_remove(&c->u->losses, c->head.nodeid);
    return -ERR_IO;
}

/* Its FLUSH was interrupted, or the kernel has written since, as for a loop device. The answer will not tell. */
static void check_release(const struct call *c, uint64_t handle)
{
    if (check_writer(c, handle) < 0)
        end_writes(c, handle, true);
    g_hash_table_remove(c->u->writers, &handle);
}

/* The arguments of an OPEN begin with its flags, those of the others with the handle. */
static int note_answer(const struct call *c, struct bytes answer)
{
    const size_t head = sizeof(struct fuse_out_header);
    const int error = relay_error_of(answer);

    if (error == EINTR)
        return 0;
    switch (c->head.opcode) {
    case FUSE_OPEN:
        if (answer.n == head + sizeof(struct fuse_open_out) && (get_le32(c->in) & O_TRUNC))
            forget_losses(c, get_le64(answer.p + head));
        break;
    case FUSE_WRITE:
        if (!error && relay_may_be_buffered(c->ask->body + RELAY_HEAD, answer))
            (void)note_write(c, get_le64(c->in));
        else if (error == EIO) /* perhaps a loss, of which an older node does not tell at FLUSH */
            end_writes(c, get_le64(c->in), true);
        break;
    case FUSE_FLUSH:
        end_writes(c, get_le64(c->in), tells_loss(answer));
        break;
    case FUSE_FSYNC:
        if (!error)
            return check_fsync(c, get_le64(c->in));
        end_writes(c, get_le64(c->in), false); /* those of other handles may not be flushed */
        losses_remove(&c->u->losses, c->head.nodeid);
        break;
    default:
        break;
    }
    return 0;
}

/* No program hears if this fails. */
static bool writes_mapped_page(const struct call *c)
{
    return c->head.opcode == FUSE_WRITE &&
           (get_le32(c->in + offsetof(struct fuse_write_in, write_flags)) & FUSE_WRITE_CACHE);
}

/* --- requests --- */

/* The kernel expects no body in the reply to a FLUSH. */
static void remove_body(struct buf **reply, struct bytes *answer)
{
    struct fuse_out_header out;

    memcpy(&out, answer->p, sizeof(out));
    out.len = sizeof(out);
    buf_unref(*reply);
    *reply = buf_copy(bytes_of(&out, sizeof(out)));
    *answer = buf_bytes(*reply);
}

int relay_unsynced_ask(struct relay_unsynced *u, struct relay_ask *a, struct buf **ret,
                       struct bytes *ret_answer)
{
    struct call c = {.u = u, .ask = a, .in = a->body + RELAY_HEAD + sizeof(c.head)};
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;

    memcpy(&c.head, a->body + RELAY_HEAD, sizeof(c.head));
    if (c.head.opcode == FUSE_FLUSH)
        add_flag(&c, GUEST_FLUSH_TELL_LOSS);
    pthread_mutex_lock(&u->lock);
    c.began = u->clock;
    if (c.head.opcode == FUSE_RELEASE)
        check_release(&c, get_le64(c.in));
    int r = ask_node(&c, &reply, &answer);
    if (writes_mapped_page(&c) && (r < 0 || relay_error_of(answer)))
        losses_add(&u->losses, u->saved, c.head.nodeid, -EIO);
    if (r == 0)
        r = note_answer(&c, answer);
    pthread_mutex_unlock(&u->lock);
    if (r < 0) {
        buf_unref(reply);
        return r;
    }
    if (c.head.opcode == FUSE_FLUSH && answer.n > sizeof(struct fuse_out_header))
        remove_body(&reply, &answer);
    *ret = reply;
    *ret_answer = answer;
    return 0;
}
