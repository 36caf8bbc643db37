/* SPDX-License-Identifier: Apache-2.0 */
/*
 * binding.c - holds changes back while a node that the mount has left may still store older ones.
 *
 * Changes are sent under a binding to one node's session (fs/guest/binding.c). A change is outstanding while it is
 * in flight, if its outcome is unknown, or if it is a write that has not been flushed. A binding with outstanding
 * changes is settled before it is replaced. So there is only ever one, however often the mount fails over.
 *
 * Functions that take a struct relay_binding need the lock.
 */
#include "cluster/base/limits.h"
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/saved/rename_attempt.h"

#define RESOLVE_MS  500 /* the watcher has to notice soon that the node stops */
#define RESOLVE_MAX 10  /* attempts before an error has the binding retired */

struct unflushed {
    uint64_t handle;
    uint64_t written; /* when its last write was answered */
};

void relay_binding_init(struct relay_binding *b, struct saved *saved)
{
    b->record = saved_inherit_one(saved, SAVED_GUEST_BINDING);
    b->unflushed = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    if (b->record->outstanding)
        b->doubt = ++b->clock;
}

void relay_binding_finish(struct relay_binding *b)
{
    g_hash_table_unref(b->unflushed);
    saved_remove(b->record);
}

/* --- what is outstanding --- */

static void save(struct relay_binding *b)
{
    b->record->outstanding = b->in_flight || b->doubt || g_hash_table_size(b->unflushed);
    saved_order();
}

static uint32_t opcode_of(const uint8_t *request)
{
    return get_le32(request + offsetof(struct fuse_in_header, opcode));
}

/* Of a WRITE, FLUSH, FSYNC or RELEASE. */
static uint64_t handle_of(const uint8_t *request)
{
    return get_le64(request + sizeof(struct fuse_in_header));
}

/* Readers close and lock files, too, and must not wait. */
bool relay_is_change(const uint8_t *request)
{
    const uint32_t opcode = opcode_of(request);

    return opcode != GUEST_REOPEN && !(opcode_row(opcode).classes & OPCODE_NO_BINDING) &&
           guest_has_effect(opcode, request + sizeof(struct fuse_in_header));
}

/* The node has flushed a synchronous write or a mapped page, if it has written all of it. */
bool relay_may_be_buffered(const uint8_t *request, struct bytes answer)
{
    const size_t head = sizeof(struct fuse_out_header);
    struct fuse_write_in in;

    if (opcode_of(request) != FUSE_WRITE)
        return false;
    memcpy(&in, request + sizeof(struct fuse_in_header), sizeof(in));
    if (answer.n < head + sizeof(struct fuse_write_out) || get_le32(answer.p + head) != in.size)
        return true;
    return !(in.flags & O_DSYNC) && !(in.write_flags & FUSE_WRITE_CACHE);
}

/* error: a positive errno, or 0; EAGAIN: it was not executed. A change that the node has given up may still be applied. */
static void note_change(struct relay_binding *b, const uint8_t *request, int error,
                        struct bytes answer)
{
    b->in_flight--;
    if (error == EIO || error == EINTR) {
        b->doubt = ++b->clock;
    } else if (error != GUEST_UNBOUND && error != EAGAIN &&
               relay_may_be_buffered(request, answer)) {
        const struct unflushed u = {handle_of(request), ++b->clock};
        g_hash_table_add(b->unflushed, g_memdup2(&u, sizeof(u)));
    }
    if (error == GUEST_UNBOUND)
        b->record->usable = false;
    save(b);
}

/* done: the binding's node has executed it without an error. A RELEASE does not wait for its flush. */
static void note_other(struct relay_binding *b, const uint8_t *request, uint64_t began, bool done)
{
    const uint32_t opcode = opcode_of(request);

    if (opcode != FUSE_FLUSH && opcode != FUSE_FSYNC && opcode != FUSE_RELEASE)
        return;
    const uint64_t handle = handle_of(request);
    const struct unflushed *u = g_hash_table_lookup(b->unflushed, &handle);
    if (!u)
        return;
    if (opcode == FUSE_RELEASE)
        b->doubt = ++b->clock;
    if (opcode == FUSE_RELEASE || (done && u->written <= began))
        g_hash_table_remove(b->unflushed, &handle);
    save(b);
}

void relay_binding_stored(struct relay_nodes *n, uint32_t node, uint64_t handle)
{
    struct relay_binding *b = &n->binding;

    if (node != b->record->node)
        return;
    g_hash_table_remove(b->unflushed, &handle);
    if (n->stored)
        n->stored(n->stored_ctx, handle);
    save(b);
}

static bool is_bound(const struct relay_binding *b, uint32_t node)
{
    return b->record->usable && b->record->node == node;
}

static struct guest_settle_in settle_request(const struct relay_binding *b, bool retire)
{
    return (struct guest_settle_in){
        {b->record->session, b->record->ticket}, .node = b->record->node, .retire = retire};
}

/* doubt: as it was before the request that has settled it. */
static void end_doubt(struct relay_binding *b, uint64_t doubt)
{
    if (b->doubt == doubt)
        b->doubt = 0;
    save(b);
}

/* The request's generation fences the abandoned changes that have not arrived yet. */
void relay_binding_resolve(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel)
{
    struct relay_binding *b = &n->binding;

    pthread_mutex_lock(&n->lock);
    const uint64_t doubt = is_bound(b, node) && b->record->outstanding ? b->doubt : 0;
    const struct guest_settle_in in = settle_request(b, false);
    pthread_mutex_unlock(&n->lock);
    if (!doubt)
        return;
    struct relay_own q = {.opcode = GUEST_SETTLE,
                          .in = bytes_of(&in, sizeof(in)),
                          .ms = RESOLVE_MS,
                          .cancel = cancel};
    int r = relay_say(n, node, &q, NULL);
    enc_finish(&q.out);
    if (r == -ERR_TIMEOUT)
        relay_nodes_interrupt(n, node, q.unique);
    pthread_mutex_lock(&n->lock);
    if (r == 0 && q.error == 0)
        end_doubt(b, doubt);
    pthread_mutex_unlock(&n->lock);
}

/* --- replacing the binding: the lock is held, but not while they wait --- */

/* 0, a positive errno or a negative code. It pauses after an errno that is worth another attempt. */
static int query(struct relay_nodes *n, uint32_t node, unsigned opcode, struct bytes in,
                 struct client_cancel *cancel, struct enc *ret)
{
    pthread_mutex_unlock(&n->lock);
    int r = relay_query_node(n, node, opcode, in, cancel, ret);
    if (r > 0)
        relay_pause(cancel, PAUSE_MS);
    pthread_mutex_lock(&n->lock);
    return r == EUSERS ? -ERR_IO : r;
}

static int settle(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel)
{
    struct relay_binding *b = &n->binding;
    const struct guest_settle_in in = settle_request(b, true);
    struct enc out CLEANUP(enc_finish) = {0};
    int r = query(n, node, GUEST_SETTLE, bytes_of(&in, sizeof(in)), cancel, &out);

    if (r > 0 && !b->waiting) {
        log_event(LOG_WARN,
                  "changes wait for=n%u session=%" G_GUINT64_FORMAT ": it may still store earlier "
                  "ones, until it answers or its session expires (about %d s)",
                  in.node, in.binding.session, SESSION_TIMEOUT_MS / 1000);
        b->waiting = true;
    }
    return r > 0 ? -ERR_BUSY : r;
}

/* Changes that are still in flight no longer count, because they have an earlier epoch. */
static void begin_epoch(struct relay_binding *b)
{
    if (b->waiting)
        log_event(LOG_INFO, "changes resume");
    b->waiting = false;
    b->in_flight = 0;
    b->doubt = 0;
    g_hash_table_remove_all(b->unflushed);
    b->record->epoch = (uint16_t)(b->record->epoch % UINT16_MAX + 1);
    save(b);
}

static int bind_to(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel)
{
    struct saved_binding *record = n->binding.record;
    struct enc out CLEANUP(enc_finish) = {0};
    struct guest_binding made;

    begin_epoch(&n->binding);
    const struct guest_bind_in in = {.epoch = record->epoch};
    int r = query(n, node, GUEST_BIND, bytes_of(&in, sizeof(in)), cancel, &out);
    if (r)
        return r > 0 ? -ERR_BUSY : r;
    if (out.n != sizeof(made))
        return -ERR_IO;
    memcpy(&made, out.p, sizeof(made));
    record->session = made.session;
    record->ticket = made.ticket;
    record->node = node;
    saved_order();
    record->usable = true;
    return 0;
}

/* -ERR_BUSY: try again. */
static int renew(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel)
{
    struct relay_binding *b = &n->binding;

    if (relay_is_cancelled(cancel))
        return -ERR_CANCELED;
    if (n->node != node)
        return -ERR_BUSY;
    if (b->renewing) {
        cond_wait_until(&n->changed, &n->lock, clock_deadline(PAUSE_MS));
        return -ERR_BUSY;
    }
    b->renewing = true;
    b->record->usable = false;
    saved_order();
    int r = b->record->outstanding ? settle(n, node, cancel) : 0;
    if (r == 0)
        r = bind_to(n, node, cancel);
    b->renewing = false;
    pthread_cond_broadcast(&n->changed);
    return r;
}

/* --- requests --- */

/* Settles the binding at its own node and keeps it, so that other programs go on. -ERR_BUSY: try again. */
static int resolve(struct relay_nodes *n, uint32_t node, struct client_cancel *cancel)
{
    struct relay_binding *b = &n->binding;
    const struct guest_settle_in in = settle_request(b, false);
    const uint64_t doubt = b->doubt;
    struct enc out CLEANUP(enc_finish) = {0};
    const int r = query(n, node, GUEST_SETTLE, bytes_of(&in, sizeof(in)), cancel, &out);

    if (r == 0)
        end_doubt(b, doubt);
    return r > 0 ? -ERR_BUSY : r;
}

/* A node never finds a valid binding settled while other programs keep it busy or rewrite a file. So in the end it is
 * retired, which holds their changes back. */
int relay_nodes_settle(struct relay_nodes *n, bool unanswered, struct client_cancel *cancel)
{
    const struct relay_binding *b = &n->binding;
    unsigned attempts = 0;
    uint32_t node;
    int r = -ERR_BUSY;

    pthread_mutex_lock(&n->lock);
    const uint16_t epoch = b->record->epoch;
    while (r == -ERR_BUSY && b->record->outstanding && b->record->epoch == epoch) {
        pthread_mutex_unlock(&n->lock);
        r = relay_need_node(n, cancel, &node);
        pthread_mutex_lock(&n->lock);
        if (r < 0 || b->record->epoch != epoch)
            break;
        if (!is_bound(b, node))
            r = renew(n, node, cancel);
        else if (unanswered && b->doubt)
            r = attempts++ < RESOLVE_MAX ? resolve(n, node, cancel) : renew(n, node, cancel);
    }
    pthread_mutex_unlock(&n->lock);
    return r == -ERR_BUSY ? 0 : r;
}

static int ask_change(struct relay_nodes *n, struct relay_ask *a, uint32_t node, struct buf **ret,
                      struct bytes *ret_answer)
{
    struct relay_binding *b = &n->binding;
    uint8_t *request = a->body + RELAY_HEAD;
    struct buf *reply = NULL;
    struct bytes answer = BYTES_NONE;

    pthread_mutex_lock(&n->lock);
    int r = is_bound(b, node) ? 0 : renew(n, node, a->cancel);
    const uint16_t epoch = b->record->epoch;
    if (r == 0 && a->needs_epoch && a->epoch != epoch) {
        a->epoch = epoch;
        r = RELAY_OTHER_EPOCH;
    }
    if (r == 0) {
        b->in_flight++;
        if (a->attempt)
            a->attempt->guest.ticket = b->record->ticket;
        save(b);
    }
    pthread_mutex_unlock(&n->lock);
    if (r)
        return r;
    guest_set_epoch(request, epoch);
    r = relay_ask_node(n, a, node, &reply, &answer);
    const int error = r == 0 ? relay_error_of(answer) : r == -ERR_BUSY ? EAGAIN : EIO;
    if (a->attempt && error && error != EIO && error != EINTR) /* it has changed nothing */
        a->attempt->guest.ticket = 0;
    pthread_mutex_lock(&n->lock);
    if (epoch == b->record->epoch)
        note_change(b, request, error, answer);
    pthread_mutex_unlock(&n->lock);
    if (error == GUEST_UNBOUND) {
        buf_unref(reply);
        return -ERR_BUSY;
    }
    if (r == 0) {
        *ret = reply;
        *ret_answer = answer;
    }
    return r;
}

int relay_binding_ask(struct relay_nodes *n, struct relay_ask *a, uint32_t node, struct buf **ret,
                      struct bytes *ret_answer)
{
    struct relay_binding *b = &n->binding;
    const uint8_t *request = a->body + RELAY_HEAD;

    if (relay_is_change(request))
        return ask_change(n, a, node, ret, ret_answer);
    pthread_mutex_lock(&n->lock);
    const uint64_t began = b->clock;
    pthread_mutex_unlock(&n->lock);
    int r = relay_ask_node(n, a, node, ret, ret_answer);
    pthread_mutex_lock(&n->lock);
    note_other(b, request, began,
               r == 0 && relay_error_of(*ret_answer) == 0 && node == b->record->node);
    pthread_mutex_unlock(&n->lock);
    return r;
}
