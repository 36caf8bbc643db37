/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/snapshot/serve.h"

#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/part.h"
#include "cluster/node/snapshot/name_leases.h"
#include "cluster/node/snapshot/schedule.h"
#include "cluster/node/snapshot/take.h"

#define ORDERS_MAX        SNAPSHOTS_MAX
#define SCHEDULE_RETRY_MS 10000

/* A snapshot that is to be taken. */
struct order {
    struct request *request; /* NULL: the schedule wants it */
    struct snapshot_info want;
    uint64_t deadline; /* tick */
};

struct job_lease {
    uint64_t number, until; /* until: a tick */
};

struct snapshot_server {
    struct group *group;
    struct snapshot_catalog catalog; /* as of the last leader_of() */
    struct taker *taker;
    struct order *current; /* the taker's; NULL: it is idle */
    GQueue orders;         /* struct order: those that wait */
    uint64_t schedule_at;  /* tick: no order before; UINT64_MAX: there is one */
    struct job_lease leases[SNAPSHOTS_MAX];
    unsigned n_leases;
    struct name_leases names;
};

static take_done on_taken;

static uint64_t now_ms(const struct group *g)
{
    return g->node->env.mono_ns(g->node->env.ctx) / 1000000;
}

/* Returns the leader's state, which is created on first use, with a fresh copy of the catalog. */
static struct snapshot_server *leader_of(struct group *g)
{
    if (!g->snapshots) {
        g->snapshots = g_new0(struct snapshot_server, 1);
        g->snapshots->group = g;
        g->snapshots->taker = taker_create(g, on_taken, g);
        name_leases_init(&g->snapshots->names, now_ms(g));
    }
    kv_snapshot_catalog(g->kv, &g->snapshots->catalog);
    return g->snapshots;
}

static void log_change(struct group *g, enum snapshot_op op, uint64_t number, struct request *r)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_snapshot_change(&e, &(struct msg_snapshot_change){(uint8_t)op, number});
    (void)group_propose(g, KV_CMD_SNAPSHOT, enc_view(&e), r); /* r is answered; others come again */
}

static void remove_snapshot(struct group *g, const struct snapshot_info *s, const char *by,
                            struct request *r)
{
    node_log(g->node, LOG_INFO,
             "snapshot-remove name=\"%s\" number=%" G_GUINT64_FORMAT " by=\"%s\"", s->name,
             s->number, by);
    log_change(g, SNAPSHOT_OP_REMOVE, s->number, r);
}

/* --- the schedule's failures ------------------------------------------------------------------ */

/* why NULL: it does not fail. */
static void record_failure(struct snapshot_server *l, const char *why)
{
    CLEANUP(enc_finish) struct enc value = {0};
    CLEANUP(enc_finish) struct enc e = {0};
    const struct snapshot_catalog *c = &l->catalog;
    struct node *n = l->group->node;

    if (strcmp(why ? why : "", c->failure) == 0)
        return;
    if (why) {
        node_log(n, LOG_WARN, "snapshot-schedule-failed why=\"%s\"", why);
        enc_u64(&value, c->failing_since_s ? c->failing_since_s : clocks_now(n) / 1000000000);
        enc_raw(&value, why, strlen(why));
    }
    enc_record_set(&e, &(struct msg_record_set){bytes_str(SNAPSHOT_FAILURE_RECORD), RECORD_ANY,
                                                enc_view(&value)});
    (void)group_propose(l->group, KV_CMD_RECORD, enc_view(&e), NULL); /* else the next time */
}

/* --- orders ----------------------------------------------------------------------------------- */

static void order_end(struct snapshot_server *l, struct order *o, int err,
                      const struct snapshot_info *taken, const char *why)
{
    struct node *n = l->group->node;
    if (!o->request) {
        l->schedule_at = n->now + (err < 0 ? TICKS(SCHEDULE_RETRY_MS) : 0);
        record_failure(l, why);
    } else if (err < 0) {
        request_fail(o->request, err, 0, why);
    } else {
        CLEANUP(enc_finish) struct enc e = {0};
        snapshot_info_encode(&e, taken);
        const struct msg_snapshot_taken reply = {.record = enc_view(&e)};
        CONN_ANSWER(n, o->request->token, snapshot_taken, o->request->id, &reply);
        request_destroy(o->request);
    }
    g_free(o);
}

/* Ends an order that needs no attempt: a copy of its request was served, or it must fail. */
static bool order_settle(struct snapshot_server *l, struct order *o)
{
    struct node *n = l->group->node;
    const struct snapshot_info *same = snapshot_by_name(&l->catalog, o->want.name);
    struct errmsg msg;

    if (same && same->nonce == o->want.nonce && same->kind == o->want.kind) {
        order_end(l, o, 0, same, NULL);
        return true;
    }
    int err = snapshot_may_add(&l->catalog, bytes_str(o->want.name), o->want.kind, &msg);
    if (err == 0 && n->now >= o->deadline)
        err = errmsg_set(&msg, -ERR_TIMEOUT, "the snapshots before this one take too long");
    if (err == 0 && o->request && !conn_find(n, o->request->token))
        err = errmsg_set(&msg, -ERR_CLOSED, "nobody waits for it");
    if (err < 0)
        order_end(l, o, err, NULL, msg.text);
    return err < 0;
}

static void orders_advance(struct snapshot_server *l)
{
    for (GList *at = l->orders.head, *next; at; at = next) {
        next = at->next;
        if (order_settle(l, at->data))
            g_queue_delete_link(&l->orders, at);
    }
    if (l->current || g_queue_is_empty(&l->orders))
        return;
    l->current = g_queue_pop_head(&l->orders);
    taker_start(l->taker, &l->current->want, name_leases_expiry(&l->names, l->current->want.name),
                l->current->deadline);
}

static void order_add(struct snapshot_server *l, struct request *r,
                      const struct snapshot_info *want)
{
    struct order *o = g_new(struct order, 1);
    *o = (struct order){r, *want, l->group->node->now + TICKS(SNAPSHOT_TAKE_MS)};
    g_queue_push_tail(&l->orders, o);
    orders_advance(l);
}

static void on_taken(void *ctx, int err, const struct snapshot_info *s, const char *why)
{
    struct snapshot_server *l = leader_of(ctx);
    order_end(l, TAKE(l->current), err, s, why);
    orders_advance(l);
}

/* --- jobs ------------------------------------------------------------------------------------- */

/* Gives each job's snapshot a lease, and forgets the leases of those that are gone. */
static void leases_update(struct snapshot_server *l)
{
    struct job_lease old[SNAPSHOTS_MAX];
    unsigned n_old = l->n_leases;

    memcpy(old, l->leases, n_old * sizeof(*old));
    l->n_leases = 0;
    for (unsigned i = 0; i < l->catalog.n; i++) {
        if (l->catalog.all[i].kind != SNAPSHOT_JOB)
            continue;
        struct job_lease lease = {l->catalog.all[i].number,
                                  l->group->node->now + TICKS(SNAPSHOT_JOB_LEASE_MS)};
        for (unsigned k = 0; k < n_old; k++)
            if (old[k].number == lease.number)
                lease = old[k];
        l->leases[l->n_leases++] = lease;
    }
}

/* Returns false if the lease has run out. The snapshot's removal may then be in the log already. */
static bool lease_renew(struct snapshot_server *l, uint64_t number)
{
    uint64_t now = l->group->node->now;
    leases_update(l);
    for (unsigned i = 0; i < l->n_leases; i++)
        if (l->leases[i].number == number && now < l->leases[i].until) {
            l->leases[i].until = now + TICKS(SNAPSHOT_JOB_LEASE_MS);
            return true;
        }
    return false;
}

static void leases_expire(struct snapshot_server *l)
{
    leases_update(l);
    for (unsigned i = 0; i < l->n_leases; i++)
        if (l->group->node->now >= l->leases[i].until)
            remove_snapshot(l->group, snapshot_by_number(&l->catalog, l->leases[i].number),
                            "its job is gone", NULL);
}

/* --- the part --------------------------------------------------------------------------------- */

static void follow_schedule(struct snapshot_server *l)
{
    const struct node *n = l->group->node;
    struct snapshot_info want = {.kind = SNAPSHOT_SCHEDULED};
    uint64_t expired[SNAPSHOTS_MAX], now_ns = clocks_now(n);

    for (unsigned i = schedule_expired(&l->catalog, expired); i-- > 0;)
        remove_snapshot(l->group, snapshot_by_number(&l->catalog, expired[i]), "the schedule",
                        NULL);
    if (!schedule_is_due(&l->catalog, now_ns)) {
        record_failure(l, NULL);
    } else if (n->now >= l->schedule_at) {
        l->schedule_at = UINT64_MAX;
        schedule_name(now_ns, want.name);
        order_add(l, NULL, &want);
    }
}

static void server_house(struct group *g)
{
    if (g->gid != 0 || !g->leading || !group_is_leader(g) || !level_floor_is_passed(g->node))
        return;
    struct snapshot_server *l = leader_of(g);
    /* Skip the number of an abandoned attempt. REMOVE would be wrong: the attempt's COMPLETE may
     * still be in the log, and that snapshot must stay. */
    if (l->catalog.taking && !l->current)
        log_change(g, SNAPSHOT_OP_SKIP, l->catalog.next, NULL);
    leases_expire(l);
    follow_schedule(l);
    orders_advance(l);
}

static void server_tick(struct group *g)
{
    if (g->snapshots && group_is_leader(g))
        taker_tick(g->snapshots->taker);
}

/* err 0: the replica is being destroyed, so nothing is sent. */
static void server_fail(struct group *g, int err)
{
    struct snapshot_server *l = TAKE(g->snapshots);
    struct order *o;
    if (!l)
        return;
    taker_destroy(l->taker, err < 0);
    name_leases_finish(&l->names);
    if (l->current)
        g_queue_push_head(&l->orders, l->current);
    while ((o = g_queue_pop_head(&l->orders)) != NULL) {
        if (o->request && err < 0)
            request_fail(o->request, err, group_hint(g), NULL);
        else
            request_destroy(o->request);
        g_free(o);
    }
    g_free(l);
}

static void server_destroy(struct group *g)
{
    server_fail(g, 0);
}

const struct replica_part snapshot_server_part = {
    .destroy = server_destroy,
    .tick = server_tick,
    .house = server_house,
    .fail = server_fail,
};

/* --- requests --------------------------------------------------------------------------------- */

static int await_read_point(struct conn *c, uint64_t id, unsigned type, struct bytes body)
{
    if (c->read_only && type != MSG_snapshot_list)
        return -ERR_DENIED;
    return group_read_for(node_group(c->node, 0), c, id, type, body);
}

/* NULL: the request was answered, or waits for another read point. */
static struct snapshot_server *at_read_point(struct group *g, struct request *r,
                                             const struct raft_read *read)
{
    if (!group_read_holds(g, read, r))
        return NULL;
    if (level_floor_is_passed(g->node))
        return leader_of(g);
    request_fail(r, -ERR_BUSY, 0, NULL);
    return NULL;
}

int serve_snapshot_take(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snapshot_take m;
    struct errmsg msg;
    if (dec_snapshot_take(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (m.kind == SNAPSHOT_SCHEDULED)
        return -ERR_DENIED;
    int err = snapshot_name_check(m.name, m.kind, &msg);
    if (err == 0)
        return await_read_point(c, id, MSG_snapshot_take, body);
    conn_answer_status(c->node, c->token, id, err, 0, msg.text);
    return 0;
}

void read_snapshot_take(struct group *g, struct request *r, const struct raft_read *read)
{
    struct snapshot_server *l = at_read_point(g, r, read);
    struct msg_snapshot_take m;
    if (!l)
        return;
    if (l->orders.length >= ORDERS_MAX) {
        request_fail(r, -ERR_BUSY, 0, NULL);
        return;
    }
    ASSERT(dec_snapshot_take(buf_bytes(r->body), &g->node->scratch, &m) == 0);
    struct snapshot_info want = {.nonce = m.nonce, .kind = (enum snapshot_kind)m.kind};
    memcpy(want.name, m.name.p, m.name.n);
    if (l->catalog.next == 1) /* there has never been a name */
        l->names.inherited = 0;
    order_add(l, r, &want);
}

int serve_snapshot_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snapshot_list m;
    if (dec_snapshot_list(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return await_read_point(c, id, MSG_snapshot_list, body);
}

void read_snapshot_list(struct group *g, struct request *r, const struct raft_read *read)
{
    const struct kv_record *first = NULL;
    struct msg_record_list_reply reply = {0};
    if (!group_read_holds(g, read, r))
        return;
    struct snapshot_server *l = leader_of(g);
    name_leases_grant(&l->names, &l->catalog, now_ms(g));
    reply.n_records =
        records_with_prefix(kv_record_table(g->kv), bytes_str(SNAPSHOT_RECORDS), &first);
    reply.records = (struct kv_record *)first;
    CONN_ANSWER(g->node, r->token, record_list_reply, r->id, &reply);
    request_destroy(r);
}

int serve_snapshot_remove(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snapshot_remove m;
    if (dec_snapshot_remove(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return await_read_point(c, id, MSG_snapshot_remove, body);
}

void read_snapshot_remove(struct group *g, struct request *r, const struct raft_read *read)
{
    struct snapshot_server *l = at_read_point(g, r, read);
    struct msg_snapshot_remove m;
    if (!l)
        return;
    ASSERT(dec_snapshot_remove(buf_bytes(r->body), &g->node->scratch, &m) == 0);
    const struct snapshot_info *s = snapshot_by_number(&l->catalog, m.number);
    const struct conn *c = conn_find(g->node, r->token);
    if (!s || !c)
        request_fail(r, c ? 0 : -ERR_CLOSED, 0, NULL);
    else if (s->kind == SNAPSHOT_SCHEDULED && c->role != ROLE_ADMIN)
        request_fail(r, -ERR_DENIED, 0,
                     "only an administrator may remove a scheduled snapshot: use admin.conf");
    else
        remove_snapshot(g, s, c->text, r);
}

int serve_snapshot_renew(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_snapshot_renew m;
    if (dec_snapshot_renew(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return await_read_point(c, id, MSG_snapshot_renew, body);
}

void read_snapshot_renew(struct group *g, struct request *r, const struct raft_read *read)
{
    struct snapshot_server *l = at_read_point(g, r, read);
    struct msg_snapshot_renew m;
    if (!l)
        return;
    ASSERT(dec_snapshot_renew(buf_bytes(r->body), &g->node->scratch, &m) == 0);
    if (lease_renew(l, m.number))
        request_fail(r, 0, 0, NULL);
    else
        request_fail(r, -ERR_NOT_FOUND, 0, "the job's snapshot has expired, or was removed");
}
