/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a transaction is answered here, logged or sent, and gets what logging it needs. */
#include "fs/writeback/writeback_impl.h"

#define ROUNDS_MAX    6 /* of taking, and of fetching: then a change is sent directly */
#define CONFLICT_NS   MILLISECONDS(200)
#define LEASE_POLL_NS MILLISECONDS(1)

/* Why a transaction cannot be evaluated now. The later ones are dealt with first. */
enum obstacle { NO_OBSTACLE, LOG_FULL, CONFLICT, NO_LEASE, NOT_DELEGATED, NEVER };

/* Looks only for obstacles in the delegations of the footprint. The caller holds wb->lock. */
static enum obstacle check_delegations(struct writeback *wb, const struct footprint *f,
                                       uint64_t session, bool writes)
{
    enum obstacle worst = NO_OBSTACLE;
    const struct write_delegation *checked = NULL;
    for (unsigned i = 0; i < f->n; i++) {
        const struct write_delegation *d = delegation_of(wb, f->inodes[i].ino);
        if (!delegation_covers(d, f->inodes[i].ino) || d->session != session ||
            (writes && d->state != DELEGATION_DIRTY))
            return NOT_DELEGATED;
        if (d != checked && !delegation_has_lease(wb, d))
            worst = NO_LEASE;
        checked = d;
    }
    return worst;
}

/* Locked. No delegation covers blocks in other shards, so only those of new files are logged: another mount
 * can find them only through the inode. Bulk data is faster in parallel direct writes. */
static bool has_direct_blocks(struct writeback *wb, const struct footprint *f)
{
    bool bulk = false, row = false;
    for (unsigned i = 0; i < f->n; i++) {
        const struct named_inode *n = &f->inodes[i];
        const struct write_delegation *d = delegation_of(wb, n->ino);
        const struct delegated_inode *known =
            delegation_is_open(d) ? delegation_find_inode(d, n->ino) : NULL;
        if ((n->uses & USE_FAR) && !(known && known->created))
            return true;
        bulk |= (n->uses & USE_BULK) != 0;
        row |= (n->uses & USE_ROW) != 0;
    }
    return bulk && !row;
}

/* Returns what keeps the change out of the log, if anything. The caller holds wb->lock. */
static enum obstacle check(struct writeback *wb, const struct writeback_change *c)
{
    bool writes = c->t->m.n_writes > 0;
    if (wb->log.lost || has_direct_blocks(wb, &c->footprint))
        return NEVER;
    enum obstacle o = check_delegations(wb, &c->footprint, c->session, writes);
    if (o == NO_OBSTACLE && direct_conflicts(wb, &c->footprint))
        return CONFLICT;
    return o;
}

/* Locked. False: there are too many. */
static bool collect_fences(struct writeback *wb, struct writeback_change *c)
{
    c->n_fences = 0;
    for (unsigned i = 0; i < c->footprint.n; i++) {
        const struct write_delegation *d = delegation_of(wb, c->footprint.inodes[i].ino);
        unsigned at = 0;
        while (at < c->n_fences && c->fences[at].shard != d->shard)
            at++;
        if (at == BATCH_SHARDS_MAX)
            return false;
        c->fences[at] = (struct batch_fence){d->shard, d->epoch};
        c->n_fences = MAX(c->n_fences, at + 1);
    }
    return true;
}

/* Locked. Whether the delegations under which it was evaluated have lasted until now. */
static bool still_holds(struct writeback *wb, const struct writeback_change *c)
{
    for (unsigned i = 0; i < c->n_fences; i++)
        if (wb->delegations[c->fences[i].shard].epoch != c->fences[i].epoch)
            return false;
    return check(wb, c) == NO_OBSTACLE;
}

/* --- getting delegations ---------------------------------------------------------------------- */

static bool is_pending(struct writeback *wb, const struct footprint *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (delegation_is_pending(delegation_of(wb, f->inodes[i].ino)))
            return true;
    return false;
}

static bool is_directory(struct writeback *wb, const struct named_inode *n)
{
    struct inode row;
    return (n->uses & USE_NAMES) ||
           (cache_inode(wb->o.cache, 0, n->ino, NULL, &row) != CACHED_NOT && S_ISDIR(row.mode));
}

/* Locked. Asks the workers, and waits until they have succeeded or given up. */
static int take(struct writeback *wb, const struct writeback_caller *caller,
                const struct footprint *f, fs_ino dir, uint64_t until_ns)
{
    int rc = 0;
    for (unsigned i = 0; i < f->n; i++) {
        const struct wanted_inode what = {f->inodes[i].ino, is_directory(wb, &f->inodes[i]), false};
        delegation_want(wb, delegation_of(wb, what.ino), caller->session, what);
    }
    if (dir)
        take_ahead(wb, caller->session, f, dir);
    while (rc == 0 && is_pending(wb, f) && clock_mono_ns() < until_ns &&
           check_delegations(wb, f, caller->session, true) == NOT_DELEGATED)
        rc = writeback_wait(wb, caller, until_ns);
    for (unsigned i = 0; i < f->n && clock_mono_ns() >= until_ns; i++) {
        struct write_delegation *d = delegation_of(wb, f->inodes[i].ino);
        if (delegation_is_pending(d)) /* or the next change would wait as long */
            d->no_take_until_ns = clock_mono_ns() + NO_TAKE_NS;
    }
    return rc;
}

/* The lease of an idle mount has expired. A new one comes within a round trip. */
static int await_leases(struct writeback *wb, const struct writeback_caller *caller,
                        const struct footprint *f, uint64_t until_ns)
{
    int rc = 0;
    for (unsigned i = 0; i < f->n; i++)
        client_keep_lease(wb->o.client, (uint16_t)ino_shard(f->inodes[i].ino));
    pthread_mutex_lock(&wb->lock);
    while (rc == 0 && clock_mono_ns() < until_ns &&
           check_delegations(wb, f, caller->session, true) == NO_LEASE)
        rc = writeback_wait(wb, caller, clock_mono_ns() + LEASE_POLL_NS);
    pthread_mutex_unlock(&wb->lock);
    return rc;
}

static bool may_delegate(struct writeback *wb, const struct writeback_caller *caller)
{
    return !wb->log.lost && !caller->background && !caller->pipelined &&
           client_session(wb->o.client) == caller->session;
}

int route_acquire(struct writeback *wb, const struct writeback_caller *caller,
                  const struct footprint *f, uint64_t until_ns, enum direct_reason *ret_reason)
{
    for (unsigned round = 0;; round++) {
        pthread_mutex_lock(&wb->lock);
        enum obstacle o = check_delegations(wb, f, caller->session, true);
        pthread_mutex_unlock(&wb->lock);
        if (o == NO_OBSTACLE)
            return 0;
        if (round == ROUNDS_MAX || clock_mono_ns() >= until_ns || !may_delegate(wb, caller)) {
            *ret_reason = DIRECT_REFUSED;
            return 1;
        }
        fs_ino dir = 0;
        int rc = o == NO_LEASE ? await_leases(wb, caller, f, until_ns)
                               : policy_check(wb, caller, f, &dir, ret_reason);
        if (rc == 0 && o == NOT_DELEGATED) {
            pthread_mutex_lock(&wb->lock);
            rc = take(wb, caller, f, dir, until_ns);
            pthread_mutex_unlock(&wb->lock);
        }
        if (rc)
            return rc;
    }
}

/* --- evaluating ------------------------------------------------------------------------------- */

struct attempt {
    enum obstacle obstacle;
    bool evaluated;
    struct missing missing;
};

/* `order` is held. */
static struct attempt try_evaluate(struct writeback *wb, struct writeback_change *c)
{
    bool writes = c->t->m.n_writes > 0;
    struct attempt a = {0};
    pthread_mutex_lock(&wb->lock);
    a.obstacle = check(wb, c);
    if (a.obstacle == NO_OBSTACLE && !collect_fences(wb, c))
        a.obstacle = NEVER;
    if (a.obstacle == NO_OBSTACLE && writes && !log_has_space(wb, c->session))
        a.obstacle = LOG_FULL;
    uint64_t time = a.obstacle == NO_OBSTACLE && writes ? writeback_time(wb) : 0;
    pthread_mutex_unlock(&wb->lock);
    if (a.obstacle == NO_OBSTACLE)
        a.evaluated = cache_source_evaluate(wb, c->t, time, &c->evaluation, &a.missing);
    return a;
}

static void set_reply(struct writeback_change *c)
{
    c->t->reply = c->evaluation.reply;
    c->t->promise = (struct promise){0};
    c->t->near = false;
}

/* Answers a transaction that writes nothing, if its evaluation still holds. The caller holds
 * `order`. */
static bool answer(struct writeback *wb, struct writeback_change *c)
{
    pthread_mutex_lock(&wb->lock);
    bool holds = still_holds(wb, c);
    pthread_mutex_unlock(&wb->lock);
    if (holds)
        set_reply(c);
    return holds;
}

/* --- reads ------------------------------------------------------------------------------------ */

static bool answer_read(struct writeback *wb, struct writeback_change *c)
{
    pthread_mutex_lock(&wb->lock);
    bool delegated = c->footprint.fits_log && check(wb, c) == NO_OBSTACLE;
    pthread_mutex_unlock(&wb->lock);
    if (!delegated)
        return false;
    pthread_mutex_lock(&wb->order);
    bool answered = try_evaluate(wb, c).evaluated && answer(wb, c);
    pthread_mutex_unlock(&wb->order);
    return answered;
}

static int route_read(struct writeback *wb, const struct writeback_caller *caller,
                      struct writeback_change *c)
{
    if (answer_read(wb, c))
        return WRITEBACK_ANSWERED;
    pthread_mutex_lock(&wb->lock);
    int rc = log_await(wb, caller, log_last_batch_of(wb, &c->t->m));
    pthread_mutex_unlock(&wb->lock);
    return rc ? rc : WRITEBACK_SEND;
}

bool writeback_has_logged(struct writeback *wb, fs_ino ino)
{
    const struct key key = key_inode(ino);
    struct kv_read read = {.op = KV_GET, .key = key_view(&key)};
    pthread_mutex_lock(&wb->lock);
    bool logged = log_last_batch_of(wb, &(struct msg_txn){.reads = &read, .n_reads = 1}) != 0;
    pthread_mutex_unlock(&wb->lock);
    return logged;
}

/* --- writes ----------------------------------------------------------------------------------- */

static int await_space(struct writeback *wb, const struct writeback_caller *caller)
{
    int rc = 0;
    pthread_mutex_lock(&wb->lock);
    while (rc == 0 && !log_has_space(wb, caller->session))
        rc = log_await(wb, caller, wb->log.landed + 1);
    pthread_mutex_unlock(&wb->lock);
    return rc;
}

/* If this change went directly too, two threads could keep each other out of the log for ever. */
static int await_direct_writes(struct writeback *wb, const struct writeback_caller *caller,
                               const struct footprint *f)
{
    uint64_t until_ns = caller->pipelined ? 0 : clock_mono_ns() + CONFLICT_NS;
    int rc = 0;
    writeback_settle(wb);
    pthread_mutex_lock(&wb->lock);
    while (rc == 0 && direct_conflicts(wb, f))
        rc = clock_mono_ns() < until_ns ? writeback_wait(wb, caller, until_ns) : 1;
    pthread_mutex_unlock(&wb->lock);
    return rc;
}

/* 0: try again; 1: send it directly, for *ret_reason; or an error. */
static int overcome(struct writeback *wb, const struct writeback_caller *caller,
                    const struct footprint *f, const struct attempt *a,
                    enum direct_reason *ret_reason)
{
    switch (a->obstacle) {
    case NO_OBSTACLE:
        *ret_reason = DIRECT_UNKNOWN;
        return a->evaluated ? 0 : cache_source_fetch(wb, caller, a->missing);
    case LOG_FULL:
        return await_space(wb, caller);
    case CONFLICT:
        *ret_reason = DIRECT_BUSY;
        return await_direct_writes(wb, caller, f);
    case NO_LEASE:
    case NOT_DELEGATED:
        *ret_reason = DIRECT_REFUSED;
        return route_acquire(wb, caller, f, clock_mono_ns() + wb->tuning.take_ns, ret_reason);
    case NEVER:
        break;
    }
    *ret_reason = DIRECT_LARGE;
    return 1;
}

static bool fits_a_batch(const struct writeback_change *c)
{
    return batch_fits(NULL, &(struct batch_entry){c->evaluation.writes, c->evaluation.n_writes,
                                                  c->fences, c->n_fences});
}

static int route_write(struct writeback *wb, const struct writeback_caller *caller,
                       struct writeback_change *c)
{
    enum direct_reason reason = DIRECT_KIND;
    int rc = !c->footprint.fits_log;
    for (unsigned round = 0; rc == 0 && round < ROUNDS_MAX;) {
        pthread_mutex_lock(&wb->order);
        struct attempt a = try_evaluate(wb, c);
        bool succeeds = a.evaluated && c->evaluation.reply.status == 0;
        if (succeeds && fits_a_batch(c))
            return WRITEBACK_LOG;
        bool answered = a.evaluated && !succeeds && answer(wb, c);
        pthread_mutex_unlock(&wb->order);
        if (answered)
            return WRITEBACK_ANSWERED;
        if (succeeds)
            a.obstacle = NEVER;
        round += a.obstacle != LOG_FULL;
        rc = overcome(wb, caller, &c->footprint, &a, &reason);
    }
    if (rc >= 0)
        rc = direct_begin(wb, caller, c->t, &c->footprint, reason);
    return rc ? rc : WRITEBACK_SEND;
}

int writeback_route(struct writeback *wb, struct txn *t, const struct writeback_caller *caller,
                    struct writeback_change *ret)
{
    *ret = (struct writeback_change){
        .t = t, .session = caller->session, .footprint = footprint_of(&t->m, &t->arena)};
    for (unsigned i = 0; i < ret->footprint.n; i++)
        if (ino_shard(ret->footprint.inodes[i].ino) >= wb->o.shards)
            return -ERR_INVALID;
    if (ret->footprint.n == 0) /* sessions and reclaim: other mounts may be waiting for these */
        return WRITEBACK_SEND;
    return t->m.n_writes ? route_write(wb, caller, ret) : route_read(wb, caller, ret);
}

/* --- appending -------------------------------------------------------------------------------- */

/* Locked. A new inode is known to have no extended attributes. */
static void note_created(struct writeback *wb, const struct writeback_change *c, fs_ino ino)
{
    struct write_delegation *d = delegation_of(wb, ino);
    struct delegated_inode *n = delegation_add_inode(wb, d, ino);
    n->created = n->no_xattrs = true;
    c->t->promise = d->promise; /* for its row */
}

bool writeback_append(struct writeback *wb, struct writeback_change *c)
{
    pthread_mutex_lock(&wb->lock);
    bool holds = still_holds(wb, c);
    if (holds) {
        uint64_t batch = log_append(wb, c), now_ns = clock_mono_ns();
        set_reply(c);
        for (unsigned i = 0; i < c->n_fences; i++) {
            wb->delegations[c->fences[i].shard].last_batch = batch;
            wb->delegations[c->fences[i].shard].used_ns = now_ns;
        }
        for (unsigned i = 0; i < c->footprint.n; i++)
            if (c->footprint.inodes[i].uses & USE_CREATED)
                note_created(wb, c, c->footprint.inodes[i].ino);
        delegation_note_xattrs(wb, &c->footprint);
        policy_note_change(wb);
    }
    pthread_mutex_unlock(&wb->lock);
    if (holds) /* the next direct write is dated later */
        client_note_time(wb->o.client, c->evaluation.reply.time);
    return holds;
}

void writeback_end(struct writeback *wb, const struct writeback_change *logged)
{
    if (logged)
        cache_source_complete(wb, logged);
    pthread_mutex_unlock(&wb->order);
}
