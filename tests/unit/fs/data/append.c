/* SPDX-License-Identifier: Apache-2.0 */
/* O_APPEND: small appends are gathered while no other mount changes the file. */
#include "tests/unit/fs/fake_promise.h"
#include "tests/unit/fs/volume_t.h"

/* A log that the first mount has begun: from here on it gathers. Nothing else is written before the
 * test says so. */
static struct pair log_begun(void)
{
    mounts_flush_after_ns = UINT64_C(3600000000000);
    struct pair w = pair_with_file(O_RDWR | O_APPEND);
    mounts_flush_after_ns = 0;
    put(w.f, "begun ", 0);
    return w;
}

static void append_there(struct pair *w, const char *text)
{
    struct volume_file *f = open_file(w->b.v, w->ino, O_WRONLY | O_APPEND);
    put(f, text, 0);
    volume_file_close(f);
}

TEST(a_thousand_small_appends_are_one_write)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = log_begun();
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    for (unsigned i = 0; i < 1000; i++)
        put(w.f, "line", 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(attr_of(w.b.v, w.ino).size, 4006);
    pair_end(&w);
}

TEST(they_arrive_elsewhere_soon)
{
    struct pair w = pair_with_file(O_WRONLY | O_APPEND);
    put(w.f, "one ", 0);
    put(w.f, "two", 0);
    T_EVENTUALLY(attr_of(w.b.v, w.ino).size == 7);
    pair_end(&w);
}

TEST(they_are_seen_here_at_once)
{
    struct pair w = log_begun();
    put(w.f, "on", 0);
    assert_int_equal(attr_of(w.a.v, w.ino).size, 8);
    assert_string_equal(text_of(w.a.v, w.ino), "begun on");
    pair_end(&w);
}

/* --- order ------------------------------------------------------------------------------------ */

static bool has_gathered(struct pair *w)
{
    return inode_has_buffers(w->a.v, w->ino);
}

/* With write-back, the first appends go to the log. Returns the size without what is gathered. */
static uint64_t gather(struct pair *w)
{
    T_EVENTUALLY((put(w->f, ".", 0), has_gathered(w)));
    return w->f->vn->last.size;
}

static void expect_end(struct pair *w, const char *text)
{
    char got[64] = {0};
    T_OK(volume_fsync(w->f));
    const uint64_t size = attr_of(w->a.v, w->ino).size;
    assert_int_equal(volume_read(w->f, got, strlen(text), size - strlen(text)), strlen(text));
    assert_string_equal(got, text);
}

static void expect_order(struct pair *w)
{
    put(w->f, "first ", 0);
    append_there(w, "second");
    expect_end(w, "first second");
}

TEST(what_was_gathered_comes_before_a_later_append_of_another_mount)
{
    struct pair w = log_begun();
    gather(&w);
    expect_order(&w);
    pair_end(&w);
}

TEST(so_it_does_if_the_other_mount_has_the_file_open_already)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY | O_APPEND);
    gather(&w);
    put(w.f, "first ", 0);
    put(f, "second", 0);
    volume_file_close(f);
    expect_end(&w, "first second");
    pair_end(&w);
}

TEST(what_was_gathered_goes_when_another_mount_empties_the_file)
{
    struct pair w = log_begun();
    gather(&w);
    resize(w.b.v, w.ino, 0);
    put(w.f, "new", 0);
    assert_string_equal(text_of(w.a.v, w.ino), "new");
    pair_end(&w);
}

TEST(appends_are_gathered_and_keep_their_order_although_the_cache_evicts_the_inode)
{
    struct pair w = log_begun();
    gather(&w);
    const unsigned requests = fake_reads(w.a.client) + fake_writes(w.a.client);
    cache_shrink(w.a.cache, 0);
    put(w.f, "more ", 0);
    assert_int_equal(fake_reads(w.a.client) + fake_writes(w.a.client), requests);
    expect_order(&w);
    pair_end(&w);
}

TEST(a_mount_that_is_promised_nothing_gathers_nothing_and_asks_for_nothing)
{
    SKIP_WITH_WRITEBACK("it needs promises");
    const enum promises before = mounts_promises;
    mounts_promises = PROMISE_NONE;
    struct pair w = log_begun();
    mounts_promises = before;
    const unsigned reads = fake_reads(w.a.client);
    put(w.f, "stored ", 0);
    assert_false(has_gathered(&w));
    assert_int_equal(fake_reads(w.a.client), reads);
    expect_order(&w);
    pair_end(&w);
}

TEST(a_log_whose_end_lies_in_another_group_costs_one_read_for_its_promise)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    const enum promises before = mounts_promises;
    mounts_promises = PROMISE_READS; /* as for a transaction over two groups */
    struct pair w = log_begun();
    mounts_promises = before;
    const unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    for (unsigned i = 0; i < 3; i++) {
        gather(&w);
        T_OK(volume_flush(w.f));
    }
    assert_in_range(fake_reads(w.a.client), reads, reads + 1);
    assert_int_equal(fake_writes(w.a.client), writes + 3);
    expect_order(&w);
    pair_end(&w);
}

TEST(appends_after_a_long_pause_wait_for_the_lease_and_send_nothing)
{
    struct pair w = log_begun();
    gather(&w);
    T_OK(volume_fsync(w.f));
    const unsigned requests = fake_reads(w.a.client) + fake_writes(w.a.client);
    fake_set_lease(w.a.client, FAKE_LEASE_IDLE);
    put(w.f, "on ", 0);
    assert_true(has_gathered(&w));
    assert_int_equal(fake_reads(w.a.client) + fake_writes(w.a.client), requests);
    expect_order(&w);
    pair_end(&w);
}

TEST(nothing_is_gathered_without_a_lease)
{
    struct pair w = log_begun();
    gather(&w);
    T_OK(volume_fsync(w.f));
    fake_set_lease(w.a.client, FAKE_LEASE_LOST);
    put(w.f, "stored ", 0);
    assert_false(has_gathered(&w));
    expect_order(&w);
    pair_end(&w);
}

TEST(appends_join_those_that_an_outage_has_caught)
{
    struct pair w = log_begun();
    const uint64_t size = gather(&w);
    fake_set_lease(w.a.client, FAKE_LEASE_LOST);
    put(w.f, "on ", 0);
    assert_true(has_gathered(&w));
    assert_int_equal(w.f->vn->last.size, size);
    fake_set_lease(w.a.client, FAKE_LEASE_HELD);
    expect_order(&w);
    pair_end(&w);
}

static void append_here(void *pair)
{
    put(((struct pair *)pair)->f, "meanwhile ", 0);
}

TEST(they_join_no_more_once_a_flush_has_got_through)
{
    SKIP_WITH_WRITEBACK("it appends during a request");
    struct pair w = log_begun();
    gather(&w);
    fake_set_lease(w.a.client, FAKE_LEASE_LOST);
    fake_before_write(w.a.client, 1, append_here, &w);
    T_OK(volume_flush(w.f));
    assert_true(has_gathered(&w));
    put(w.f, "stored", 0);
    assert_false(has_gathered(&w));
    expect_end(&w, "meanwhile stored");
    pair_end(&w);
}

TEST(a_long_log_gathers_again_as_soon_as_an_outage_is_over)
{
    SKIP_WITH_WRITEBACK("the first appends go to the log");
    const enum promises before = mounts_promises;
    mounts_promises = PROMISE_READS;
    struct pair w = log_begun();
    mounts_promises = before;
    fake_set_lease(w.a.client, FAKE_LEASE_LOST);
    put(w.f, "stored ", 0);
    fake_elect(w.k);
    fake_set_lease(w.a.client, FAKE_LEASE_HELD);
    put(w.f, "gathered ", 0);
    assert_true(has_gathered(&w));
    expect_order(&w);
    pair_end(&w);
}

TEST(what_was_gathered_is_stored_when_a_new_leader_has_forgotten_the_promise)
{
    struct pair w = log_begun();
    gather(&w);
    fake_elect(w.k);
    T_EVENTUALLY(!has_gathered(&w));
    gather(&w);
    expect_order(&w);
    pair_end(&w);
}

TEST(a_reader_elsewhere_makes_nothing_be_stored)
{
    SKIP_WITH_WRITEBACK("a reader recalls the delegation");
    struct pair w = log_begun();
    gather(&w);
    assert_string_equal(text_of(w.b.v, w.ino), "begun ");
    assert_true(has_gathered(&w));
    pair_end(&w);
}

TEST(a_mount_that_has_made_another_lose_gathers_nothing_until_that_has_tried_again)
{
    SKIP_WITH_WRITEBACK("the other mount's read has the appends stored, so it loses nothing");
    struct pair w = log_begun();
    struct volume_attr a = {.mode = 0600};
    gather(&w);
    T_OK(volume_setattr(w.b.v, w.ino, &root, VOLUME_MODE, &a, &a));
    assert_false(has_gathered(&w));
    w.f->vn->order.yields_until_ns *= 2; /* however slow this test is */
    put(w.f, "one ", 0);
    put(w.f, "two ", 0);
    assert_false(has_gathered(&w));
    w.f->vn->order.yields_until_ns = 0;
    gather(&w);
    pair_end(&w);
}

/* --- the buffer ------------------------------------------------------------------------------- */

TEST(nothing_is_gathered_while_another_mount_appends_too)
{
    struct pair w = log_begun();
    append_there(&w, "other ");
    put(w.f, "late ", 0); /* it is not known yet */
    T_OK(volume_flush(w.f));
    put(w.f, "now", 0);
    assert_string_equal(text_of(w.b.v, w.ino), "begun other late now");
    pair_end(&w);
}

TEST(a_synchronous_append_is_durable_when_the_write_returns)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND | O_DSYNC);
    put(w.f, "gathered ", 0);
    put(f, "durable", 0);
    assert_string_equal(text_of(w.b.v, w.ino), "begun gathered durable");
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_write_within_the_file_finds_the_appends_there)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY);
    put(w.f, "on", 0);
    put(f, "ON and on", 6);
    T_OK(volume_flush(f));
    assert_string_equal(text_of(w.b.v, w.ino), "begun ON and on");
    volume_file_close(f);
    pair_end(&w);
}

TEST(an_append_after_such_a_write_follows_it)
{
    struct pair w = log_begun();
    struct volume_file *f = open_file(w.a.v, w.ino, O_WRONLY);
    put(f, "again", 6);
    put(w.f, " and again", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "begun again and again");
    volume_file_close(f);
    pair_end(&w);
}

TEST(what_was_gathered_goes_when_the_file_is_emptied)
{
    struct pair w = log_begun();
    struct volume_attr a = {0};
    put(w.f, "old", 0);
    T_OK(volume_file_setattr(w.f, &root, VOLUME_SIZE, &a, &a));
    put(w.f, "new", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "new");
    pair_end(&w);
}

TEST(appends_that_find_no_space_are_an_error_once)
{
    SKIP_WITH_WRITEBACK("placing the fault ends the delegation, which has the appends stored");
    struct pair w = log_begun();
    const uint64_t size = gather(&w);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    put(w.f, "on", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino) + size, "on");
    pair_end(&w);
}

TEST(appends_that_went_with_the_session_are_an_error_once)
{
    struct pair w = log_begun();
    const uint64_t size = gather(&w);
    fake_expire(w.a.client);
    T_ERRNO(EIO, volume_fsync(w.f));
    put(w.f, "on", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino) + size, "on");
    pair_end(&w);
}

TEST(more_than_a_transaction_takes_is_divided_between_appends)
{
    struct pair w = log_begun();
    enum { N = 20, BYTES = KIB(100) };
    for (unsigned i = 0; i < N; i++)
        put_many(w.f, (char)('a' + i), BYTES, 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 6 + N * BYTES);
    for (unsigned i = 0; i < N; i++) {
        assert_int_equal(byte_at(w.b.v, w.ino, 6 + i * BYTES), 'a' + i);
        assert_int_equal(byte_at(w.b.v, w.ino, 5 + (i + 1) * BYTES), 'a' + i);
    }
    pair_end(&w);
}

/* Whether the other mount can prove that the file still begins with what it held at `since`. */
static bool only_appended(struct pair *w, uint64_t since)
{
    T_OK(volume_fsync(w->f));
    return attr_of(w->b.v, w->ino).appended_since <= since;
}

static uint64_t version_of(struct pair *w)
{
    T_OK(volume_fsync(w->f));
    return attr_of(w->b.v, w->ino).data_version;
}

TEST(the_inode_proves_that_a_file_has_only_grown)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "one\n", 0);
    uint64_t first = version_of(&w);
    put(w.f, "two\n", 4);
    assert_true(only_appended(&w, first));
    put_many(w.f, 'x', MIB(1), 8);
    assert_true(only_appended(&w, first));
    append_there(&w, "three\n");
    assert_true(only_appended(&w, first));
    pair_end(&w);
}

TEST(any_change_of_old_bytes_ends_that_proof)
{
    for (int how = 0; how < 5; how++) {
        struct pair w = pair_with_file(O_RDWR);
        put(w.f, "one\n", 0);
        uint64_t first = version_of(&w);
        append_there(&w, "two\n");
        if (how == 0)
            put(w.f, "O", 0);
        else if (how == 1)
            put(w.f, "overlaps the end\n", 7);
        else if (how == 2) /* at what this mount last knew as the end */
            put(w.f, "overlaps the other's\n", 4);
        else if (how == 3)
            resize(w.a.v, w.ino, 2);
        else
            T_OK(volume_fallocate(w.f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2, &root));
        uint64_t changed = version_of(&w);
        append_there(&w, "more than there was\n");
        assert_false(only_appended(&w, first));
        assert_int_equal(attr_of(w.b.v, w.ino).appended_since, changed);
        pair_end(&w);
    }
}

TEST(nothing_is_proved_of_appends_by_an_earlier_release)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "one\n", 0);
    uint64_t first = version_of(&w);
    append_there(&w, "two\n");
    plant_inode_field(w.b.v, w.ino, INODE_ENTRIES,
                      0); /* as releases before 0.4.0 may have left it */
    append_there(&w, "three\n");
    assert_false(only_appended(&w, first));
    pair_end(&w);
}

T_MAIN()
