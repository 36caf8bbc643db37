/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dirty_pages.c - FUSE has no notification that only writes pages back. There are two ways:
 *
 * - A thread closes a duplicate of the locker's descriptor. close(2) writes the pages back in large
 *   WRITEs, waits for them, and leaves them cached. Its FLUSH is the proof, and goes no further than this file.
 *   sync_file_range(2) would not do: before Linux 6.16 it waits only until the pages are copied.
 * - If the mount may not take that descriptor, it invalidates the file. That drops the clean pages, too, and sends one
 *   WRITE at a time for each dirty one. So these are buffered.
 */
#define FUSE_USE_VERSION 312
#include "fs/fuse/kcache/dirty_pages.h"

#include <errno.h>
#include <fuse_lowlevel.h>
#include <linux/fuse.h>
#include <unistd.h>
#include "cluster/base/thread.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/process_view.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/kcache/kcache_impl.h"

#define POLL_MS 50
#define BELLS   61 /* so that a thousand waiters do not all wake for each other */
/* The kernel hands out no descriptor of a process during its execve(2), and that may be waiting for this mount. */
#define SEARCH_MS 2000

/* A file whose pages are owed, or are being written back. */
struct debt {
    uint64_t ino;
    uint64_t owed, paid; /* serials: of the last unlock, and up to which the pages have arrived */
    uint32_t thread, process; /* of that unlock; 0: unknown */
    struct attempt *attempt;  /* or NULL */
};

/* A thread that writes a file back. It cannot be stopped, so it outlives callers that give up. */
struct attempt {
    uint64_t ino;
    uint64_t serial; /* it pays the unlocks up to this one */
    uint32_t process;
    uint32_t waiter; /* its thread that waits in the unlock; or 0 */
    uint64_t search_until_ns;
    bool invalidates; /* the constant fields end here */
    pid_t thread;
    bool has_descriptor, has_flushed;
};

static struct {
    struct fuse_session *_Atomic session;
    dirty_pages_possible_fn *are_possible;
    void *mount;
    bool opens_keep_pages;
    _Atomic bool is_active; /* there are debts or attempts */

    pthread_mutex_t lock;          /* guards what follows, and all debts and attempts */
    pthread_cond_t changed[BELLS]; /* by inode: a debt has */
    pthread_cond_t written;        /* one of `writes` has ended */
    bool is_detached;
    uint64_t serial;
    GHashTable *debts; /* a set of struct debt; NULL before the first */
    GSList *attempts;
    GQueue writes; /* struct dirty_pages_request, oldest first */
} all = {.lock = PTHREAD_MUTEX_INITIALIZER,
         .changed = {[0 ... BELLS - 1] = PTHREAD_COND_INITIALIZER},
         .written = PTHREAD_COND_INITIALIZER};

void dirty_pages_attach(struct fuse_session *session, dirty_pages_possible_fn *are_possible,
                        void *mount, bool opens_keep_pages)
{
    all.session = session;
    all.are_possible = are_possible;
    all.mount = mount;
    all.opens_keep_pages = opens_keep_pages;
}

/* --- debts: static functions need the lock, except those of an attempt's thread --- */

static struct debt *find_debt(uint64_t ino)
{
    return all.debts ? g_hash_table_lookup(all.debts, &ino) : NULL;
}

static void add_debt(uint64_t ino, uint32_t thread, uint32_t process)
{
    struct debt *d = find_debt(ino);

    if (!all.debts)
        all.debts = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
    if (!d) {
        d = g_new0(struct debt, 1);
        d->ino = ino;
        d->paid = all.serial; /* for those who still wait for an earlier debt of the file */
        g_hash_table_add(all.debts, d);
    }
    d->owed = ++all.serial;
    d->thread = thread;
    d->process = process;
    all.is_active = true;
}

/* It may free d, which may be NULL. */
static void settle(struct debt *d, uint64_t serial)
{
    if (d) {
        d->paid = MAX(d->paid, serial);
        pthread_cond_broadcast(&all.changed[d->ino % BELLS]);
    }
    if (d && d->paid >= d->owed && !d->attempt)
        g_hash_table_remove(all.debts, d);
    all.is_active = all.attempts || g_hash_table_size(all.debts) > 0;
}

bool dirty_pages_owe(uint64_t ino, uint32_t thread)
{
    if (!all.are_possible(all.mount, ino))
        return false;
    pthread_mutex_lock(&all.lock);
    const struct debt *d = find_debt(ino);
    uint32_t process = d && d->thread == thread ? d->process : 0;
    if (!process && thread) {
        pthread_mutex_unlock(&all.lock);
        process = (uint32_t)caller_thread_group((pid_t)thread);
        pthread_mutex_lock(&all.lock);
    }
    add_debt(ino, thread, process);
    pthread_mutex_unlock(&all.lock);
    return true;
}

void dirty_pages_inherit(uint64_t ino)
{
    pthread_mutex_lock(&all.lock);
    add_debt(ino, 0, 0);
    pthread_mutex_unlock(&all.lock);
}

bool dirty_pages_are_owed(uint64_t ino)
{
    if (!all.is_active)
        return false;
    pthread_mutex_lock(&all.lock);
    const struct debt *d = find_debt(ino);
    const bool owed = d && d->paid < d->owed;
    pthread_mutex_unlock(&all.lock);
    return owed;
}

bool dirty_pages_may_buffer(uint64_t ino)
{
    if (!all.is_active)
        return false;
    pthread_mutex_lock(&all.lock);
    const struct debt *d = find_debt(ino);
    const bool may = d && d->attempt && d->attempt->invalidates;
    pthread_mutex_unlock(&all.lock);
    return may;
}

/* --- requests --- */

/* True: it is that of an attempt. The close of the last thread that unlocked has begun after every unlock. */
static bool note_flush(const struct fuse_in_header *h)
{
    struct debt *d = find_debt(h->nodeid);

    for (const GSList *l = all.attempts; l; l = l->next) {
        struct attempt *a = l->data;
        if (a->thread == (pid_t)h->pid) {
            a->has_flushed |= a->ino == h->nodeid;
            return true;
        }
    }
    if (d && d->thread == h->pid)
        settle(d, all.serial);
    return false;
}

bool dirty_pages_is_own_thread(uint32_t thread)
{
    bool is_own = false;

    if (!all.is_active || !thread)
        return false;
    pthread_mutex_lock(&all.lock);
    for (const GSList *l = all.attempts; l && !is_own; l = l->next)
        is_own = ((const struct attempt *)l->data)->thread == (pid_t)thread;
    pthread_mutex_unlock(&all.lock);
    return is_own;
}

static bool answer_own_flush(const struct fuse_in_header *h)
{
    const struct fuse_out_header out = {.len = sizeof(out), .unique = h->unique};

    pthread_mutex_lock(&all.lock);
    const bool is_own = note_flush(h);
    pthread_mutex_unlock(&all.lock);
    if (is_own)
        (void)!write(fuse_session_fd(all.session), &out, sizeof(out));
    return is_own;
}

bool dirty_pages_begin(struct dirty_pages_request *r, const struct fuse_in_header *h)
{
    const struct fuse_write_in *in = (const void *)(h + 1);

    *r = (struct dirty_pages_request){.ino = h->nodeid, .releases = h->opcode == FUSE_RELEASE};
    if (h->opcode == FUSE_FLUSH && h->pid && all.is_active)
        return !answer_own_flush(h);
    if (h->opcode == FUSE_WRITE && (in->write_flags & FUSE_WRITE_CACHE)) {
        pthread_mutex_lock(&all.lock);
        r->serial = ++all.serial;
        r->link.data = r;
        g_queue_push_tail_link(&all.writes, &r->link);
        pthread_mutex_unlock(&all.lock);
    }
    return true;
}

/* A mapping keeps its file open, and so does the WRITE of a page. */
static void forget_if_closed(uint64_t ino)
{
    pthread_mutex_lock(&all.lock);
    const uint64_t serial = find_debt(ino) ? all.serial : 0;
    pthread_mutex_unlock(&all.lock);
    if (!serial || all.are_possible(all.mount, ino))
        return;
    pthread_mutex_lock(&all.lock);
    settle(find_debt(ino), serial);
    pthread_mutex_unlock(&all.lock);
}

void dirty_pages_end(struct dirty_pages_request *r)
{
    if (r->releases && all.is_active)
        forget_if_closed(r->ino);
    if (!r->link.data)
        return;
    pthread_mutex_lock(&all.lock);
    g_queue_unlink(&all.writes, &r->link);
    pthread_cond_broadcast(&all.written);
    pthread_mutex_unlock(&all.lock);
}

static bool has_write_before(uint64_t ino, uint64_t serial)
{
    for (const GList *l = all.writes.head; l; l = l->next) {
        const struct dirty_pages_request *r = l->data;
        if (r->ino == ino && r->serial <= serial)
            return true;
    }
    return false;
}

/* --- the thread of an attempt --- */

static bool close_duplicate(struct attempt *a)
{
    pthread_mutex_lock(&all.lock);
    a->thread = gettid();
    pthread_mutex_unlock(&all.lock);
    const int fd =
        process_duplicate_fd((pid_t)a->process, (pid_t)a->waiter, a->ino, all.opens_keep_pages);

    if (fd < 0)
        return false;
    pthread_mutex_lock(&all.lock);
    a->has_descriptor = true;
    pthread_mutex_unlock(&all.lock);
    (void)close(fd);
    pthread_mutex_lock(&all.lock);
    const bool has_flushed = a->has_flushed;
    pthread_mutex_unlock(&all.lock);
    return has_flushed;
}

/* Before Linux 6.16 an invalidation does not wait for pages that were on their way already. */
static void invalidate(const struct attempt *a)
{
    inval_process_launder(a->ino);
    pthread_mutex_lock(&all.lock);
    for (const uint64_t serial = all.serial; has_write_before(a->ino, serial);)
        pthread_cond_wait(&all.written, &all.lock);
    pthread_mutex_unlock(&all.lock);
}

static void *attempt_main(void *attempt)
{
    struct attempt *a = attempt;
    const bool may_wait = inval_process_isolate();
    /* If not even an invalidation is possible, holding the lock mends nothing. */
    const bool done = a->invalidates || (may_wait && close_duplicate(a));

    if (may_wait && a->invalidates)
        invalidate(a);
    pthread_mutex_lock(&all.lock);
    struct debt *d = find_debt(a->ino);
    if (d && d->attempt == a)
        d->attempt = NULL;
    all.attempts = g_slist_remove(all.attempts, a);
    settle(d, done ? a->serial : 0);
    pthread_mutex_unlock(&all.lock);
    g_free(a);
    return NULL;
}

/* --- writing back --- */

/* Without a thread, the next call tries again. */
static void advance(struct debt *d, bool unlock_waits, bool *has_tried)
{
    if (d->attempt && (d->attempt->invalidates || d->attempt->has_descriptor ||
                       clock_mono_ns() < d->attempt->search_until_ns))
        return;
    struct attempt *a = g_new(struct attempt, 1);
    *a = (struct attempt){.ino = d->ino,
                          .serial = all.serial,
                          .process = d->process,
                          .waiter = unlock_waits ? d->thread : 0,
                          .search_until_ns = clock_deadline(SEARCH_MS),
                          .invalidates = !d->process || *has_tried};
    if (thread_start_masked(NULL, attempt_main, a) < 0) {
        g_free(a);
        return;
    }
    *has_tried = true;
    d->attempt = a;
    all.attempts = g_slist_prepend(all.attempts, a);
}

static int await_payment(uint64_t ino, bool unlock_waits, bool (*is_cancelled)(void *caller),
                         void *caller)
{
    const uint64_t serial = all.serial;
    bool has_tried = false;

    for (struct debt *d; (d = find_debt(ino)) && d->paid < MIN(d->owed, serial);) {
        if (all.is_detached)
            break;
        if (all.session && fuse_session_exited(all.session))
            return -ENOTCONN;
        advance(d, unlock_waits, &has_tried);
        (void)cond_wait_until(&all.changed[ino % BELLS], &all.lock, clock_deadline(POLL_MS));
        pthread_mutex_unlock(&all.lock);
        const bool gives_up = is_cancelled && is_cancelled(caller);
        pthread_mutex_lock(&all.lock);
        if (gives_up)
            return -EINTR;
    }
    return 0;
}

void dirty_pages_detach(void)
{
    pthread_mutex_lock(&all.lock);
    all.is_detached = true;
    pthread_mutex_unlock(&all.lock);
}

int dirty_pages_write_back(uint64_t ino, bool (*is_cancelled)(void *caller), void *caller)
{
    if (!dirty_pages_are_owed(ino))
        return 0;
    slot_park(true);
    pthread_mutex_lock(&all.lock);
    const int r = await_payment(ino, caller != NULL, is_cancelled, caller);
    pthread_mutex_unlock(&all.lock);
    slot_park(false);
    return r;
}

struct proof {
    uint64_t ino, until_ns;
};

static bool has_failed(void *proof)
{
    const struct proof *p = proof;

    pthread_mutex_lock(&all.lock);
    const bool is_dirty = has_write_before(p->ino, UINT64_MAX);
    pthread_mutex_unlock(&all.lock);
    return is_dirty || clock_mono_ns() > p->until_ns;
}

bool dirty_pages_prove_clean(uint64_t ino)
{
    struct proof p = {ino, clock_deadline(2 * SEARCH_MS)};

    pthread_mutex_lock(&all.lock);
    const int r = await_payment(ino, false, has_failed, &p);
    pthread_mutex_unlock(&all.lock);
    return r == 0;
}
