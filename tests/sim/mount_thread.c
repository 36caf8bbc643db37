/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A program on a simulated mount. It reads inodes, calls fsync, and writes: it reads one or two inodes,
 * and then appends to some of them, perhaps also to a new one, if they are unchanged. Each step returns
 * false when it has to wait.
 */
#include "tests/sim/mount.h"

#define LAST_OPS 2

static bool chance(struct sim_mount *m, unsigned one_in)
{
    return rng_below(&m->all->rng, one_in) == 0;
}

static bool go_to(struct sim_mount *m, struct mount_thread *t, enum thread_step step)
{
    t->step = step;
    t->since = m->caller.sim->now;
    return true;
}

static void begin_op(struct sim_mount *m, struct mount_thread *t, enum op_kind kind)
{
    t->op = mount_op_begin(&m->all->history, m->number, kind);
}

static void end_op(struct sim_mount *m, struct mount_thread *t)
{
    t->op->after_loss = m->fate.noticed_loss;
    mount_op_end(&m->all->history, t->op);
}

void mount_thread_finish(struct mount_thread *t)
{
    for (unsigned i = 0; i < OP_INODES; i++)
        g_bytes_unref(TAKE(t->values[i]));
}

/* Operations come in bursts, so that threads meet and batches fill. Some pauses outlast a lease. */
static bool pause_thread(struct sim_mount *m, struct mount_thread *t)
{
    struct rng *r = &m->all->rng;
    bool cheap = t->op && t->op->ended_at == t->op->began_at && m->mode == MOUNT_WRITEBACK;
    bool rests = chance(m, cheap ? 6 : 3);
    if (rests)
        t->follows = NULL;
    uint64_t pause = rests ? rng_below(r, 2 * m->think) : sim_spread(r, MS(10));
    caller_drop(&m->caller, &t->call);
    mount_thread_finish(t);
    t->op = NULL;
    t->resume_at = m->caller.sim->now + pause;
    if (rests && chance(m, 2)) /* many resume together */
        t->resume_at += m->think - t->resume_at % m->think;
    return go_to(m, t, STEP_PAUSE);
}

/* Threads of one mount seldom meet by chance. So one that has to wait often wakes another, which
 * then turns to its inodes. */
static void wake_another(struct sim_mount *m, const struct mount_thread *t)
{
    struct mount_thread *other = &m->threads[rng_below(&m->all->rng, m->n_threads)];
    if (other->step != STEP_PAUSE)
        return;
    other->follows = t;
    other->resume_at = m->caller.sim->now + sim_spread(&m->all->rng, MS(5));
    caller_wake(&m->caller, other->resume_at);
}

/* --- reads ------------------------------------------------------------------------------------ */

/* Only who has seen an operation knows the inode that it created. */
static void learn_inodes(struct sim_mount *m, struct bytes value)
{
    GPtrArray *ops = m->all->history.ops;
    for (size_t at = LIST_START; at + 8 <= value.n; at += 8) {
        uint64_t number = get_le64(value.p + at);
        if (number > 0 && number <= ops->len)
            m->known |= ((struct mount_op *)g_ptr_array_index(ops, number - 1))->writes;
    }
}

static bool read_done(struct sim_mount *m, struct mount_thread *t, struct bytes value)
{
    mount_op_saw(t->op, t->inodes[t->at], value);
    learn_inodes(m, value);
    end_op(m, t);
    if (!t->writes)
        return pause_thread(m, t);
    t->values[t->at] = g_bytes_ref(t->op->seen[0].value);
    caller_drop(&m->caller, &t->call);
    t->op = NULL;
    return go_to(m, t, ++t->at < t->n_inodes ? STEP_TAKE : STEP_WRITE);
}

/* By a GET or a SCAN. A WAIT names no session, so a holder would recall its own delegation. */
static void send_read(struct sim_mount *m, struct mount_thread *t, unsigned inode)
{
    struct sim *s = m->caller.sim;
    const struct sim_inode *i = &m->all->inodes[inode];
    uint32_t gid = check_owner_of(s, mounts_shard(i->shard));
    const struct promise lease = {gid, m->leases[gid].term};
    bool waits = m->mode != MOUNT_WRITEBACK && chance(m, 6);
    struct call *call = sim_call_create(waits ? CALL_WAIT : CALL_READ, 1);
    struct kv_read *read = &call->txn.reads[call->txn.n_reads++];
    *read = (struct kv_read){.op = KV_GET, .key = mounts_key(m->all, inode, &call->memory)};
    if (!waits && chance(m, 4)) {
        read->op = KV_SCAN;
        read->hi = delegation_key(arena_alloc(&call->memory, DELEGATION_KEY),
                                  (uint16_t)mounts_shard(i->shard), INODE_TAG, i->id + 1);
    }
    if (!waits && mount_has_lease(m, lease) && !chance(m, 4)) {
        s->counters.leased_reads++;
        call->lease = lease;
    }
    call->anywhere = m->caller.reads_anywhere && (m->mode == MOUNT_READER || chance(m, 3));
    t->call = caller_start(&m->caller, call);
}

static bool step_read(struct sim_mount *m, struct mount_thread *t)
{
    struct sim *s = m->caller.sim;
    unsigned inode = t->inodes[t->at];
    const struct cached_inode *c = &m->cache[inode];
    if (!t->op) {
        begin_op(m, t, OP_READ);
        if (mount_is_sure(m, inode) || (mount_has_bug(m, BUG_NO_LEASE) && t->may_log &&
                                        mount_holds(m, inode) && c->value && c->direct == 0)) {
            s->counters.kept_reads++;
            return read_done(m, t, bytes_in(c->value));
        }
        t->changes = c->changes;
        t->batch = mount_has_bug(m, BUG_READ_OVERTAKES) ? 0 : c->last_batch;
        s->counters.reads_behind_log += m->landed < t->batch;
        if (m->landed < t->batch)
            wake_another(m, t);
    }
    if (!t->call && m->landed >= t->batch)
        send_read(m, t, inode);
    if (mount_has_bug(m, BUG_ASK_LATE) && t->call && t->call->attempts == 0)
        t->changes = c->changes;
    if (!call_is_done(t->call))
        return false;
    CHECK(s, t->call->reply.n_reads == 1, "%s: a read without a result", m->caller.name);
    const struct kv_result *r = &t->call->reply.reads[0];
    const struct bytes value = r->n_pairs > 0 ? r->pairs[0].value : r->value;
    if (t->changes == c->changes && c->direct == 0 && mount_has_lease(m, t->call->promise))
        mount_cache(m, inode, value, t->call->promise);
    return read_done(m, t, value);
}

/* --- writes ----------------------------------------------------------------------------------- */

static bool step_take(struct sim_mount *m, struct mount_thread *t)
{
    unsigned inode = t->inodes[t->at];
    const struct hold *h = &m->holds[m->all->inodes[inode].shard];
    if (t->may_log && !t->took && !mount_take(m, inode))
        return false;
    t->took = t->may_log && h->call && !h->closing && !mount_holds(m, inode);
    return !t->took && go_to(m, t, STEP_READ);
}

/* Without GETs, only its compares and writes can meet another mount's delegation. */
static struct call *build_write(struct sim_mount *m, const struct mount_thread *t, bool gets)
{
    struct call *call = sim_call_create(CALL_WRITE, 2 * OP_INODES);
    struct arena *a = &call->memory;
    struct msg_txn *txn = &call->txn;
    uint8_t *p = arena_alloc(a, 8);
    put_le64(p, t->op->number);
    const struct bytes number = bytes_of(p, 8);
    for (unsigned i = 0; i < t->n_inodes; i++) {
        const struct bytes key = mounts_key(m->all, t->inodes[i], a);
        const struct bytes old = t->values[i] ? bytes_in(t->values[i]) : BYTES_NONE;
        txn->compares[txn->n_compares++] =
            (struct kv_compare){.op = old.n ? KV_BYTES : KV_ABSENT,
                                .key = key,
                                .value = arena_copy(a, bytes_of(old.p, MIN(old.n, LIST_START)))};
        if (gets)
            txn->reads[txn->n_reads++] = (struct kv_read){.op = KV_GET, .key = key};
        if (!(t->op->writes & INODE_BIT(t->inodes[i])))
            continue;
        txn->writes[txn->n_writes++] =
            (struct kv_write){.op = KV_WRITE, .key = key, .value = number};
        txn->writes[txn->n_writes++] = (struct kv_write){
            .op = KV_WRITE, .key = key, .arg = MAX(old.n, LIST_START), .value = number};
    }
    return call;
}

static bool write_done(struct sim_mount *m, struct mount_thread *t, const struct msg_txn_reply *r)
{
    t->op->applied = r->status == 0;
    for (unsigned i = 0; i < t->n_inodes; i++) {
        if (i < r->n_reads)
            mount_op_saw(t->op, t->inodes[i], r->reads[i].value);
        else if (t->op->applied)
            mount_op_saw(t->op, t->inodes[i], bytes_in(t->values[i]));
    }
    end_op(m, t);
    return pause_thread(m, t);
}

static uint32_t inodes_of(const struct mount_thread *t)
{
    uint32_t set = 0;
    for (unsigned i = 0; i < t->n_inodes; i++)
        set |= INODE_BIT(t->inodes[i]);
    return set;
}

/* A new inode lies in the shard of the first one, and has the mount's next number. */
static uint32_t add_new_inode(struct sim_mount *m, struct mount_thread *t)
{
    struct sim_mounts *all = m->all;
    unsigned inode = all->n_inodes++;
    all->inodes[inode] =
        (struct sim_inode){all->inodes[t->inodes[0]].shard, mount_new_id(m, m->counter++)};
    t->inodes[t->n_inodes++] = inode;
    t->op->writes |= INODE_BIT(inode);
    return INODE_BIT(inode);
}

static bool try_to_log(struct sim_mount *m, struct mount_thread *t)
{
    bool creates = m->all->n_inodes < MOUNT_INODES && chance(m, 6) && mount_holds(m, t->inodes[0]);
    uint32_t created = creates ? add_new_inode(m, t) : 0;
    struct call *call = build_write(m, t, true);
    struct msg_txn_reply reply;
    bool evaluated = mount_log(m, &call->txn, inodes_of(t), created, &call->memory, &reply);
    if (evaluated && reply.status == 0) {
        t->op->session = m->session;
        m->known |= created;
        if (creates && chance(m, 3)) { /* the others go and look at it */
            m->all->wanted = t->op->writes;
            m->all->wanted_of = m->slot;
        }
        m->caller.sim->counters.inodes_created += creates;
        if (creates && chance(m, 4))
            t->home[1] = t->inodes[t->n_inodes - 1];
    } else if (creates) {
        t->op->writes &= ~created;
        t->n_inodes--;
        m->all->n_inodes--;
    }
    if (evaluated)
        write_done(m, t, &reply);
    sim_call_destroy(call);
    return evaluated;
}

/* A direct write keeps its inodes out of the cache and the log until its result is known. */
static void block_inodes(struct sim_mount *m, struct mount_thread *t, uint32_t inodes)
{
    for (unsigned inode = 0; inode < m->all->n_inodes; inode++) {
        if (!((inodes ^ t->blocked) & INODE_BIT(inode)))
            continue;
        if (inodes & INODE_BIT(inode))
            m->cache[inode].direct++;
        else
            m->cache[inode].direct--;
        mount_invalidate(m, inode);
    }
    t->blocked = inodes;
}

static uint64_t batch_before_direct(const struct sim_mount *m, const struct mount_thread *t)
{
    uint64_t own = 0;
    for (unsigned i = 0; i < t->n_inodes; i++)
        own = MAX(own, m->cache[t->inodes[i]].last_batch);
    if (mount_has_bug(m, BUG_DIRECT_OVERTAKES))
        return 0;
    return mount_has_bug(m, BUG_DIRECT_OWN_KEYS) ? own : m->last_batch;
}

static uint32_t inodes_to_block(const struct sim_mount *m, const struct mount_thread *t)
{
    return mount_has_bug(m, BUG_BLOCK_WRITTEN) ? t->op->writes : inodes_of(t);
}

static bool step_write(struct sim_mount *m, struct mount_thread *t)
{
    if (mount_refuses_changes(m)) {
        m->caller.sim->counters.changes_after_loss++;
        return pause_thread(m, t);
    }
    if (caller_window_is_short(&m->caller) || (t->may_log && mount_log_is_full(m)))
        return false;
    begin_op(m, t, OP_WRITE);
    t->op->writes = chance(m, 2) ? inodes_of(t) : INODE_BIT(t->inodes[0]);
    if (t->may_log && try_to_log(m, t))
        return true;
    if (!mount_has_bug(m, BUG_BLOCK_LATE))
        block_inodes(m, t, inodes_to_block(m, t));
    t->batch = batch_before_direct(m, t);
    m->caller.sim->counters.writes_behind_log += m->landed < t->batch;
    if (mount_holds(m, t->inodes[t->n_inodes - 1]))
        wake_another(m, t);
    return go_to(m, t, STEP_DIRECT);
}

static bool step_direct(struct sim_mount *m, struct mount_thread *t)
{
    if (!t->call && !mount_refuses_changes(m)) {
        if (m->landed < t->batch || m->session == 0)
            return false;
        block_inodes(m, t, inodes_to_block(m, t));
        t->call = caller_start(&m->caller, build_write(m, t, chance(m, 2)));
    }
    if (t->call && !t->call->done)
        return false;
    block_inodes(m, t, 0);
    if (!t->call || t->call->status == ERR_NO_SESSION)
        return pause_thread(m, t);
    return write_done(m, t, &t->call->reply);
}

static bool step_fsync(struct sim_mount *m, struct mount_thread *t)
{
    if ((mount_has_bug(m, BUG_FSYNC_SENT) ? m->sent : m->landed) < t->batch)
        return false;
    if (!mount_refuses_changes(m))
        end_op(m, t);
    return pause_thread(m, t);
}

/* --- what it does next ------------------------------------------------------------------------ */

static unsigned draw_inode(struct sim_mount *m, const struct mount_thread *t)
{
    struct sim_mounts *all = m->all;
    if (t->follows && t->follows->step != STEP_PAUSE)
        return t->follows->inodes[rng_below(&all->rng, t->follows->n_inodes)];
    if (m->slot != all->wanted_of && all->wanted & m->known && !chance(m, 3))
        return mounts_draw_inode(all, all->wanted & m->known);
    if (!rng_chance(&all->rng, all->sharing))
        return t->home[chance(m, 2)];
    if (chance(m, 3))
        return 31 - (unsigned)__builtin_clz(m->known); /* the newest */
    return mounts_draw_inode(all, chance(m, 4) ? m->known : INODE_BIT(FIRST_INODES) - 1);
}

static bool step_pause(struct sim_mount *m, struct mount_thread *t)
{
    struct sim *s = m->caller.sim;
    struct rng *r = &m->all->rng;
    if (m->unmounts || t->last_ops == 0)
        return go_to(m, t, STEP_END);
    if (s->now < t->resume_at) {
        caller_wake(&m->caller, t->resume_at);
        return false;
    }
    t->last_ops -= s->quiet;
    t->n_inodes = 1;
    t->at = 0;
    t->inodes[0] = draw_inode(m, t);
    t->inodes[1] = draw_inode(m, t);
    t->writes = m->mode != MOUNT_READER && !chance(m, 3);
    t->may_log = t->writes && m->mode == MOUNT_WRITEBACK && !rng_chance(r, m->direct_share);
    t->n_inodes += t->writes && t->inodes[0] != t->inodes[1] && chance(m, 2);
    for (unsigned i = 0; i < t->n_inodes; i++)
        mount_use(m, t->inodes[i]);
    if (chance(m, 8)) /* the cache is short of memory */
        g_bytes_unref(TAKE(m->cache[t->inodes[0]].value));
    if (chance(m, 100)) /* the delegation is full, or was not used for long */
        mount_close_hold(m, m->all->inodes[t->inodes[0]].shard);
    if (m->mode != MOUNT_WRITEBACK || !rng_chance(r, m->fsync_share))
        return go_to(m, t, STEP_TAKE);
    begin_op(m, t, OP_FSYNC);
    t->batch = m->last_batch;
    s->counters.fsyncs_behind_log += m->landed < t->batch;
    return go_to(m, t, STEP_FSYNC);
}

void mount_thread_run(struct sim_mount *m, struct mount_thread *t)
{
    static bool (*const steps[STEP_END])(struct sim_mount *, struct mount_thread *) = {
        [STEP_PAUSE] = step_pause, [STEP_TAKE] = step_take,     [STEP_READ] = step_read,
        [STEP_WRITE] = step_write, [STEP_DIRECT] = step_direct, [STEP_FSYNC] = step_fsync,
    };
    while (t->step != STEP_END && steps[t->step](m, t))
        continue;
}

/* Each of the first three slots has two inodes of its own, in different shards. */
void mount_thread_init(struct sim_mount *m, struct mount_thread *t)
{
    unsigned first = 2 * MIN(m->slot, 2u);
    *t = (struct mount_thread){.last_ops = LAST_OPS, .home = {first, first + 1}};
    pause_thread(m, t);
}
