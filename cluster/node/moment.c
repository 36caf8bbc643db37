/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/moment.h"
#include "cluster/kv/view.h"
#include "cluster/node/hold.h"
#include "cluster/node/link/request.h"
#include "cluster/node/replica/cold_read.h"
#include "cluster/node/replica/damage.h"
#include "cluster/node/replica/pinned_view.h"

/* --- requests to a leader --------------------------------------------------------------------- */

static int done(struct conn *c, uint64_t id)
{
    conn_answer_status(c->node, c->token, id, 0, 0, NULL);
    return 0;
}

int serve_moment_hold(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_moment_hold m;
    if (dec_moment_hold(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    const struct hold_owner owner = {HOLD_FOR_BACKUP, m.name};
    struct group *g = hold_led_group(c, id, m.gid);
    if (!g)
        return 0;
    if (m.let_go) {
        hold_release(g, owner);
        return done(c, id);
    }
    int err = hold_begin(g, owner);
    if (err == 0)
        hold_answer(g, c, id);
    return err;
}

int serve_moment_mark(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_moment_mark m;
    if (dec_moment_mark(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    const struct hold_owner owner = {HOLD_FOR_BACKUP, m.name};
    struct group *g = hold_led_group(c, id, m.gid);
    if (!g)
        return 0;
    const struct msg_moment_entry entry = {m.name, hold_quiet_since(g, owner, m.term, m.number)};
    if (entry.until == 0)
        return -ERR_STALE;
    CLEANUP(enc_finish) struct enc e = {0};
    enc_moment_entry(&e, &entry);
    int err = group_propose(g, KV_CMD_MOMENT, enc_view(&e), NULL);
    hold_release(g, owner);
    return err < 0 ? err : done(c, id);
}

/* --- requests to any replica ------------------------------------------------------------------ */

static void unreadable(struct group *g, int err)
{
    if (damage_shows(err))
        damage_found(g, err, "a read for a backup");
    node_log(g->node, LOG_ERROR, "backup-failed gid=%u: read the state store in %s: %s", g->gid,
             g->dir, err_text(err));
}

/* Describes the pinned view in *ret. Returns false if the view's counters are not cached yet. */
static bool look_at(struct group *g, struct pinned_view *k, struct moment_view *ret)
{
    int err = pinned_view_count(k, cold_read_prefetch(g));
    if (err == STORE_MISS)
        return false;
    if (err < 0 && err != -ERR_NO_SPACE)
        unreadable(g, err);
    k->asked_at = g->node->now;
    *ret = (struct moment_view){g->gid, (uint16_t)-err, k->time, k->n_shards, k->shards};
    return true;
}

int serve_moment_keep(struct conn *c, uint64_t id, struct bytes body)
{
    struct node *n = c->node;
    struct msg_moment_keep m;
    struct msg_moment_views reply = {0};
    if (dec_moment_keep(body, &n->scratch, &m) < 0)
        return MALFORMED;
    reply.views = arena_array(&n->scratch, n->groups->len, sizeof(*reply.views));
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        struct pinned_view *k = pinned_view_find(g, m.name);
        if (k && m.let_go)
            pinned_view_drop(g, m.name);
        else if (k && !look_at(g, k, &reply.views[reply.n_views++]))
            return cold_read_park_frame(g, c, id, MSG_moment_keep, body);
    }
    CONN_ANSWER(n, c->token, moment_views, id, &reply);
    return 0;
}

/* Both types have the same fields. */
static int serve_rows(struct conn *c, uint64_t id, unsigned type, struct bytes body)
{
    struct node *n = c->node;
    struct msg_moment_read m;
    struct msg_moment_rows reply = {0};
    bool end = false;
    if (dec_moment_read(body, &n->scratch, &m) < 0)
        return MALFORMED;
    if (m.shard >= n->config.shards)
        return -ERR_INVALID;
    struct group *g = node_group(n, m.gid);
    struct pinned_view *k = g ? pinned_view_find(g, m.name) : NULL;
    if (!k)
        return -ERR_NOT_FOUND;
    if (!k->view)
        return -ERR_NO_SPACE;
    struct kv_pair lost = {0};
    const struct view_range range = {.shard = m.shard,
                                     .after = m.after,
                                     .since = m.since,
                                     .rows_max = MOMENT_READ_ROWS,
                                     .bytes_max = MOMENT_READ_BYTES,
                                     .body_names = type == MSG_moment_bodies,
                                     .ret_lost = &lost};
    k->asked_at = n->now;
    int err = kv_try_view_rows(g->kv, cold_read_prefetch(g), k->view, &range, &n->scratch,
                               &reply.rows, &reply.n_rows, &end);
    if (err == STORE_MISS)
        return cold_read_park_frame(g, c, id, type, body);
    if (err == STORE_LOST && lost.key.n > 0) {
        const struct msg_moment_lost told = {ERR_CORRUPT, lost.key, lost.version};
        CONN_ANSWER(n, c->token, moment_lost, id, &told);
        return 0;
    }
    if (store_is_value_damage(err))
        return damage_read_failed(g, err);
    if (damage_shows(err))
        unreadable(g, err);
    if (err < 0)
        return err;
    reply.end = end;
    CONN_ANSWER(n, c->token, moment_rows, id, &reply);
    return 0;
}

int serve_moment_read(struct conn *c, uint64_t id, struct bytes body)
{
    return serve_rows(c, id, MSG_moment_read, body);
}

int serve_moment_bodies(struct conn *c, uint64_t id, struct bytes body)
{
    return serve_rows(c, id, MSG_moment_bodies, body);
}
