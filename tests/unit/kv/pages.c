/* SPDX-License-Identifier: Apache-2.0 */
/* Bodies after PAGES: what a write or a read of a part does, and what it costs. */
#include "cluster/kv/nowait.h"
#include "cluster/kv/txn.h"
#include "cluster/store/state/files.h"
#include "tests/unit/kv/mv.h"
#include "tests/unit/kv/paged.h"

/* --- a disk with a cache ---------------------------------------------------------------------- */

/* Only bodies, their maps and their pages can be cold. */
static struct {
    struct store_mem_disk *disk;
    struct store_ops tables, real_tables;
    struct store_files real_files;
    GHashTable *cached; /* GBytes: keys of rows, places of pages */
    GHashTable *read;   /* the places of pages that were read */
    bool is_reader;     /* a reader thread is at work */
    unsigned waits;     /* of the owner's thread */
} rig;

static GHashTable *set_create(void)
{
    return g_hash_table_new_full(g_bytes_hash, g_bytes_equal, (GDestroyNotify)g_bytes_unref, NULL);
}

/* False: it is not cached, and the caller does not wait. */
static bool touch(struct bytes what, bool waits)
{
    g_autoptr(GBytes) name = g_bytes_new(what.p, what.n);

    if (g_hash_table_contains(rig.cached, name))
        return true;
    if (waits)
        g_hash_table_add(rig.cached, g_bytes_ref(name));
    rig.waits += waits && !rig.is_reader;
    return waits;
}

static bool touch_row(struct bytes key, bool waits)
{
    return key.n < 3 || key.p[2] != TABLE_BODY || touch(key, waits);
}

static int rig_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                   struct bytes *ret)
{
    (void)touch_row(key, true);
    return rig.real_tables.get(s, view, key, a, ret);
}

static int rig_try_get(struct store *s, struct store_view *view, struct bytes key, struct arena *a,
                       struct bytes *ret)
{
    return touch_row(key, false) ? rig.real_tables.get(s, view, key, a, ret) : STORE_MISS;
}

static int rig_read_at(struct store_file *f, void *p, size_t n, uint64_t offset, enum file_read how)
{
    for (uint64_t at = offset; at < offset + n; at += PAGE_BYTES) {
        const uint64_t place[] = {(uintptr_t)f, at};

        if (!touch(bytes_of(place, sizeof(place)), how != FILE_READ_CACHED))
            return -ERR_BUSY;
        g_hash_table_add(rig.read, g_bytes_new(place, sizeof(place)));
    }
    return rig.real_files.read_at(f, p, n, offset, how);
}

static void make_cold(struct kvt *f)
{
    store_flush_now(f->store);
    g_hash_table_remove_all(rig.cached);
    g_hash_table_remove_all(rig.read);
    rig.waits = 0;
}

static struct bytes block(struct kvt *f)
{
    return noise(&f->arena, 1, BLOCK);
}

/* A was written before PAGES and B after it, each with block(). All is cold. */
static struct kvt *setup(void)
{
    rig.disk = store_mem_disk_create();
    rig.cached = set_create();
    rig.read = set_create();
    struct kvt *f = kvt_on_disk(rig.disk);
    struct store_files *fs = store_mem_disk_files(rig.disk);
    rig.real_files = *fs;
    fs->read_at = rig_read_at;
    rig.tables = rig.real_tables = *f->store->tables->ops;
    rig.tables.get = rig_get;
    rig.tables.try_get = rig_try_get;
    f->store->tables->ops = &rig.tables;
    EXEC(f, WRITE(put_bytes(A, block(f))));
    kvt_pages(f);
    EXEC(f, WRITE(put_bytes(B, block(f))));
    make_cold(f);
    return f;
}

static void teardown(struct kvt *f)
{
    kvt_audit(f->kv, 1);
    pages_check_sound(f->store);
    kvt_destroy(f);
    store_mem_disk_destroy(rig.disk);
    g_hash_table_unref(rig.cached);
    g_hash_table_unref(rig.read);
}

static void on_ready(struct prefetch *p UNUSED)
{
}

/* As a node applies it, with all caches cold. The owner's thread must not wait. */
static void apply_cold(struct kvt *f, struct enc *data)
{
    struct prefetcher prefetcher = {.stores = store_mem_maker_create(rig.disk)};
    struct prefetch p = {&prefetcher, on_ready};
    const struct kv_entry e = {++f->index, 1, f->time += 1000, .data = enc_view(data)};
    int err;

    make_cold(f);
    while ((err = kv_try_apply(f->kv, &p, &e, 1, NULL)) == STORE_MISS) {
        rig.is_reader = true;
        prefetch_start(&p, true);
        prefetcher.stores->poll(prefetcher.stores);
        rig.is_reader = false;
    }
    T_OK(err);
    assert_int_equal(rig.waits, 0);
    prefetch_clear(&p);
    store_maker_destroy(prefetcher.stores);
    enc_finish(data);
}

struct cost {
    uint64_t read, written; /* pages */
};

static struct cost cost_of(struct kvt *f, struct kv_write w)
{
    const uint64_t before = f->store->usage.bytes;
    struct enc e = {0};

    f->seq++;
    enc_u8(&e, KV_CMD_TXN);
    enc_txn(&e, &(struct msg_txn){f->client, f->seq, f->seq, WRITE(w)});
    apply_cold(f, &e);
    return (struct cost){g_hash_table_size(rig.read),
                         (f->store->usage.bytes - before) / PAGE_BYTES};
}

#define COSTS(f, w, pages_read, pages_written)                                                     \
    do {                                                                                           \
        const struct cost cost_ = cost_of((f), (w));                                               \
        assert_int_equal(cost_.read, (pages_read));                                                \
        assert_int_equal(cost_.written, (pages_written));                                          \
    } while (0)

static struct bytes value_of(struct kvt *f, struct bytes key)
{
    return ASK(f, READ(get(key)))->reads[0].value;
}

static struct bytes patched(struct kvt *f, size_t off, const char *text)
{
    struct bytes value = block(f);

    memcpy((uint8_t *)value.p + off, text, strlen(text));
    return value;
}

/* --- the command ------------------------------------------------------------------------------ */

TEST(pages_is_idempotent_and_survives_a_restart)
{
    struct kvt *f = kvt_create();
    assert_int_equal(kvt_command(f, KV_CMD_PAGES, bytes_str("x")), ERR_INVALID);
    assert_false(kv_has_pages(f->kv));
    kvt_pages(f);
    kvt_pages(f);
    kvt_reopen(f);
    assert_true(kv_has_pages(f->kv));
    kvt_destroy(f);
}

TEST(before_pages_no_page_is_written_and_a_body_that_shrinks_becomes_inline)
{
    struct store_mem_disk *disk = store_mem_disk_create();
    struct kvt *f = kvt_on_disk(disk);
    EXEC(f, WRITE(put_bytes(A, block(f))));
    EXEC(f, WRITE(write_at(A, 5, "x")));
    EXEC(f, WRITE(trunc_to(A, 100)));
    assert_int_equal(f->store->usage.bytes, 0);
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 0);
    kvt_destroy(f);
    store_mem_disk_destroy(disk);
}

TEST(a_body_that_is_still_in_the_round_can_be_edited_right_after_pages)
{
    struct kvt *f = kvt_create();
    kvt_hold_rows(f, 4096);
    kvt_bodies(f);
    EXEC(f, WRITE(put_bytes(A, block(f))));
    kvt_pages(f);
    EXEC(f, WRITE(write_at(A, 5, "x")));
    assert_true(bytes_eq(value_of(f, A), patched(f, 5, "x")));
    kvt_destroy(f);
}

/* --- values ----------------------------------------------------------------------------------- */

TEST(a_body_stays_one_however_it_shrinks_and_grows_by_zeros)
{
    struct kvt *f = setup();
    EXEC(f, WRITE(trunc_to(B, 3)));
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 2);
    EXEC(f, WRITE(trunc_to(B, 2), trunc_to(B, BLOCK)));
    struct bytes want = block(f);
    memset((uint8_t *)want.p + 2, 0, BLOCK - 2);
    assert_true(bytes_eq(value_of(f, B), want));
    teardown(f);
}

TEST(a_write_that_leaves_nothing_of_a_body_replaces_it)
{
    struct kvt *f = setup();
    EXEC(f, WRITE(write_bytes(B, 0, noise(&f->arena, 2, BLOCK - 1))));
    assert_int_equal(value_of(f, B).p[BLOCK - 1], block(f).p[BLOCK - 1]);
    assert_int_equal(value_of(f, B).n, BLOCK);
    EXEC(f, WRITE(trunc_to(A, 0), trunc_to(B, 3), write_at(B, 0, "four")));
    assert_string_equal(kvt_get(f, A), "");
    assert_string_equal(kvt_get(f, B), "four");
    assert_int_equal(rows_in(f->store, 1, TABLE_BODY), 0);
    teardown(f);
}

TEST(a_number_in_a_body_sees_the_patches_before_it)
{
    struct kvt *f = setup();
    EXEC(f, WRITE(write_bytes(B, 5000, le64_bytes(f, 40)), number(f, KV_ADD64, B, 5000, 2)));
    assert_int_equal(get_le64(value_of(f, B).p + 5000), 42);
    EXEC(f, WRITE(trunc_to(B, 5000), trunc_to(B, BLOCK), number(f, KV_ADD64, B, 5000, 2)));
    assert_int_equal(get_le64(value_of(f, B).p + 5000), 2);
    teardown(f);
}

TEST(a_patch_changes_neither_a_snapshot_nor_a_clone)
{
    struct kvt *f = setup();
    EXEC(f, WRITE(clone_of(C, KEY("\1", "cz"), B, 0)));
    EXEC(f, WRITE(write_at(B, 1, "b"), write_at(C, 2, "c")));
    kvt_mark(f, 1);
    EXEC(f, WRITE(write_at(B, 1, "new")));
    assert_true(bytes_eq(value_of(f, B), patched(f, 1, "new")));
    assert_true(bytes_eq(value_of(f, C), patched(f, 2, "c")));
    assert_true(bytes_eq(ASK_AT(f, 1, READ(get(B)))->reads[0].value, patched(f, 1, "b")));
    teardown(f);
}

/* Cuts the key and lets it grow again, until that is more than an edit may do. */
static struct msg_txn pumping(struct bytes key, struct arena *a)
{
    const unsigned n = 2 * (TXN_WORK_MAX / VALUE_MAX + 1);
    struct msg_txn t = {.n_writes = n, .writes = arena_array(a, n, sizeof(*t.writes))};

    for (unsigned i = 0; i < n; i++)
        t.writes[i] = trunc_to(key, i % 2 ? VALUE_MAX : 1);
    return t;
}

TEST(what_bodies_grow_by_counts_as_work)
{
    struct kvt *f = setup();
    assert_int_equal(kvt_exec(f, pumping(B, &f->arena))->status, ERR_TOO_BIG);
    assert_true(bytes_eq(value_of(f, B), block(f)));
    teardown(f);
}

TEST(a_vote_holds_although_its_writes_have_become_edits_since)
{
    const struct txid id = {1, 1, 1};
    struct mv m = mv_create();
    assert_int_equal(kvc_status(m.c, 0, KV_CMD_BODIES, &(struct enc){0}), 0);
    DO(&m, 0, WRITE(write_at(E, BLOCK, "x")));
    assert_int_equal(kvc_prepare(m.c, 0, id, mv_named(&m, pumping(E, &m.c->arena)))->status, 0);
    assert_int_equal(kvc_status(m.c, 0, KV_CMD_PAGES, &(struct enc){0}), 0);
    assert_int_equal(kvc_outcome(m.c, 0, id, true, 0), 0);
    assert_int_equal(kvc_get(m.c, E)[BLOCK], 0);
    mv_destroy(&m);
}

/* --- costs, with cold caches ------------------------------------------------------------------ */

TEST(a_write_of_a_whole_page_reads_none_and_writes_one)
{
    struct kvt *f = setup();
    COSTS(f, write_bytes(B, 3 * PAGE_BYTES, noise(&f->arena, 2, PAGE_BYTES)), 0, 1);
    COSTS(f, write_bytes(B, BLOCK, noise(&f->arena, 2, PAGE_BYTES)), 0, 1);
    teardown(f);
}

TEST(a_write_reads_only_the_pages_that_it_covers_in_part)
{
    struct kvt *f = setup();
    COSTS(f, write_at(B, 5000, "within"), 1, 1);
    COSTS(f, write_at(B, PAGE_BYTES, "at the start"), 1, 1);
    COSTS(f, write_bytes(B, 100, noise(&f->arena, 2, 3 * PAGE_BYTES)), 2, 4);
    teardown(f);
}

TEST(a_truncation_rewrites_at_most_the_last_page)
{
    struct kvt *f = setup();
    COSTS(f, trunc_to(B, 8 * PAGE_BYTES), 0, 0);
    COSTS(f, trunc_to(B, 5000), 1, 1);
    teardown(f);
}

TEST(a_body_is_replaced_or_deleted_without_being_read)
{
    struct kvt *f = setup();
    COSTS(f, put_bytes(B, noise(&f->arena, 2, BLOCK)), 0, 16);
    COSTS(f, write_bytes(B, 0, noise(&f->arena, 3, BLOCK)), 0, 16);
    COSTS(f, del_range(A, C, 2), 0, 0);
    teardown(f);
}

TEST(a_body_from_before_pages_is_converted_by_its_first_patch)
{
    struct kvt *f = setup();
    COSTS(f, write_at(A, 5000, "x"), 0, 16);
    COSTS(f, write_at(A, 5001, "y"), 1, 1);
    assert_true(bytes_eq(value_of(f, A), patched(f, 5000, "xy")));
    teardown(f);
}

TEST(a_body_that_a_mark_keeps_is_copied_once_and_only_as_far_as_it_stays)
{
    struct kvt *f = setup();
    kvt_mark(f, 1);
    COSTS(f, write_at(B, 5000, "x"), 16, 16);
    COSTS(f, write_at(B, 5001, "y"), 1, 1);
    kvt_mark(f, 2);
    COSTS(f, trunc_to(B, 2 * PAGE_BYTES), 2, 2);
    teardown(f);
}

TEST(an_inline_value_that_a_mark_keeps_becomes_a_body_without_a_wait)
{
    struct kvt *f = setup();
    EXEC(f, WRITE(put_bytes(C, noise(&f->arena, 2, HISTORY_INLINE_MAX + 1))));
    kvt_mark(f, 1);
    COSTS(f, del(C), 0, 0);
    teardown(f);
}

TEST(a_sweep_frees_bodies_without_reading_them_or_waiting)
{
    struct kvt *f = setup();
    struct enc e = {0};
    kvt_mark(f, 1);
    EXEC(f, WRITE(del(A), del(B)));
    kvt_drop(f, 1);
    enc_u8(&e, KV_CMD_SWEEP);
    enc_sweep(&e, &(struct msg_sweep){1});
    apply_cold(f, &e);
    assert_int_equal(g_hash_table_size(rig.read), 0);
    assert_int_equal(f->store->usage.garbage, BLOCK);
    teardown(f);
}

/* Returns how many pages its OUTCOME has read. */
static unsigned commit_cold(struct kvt *f, struct kv_write w)
{
    CLEANUP(enc_finish) struct enc part = {0}, prepare = {0};
    struct enc outcome = {0};

    f->seq++;
    enc_txn(&part, &(struct msg_txn){f->client, f->seq, f->seq, WRITE(w)});
    enc_u8(&prepare, KV_CMD_PREPARE);
    enc_prepare(&prepare,
                &(struct msg_prepare){.gid = 1, .term = 1, .n = f->seq, .part = enc_view(&part)});
    T_OK(kvt_apply(f, enc_view(&prepare)));
    enc_u8(&outcome, KV_CMD_OUTCOME);
    enc_outcome(&outcome, &(struct msg_outcome){1, 1, f->seq, .commit = 1});
    apply_cold(f, &outcome);
    return g_hash_table_size(rig.read);
}

TEST(an_outcome_fetches_what_its_patches_need_and_no_more)
{
    struct kvt *f = setup();
    assert_int_equal(commit_cold(f, write_at(B, 5000, "x")), 1);
    assert_true(bytes_eq(value_of(f, B), patched(f, 5000, "x")));
    kvt_mark(f, 1);
    assert_int_equal(commit_cold(f, write_at(B, 5000, "y")), 16);
    kvt_mark(f, 2);
    assert_int_equal(commit_cold(f, write_bytes(B, 0, block(f))), 0);
    teardown(f);
}

static void stage_cold(struct kvt *f, uint64_t seq, struct shard_row row)
{
    struct enc e = {0};

    enc_u8(&e, KV_CMD_MOVE_STAGE);
    enc_shard_stage(&e, &(struct msg_shard_stage){.shard = 2,
                                                  .num = 2,
                                                  .peer = 1,
                                                  .seq = seq,
                                                  .next = bytes_str("more"),
                                                  .n_rows = 1,
                                                  .rows = &row});
    apply_cold(f, &e);
}

TEST(a_body_is_staged_in_pieces_without_a_wait_and_without_being_read_again)
{
    static const enum kv_command away[] = {KV_CMD_MOVE_BEGIN, KV_CMD_MOVE_CLOSE, KV_CMD_MOVE_FREEZE,
                                           KV_CMD_MOVE_DELETE};
    const uint8_t name[1 + BODY_NAME] = {TABLE_BODY};
    const struct bytes key = bytes_of(name, sizeof(name));
    CLEANUP(enc_finish) struct enc step = {0};
    struct kvt *f = setup();
    enc_shard_move(&step, &(struct msg_shard_move){.shard = 2, .num = 1, .peer = 1});
    for (size_t i = 0; i < ARRAY_LEN(away); i++)
        assert_int_equal(kvt_command(f, away[i], enc_view(&step)), 0);
    stage_cold(f, 0, (struct shard_row){.key = key, .value = noise(&f->arena, 2, BLOCK + 1)});
    stage_cold(f, 1, (struct shard_row){.at = BLOCK + 1, .key = key, .value = block(f)});
    assert_int_equal(g_hash_table_size(rig.read), 1);
    stage_cold(f, 2, (struct shard_row){.gone = ROW_GONE, .key = key});
    assert_int_equal(kv_shard(f->kv, 2)->staged, 3);
    teardown(f);
}

TEST(a_read_takes_only_its_pages_and_an_empty_one_takes_nothing)
{
    struct kvt *f = setup();
    const struct msg_txn_reply *r = ASK(f, READ(get_part(A, BLOCK, 1), get_part(B, BLOCK, 0)));
    assert_int_equal(r->reads[0].size + r->reads[1].size, 2 * BLOCK);
    assert_int_equal(rig.waits, 0);
    r = ASK(f, READ(get_part(B, 2 * PAGE_BYTES, PAGE_BYTES)));
    assert_memory_equal(r->reads[0].value.p, block(f).p + 2 * PAGE_BYTES, PAGE_BYTES);
    assert_int_equal(g_hash_table_size(rig.read), 1);
    teardown(f);
}

T_MAIN()
