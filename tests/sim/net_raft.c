/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Raft's messages may be lost, duplicated or reordered without any harm to their connection. That is
 * more than TCP does, but Raft must tolerate it. It happens to whole frames, and to single messages,
 * each of which then travels in a frame of its own.
 */
#include "tests/sim/net_impl.h"

static bool is_answer(const struct raft_wire *w)
{
    return w->type == RAFT_APPEND_RESP || w->type == RAFT_HEARTBEAT_RESP ||
           w->type == RAFT_VOTE_RESP || w->type == RAFT_PREVOTE_RESP;
}

static bool are_answers(const struct msg_raft_batch *m)
{
    for (uint32_t i = 0; i < m->n_messages; i++)
        if (!is_answer(&m->messages[i]))
            return false;
    return true;
}

/* Messages of raft in a frame, which it must be able to lose, get twice or late. */
static void send_raft(struct sim *s, struct sim_conn *to, struct bytes frame, bool answers)
{
    const struct profile *p = &s->profile;
    struct rng *r = &s->net_rng;
    if (rng_chance(r, p->raft_drop)) {
        s->counters.frames_lost++;
        return;
    }
    if (p->raft_late && answers && rng_chance(r, p->raft_late)) {
        net_post_frame(to, frame, true, MS(200) + rng_below(r, SEC(2)));
        return;
    }
    if (rng_chance(r, p->raft_dup)) {
        s->counters.frames_doubled++;
        net_post_frame(to, frame, true, net_delay(s) + rng_below(r, MS(200)));
    }
    bool late = rng_chance(r, p->raft_reorder);
    s->counters.frames_late += late;
    net_post_frame(to, frame, late, net_delay(s) + (late ? sim_spread(r, MS(100)) : 0));
}

/* One after another, as from a node that lets none wait for the others. */
static void send_singly(struct sim *s, struct sim_conn *to, const struct msg_raft_batch *m)
{
    CLEANUP(enc_finish) struct enc e = {0};
    for (uint32_t i = 0; i < m->n_messages; i++) {
        const struct msg_raft_batch one = {1, &m->messages[i]};
        if (s->now < s->outage_until && m->messages[i].gid == s->outage_gid)
            continue;
        if (s->loses && s->loses(s, &m->messages[i]))
            continue;
        enc_reset(&e);
        FRAME(&e, raft_batch, 0, &one);
        if (s->quiet)
            net_post_frame(to, enc_view(&e), false, net_delay(s));
        else
            send_raft(s, to, enc_view(&e), is_answer(&m->messages[i]));
    }
}

static bool picks_messages(const struct sim *s)
{
    return s->loses || s->now < s->outage_until;
}

void net_send_raft(struct sim *s, struct sim_conn *to, struct bytes frame)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_raft_batch m;
    struct frame f;
    size_t used;
    if (s->quiet && !picks_messages(s)) {
        net_post_frame(to, frame, false, net_delay(s));
        return;
    }
    ASSERT(frame_parse(frame, &f, &used) == 0 && dec_raft_batch(f.body, &a, &m) == 0);
    if (picks_messages(s) || (m.n_messages > 1 && rng_below(&s->net_rng, 2) == 0)) {
        s->counters.frames_split++;
        send_singly(s, to, &m);
    } else {
        send_raft(s, to, frame, are_answers(&m));
    }
}
