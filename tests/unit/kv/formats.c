/* SPDX-License-Identifier: Apache-2.0 */
/* The images of state formats that tests/data keeps: archives of checkpoints, which are never made
 * again. */
#include "tests/unit/kv/cluster.h"
#include "cluster/kv/layout.h"
#include "tests/unit/kv/marking.h"

#define STATE_V1 "state-v1.tar.gz"
#define STATE_V2 "state-v2.tar.gz"

/* --- images ----------------------------------------------------------------------------------- */

static struct store *open_image(const char *name)
{
    const char *dir = t_unpack(name);
    struct store *s;
    struct errmsg msg;

    T_OK_MSG(store_rocks_open(dir, &s, &msg), &msg);
    return s;
}

static void same_rows(struct store *now, struct store *then)
{
    GByteArray *a = store_dump(now), *b = store_dump(then);

    if (a->len != b->len || memcmp(a->data, b->data, a->len) != 0)
        fail_msg("the state's rows changed: layout.h needs a new format");
    g_byte_array_unref(a);
    g_byte_array_unref(b);
}

/* --- format 1 --------------------------------------------------------------------------------- */

/* What the image holds: every kind of row, and a value that RocksDB keeps in a blob file. */
static void write_v1(struct kvt *f)
{
    uint8_t big[KIB(17)];

    for (size_t i = 0; i < sizeof(big); i++)
        big[i] = (uint8_t)(i * i / 7);
    f->client = kvt_session(f, "fixture");
    EXEC(f, WRITE(put(A, "one"), put(B, "two"), put(E, "three")));
    EXEC(f, READ(get(A)), WRITE(del(B), put_bytes(Z, bytes_of(big, sizeof(big)))));
    uint64_t other = kvt_session(f, "another mount");
    AS(f, other, 9, 9, WRITE(write_at(A, 1, "N")));
}

/* The image was made as group 1's, when one group was as good as another; now a group owns shards
 * because it is group 0, or because they were moved to it. */
static void make_it_group_0(struct store *s)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes key = layout_format_key(&a), was;

    T_OK(s->ops->get(s, NULL, key, &a, &was));
    assert_int_equal(get_le32(was.p), LAYOUT_FORMAT_FIRST);
    put_le32((uint8_t *)was.p + 4, 0);
    struct store_write w = {STORE_PUT, key, was};
    T_OK(s->ops->write(s, &w, 1));
}

static struct store *open_v1(void)
{
    struct store *s = open_image(STATE_V1);

    make_it_group_0(s);
    return s;
}

TEST(the_image_of_format_1_still_opens_and_goes_on)
{
    struct kvt *f = kvt_on(open_v1());
    assert_int_equal(f->index, 5);
    assert_int_equal(kv_sessions(f->kv), 2);
    assert_string_equal(kvt_get(f, A), "oNe");
    assert_null(kvt_get(f, B));
    assert_int_equal(kvt_version(f, A), 3);
    f->client = 1;
    f->seq = 2;
    EXEC(f, WRITE(put(A, "four")));
    assert_int_equal(kvt_version(f, A), 4);
    kvt_destroy(f);
}

TEST(the_values_of_format_1_are_kept_cloned_and_overwritten)
{
    struct kvt *f = kvt_on(open_v1());
    const struct bytes copy = KEY("\17", "y");
    f->client = 1;
    f->seq = 2;
    const struct bytes big = ASK(f, READ(get(Z)))->reads[0].value;
    kvt_mark(f, 1);
    EXEC(f, WRITE(put(A, "four"), write_at(Z, 0, "changed")));
    EXEC(f, WRITE(clone_of(copy, KEY("\17", "yz"), Z, 1)));
    assert_true(bytes_eq(ASK_AT(f, 1, READ(get(A)))->reads[0].value, bytes_str("oNe")));
    assert_true(bytes_eq(ASK_AT(f, 1, READ(get(Z)))->reads[0].value, big));
    kvt_drop(f, 1);
    kvt_sweep(f, 15);
    assert_true(bytes_eq(ASK(f, READ(get(copy)))->reads[0].value, big));
    assert_int_equal(rows_in(f->store, 15, TABLE_BODY), 2);
    kvt_audit(f->kv, 15);
    kvt_destroy(f);
}

TEST(format_1_has_the_rows_it_always_had)
{
    struct kvt *f = kvt_on(ram_store_create());
    struct store *old = open_v1();

    write_v1(f);
    same_rows(f->store, old);
    old->ops->close(old);
    kvt_destroy(f);
}

/* --- format 2 --------------------------------------------------------------------------------- */

/* Group 1 gets the upper half of the shards: this one, with the key Y, is there already, that of Z
 * is about to go. */
#define GIVEN 14
#define GOING 15
#define Y     KEY("\16", "y")

/* Group 1 exists and lives elsewhere than at first. A shard on its way is written to. */
static void move_shards(struct kvc *c, uint64_t client)
{
    struct enc create = {0}, home = {0}, met = {0}, join = {0}, moved = {0};
    struct group_member first[] = {{1}, {2}, {3}}, later[] = {{2}, {3}, {4}};
    struct group_id gids[] = {{0}, {1}};
    struct shard_id given = {GIVEN};

    enc_group_create(&create, &(struct msg_group_create){1, 3, first});
    assert_int_equal(kvc_status(c, 0, KV_CMD_GROUP, &create), 0);
    enc_group_home(&home, &(struct msg_group_home){1, 3, later});
    assert_int_equal(kvc_status(c, 0, KV_CMD_HOME, &home), 0);
    enc_node_met(&met, &(struct msg_node_met){4, 0x1234567890});
    assert_int_equal(kvc_status(c, 0, KV_CMD_MET, &met), 0);
    enc_config_change(&join, &(struct msg_config_change){CONFIG_JOIN, 0, 0, 2, gids});
    assert_int_equal(kvc_status(c, 0, KV_CMD_CONFIG, &join), 0);
    kvc_move(c, 0, 1, GIVEN, 1);
    enc_config_moved(&moved, &(struct msg_config_moved){1, 1, &given});
    assert_int_equal(kvc_status(c, 0, KV_CMD_MOVED, &moved), 0);
    assert_int_equal(kvc_step(c, 0, KV_CMD_MOVE_BEGIN, GOING, 1, 1), 0);
    kvc_txn(c, 0, kvc_named(c, client, 2, (struct msg_txn){WRITE(put(Z, "touched"))}));
}

/* Group 0 has decided one over both groups that group 1 has not heard of; of group 1's it knows one
 * that is prepared, one that was committed, one that was aborted, and that what was before is over.
 */
static void commit_over_groups(struct kvc *c, uint64_t client)
{
    struct txid ours = {0, 1, 3}, theirs = {1, 2, 5};
    struct msg_txn *t = kvc_named(c, client, 3, (struct msg_txn){WRITE(put(A, "1"), put(Y, "2"))});
    struct msg_txn_reply *vote = kvc_prepare(c, 1, ours, kvc_part(c, 1, t));

    assert_int_equal(kvc_decide(c, 0, ours, t, (unsigned[]){1}, &vote, 1)->commit, 1);
    assert_int_equal(kvc_below(c, 0, theirs), 0);
    t = kvc_named(c, client, 4, (struct msg_txn){WRITE(put(B, "committed"))});
    assert_int_equal(kvc_prepare(c, 0, theirs, t)->status, 0);
    assert_int_equal(kvc_outcome(c, 0, theirs, true, 1000000000), 0); /* a time that is to come */
    theirs.n++;
    assert_int_equal(kvc_outcome(c, 0, theirs, false, 0), 0);
    theirs.n++;
    t = kvc_named(c, client, 5, (struct msg_txn){READ(get(C)), WRITE(put(D, "prepared"))});
    assert_int_equal(kvc_prepare(c, 0, theirs, t)->status, 0);
}

/* What the image holds, as group 0: a row in each table that came with format 2. */
static struct kvc *write_v2(void)
{
    struct kvc *c = kvc_create(2);
    uint64_t client = kvc_session(c), gone = kvc_session(c);
    struct enc e = {0}, silent = {0};

    kvc_txn(c, 0, kvc_named(c, client, 1, (struct msg_txn){WRITE(put(Y, "given"), put(Z, "z"))}));
    move_shards(c, client);
    commit_over_groups(c, client);
    enc_session_close(&e, &(struct msg_session_close){gone});
    kvc_entry(c, 0, KV_CMD_SESSION_CLOSE, enc_view(&e));
    enc_finish(&e);
    enc_session_silent(&silent, &(struct msg_session_silent){client, 2});
    assert_int_equal(kvc_status(c, 0, KV_CMD_SESSION_SILENT, &silent), 0);
    T_OK(kv_settle(c->g[0].kv));
    return c;
}

static unsigned rows_of(struct store *s, enum kv_table table)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes lo, hi, key, value;
    unsigned n = 0;

    layout_table_range(&a, table, &lo, &hi);
    struct store_iter *it = s->ops->iter_open(s, NULL, lo, hi);
    while (s->ops->iter_next(it, &key, &value))
        n++;
    T_OK(s->ops->iter_close(it));
    return n;
}

TEST(the_image_of_format_2_still_opens_and_goes_on)
{
    CLEANUP(enc_finish) struct enc e = {0};
    unsigned n;
    uint64_t newest;

    struct kvt *f = kvt_on(open_image(STATE_V2));
    for (enum kv_table table = TABLE_CONFIG; table <= TABLE_SILENT; table++)
        assert_int_not_equal(rows_of(f->store, table), 0);
    assert_int_equal(kv_config(f->kv)->num, 1);
    assert_int_equal(kv_config_pending(f->kv), KVT_SHARDS / 2 - 1);
    assert_int_equal(kv_shard(f->kv, GIVEN)->state, SHARD_FOREIGN);
    assert_int_equal(kv_shard(f->kv, GOING)->state, SHARD_MOVING);
    assert_int_equal(kv_group(f->kv, 1)->home[2], 4);
    assert_int_equal(kv_met(f->kv, 4)->incarnation, 0x1234567890);
    assert_int_equal(kv_fencing(f->kv, &newest), 1);
    assert_int_equal(kv_session_silences(f->kv, 1), 2);
    kv_decisions(f->kv, &n);
    assert_int_equal(n, 1);
    assert_int_equal(kv_prepared(f->kv), 1);
    assert_string_equal(kvt_get(f, B), "committed");
    kvt_bodies(f); /* between a PREPARE of the old program and its outcome */
    enc_outcome(&e, &(struct msg_outcome){1, 2, 7, .commit = 1, .time = 2000000000});
    assert_int_equal(kvt_command(f, KV_CMD_OUTCOME, enc_view(&e)), 0);
    assert_string_equal(kvt_get(f, D), "prepared");
    kvt_audit(f->kv, 1);
    kvt_destroy(f);
}

TEST(format_2_has_the_rows_it_always_had)
{
    struct kvc *c = write_v2();
    struct store *old = open_image(STATE_V2);

    same_rows(c->g[0].store, old);
    old->ops->close(old);
    kvc_destroy(c);
}

/* --- newer ones ------------------------------------------------------------------------------- */

TEST(a_store_of_a_newer_format_is_refused_with_file_and_versions)
{
    const char *dir = t_tmpdir();
    struct store *s;
    struct errmsg msg;

    t_write_file(t_path(dir, "FORMAT"), "raftfs store 7\n", 15);
    T_ERR(ERR_FORMAT, store_rocks_open(dir, &s, &msg));
    T_CONTAINS(msg.text, t_path(dir, "FORMAT"));
    T_CONTAINS(msg.text, "store format 7, this version of raftfs knows 2");
}

T_MAIN(T(the_image_of_format_1_still_opens_and_goes_on), T(format_1_has_the_rows_it_always_had),
       T(the_values_of_format_1_are_kept_cloned_and_overwritten),
       T(the_image_of_format_2_still_opens_and_goes_on), T(format_2_has_the_rows_it_always_had),
       T(a_store_of_a_newer_format_is_refused_with_file_and_versions))
