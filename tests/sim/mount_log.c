/* SPDX-License-Identifier: Apache-2.0 */
/* A write-back mount's delegations, and the log of changes that it has answered but not stored. */
#include "fs/writeback/batch.h"
#include "fs/writeback/evaluate.h"
#include "tests/sim/mount.h"

#define LOG_BATCHES_MAX 8

struct logged_batch {
    uint64_t number, born;
    struct batch *batch;
    unsigned ops;
    bool sealed;
    struct call *call;
    unsigned parts_done; /* BUG_BATCH_BY_SHARD */
};

/* --- delegations ------------------------------------------------------------------------------ */

static bool covers(const struct sim_mount *m, const struct hold *h, unsigned inode)
{
    uint64_t id = m->all->inodes[inode].id;
    return h->promise.term > 0 && (h->inodes & INODE_BIT(inode) ||
                                   (id >= h->first_id && id < mount_new_id(m, UINT32_MAX)));
}

bool mount_holds(const struct sim_mount *m, unsigned inode)
{
    const struct hold *h = &m->holds[m->all->inodes[inode].shard];
    return covers(m, h, inode) && !h->closing && (h->dirty || mount_has_bug(m, BUG_LOG_CLEAN)) &&
           (mount_has_lease(m, h->promise) || mount_has_bug(m, BUG_NO_LEASE));
}

static struct call *request_for(struct sim_mount *m, unsigned shard, enum kv_write_op op)
{
    struct hold *h = &m->holds[shard];
    struct call *call = sim_call_create(CALL_WRITE, 1);
    uint8_t *p = arena_alloc(&call->memory, 2);
    put_be16(p, (uint16_t)mounts_shard(shard));
    const struct bytes key = bytes_of(p, 2);
    call->txn.writes[call->txn.n_writes++] =
        (struct kv_write){.op = (uint8_t)op, .key = key, .arg = op == KV_TAKE ? 0 : h->epoch};
    if (op == KV_TAKE)
        call->txn.compares[call->txn.n_compares++] =
            (struct kv_compare){.op = KV_DELEGATED, .key = key, .arg = h->epoch};
    return caller_start(&m->caller, call);
}

/* Sometimes it takes other inodes of the shard along, as a mount takes the files of a directory. */
static void send_take(struct sim_mount *m, unsigned inode)
{
    struct sim_mounts *all = m->all;
    unsigned shard = all->inodes[inode].shard;
    struct hold *h = &m->holds[shard];
    uint64_t ids[MOUNT_INODES];
    struct delegation_claim claim = {.tags = bytes_str("IE"), .ids = ids};
    bool more = rng_below(&all->rng, 8) == 0;
    h->taking = 0;
    h->overtaken = false;
    for (unsigned i = 0; i < all->n_inodes; i++) {
        if (all->inodes[i].shard != shard || covers(m, h, i) ||
            !(i == inode || (more && m->known & INODE_BIT(i))))
            continue;
        ids[claim.n_ids++] = all->inodes[i].id;
        h->taking |= INODE_BIT(i);
    }
    if (h->epoch == 0) {
        claim.first = h->first_id =
            mount_new_id(m, mount_has_bug(m, BUG_OLD_NUMBERS) ? 0 : m->counter);
        claim.end = mount_new_id(m, UINT32_MAX);
    }
    h->call = request_for(m, shard, KV_TAKE);
    h->call->txn.writes[0].value = delegation_claim_encode(&claim, &h->call->memory);
}

bool mount_take(struct sim_mount *m, unsigned inode)
{
    struct sim *s = m->caller.sim;
    struct hold *h = &m->holds[m->all->inodes[inode].shard];
    if (mount_holds(m, inode) || h->closing || m->session == 0 || mount_refuses_changes(m) ||
        s->now < m->cache[inode].cool_until)
        return true;
    if (h->call && h->call->txn.writes[0].op == KV_CLEAN && mount_has_bug(m, BUG_CLEAN_OVERLAPS))
        h->call = NULL; /* the caller goes on sending it */
    if (h->call)
        return false;
    send_take(m, inode);
    return true;
}

static void take_refused(struct sim_mount *m, unsigned shard, const struct call *call)
{
    struct sim *s = m->caller.sim;
    struct hold *h = &m->holds[shard];
    bool gone = call->reply.failed < call->txn.n_compares;
    CHECK(s, !gone || h->epoch > 0, "%s has a delegation that it does not know of", m->caller.name);
    s->counters.takes_revoked += gone;
    s->counters.takes_refused += !gone;
    for (unsigned inode = 0; inode < m->all->n_inodes; inode++)
        if (h->taking & INODE_BIT(inode))
            m->cache[inode].cool_until = s->now + m->cool_time;
    if (gone)
        mount_close_hold(m, shard);
}

/* It counts only if it was promised by a leader that the mount has listened to ever since it was
 * sent, and was not recalled meanwhile. */
static void take_granted(struct sim_mount *m, unsigned shard, const struct call *call)
{
    struct sim *s = m->caller.sim;
    struct hold *h = &m->holds[shard];
    const struct promise p = call->promise;
    bool first = h->epoch == 0;
    if (first)
        h->epoch = call->reply.versions[0].version;
    if (mount_has_bug(m, BUG_TAKE_UNCHECKED))
        h->closing = false;
    if (p.term == 0 || p.term != m->leases[p.gid].term || h->overtaken || h->closing) {
        s->counters.takes_wasted++;
        mount_close_hold(m, shard);
        return;
    }
    s->counters.takes++;
    s->counters.takes_of_clean += !first && !h->dirty;
    h->inodes |= h->taking;
    h->promise = p;
    h->dirty = true;
    m->active_at = s->now;
}

void mount_close_hold(struct sim_mount *m, unsigned shard)
{
    struct hold *h = &m->holds[shard];
    if (h->closing || (h->epoch == 0 && !h->call))
        return;
    h->closing = true;
    if (!mount_has_bug(m, BUG_RETURN_KEEPS))
        mount_invalidate_shard(m, shard);
}

static void forget_hold(struct sim_mount *m, struct hold *h)
{
    caller_drop(&m->caller, &h->call);
    caller_drop(&m->caller, &h->held_up);
    *h = (struct hold){0};
}

static void request_done(struct sim_mount *m, unsigned shard)
{
    struct sim *s = m->caller.sim;
    struct hold *h = &m->holds[shard];
    struct call *call = TAKE(h->call);
    unsigned op = call->txn.writes[0].op;
    CHECK(s, op == KV_TAKE || call->status == 0, "%s: CLEAN or RETURN has failed", m->caller.name);
    if (op == KV_TAKE && call->status == 0) {
        take_granted(m, shard, call);
    } else if (op == KV_TAKE) {
        take_refused(m, shard, call);
    } else if (op == KV_CLEAN) {
        s->counters.cleans++;
        h->dirty = false;
    }
    s->counters.returns += op == KV_RETURN;
    if (op == KV_RETURN || h->epoch == 0)
        forget_hold(m, h);
    caller_drop(&m->caller, &call);
}

static bool has_direct_writes(const struct sim_mount *m)
{
    for (unsigned i = 0; i < m->n_threads; i++)
        if (m->threads[i].step == STEP_DIRECT)
            return true;
    return false;
}

static bool may_return(const struct sim_mount *m, const struct hold *h)
{
    if (mount_has_bug(m, BUG_RETURN_WAITS) && has_direct_writes(m))
        return false;
    return m->landed >= h->last_batch || mount_has_bug(m, BUG_RETURN_EARLY);
}

static void hold_run(struct sim_mount *m, unsigned shard)
{
    struct hold *h = &m->holds[shard];
    if (call_is_done(h->call))
        request_done(m, shard);
    if (h->call || h->epoch == 0)
        return;
    if (h->closing) {
        if (may_return(m, h))
            h->call = request_for(m, shard, KV_RETURN);
        return;
    }
    if (!h->dirty || (m->log.length > 0 && !mount_has_bug(m, BUG_CLEAN_WITH_LOG)))
        return;
    uint64_t clean_at = m->active_at + m->clean_after;
    if (m->caller.sim->now < clean_at) {
        caller_wake(&m->caller, clean_at);
        return;
    }
    h->dirty = mount_has_bug(m, BUG_CLEAN_STOPS_LATE);
    h->call = request_for(m, shard, KV_CLEAN);
}

/* --- logging ---------------------------------------------------------------------------------- */

bool mount_log_is_full(const struct sim_mount *m)
{
    const struct logged_batch *oldest = m->log.head ? m->log.head->data : NULL;
    return m->log.length >= LOG_BATCHES_MAX ||
           (oldest && m->caller.sim->now >= oldest->born + LOG_AGE_MAX &&
            !mount_has_bug(m, BUG_NO_AGE));
}

bool mount_refuses_changes(const struct sim_mount *m)
{
    return m->fate.noticed_loss && !mount_has_bug(m, BUG_LOSS_FORGOTTEN);
}

struct source {
    const struct sim_mount *mount;
    uint32_t created;
};

static struct known_value cached_value(void *ctx, struct bytes key, struct arena *a)
{
    const struct source *source = ctx;
    const struct sim_mount *m = source->mount;
    unsigned inode = mounts_inode_of(m->all, key);
    const struct cached_inode *c = &m->cache[inode];
    if (source->created & INODE_BIT(inode))
        return (struct known_value){VALUE_ABSENT, BYTES_NONE};
    if (!mount_is_sure(m, inode) && !(mount_has_bug(m, BUG_NO_LEASE) && c->value && !c->direct))
        return (struct known_value){VALUE_UNKNOWN, BYTES_NONE};
    const struct bytes data = arena_copy(a, bytes_in(c->value));
    return (struct known_value){data.n ? VALUE_PRESENT : VALUE_ABSENT, data};
}

static enum value_state unknown_range(void *ctx, struct bytes lo, struct bytes hi)
{
    return VALUE_UNKNOWN;
}

static struct logged_batch *batch_for(struct sim_mount *m, const struct batch_entry *e)
{
    struct logged_batch *b = g_queue_peek_tail(&m->log);
    if (b && !b->sealed && batch_fits(b->batch, e))
        return b;
    b = g_new0(struct logged_batch, 1);
    *b = (struct logged_batch){
        .number = ++m->last_batch, .born = m->caller.sim->now, .batch = batch_create()};
    g_queue_push_tail(&m->log, b);
    return b;
}

static void append(struct sim_mount *m, const struct evaluation *e, uint32_t inodes)
{
    struct batch_fence fences[MOUNT_SHARDS];
    struct batch_entry entry = {e->writes, e->n_writes, fences, 0};
    unsigned shards = 0;
    for (unsigned inode = 0; inode < m->all->n_inodes; inode++)
        shards |= (inodes >> inode & 1u) << m->all->inodes[inode].shard;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++)
        if (shards >> shard & 1)
            fences[entry.n_fences++] =
                (struct batch_fence){(uint16_t)mounts_shard(shard), m->holds[shard].epoch};
    struct logged_batch *b = batch_for(m, &entry);
    batch_add(b->batch, &entry);
    b->sealed = ++b->ops == m->batch_ops;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++)
        if (shards >> shard & 1)
            m->holds[shard].last_batch = b->number;
    for (uint32_t i = 0; i < e->n_writes; i++) {
        unsigned inode = mounts_inode_of(m->all, e->writes[i].key);
        ASSERT(e->writes[i].op == KV_PUT);
        mount_invalidate(m, inode);
        mount_cache(m, inode, e->writes[i].value, m->holds[m->all->inodes[inode].shard].promise);
        m->cache[inode].last_batch = b->number;
    }
    m->active_at = m->caller.sim->now;
    m->caller.sim->counters.ops_logged++;
}

bool mount_log(struct sim_mount *m, const struct msg_txn *t, uint32_t inodes, uint32_t created,
               struct arena *a, struct msg_txn_reply *ret)
{
    struct source known = {m, created};
    const struct evaluate_source source = {cached_value, unknown_range, &known};
    struct evaluation e;
    for (unsigned inode = 0; inode < m->all->n_inodes; inode++)
        if (inodes & INODE_BIT(inode) && !mount_holds(m, inode))
            return false;
    if (!evaluate(t, &source, 0, a, &e))
        return false;
    for (unsigned inode = 0; inode < m->all->n_inodes; inode++)
        if (inodes & INODE_BIT(inode))
            check_mounts_logged(m, inode);
    if (e.reply.status == 0)
        append(m, &e, inodes);
    *ret = e.reply;
    return true;
}

/* --- batches ---------------------------------------------------------------------------------- */

static void remove_batch(struct sim_mount *m, struct logged_batch *b)
{
    g_queue_remove(&m->log, b);
    caller_drop(&m->caller, &b->call);
    batch_destroy(b->batch);
    g_free(b);
    b = g_queue_peek_head(&m->log);
    m->landed = b ? b->number - 1 : m->last_batch;
}

static void keep_one_shard(struct msg_txn *t, unsigned shard)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < t->n_writes; i++)
        if (get_be16(t->writes[i].key.p) == mounts_shard(shard))
            t->writes[n++] = t->writes[i];
    t->n_writes = n;
}

static void send_batch(struct sim_mount *m, struct logged_batch *b)
{
    struct call *call = sim_call_create(CALL_WRITE, 0);
    call->txn = batch_message(b->batch, &call->memory);
    if (mount_has_bug(m, BUG_BATCH_BY_SHARD))
        keep_one_shard(&call->txn, b->parts_done);
    b->call = caller_start(&m->caller, call);
    call->done = call->txn.n_writes == 0;
    b->sealed = true;
    m->sent = MAX(m->sent, b->number);
}

/* A dirty delegation lasts as long as its session, so nothing else can refuse a batch. */
static void batch_done(struct sim_mount *m, struct logged_batch *b)
{
    struct sim *s = m->caller.sim;
    CHECK(s, b->call->status == 0, "%s: batch %" G_GUINT64_FORMAT " is refused in a live session",
          m->caller.name, b->number);
    if (mount_has_bug(m, BUG_BATCH_BY_SHARD) && ++b->parts_done < MOUNT_SHARDS) {
        caller_drop(&m->caller, &b->call);
        caller_wake(&m->caller, s->now);
        return;
    }
    s->counters.batches++;
    s->counters.batches_wide += b->call->txn.n_compares > 1;
    remove_batch(m, b);
}

static void send_batches(struct sim_mount *m)
{
    for (GList *at = m->log.head, *next; at; at = next) {
        next = at->next;
        if (call_is_done(((struct logged_batch *)at->data)->call))
            batch_done(m, at->data);
    }
    for (GList *at = m->log.head; at && m->caller.sim->now >= m->stuck_until; at = at->next) {
        struct logged_batch *b = at->data;
        uint64_t due = b->sealed || at->next ? 0 : b->born + m->batch_delay;
        if (m->caller.sim->now < due)
            caller_wake(&m->caller, due);
        else if (!b->call)
            send_batch(m, b);
        if (!mount_has_bug(m, BUG_TWO_BATCHES))
            return;
    }
}

static bool is_held_up(const struct sim_mount *m)
{
    const struct logged_batch *b = m->log.head ? m->log.head->data : NULL;
    uint64_t now = m->caller.sim->now, since = b && b->call ? b->born : now;
    for (const struct hold *h = m->holds; h < m->holds + MOUNT_SHARDS; h++)
        if (h->call)
            since = MIN(since, h->call->began_at);
    return now >= MAX(since, m->reported_at) + MS(DELEGATION_HELD_UP_MS);
}

static void report_held_up(struct sim_mount *m)
{
    struct sim *s = m->caller.sim;
    if (!is_held_up(m) || mount_has_bug(m, BUG_NO_HELD_UP))
        return;
    m->reported_at = s->now;
    s->counters.held_up_reports++;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++) {
        struct hold *h = &m->holds[shard];
        caller_drop(&m->caller, &h->held_up);
        if (h->epoch == 0 && !h->call)
            continue;
        h->held_up = caller_start(&m->caller, sim_call_create(CALL_HELD_UP, 0));
        h->held_up->shard = (uint16_t)mounts_shard(shard);
    }
}

void mount_log_run(struct sim_mount *m)
{
    if (m->session == 0 || m->close)
        return;
    send_batches(m);
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++)
        hold_run(m, shard);
    report_held_up(m);
}

/* --- loss ------------------------------------------------------------------------------------- */

void mount_log_finish(struct sim_mount *m)
{
    while (m->log.head)
        remove_batch(m, m->log.head->data);
}

void mount_log_session_ended(struct sim_mount *m)
{
    if (m->log.length > 0 && !m->close && !mount_has_bug(m, BUG_SKIP_FAILED)) {
        trace_line(m->caller.sim, "%s has lost %u batches", m->caller.name, m->log.length);
        m->caller.sim->counters.logs_lost++;
        m->fate.noticed_loss = true;
    }
    mount_log_finish(m);
    m->sent = m->last_batch;
    for (unsigned shard = 0; shard < MOUNT_SHARDS; shard++)
        forget_hold(m, &m->holds[shard]);
}
