/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/relay/unsynced_impl.h"

#include "cluster/base/rng.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/base/slots.h"

/* Other directories can be listed through any node. */
static bool has_handles(void *unsynced)
{
    struct relay_unsynced *u = unsynced;

    pthread_mutex_lock(&u->lock);
    const bool has = g_hash_table_size(u->handles) || g_hash_table_size(u->top_listings);
    pthread_mutex_unlock(&u->lock);
    return has;
}

struct relay_unsynced *relay_unsynced_create(struct relay_nodes *nodes, struct relay_cache *cache,
                                             struct saved *saved)
{
    struct relay_unsynced *u = g_new0(struct relay_unsynced, 1);
    g_autoptr(GPtrArray) losses = saved_inherit(saved, SAVED_LOSS);
    struct rng rng;

    rng_seed_os(&rng);
    u->name_key = (struct siphash_key){rng_next(&rng), rng_next(&rng)};
    u->nodes = nodes;
    u->cache = cache;
    u->saved = saved;
    u->marks = marks_create(saved);
    pthread_mutex_init(&u->lock, NULL);
    pthread_cond_init(&u->probe_ended, NULL);
    relay_handles_init(u);
    u->top_listings = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    u->fence = lost_locks_create_fence(u);
    losses_init(&u->losses);
    for (guint i = 0; i < losses->len; i++)
        losses_inherit(&u->losses, losses->pdata[i]);
    nodes->stored = outcome_on_stored;
    nodes->resumed = outcome_on_resumed;
    nodes->has_handles = has_handles;
    nodes->stored_ctx = u;
    return u;
}

void relay_unsynced_destroy(struct relay_unsynced *u)
{
    u->nodes->stored = NULL;
    u->nodes->resumed = NULL;
    losses_finish(&u->losses);
    lock_fence_destroy(u->fence);
    g_hash_table_unref(u->top_listings);
    relay_handles_finish(u);
    marks_destroy(u->marks);
    pthread_cond_destroy(&u->probe_ended);
    pthread_mutex_destroy(&u->lock);
    g_free(u);
}

static gboolean is_opened_by(void *handle, void *value UNUSED, void *unique)
{
    return ((const struct saved_guest_handle *)handle)->request == *(const uint64_t *)unique;
}

void relay_unsynced_inherit(struct relay_unsynced *u, const struct unfinished_request *request)
{
    uint64_t unique = request->unique;

    pthread_mutex_lock(&u->lock);
    const struct saved_guest_handle *unseen = g_hash_table_find(u->handles, is_opened_by, &unique);
    if (unseen) /* the kernel will never release it */
        relay_handle_remove(u, unseen->writer.handle);
    if (request->fails_fsync || request->fails_write)
        outcome_report(u, request->handle, request->fails_fsync, true);
    pthread_mutex_unlock(&u->lock);
}

struct marks *relay_unsynced_marks(const struct relay_unsynced *u)
{
    return u->marks;
}

static bool has_writes(const struct relay_unsynced *u, uint64_t handle)
{
    const struct saved_guest_handle *h = relay_handle_find(u, handle);

    return h && (relay_handle_may_buffer(u, h) || h->rewrites);
}

bool relay_unsynced_has_writes(struct relay_unsynced *u, uint64_t handle)
{
    pthread_mutex_lock(&u->lock);
    const bool has = has_writes(u, handle);
    pthread_mutex_unlock(&u->lock);
    return has;
}

static bool may_be_locked(const struct relay_unsynced *u, uint64_t handle)
{
    const struct saved_guest_handle *h = relay_handle_find(u, handle);
    bool locked = !h || !h->request; /* version 0.4.0 has opened it */
    for (const GList *l = h ? relay_handles_of(u, h->writer.ino) : NULL; l; l = l->next)
        locked |= ((const struct saved_guest_handle *)l->data)->locked != 0;
    return locked;
}

bool relay_unsynced_may_be_locked(struct relay_unsynced *u, uint64_t handle)
{
    pthread_mutex_lock(&u->lock);
    const bool locked = may_be_locked(u, handle);
    pthread_mutex_unlock(&u->lock);
    return locked;
}

/* --- the state of a file: from here on, static functions need the lock --- */

static void expire(struct relay_unsynced *u, uint64_t ino)
{
    if (marks_has(u->marks, ino))
        (void)marks_expire(u->marks, ino, relay_file_users(u, ino));
}

static int check_locks(const struct relay_call *c)
{
    if (c->u->lost_locks == 0)
        return 0;
    for (const GList *l = relay_handles_of(c->u, c->ino); l; l = l->next)
        if (((const struct saved_guest_handle *)l->data)->lock_lost)
            return -ERR_IO;
    return 0;
}

/* Before an open: waits for errors that are about to end. */
static int await_usable(const struct relay_call *c)
{
    struct relay_unsynced *u = c->u;
    uint64_t until_ns = 0;

    for (;;) {
        expire(u, c->ino);
        const int r = check_locks(c);
        /* The release of a lost lock has to reach the node, too. */
        if (!marks_open_waits(u->marks, c->ino, (int)c->in.open.flags, r ? MARK_GRACE_NS : 0,
                              &until_ns))
            return r;
        if (!relay_call_pause(c))
            return -ERR_CANCELED;
    }
}

/* Where the size is in the result; the number of blocks follows it. 0: there is none. */
static size_t offset_of_size(uint32_t opcode)
{
    if (opcode == FUSE_GETATTR || opcode == FUSE_SETATTR)
        return offsetof(struct fuse_attr_out, attr.size);
    if (opcode == STATX_OPCODE)
        return offsetof(struct statx_reply, stat.stx_size);
    return guest_finds_file(opcode) ? offsetof(struct fuse_entry_out, attr.size) : 0;
}

static void show_written_size(const struct relay_call *c)
{
    const size_t at = offset_of_size(c->head.opcode);
    uint8_t *result = at ? relay_call_result(c, at + 2 * sizeof(uint64_t)) : NULL;

    expire(c->u, c->ino);
    if (!result)
        return;
    uint64_t size = get_le64(result + at), blocks = get_le64(result + at + sizeof(size));
    marks_show(c->u->marks, c->ino, &size, &blocks);
    put_le64(result + at, size);
    put_le64(result + at + sizeof(size), blocks);
}

/* --- requests --- */

static int send_and_verify(struct relay_call *c)
{
    const int r = relay_call_send(c);

    return r < 0 || c->error == EINTR ? r : outcome_verify(c);
}

static int serve_lookup(struct relay_call *c)
{
    const int r = send_and_verify(c);

    if (r == 0)
        renames_note_lookup(c);
    return r;
}

static int serve_getattr(struct relay_call *c)
{
    const bool is_for_read = c->in.getattr.getattr_flags & FUSE_GETATTR_FH;
    uint64_t until_ns = 0;

    while (!is_for_read && marks_stat_waits(c->u->marks, c->ino, &until_ns))
        if (!relay_call_pause(c))
            return -ERR_CANCELED;
    return send_and_verify(c);
}

static int serve_open(struct relay_call *c)
{
    const bool truncates = c->in.open.flags & O_TRUNC;
    int r = truncates ? await_usable(c) : 0;

    if (r == 0)
        r = send_and_verify(c);
    if (!c->handle)
        return r;
    if (r == 0)
        r = await_usable(c);
    if (r < 0) {
        relay_handle_close_on_node(c);
        return r;
    }
    (void)relay_handle_get(c);
    if (truncates)
        outcome_truncated(c, 0);
    return 0;
}

/* A node reports a loss to the next call that changes the file through a handle. r: the result of sending that. */
static void report_failure(const struct relay_call *c, int r, bool syncs)
{
    const int error = r < 0 ? err_errno(r) : c->error;

    if (error == EIO || error == ENOSPC || error == EDQUOT)
        outcome_report(c->u, c->handle, syncs, r < 0 || outcome_verify(c) < 0);
}

static int serve_setattr(struct relay_call *c)
{
    const bool truncates = c->in.setattr.valid & FATTR_SIZE;
    int r = truncates ? check_locks(c) : 0;

    if (r == 0)
        r = send_and_verify(c);
    if (r == 0 && !c->error && truncates)
        outcome_truncated(c, c->in.setattr.size);
    else if (truncates)
        report_failure(c, r, false);
    return r;
}

/* The mount has not seen the flags of a handle that version 0.4.0 has opened. */
static void learn_flags(const struct relay_call *c, uint32_t flags)
{
    struct saved_guest_handle *h = relay_handle_get(c);

    if (!h->request)
        h->flags = (int32_t)flags;
}

/* A READ or an LSEEK. The check comes last, because a flush may fail meanwhile. */
static int serve_read(struct relay_call *c)
{
    const struct fuse_read_in *in = &c->in.read;
    const bool reads = c->head.opcode == FUSE_READ;

    if (reads)
        learn_flags(c, in->flags);
    const int r = send_and_verify(c);
    if (r < 0 || c->error == EINTR)
        return r;
    /* A short count would tell where the file ends, and a lost write would look like a hole. */
    const uint64_t end =
        reads && relay_call_result(c, in->size) ? in->offset + in->size : UINT64_MAX;
    expire(c->u, c->ino);
    return marks_check_read(c->u->marks, c->ino, end) ? -ERR_IO : check_locks(c);
}

/* After an FSYNC or a synchronous write has been answered. The node's own error says more than EIO. */
static int report_to_sync(const struct relay_call *c)
{
    struct relay_unsynced *u = c->u;
    struct saved_guest_handle *h = relay_handle_find(u, c->handle);
    const bool fails = marks_fsync(u->marks, c->ino, h ? h->flags : O_RDWR) ||
                       losses_find(&u->losses, c->ino) || check_locks(c) || (h && h->page_lost);

    if (h)
        h->page_lost = false;
    losses_remove(&u->losses, c->ino);
    return fails && !c->error ? -ERR_IO : 0;
}

static int serve_fsync(struct relay_call *c)
{
    const int r = send_and_verify(c);

    return r < 0 || c->error == EINTR ? r : report_to_sync(c);
}

/* marks_check_write. The node is asked for the size only if that matters. */
static int check_overwrite(const struct relay_call *c, uint64_t off)
{
    const int flags = relay_handle_get(c)->flags;

    if (marks_check_write(c->u->marks, c->ino, flags, off, UINT64_MAX) == 0)
        return 0;
    const struct fuse_getattr_in in = {.getattr_flags = FUSE_GETATTR_FH, .fh = c->handle};
    struct relay_call own CLEANUP(relay_call_finish) = {0};
    const int r = relay_call_send_own(c, FUSE_GETATTR, c->ino, bytes_of(&in, sizeof(in)), &own);
    if (r < 0)
        return r;
    const uint8_t *attr = relay_call_result(&own, sizeof(struct fuse_attr_out));
    const uint64_t size = attr ? get_le64(attr + offset_of_size(FUSE_GETATTR)) : UINT64_MAX;
    return marks_check_write(c->u->marks, c->ino, flags, off, size) ? -ERR_IO : 0;
}

static int send_write(struct relay_call *c)
{
    int r = check_locks(c) ? -ERR_IO : check_overwrite(c, c->in.write.offset);

    if (r < 0)
        return r;
    if (marks_are_full(c->u->marks))
        put_le32(relay_call_arguments(c) + offsetof(struct fuse_write_in, flags),
                 c->in.write.flags | GUEST_O_DIRECT);
    r = relay_call_send(c);
    if (r == 0 && !c->error)
        outcome_wrote(c);
    else if (r < 0 || (!c->has_state && (c->error == ENOSPC || c->error == EDQUOT)))
        outcome_doubt_rewrite(c);
    if (r < 0 || c->error == EINTR)
        g_hash_table_add(c->u->abandoned, relay_handle_get(c));
    return r;
}

static void set_answer(struct relay_call *c, struct bytes answer)
{
    buf_unref(c->reply);
    c->reply = buf_copy(answer);
    c->answer = buf_bytes(c->reply);
}

/* The kernel is not told of a failure. It would fail the next fsync without sending it, and the mark would not learn
 * of that report. */
static int serve_mapped_page(struct relay_call *c)
{
    const struct {
        struct fuse_out_header head;
        struct fuse_write_out out;
    } written = {{.len = sizeof(written), .unique = c->head.unique}, {.size = c->in.write.size}};

    if (send_write(c) == 0 && !c->error)
        return 0;
    outcome_lose_page(c);
    set_answer(c, bytes_of(&written, sizeof(written)));
    return 0;
}

static int serve_write(struct relay_call *c)
{
    const bool syncs = c->in.write.flags & O_DSYNC;

    learn_flags(c, c->in.write.flags);
    const int r = send_write(c);
    if (r == 0 && !c->error) /* a program would repeat an append that is stored */
        return syncs && !(c->in.write.flags & O_APPEND) ? report_to_sync(c) : 0;
    report_failure(c, r, syncs);
    if (relay_handle_get(c)->rewrites)
        marks_rewrite_failed(c->u->marks, c->ino, -c->error);
    return r;
}

static int serve_fallocate(struct relay_call *c)
{
    struct fuse_fallocate_in in;

    memcpy(&in, relay_call_arguments(c), sizeof(in));
    int r = check_locks(c) ? -ERR_IO : 0;
    if (r == 0 && (in.mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE)))
        r = check_overwrite(c, in.offset);
    if (r == 0)
        r = relay_call_send(c);
    report_failure(c, r, false);
    return r;
}

/* Whether a FLUSH has nothing to store, unlock or report. Only the node knows the error that a writer's close has to
 * report, but an exit ignores that. */
static bool is_needless_flush(const struct relay_call *c)
{
    if (reopen_is_allowed(c))
        return true;
    return !has_writes(c->u, c->handle) && !may_be_locked(c->u, c->handle) &&
           caller_state((pid_t)c->head.pid) == CALLER_EXITS;
}

/* If it asked a node that hangs, not even Ctrl-C would free a shell. */
static int serve_needless_flush(struct relay_call *c)
{
    const struct fuse_out_header done = {.len = sizeof(done), .unique = c->head.unique};

    set_answer(c, bytes_of(&done, sizeof(done)));
    return 0;
}

static int serve_flush(struct relay_call *c)
{
    const int r = relay_call_send(c);
    const struct saved_guest_handle *h = relay_handle_find(c->u, c->handle);

    if (r == 0 && !c->error && h && h->page_lost) /* the node may never have seen that page */
        return -ERR_IO;
    if (r == 0 && relay_call_result(c, 1)) { /* the kernel expects no body */
        c->answer.n = sizeof(struct fuse_out_header);
        put_le32((uint8_t *)c->answer.p, (uint32_t)c->answer.n);
    }
    return r;
}

static int serve_release(struct relay_call *c)
{
    struct saved_guest_handle *h = relay_handle_find(c->u, c->handle);

    if (!h || !h->lock_lost) {
        outcome_release(c);
        return relay_call_send(c);
    }
    h->exclusive = false;
    /* The node refuses the file until it has this request, so opens must wait that long. */
    const int r = relay_call_send(c);
    outcome_release(c);
    return r;
}

/* A wait whose answer is lost is repeated, unless it may have converted a lock: a signal could end the second attempt,
 * and the program would rely on the lock that it had. */
static int send_lock(struct relay_call *c)
{
    int r;

    do
        r = check_locks(c) ? -ERR_IO : relay_call_send(c);
    while (r == -ERR_CLOSED && c->head.opcode == FUSE_SETLKW && !may_be_locked(c->u, c->handle));
    return r;
}

static int serve_setlk(struct relay_call *c)
{
    if (c->in.lk.lk.type == F_UNLCK)
        return relay_call_send(c);
    const int r = send_lock(c);
    if (r < 0 || c->error)
        return r;
    outcome_locked(c);
    return check_locks(c);
}

/* A restart forgets these handles, until their next READDIR. */
static int serve_top_listing(struct relay_call *c)
{
    const bool opens = c->head.opcode == FUSE_OPENDIR;
    const uint64_t handle = c->in.read.fh;

    if (c->head.opcode == FUSE_RELEASEDIR)
        g_hash_table_remove(c->u->top_listings, &handle);
    else if (!opens)
        g_hash_table_add(c->u->top_listings, g_memdup2(&handle, sizeof(handle)));
    const int r = relay_call_send(c);
    const uint8_t *opened = r == 0 && opens ? relay_call_result(c, sizeof(handle)) : NULL;
    if (opened)
        g_hash_table_add(c->u->top_listings, g_memdup2(opened, sizeof(handle)));
    return r;
}

static int serve(struct relay_call *c)
{
    switch (c->head.opcode) {
    case FUSE_LOOKUP:
        return serve_lookup(c);
    case FUSE_GETATTR:
    case STATX_OPCODE:
        return serve_getattr(c);
    case FUSE_SETATTR:
        return serve_setattr(c);
    case FUSE_OPEN:
    case FUSE_CREATE:
    case FUSE_TMPFILE:
        return serve_open(c);
    case FUSE_READ:
    case FUSE_LSEEK:
        return serve_read(c);
    case FUSE_WRITE:
        return c->in.write.write_flags & FUSE_WRITE_CACHE ? serve_mapped_page(c) : serve_write(c);
    case FUSE_FLUSH:
        return is_needless_flush(c) ? serve_needless_flush(c) : serve_flush(c);
    case FUSE_FSYNC:
        return serve_fsync(c);
    case FUSE_RELEASE:
        return serve_release(c);
    case FUSE_SETLK:
    case FUSE_SETLKW:
        return serve_setlk(c);
    case FUSE_FALLOCATE:
        return serve_fallocate(c);
    case FUSE_GETLK:
        return check_locks(c) ? -ERR_IO : relay_call_send(c);
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_LINK:
    case GUEST_RELINK:
    case FUSE_UNLINK:
        return renames_send(c);
    case FUSE_OPENDIR:
    case FUSE_READDIR:
    case FUSE_RELEASEDIR:
        return c->head.nodeid == FUSE_ROOT_ID ? serve_top_listing(c) : relay_call_send(c);
    default:
        return relay_call_send(c);
    }
}

/* Whether a program is about to hear that its change has failed. r: the result of serve. */
static bool reports_failed_change(const struct relay_call *c, int r)
{
    if ((r < 0 ? err_errno(r) : c->error) != EIO)
        return false;
    if (c->head.opcode != FUSE_FLUSH)
        return c->head.opcode == FUSE_FSYNC || relay_is_change(c->ask->body + RELAY_HEAD);
    const struct saved_guest_handle *h = relay_handle_find(c->u, c->handle);
    return !h || (h->flags & O_ACCMODE) != O_RDONLY;
}

int relay_unsynced_ask(struct relay_unsynced *u, struct relay_ask *a, struct buf **ret,
                       struct bytes *ret_answer)
{
    struct relay_call c CLEANUP(relay_call_finish) = {0};

    pthread_mutex_lock(&u->lock);
    relay_call_init(&c, u, a);
    const int r = serve(&c);
    lost_locks_observe(&c, r);
    if (r == 0)
        show_written_size(&c);
    const bool has_failed = reports_failed_change(&c, r);
    pthread_mutex_unlock(&u->lock);
    /* The user may next save the file elsewhere. EIO stays if a signal ends the wait: a loss is reported only once. */
    if (has_failed)
        (void)!relay_nodes_settle(u->nodes, r == -ERR_CLOSED, a->cancel);
    if (r < 0)
        return r;
    *ret = TAKE(c.reply);
    *ret_answer = c.answer;
    return 0;
}

/* --- the end of marks --- */

static void append_ino(void *ino, void *value UNUSED, void *inos)
{
    g_array_append_vals(inos, ino, 1);
}

int relay_unsynced_resume(struct relay_unsynced *u, struct relay_ask *a)
{
    g_autoptr(GArray) inos = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    struct relay_call c CLEANUP(relay_call_finish) = {0};
    int r = 0;

    pthread_mutex_lock(&u->lock);
    relay_call_init(&c, u, a);
    g_hash_table_foreach(u->files, append_ino, inos);
    for (guint i = 0; i < inos->len && r == 0; i++) /* some losses may not be known yet */
        r = outcome_settle(&c, g_array_index(inos, uint64_t, i), false);
    if (r == 0)
        marks_resume(u->marks, &u->losses);
    pthread_mutex_unlock(&u->lock);
    return r;
}

void relay_unsynced_expire(struct relay_unsynced *u)
{
    g_autoptr(GArray) due = marks_list(u->marks, true);

    pthread_mutex_lock(&u->lock);
    for (guint i = 0; i < due->len; i++)
        expire(u, g_array_index(due, uint64_t, i));
    pthread_mutex_unlock(&u->lock);
}
