/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outcome.c - finds out what has become of the writes and locks of a guest's handles, and marks the files.
 *
 * Usually the state that comes with each reply tells (struct guest_file_state). If it is of another opening, or
 * missing, as at the start of a generation, the mount *probes* the handle with a FLUSH of its own.
 */
#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "cluster/base/thread.h"
#include "fs/fuse/base/lock_fence.h"
#include "fs/fuse/relay/unsynced_impl.h"

/* The numbers of polls begin here, above those of the kernel and of failover.c. */
#define FIRST_POLL     (UINT64_C(3) << 62)
#define POLL_MS        10
#define CANCEL_POLL_MS 50

/* --- the writes of one handle --- */

static bool is_comparable(const struct relay_call *c, const struct saved_guest_handle *h)
{
    return c->state.opening && c->state.opening == h->opening;
}

static void adopt_state(const struct guest_file_state *state, struct saved_guest_handle *h)
{
    h->losses = state->losses;
    saved_order();
    h->opening = state->opening;
}

static void add_writes(struct relay_unsynced *u, struct saved_guest_handle *h, uint64_t from,
                       uint64_t size)
{
    h->from = h->writer.written ? MIN(h->from, from) : from;
    h->size = h->writer.written || h->rewrites ? MAX(h->size, size) : size;
    h->failed_write = h->failed_sync = false;
    h->described = ++u->clock;
    saved_order();
    h->writer.written = h->described;
}

static void end_covered_writes(const struct relay_call *c, struct saved_guest_handle *h)
{
    if (h->writer.written <= c->began)
        h->writer.written = 0;
}

static void note_loss(struct relay_unsynced *u, uint64_t ino)
{
    losses_add(&u->losses, u->saved, ino, -EIO);
    for (const GList *l = relay_handles_of(u, ino); l; l = l->next)
        ((struct saved_guest_handle *)l->data)->saw_loss = true;
}

static struct saved_guest_handle *find_rewriter(const struct relay_unsynced *u, uint64_t ino)
{
    for (const GList *l = relay_handles_of(u, ino); l; l = l->next)
        if (((const struct saved_guest_handle *)l->data)->rewrites)
            return l->data;
    return NULL;
}

static void end_rewrite(struct relay_unsynced *u, struct saved_guest_handle *h)
{
    if (h->rewrites)
        marks_truncation_is_final(u->marks, h->writer.ino);
    h->rewrites = 0;
}

/* A rollback also undoes the writes that are stored. */
static uint64_t first_at_risk(const struct relay_unsynced *u, const struct saved_guest_handle *h)
{
    return find_rewriter(u, h->writer.ino) ? 0 : h->from;
}

static void lose_writes(struct relay_unsynced *u, struct saved_guest_handle *h)
{
    if (!h->writer.written)
        return;
    marks_add(u->marks, h->writer.ino,
              &(struct saved_writes){.from = first_at_risk(u, h), .size = h->size});
    note_loss(u, h->writer.ino);
    h->writer.written = 0;
    if (h->failed_write || h->failed_sync)
        outcome_report(u, h->writer.handle, h->failed_sync, false);
}

static void lose_rewrite(struct relay_unsynced *u, struct saved_guest_handle *h)
{
    marks_rolled_back(u->marks, h->writer.ino, (struct saved_writes){.size = h->size},
                      relay_file_users(u, h->writer.ino));
    note_loss(u, h->writer.ino);
    h->writer.written = 0;
}

static void lose_locks(struct relay_unsynced *u, struct saved_guest_handle *h)
{
    if (!h->locked)
        return;
    reopen_forbid(u, h->writer.ino);
    u->lost_locks += !h->lock_lost;
    h->lock_lost = true;
    saved_order();
    h->locked = 0;
    log_limited(LOG_ERROR, "lock lost",
                "a file gives EIO until the programs that had locked it close it "
                "(find MOUNTPOINT -inum %" PRIu64 ")",
                h->writer.ino);
}

/* --- what a reply tells --- */

static void apply_state(const struct relay_call *c, struct saved_guest_handle *h)
{
    const struct guest_file_state *now = &c->state;
    const bool has_flushed = c->head.opcode == FUSE_FSYNC ||
                             (c->head.opcode == FUSE_FLUSH && c->handle == h->writer.handle);

    if (!now->revocable && now->losses == h->losses && h->rewrites <= c->began)
        end_rewrite(c->u, h);
    if (now->losses > h->losses) {
        if (h->rewrites && now->rolled_back)
            lose_rewrite(c->u, h);
        lose_writes(c->u, h);
        adopt_state(&c->state, h);
    } else if (now->size == 0 || (has_flushed && !c->error)) {
        end_covered_writes(c, h);
    } else if (h->writer.written <= c->began) {
        h->from = now->from; /* the node has stored all before that */
        h->size = MAX(h->size, now->size);
    }
    if (now->lock_lost && h->locked <= c->began)
        lose_locks(c->u, h);
    if (!now->locked && h->locked <= c->began)
        h->locked = 0;
}

/* The reply to a FLUSH or FSYNC of this handle, without a comparable state. */
static void apply_sync(const struct relay_call *c, struct saved_guest_handle *h)
{
    const uint8_t *told = relay_call_result(c, sizeof(uint32_t));
    const int loss = told ? (int)get_le32(told) : c->error;

    if (loss == EINTR)
        return;
    if (h->rewrites && (loss == ENOSPC || loss == EDQUOT)) /* the old contents may be back */
        marks_rolled_back(c->u->marks, c->ino, (struct saved_writes){0}, (struct file_users){0});
    if (loss == 0)
        end_covered_writes(c, h);
    else if (loss != EBUSY)
        lose_writes(c->u, h);
    /* After a rollback, the next write empties the file again, even if an fsync lies between. */
    const bool completes = c->head.opcode == FUSE_FSYNC && !h->saw_loss && loss == 0;
    if (c->error == EIO && h->rewrites)
        reopen_forbid(c->u, c->ino);
    if ((completes || c->error == EIO) && h->rewrites <= c->began)
        end_rewrite(c->u, h);
    if (c->error == EIO)
        lose_locks(c->u, h);
    else if (c->has_state)
        adopt_state(&c->state, h);
}

static bool is_sync(const struct relay_call *c)
{
    return c->head.opcode == FUSE_FLUSH || c->head.opcode == FUSE_FSYNC;
}

static bool is_probe(const struct relay_call *c)
{
    return c->head.opcode == FUSE_FLUSH && (c->in.flush.unused & GUEST_WANTS_STATES);
}

/* A probe may not tell again of a loss that such a write has reported. */
static bool may_use_up_loss(const struct relay_call *c)
{
    return c->head.opcode == FUSE_WRITE && !c->has_state && c->error && c->error != EINTR &&
           (c->error == EIO || (c->in.write.flags & O_DSYNC));
}

/* After a return to an earlier node a reopened handle works there, too, but without its locks. */
static bool has_left_its_locks(const struct relay_call *c, const struct saved_guest_handle *h)
{
    return h->reopened && h->locked <= c->began && !is_comparable(c, h) &&
           (c->has_state || is_probe(c));
}

static void apply_reply(struct relay_call *c)
{
    for (const GList *l = relay_handles_of(c->u, c->ino); l; l = l->next) {
        struct saved_guest_handle *h = l->data;
        if (has_left_its_locks(c, h))
            lose_locks(c->u, h);
        if (is_comparable(c, h))
            apply_state(c, h);
        else if (h->writer.handle == c->handle && (is_sync(c) || may_use_up_loss(c)))
            apply_sync(c, h);
        c->leaves_doubt |= !is_comparable(c, h) && (h->writer.written || h->locked);
    }
}

/* --- requests --- */

void relay_call_init(struct relay_call *c, struct relay_unsynced *u, struct relay_ask *a)
{
    *c = (struct relay_call){.u = u, .ask = a, .began = u->clock};
    memcpy(&c->head, a->body + RELAY_HEAD, sizeof(c->head));
    memcpy(&c->in, relay_call_arguments(c), MIN(sizeof(c->in), a->len - sizeof(c->head)));
    c->ino = guest_file_of(&c->head, BYTES_NONE);
    if (guest_names_handle(c->head.opcode))
        c->handle = c->in.read.fh;
    else if (c->head.opcode == FUSE_SETATTR && (c->in.setattr.valid & FATTR_FH))
        c->handle = c->in.setattr.fh;
}

void relay_call_finish(struct relay_call *c)
{
    buf_unref(TAKE(c->reply));
}

/* A FLUSH and an FSYNC have their flags in the same place. */
static void add_flag(const struct relay_call *c, uint32_t flag)
{
    uint8_t *flags = relay_call_arguments(c) + offsetof(struct fuse_fsync_in, fsync_flags);

    put_le32(flags, get_le32(flags) | flag);
}

static void parse_reply(struct relay_call *c)
{
    const size_t opened = sizeof(struct fuse_open_out);

    c->error = relay_error_of(c->answer);
    c->has_state = relay_call_result(c, sizeof(c->state)) &&
                   get_le32(c->answer.p) == c->answer.n - sizeof(c->state);
    if (c->has_state) {
        c->answer.n -= sizeof(c->state);
        memcpy(&c->state, c->answer.p + c->answer.n, sizeof(c->state));
    }
    c->ino = guest_file_of(&c->head, c->answer);
    if (guest_opens_file(c->head.opcode) && relay_call_result(c, opened))
        c->handle = get_le64(c->answer.p + c->answer.n - opened);
}

bool relay_call_pause(const struct relay_call *c)
{
    pthread_mutex_unlock(&c->u->lock);
    relay_pause(c->ask->cancel, POLL_MS);
    pthread_mutex_lock(&c->u->lock);
    return !relay_is_cancelled(c->ask->cancel);
}

static bool only_reads(const struct relay_call *c)
{
    if (c->head.opcode != FUSE_READ || !reopen_is_allowed(c) || marks_has(c->u->marks, c->ino))
        return false;
    for (const GList *l = relay_handles_of(c->u, c->ino); l; l = l->next)
        if ((((const struct saved_guest_handle *)l->data)->flags & O_ACCMODE) != O_RDONLY)
            return false;
    return true;
}

/* A node reports a loss once, so it has to hear of a reply that has not arrived. */
static int exchange(struct relay_call *c)
{
    struct relay_unsynced *u = c->u;
    struct saved_guest_handle *h = is_sync(c) ? relay_handle_find(u, c->handle) : NULL;
    uint64_t missed = h ? h->writer.unanswered : 0;
    const bool may_report = h && (h->writer.written || h->saw_loss || missed);

    if (c->head.opcode == FUSE_FLUSH)
        add_flag(c, GUEST_FLUSH_TELL_LOSS);
    if (missed)
        add_flag(c, GUEST_REPLY_MISSED);
    /* A restart neither waits for a poll nor repeats it, and without states only its reply tells. */
    if (may_report && !h->opening && c->head.unique >= FIRST_POLL)
        missed = h->writer.unanswered = ++u->clock;
    const bool may_cache = only_reads(c);
    pthread_mutex_unlock(&u->lock);
    const int r = relay_cache_ask(u->cache, c->ask, may_cache, &c->reply, &c->answer);
    pthread_mutex_lock(&u->lock);
    if (r == 0) {
        parse_reply(c);
        apply_reply(c);
    }
    h = may_report ? relay_handle_find(u, c->handle) : NULL;
    if (h && r < 0)
        h->writer.unanswered = ++u->clock;
    else if (h && h->writer.unanswered == missed && c->error != EINTR)
        h->writer.unanswered = 0;
    return r;
}

int relay_call_repeat(struct relay_call *c)
{
    relay_call_finish(c);
    relay_call_init(c, c->u, c->ask);
    return exchange(c);
}

int relay_call_send_own(const struct relay_call *parent, uint32_t opcode, uint64_t nodeid,
                        struct bytes in, struct relay_call *own)
{
    struct enc body CLEANUP(enc_finish) = {0};
    struct fuse_in_header head = parent->head;

    head.opcode = opcode;
    head.nodeid = nodeid;
    head.len = (uint32_t)(sizeof(head) + in.n);
    guest_set_epoch(&head, 0);
    (void)enc_room(&body, RELAY_HEAD);
    enc_raw(&body, &head, sizeof(head));
    enc_raw(&body, in.p, in.n);
    struct relay_ask a = {.body = body.p,
                          .len = head.len,
                          .again = true,
                          .small = true,
                          .cancel = parent->ask->cancel};
    relay_call_init(own, parent->u, &a);
    const int r = exchange(own);
    own->ask = NULL;
    return r == 0 && own->error == EINTR ? -ERR_CANCELED : r;
}

/* --- probes --- */

/* 1: the handle works, and data of the file is still buffered. */
static int probe(const struct relay_call *c, uint64_t ino, uint64_t handle, uint32_t flags)
{
    const struct fuse_flush_in in = {.fh = handle, .unused = flags | GUEST_WANTS_STATES};
    struct relay_call own CLEANUP(relay_call_finish) = {0};
    const int r = relay_call_send_own(c, FUSE_FLUSH, ino, bytes_of(&in, sizeof(in)), &own);

    return r < 0 ? r : own.error == EBUSY;
}

/* Probes the handles that c's state does not cover, if they have unstored writes; with `locks` also those with locks. */
static int probe_all(const struct relay_call *c, uint64_t ino, bool locks, bool waits,
                     uint32_t flags)
{
    g_autoptr(GArray) due = NULL;
    int r = 0;

    for (const GList *l = relay_handles_of(c->u, ino); l; l = l->next) {
        const struct saved_guest_handle *h = l->data;
        const bool writes = waits ? relay_handle_may_buffer(c->u, h) : h->writer.written;
        if (is_comparable(c, h) || !(writes || (locks && h->locked)))
            continue;
        if (!due)
            due = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        g_array_append_val(due, h->writer.handle);
    }
    for (guint i = 0; due && i < due->len && r >= 0; i++) {
        r = probe(c, ino, g_array_index(due, uint64_t, i), GUEST_FLUSH_NO_CLOSE | flags);
        if (r > 0 && waits)
            r = probe(c, ino, g_array_index(due, uint64_t, i), 0);
    }
    return MIN(r, 0);
}

int outcome_verify(const struct relay_call *c)
{
    /* Without states the node would be asked each time, but only a new descriptor can outlive a lost lock. */
    const bool locks =
        c->has_state || c->head.opcode == FUSE_LOOKUP || guest_opens_file(c->head.opcode);

    return c->leaves_doubt ? probe_all(c, c->ino, locks, false, 0) : 0;
}

int outcome_settle(const struct relay_call *c, uint64_t ino, bool waits)
{
    return probe_all(c, ino, false, waits, 0);
}

int outcome_store(const struct relay_call *c, uint64_t ino)
{
    return probe_all(c, ino, false, true, GUEST_FLUSH_URGENT);
}

/* Only a state tells that a rewrite has ended by itself. */
static bool needs_poll(const struct relay_unsynced *u, const struct saved_guest_handle *h)
{
    const uint64_t active = MAX(h->writer.written, h->opening ? h->rewrites : 0);

    return active && active <= u->polled;
}

void relay_unsynced_poll(struct relay_unsynced *u, struct client_cancel *cancel)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct saved_writer));
    struct relay_ask ask = {.cancel = cancel};
    struct relay_call c = {.u = u, .ask = &ask};
    GHashTableIter all;
    void *h;
    int r = 0;

    pthread_mutex_lock(&u->lock);
    g_hash_table_iter_init(&all, u->handles);
    while (g_hash_table_iter_next(&all, &h, NULL))
        if (needs_poll(u, h))
            g_array_append_val(due, ((struct saved_guest_handle *)h)->writer);
    for (guint i = 0; i < due->len && r >= 0; i++) {
        const struct saved_writer *w = &g_array_index(due, struct saved_writer, i);
        c.head.unique = FIRST_POLL | ++u->clock << 1;
        r = probe(&c, w->ino, w->handle, GUEST_FLUSH_NO_CLOSE);
    }
    u->polled = u->clock;
    pthread_mutex_unlock(&u->lock);
}

void relay_unsynced_try_store(struct relay_unsynced *u, uint64_t ino, struct client_cancel *cancel)
{
    struct relay_ask ask = {.cancel = cancel};
    struct relay_call c = {.u = u, .ask = &ask};

    pthread_mutex_lock(&u->lock);
    c.head.unique = FIRST_POLL | ++u->clock << 1;
    (void)!outcome_settle(&c, ino, false);
    pthread_mutex_unlock(&u->lock);
}

/* Another writer of the file has the same buffer on the node, and will learn the outcome. */
static bool pass_writes_on(struct relay_unsynced *u, const struct saved_guest_handle *h)
{
    for (const GList *l = relay_handles_of(u, h->writer.ino); l; l = l->next) {
        struct saved_guest_handle *heir = l->data;
        if (heir != h && (heir->flags & O_ACCMODE) != O_RDONLY && h->opening &&
            heir->opening == h->opening && heir->losses == h->losses) {
            add_writes(u, heir, first_at_risk(u, h), h->size);
            return true;
        }
    }
    return false;
}

/* Writes are left if its FLUSH was interrupted, or if the kernel has written since, as for a loop device. */
void outcome_release(const struct relay_call *c)
{
    struct saved_guest_handle *h = relay_handle_find(c->u, c->handle);

    if (h && relay_handle_may_buffer(c->u, h)) {
        const uint64_t ino = h->writer.ino;
        /* No program waits for a RELEASE, and after it the node could not tell the outcome. But a
         * flush that waits would end the rewrite of another handle. */
        const bool is_buffered = probe(c, ino, c->handle, GUEST_FLUSH_NO_CLOSE) > 0;
        const struct saved_guest_handle *rewriter = find_rewriter(c->u, ino);
        if (is_buffered && (!rewriter || rewriter->writer.handle == c->handle))
            (void)probe(c, ino, c->handle, 0);
        h = relay_handle_find(c->u, c->handle);
    }
    if (h && h->writer.written && !pass_writes_on(c->u, h))
        lose_writes(c->u, h);
    relay_handle_remove(c->u, c->handle);
}

/* --- the fence of a process that has lost a write lock --- */

static int probe_write_locks(const struct relay_call *c)
{
    g_autoptr(GArray) due = g_array_new(FALSE, FALSE, sizeof(struct saved_writer));
    struct relay_unsynced *u = c->u;
    const uint64_t began = u->locks_probed = ++u->clock;
    GHashTableIter all;
    void *handle;
    int r = 0;

    u->is_probing = true;
    g_hash_table_iter_init(&all, u->handles);
    while (g_hash_table_iter_next(&all, &handle, NULL)) {
        const struct saved_guest_handle *h = handle;
        if (h->exclusive && h->locked)
            g_array_append_val(due, h->writer);
    }
    for (guint i = 0; i < due->len && r >= 0; i++) {
        const struct saved_writer *w = &g_array_index(due, struct saved_writer, i);
        r = probe(c, w->ino, w->handle, GUEST_FLUSH_NO_CLOSE);
    }
    if (r >= 0)
        u->probe_completed = began;
    if (r >= 0 && began > u->probe_outdated)
        u->probed_epoch = c->ask->epoch;
    u->is_probing = false;
    pthread_cond_broadcast(&u->probe_ended);
    return MIN(r, 0);
}

/* One thread probes for all, or the cost would be writers times locks. A probe that begins after this call is as good as
 * the caller's own, even if a later lock outdates it. */
static int await_lock_probe(const struct relay_call *c)
{
    struct relay_unsynced *u = c->u;
    const uint64_t asked = u->clock;

    while (u->probed_epoch != c->ask->epoch && u->probe_completed <= asked) {
        if (!u->is_probing)
            return probe_write_locks(c);
        if (relay_is_cancelled(c->ask->cancel))
            return -ERR_CANCELED;
        (void)cond_wait_until(&u->probe_ended, &u->lock, clock_deadline(CANCEL_POLL_MS));
    }
    return 0;
}

/* Whatever ends the mount's locks also ends its binding. So they need one probe for each binding. */
int relay_call_send(struct relay_call *c)
{
    const uint32_t opcode = c->head.opcode == GUEST_RELINK ? FUSE_LINK : c->head.opcode;

    c->ask->needs_epoch = lock_fence_covers(opcode, &c->in);
    c->ask->epoch = c->u->probed_epoch;
    for (;;) {
        int r = c->ask->needs_epoch ? lost_locks_check(c) : 0;
        if (r == 0)
            r = exchange(c);
        if (r != RELAY_OTHER_EPOCH)
            return r < 0 ? r : reopen_if_lost(c);
        r = await_lock_probe(c);
        if (r < 0)
            return r;
    }
}

/* --- events --- */

void outcome_wrote(const struct relay_call *c)
{
    struct saved_guest_handle *h = relay_handle_get(c);
    const struct fuse_write_in *in = &c->in.write;
    const uint8_t *out = relay_call_result(c, sizeof(struct fuse_write_out));

    if (out && (in->flags & O_APPEND) && !(in->write_flags & FUSE_WRITE_CACHE))
        marks_appended(c->u->marks, c->ino, get_le32(out));
    /* A concurrent request may have seen a later loss, which this write may be part of. */
    if (!h->writer.written || (is_comparable(c, h) && c->state.losses < h->losses))
        adopt_state(&c->state, h);
    if (!in->size || !relay_may_be_buffered(c->ask->body + RELAY_HEAD, c->answer))
        return;
    if (!c->state.opening)
        add_writes(c->u, h, in->offset, in->offset + in->size);
    else if (c->state.size) /* only the node knows where an append goes */
        add_writes(c->u, h, c->state.from, c->state.size);
}

void outcome_locked(const struct relay_call *c)
{
    struct saved_guest_handle *h = relay_handle_get(c);

    if (!h->writer.written && !is_comparable(c, h))
        adopt_state(&c->state, h);
    if (!h->locked && !h->lock_lost) /* an earlier write lock has been released */
        h->exclusive = false;
    h->locked = ++c->u->clock;
    if (c->in.lk.lk.type != F_WRLCK)
        return;
    saved_set_lock_time(h, sizeof(*h), clock_boot_ns());
    h->pid = c->in.lk.lk.pid;
    h->exclusive = true;
    if (c->began < c->u->locks_probed) { /* the lock may be older than the binding */
        c->u->probed_epoch = 0;
        c->u->probe_outdated = c->u->clock;
    }
}

void outcome_truncated(const struct relay_call *c, uint64_t size)
{
    struct saved_guest_handle *own = c->handle && size == 0 ? relay_handle_get(c) : NULL;
    const bool revocable =
        own && !(own->flags & O_APPEND) && (c->state.revocable || !c->state.opening);

    for (const GList *l = relay_handles_of(c->u, c->ino); l && revocable; l = l->next)
        ((struct saved_guest_handle *)l->data)->rewrites = l->data == own ? ++c->u->clock : 0;
    if (revocable && !own->writer.written) {
        adopt_state(&c->state, own);
        own->size = 0;
    }
    if (own)
        own->page_lost = false;
    marks_truncated(c->u->marks, c->ino, size, revocable);
    if (size == 0)
        losses_remove(&c->u->losses, c->ino);
}

void outcome_doubt_rewrite(struct relay_call *c)
{
    struct saved_guest_handle *h = find_rewriter(c->u, c->ino);

    if (!h || !h->size)
        return;
    add_writes(c->u, h, 0, h->size);
    c->leaves_doubt = true;
}

void outcome_lose_page(const struct relay_call *c)
{
    marks_lose_page(c->u->marks, c->ino, c->in.write.offset, c->in.write.size, 0);
    note_loss(c->u, c->ino);
    /* The kernel may have chosen the handle of any mapping. */
    for (const GList *l = relay_handles_of(c->u, c->ino); l; l = l->next) {
        struct saved_guest_handle *h = l->data;
        h->page_lost |= (h->flags & O_ACCMODE) == O_RDWR;
    }
}

void outcome_report(struct relay_unsynced *u, uint64_t handle, bool syncs, bool in_doubt)
{
    struct saved_guest_handle *h = relay_handle_find(u, handle);

    if (!h)
        return;
    if (syncs)
        (void)marks_fsync(u->marks, h->writer.ino, h->flags);
    else if (h->saw_loss)
        marks_write_failed(u->marks, h->writer.ino, h->flags);
    h->failed_sync |= in_doubt && syncs;
    h->failed_write |= in_doubt && !syncs;
}

void outcome_on_stored(void *unsynced, uint64_t handle)
{
    struct relay_unsynced *u = unsynced;

    pthread_mutex_lock(&u->lock);
    struct saved_guest_handle *h = relay_handle_find(u, handle);
    if (h) {
        h->writer.written = 0;
        end_rewrite(u, h);
    }
    pthread_mutex_unlock(&u->lock);
}

/* The locks that have moved are those of the opening that was left. A handle with another one is probed as usual. */
void outcome_on_resumed(void *unsynced, const struct guest_resumed *resumed)
{
    struct relay_unsynced *u = unsynced;

    pthread_mutex_lock(&u->lock);
    struct saved_guest_handle *h = relay_handle_find(u, resumed->handle);
    if (h && h->opening == resumed->left_opening && !h->writer.written)
        adopt_state(&resumed->state, h);
    pthread_mutex_unlock(&u->lock);
}
