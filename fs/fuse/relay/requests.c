/* SPDX-License-Identifier: Apache-2.0 */
/* requests.c - serves one request of the kernel: passes it to a node, and the answer back. */
#include <errno.h>
#include <stdio.h>
#include "fs/fuse/base/caller_process.h"
#include "fs/fuse/base/held_locks.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/fuse/relay/privilege.h"
#include "fs/fuse/relay/relay_impl.h"
#include "fs/saved/rename_attempt.h"
#include "fs/saved/resume.h"

#define FORGETS_MAX 512

/* --- answers --- */

static int errno_of(int r)
{
    return r == -ERR_TLS || r == -ERR_DENIED ? EACCES : err_errno(r);
}

/* The node has lost an open file, or may not serve it any more. Some calls on a descriptor name only the inode. */
static bool is_lost_file(struct relay *r, const struct fuse_in_header *h, struct bytes answer)
{
    return kernel_error_of(answer) == ESTALE && h->opcode != FUSE_OPEN &&
           relay_files_is_open(r->files, h->nodeid);
}

/* The lock is held, for both. */
static void queue_inode_forget(struct relay *r, fs_ino ino, uint64_t lookups)
{
    const struct fuse_forget_one f = {ino, relay_cache_forget(r->cache, ino, lookups)};

    if (f.nlookup > 0)
        g_array_append_val(r->forgets, f);
}

static void queue_forget(struct relay *r, uint64_t id, uint64_t lookups)
{
    queue_inode_forget(r, relay_names_forget(r->names, id, lookups), lookups);
}

/* Files are read and written past the page cache: a guest is not notified of stale pages, and size and time may not
 * show them. */
static bool is_direct(const struct relay *r)
{
    return r->features & FUSE_DIRECT_IO_ALLOW_MMAP;
}

/* Returns the FOPEN_ flags to add. Before Linux 6.6, a CREATE that finds the file may leave its old pages. */
static uint32_t note_open(struct relay_request *q, uint64_t ino, struct bytes answer)
{
    struct relay *r = q->relay;

    relay_files_opened(r->files, ino, kernel_access_mode(q->h),
                       is_direct(r) ? kernel_stamp_opened(q->h, answer) : 0);
    if (!is_direct(r))
        return 0;
    return FOPEN_DIRECT_IO |
           (relay_files_keeps_pages(r->files, ino, q->ask.cancel) ? FOPEN_KEEP_CACHE : 0);
}

static bool pass_answer(struct relay_request *q, const struct relay_original *was,
                        struct bytes answer)
{
    struct relay *r = q->relay;
    struct fuse_in_header *h = q->h;
    union {
        struct fuse_out_header h;
        uint8_t bytes[RELAY_NAMES_ANSWER_MAX];
    } copy;
    uint64_t entered = 0;

    if (!kernel_answer_fits(h, answer) || is_lost_file(r, h, answer))
        return false;
    const uint64_t opened = kernel_opened_by(h, answer);
    const uint32_t open_flags = opened ? note_open(q, opened, answer) : 0;
    struct rename_attempt *attempt = kernel_error_of(answer) ? NULL : slot_rename_attempt();
    if (answer.n <= sizeof(copy) && (!attempt || rename_attempt_note(attempt))) {
        answer.p = memcpy(&copy, answer.p, answer.n);
        entered = relay_names_answer(r->names, h, was, &copy.h);
    }
    if (kernel_answer(r->device, h, answer, open_flags))
        return true;
    if (opened) {
        relay_files_closed(r->files, opened);
        barrier_forget_open(r->barrier, kernel_handle_opened(h, answer));
    }
    pthread_mutex_lock(&r->lock);
    if (entered)
        queue_forget(r, entered, 1);
    pthread_mutex_unlock(&r->lock);
    return false;
}

/* The node reports who makes the load, and only this machine knows the process. */
static void name_caller(struct relay_request *q)
{
    const struct caller_process process = caller_process(q->h->pid, q->h->opcode);
    enc_u32(&q->caller, process.pid);
    enc_bytes(&q->caller, bytes_str(process.command));
    q->ask.caller = enc_view(&q->caller);
}

/* For a LOOKUP that the node has refused: replaces the reply if the refusal has to wait (names.h). The request stays
 * as it is, because a restart may repeat it. */
static void defer_refusal(struct relay_request *q, struct buf **reply, struct bytes *answer)
{
    struct relay *r = q->relay;
    struct enc body CLEANUP(enc_finish) = {0};
    struct buf *other = NULL;
    struct bytes found = BYTES_NONE;

    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, q->h, q->h->len);
    put_le32(body.p + RELAY_HEAD + offsetof(struct fuse_in_header, uid), GUEST_ANY_USER);
    struct relay_ask a = {
        .body = body.p, .len = q->h->len, .again = true, .small = true, .cancel = q->ask.cancel};
    if (relay_unsynced_ask(r->unsynced, &a, &other, &found) < 0)
        return;
    const fs_ino ino = kernel_size_shown(q->h, found).ino;
    if (ino && relay_names_defer_refusal(r->names, q->h, ino)) {
        buf_unref(*reply);
        *reply = TAKE(other);
        *answer = found;
    } else if (ino) {
        pthread_mutex_lock(&r->lock);
        queue_inode_forget(r, ino, 1);
        pthread_mutex_unlock(&r->lock);
    }
    buf_unref(other);
}

static bool is_refused(const struct fuse_in_header *h, struct bytes answer, int error)
{
    return kernel_answer_fits(h, answer) && kernel_error_of(answer) == error;
}

/* As relay_barrier_ask. The node refuses a former owner, whose request is repeated if a capability allows it. */
static int ask_node(struct relay_request *q, struct buf **ret, struct bytes *ret_answer)
{
    const uint32_t gid = q->h->gid;

    if (!(q->relay->features & FUSE_HANDLE_KILLPRIV_V2) || !relay_needs_owner_check(q->h))
        return relay_barrier_ask(q, ret, ret_answer);
    q->h->gid = GUEST_CHECK_OWNER;
    const int r = relay_barrier_ask(q, ret, ret_answer);
    q->h->gid = gid;
    if (r < 0 || !is_refused(q->h, *ret_answer, GUEST_NOT_OWNER) ||
        !relay_may_act_as_owner(q->h, *ret_answer))
        return r;
    buf_unref(TAKE(*ret));
    *ret_answer = BYTES_NONE;
    return relay_barrier_ask(q, ret, ret_answer);
}

/* Asks the node and answers the kernel. */
static void pass_on(struct relay_request *q)
{
    struct relay *r = q->relay;
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;
    struct relay_io io;
    const struct fuse_read_in *read = (const void *)(q->h + 1);
    const struct relay_original was = relay_names_request(r->names, q->h);
    struct dirty_pages_request pages;

    if (relay_names_take_refusal(r->names, q->h)) {
        kernel_refuse(r->device, q->h->unique, EACCES);
        return;
    }
    if (!dirty_pages_begin(&pages, q->h))
        return;
    if (q->h->opcode == FUSE_RELEASE && !slot_is_repeated()) /* too high a count does no harm */
        relay_files_closed(r->files, q->h->nodeid);
    struct read_order *order =
        kernel_fills_cache(q->h) ? relay_files_read_begin(r->files, q->h->nodeid) : NULL;
    int err = relay_files_io_begin(r->files, &io, q->h, is_direct(r), q->ask.cancel);
    kernel_encode(q->h);
    if (q->h->opcode == FUSE_WRITE && dirty_pages_may_buffer(q->h->nodeid))
        ((struct fuse_write_in *)(void *)(q->h + 1))->write_flags |= GUEST_WRITE_MAY_BUFFER;
    q->ask.attempt = slot_rename_attempt();
    if (err == 0)
        err = ask_node(q, &reply, &answer);
    if (err == 0 && q->h->opcode == FUSE_LOOKUP && (r->features & FUSE_POSIX_ACL) &&
        is_refused(q->h, answer, EACCES))
        defer_refusal(q, &reply, &answer);
    relay_files_io_end(r->files, &io, q->h, err < 0 ? BYTES_NONE : answer);

    if (r->debug)
        (void)fprintf(stderr, "opcode %u of inode %llu: %s, %zu bytes\n", q->h->opcode,
                      (unsigned long long)q->h->nodeid, err ? err_text(err) : "answered", answer.n);
    if (order && answer.n == sizeof(struct fuse_out_header) &&
        relay_files_is_behind_end(r->files, q->h->nodeid, read->offset, q->ask.cancel))
        read_order_yield(TAKE(order), q->worker->began_ns);
    if (err < 0)
        kernel_refuse(r->device, q->h->unique, errno_of(err));
    else if (is_refused(q->h, answer, GUEST_NOT_OWNER))
        kernel_refuse(r->device, q->h->unique, EPERM);
    else if (!pass_answer(q, &was, answer))
        kernel_refuse(r->device, q->h->unique, EIO);
    if (order)
        read_order_end(order, err == 0 && answer.n < sizeof(struct fuse_out_header) + read->size);
    dirty_pages_end(&pages);
    buf_unref(reply);
}

/* --- FORGET --- */

/* Many in one message: no program waits for it. */
static void tell_forgets(struct relay *r, const GArray *forgets)
{
    struct fuse_batch_forget_in in = {.count = forgets->len};
    size_t n = forgets->len * sizeof(struct fuse_forget_one);
    struct enc e CLEANUP(enc_finish) = {0};

    enc_raw(&e, &in, sizeof(in));
    enc_raw(&e, forgets->data, n);
    relay_nodes_tell(r->nodes, 0, FUSE_BATCH_FORGET, enc_view(&e));
}

void relay_send_forgets(struct relay *r)
{
    GArray *all = r->forgets;

    if (all->len == 0)
        return;
    r->forgets = g_array_new(FALSE, FALSE, sizeof(struct fuse_forget_one));
    pthread_mutex_unlock(&r->lock);
    tell_forgets(r, all);
    g_array_free(all, TRUE);
    pthread_mutex_lock(&r->lock);
}

static void take_forgets(struct relay_request *q)
{
    struct relay *r = q->relay;
    const struct fuse_batch_forget_in *in = (const void *)(q->h + 1);
    const struct fuse_forget_in *one = (const void *)(q->h + 1);

    pthread_mutex_lock(&r->lock);
    if (q->h->opcode == FUSE_BATCH_FORGET) {
        const struct fuse_forget_one *each = (const void *)(in + 1);
        for (uint32_t i = 0; i < in->count; i++)
            queue_forget(r, each[i].nodeid, each[i].nlookup);
    } else {
        queue_forget(r, q->h->nodeid, one->nlookup);
    }
    if (r->forgets->len >= FORGETS_MAX)
        relay_send_forgets(r);
    pthread_mutex_unlock(&r->lock);
}

/* --- any request --- */

/* Returns an errno, or 0. */
static int run_command(struct relay_request *q)
{
    const size_t at = sizeof(*q->h) + FUSE_COMPAT_SETXATTR_IN_SIZE + sizeof(WRITEBACK_XATTR);

    if (!bytes_eq(bytes_of((const uint8_t *)q->h + at, q->h->len - at),
                  bytes_str(WRITEBACK_RESUME)))
        return EINVAL;
    const int err = relay_unsynced_resume(q->relay->unsynced, &q->ask);
    return err ? errno_of(err) : 0;
}

/* The FLUSH of a thread that has been let go is needed only for its unlock. The RELEASE has the writes stored. */
static bool skip_flush(const struct relay_request *q)
{
    struct relay_unsynced *u = q->relay->unsynced;

    if (q->worker->kind != REQUEST_FLUSHES || !interrupt_is_leaving((pid_t)q->h->pid))
        return false;
    if (relay_unsynced_has_writes(u, q->flush.handle)) {
        interrupt_log_file((pid_t)q->h->pid, q->flush.nodeid);
        barrier_note_abandoned(q->relay->barrier, q->h->pid);
    }
    return !relay_unsynced_may_be_locked(u, q->flush.handle);
}

static void serve(struct relay_request *q)
{
    int error = skip_flush(q) ? EINTR : relay_apply_privilege(q->h);

    if (error || relay_is_command(q->h)) {
        kernel_refuse(q->relay->device, q->h->unique, error ? error : run_command(q));
        return;
    }
    if (!(q->relay->features & FUSE_HANDLE_KILLPRIV_V2))
        relay_flag_truncation(q->h);
    switch (q->h->opcode) {
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
        take_forgets(q);
        break;
    case FUSE_DESTROY: /* the end of relay_nodes says it */
        kernel_refuse(q->relay->device, q->h->unique, 0);
        break;
    default:
        name_caller(q);
        pass_on(q);
    }
}

/* The node has the usual limits. This one keeps workers for the unlock where they are short. */
static bool admit_waiter(struct worker *w)
{
    struct workers *pool = w->pool;
    unsigned waiters = 1;

    pthread_mutex_lock(&pool->lock);
    for (const GList *l = pool->busy.head; l; l = l->next)
        waiters += ((const struct worker *)l->data)->unbounded;
    w->unbounded = waiters <= pool->max * 7 / 8 && waiters < pool->count;
    pthread_mutex_unlock(&pool->lock);
    return w->unbounded;
}

void relay_serve(struct worker *w)
{
    struct fuse_in_header *h = w->h;
    struct relay_request q = {.relay = w->pool->ctx, .worker = w, .h = h};

    if (h->opcode == FUSE_WRITE && !(request_classes(h->opcode, h + 1) & OPCODE_REPEATS))
        slot_defer_pause(); /* it may have to drop pages */
    if (h->opcode == FUSE_SETXATTR && (q.relay->features & FUSE_SETXATTR_EXT))
        kernel_shorten_setxattr(h);
    if (h->opcode == FUSE_FLUSH)
        q.flush = (struct relay_flush){h->nodeid, request_handle(h)};
    q.ask = (struct relay_ask){.body = (uint8_t *)h - RELAY_HEAD,
                               .len = h->len,
                               .again = kernel_may_repeat(h),
                               .waits = kernel_waits_for_lock(h),
                               .small = kernel_asks_small(h),
                               .unique = h->unique,
                               .cancel = &w->cancel};
    worker_watch(w, &q);
    if (q.ask.waits && !admit_waiter(w)) {
        kernel_refuse(q.relay->device, h->unique, ENOLCK);
    } else {
        slot_await_unlocks();
        serve(&q);
    }
    worker_unwatch(w);
    enc_finish(&q.caller);
}
