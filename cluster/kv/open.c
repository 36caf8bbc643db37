/* SPDX-License-Identifier: Apache-2.0 */
/* open.c - a state machine is made of what its store holds, and closed. */
#include "cluster/kv/load_table.h"
#include "cluster/kv/state.h"

static int check_format(struct kv *kv, struct bytes v, struct errmsg *msg)
{
    if (v.n < 4)
        return errmsg_set(msg, -ERR_CORRUPT, "group %u: the format record of its state is damaged",
                          kv->gid);
    if (get_le32(v.p) > LAYOUT_FORMAT)
        return errmsg_set(msg, -ERR_FORMAT,
                          "group %u: its state has format %u, this program knows up to %d; use the "
                          "newer raftfsd",
                          kv->gid, get_le32(v.p), LAYOUT_FORMAT);
    if (get_le32(v.p) < LAYOUT_FORMAT_FIRST || v.n != 10)
        return errmsg_set(msg, -ERR_CORRUPT, "group %u: the format record of its state is damaged",
                          kv->gid);
    uint32_t gid = get_le32(v.p + 4);
    unsigned shards = v.p[8] | (unsigned)v.p[9] << 8;
    if (gid != kv->gid || shards != kv->shards)
        return errmsg_set(
            msg, -ERR_WRONG_CLUSTER,
            "this is the state of group %u in a cluster of %u shards, not of group %u "
            "in one of %u",
            gid, shards, kv->gid, kv->shards);
    kv->format = get_le32(v.p);
    return 0;
}

static int parse_applied(struct bytes v, uint64_t *ret_index, uint64_t *ret_term,
                         uint64_t *ret_time)
{
    if (v.n != 24)
        return -ERR_CORRUPT;
    *ret_index = get_le64(v.p);
    *ret_term = get_le64(v.p + 8);
    *ret_time = get_le64(v.p + 16);
    return 0;
}

/* Both records are in the first batch ever written, so a store has both or neither. */
static int load_records(struct kv *kv, struct errmsg *msg)
{
    const struct store_ops *ops = kv->store->ops;
    struct bytes format, applied;
    int no_format = ops->get(kv->store, NULL, layout_format_key(&kv->arena), &kv->arena, &format);
    int err = ops->get(kv->store, NULL, layout_applied_key(&kv->arena), &kv->arena, &applied);

    if (no_format == -ERR_NOT_FOUND && err == -ERR_NOT_FOUND)
        return 0;
    if (no_format == 0)
        no_format = check_format(kv, format, msg);
    else
        errmsg_set(msg, no_format, "group %u: no format record", kv->gid);
    if (no_format)
        return no_format == -ERR_NOT_FOUND ? -ERR_CORRUPT : no_format;
    if (err == 0)
        err = parse_applied(applied, &kv->index, &kv->term, &kv->time_ns);
    if (err)
        return errmsg_set(msg, err != -ERR_NOT_FOUND ? err : -ERR_CORRUPT,
                          "group %u: the record of what was applied cannot be read", kv->gid);
    return 0;
}

int kv_peek_applied(struct store_maker *stores, const char *dir, uint64_t *ret_index,
                    uint64_t *ret_term, uint64_t *ret_time)
{
    struct arena a = {0};
    struct bytes v;
    int err = stores->peek(stores, dir, layout_applied_key(&a), &a, &v);

    if (err == 0)
        err = parse_applied(v, ret_index, ret_term, ret_time);
    arena_finish(&a);
    return err;
}

static int load_conf(struct kv *kv, struct errmsg *msg)
{
    struct bytes v;
    int err = kv->store->ops->get(kv->store, NULL, layout_conf_key(&kv->arena), &kv->arena, &v);

    if (err == -ERR_NOT_FOUND)
        return 0;
    if (err == 0 && (v.n < 8 || get_le64(v.p) > kv->index))
        err = -ERR_CORRUPT;
    if (err)
        return errmsg_set(msg, err, "group %u: the record of its members cannot be read: %s",
                          kv->gid, err_text(err));
    kv->conf_index = get_le64(v.p);
    enc_raw(&kv->conf, v.p + 8, v.n - 8);
    return 0;
}

/* A number that is there only if it was needed. */
static int load_number(struct kv *kv, struct bytes key, uint64_t *ret)
{
    struct bytes v;
    int err = kv->store->ops->get(kv->store, NULL, key, &kv->arena, &v);

    if (err == -ERR_NOT_FOUND)
        return 0;
    if (err == 0 && v.n != 8)
        err = -ERR_CORRUPT;
    if (err == 0)
        *ret = get_le64(v.p);
    return err;
}

static int load_times(struct kv *kv)
{
    int err = load_number(kv, layout_time_key(&kv->arena), &kv->time_floor);

    if (!err)
        err = load_number(kv, layout_ahead_key(&kv->arena), &kv->ahead);
    return err ? err : load_number(kv, layout_sessions_as_of_key(&kv->arena), &kv->sessions_as_of);
}

static int load_fencing(void *fencing, struct bytes key, struct bytes value)
{
    struct kv_fencing f = {0};
    int err = value.n == 8 ? layout_id64(key, &f.client) : -ERR_CORRUPT;

    if (err)
        return err;
    f.index = get_le64(value.p);
    g_array_append_val(fencing, f);
    return 0;
}

static guint watch_hash(const void *p)
{
    const struct watch *w = p;

    return crc32c(0, w->key.p, w->key.n);
}

static gboolean watch_equal(const void *a, const void *b)
{
    return bytes_eq(((const struct watch *)a)->key, ((const struct watch *)b)->key);
}

static void watch_free(void *p)
{
    struct watch *w = p;

    g_free((void *)w->key.p);
    g_free(w);
}

static int load_marks(struct kv *kv)
{
    uint64_t has_pages = 0;
    int err = load_number(kv, layout_pages_key(&kv->arena), &has_pages);

    kv->round.has_pages = has_pages;
    for (unsigned i = 0; !err && i < kv->shards; i++) {
        if (shard_served(kv_shard(kv, i)))
            err = shard_marks_load(&kv->marks[i], i, &kv->round, &kv->arena);
    }
    return err;
}

/* *ret_what names what could not be read. */
static int load_tables(struct kv *kv, const char **ret_what)
{
    struct store *store = kv->store;
    struct arena *a = &kv->arena;

    *ret_what = "sessions";
    int err = sessions_load(&kv->sessions, store, a);
    if (err)
        return err;
    *ret_what = "nodes";
    err = nodes_load(&kv->nodes, store, a);
    if (err)
        return err;
    *ret_what = "groups";
    err = groups_load(&kv->groups, store, a);
    if (err)
        return err;
    *ret_what = "incarnations of nodes";
    err = met_load(&kv->met, store, a);
    if (err)
        return err;
    *ret_what = "revoked certificates";
    err = revoked_load(&kv->revoked, store, a);
    if (err)
        return err;
    *ret_what = "listed certificates";
    err = certs_load(&kv->certs, store, a);
    if (err)
        return err;
    *ret_what = "records";
    err = records_load(&kv->records, store, a);
    if (err)
        return err;
    *ret_what = "configuration of shards";
    err = configs_load(kv->configs, store, a);
    if (err)
        return err;
    *ret_what = "shards";
    err = shards_load(&kv->owned, store, a);
    if (err)
        return err;
    *ret_what = "marks of snapshots";
    err = load_marks(kv);
    if (err)
        return err;
    *ret_what = "prepared transactions";
    err = prepared_load(&kv->prepared, &kv->locks, store, a);
    if (err)
        return err;
    *ret_what = "records of times";
    err = load_times(kv);
    if (err)
        return err;
    *ret_what = "ended sessions";
    err = load_table(kv->store, &kv->arena, TABLE_FENCING, load_fencing, kv->fencing);
    if (err)
        return err;
    *ret_what = "sessions that timed out";
    err = session_events_load(&kv->timed_out, store, a);
    if (!err)
        err = session_events_load(&kv->retained, store, a);
    if (err)
        return err;
    *ret_what = "evicted sessions";
    err = session_events_load(&kv->evicted, store, a);
    if (err)
        return err;
    *ret_what = "write delegations";
    err = kv_delegations_load(&kv->delegations, kv->shards, store, a);
    if (err)
        return err;
    *ret_what = "sessions that listen";
    return listeners_load(kv);
}

static struct kv *kv_alloc(struct store *store, uint32_t gid, uint16_t shards)
{
    struct kv *kv = g_new0(struct kv, 1);

    kv->store = store;
    kv->gid = gid;
    kv->shards = shards;
    sessions_init(&kv->sessions);
    session_events_init(&kv->timed_out, TABLE_TIMED_OUT, SESSIONS_MAX);
    session_events_init(&kv->evicted, TABLE_EVICTED, SESSIONS_MAX);
    session_events_init(&kv->retained, TABLE_RETAINED, RETAINED_MAX);
    nodes_init(&kv->nodes);
    groups_init(&kv->groups);
    met_init(&kv->met);
    revoked_init(&kv->revoked);
    certs_init(&kv->certs);
    records_init(&kv->records);
    kv->configs = g_new(struct configs, 1);
    configs_init(kv->configs, shards);
    shards_init(&kv->owned, shards, gid == 0);
    prepared_init(&kv->prepared, gid, shards);
    locks_init(&kv->locks);
    kv_delegations_init(&kv->delegations);
    kv->fencing = g_array_new(false, false, sizeof(struct kv_fencing));
    kv->listeners = g_array_new(false, false, sizeof(uint64_t));
    round_init(&kv->round, store);
    results_init(&kv->results, &kv->round);
    overlay_init(&kv->overlay);
    overlay_init(&kv->read_overlay);
    kv->watches = g_hash_table_new_full(watch_hash, watch_equal, watch_free, NULL);
    kv->notices = g_array_new(false, false, sizeof(struct notice));
    kv->range = g_array_new(false, false, sizeof(unsigned));
    kv->counters = g_new0(struct counter_state, shards);
    for (unsigned i = 0; i < shards; i++)
        kv->counters[i].value = COUNTER_UNKNOWN;
    kv->marks = g_new0(struct shard_marks, shards);
    cow_init(&kv->cow, &kv->round, kv->marks, &kv->arena);

    return kv;
}

int kv_open(struct store *store, uint32_t gid, uint16_t shards, struct kv **ret, struct errmsg *msg)
{
    ASSERT(shards > 0 && shards <= SHARDS_MAX);
    struct kv *kv = kv_alloc(store, gid, shards);
    const char *what;

    int err = load_records(kv, msg);
    if (!err)
        err = load_conf(kv, msg);
    if (!err)
        err = level_load(kv, msg);
    if (!err) {
        err = load_tables(kv, &what);
        if (store_is_value_damage(err))
            err = -ERR_CORRUPT; /* nothing is repaired in a replica that does not run */
        if (err)
            errmsg_set(msg, err, "group %u: its %s cannot be read: %s", gid, what, err_text(err));
    }
    if (err) {
        kv_close(kv);
        return err;
    }
    *ret = kv;
    return 0;
}

struct kv *kv_open_blank(uint32_t gid, uint16_t shards)
{
    struct kv *kv = kv_alloc(NULL, gid, shards);
    kv_detach(kv);
    return kv;
}

void kv_detach(struct kv *kv)
{
    fetch_source_close(&kv->round.source);
    kv->broken = -ERR_CLOSED;
}

void kv_close(struct kv *kv)
{
    if (!kv)
        return;
    sessions_finish(&kv->sessions);
    session_events_finish(&kv->timed_out);
    session_events_finish(&kv->evicted);
    session_events_finish(&kv->retained);
    nodes_finish(&kv->nodes);
    groups_finish(&kv->groups);
    met_finish(&kv->met);
    revoked_finish(&kv->revoked);
    certs_finish(&kv->certs);
    records_finish(&kv->records);
    g_free(kv->configs);
    shards_finish(&kv->owned);
    prepared_finish(&kv->prepared);
    locks_finish(&kv->locks);
    kv_delegations_finish(&kv->delegations);
    g_array_free(kv->fencing, true);
    g_array_free(kv->listeners, true);
    enc_finish(&kv->conf);
    results_finish(&kv->results);
    overlay_finish(&kv->overlay);
    overlay_finish(&kv->read_overlay);
    g_hash_table_destroy(kv->watches);
    round_finish(&kv->round);
    g_array_free(kv->notices, true);
    g_array_free(kv->range, true);
    g_free(kv->counters);
    cow_finish(&kv->cow);
    for (unsigned i = 0; i < kv->shards; i++)
        shard_marks_finish(&kv->marks[i]);
    g_free(kv->marks);
    arena_finish(&kv->notices_arena);
    arena_finish(&kv->arena);
    enc_finish(&kv->reply);
    enc_finish(&kv->row);
    g_free(kv);
}
