/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Random runs: against the model; the same entries on two stores, on one that crashes, on one fed
 * in other portions; bytes that mean nothing.
 */
#include "tests/unit/kv/claim.h"
#include "tests/unit/kv/marking.h"
#include "tests/unit/kv/model.h"
#include "cluster/kv/layout.h"
#include "tests/lib/store_mem.h"

#define MODEL_RUNS   20
#define LARGE_RUNS   4
#define MODEL_STEPS  400
#define SCRIPT_STEPS 800
#define FUZZ_STEPS   20000

/* A client as it should be: numbers its requests, repeats some, releases what it has heard of. */
struct client {
    uint64_t id, next, acked_below;
    enum model_writes writes;
    struct msg_txn window[MODEL_WINDOW]; /* drawn; sent once or more */
    bool heard[MODEL_WINDOW];
    struct msg_txn released; /* the last one; a duplicate of it may still be on the wire */
};

static void client_draw(struct client *c, struct rng *rng, struct arena *a, unsigned i)
{
    model_draw(rng, a, c->writes, &c->window[i]);
    c->window[i].client = c->id;
    c->window[i].seq = c->next++;
    c->heard[i] = false;
}

static struct buf *client_release(const struct client *c, struct rng *rng)
{
    const struct msg_session_release m = {c->id, c->acked_below,
                                          (uint16_t)rng_below(rng, MODEL_SHARDS)};
    CLEANUP(enc_finish) struct enc e = {0};

    enc_session_release(&e, &m);
    return kv_command(KV_CMD_SESSION_RELEASE, enc_view(&e));
}

static void client_init(struct client *c, uint64_t id, enum model_writes writes, struct rng *rng,
                        struct arena *a)
{
    *c = (struct client){.id = id, .next = 1, .acked_below = 1, .writes = writes};
    for (unsigned i = 0; i < MODEL_WINDOW; i++)
        client_draw(c, rng, a, i);
}

/* The next request to send: new or repeated, at times one that was released. */
static struct msg_txn client_pick(struct client *c, struct rng *rng, struct arena *a)
{
    unsigned i = (unsigned)rng_below(rng, MODEL_WINDOW);

    if (c->released.client && rng_below(rng, 20) == 0)
        return c->released;
    if (c->heard[i] && rng_below(rng, 4) != 0) {
        c->released = c->window[i];
        client_draw(c, rng, a, i);
        c->acked_below = c->next;
        for (unsigned k = 0; k < MODEL_WINDOW; k++)
            c->acked_below = MIN(c->acked_below, c->window[k].seq);
    }
    c->heard[i] = true;
    struct msg_txn t = c->window[i];
    t.acked_below = MIN(c->acked_below, t.seq);
    return t;
}

static bool same_reply(struct bytes got, struct bytes want)
{
    if (bytes_eq(got, want))
        return true;
    struct arena a = {0};
    struct msg_txn_reply r;
    GString *s = g_string_new("got  ");
    if (dec_txn_reply(got, &a, &r) == 0)
        print_txn_reply(s, &r);
    g_string_append(s, "\nwant ");
    if (dec_txn_reply(want, &a, &r) == 0)
        print_txn_reply(s, &r);
    print_error("%s\n", s->str);
    g_string_free(s, true);
    arena_finish(&a);
    return false;
}

/* None, a few, or more than there are. */
static unsigned rows_drawn(struct rng *rng)
{
    static const unsigned of[] = {1, 2, 8, 40, 4096};

    return of[rng_below(rng, ARRAY_LEN(of))];
}

static void check_all_keys(struct kvt *f, const struct model *m)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_txn_reply reply;
    struct msg_txn all;

    model_all_keys(&a, &all);
    T_OK(kv_read(f->kv, &all, &a, &reply));
    assert_true(model_agrees(m, &reply));
}

/* Closes the store. */
static void model_run(struct rng *rng, struct store *store, enum model_writes writes)
{
    const uint64_t bodies_at = rng_below(rng, MODEL_STEPS / 4);
    const uint64_t pages_at = rng_below(rng, MODEL_STEPS / 2);
    struct kvt *f = kvt_on(store);
    struct client clients[MODEL_CLIENTS];
    struct model m;

    kvt_hold_rows(f, rows_drawn(rng));
    model_init(&m);
    for (unsigned i = 0; i < MODEL_CLIENTS; i++)
        client_init(&clients[i], kvt_session(f, "c"), writes, rng, &f->arena);
    for (unsigned step = 0; step < MODEL_STEPS; step++) {
        struct client *c = &clients[rng_below(rng, MODEL_CLIENTS)];
        struct msg_txn t = client_pick(c, rng, &f->arena);
        if (step == bodies_at)
            kvt_bodies(f);
        if (step == pages_at)
            kvt_pages(f);
        kvt_txn(f, &t);
        struct bytes want = model_txn(&m, &t, f->time, &f->arena);
        assert_true(same_reply(f->reply_body, want));
        check_all_keys(f, &m);
        if (rng_below(rng, 50) == 0)
            kvt_reopen(f);
        if (rng_below(rng, 10) == 0) {
            CLEANUP(buf_unref) struct buf *release = client_release(c, rng);
            T_OK(kvt_apply(f, buf_bytes(release)));
            model_release(&m, c->id, c->acked_below);
        }
    }
    for (unsigned shard = 0; shard < MODEL_SHARDS; shard++)
        kvt_audit(f->kv, shard);
    if (store->pages)
        pages_check_sound(store);
    model_finish(&m);
    kvt_destroy(f);
}

TEST(random_transactions_do_what_the_model_does)
{
    struct rng rng = t_rng();
    for (unsigned i = 0; i < MODEL_RUNS; i++) {
        struct store *store = ram_store_create();
        ram_store_forget(store);
        model_run(&rng, store, MODEL_SMALL);
    }
}

TEST(values_of_several_pages_do_what_the_model_does)
{
    struct rng rng = t_rng();
    for (unsigned i = 0; i < LARGE_RUNS; i++) {
        struct store_mem_disk *disk = store_mem_disk_create();
        struct store *store;
        T_OK(store_mem_open(disk, "group", &store));
        model_run(&rng, store, MODEL_LARGE);
        store_mem_disk_destroy(disk);
    }
}

/* --- determinism ------------------------------------------------------------------------------ */

/* A log of entries with sessions that come and go. */
struct script {
    GPtrArray *data; /* struct buf; entry i + 1 */
    struct arena arena;
    uint64_t holders[3]; /* sessions that use write delegations */
};

static void script_add(struct script *s, unsigned cmd, struct enc *e)
{
    g_ptr_array_add(s->data, kv_command((enum kv_command)cmd, enc_view(e)));
    enc_finish(e);
}

static uint64_t script_open(struct script *s)
{
    struct enc e = {0};
    struct msg_session_open m = {.name = bytes_str("mount")};

    enc_session_open(&e, &m);
    script_add(s, KV_CMD_SESSION_OPEN, &e);
    return s->data->len; /* its index */
}

/* Not a command: how this file marks an entry that is a configuration. */
#define SCRIPT_CONF 0xc0

static void script_membership(struct script *s, struct rng *rng)
{
    struct enc e = {0};
    struct msg_node_record m = {
        .node = (uint32_t)rng_between(rng, 1, 9),
        .state = (uint8_t)rng_between(rng, 1, 3),
    };

    if (rng_below(rng, 2)) {
        enc_u64(&e, rng_next(rng));
        script_add(s, SCRIPT_CONF, &e);
        return;
    }
    if (m.state != NODE_REMOVED)
        m.address = bytes_str(rng_below(rng, 2) ? "host:1" : "host:2");
    enc_node_record(&e, &m);
    script_add(s, m.state == NODE_DRAINED || rng_below(rng, 2) ? KV_CMD_MEMBER : KV_CMD_NODE, &e);
}

/* Many are refused; so be it. */
static void script_config(struct script *s, struct rng *rng)
{
    struct enc e = {0};
    struct group_id gid = {(uint32_t)rng_between(rng, 1, 5)};
    struct shard_id moved[KVT_SHARDS];
    struct msg_config_change m = {
        .op = (uint8_t)rng_between(rng, CONFIG_JOIN, CONFIG_REBALANCE),
        .num = rng_below(rng, 4),
        .shard = (uint16_t)rng_below(rng, KVT_SHARDS),
        .n_gids = 1,
        .gids = &gid,
    };
    struct msg_config_moved done = {
        .num = rng_below(rng, 4), .n_shards = KVT_SHARDS, .shards = moved};

    if (rng_below(rng, 2)) {
        enc_config_change(&e, &m);
        script_add(s, KV_CMD_CONFIG, &e);
        return;
    }
    for (unsigned i = 0; i < KVT_SHARDS; i++)
        moved[i].shard = (uint16_t)i;
    enc_config_moved(&e, &done);
    script_add(s, KV_CMD_MOVED, &e);
}

static struct kv_write delegation_write_drawn(struct arena *a, struct rng *rng, unsigned shard,
                                              uint64_t epoch)
{
    uint64_t id = rng_below(rng, 8), first = 10 * rng_between(rng, 1, 4);

    switch (rng_below(rng, 6)) {
    case 0:
        return clean(a, shard, epoch);
    case 1:
        return give_back(a, shard, epoch);
    case 2:
        return put(unit_key(a, shard, 'I', id), "x");
    case 3:
        return take(a, shard, CLAIM(.first = first, .end = first + 10));
    }
    return take(a, shard, CLAIM(IDS(id)));
}

/* Epochs are guessed. They are small, for these shards get no other writes. */
static void script_delegation(struct script *s, struct rng *rng)
{
    uint64_t client = s->holders[rng_below(rng, ARRAY_LEN(s->holders))], seq = s->data->len;
    uint64_t epoch = rng_between(rng, 1, 3);
    uint16_t shard = (uint16_t)rng_between(rng, MODEL_SHARDS, KVT_SHARDS - 1);
    struct enc e = {0};

    if (rng_below(rng, 6) == 0) {
        enc_listener(&e, &(struct msg_listener){client, rng_below(rng, 4) == 0});
        script_add(s, KV_CMD_LISTENER, &e);
    } else if (rng_below(rng, 6) == 0) {
        enc_delegation_revoke(&e, &(struct msg_delegation_revoke){client, shard, epoch, REVOKE_CLEAN});
        script_add(s, KV_CMD_DELEGATION_REVOKE, &e);
    } else {
        enc_txn(&e, &(struct msg_txn){client, seq, seq,
                                      WRITE(delegation_write_drawn(&s->arena, rng, shard, epoch))});
        script_add(s, KV_CMD_TXN, &e);
    }
}

static void script_step(struct script *s, struct rng *rng, struct client *c)
{
    struct enc e = {0};

    if (rng_below(rng, 4) == 0) {
        script_delegation(s, rng);
        return;
    }
    if (rng_below(rng, 30) == 0) {
        script_membership(s, rng);
        return;
    }
    if (rng_below(rng, 40) == 0) {
        script_config(s, rng);
        return;
    }
    if (rng_below(rng, 60) == 0) {
        struct msg_session_close m = {.client = c->id};
        enc_session_close(&e, &m);
        script_add(s, rng_below(rng, 2) ? KV_CMD_SESSION_CLOSE : KV_CMD_SESSION_TIME_OUT, &e);
        if (rng_below(rng, 2))
            client_init(c, script_open(s), c->writes, rng, &s->arena);
        return;
    }
    if (rng_below(rng, 60) == 0) {
        const struct msg_session_silent m = {c->id, (uint8_t)rng_below(rng, SESSION_SILENCES)};
        enc_session_silent(&e, &m);
        script_add(s, KV_CMD_SESSION_SILENT, &e);
        return;
    }
    if (rng_below(rng, 40) == 0) {
        script_add(s, KV_CMD_CHECK, &e);
        return;
    }
    if (rng_below(rng, 40) == 0) {
        script_add(s, rng_below(rng, 4) ? KV_CMD_BODIES : KV_CMD_PAGES, &e);
        return;
    }
    if (rng_below(rng, 20) == 0) {
        g_ptr_array_add(s->data, client_release(c, rng));
        return;
    }
    struct msg_txn t = client_pick(c, rng, &s->arena);
    enc_txn(&e, &t);
    script_add(s, KV_CMD_TXN, &e);
}

static void script_init(struct script *s, struct rng *rng)
{
    struct client clients[MODEL_CLIENTS];

    *s = (struct script){.data = g_ptr_array_new_with_free_func((GDestroyNotify)buf_unref)};
    for (unsigned i = 0; i < MODEL_CLIENTS; i++)
        client_init(&clients[i], script_open(s), i ? MODEL_SMALL : MODEL_LARGE, rng, &s->arena);
    for (size_t i = 0; i < ARRAY_LEN(s->holders); i++)
        s->holders[i] = script_open(s);
    while (s->data->len < SCRIPT_STEPS)
        script_step(s, rng, &clients[rng_below(rng, MODEL_CLIENTS)]);
}

static void script_finish(struct script *s)
{
    g_ptr_array_free(s->data, true);
    arena_finish(&s->arena);
}

static void script_reply(void *ctx, uint64_t index, unsigned msg_type, struct bytes body, bool kept)
{
    uint8_t head[9] = {(uint8_t)msg_type};

    put_le64(head + 1, index);
    g_byte_array_append(ctx, head, sizeof(head));
    g_byte_array_append(ctx, body.p, (guint)body.n);
}

/* Opens the store and applies what it has not yet, up to entry `last`, `portion` at a time, holding
 * `rows`. Appends the answers to `replies` unless that is NULL. */
static void script_play(struct script *s, struct store *store, size_t last, size_t portion,
                        unsigned rows, GByteArray *replies)
{
    struct kv_sink sink = {.reply = script_reply, .ctx = replies};
    struct kv_entry *e = g_new0(struct kv_entry, portion);
    uint64_t index, term, time;
    struct kv *kv;

    T_OK(kv_open(store, 0, KVT_SHARDS, &kv, NULL));
    kv_hold_rows(kv, rows);
    kv_applied(kv, &index, &term, &time);
    assert_true(index <= last);
    while (index < last) {
        size_t n = MIN(portion, last - index);
        for (size_t i = 0; i < n; i++) {
            struct bytes data = buf_bytes(g_ptr_array_index(s->data, (unsigned)index));
            index++;
            e[i] = (struct kv_entry){
                .index = index,
                .term = 1 + index / 100,
                .time_ns = index * 1000,
                .data = data,
                .conf = data.p[0] == SCRIPT_CONF,
            };
        }
        T_OK(kv_apply(kv, e, n, replies ? &sink : NULL));
    }
    T_OK(kv_settle(kv));
    kv_close(kv);
    g_free(e);
}

/* Gives both up. */
static bool same_bytes(GByteArray *x, GByteArray *y)
{
    bool same = x->len == y->len && memcmp(x->data, y->data, x->len) == 0;

    g_byte_array_unref(x);
    g_byte_array_unref(y);
    return same;
}

static bool same_content(struct store *a, struct store *b)
{
    return same_bytes(store_dump(a), store_dump(b));
}

TEST(the_same_entries_make_the_same_bytes_and_answers_however_they_are_portioned)
{
    struct rng rng = t_rng();
    struct script s;
    script_init(&s, &rng);
    struct store *one = ram_store_create(), *other = ram_store_create();
    GByteArray *replies = g_byte_array_new(), *others = g_byte_array_new();
    script_play(&s, one, SCRIPT_STEPS, 1, 1, replies);
    for (size_t at = 0; at < SCRIPT_STEPS;) { /* with fresh caches again and again */
        at += rng_between(&rng, 1, 50);
        at = MIN(at, SCRIPT_STEPS);
        script_play(&s, other, at, rng_between(&rng, 1, 20), rows_drawn(&rng), others);
    }
    assert_true(same_content(one, other));
    assert_true(same_bytes(replies, others));
    one->ops->close(one);
    other->ops->close(other);
    script_finish(&s);
}

TEST(a_replica_that_crashed_anywhere_replays_to_the_same_bytes)
{
    struct rng rng = t_rng();
    struct script s;
    script_init(&s, &rng);
    struct store *whole = ram_store_create();
    script_play(&s, whole, SCRIPT_STEPS, 3, 20, NULL);
    for (unsigned i = 0; i < 25; i++) {
        struct store *left = ram_store_prefix(whole, rng_below(&rng, ram_store_batches(whole) + 1));
        script_play(&s, left, SCRIPT_STEPS, 7, rows_drawn(&rng), NULL);
        assert_true(same_content(whole, left));
        left->ops->close(left);
    }
    whole->ops->close(whole);
    script_finish(&s);
}

static void flushed(void *arg, int err)
{
    *(int *)arg = err;
}

/* The store's own crash model: flushes at times, and a crash that keeps some batches since. */
TEST(a_store_that_crashes_again_and_again_ends_with_the_same_bytes)
{
    struct rng rng = t_rng();
    struct script s;
    script_init(&s, &rng);
    struct store *whole = ram_store_create(), *store;
    script_play(&s, whole, SCRIPT_STEPS, 7, 1, NULL);
    struct store_mem_disk *disk = store_mem_disk_create();
    T_OK(store_mem_open(disk, "group", &store));
    for (size_t at = 0; at < SCRIPT_STEPS;) {
        at += rng_between(&rng, 1, 40);
        at = MIN(at, SCRIPT_STEPS);
        script_play(&s, store, at, rng_between(&rng, 1, 20), rows_drawn(&rng), NULL);
        if (rng_below(&rng, 3) == 0) {
            int err = -1;
            store->ops->flush(store, flushed, &err);
            assert_int_equal(err, 0);
        }
        if (rng_below(&rng, 2) && at < SCRIPT_STEPS) {
            store_mem_crash(store, rng_below(&rng, 10));
            T_OK(store_mem_open(disk, "group", &store));
        }
    }
    assert_true(same_content(whole, store));
    pages_check_sound(store);
    store->ops->close(store);
    store_mem_disk_destroy(disk);
    whole->ops->close(whole);
    script_finish(&s);
}

/* --- fuzz ------------------------------------------------------------------------------------- */

static unsigned reply_status(struct kvt *f)
{
    struct msg_session_reply session;
    struct msg_txn_reply txn;
    struct msg_status status;

    struct msg_decided decided;

    assert_int_equal(f->n_replies, 1);
    if (f->reply_type == MSG_decided) {
        T_OK(dec_decided(f->reply_body, &f->arena, &decided));
        f->reply_body = decided.reply;
        f->reply_type = MSG_txn_reply;
    }
    if (f->reply_type == MSG_status) {
        T_OK(dec_status(f->reply_body, &f->arena, &status));
        return status.status;
    }
    if (f->reply_type == MSG_session_reply) {
        T_OK(dec_session_reply(f->reply_body, &f->arena, &session));
        return session.status;
    }
    assert_int_equal(f->reply_type, MSG_txn_reply);
    T_OK(dec_txn_reply(f->reply_body, &f->arena, &txn));
    return txn.status;
}

/* The messages that consist of so few numbers that random bytes are one now and then. */
static const uint16_t message_of[] = {
    [KV_CMD_SESSION_OPEN] = MSG_session_open,
    [KV_CMD_SESSION_CLOSE] = MSG_session_close,
    [KV_CMD_SESSION_RELEASE] = MSG_session_release,
    [KV_CMD_SESSION_SILENT] = MSG_session_silent,
    [KV_CMD_SESSIONS_FENCED] = MSG_sessions_fenced,
    [KV_CMD_OUTCOME] = MSG_outcome,
    [KV_CMD_FORGET] = MSG_forget,
    [KV_CMD_MOVE_BEGIN ... KV_CMD_MOVE_DELETE] = MSG_shard_move,
    [KV_CMD_MOVE_INSTALL] = MSG_shard_install,
    [KV_CMD_MOVE_KEEP] = MSG_shard_move,
    [KV_CMD_MOVE_DROP] = MSG_shard_move,
    [KV_CMD_MET] = MSG_node_met,
    [KV_CMD_LEVEL] = MSG_level,
    [KV_CMD_CLOCK] = MSG_clock_ahead,
    [KV_CMD_LISTENER] = MSG_listener,
    [KV_CMD_MOMENT] = MSG_moment_entry,
    [KV_CMD_SNAPSHOT] = MSG_snapshot_change,
    [KV_CMD_MARK] = MSG_mark_set,
    [KV_CMD_MARK_DROP] = MSG_mark_drop,
    [KV_CMD_SWEEP] = MSG_sweep,
    [KV_CMD_DELEGATION_REVOKE] = MSG_delegation_revoke,
    [KV_CMD_SESSION_TIME_OUT] = MSG_session_close,
    [KV_CMD_LOSS_REPORT] = MSG_loss_report,
    [KV_CMD_CERTS] = MSG_cert_register,
    [KV_CMD_EVICTION] = MSG_eviction,
};

static bool is_well_formed(struct bytes entry)
{
    unsigned command = entry.p[0];
    g_autoptr(GString) printed = g_string_new(NULL);

    if (command == KV_CMD_CHECK || command == KV_CMD_BODIES || command == KV_CMD_PAGES)
        return entry.n == 1;
    if (command == KV_CMD_SCRUB || command == KV_CMD_SCRUB_REPAIR)
        return true; /* the node decodes these */
    return command < ARRAY_LEN(message_of) && message_of[command] &&
           msg_print(printed, message_of[command], bytes_of(entry.p + 1, entry.n - 1));
}

TEST(random_bytes_are_answered_as_invalid)
{
    struct rng rng = t_rng();
    struct kvt *f = kvt_create();
    uint8_t junk[200];

    ram_store_forget(f->store);
    for (unsigned i = 0; i < FUZZ_STEPS; i++) {
        size_t n = rng_between(&rng, 1, sizeof(junk));
        for (size_t k = 0; k < n; k++) {
            uint64_t bits = rng_next(&rng);
            junk[k] = (uint8_t)(bits >> rng_below(&rng, 64)); /* small numbers more often */
        }
        if (is_well_formed(bytes_of(junk, n)))
            continue;
        T_OK(kvt_apply(f, bytes_of(junk, n)));
        unsigned status = reply_status(f);
        if (status != ERR_INVALID)
            fail_msg("command %u of %zu bytes is answered %u", junk[0], n, status);
        arena_reset(&f->arena);
    }
    assert_int_equal(kv_sessions(f->kv), 1);
    kvt_destroy(f);
}

/* Encoded transactions with a few bytes changed reach deeper than noise. */
TEST(damaged_transactions_are_answered)
{
    struct rng rng = t_rng();
    struct kvt *f = kvt_create();
    struct enc e = {0};

    ram_store_forget(f->store);
    for (unsigned i = 0; i < FUZZ_STEPS; i++) {
        struct msg_txn t;
        model_draw(&rng, &f->arena, rng_below(&rng, 8) ? MODEL_SMALL : MODEL_READS_ONLY, &t);
        t.client = f->client;
        t.seq = t.acked_below = i;
        enc_reset(&e);
        enc_u8(&e, KV_CMD_TXN);
        enc_txn(&e, &t);
        for (uint64_t k = rng_below(&rng, 4); k > 0; k--)
            e.p[rng_below(&rng, e.n)] = (uint8_t)(rng_next(&rng) >> rng_below(&rng, 64));
        size_t cut = rng_below(&rng, 8) == 0 ? rng_below(&rng, e.n) : 0;
        T_OK(kvt_apply(f, bytes_of(e.p, e.n - cut)));
        reply_status(f);
        arena_reset(&f->arena);
    }
    enc_finish(&e);
    kvt_destroy(f);
}

T_MAIN(T(random_transactions_do_what_the_model_does),
       T(values_of_several_pages_do_what_the_model_does),
       T(the_same_entries_make_the_same_bytes_and_answers_however_they_are_portioned),
       T(a_replica_that_crashed_anywhere_replays_to_the_same_bytes),
       T(a_store_that_crashes_again_and_again_ends_with_the_same_bytes),
       T(random_bytes_are_answered_as_invalid), T(damaged_transactions_are_answered))
