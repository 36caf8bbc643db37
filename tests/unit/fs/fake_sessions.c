/* SPDX-License-Identifier: Apache-2.0 */
/* What the fake cluster answers about sessions. */
#include "cluster/client/eviction.h"
#include "cluster/client/loss_report.h"
#include "cluster/client/outcome.h"
#include "cluster/client/session_end.h"
#include "cluster/kv/retained.h"
#include "tests/unit/fs/fake_impl.h"

struct sessions {
    struct arena *a;
    struct counter *list;
    size_t n;
};

static void add_session(void *arg, uint64_t client, struct bytes name)
{
    struct sessions *s = arg;
    s->list[s->n++] = (struct counter){.name = arena_copy(s->a, name), .value = client};
}

void fake_before_sessions(struct client *c, void (*hook)(void *arg), void *arg)
{
    pthread_mutex_lock(&c->k->lock);
    c->before_sessions = (struct hook){.run = hook, .arg = arg};
    pthread_mutex_unlock(&c->k->lock);
}

int client_sessions(struct client *c, struct arena *a, struct counter **ret, size_t *ret_n)
{
    pthread_mutex_lock(&c->k->lock);
    struct hook hook = c->before_sessions;
    c->before_sessions = (struct hook){0};
    pthread_mutex_unlock(&c->k->lock);
    if (hook.run)
        fake_run_hook(&hook);
    if (c->fail_sessions) {
        c->fail_sessions = false;
        return -ERR_TIMEOUT;
    }
    pthread_mutex_lock(&c->k->lock);
    struct sessions s = {.a = a,
                         .list = arena_array(a, kv_sessions(c->k->kv) + 1, sizeof(struct counter))};
    kv_each_session(c->k->kv, add_session, &s);
    pthread_mutex_unlock(&c->k->lock);
    *ret = s.list;
    *ret_n = s.n;
    return 0;
}

int client_session_end(struct client *c, uint64_t session, enum session_end *ret)
{
    c->ends_asked++;
    pthread_mutex_lock(&c->k->lock);
    bool listed = kv_lists_session(c->k->kv, session);
    bool timed_out = session_events_find(kv_timed_out(c->k->kv), session) != NULL;
    pthread_mutex_unlock(&c->k->lock);
    *ret = listed ? SESSION_END_PENDING : timed_out ? SESSION_END_TIMED_OUT : SESSION_END_FENCED;
    return 0;
}

/* This cluster evicts as `session evict --continue` does. */
bool client_is_evicted(const struct client *c UNUSED)
{
    return false;
}

int client_lift_eviction(struct client *c UNUSED)
{
    return 0;
}

unsigned fake_ends_asked(const struct client *c)
{
    return c->ends_asked;
}

bool fake_cut_off(struct client *c, struct fake_outage outage)
{
    const bool has_struck = c->outage.at == 0;
    fake_prepare(c, true);
    c->outage = outage;
    return has_struck;
}

bool fake_cuts_off(struct client *c, struct txn *t)
{
    if (!pthread_equal(pthread_self(), c->maker) || !c->outage.at || --c->outage.at)
        return false;
    pthread_mutex_lock(&c->k->lock);
    c->unanswered = c->seq + 1;
    if (c->outage.executed) {
        (void)fake_write(c, t);
    } else {
        t->m.client = c->session;
        t->m.seq = ++c->seq;
    }
    pthread_mutex_unlock(&c->k->lock);
    fake_on_observe(c, NULL, NULL); /* it would wait for this very write */
    fake_refuse_session(c, true);
    fake_time_out(c);
    if (c->outage.meanwhile)
        fake_run_hook(&(struct hook){.run = c->outage.meanwhile});
    pthread_mutex_lock(&c->k->lock);
    c->lost |= c->session == t->m.client;
    pthread_mutex_unlock(&c->k->lock);
    fake_refuse_session(c, false);
    t->undone = false;
    t->reply = (struct msg_txn_reply){0};
    t->promise = (struct promise){0};
    return true;
}

int txn_ask_outcome(struct client *c, struct txn *t, struct client_cancel *cancel UNUSED)
{
    struct msg_result_get m = {t->m.client, t->m.seq, FAKE_SHARDS};
    struct bytes result;
    for (uint32_t i = 0; i < t->m.n_writes; i++)
        m.shard = MIN(m.shard, get_be16(t->m.writes[i].key.p));
    pthread_mutex_lock(&c->k->lock);
    const int rc = kv_try_retained_result(c->k->kv, NULL, &m, &t->arena, &result);
    pthread_mutex_unlock(&c->k->lock);
    if (rc)
        return rc == -ERR_NOT_FOUND ? rc : -ERR_NO_SESSION;
    T_OK(dec_txn_reply(result, &t->arena, &t->reply));
    if (t->reply.status)
        return -ERR_NOT_FOUND;
    fake_note_turn(c, t, 0, 0);
    return 0;
}

int client_report_loss(struct client *c UNUSED)
{
    return 0;
}
