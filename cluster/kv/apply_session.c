/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply_session.c - the live sessions. Group 0 registers and ends them; every other group is told
 * the whole live set as of an entry of group 0 (SESSION_SET), and refuses sessions that are not in
 * it. A session that has ended is fenced in group 0 at once; it stays on the list until group 0 has
 * heard that every other group has logged a set without it (SESSIONS_FENCED): only then may what it
 * had locked be broken.
 */
#include "cluster/kv/apply.h"
#include "cluster/kv/retained.h"
#include "cluster/kv/session_set.h"
#include "cluster/kv/stored_levels.h"

uint64_t kv_session_opened(const struct kv *kv, uint64_t client)
{
    const struct session *session = sessions_find(&kv->sessions, client);

    return session ? session->opened : 0;
}

static int answer_session(struct kv *kv, const struct kv_entry *e, const struct kv_sink *sink,
                          int status, uint64_t client)
{
    struct msg_session_reply reply = {.status = (uint16_t)status, .client = client};

    enc_reset(&kv->reply);
    enc_session_reply(&kv->reply, &reply);
    return apply_answer(kv, e, sink, MSG_session_reply, enc_view(&kv->reply));
}

/* --- group 0 ---------------------------------------------------------------------------------- */

int apply_session_open(struct kv *kv, const struct kv_entry *e, struct bytes in,
                       const struct kv_sink *sink)
{
    struct msg_session_open m;

    if (kv->gid != 0 || dec_session_open(in, &kv->arena, &m) < 0 || m.name.n > SESSION_NAME_MAX)
        return answer_session(kv, e, sink, ERR_INVALID, 0);
    const struct session *old = sessions_of_nonce(&kv->sessions, m.nonce, m.name);
    if (old)
        return answer_session(kv, e, sink, 0, old->client);
    if (kv_sessions(kv) + kv->fencing->len >= SESSIONS_MAX)
        return answer_session(kv, e, sink, ERR_BUSY, 0);
    round_put(&kv->round, layout_session_key(&kv->arena, e->index),
              session_value(&kv->arena, m.nonce, e->time_ns, m.name));
    sessions_add(&kv->sessions, e->index, m.nonce, e->time_ns, m.name);
    return answer_session(kv, e, sink, 0, e->index);
}

/* All that the client left: a row and a trace in each shard it wrote to, so at most SHARDS_MAX. */
static int drop_traces(struct kv *kv, uint64_t client)
{
    struct bytes lo, hi, key, value;
    unsigned shard;
    int err = 0;

    layout_trace_range(&kv->arena, client, &lo, &hi);
    struct round_iter *it = round_iter_open(&kv->round, lo, hi);
    while (!err && round_iter_next(it, &key, &value)) {
        err = layout_trace_shard(key, &shard);
        if (err)
            break;
        struct bytes row = layout_result_key(&kv->arena, shard, client);
        apply_touched(kv, row);
        round_delete(&kv->round, row);
        round_delete(&kv->round, key);
    }
    int broken = round_iter_close(it);
    return err ? err : broken;
}

/* Of a session that has ended. */
static int drop_unless_retained(struct kv *kv, uint64_t client)
{
    results_forget(&kv->results, client);
    return kv_retains(kv, client) ? 0 : drop_traces(kv, client);
}

static int stop_retaining(struct kv *kv, uint64_t client)
{
    if (!kv_retains(kv, client))
        return 0;
    session_events_delete(&kv->retained, client, &kv->round, &kv->arena);
    return drop_unless_retained(kv, client);
}

static int retain(struct kv *kv, const struct kv_entry *e, uint64_t client)
{
    const struct session_event end = {.client = client, .time = e->time_ns};
    int err = 0;

    if (kv_retains(kv, client))
        return 0;
    if (kv->retained.all->len == RETAINED_MAX)
        err = stop_retaining(kv, session_events_oldest(&kv->retained));
    if (!err)
        session_events_put(&kv->retained, &end, &kv->round, &kv->arena);
    return err;
}

static void set_silences(struct kv *kv, uint64_t client, unsigned times)
{
    struct bytes key = layout_silent_key(&kv->arena, client);
    const uint8_t value = (uint8_t)times;

    if (times == kv_session_silences(kv, client))
        return;
    if (times > 0)
        round_put(&kv->round, key, bytes_of(&value, 1));
    else
        round_delete(&kv->round, key);
    sessions_set_silences(&kv->sessions, client, times);
}

/* From here on it is unknown in this group. */
static int fence(struct kv *kv, uint64_t client)
{
    int err = drop_unless_retained(kv, client);

    if (err)
        return err;
    set_silences(kv, client, 0);
    round_delete(&kv->round, layout_session_key(&kv->arena, client));
    sessions_remove(&kv->sessions, client);
    return 0;
}

/* Other groups may know it: it is listed until they have forgotten it. */
static void await_fencing(struct kv *kv, const struct kv_entry *e, uint64_t client)
{
    struct kv_fencing f = {client, e->index};

    round_put_le64(&kv->round, layout_fencing_key(&kv->arena, client), e->index);
    g_array_append_val(kv->fencing, f);
}

bool kv_lists_session(const struct kv *kv, uint64_t client)
{
    for (unsigned i = 0; i < kv->fencing->len; i++) {
        if (g_array_index(kv->fencing, struct kv_fencing, i).client == client)
            return true;
    }
    return kv_has_session(kv, client);
}

const struct session_events *kv_timed_out(const struct kv *kv)
{
    return &kv->timed_out;
}

/* Any other end wins over a time-out in either order: it deletes the record, and only a live session gets one. */
static int record_end(struct kv *kv, const struct kv_entry *e, uint64_t client)
{
    const struct session *s = sessions_find(&kv->sessions, client);

    if (e->data.p[0] != KV_CMD_SESSION_TIME_OUT) {
        session_events_delete(&kv->timed_out, client, &kv->round, &kv->arena);
        return stop_retaining(kv, client);
    }
    if (!s)
        return 0;
    const struct session_event end = {client, bytes_of(s->name, s->name_len), e->time_ns};
    session_events_put(&kv->timed_out, &end, &kv->round, &kv->arena);
    return kv->level >= STORED_LEVEL_RESULTS_KEPT ? retain(kv, e, client) : 0;
}

/* The session may have ended before. */
static int end_session(struct kv *kv, const struct kv_entry *e, uint64_t client)
{
    int err = record_end(kv, e, client);

    if (err || !sessions_find(&kv->sessions, client))
        return err;
    if (kv_config(kv)->num > 0)
        await_fencing(kv, e, client);
    return fence(kv, client);
}

int apply_session_close(struct kv *kv, const struct kv_entry *e, struct bytes in,
                        const struct kv_sink *sink)
{
    struct msg_session_close m;

    if (kv->gid != 0 || dec_session_close(in, &kv->arena, &m) < 0)
        return answer_session(kv, e, sink, ERR_INVALID, 0);
    const int status = kv_has_session(kv, m.client) ? 0 : ERR_NO_SESSION;
    int err = end_session(kv, e, m.client);
    return err ? err : answer_session(kv, e, sink, status, m.client);
}

const struct session_events *kv_evicted(const struct kv *kv)
{
    return &kv->evicted;
}

static void put_eviction(struct kv *kv, uint64_t client, struct bytes name, uint64_t time)
{
    /* The name may be that of the record which a full table drops. */
    const struct session_event record = {client, arena_copy(&kv->arena, name), time};

    session_events_put(&kv->evicted, &record, &kv->round, &kv->arena);
}

/* These three return the verdict (enum eviction_op). */
static int record_eviction(struct kv *kv, const struct kv_entry *e, uint64_t client)
{
    const struct session *live = sessions_find(&kv->sessions, client);
    const struct session_event *timed_out = session_events_find(&kv->timed_out, client);

    if (live || timed_out)
        put_eviction(kv, client, live ? bytes_of(live->name, live->name_len) : timed_out->name,
                     e->time_ns);
    return live ? 0 : session_events_find(&kv->evicted, client) ? -ERR_NO_SESSION : -ERR_NOT_FOUND;
}

/* The previous record stays, because the mount may die before it has switched to the new session. */
static int inherit_eviction(struct kv *kv, const struct msg_eviction *m)
{
    const struct session_event *previous = session_events_find(&kv->evicted, m->previous);

    if (session_events_find(&kv->evicted, m->client))
        return 0;
    if (previous)
        put_eviction(kv, m->client, previous->name, previous->time);
    return previous ? 0 : -ERR_NOT_FOUND;
}

/* Only for a live session, or a late request would undo the next eviction. */
static int lift_eviction(struct kv *kv, uint64_t client)
{
    if (!kv_has_session(kv, client))
        return -ERR_NO_SESSION;
    session_events_delete(&kv->evicted, client, &kv->round, &kv->arena);
    return 0;
}

int apply_eviction(struct kv *kv, const struct kv_entry *e, struct bytes in,
                   const struct kv_sink *sink)
{
    struct msg_eviction m;

    if (kv->gid != 0 || dec_eviction(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    const int verdict = m.op == EVICTION_RECORD    ? record_eviction(kv, e, m.client)
                        : m.op == EVICTION_INHERIT ? inherit_eviction(kv, &m)
                        : m.op == EVICTION_LIFT    ? lift_eviction(kv, m.client)
                                                   : -ERR_INVALID;
    int err = m.op == EVICTION_RECORD ? end_session(kv, e, m.client) : 0;
    return err ? err : apply_status(kv, e, sink, verdict);
}

int apply_session_silent(struct kv *kv, const struct kv_entry *e, struct bytes in,
                         const struct kv_sink *sink)
{
    struct msg_session_silent m;

    if (kv->gid != 0 || dec_session_silent(in, &kv->arena, &m) < 0 || m.times >= SESSION_SILENCES)
        return apply_status(kv, e, sink, -ERR_INVALID);
    if (!sessions_find(&kv->sessions, m.client))
        return apply_status(kv, e, sink, -ERR_NO_SESSION);
    set_silences(kv, m.client, m.times);
    return apply_status(kv, e, sink, 0);
}

int apply_sessions_fenced(struct kv *kv, const struct kv_entry *e, struct bytes in,
                          const struct kv_sink *sink)
{
    struct msg_sessions_fenced m;

    if (kv->gid != 0 || dec_sessions_fenced(in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    for (unsigned i = kv->fencing->len; i > 0; i--) {
        struct kv_fencing *f = &g_array_index(kv->fencing, struct kv_fencing, i - 1);

        if (f->index > m.as_of)
            continue;
        round_delete(&kv->round, layout_fencing_key(&kv->arena, f->client));
        g_array_remove_index(kv->fencing, i - 1);
    }
    return apply_status(kv, e, sink, 0);
}

/* --- all groups ------------------------------------------------------------------------------- */

int apply_session_judge(const struct kv *kv, uint64_t client)
{
    if (sessions_find(&kv->sessions, client))
        return 0;
    return kv->gid != 0 && client > kv->sessions_as_of ? -ERR_BUSY : -ERR_NO_SESSION;
}

/* Of what the shard keeps for the client's retries; that may be megabytes, so not in the entry's
 * arena. */
static int release_in(struct kv *kv, unsigned shard, const struct msg_session_release *m)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes row;
    int err = results_get(&kv->results, shard, m->client, &a, &row);

    if (!err)
        err = result_release(row, m->acked_below, &kv->row);
    if (err <= 0)
        return err;
    apply_touched(kv, layout_result_key(&kv->arena, shard, m->client));
    results_put(&kv->results, shard, m->client, &a, enc_view(&kv->row));
    return 0;
}

/* In all shards that are served here. One that has been handed over is not changed any more: its
 * next owner will be asked, too. */
static int release_all(struct kv *kv, const struct msg_session_release *m,
                       struct msg_session_released *ret)
{
    struct bytes lo, hi, key, value;
    unsigned shard;
    int err = 0;

    ret->shards = arena_array(&kv->arena, kv->shards, sizeof(*ret->shards));
    layout_trace_range(&kv->arena, m->client, &lo, &hi);
    struct round_iter *it = round_iter_open(&kv->round, lo, hi);
    while (!err && round_iter_next(it, &key, &value)) {
        err = layout_trace_shard(key, &shard);
        if (err || !shard_served(kv_shard(kv, shard)))
            continue;
        err = release_in(kv, shard, m);
        ret->shards[ret->n_shards++].shard = (uint16_t)shard;
    }
    int broken = round_iter_close(it);
    return err ? err : broken;
}

int apply_session_release(struct kv *kv, const struct kv_entry *e, struct bytes in,
                          const struct kv_sink *sink)
{
    struct msg_session_released reply = {0};
    struct msg_session_release m;

    if (dec_session_release(in, &kv->arena, &m) < 0 || m.shard >= kv->shards)
        return apply_status(kv, e, sink, -ERR_INVALID);
    if (!shard_served(kv_shard(kv, m.shard)))
        return apply_status(kv, e, sink, -ERR_WRONG_GROUP);
    int err = apply_session_judge(kv, m.client);
    if (err)
        return apply_status(kv, e, sink, err);
    err = release_all(kv, &m, &reply);
    if (err)
        return err;
    enc_reset(&kv->reply);
    enc_session_released(&kv->reply, &reply);
    return apply_answer(kv, e, sink, MSG_session_released, enc_view(&kv->reply));
}

/* --- other groups ----------------------------------------------------------------------------- */

/* A shard that came here may have brought rows of clients that were too new to be known; those that
 * have ended meanwhile go. */
static int drop_strangers(struct kv *kv, const struct msg_session_sets *m)
{
    struct bytes lo, hi, end, key, value;
    GArray *gone = g_array_new(false, false, sizeof(uint64_t));
    int err = 0;

    layout_trace_range(&kv->arena, kv->sessions_as_of + 1, &lo, &end);
    layout_trace_range(&kv->arena, m->as_of, &end, &hi);
    struct round_iter *it = round_iter_open(&kv->round, lo, hi);
    while (round_iter_next(it, &key, &value)) {
        uint64_t client = layout_trace_client(key), last;

        last = gone->len ? g_array_index(gone, uint64_t, gone->len - 1) : 0;
        if (client != last && !session_set_is_live(m, client))
            g_array_append_val(gone, client);
    }
    err = round_iter_close(it);
    for (unsigned i = 0; !err && i < gone->len; i++)
        err = drop_unless_retained(kv, g_array_index(gone, uint64_t, i));
    g_array_free(gone, true);
    return err;
}

static int take_retained(struct kv *kv, const struct kv_entry *e, const struct msg_session_sets *m)
{
    int err = 0;

    for (unsigned i = kv->retained.all->len; !err && i > 0; i--) {
        uint64_t client = g_array_index(kv->retained.all, struct session_event, i - 1).client;

        if (!session_set_retains(m, client))
            err = stop_retaining(kv, client);
    }
    for (uint32_t i = 0; !err && i < m->n_retained; i++)
        err = retain(kv, e, m->retained[i].client);
    return err;
}

static int take_set(struct kv *kv, const struct kv_entry *e, const struct msg_session_sets *m)
{
    int err = take_retained(kv, e, m);

    if (!err)
        err = drop_strangers(kv, m);
    for (unsigned i = kv->sessions.live->len; !err && i > 0; i--) {
        uint64_t client = g_array_index(kv->sessions.live, struct session, i - 1).client;

        if (!session_set_is_live(m, client))
            err = fence(kv, client);
    }
    for (uint32_t i = 0; !err && i < m->n_live; i++) {
        uint64_t client = m->live[i].client;

        if (sessions_find(&kv->sessions, client))
            continue;
        round_put(&kv->round, layout_session_key(&kv->arena, client),
                  session_value(&kv->arena, 0, e->time_ns, BYTES_NONE));
        sessions_add(&kv->sessions, client, 0, e->time_ns, BYTES_NONE);
    }
    kv->sessions_as_of = m->as_of;
    round_put_le64(&kv->round, layout_sessions_as_of_key(&kv->arena), m->as_of);
    return err;
}

int apply_session_set(struct kv *kv, const struct kv_entry *e, struct bytes in,
                      const struct kv_sink *sink)
{
    struct msg_session_sets m;

    if (kv->gid == 0 || session_set_decode(e->data.p[0], in, &kv->arena, &m) < 0)
        return apply_status(kv, e, sink, -ERR_INVALID);
    int err = m.as_of > kv->sessions_as_of ? take_set(kv, e, &m) : 0;
    return err ? err : apply_status(kv, e, sink, 0);
}
