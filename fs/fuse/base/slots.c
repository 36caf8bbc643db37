/* SPDX-License-Identifier: Apache-2.0 */
/*
 * read(2) itself must save a request, into a buffer whose pages are all mapped: the kernel fails the request if
 * the process is killed during a page fault. Such buffers are large, so there are few, and a request moves on to a
 * record of its own size. Only a large WRITE keeps the buffer, to save the copy.
 */
#include "fs/fuse/base/slots.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/log.h"
#include "cluster/base/proc.h"
#include "cluster/base/thread.h"
#include "fs/fuse/base/held_locks.h"
#include "fs/opcodes.h"
#include "fs/saved/records.h"
#include "fs/saved/rename_attempt.h"

#define REQUEST_MAX  (MIB(1) + KIB(8))
#define RECORD_HEAD  offsetof(struct saved_request, header)
#define COPIED_MAX   KIB(16)
#define BUFFERS_KEPT 8
#define CRASHES_MAX  2
#define BLOCKED_NS   UINT64_C(100000000) /* a request that takes longer waits for something */
#define OUTAGE_NS    UINT64_C(3000000000)
#define POLL_NS      UINT64_C(10000000)
#define QUEUED_MAX   MIB(64)

struct slot {
    struct slots *owner;
    struct saved_request *record;
    GList link; /* in `queued` or `running` */
    enum request_kind kind;
    bool has_buffer, repeated, interrupted;
    bool overdue; /* a FLUSH that was answered early, and still has to release locks */
    bool is_parked, defers_pause;
    uint64_t since_ns;
    uint8_t headroom[SLOT_HEADROOM];
    uint64_t copy[]; /* for the handlers, unless it is a WRITE */
};

struct slots {
    struct saved *saved;
    int device;
    GArray *unfinished;
    GPtrArray *receipts;
    GSList *given_up;    /* slots that slots_stand_by has answered, whose receipts may be in use */
    size_t queued_bytes; /* by slots_stand_by */
    void (*on_park)(void *ctx, bool on);
    void *park_ctx;

    pthread_mutex_t lock; /* guards what follows */
    pthread_cond_t changed;
    GQueue queued, running;
    GPtrArray *spare;      /* buffers */
    _Atomic unsigned lent; /* buffers that a WRITE has kept */
    GSList *overdue;       /* struct slot */
    bool is_pausing;       /* from slots_pause to slots_resume */
    bool paused;           /* .. and no request defers it */
};

static _Thread_local struct slot *current;

static struct fuse_in_header *header_of(struct saved_request *record)
{
    return (void *)((char *)record + RECORD_HEAD);
}

/* --- requests --- */

static bool is_forget(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_FORGET || h->opcode == FUSE_BATCH_FORGET;
}

static bool is_rename(const struct fuse_in_header *h)
{
    return h->opcode == FUSE_RENAME || h->opcode == FUSE_RENAME2;
}

static size_t record_size(const struct fuse_in_header *h)
{
    const size_t n = RECORD_HEAD + h->len;

    return is_rename(h) ? (n + 7) / 8 * 8 + sizeof(struct rename_attempt) : n;
}

/* NULL also for a rename that was inherited in its buffer, or from a release with another tail. */
static struct rename_attempt *attempt_of(struct saved_request *record)
{
    const size_t size = record_size(header_of(record));

    if (!is_rename(header_of(record)) || saved_size(record) != size)
        return NULL;
    return (void *)((char *)record + size - sizeof(struct rename_attempt));
}

/* A newer libfuse passes some later requests to the handlers of older ones, past the tables that tell changes from
 * reads. After ENOSYS the kernel sends the older request. */
static bool is_known(const struct fuse_in_header *h)
{
    return h->opcode <= FUSE_COPY_FILE_RANGE || h->opcode == FUSE_TMPFILE ||
           h->opcode == STATX_OPCODE;
}

static bool is_repeatable(const struct fuse_in_header *h)
{
    return request_classes(h->opcode, h + 1) & OPCODE_REPEATS;
}

int slots_reply(const struct slots *s, uint64_t unique, int error)
{
    const struct fuse_out_header out = {.len = sizeof(out), .error = -error, .unique = unique};

    return write(s->device, &out, sizeof(out)) < 0 ? -errno : 0;
}

/* Replies to its INTERRUPT with "again". If there was one, the kernel therefore sends it once more. */
static bool is_answered(const struct slots *s, const struct fuse_in_header *h)
{
    return slots_reply(s, h->unique | 1, EAGAIN) == -ENOENT;
}

/* --- slots and buffers --- */

static struct slot *slot_create(struct slots *s, struct saved_request *record)
{
    const struct fuse_in_header *h = header_of(record);
    const size_t n = h->opcode == FUSE_WRITE ? 0 : h->len;
    struct slot *slot = g_malloc(sizeof(*slot) + n);

    *slot =
        (struct slot){.owner = s, .record = record, .link.data = slot, .repeated = record->started};
    slot->kind = interrupt_classify(h);
    if (slot->repeated && slot->kind == REQUEST_CHANGES) /* it may have been sent */
        slot->kind = REQUEST_COMPLETES;
    memcpy(slot->copy, h, n);
    return slot;
}

static void return_buffer(struct slots *s, struct saved_request *buffer)
{
    header_of(buffer)->unique = 0;
    saved_order();
    buffer->started = 0;
    pthread_mutex_lock(&s->lock);
    if (s->spare->len < BUFFERS_KEPT)
        g_ptr_array_add(s->spare, TAKE(buffer));
    pthread_mutex_unlock(&s->lock);
    saved_remove(buffer);
}

static void slot_destroy(struct slot *slot)
{
    if (slot->has_buffer) {
        slot->owner->lent--;
        return_buffer(slot->owner, slot->record);
    } else {
        saved_remove(slot->record);
    }
    g_free(slot);
}

/* With the lock held. */
static struct saved_request *take_spare(struct slots *s)
{
    return s->spare->len ? g_ptr_array_steal_index_fast(s->spare, s->spare->len - 1) : NULL;
}

/* Takes over the buffer, which may be NULL. */
static int read_device(struct slots *s, struct saved_request *buffer, struct slot **ret)
{
    if (!buffer) {
        buffer = saved_prepare(s->saved, RECORD_HEAD + REQUEST_MAX); /* which touches each page */
        saved_commit(buffer, SAVED_REQUEST);
    }
    struct fuse_in_header *h = header_of(buffer);
    const ssize_t n = read(s->device, h, REQUEST_MAX);
    const int r = n < 0 ? -errno : n < (ssize_t)sizeof(*h) || h->len != (size_t)n ? -EPROTO : 0;
    if (r == 0 && h->opcode == FUSE_WRITE && h->len > COPIED_MAX && s->lent < BUFFERS_KEPT) {
        s->lent++;
        *ret = slot_create(s, buffer);
        (*ret)->has_buffer = true;
        return 0;
    }
    if (r == 0) {
        struct saved_request *record = saved_prepare(s->saved, record_size(h));
        memcpy(record, buffer, RECORD_HEAD + h->len);
        saved_commit(record, SAVED_REQUEST);
        *ret = slot_create(s, record);
    }
    return_buffer(s, buffer);
    return r;
}

static void lock_unpaused(struct slots *s)
{
    pthread_mutex_lock(&s->lock);
    while (s->paused)
        pthread_cond_wait(&s->changed, &s->lock);
}

int slots_read(struct slots *s, struct slot **ret)
{
    lock_unpaused(s);
    const GList *queued = g_queue_pop_head_link(&s->queued);
    struct saved_request *buffer = queued ? NULL : take_spare(s);
    pthread_mutex_unlock(&s->lock);
    if (!queued)
        return read_device(s, buffer, ret);
    *ret = queued->data;
    return 0;
}

struct fuse_in_header *slot_start(struct slot *slot)
{
    struct slots *s = slot->owner;
    struct fuse_in_header *h = header_of(slot->record);

    lock_unpaused(s);
    slot->since_ns = clock_mono_ns();
    slot->record->started = 1;
    g_queue_push_tail_link(&s->running, &slot->link);
    pthread_mutex_unlock(&s->lock);
    current = slot;
    if (!is_known(h)) {
        (void)slots_reply(s, h->unique, ENOSYS);
        return NULL;
    }
    const bool is_fatal = slot->record->crashes >= CRASHES_MAX;
    if (is_fatal)
        log_event(LOG_ERROR, "a request that keeps crashing raftfs gets EIO: opcode=%u process=%u",
                  h->opcode, h->pid);
    const struct rename_attempt *attempt = attempt_of(slot->record);
    const bool has_outcome = attempt && rename_attempt_may_have_effect(attempt);
    if (is_fatal || (slot->repeated && !is_repeatable(h) && !has_outcome)) {
        (void)slots_reply(s, h->unique, EIO);
        return NULL;
    }
    return h->opcode == FUSE_WRITE ? h : (void *)slot->copy;
}

void slot_end(struct slot *slot)
{
    struct slots *s = slot->owner;

    current = NULL;
    pthread_mutex_lock(&s->lock);
    g_queue_unlink(&s->running, &slot->link);
    slot->record->owes_unlock = false;
    s->overdue = g_slist_remove(s->overdue, slot);
    if (s->is_pausing || slot->overdue)
        pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
    slot_destroy(slot);
}

uint64_t slot_unique(void)
{
    return header_of(current->record)->unique;
}

enum request_kind slot_kind(void)
{
    return current->kind;
}

bool slot_is_repeated(void)
{
    return current->repeated;
}

struct rename_attempt *slot_rename_attempt(void)
{
    return attempt_of(current->record);
}

/* --- unlocks that are owed --- */

void slot_owe_unlock(bool on)
{
    current->record->owes_unlock = on;
}

static void queue_overdue(struct slots *s, struct slot *slot)
{
    slot->overdue = true;
    s->overdue = g_slist_prepend(s->overdue, slot);
    g_queue_push_head_link(&s->queued, &slot->link);
}

static bool is_owed(const struct slots *s, const struct fuse_in_header *lock)
{
    for (const GSList *l = s->overdue; l; l = l->next)
        if (requests_share_owner(header_of(((const struct slot *)l->data)->record), lock))
            return true;
    return false;
}

void slot_await_unlocks(void)
{
    const struct fuse_in_header *h = header_of(current->record);
    struct slots *s = current->owner;

    if (!request_takes_lock(h))
        return;
    pthread_mutex_lock(&s->lock);
    while (is_owed(s, h))
        pthread_cond_wait(&s->changed, &s->lock);
    pthread_mutex_unlock(&s->lock);
}

/* --- requests that wait for others --- */

void slots_on_park(struct slots *s, void (*fn)(void *ctx, bool on), void *ctx)
{
    s->on_park = fn;
    s->park_ctx = ctx;
}

void slot_park(bool on)
{
    if (!current)
        return;
    struct slots *s = current->owner;
    if (on)
        pthread_mutex_lock(&s->lock);
    else
        lock_unpaused(s);
    current->is_parked = on;
    pthread_mutex_unlock(&s->lock);
    if (s->on_park)
        s->on_park(s->park_ctx, on);
}

/* --- before an upgrade --- */

void slot_defer_pause(void)
{
    struct slots *s = current->owner;

    pthread_mutex_lock(&s->lock);
    const bool waits = s->is_pausing;
    current->defers_pause = !waits;
    current->record->started = !waits;
    pthread_mutex_unlock(&s->lock);
    if (!waits)
        return;
    slot_park(true);
    pthread_mutex_lock(&s->lock);
    while (s->is_pausing)
        pthread_cond_wait(&s->changed, &s->lock);
    current->defers_pause = true;
    current->record->started = 1;
    pthread_mutex_unlock(&s->lock);
    slot_park(false);
}

static bool is_pause_deferred(const struct slots *s)
{
    for (const GList *l = s->running.head; l; l = l->next)
        if (((const struct slot *)l->data)->defers_pause)
            return true;
    return false;
}

static bool must_finish(const struct fuse_in_header *h)
{
    switch (h->opcode) {
    case FUSE_FLUSH: /* these two submit a job, in several steps */
    case FUSE_RELEASE:
    case FUSE_WRITE:
        return true;
    case FUSE_SETLK:
    case FUSE_SETLKW:
        return !request_takes_lock(
            h); /* a guest's node could unlock after the program has locked again */
    default:
        return !is_repeatable(h);
    }
}

/* Even a repeatable request gets time to finish: cut short, it may leave a lookup counted. One that is answered
 * may still wait in an invalidation, for a READ that nobody starts. */
static bool may_be_left(const struct slots *s, const struct slot *slot)
{
    const struct fuse_in_header *h = header_of(slot->record);

    if (!slot->record->started)
        return true;
    if (clock_mono_ns() < slot->since_ns + BLOCKED_NS || is_forget(h))
        return false;
    return !must_finish(h) || slot->is_parked || is_answered(s, h);
}

static bool is_quiet(const struct slots *s)
{
    for (const GList *l = s->running.head; l; l = l->next)
        if (!may_be_left(s, l->data))
            return false;
    return true;
}

bool slots_pause(struct slots *s, uint64_t until_ns)
{
    bool quiet;

    pthread_mutex_lock(&s->lock);
    s->is_pausing = true;
    for (;;) {
        s->paused = !is_pause_deferred(s); /* for good: no further request can defer it */
        quiet = s->paused && is_quiet(s);
        if (quiet || clock_mono_ns() >= until_ns)
            break;
        cond_wait_until(&s->changed, &s->lock, clock_mono_ns() + POLL_NS);
    }
    pthread_mutex_unlock(&s->lock);
    return quiet;
}

void slots_resume(struct slots *s)
{
    pthread_mutex_lock(&s->lock);
    s->is_pausing = s->paused = false;
    pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

/* --- before the first worker starts --- */

static void note_interrupt(struct slots *s, const struct fuse_in_header *h)
{
    const struct fuse_interrupt_in *in = (const void *)(h + 1);

    for (const GList *l = s->queued.head; l; l = l->next) {
        struct slot *other = l->data;
        other->interrupted |= header_of(other->record)->unique == in->unique;
    }
}

static bool is_own_thread(uint32_t pid)
{
    return pid && tgkill(getpid(), (pid_t)pid, 0) == 0;
}

/* umount(8) and its helper look at the mount point first, and go on if that fails. */
static bool is_unmounting(const struct fuse_in_header *h)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/comm", (int)proc_number((pid_t)h->pid));
    g_autofree char *name = NULL;

    return h->nodeid == FUSE_ROOT_ID && g_file_get_contents(path, &name, NULL, NULL) &&
           g_str_has_prefix(name, "umount");
}

/* The errno with which it is answered now; or 0. */
static int early_reply(const struct slot *slot, uint64_t waited_ns)
{
    const struct fuse_in_header *h = header_of(slot->record);
    /* One that was started may have its lock already. Only an outage is a reason to end it without knowing. */
    const bool waits = h->opcode == FUSE_SETLKW && request_takes_lock(h) &&
                       (!slot->repeated || waited_ns > OUTAGE_NS);
    const struct caller_wait wait = {.pid = (pid_t)h->pid,
                                     .kind = slot->kind,
                                     .ns = waited_ns,
                                     .stalled_ns = waited_ns,
                                     .unbounded = waits,
                                     .interrupted = slot->interrupted};

    if (is_own_thread(h->pid)) /* a file that it needs for its start lies below the mount point */
        return EDEADLK;
    if (waited_ns > OUTAGE_NS && is_unmounting(h))
        return ENOTCONN;
    if (interrupt_judge(&wait) == VERDICT_WAIT)
        return 0;
    return slot->repeated && !is_repeatable(h) ? EIO : EINTR; /* EINTR says that nothing was done */
}

void slots_stand_by(struct slots *s, uint64_t waited_ns)
{
    struct slot *slot = NULL;

    while (s->queued_bytes < QUEUED_MAX && read_device(s, take_spare(s), &slot) == 0) {
        const struct fuse_in_header *h = header_of(slot->record);
        if (h->opcode == FUSE_INTERRUPT)
            note_interrupt(s, h);
        s->queued_bytes += sizeof(*slot) + h->len;
        g_queue_push_tail_link(&s->queued, &slot->link);
    }
    for (GList *l = s->queued.head, *next; l; l = next) {
        next = l->next;
        slot = l->data;
        const int error = slot->overdue ? 0 : early_reply(slot, waited_ns);
        if (!error)
            continue;
        const struct fuse_in_header *h = header_of(slot->record);
        slot->record->owes_unlock = h->opcode == FUSE_FLUSH;
        if (h->opcode == FUSE_FLUSH) /* it is not known yet which files have unstored writes */
            interrupt_log_file((pid_t)h->pid, h->nodeid);
        (void)slots_reply(s, h->unique, error);
        g_queue_unlink(&s->queued, l);
        if (slot->record->owes_unlock)
            queue_overdue(s, slot);
        else if (slot->repeated && attempt_of(slot->record))
            s->given_up = g_slist_prepend(s->given_up, slot);
        else
            slot_destroy(slot);
    }
}

/* --- crashes --- */

static const int crash_signals[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGTRAP};
static struct sigaction earlier_actions[NSIG]; /* a sanitizer's, or the default */

static void on_crash(int signal, siginfo_t *info, void *context UNUSED)
{
    if (current && info->si_code != SI_USER)
        current->record->crashes++;
    (void)sigaction(signal, &earlier_actions[signal], NULL);
    if (info->si_code <= 0 || signal == SIGTRAP) /* a fault repeats itself */
        (void)raise(signal);
}

void slots_catch_crashes(void)
{
    const struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK};

    for (size_t i = 0; i < ARRAY_LEN(crash_signals); i++)
        (void)sigaction(crash_signals[i], &action, &earlier_actions[crash_signals[i]]);
}

void slots_allow_crashes(sigset_t *blocked)
{
    for (size_t i = 0; i < ARRAY_LEN(crash_signals); i++)
        (void)sigdelset(blocked, crash_signals[i]);
}

/* --- life cycle --- */

static int by_unique(const void *a, const void *b)
{
    const uint64_t x = header_of(*(void *const *)a)->unique,
                   y = header_of(*(void *const *)b)->unique;

    return (x > y) - (x < y);
}

/* A FORGET is never repeated: too high a count only keeps a removed file. One that is still in a buffer may be
 * incomplete, and the kernel cannot be asked about it. */
static bool is_due(const struct slots *s, struct saved_request *record)
{
    const struct fuse_in_header *h = header_of(record);

    if (h->len < sizeof(*h) || h->len > saved_size(record) - RECORD_HEAD)
        return false;
    if (is_forget(h))
        return !record->started && h->len == saved_size(record) - RECORD_HEAD;
    return h->opcode != FUSE_INTERRUPT && (!is_answered(s, h) || record->owes_unlock);
}

static struct unfinished_request describe(const struct fuse_in_header *h)
{
    struct unfinished_request r = {.unique = h->unique,
                                   .fails_fsync = h->opcode == FUSE_FSYNC,
                                   .fails_write = h->opcode == FUSE_WRITE && !is_repeatable(h)};

    if (h->len >= sizeof(*h) + sizeof(r.handle))
        memcpy(&r.handle, h + 1, sizeof(r.handle));
    return r;
}

struct slots *slots_create(struct saved *saved, int device)
{
    g_autoptr(GPtrArray) records = saved_inherit(saved, SAVED_REQUEST);
    struct slots *s = g_new(struct slots, 1);
    uint64_t last = 0;

    *s = (struct slots){.saved = saved,
                        .device = device,
                        .unfinished = g_array_new(FALSE, FALSE, sizeof(struct unfinished_request)),
                        .receipts = g_ptr_array_new(),
                        .lock = PTHREAD_MUTEX_INITIALIZER,
                        .changed = PTHREAD_COND_INITIALIZER,
                        .spare = g_ptr_array_new_with_free_func(saved_remove)};
    g_ptr_array_sort(records, by_unique);
    for (guint i = 0; i < records->len; i++) {
        struct saved_request *record = records->pdata[i];
        /* An empty buffer has 0. A request that was being copied is there twice. */
        if (header_of(record)->unique == last || !is_due(s, record)) {
            saved_remove(record);
            continue;
        }
        last = header_of(record)->unique;
        const struct unfinished_request request = describe(header_of(record));
        if (record->started)
            g_array_append_val(s->unfinished, request);
        if (record->started && attempt_of(record))
            g_ptr_array_add(s->receipts, &attempt_of(record)->receipt);
        if (record->owes_unlock && is_answered(s, header_of(record)))
            queue_overdue(s, slot_create(s, record));
        else
            g_queue_push_tail_link(&s->queued, &slot_create(s, record)->link);
    }
    return s;
}

const GArray *slots_unfinished(const struct slots *s)
{
    return s->unfinished;
}

const GPtrArray *slots_receipts(const struct slots *s)
{
    return s->receipts;
}

void slots_destroy(struct slots *s)
{
    if (!s)
        return;
    for (const GList *l; (l = g_queue_pop_head_link(&s->queued));)
        slot_destroy(l->data);
    for (; s->given_up; s->given_up = g_slist_delete_link(s->given_up, s->given_up))
        slot_destroy(s->given_up->data);
    g_ptr_array_unref(s->receipts);
    g_ptr_array_unref(s->spare);
    g_array_unref(s->unfinished);
    g_slist_free(s->overdue);
    g_free(s);
}
