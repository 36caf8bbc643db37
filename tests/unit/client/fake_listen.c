/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's half of promises (cluster/node/listen.h), as far as one client needs it. */
#include "tests/unit/client/fake_listen.h"

#include "tests/unit/client/fake_impl.h"

static void put(struct fake_conn *c, struct enc *e)
{
    fake_put(c, e->p, e->n);
    enc_finish(e);
}

static void refuse(struct fake_listening *l, int err, uint32_t leader)
{
    const struct msg_status m = {.status = (uint16_t)err, .leader = leader};
    struct enc e = {0};
    FRAME(&e, status, l->id, &m);
    put(TAKE(l->conn), &e);
}

static void answer(struct fake *f, struct fake_listening *l)
{
    struct recalled_key keys[CALLBACK_RECALLS];
    struct msg_recalls m = {.gid = (uint32_t)(l - f->listening),
                            .term = l->term,
                            .last = l->last,
                            .all = l->m.term != l->term,
                            .keys = keys};
    struct enc e = {0};
    for (uint64_t i = l->m.done; !m.all && i < l->last; i++)
        keys[m.n_keys++].key = buf_bytes(l->recalls->pdata[i]);
    FRAME(&e, recalls, l->id, &m);
    put(TAKE(l->conn), &e);
}

static void answer_if_due(struct fake *f, struct fake_listening *l)
{
    if (l->conn && (l->m.term != l->term || l->m.done < l->last))
        answer(f, l);
}

void fake_hear(struct fake *f, struct fake_conn *c, uint64_t id, struct bytes body)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_listen m;
    T_OK(dec_listen(body, &a, &m));
    struct fake_listening *l = &f->listening[m.gid];
    uint32_t leader = m.gid ? f->led[m.gid] : f->leader;
    if (l->conn)
        answer(f, l);
    l->conn = c;
    l->id = id;
    l->n++;
    if (c->node->id != leader) {
        refuse(l, ERR_NOT_LEADER, leader);
        return;
    }
    l->m = m;
    l->m.late = NULL;
    l->first_late = m.n_late ? m.late[0].number : 0;
    if (f->refused || m.client <= f->live_above)
        refuse(l, f->refused ? f->refused : ERR_NO_SESSION, 0);
    else if (m.want == LISTEN_LEAVE)
        refuse(l, 0, 0);
    else
        answer_if_due(f, l);
}

bool fake_promises(const struct fake *f, const struct msg_txn *m, uint32_t gid)
{
    const struct fake_listening *l = &f->listening[gid];
    return m->client && m->client == l->m.client && (m->n_writes || m->seq == LISTENER_SEQ);
}

void fake_deposed(struct fake *f, uint32_t gid, uint32_t leader)
{
    if (f->listening[gid].conn)
        refuse(&f->listening[gid], ERR_NOT_LEADER, leader);
}

void fake_listening_init(struct fake *f)
{
    for (unsigned i = 0; i < GROUPS; i++)
        f->listening[i] = (struct fake_listening){
            .term = FAKE_TERM,
            .recalls = g_ptr_array_new_with_free_func((GDestroyNotify)buf_unref)};
}

void fake_listening_finish(struct fake *f)
{
    for (unsigned i = 0; i < GROUPS; i++)
        g_ptr_array_free(f->listening[i].recalls, TRUE);
}

/* --- the test's orders ------------------------------------------------------------------------ */

void fake_recall(struct fake *f, uint32_t gid, struct bytes key)
{
    struct fake_listening *l = &f->listening[gid];
    pthread_mutex_lock(&f->lock);
    g_ptr_array_add(l->recalls, buf_copy(key));
    l->last++;
    answer_if_due(f, l);
    pthread_mutex_unlock(&f->lock);
}

void fake_renew(struct fake *f, uint32_t gid)
{
    pthread_mutex_lock(&f->lock);
    if (f->listening[gid].conn)
        answer(f, &f->listening[gid]);
    pthread_mutex_unlock(&f->lock);
}

void fake_term(struct fake *f, uint32_t gid, uint64_t term)
{
    pthread_mutex_lock(&f->lock);
    f->listening[gid].term = term;
    answer_if_due(f, &f->listening[gid]);
    pthread_mutex_unlock(&f->lock);
}

void fake_refuse(struct fake *f, int err)
{
    pthread_mutex_lock(&f->lock);
    f->refused = err;
    for (unsigned i = 0; err && i < GROUPS; i++)
        if (f->listening[i].conn)
            refuse(&f->listening[i], err, 0);
    pthread_mutex_unlock(&f->lock);
}

struct fake_listen fake_listen(struct fake *f, uint32_t gid)
{
    pthread_mutex_lock(&f->lock);
    const struct fake_listening *l = &f->listening[gid];
    struct fake_listen seen = {l->n,
                               l->m.client,
                               l->m.term,
                               l->m.done,
                               (enum listen_want)l->m.want,
                               l->conn != NULL,
                               l->m.n_late,
                               l->first_late};
    pthread_mutex_unlock(&f->lock);
    return seen;
}
