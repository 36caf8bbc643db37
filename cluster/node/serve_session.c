/* SPDX-License-Identifier: Apache-2.0 */
/* What clients ask about sessions: group 0 has them. */
#include "cluster/base/level.h"
#include "cluster/kv/retained.h"
#include "cluster/node/link/route.h"
#include "cluster/node/listen.h"
#include "cluster/node/serve.h"
#include "cluster/node/session.h"
#include "cluster/node/write/stage.h"

static struct group *session_group(struct conn *c)
{
    return node_group(c->node, 0);
}

int serve_session_open(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_open m;
    struct group *g = session_group(c);
    if (dec_session_open(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (kv_sessions(g->kv) >= SESSIONS_MAX)
        return -ERR_BUSY;
    return group_propose_for(g, c, id, KV_CMD_SESSION_OPEN, body);
}

int serve_session_close(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_close m;
    if (dec_session_close(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    /* Anybody's session could be named, so it counts as a write; a reader's session times out. */
    if (c->read_only)
        return -ERR_DENIED;
    return group_propose_for(session_group(c), c, id, KV_CMD_SESSION_CLOSE, body);
}

/* Ends another client's session, at the request of an administrator. */
int serve_session_evict(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_evict m;
    if (dec_session_evict(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_session_close close = {m.client};
    enc_session_close(&e, &close);
    node_log(c->node, LOG_INFO, "evict client=%" G_GUINT64_FORMAT " by=\"%s\"", m.client, c->text);
    return group_propose_for(session_group(c), c, id, KV_CMD_SESSION_CLOSE, enc_view(&e));
}

int serve_eviction(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_eviction m;
    if (dec_eviction(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (c->read_only || (m.op == EVICTION_RECORD && c->role != ROLE_ADMIN))
        return -ERR_DENIED;
    if (node_level(c->node) < LEVEL_11)
        return -ERR_BUSY;
    if (m.op != EVICTION_INHERIT)
        node_log(c->node, LOG_INFO, "%s client=%" G_GUINT64_FORMAT " by=\"%s\"",
                 m.op == EVICTION_RECORD ? "evict-and-fence" : "mount-resume", m.client, c->text);
    return group_propose_for(session_group(c), c, id, KV_CMD_EVICTION, body);
}

int serve_evicted_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_evicted_list m;
    if (dec_evicted_list(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    const struct kv *kv = session_group(c)->kv;
    const GArray *records = kv_evicted(kv)->all;
    struct msg_evicted_list_reply reply = {
        .all = arena_array(&c->node->scratch, records->len + 1, sizeof(*reply.all))};
    for (guint i = 0; i < records->len; i++) {
        const struct session_event *record = &g_array_index(records, struct session_event, i);
        if (kv_has_session(kv, record->client))
            reply.all[reply.n_all++] = *record;
    }
    CONN_ANSWER(c->node, c->token, evicted_list_reply, id, &reply);
    return 0;
}

int serve_keepalive(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_keepalive m;
    if (dec_keepalive(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    struct group *g = session_group(c);
    if (!session_was_silent(g->sessions, m.client, c))
        return group_read_for(g, c, id, MSG_keepalive, body);
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_session_silent heard = {.client = m.client, .times = 0};
    enc_session_silent(&e, &heard);
    return group_propose_for(g, c, id, KV_CMD_SESSION_SILENT, enc_view(&e));
}

/* At a confirmed read point: a deposed leader must not tell a mount that its session lives. */
void read_keepalive(struct group *g, struct request *r, const struct raft_read *read)
{
    struct msg_keepalive m;
    bool lives = dec_keepalive(buf_bytes(r->body), &g->node->scratch, &m) == 0 &&
                 kv_has_session(g->kv, m.client);
    if (!group_read_holds(g, read, r))
        return;
    if (!lives) {
        request_fail(r, -ERR_NO_SESSION, 0, NULL);
        return;
    }
    /* The session's silence was applied meanwhile: the KEEPALIVE comes again, and then is
     * logged. */
    request_fail(r, kv_session_silences(g->kv, m.client) > 0 ? -ERR_BUSY : 0, 0, NULL);
}

/* The request goes to the group that has the results, as a write does. Like a write it could harm
 * other clients, so one that may only read is refused. */
int serve_session_release(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_release m;
    if (dec_session_release(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (c->read_only)
        return -ERR_DENIED;
    if (m.shard >= c->node->config.shards)
        return -ERR_INVALID;
    struct group *g = route_shard_group(c->node, m.shard);
    if (!g)
        return route_elsewhere(c, id, m.shard);
    if (!group_is_leader(g)) {
        group_refuse(g, c, id);
        return 0;
    }
    struct write_request w = {
        .conn = c, .id = id, .type = MSG_session_release, .body = body, .txn.client = m.client};
    const int result = stage_pass(g, &w, STAGE_SESSION);
    if (result != 0)
        return result == STAGE_TAKEN ? 0 : result;
    return group_propose_for(g, c, id, KV_CMD_SESSION_RELEASE, body);
}

int serve_session_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_list m;
    if (dec_session_list(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(session_group(c), c, id, MSG_session_list, body);
}

struct session_listing {
    struct counter *live;
    uint32_t n;
};

static void list_session(void *arg, uint64_t client, struct bytes name)
{
    struct session_listing *l = arg;
    l->live[l->n++] = (struct counter){.name = name, .value = client};
}

/* A session that has ended counts as alive until every group refuses it, for the client that asks
 * breaks the locks of all that are not in the list. */
static void list_fencing(void *arg, uint64_t client)
{
    struct session_listing *l = arg;
    l->live[l->n++] = (struct counter){.value = client};
}

void read_session_list(struct group *g, struct request *r, const struct raft_read *read)
{
    struct arena *a = &g->node->scratch;
    uint64_t newest;
    size_t most = kv_sessions(g->kv) + kv_fencing(g->kv, &newest) + 1;
    struct session_listing l = {arena_array(a, most, sizeof(*l.live)), 0};
    kv_each_session(g->kv, list_session, &l);
    kv_each_fencing(g->kv, list_fencing, &l);
    if (!group_read_holds(g, read, r))
        return;
    if (l.n > SESSIONS_MAX) { /* of a store that a version with a higher limit wrote */
        /* A cut list would make living sessions look dead. */
        request_fail(r, -ERR_TOO_BIG, 0, "more sessions than one answer holds");
        return;
    }
    struct msg_session_reply reply = {.n_live = l.n, .live = l.live};
    CONN_ANSWER(g->node, r->token, session_reply, r->id, &reply);
    request_destroy(r);
}

int serve_session_end(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_end m;
    if (dec_session_end(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(session_group(c), c, id, MSG_session_end, body);
}

void read_session_end(struct group *g, struct request *r, const struct raft_read *read)
{
    struct msg_session_end m;
    int err = dec_session_end(buf_bytes(r->body), &g->node->scratch, &m);
    ASSERT(err == 0); /* serve_session_end has decoded it */
    const struct msg_session_end_reply reply = {
        .listed = kv_lists_session(g->kv, m.client),
        .timed_out = session_events_find(kv_timed_out(g->kv), m.client) != NULL,
    };
    if (!group_read_holds(g, read, r))
        return;
    CONN_ANSWER(g->node, r->token, session_end_reply, r->id, &reply);
    request_destroy(r);
}

int serve_session_retained(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_session_retained m;
    if (dec_session_retained(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(session_group(c), c, id, MSG_session_retained, body);
}

void read_session_retained(struct group *g, struct request *r, const struct raft_read *read)
{
    struct msg_session_retained m;
    const bool retained = dec_session_retained(buf_bytes(r->body), &g->node->scratch, &m) == 0 &&
                          kv_retains(g->kv, m.client);
    if (group_read_holds(g, read, r))
        request_fail(r, retained ? 0 : -ERR_NO_SESSION, 0, NULL);
}

int serve_timed_out_list(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_timed_out_list m;
    if (dec_timed_out_list(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    return group_read_for(session_group(c), c, id, MSG_timed_out_list, body);
}

void read_timed_out_list(struct group *g, struct request *r, const struct raft_read *read)
{
    const GArray *all = kv_timed_out(g->kv)->all;
    const struct msg_timed_out_list_reply reply = {.n_all = all->len, .all = (void *)all->data};
    if (!group_read_holds(g, read, r))
        return;
    CONN_ANSWER(g->node, r->token, timed_out_list_reply, r->id, &reply);
    request_destroy(r);
}

int serve_loss_report(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_loss_report m;
    if (dec_loss_report(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    if (c->read_only)
        return -ERR_DENIED;
    return group_propose_for(session_group(c), c, id, KV_CMD_LOSS_REPORT, body);
}

struct session_telling {
    struct node *node;
    const struct group *first;
    struct callbacks_stats mounts;
    struct session_state *all;
    uint32_t n;
};

static void tell_session(void *arg, uint64_t client, struct bytes name)
{
    struct session_telling *t = arg;
    struct session_state *s = &t->all[t->n++];
    *s = (struct session_state){
        .client = client,
        .opened = kv_session_opened(t->first->kv, client),
        .from = bytes_str(session_from(t->first->sessions, client)),
    };
    for (guint i = 0; i < t->node->groups->len; i++)
        s->listens +=
            callbacks_listens(listen_callbacks(g_ptr_array_index(t->node->groups, i)), client);
    for (unsigned i = 0; i < t->mounts.n_slow; i++)
        s->slow |= t->mounts.slow[i] == client;
}

int serve_session_states(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_session_states m;
    if (dec_session_states(body, &n->scratch, &m) < 0)
        return MALFORMED;
    struct session_telling t = {.node = n, .first = session_group(c)};
    listen_stats(n, &t.mounts);
    t.all = arena_array(&n->scratch, kv_sessions(t.first->kv) + 1, sizeof(*t.all));
    kv_each_session(t.first->kv, tell_session, &t);
    const struct msg_session_states_reply reply = {.n_all = MIN(t.n, SESSIONS_MAX), .all = t.all};
    CONN_ANSWER(n, c->token, session_states_reply, id, &reply);
    return 0;
}
