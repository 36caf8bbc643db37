/* SPDX-License-Identifier: Apache-2.0 */
/* A file is rewritten on a full disk: the new contents take the space of the old ones. */
#include "tests/unit/fs/volume_t.h"

static void rewrite(size_t old, size_t new, size_t left)
{
    struct pair w = emptied_large(old, 'o');
    fake_nearly_full(w.k, left);
    put_many(w.f, 'n', new, 0);
    int rc = volume_flush(w.f);
    volume_file_close(TAKE(w.f));
    if (rc == 0 ? !holds(w.b.v, w.ino, new, 'n') : !holds(w.b.v, w.ino, old, 'o'))
        fail_msg("%zu bytes over %zu with space for %zu: %d, and the file is neither", new, old,
                 left, rc);
    bool fits = new <= old || new + KIB(4) <= old + left; /* the mounts write a little, too */
    if (fits ? rc != 0 : new > old + left + FS_BLOCK && rc != -ENOSPC)
        fail_msg("%zu bytes over %zu with space for %zu: %d", new, old, left, rc);
    size_t size = rc ? old : new;
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), (size + FS_BLOCK - 1) / FS_BLOCK);
    assert_int_equal(attr_of(w.b.v, w.ino).blocks, (size + 511) / 512);
    pair_end(&w);
}

TEST(contents_of_any_size_replace_the_old_ones_if_they_fit_into_that_space_and_what_is_left)
{
    static const size_t sizes[] = {100,           KIB(100),        MIB(1), MIB(1) + 1000,
                                   KIB(1500) + 1, MIB(2) + KIB(3), MIB(3)};
    static const size_t left[] = {0, KIB(50), MIB(1), KIB(2500)};
    for (unsigned i = 0; i < ARRAY_LEN(sizes); i++)
        for (unsigned j = 0; j < ARRAY_LEN(sizes); j++)
            for (unsigned k = 0; k < ARRAY_LEN(left); k++)
                rewrite(sizes[i], sizes[j], left[k]);
}

/* The file's buffer takes 4 MiB while there is room. */
TEST(so_do_contents_that_are_longer_than_a_buffer)
{
    rewrite(MIB(5), MIB(9), MIB(3));
    rewrite(MIB(5), MIB(9), MIB(4) + KIB(4));
    rewrite(MIB(11), MIB(11), 0);
}

TEST(so_do_contents_with_holes)
{
    struct pair w = emptied_large(MIB(2), 'o');
    fake_nearly_full(w.k, 0);
    put_many(w.f, 'n', KIB(100), 0);
    put_many(w.f, 'n', KIB(300), KIB(1700));
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, KIB(2000));
    for (uint64_t off = 0; off < KIB(2000); off += KIB(20))
        assert_int_equal(byte_at(w.b.v, w.ino, off), off < KIB(100) || off >= KIB(1700) ? 'n' : 0);
    pair_end(&w);
}

/* A block that ends with zeros is stored without them. */
TEST(so_do_larger_blocks_if_there_is_space_for_the_difference)
{
    for (unsigned i = 0; i < 2; i++) {
        struct pair w = emptied_large(MIB(2), 0);
        fake_disk(w.k, GIB(1), MIB(4), MIB(4));
        fake_nearly_full(w.k, i ? MIB(3) : MIB(1));
        put_many(w.f, 'n', MIB(2), 0);
        assert_int_equal(volume_flush(w.f), i ? 0 : -ENOSPC);
        volume_file_close(TAKE(w.f));
        assert_true(holds(w.b.v, w.ino, MIB(2), i ? 'n' : 0));
        pair_end(&w);
    }
}

TEST(a_program_that_goes_on_after_enospc_writes_into_an_empty_file)
{
    struct pair w = emptied_large(KIB(1500), 'o');
    fake_nearly_full(w.k, MIB(1));
    put_many(w.f, 'n', MIB(3), 0);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    put(w.f, "two", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "two");
    pair_end(&w);
}

TEST(contents_that_are_too_long_to_stay_buffered_leave_the_old_ones)
{
    struct pair w = emptied_large(MIB(2), 'o');
    char *text = memset(g_malloc(MIB(1)), 'n', MIB(1));
    int64_t got = MIB(1);
    fake_full(w.k, true);
    /* A flush and the buffer that fills meanwhile hold up to deferred_bytes_max each. */
    for (uint64_t off = 0; got == MIB(1) && off < MIB(40); off += MIB(1))
        got = volume_write(w.f, text, MIB(1), off, &root);
    assert_int_equal(got, -ENOSPC);
    g_free(text);
    volume_file_close(TAKE(w.f));
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    pair_end(&w);
}

/* The n-th write of a save fails. True: the save succeeds all the same. */
static bool survives_write(unsigned n, uint64_t old, bool short_of_space)
{
    enum { LENGTH = KIB(1500) }; /* it wakes no flusher */
    struct pair w = emptied_large(old, 'o');
    if (short_of_space)
        fake_nearly_full(w.k, old < LENGTH ? LENGTH - old : 0);
    char *data = g_malloc(LENGTH);
    memset(data, 'n', LENGTH);
    fake_fail_write(w.a.client, n, -ERR_IO);
    int64_t got = volume_write(w.f, data, LENGTH, 0, &root);
    int rc = volume_flush(w.f);
    uint64_t size = attr_of(w.b.v, w.ino).size;
    char first = (char)byte_at(w.b.v, w.ino, 0);
    for (uint64_t off = 0; off < size; off += KIB(32))
        assert_int_equal(byte_at(w.b.v, w.ino, off), first);
    assert_int_equal(size, first == 'n' ? LENGTH : first == 'o' ? old : 0);
    resize(w.b.v, w.ino, MIB(6));
    for (uint64_t off = MAX(size, KIB(1)); off < MIB(6); off += KIB(32))
        assert_int_equal(byte_at(w.b.v, w.ino, off), 0);
    g_free(data);
    pair_end(&w);
    return got == LENGTH && rc == 0;
}

/* Long contents are written in steps, and a crash may come between any two. */
TEST(no_crash_mixes_old_and_new)
{
    static const uint64_t sizes[] = {KIB(10), MIB(1) + KIB(70), MIB(5)};
    for (unsigned i = 0; i < 2 * ARRAY_LEN(sizes); i++) {
        unsigned n = 0, survived = 0; /* in a row: one alone may have been a mere cleanup */
        while (survived < 3)
            survived = survives_write(++n, sizes[i / 2], i % 2) ? survived + 1 : 0;
        assert_true(n > survived);
    }
}

TEST(contents_that_end_with_zeros_have_all_of_them)
{
    struct pair w = emptied_large(KIB(1500), 'o');
    fake_full(w.k, true);
    put_many(w.f, 'n', MIB(1), 0);
    put_many(w.f, 0, KIB(384), MIB(1));
    T_OK(volume_flush(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, MIB(1) + KIB(384));
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1) - 1), 'n');
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), 0);
    pair_end(&w);
}

/* The flusher comes, or a stat(2), before the writer is done. */
TEST(incomplete_contents_stay_buffered_until_they_can_take_the_space)
{
    struct pair w = emptied_large(KIB(200), 'o');
    struct volume_attr a;
    fake_full(w.k, true);
    put_many(w.f, 'n', KIB(100), 0);
    T_OK(volume_stat(w.a.v, w.ino, &a));
    assert_int_equal(a.size, KIB(100));
    put_many(w.f, 'n', KIB(100), KIB(100));
    T_OK(volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, KIB(200), 'n'));
    pair_end(&w);
}

/* 200 KiB of 'o' are saved, and 100 KiB of 'n' wait for space. */
static struct pair deferred(void)
{
    struct pair w = emptied_large(KIB(200), 'o');
    fake_full(w.k, true);
    put_many(w.f, 'n', KIB(100), 0);
    T_OK(volume_stat(w.a.v, w.ino, &(struct volume_attr){0}));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    return w;
}

TEST(deferred_contents_that_were_stored_later_can_still_be_rolled_back)
{
    struct pair w = deferred();
    fake_disk(w.k, GIB(1), GIB(1), GIB(1)); /* or the node reports no free space at all */
    fake_full(w.k, false);
    T_EVENTUALLY(volume_stat(w.a.v, w.ino, &(struct volume_attr){0}) == 0 &&
                 attr_of(w.b.v, w.ino).size == KIB(100));
    fake_full(w.k, true);
    w.a.v->core->space_wait_ns = 0;
    put_many(w.f, 'n', KIB(400), KIB(100));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, KIB(200), 'o'));
    pair_end(&w);
}

TEST(deferred_contents_are_not_lost_when_the_old_ones_expire)
{
    struct pair w = deferred();
    __atomic_store_n(&w.a.v->data->rollback_ns, 0, __ATOMIC_RELAXED);
    rollbacks_expire(w.a.v);
    fake_full(w.k, false);
    T_OK(volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, KIB(100), 'n'));
    pair_end(&w);
}

/* Or all writers of the mount would wait until it is closed. */
TEST(they_do_not_stay_buffered_when_memory_is_short)
{
    struct pair w = emptied_large(KIB(200), 'o');
    put_many(w.f, 'n', KIB(100), 0);
    fake_full(w.k, true);
    w.a.v->data->buffer_total_max = 1;
    (void)flushers_hurry(w.a.v);
    T_EVENTUALLY(__atomic_load_n(&w.a.v->data->dirty_bytes, __ATOMIC_RELAXED) == 0);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, KIB(200), 'o'));
    pair_end(&w);
}

/* `command > file`: the shell has two descriptors, and closes one before the command writes. */
TEST(a_close_before_the_first_write_keeps_the_old_contents_saved)
{
    struct pair w = emptied_large(KIB(200), 'o');
    fake_full(w.k, true);
    T_OK(volume_flush(w.f));
    put_many(w.f, 'n', KIB(400), 0);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_true(holds(w.b.v, w.ino, KIB(200), 'o'));
    pair_end(&w);
}

struct watch {
    struct pair *w;
    unsigned looks;
};

static void expect_no_old_contents(void *arg)
{
    struct watch *x = arg;
    assert_int_not_equal(byte_at(x->w->b.v, x->w->ino, 0), 'o');
    x->looks++;
    fake_before_write(x->w->a.client, 1, expect_no_old_contents, x);
}

TEST(other_mounts_never_see_the_old_contents_while_their_space_is_reused)
{
    struct pair w = emptied_large(MIB(2), 'o');
    struct watch x = {.w = &w};
    fake_full(w.k, true);
    put_many(w.f, 'n', MIB(2), 0);
    fake_before_write(w.a.client, 1, expect_no_old_contents, &x);
    T_OK(volume_flush(w.f));
    fake_before_write(w.a.client, 0, NULL, NULL);
    assert_true(x.looks > MIB(2) / (BLOCKS_PER_TXN * FS_BLOCK));
    pair_end(&w);
}

struct intruder {
    struct pair *w;
    bool came;
};

static void sync_a_byte(void *arg)
{
    struct intruder *x = arg;
    struct volume_file *f = open_file(x->w->b.v, x->w->ino, O_WRONLY);
    fake_nearly_full(x->w->k, KIB(4));
    put(f, "b", MIB(3));
    T_OK(volume_fsync(f));
    volume_file_close(f);
    x->came = true;
}

TEST(what_another_mount_syncs_at_any_step_of_that_stays)
{
    struct intruder x = {.came = true};
    for (unsigned step = 1; x.came; step++) {
        struct pair w = emptied_large(MIB(2), 'o');
        x = (struct intruder){.w = &w};
        w.a.v->core->space_wait_ns = ROLLBACK_NS; /* for the space of the old contents */
        fake_full(w.k, true);
        put_many(w.f, 'n', MIB(1), 0);
        fake_before_write(w.a.client, step, sync_a_byte, &x);
        T_OK(volume_flush(w.f));
        fake_before_write(w.a.client, 0, NULL, NULL);
        assert_int_equal(byte_at(w.b.v, w.ino, MIB(1) - 1), 'n');
        assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), x.came ? 0 : -1);
        assert_int_equal(byte_at(w.b.v, w.ino, MIB(3)), x.came ? 'b' : -1);
        pair_end(&w);
    }
}

TEST(old_contents_that_cannot_be_read_are_replaced)
{
    struct pair w = emptied_large(MIB(2), 'o');
    fake_full(w.k, true);
    fake_lose_blocks(w.k, true);
    put_many(w.f, 'n', MIB(2), 0);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    fake_lose_blocks(w.k, false);
    assert_true(holds(w.b.v, w.ino, MIB(2), 'n'));
    pair_end(&w);
}

T_MAIN()
