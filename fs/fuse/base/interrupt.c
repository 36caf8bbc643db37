/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/base/interrupt.h"

#include <glib.h>
#include <inttypes.h>
#include <pthread.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/fuse/base/caller.h"
#include "fs/opcodes.h"

#define HIDDEN_NS  UINT64_C(10000000000) /* longer than it takes to replace a leader */
#define LEAVING_NS (LEAVING_MS * UINT64_C(1000000))
#define CREATORS   1024 /* slots by thread ID; the latest thread wins */

/* No signal ends an unbounded wait earlier, so that a program with a fast timer gets a free lock, or a place in the
 * queue. A distant mount needs longer for that; but in an outage, a program's time-out must still work. */
#define UNBOUNDED_MIN_NS UINT64_C(200000000)
#define ATTEMPT_MAX_NS   UINT64_C(3000000000)

/* --- kinds of requests --- */

/* The kernel checks the permissions of a new file within the same open(2), with a GETATTR. */
static bool follows_create(const struct fuse_in_header *h)
{
    static _Atomic uint32_t creators[CREATORS];
    _Atomic uint32_t *creator = &creators[h->pid % CREATORS];
    const bool follows = h->pid && *creator == h->pid;

    if (h->opcode == FUSE_CREATE)
        *creator = h->pid;
    else if (follows)
        *creator = 0;
    return follows;
}

enum request_kind interrupt_classify(const struct fuse_in_header *h)
{
    const unsigned classes = request_classes(h->opcode, h + 1);
    const bool has_created = follows_create(h);

    if (h->opcode == FUSE_FLUSH)
        return REQUEST_FLUSHES;
    if ((classes & OPCODE_COMPLETES) || (h->opcode == FUSE_GETATTR && has_created))
        return REQUEST_COMPLETES;
    return classes & OPCODE_CHANGES ? REQUEST_CHANGES : REQUEST_READS;
}

bool interrupt_is_kernels_own(const struct fuse_in_header *h)
{
    const struct fuse_write_in *in = (const void *)(h + 1);

    return h->opcode == FUSE_RELEASE || h->opcode == FUSE_RELEASEDIR ||
           (h->opcode == FUSE_WRITE && (in->write_flags & FUSE_WRITE_CACHE));
}

/* --- threads that have been let go --- */

static pthread_mutex_t leaving_lock = PTHREAD_MUTEX_INITIALIZER;
static GHashTable *leaving; /* thread -> its enum caller_state then; NULL until there is one */

static enum verdict let_go(pid_t pid, enum caller_state state)
{
    pthread_mutex_lock(&leaving_lock);
    if (!leaving)
        leaving = g_hash_table_new(NULL, NULL);
    g_hash_table_insert(leaving, GINT_TO_POINTER(pid), GINT_TO_POINTER(state));
    pthread_mutex_unlock(&leaving_lock);
    return VERDICT_ABORT;
}

/* The state must be the same: exit(3) kills the other threads, and one of those may then close the files. */
bool interrupt_is_leaving(pid_t pid)
{
    void *state = NULL;

    pthread_mutex_lock(&leaving_lock);
    const bool found =
        leaving && g_hash_table_lookup_extended(leaving, GINT_TO_POINTER(pid), NULL, &state);
    pthread_mutex_unlock(&leaving_lock);
    return found && (int)caller_state(pid) == GPOINTER_TO_INT(state);
}

static gboolean is_gone(void *pid, void *state UNUSED, void *ctx UNUSED)
{
    return caller_state(GPOINTER_TO_INT(pid)) == CALLER_GONE;
}

bool interrupt_sweep(void)
{
    pthread_mutex_lock(&leaving_lock);
    if (leaving)
        (void)g_hash_table_foreach_remove(leaving, is_gone, NULL);
    const bool some = leaving && g_hash_table_size(leaving) > 0;
    pthread_mutex_unlock(&leaving_lock);
    return some;
}

void interrupt_log_file(pid_t pid, uint64_t ino)
{
    log_event(LOG_WARN,
              "process %d no longer waits for a file to be stored; raftfs keeps sending it "
              "(find MOUNTPOINT -inum %" PRIu64 ")",
              (int)pid, ino);
}

/* --- the rule --- */

/* Only Ctrl-C counts. Daemons send each other SIGINT, as PostgreSQL does to cancel a query, and do not expect EINTR.
 * Without an INTERRUPT the request may be a read-ahead, whose thread could be anywhere by now. */
static enum verdict judge_sigint(const struct caller_wait *w)
{
    const bool may_fail = w->kind == REQUEST_READS || w->kind == REQUEST_CHANGES;

    if (!may_fail || !w->interrupted || !caller_is_in_foreground(w->pid))
        return VERDICT_WAIT;
    return w->kind == REQUEST_READS ? VERDICT_ABORT : VERDICT_WITHDRAW;
}

static enum verdict judge_by_state(const struct caller_wait *w)
{
    const enum caller_state state = caller_state(w->pid);

    switch (state) {
    case CALLER_GONE:
        return VERDICT_ABORT;
    case CALLER_HIDDEN: /* its signal may be a timer's, or SIGKILL */
        return w->interrupted && w->ns > HIDDEN_NS ? VERDICT_ABORT : VERDICT_WAIT;
    case CALLER_KILLED:
        return let_go(w->pid, state);
    case CALLER_EXITS:
        return w->stalled_ns >= EXIT_STALL_NS ? let_go(w->pid, state) : VERDICT_WAIT;
    case CALLER_HAS_SIGINT:
        return judge_sigint(w);
    case CALLER_LIVES:
        break;
    }
    return VERDICT_WAIT;
}

enum verdict interrupt_judge(const struct caller_wait *w)
{
    const bool flushes = w->kind == REQUEST_FLUSHES;
    const uint64_t grace_ns = w->attempts ? ATTEMPT_MAX_NS : UNBOUNDED_MIN_NS;

    if (w->unbounded && w->interrupted && (w->ns >= grace_ns || w->unmounting))
        return VERDICT_ABORT;
    /* Each unlock that is left keeps a thread, so a process with thousands of locks could take all. */
    if (flushes && w->ns >= LEAVING_NS && interrupt_is_leaving(w->pid))
        return w->crowded && !w->unmounting ? VERDICT_WAIT : VERDICT_LEAVE;
    if (w->ns < INTERRUPT_PATIENCE_NS)
        return VERDICT_WAIT;
    if (w->unmounting)
        return VERDICT_ABORT;
    if (w->is_kernels_own)
        return VERDICT_WAIT;
    return w->interrupted || w->unread || flushes ? judge_by_state(w) : VERDICT_WAIT;
}
