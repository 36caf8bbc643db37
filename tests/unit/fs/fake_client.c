/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/fs/fake_client.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <sys/eventfd.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/base/proto/delegation.h"
#include "cluster/client/locality.h"
#include "cluster/kv/kv.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/nowait.h"
#include "fs/volume.h"
#include "tests/unit/fs/fake_impl.h"
#include "tests/unit/kv/ram_store.h"

/* --- the state machine ------------------------------------------------------------------------ */

struct fake_cluster *fake_cluster_create(void)
{
    struct fake_cluster *k = g_new0(struct fake_cluster, 1);
    k->level = LEVEL_NEWEST;
    struct errmsg msg;
    pthread_mutex_init(&k->lock, NULL);
    pthread_cond_init(&k->changed, NULL);
    k->store = ram_store_create();
    ram_store_forget(k->store);
    T_OK_MSG(kv_open(k->store, 0, FAKE_SHARDS, &k->kv, &msg), &msg);
    kv_hold_rows(k->kv, 1); /* tests look into the store */
    k->time = clock_wall_ns();
    k->nodes = 1;
    k->term = 1;
    k->catalog.next = 1;
    k->clients = g_ptr_array_new();
    return k;
}

void fake_cluster_destroy(struct fake_cluster *k)
{
    g_ptr_array_free(k->clients, TRUE);
    kv_close(k->kv);
    k->store->ops->close(k->store);
    pthread_cond_destroy(&k->changed);
    pthread_mutex_destroy(&k->lock);
    g_free(k);
}

static void on_reply(void *ctx, uint64_t index UNUSED, unsigned type UNUSED, struct bytes body,
                     bool kept UNUSED)
{
    struct fake_cluster *k = ctx;
    buf_unref(k->reply);
    k->reply = buf_copy(body);
}

/* With the lock held. The reply's body is the caller's. */
struct buf *fake_apply(struct fake_cluster *k, enum kv_command cmd, struct bytes body)
{
    struct buf *data CLEANUP(buf_unref) = kv_command(cmd, body);
    struct kv_sink sink = {.reply = on_reply, .ctx = k};
    k->time = MAX(k->time + 1, clock_wall_ns());
    struct kv_entry e = {
        .index = ++k->index, .term = 1, .time_ns = k->time, .data = buf_bytes(data)};
    T_OK(kv_apply(k->kv, &e, 1, &sink));
    pthread_cond_broadcast(&k->changed);
    return TAKE(k->reply);
}

/* --- sessions --------------------------------------------------------------------------------- */

static void open_session(struct client *c)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_session_open m = {.nonce = c->k->index, .name = bytes_str("fake")};
    struct msg_session_reply r;
    enc_session_open(&e, &m);
    struct buf *body CLEANUP(buf_unref) = fake_apply(c->k, KV_CMD_SESSION_OPEN, enc_view(&e));
    T_OK(dec_session_reply(buf_bytes(body), &a, &r));
    assert_int_equal(r.status, 0);
    c->session = r.client;
    c->seq = c->unanswered = 0;
    c->lost = false;
    holder_begin(&c->holder, c->k->term);
}

static void end_session(struct client *c, enum kv_command command)
{
    struct enc e CLEANUP(enc_finish) = {0};
    fake_prepare(c, false);
    pthread_mutex_lock(&c->k->lock);
    struct msg_session_close m = {.client = c->session};
    enc_session_close(&e, &m);
    buf_unref(fake_apply(c->k, command, enc_view(&e)));
    fake_revoke_all(c);
    pthread_mutex_unlock(&c->k->lock);
}

void fake_expire(struct client *c)
{
    end_session(c, KV_CMD_SESSION_CLOSE);
}

void fake_time_out(struct client *c)
{
    struct enc e CLEANUP(enc_finish) = {0};
    enc_level(&e, &(struct msg_level){client_level(c)});
    pthread_mutex_lock(&c->k->lock);
    buf_unref(fake_apply(c->k, KV_CMD_LEVEL, enc_view(&e)));
    pthread_mutex_unlock(&c->k->lock);
    end_session(c, KV_CMD_SESSION_TIME_OUT);
}

void fake_idle(struct client *c)
{
    struct enc e CLEANUP(enc_finish) = {0};
    pthread_mutex_lock(&c->k->lock);
    struct msg_session_release m = {c->session, c->seq + 1, 0};
    enc_session_release(&e, &m);
    buf_unref(fake_apply(c->k, KV_CMD_SESSION_RELEASE, enc_view(&e)));
    pthread_mutex_unlock(&c->k->lock);
}

size_t fake_kept(struct client *c)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct store *store = c->k->store;
    struct bytes row;
    size_t most = 0;
    pthread_mutex_lock(&c->k->lock);
    for (unsigned shard = 0; shard < FAKE_SHARDS; shard++) {
        struct bytes key = layout_result_key(&a, shard, c->session);
        if (store->ops->get(store, NULL, key, &a, &row) == 0)
            most = MAX(most, key.n + row.n + layout_trace_key(&a, c->session, shard).n);
    }
    pthread_mutex_unlock(&c->k->lock);
    return most;
}

int fake_write(struct client *c, struct txn *t)
{
    if (!c->session)
        open_session(c);
    t->undone = true;
    if (c->lost || (t->session && t->session != c->session))
        return -ERR_NO_SESSION;
    t->m.client = c->session;
    t->m.seq = ++c->seq;
    t->m.acked_below = c->unanswered ? c->unanswered : c->seq;
    int rc = kv_check(c->k->kv, &t->m);
    if (rc == -ERR_TOO_BIG)
        return rc;
    T_OK(rc);
    if (delegation_is_take(&t->m))
        fake_before_take(c, &t->m);
    if (!fake_recall_others(c, &t->m)) {
        T_OK(fake_await_holders(c, t, 0, NULL));
        return fake_write(c, t);
    }
    struct enc e CLEANUP(enc_finish) = {0};
    enc_txn(&e, &t->m);
    buf_unref(t->reply_buf);
    t->reply_buf = fake_apply(c->k, KV_CMD_TXN, enc_view(&e));
    T_OK(dec_txn_reply(buf_bytes(t->reply_buf), &t->arena, &t->reply));
    if (t->reply.status == ERR_NO_SESSION)
        c->lost = true;
    if (t->reply.status == 0)
        holder_promise(&c->holder, c, t, c->k->term);
    return -(int)t->reply.status;
}

void fake_spread(struct fake_cluster *k, unsigned nodes)
{
    k->nodes = nodes;
}

void fake_beside(struct client *c, uint32_t node)
{
    c->beside = node;
}

int client_shard_nodes(struct client *c, uint16_t shard, uint32_t ret_ids[VOTERS_MAX],
                       unsigned *ret_n)
{
    *ret_n = MIN(c->k->nodes, 3);
    for (unsigned i = 0; i < *ret_n; i++)
        ret_ids[i] = (shard + i) % c->k->nodes + 1;
    return 0;
}

static bool is_beside(struct client *c, struct bytes key)
{
    uint32_t nodes[VOTERS_MAX];
    unsigned n;
    bool found = false;
    T_OK(client_shard_nodes(c, get_be16(key.p), nodes, &n));
    for (unsigned i = 0; i < n; i++)
        found = found || nodes[i] == c->beside;
    return found;
}

static void *hook_main(void *arg)
{
    struct hook *h = arg;
    h->run(h->arg);
    return NULL;
}

/* On a thread of its own: what the interrupted one set for itself (session, cancel) is not its. */
void fake_run_hook(struct hook *h)
{
    pthread_t thread;
    assert_int_equal(pthread_create(&thread, NULL, hook_main, h), 0);
    pthread_join(thread, NULL);
}

void fake_lead_locally(struct client *c, unsigned shards)
{
    c->local_shards = shards;
}

enum locality client_leader_locality(struct client *c, uint16_t shard)
{
    return shard < c->local_shards ? LOCALITY_LOCAL : LOCALITY_REMOTE;
}

unsigned client_group(struct client *c UNUSED, uint16_t shard)
{
    return shard >= FAKE_SHARDS / 2;
}

static bool needs_group_1(struct client *c, const struct msg_txn *m)
{
    bool needs = false;
    for (uint32_t i = 0; i < m->n_compares; i++)
        needs |= client_group(c, get_be16(m->compares[i].key.p));
    for (uint32_t i = 0; i < m->n_reads; i++)
        needs |= client_group(c, get_be16(m->reads[i].key.p));
    for (uint32_t i = 0; i < m->n_writes; i++)
        needs |= client_group(c, get_be16(m->writes[i].key.p));
    return needs;
}

/* No group of a real cluster answers such a read, so its client would try for ever. */
static bool reads_several_groups(struct client *c, const struct txn *t)
{
    const struct msg_txn *m = &t->m;
    unsigned groups = 0;
    for (uint32_t i = 0; i < m->n_compares; i++)
        groups |= 1U << client_group(c, get_be16(m->compares[i].key.p));
    for (uint32_t i = 0; i < m->n_reads; i++)
        groups |= 1U << client_group(c, get_be16(m->reads[i].key.p));
    return !m->n_writes && !t->snapshot && (groups & (groups - 1));
}

/* Until its groups answer; -ERR_TIMEOUT. The lock is held. */
static int await_groups(struct client *c, const struct msg_txn *m, unsigned deadline_ms)
{
    struct timespec until;
    int rc = 0;
    clock_gettime(CLOCK_REALTIME, &until);
    until.tv_sec += deadline_ms / 1000;
    until.tv_nsec += (long)(deadline_ms % 1000) * 1000000;
    if (until.tv_nsec >= 1000000000) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000;
    }
    while (c->k->silent && needs_group_1(c, m) && rc != ETIMEDOUT)
        rc = deadline_ms ? pthread_cond_timedwait(&c->k->changed, &c->k->lock, &until)
                         : pthread_cond_wait(&c->k->changed, &c->k->lock);
    return rc == ETIMEDOUT ? -ERR_TIMEOUT : 0;
}

static void keep_failed(struct client *c, const struct msg_txn *m)
{
    struct enc e CLEANUP(enc_finish) = {0};
    enc_txn(&e, m);
    buf_unref(c->failed);
    c->failed = buf_copy(enc_view(&e));
}

void fake_finish_write(struct client *c)
{
    struct txn t CLEANUP(txn_finish) = {0};
    pthread_mutex_lock(&c->k->lock);
    T_OK(dec_txn(buf_bytes(c->failed), &t.arena, &t.m));
    (void)!fake_write(c, &t);
    buf_unref(TAKE(c->failed));
    pthread_mutex_unlock(&c->k->lock);
}

bool client_settled(struct client *c, uint64_t session, uint64_t seq UNUSED)
{
    pthread_mutex_lock(&c->k->lock);
    bool settled = session != c->session || !c->failed;
    pthread_mutex_unlock(&c->k->lock);
    return settled;
}

/* As cluster/node/replica/space.c does. */
static bool finds_room(struct fake_cluster *k, const struct msg_txn *m)
{
    bool deletes = false;
    uint64_t bytes = 0, frees, copies;
    for (uint32_t i = 0; i < m->n_writes && k->refuses_blocks; i++)
        if ((m->writes[i].op == KV_PUT || m->writes[i].op == KV_WRITE) && m->writes[i].key.p[2] == 'C')
            return false;
    if (!k->full || delegation_is_used(m))
        return true;
    for (uint32_t i = 0; i < m->n_writes; i++) {
        unsigned op = m->writes[i].op;
        deletes |= op == KV_DELETE || op == KV_DELETE_RANGE || op == KV_TRUNCATE;
        bytes += op == KV_PUT || op == KV_WRITE ? m->writes[i].value.n : 0;
    }
    const int err = kv_try_space(k->kv, &(struct prefetch){0}, m, &frees, &copies);
    ASSERT(err == 0); /* a store in memory never misses */
    uint64_t left = k->left + frees;
    if (bytes > (deletes ? KIB(16) : 0) && bytes > left)
        return false;
    k->left = left - MIN(bytes, left);
    return true;
}

static void abandon_written(struct fake_cluster *k, const struct msg_txn *m)
{
    for (uint32_t i = 0; i < m->n_writes; i++)
        if (bytes_eq(m->writes[i].key, k->lost_inline))
            k->lost_inline = BYTES_NONE;
}

static bool reads_version(const struct msg_txn *m, struct bytes key)
{
    bool reads = false;
    for (const struct kv_read *r = m->reads; r && r < m->reads + m->n_reads; r++)
        reads |= r->op == KV_GET ? bytes_eq(r->key, key)
                                 : r->off != KV_SCAN_KEYS && bytes_cmp(r->key, key) <= 0 &&
                                       bytes_cmp(key, r->hi) < 0;
    return reads;
}

static bool is_block(struct bytes key)
{
    return key.n > 2 && key.p[2] == 'C';
}

/* Whether the reply depends on the bytes of a block. */
static bool needs_block_bytes(const struct msg_txn *m)
{
    bool needs = false;
    for (const struct kv_compare *c = m->compares; c && c < m->compares + m->n_compares; c++)
        needs |= is_block(c->key) && c->op == KV_BYTES;
    for (const struct kv_read *r = m->reads; r && r < m->reads + m->n_reads; r++)
        needs |= is_block(r->key) &&
                 (r->op == KV_GET ? r->off < FS_BLOCK : r->op == KV_SCAN && r->off == KV_SCAN_ALL);
    for (const struct kv_write *w = m->writes; w && w < m->writes + m->n_writes; w++)
        needs |= is_block(w->key) && (w->op == KV_ADD64 || w->op == KV_MAX64 || w->op == KV_TIME64);
    return needs;
}

static int execute(struct client *c, struct txn *t, unsigned deadline_ms,
                   struct client_cancel *cancel)
{
    struct fake_cluster *k = c->k;
    struct hook hook = {0};
    bool write = t->m.n_writes > 0;
    ASSERT(!reads_several_groups(c, t));
    /* A replica must be able to apply an entry even if its copy of the block is damaged. */
    ASSERT(!write || !needs_block_bytes(&t->m));
    if (write && fake_cuts_off(c, t))
        return -ERR_NO_SESSION;
    if (write && k->shuffle)
        sched_yield();
    pthread_mutex_lock(&k->lock);
    bool met = write && (!c->hook.picky || pthread_equal(c->hook.writer, pthread_self()));
    if (met && c->hook_in && --c->hook_in == 0)
        hook = c->hook;
    pthread_mutex_unlock(&k->lock);
    if (hook.run && !hook.after)
        fake_run_hook(&hook);
    int rc;
    pthread_mutex_lock(&k->lock);
    rc = await_groups(c, &t->m, deadline_ms);
    if (rc == 0 && !t->snapshot)
        rc = fake_await_holders(c, t, deadline_ms, cancel);
    if (rc) {
        pthread_mutex_unlock(&k->lock);
        return rc;
    }
    bool fails = write && c->fail_in && --c->fail_in == 0;
    bool counts = pthread_equal(pthread_self(), c->maker); /* who asks without a lock */
    c->written_behind += write && !counts;
    if (!write && !counts && t->m.n_reads)
        c->read_behind[t->m.reads[0].key.p[2]]++;
    if (fails && !c->fail_late) {
        t->m.client = c->session;
        keep_failed(c, &t->m);
        t->undone = true;
        rc = c->fail_err;
    } else if (write && !finds_room(k, &t->m)) {
        t->undone = true;
        rc = -ERR_NO_SPACE;
    } else if (write) {
        if (counts)
            c->writes++;
        abandon_written(k, &t->m);
        rc = fake_write(c, t);
        rc = fails ? c->fail_err : rc;
        t->undone &= !fails;
    } else if ((k->blocks_lost && needs_block_bytes(&t->m)) ||
               reads_version(&t->m, k->lost_inline)) {
        rc = -ERR_CORRUPT;
    } else if (t->snapshot) {
        if (counts)
            c->reads++;
        rc = fake_read_at(k, t);
    } else {
        if (counts)
            c->reads++;
        t->m.client = c->session;
        T_OK(kv_check(k->kv, &t->m));
        rc = kv_read(k->kv, &t->m, &t->arena, &t->reply);
        rc = rc ? rc : -(int)t->reply.status;
        if (counts && c->fail_scan && t->m.reads[0].op == KV_SCAN) {
            c->fail_scan = false;
            t->reply.reads[0].n_pairs = 0;
            t->reply.reads[0].more = true;
        }
        if (rc == 0)
            holder_promise(&c->holder, c, t, c->k->term);
        t->near = t->m.n_reads && is_beside(c, t->m.reads[0].key);
        hook = counts ? c->after_read : (struct hook){0};
        if (counts)
            c->after_read = (struct hook){0};
    }
    pthread_mutex_unlock(&k->lock);
    if (hook.run && (!write || hook.after))
        fake_run_hook(&hook);
    return rc;
}

/* --- client.h --------------------------------------------------------------------------------- */

struct client *fake_client_create(struct fake_cluster *k)
{
    struct client *c = g_new0(struct client, 1);
    c->maker = pthread_self();
    c->k = k;
    holder_init(&c->holder);
    pthread_mutex_lock(&k->lock);
    g_ptr_array_add(k->clients, c);
    pthread_mutex_unlock(&k->lock);
    return c;
}

void client_destroy(struct client *c)
{
    if (!c)
        return;
    ASSERT(c->turns_asked == c->turns_used + c->turns_given_up);
    fake_on_observe(c, NULL, NULL);
    if (c->session && !c->lost)
        fake_expire(c);
    pthread_mutex_lock(&c->k->lock);
    g_ptr_array_remove(c->k->clients, c);
    pthread_mutex_unlock(&c->k->lock);
    holder_finish(&c->holder);
    buf_unref(c->failed);
    g_free(c);
}

int client_probe(struct client *c UNUSED, unsigned timeout_ms UNUSED, struct errmsg *msg UNUSED)
{
    return 0;
}

uint64_t client_session(struct client *c)
{
    return c->lost ? 0 : c->session;
}

uint64_t client_awake_session(struct client *c)
{
    return client_session(c);
}

int client_new_session(struct client *c)
{
    if (c->refused)
        return -ERR_TIMEOUT;
    pthread_mutex_lock(&c->k->lock);
    open_session(c);
    pthread_mutex_unlock(&c->k->lock);
    return 0;
}

uint16_t client_shards(struct client *c UNUSED)
{
    return FAKE_SHARDS;
}

void fake_level(struct fake_cluster *k, unsigned level)
{
    k->level = level;
}

unsigned client_level(const struct client *c)
{
    return c->k->level;
}

static _Atomic unsigned cancels_fail;

void fake_fail_cancel(unsigned n)
{
    cancels_fail = n;
}

int client_cancel_init(struct client_cancel *x)
{
    if (cancels_fail) {
        cancels_fail--;
        return -ERR_NO_MEMORY;
    }
    x->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return x->fd < 0 ? err_from_errno(errno) : 0;
}

void client_cancel_finish(struct client_cancel *x)
{
    if (x->fd >= 0)
        close(x->fd);
    x->fd = -1;
}

void client_cancel_fire(struct client_cancel *x)
{
    (void)!eventfd_write(x->fd, 1);
}

void client_cancel_reset(struct client_cancel *x)
{
    eventfd_t n;
    (void)!eventfd_read(x->fd, &n);
}

bool fake_fired(struct client_cancel *x)
{
    struct pollfd p = {.fd = x ? x->fd : -1, .events = POLLIN};
    return x && poll(&p, 1, 0) > 0;
}

static int start(struct client *c, struct txn *t, unsigned deadline_ms,
                 struct client_cancel *cancel)
{
    ASSERT(!t->call);
    t->call = g_new0(struct client_call, 1);
    t->call->round = pthread_equal(pthread_self(), c->maker) ? c->rounds + 1 : 0;
    t->call->rc = execute(c, t, deadline_ms, cancel);
    fake_note_turn(c, t, deadline_ms, t->call->rc);
    return 0;
}

int txn_start(struct client *c, struct txn *t)
{
    pthread_mutex_lock(&c->k->lock);
    bool waits = c->k->silent && needs_group_1(c, &t->m);
    pthread_mutex_unlock(&c->k->lock);
    if (!waits)
        return start(c, t, 0, NULL);
    ASSERT(!t->call);
    t->call = g_new0(struct client_call, 1);
    t->call->waits = true;
    return 0;
}

static bool is_silent(struct client *c, const struct txn *t)
{
    struct bytes key = t->m.n_compares ? t->m.compares[0].key
                       : t->m.n_reads  ? t->m.reads[0].key
                       : t->m.n_writes ? t->m.writes[0].key
                                       : BYTES_NONE;
    pthread_mutex_lock(&c->k->lock);
    bool silent = c->silent.n && bytes_has_prefix(key, c->silent);
    for (uint32_t i = 0; i < t->m.n_reads && c->silent.n && !t->m.n_writes; i++)
        silent |= bytes_has_prefix(t->m.reads[i].key, c->silent);
    pthread_mutex_unlock(&c->k->lock);
    return silent;
}

int txn_wait(struct client *c, struct txn *t, unsigned deadline_ms, struct client_cancel *cancel)
{
    ASSERT(t->call);
    int rc = t->call->waits ? execute(c, t, deadline_ms, cancel) : t->call->rc;
    if (t->speculative && deadline_ms && is_silent(c, t))
        rc = -ERR_TIMEOUT;
    if (t->call->round)
        c->rounds = MAX(c->rounds, t->call->round);
    g_free(TAKE(t->call));
    return rc;
}

int txn_run(struct client *c, struct txn *t, unsigned deadline_ms, struct client_cancel *cancel)
{
    uint64_t until = clock_mono_ns() + deadline_ms * UINT64_C(1000000);
    while (!fake_fired(cancel) && is_silent(c, t)) {
        if (deadline_ms && clock_mono_ns() >= until)
            return -ERR_TIMEOUT;
        poll(NULL, 0, 1);
    }
    if (fake_fired(cancel))
        return -ERR_CANCELED;
    int rc = start(c, t, deadline_ms, cancel);
    return rc ? rc : txn_wait(c, t, deadline_ms, cancel);
}

int client_wait_key(struct client *c, struct txn *t, struct bytes key, uint64_t version,
                    unsigned timeout_ms, struct client_cancel *cancel)
{
    uint64_t until = clock_mono_ns() + (uint64_t)timeout_ms * 1000000;
    for (;;) {
        txn_reset(t);
        txn_get(t, key);
        int rc = txn_run(c, t, 0, cancel);
        if (rc || t->reply.reads[0].version != version)
            return rc;
        if (clock_mono_ns() >= until)
            return -ERR_TIMEOUT;
        struct timespec soon;
        clock_gettime(CLOCK_REALTIME, &soon);
        soon.tv_nsec = (soon.tv_nsec + 5000000) % 1000000000;
        pthread_mutex_lock(&c->k->lock);
        pthread_cond_timedwait(&c->k->changed, &c->k->lock, &soon);
        pthread_mutex_unlock(&c->k->lock);
    }
}

void fake_disk(struct fake_cluster *k, uint64_t total, uint64_t free, uint64_t room)
{
    pthread_mutex_lock(&k->lock);
    k->disk_total = total;
    k->disk_free = free;
    k->disk_room = room;
    pthread_mutex_unlock(&k->lock);
}

unsigned client_nodes(struct client *c, uint32_t *ret_ids, unsigned max)
{
    const unsigned n = MIN(MAX(c->k->nodes, 1), max);
    for (unsigned i = 0; i < n; i++)
        ret_ids[i] = i + 1;
    return n;
}

int client_learn_nodes(struct client *c UNUSED, uint32_t node UNUSED,
                       struct client_cancel *cancel UNUSED)
{
    return 0;
}

int client_ask_node(struct client *c, uint32_t node UNUSED, unsigned type UNUSED,
                    struct bytes body UNUSED, unsigned timeout_ms UNUSED, unsigned *ret_type,
                    struct buf **ret)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct fake_cluster *k = c->k;
    pthread_mutex_lock(&k->lock);
    uint64_t total = k->full ? MAX(k->disk_total, GIB(1)) : k->disk_total;
    uint64_t room = k->full ? k->left : k->disk_room;
    struct counter counters[] = {{bytes_str("disk_total"), total}, {bytes_str("disk_room"), room}};
    struct group_status all = {.shards = SHARDS_MAX, .bytes = total - MAX(k->disk_free, room)};
    struct msg_node_status_reply r = {.node = 1,
                                      .groups = &all,
                                      .n_groups = 1,
                                      .disk_free = MAX(k->disk_free, room),
                                      .counters = counters,
                                      .n_counters = 2};
    pthread_mutex_unlock(&k->lock);
    if (total == 0)
        return -ERR_UNREACHABLE;
    enc_node_status_reply(&e, &r);
    *ret = buf_copy(enc_view(&e));
    *ret_type = MSG_node_status_reply;
    return 0;
}
