/* SPDX-License-Identifier: Apache-2.0 */
/* A write cannot be kept: which call says so, and which contents the file has afterwards. */
#include "cluster/base/clock.h"
#include "tests/unit/fs/fake_impl.h"
#include "tests/unit/fs/volume_t.h"
#include "fs/saved/records.h"

static const char too_much[KIB(100)] = {[KIB(100) - 1] = 1};

static struct pair opened(const char *text, int flags)
{
    struct pair w = patient_pair();
    w.a.v->core->space_wait_ns = 0;
    w.ino = saved(&w.a, text);
    w.f = open_file(w.a.v, w.ino, flags);
    return w;
}

static void overflow(struct pair *w)
{
    fake_full(w->k, true);
    put_many(w->f, 'n', KIB(100), 0);
    T_ERRNO(ENOSPC, volume_flush(w->f));
    fake_full(w->k, false);
}

static void truncate_and_overflow(struct pair *w)
{
    struct volume_attr a = {0};
    T_OK(volume_file_setattr(w->f, &root, VOLUME_SIZE, &a, &a));
    overflow(w);
}

/* One close has reported it. */
static struct pair with_loss(void)
{
    struct pair w = opened("old", O_WRONLY);
    overflow(&w);
    return w;
}

static bool has_vnode(const struct pair *w)
{
    pthread_mutex_lock(&w->a.v->lock);
    bool has = g_hash_table_contains(w->a.v->data->nodes, &w->ino);
    pthread_mutex_unlock(&w->a.v->lock);
    return has;
}

/* The flushers' queue would keep the vnode, and the loss in it. */
static void close_and_drop_vnode(struct pair *w)
{
    vnode_mark_dirty(w->f->vn, true);
    volume_file_close(TAKE(w->f));
    T_EVENTUALLY(!has_vnode(w));
}

static void fill_noticeably(struct pair *w)
{
    fake_disk(w->k, GIB(1), 0, 0);
    fake_full(w->k, true);
    w->a.v->core->space_margin = SPACE_MARGIN;
    T_EVENTUALLY(volume_space_is_tight(w->a.v));
}

TEST(every_close_reports_a_loss_and_leaves_it_to_fsync)
{
    struct pair w = with_loss();
    T_ERRNO(ENOSPC, volume_flush(w.f));
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    T_OK(volume_fsync(w.f));
    T_OK(volume_flush(w.f));
    pair_end(&w);
}

TEST(fsync_reports_a_loss_that_a_write_has_reported)
{
    struct pair w = with_loss();
    assert_int_equal(volume_write(w.f, "x", 1, 0, &root), -ENOSPC);
    put(w.f, "x", 0);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    pair_end(&w);
}

TEST(a_direct_write_leaves_a_loss_to_fsync)
{
    struct pair w = with_loss();
    volume_file_set_flags(w.f, O_DIRECT);
    assert_int_equal(volume_write(w.f, "x", 1, 0, &root), -ENOSPC);
    put(w.f, "x", 0);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    pair_end(&w);
}

TEST(so_does_the_page_of_a_mapping)
{
    struct pair w = opened("old", O_RDWR | O_SYNC);
    fake_full(w.k, true);
    assert_int_equal(volume_write(w.f, too_much, sizeof(too_much), 0, NULL), -ENOSPC);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    pair_end(&w);
}

static void lose_page(struct pair *w)
{
    fake_full(w->k, true);
    assert_int_equal(volume_write(w->f, too_much, sizeof(too_much), 0, NULL), -ENOSPC);
    fake_full(w->k, false);
}

TEST(every_close_reports_a_lost_page_until_fsync_has)
{
    struct pair w = opened("old", O_RDWR);
    lose_page(&w);
    assert_int_equal(volume_write(w.f, "x", 1, 0, NULL), 1);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    T_ERRNO(ENOSPC, volume_flush(w.f));
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    T_OK(volume_flush(w.f));
    pair_end(&w);
}

TEST(a_page_that_was_never_buffered_is_a_loss_for_a_later_open_too)
{
    struct pair w = opened("old", O_RDWR);
    fill_noticeably(&w);
    lose_page(&w);
    volume_file_close(TAKE(w.f));
    w.f = open_file(w.a.v, w.ino, O_RDONLY);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    pair_end(&w);
}

TEST(a_synchronous_write_that_has_failed_can_be_repeated)
{
    struct pair w = opened("old", O_WRONLY | O_SYNC);
    fake_full(w.k, true);
    assert_int_equal(volume_write(w.f, too_much, sizeof(too_much), 0, &root), -ENOSPC);
    fake_full(w.k, false);
    put(w.f, "x", 0);
    T_OK(volume_fsync(w.f)); /* which a kernel sends after each */
    pair_end(&w);
}

TEST(the_first_fsync_of_a_later_open_reports_a_loss)
{
    struct pair w = with_loss();
    close_and_drop_vnode(&w);
    for (unsigned i = 0; i < 2; i++) {
        struct volume_file *f = open_file(w.a.v, w.ino, O_RDONLY);
        T_OK(volume_flush(f));
        assert_int_equal(volume_fsync(f), i ? 0 : -ENOSPC);
        volume_file_close(f);
    }
    pair_end(&w);
}

TEST(many_earlier_losses_do_not_hide_a_new_one)
{
    struct pair w = with_loss();
    pthread_mutex_lock(&w.a.v->lock);
    for (fs_ino gone = 2; gone < 2 + LOSSES_MAX; gone++)
        losses_add(&w.a.v->data->losses, NULL, gone, -EIO);
    pthread_mutex_unlock(&w.a.v->lock);
    close_and_drop_vnode(&w);
    w.f = open_file(w.a.v, w.ino, O_RDONLY);
    T_ERRNO(ENOSPC, volume_fsync(w.f));
    pair_end(&w);
}

TEST(a_file_that_is_saved_again_has_no_loss)
{
    struct pair w = with_loss();
    close_and_drop_vnode(&w);
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    put(w.f, "again", 0);
    T_OK(volume_fsync(w.f));
    pair_end(&w);
}

TEST(a_truncation_by_a_descriptor_that_has_written_is_final)
{
    struct pair w = opened("old", O_RDWR);
    put(w.f, "journal", 0);
    truncate_and_overflow(&w);
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    pair_end(&w);
}

TEST(so_is_that_of_a_log_that_sqlite_has_left)
{
    struct pair w = opened("\x37\x7f\x06\x82 frames", O_RDWR);
    truncate_and_overflow(&w);
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    pair_end(&w);
}

TEST(an_editor_that_opens_for_reading_and_writing_gets_the_old_contents_back)
{
    struct pair w = opened("old", O_RDWR);
    truncate_and_overflow(&w);
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

TEST(the_late_release_of_an_earlier_save_does_not_end_the_protection)
{
    struct pair w = opened("older", O_WRONLY | O_TRUNC);
    put(w.f, "old", 0);
    T_OK(volume_flush(w.f));
    struct volume_file *earlier = w.f;
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    volume_file_close(earlier);
    overflow(&w);
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

TEST(on_a_full_disk_the_write_itself_fails_and_nothing_is_lost)
{
    struct pair w = opened("old", O_WRONLY);
    fill_noticeably(&w);
    assert_int_equal(volume_write(w.f, too_much, sizeof(too_much), 3, &root), -ENOSPC);
    T_OK(volume_fsync(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

TEST(a_rewrite_buffers_only_what_the_old_contents_have_space_for)
{
    struct pair w = opened("old", O_WRONLY | O_TRUNC);
    fill_noticeably(&w);
    put(w.f, "new", 0);
    assert_int_equal(volume_write(w.f, too_much, sizeof(too_much), 3, &root), -ENOSPC);
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

TEST(the_first_write_after_a_pause_learns_that_the_disk_has_filled)
{
    struct pair w = opened("old", O_WRONLY);
    fake_full(w.k, true);
    w.a.v->core->space_margin = SPACE_MARGIN;
    w.a.v->core->refresh_wait_ns = UINT64_MAX / 2;
    assert_int_equal(volume_write(w.f, too_much, sizeof(too_much), 0, &root), -ENOSPC);
    pair_end(&w);
}

TEST(after_a_pause_too_short_to_fill_the_disk_no_write_waits_for_the_nodes)
{
    struct pair w = opened("old", O_WRONLY);
    struct core_state *core = w.a.v->core;
    fake_disk(w.k, GIB(1000), GIB(1000), GIB(1000));
    core->space_ns = 0;
    assert_true(volume_space(w.a.v, &(struct space){0}));
    core->space_margin = SPACE_MARGIN;
    core->refresh_wait_ns = UINT64_MAX / 2;
    core->space_ns = core->refresh_due_ns = clock_mono_ns() - UINT64_C(5000000000);
    pthread_mutex_lock(&w.k->lock); /* no node answers */
    assert_false(volume_space_is_tight(w.a.v));
    pthread_mutex_unlock(&w.k->lock);
    pair_end(&w);
}

TEST(a_short_text_can_grow_on_a_full_disk)
{
    struct pair w = opened("old", O_WRONLY | O_TRUNC);
    fill_noticeably(&w);
    put(w.f, "a little longer", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "a little longer");
    pair_end(&w);
}

TEST(a_rewrite_does_not_count_on_the_space_of_a_hole)
{
    struct pair w = opened("old", O_WRONLY);
    put(w.f, "end", MIB(1));
    volume_file_close(TAKE(w.f));
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    fill_noticeably(&w);
    assert_int_equal(volume_write(w.f, too_much, sizeof(too_much), 0, &root), -ENOSPC);
    assert_int_equal(attr_of(w.b.v, w.ino).size, MIB(1) + 3);
    pair_end(&w);
}

TEST(a_rewrite_reuses_old_blocks_in_whichever_shards_they_lie)
{
    struct pair w = patient_pair();
    fs_ino files[FAKE_SHARDS];
    for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
        const char name[] = {(char)('a' + i), 0};
        files[i] = make_file(w.a.v, FS_ROOT, name);
        w.f = open_file(w.a.v, files[i], O_WRONLY);
        put_many(w.f, 'o', KIB(300), 0);
        T_OK(volume_flush(w.f));
        volume_file_close(TAKE(w.f));
    }
    fill_noticeably(&w);
    for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
        w.f = open_file(w.a.v, files[i], O_WRONLY | O_TRUNC);
        put_many(w.f, 'n', KIB(200), 0);
        T_OK(volume_flush(w.f));
        volume_file_close(TAKE(w.f));
        assert_int_equal(attr_of(w.b.v, files[i]).size, KIB(200));
    }
    pair_end(&w);
}

TEST(space_is_expected_for_as_long_as_removals_wait_for_an_answer)
{
    struct pair w = opened("old", O_RDONLY);
    uint64_t wait_ns = w.a.v->core->space_wait_ns = OUTAGE_NS * 10;
    uint64_t began_ns = clock_mono_ns() - wait_ns;
    volume_freed(w.a.v);
    assert_false(volume_space_expected(w.a.v, began_ns));
    volume_freeing_delayed(w.a.v);
    assert_true(volume_space_expected(w.a.v, began_ns));
    pair_end(&w);
}

T_MAIN()
