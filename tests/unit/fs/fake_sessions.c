/* SPDX-License-Identifier: Apache-2.0 */
/* What the fake cluster answers about sessions. */
#include "cluster/base/level.h"
#include "cluster/client/loss_report.h"
#include "cluster/client/session_end.h"
#include "cluster/kv/session_events.h"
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

int client_sessions(struct client *c, struct arena *a, struct counter **ret, size_t *ret_n)
{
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
    if (client_level(c) < LEVEL_8) {
        *ret = SESSION_END_FENCED;
        return 0;
    }
    pthread_mutex_lock(&c->k->lock);
    bool listed = kv_lists_session(c->k->kv, session);
    bool timed_out = session_events_find(kv_timed_out(c->k->kv), session) != NULL;
    pthread_mutex_unlock(&c->k->lock);
    *ret = listed ? SESSION_END_PENDING : timed_out ? SESSION_END_TIMED_OUT : SESSION_END_FENCED;
    return 0;
}

int client_report_loss(struct client *c UNUSED)
{
    return 0;
}
