/* SPDX-License-Identifier: Apache-2.0 */
/* requests.c - serves one request of the kernel: passes it to a node, and the answer back. */
#include <errno.h>
#include <stdio.h>
#include "fs/fuse/base/caller_process.h"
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

static bool pass_answer(struct relay *r, struct fuse_in_header *h, const struct relay_original *was,
                        struct bytes answer)
{
    union {
        struct fuse_out_header h;
        uint8_t bytes[RELAY_NAMES_ANSWER_MAX];
    } copy;
    uint64_t entered = 0;

    if (!kernel_answer_fits(h, answer) || is_lost_file(r, h, answer))
        return false;
    const uint64_t opened = kernel_opened_by(h, answer);
    if (opened)
        relay_files_opened(r->files, opened, kernel_access_mode(h));
    struct rename_attempt *attempt = kernel_error_of(answer) ? NULL : slot_rename_attempt();
    if (answer.n <= sizeof(copy) && (!attempt || rename_attempt_note(attempt))) {
        answer.p = memcpy(&copy, answer.p, answer.n);
        entered = relay_names_answer(r->names, h, was, &copy.h);
    }
    if (kernel_answer(r->device, h, answer, r->features & FUSE_DIRECT_IO_ALLOW_MMAP))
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
static void name_caller(struct worker *w)
{
    const struct caller_process process = caller_process(w->h->pid, w->h->opcode);
    enc_reset(&w->caller);
    enc_u32(&w->caller, process.pid);
    enc_bytes(&w->caller, bytes_str(process.command));
    w->ask.caller = enc_view(&w->caller);
}

/* For a LOOKUP that the node has refused: replaces the reply if the refusal has to wait (names.h). The request stays
 * as it is, because a restart may repeat it. */
static void defer_refusal(struct worker *w, struct buf **reply, struct bytes *answer)
{
    struct relay *r = w->relay;
    struct enc body CLEANUP(enc_finish) = {0};
    struct buf *other = NULL;
    struct bytes found = BYTES_NONE;

    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, w->h, w->h->len);
    put_le32(body.p + RELAY_HEAD + offsetof(struct fuse_in_header, uid), GUEST_ANY_USER);
    struct relay_ask a = {
        .body = body.p, .len = w->h->len, .again = true, .small = true, .cancel = &w->cancel};
    if (relay_unsynced_ask(r->unsynced, &a, &other, &found) < 0)
        return;
    const fs_ino ino = kernel_size_shown(w->h, found).ino;
    if (ino && relay_names_defer_refusal(r->names, w->h, ino)) {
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

/* Asks the node and answers the kernel. */
static void pass_on(struct worker *w)
{
    struct relay *r = w->relay;
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;
    struct relay_io io;
    const struct fuse_read_in *read = (const void *)(w->h + 1);
    const struct relay_original was = relay_names_request(r->names, w->h);
    struct dirty_pages_request pages;

    if (relay_names_take_refusal(r->names, w->h)) {
        kernel_refuse(r->device, w->h->unique, EACCES);
        return;
    }
    if (!dirty_pages_begin(&pages, w->h))
        return;
    if (w->h->opcode == FUSE_RELEASE && !slot_is_repeated()) /* too high a count does no harm */
        relay_files_closed(r->files, w->h->nodeid);
    struct read_order *order =
        kernel_fills_cache(w->h) ? relay_files_read_begin(r->files, w->h->nodeid) : NULL;
    relay_files_io_begin(r->files, &io, w->h);
    kernel_encode(w->h);
    if (w->h->opcode == FUSE_WRITE && dirty_pages_may_buffer(w->h->nodeid))
        ((struct fuse_write_in *)(void *)(w->h + 1))->write_flags |= GUEST_WRITE_MAY_BUFFER;
    w->ask.attempt = slot_rename_attempt();
    int err = relay_barrier_ask(w, &reply, &answer);
    if (err == 0 && w->h->opcode == FUSE_LOOKUP && (r->features & FUSE_POSIX_ACL) &&
        kernel_answer_fits(w->h, answer) && kernel_error_of(answer) == EACCES)
        defer_refusal(w, &reply, &answer);
    relay_files_io_end(r->files, &io, w->h, err < 0 ? BYTES_NONE : answer);

    if (r->debug)
        (void)fprintf(stderr, "opcode %u of inode %llu: %s, %zu bytes\n", w->h->opcode,
                      (unsigned long long)w->h->nodeid, err ? err_text(err) : "answered", answer.n);
    if (order && answer.n == sizeof(struct fuse_out_header) &&
        relay_files_is_behind_end(r->files, w->h->nodeid, read->offset, &w->cancel))
        read_order_yield(TAKE(order), w->began_ns);
    if (err < 0)
        kernel_refuse(r->device, w->h->unique, errno_of(err));
    else if (!pass_answer(r, w->h, &was, answer))
        kernel_refuse(r->device, w->h->unique, EIO);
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

static void take_forgets(struct worker *w)
{
    struct relay *r = w->relay;
    const struct fuse_batch_forget_in *in = (const void *)(w->h + 1);
    const struct fuse_forget_in *one = (const void *)(w->h + 1);

    pthread_mutex_lock(&r->lock);
    if (w->h->opcode == FUSE_BATCH_FORGET) {
        const struct fuse_forget_one *each = (const void *)(in + 1);
        for (uint32_t i = 0; i < in->count; i++)
            queue_forget(r, each[i].nodeid, each[i].nlookup);
    } else {
        queue_forget(r, w->h->nodeid, one->nlookup);
    }
    if (r->forgets->len >= FORGETS_MAX)
        relay_send_forgets(r);
    pthread_mutex_unlock(&r->lock);
}

/* --- INTERRUPT --- */

static void take_interrupt(struct worker *w)
{
    struct relay *r = w->relay;
    uint64_t unique = ((const struct fuse_interrupt_in *)(const void *)(w->h + 1))->unique;
    bool found = false;

    pthread_mutex_lock(&r->lock);
    for (GList *l = r->threads.head; l; l = l->next) {
        struct worker *other = l->data;
        if (other != w && other->busy && other->h->unique == unique)
            found = other->interrupted = true;
    }
    pthread_cond_broadcast(&r->changed);
    pthread_mutex_unlock(&r->lock);
    if (!found) /* its thread has just read it: the kernel says it again, unless it was answered */
        kernel_refuse(r->device, w->h->unique, EAGAIN);
}

/* --- any request --- */

/* Returns an errno, or 0. */
static int run_command(struct worker *w)
{
    const size_t at = sizeof(*w->h) + FUSE_COMPAT_SETXATTR_IN_SIZE + sizeof(WRITEBACK_XATTR);

    if (!bytes_eq(bytes_of((const uint8_t *)w->h + at, w->h->len - at),
                  bytes_str(WRITEBACK_RESUME)))
        return EINVAL;
    const int err = relay_unsynced_resume(w->relay->unsynced, &w->ask);
    return err ? errno_of(err) : 0;
}

/* The FLUSH of a thread that has been let go is needed only for its unlock. The RELEASE has the writes stored. */
static bool skip_flush(const struct worker *w)
{
    struct relay_unsynced *u = w->relay->unsynced;

    if (w->kind != REQUEST_FLUSHES || !interrupt_is_leaving((pid_t)w->h->pid))
        return false;
    if (relay_unsynced_has_writes(u, w->flush.handle)) {
        interrupt_log_file((pid_t)w->h->pid, w->flush.nodeid);
        barrier_note_abandoned(w->relay->barrier, w->h->pid);
    }
    return !relay_unsynced_may_be_locked(u, w->flush.handle);
}

void relay_serve(struct worker *w)
{
    int error = skip_flush(w) ? EINTR : relay_apply_privilege(w->h);

    if (error || relay_is_command(w->h)) {
        kernel_refuse(w->relay->device, w->h->unique, error ? error : run_command(w));
        return;
    }
    if (!(w->relay->features & FUSE_HANDLE_KILLPRIV_V2))
        relay_flag_truncation(w->h);
    switch (w->h->opcode) {
    case FUSE_INTERRUPT:
        take_interrupt(w);
        break;
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
        take_forgets(w);
        break;
    case FUSE_DESTROY: /* the end of relay_nodes says it */
        kernel_refuse(w->relay->device, w->h->unique, 0);
        break;
    default:
        name_caller(w);
        pass_on(w);
    }
}
