/* SPDX-License-Identifier: Apache-2.0 */
/* Data: buffered writes, flush, append, truncate, holes, unlinked files, sessions. */
#include <linux/falloc.h>
#include "tests/unit/fs/volume_t.h"

TEST(a_write_is_seen_here_at_once_and_there_after_the_flush)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    put(f, "hello", 0);
    assert_string_equal(text_of(w.a.v, ino), "hello");
    assert_int_equal(attr_of(w.a.v, ino).size, 5);
    T_OK(volume_flush(f));
    assert_string_equal(text_of(w.b.v, ino), "hello");
    assert_int_equal(attr_of(w.b.v, ino).size, 5);
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_small_file_costs_two_requests)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = pair_begin();
    make_file(w.a.v, FS_ROOT, "warm");
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "hello", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_int_equal(fake_writes(w.a.client), writes + 2);
    assert_int_equal(fake_reads(w.a.client), reads);
    pair_end(&w);
}

TEST(an_idle_mount_costs_the_cluster_at_most_64_bytes_in_a_shard)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    for (unsigned i = 0; i < 8; i++) {
        char name[] = {(char)('A' + i), 0};
        make_dir(w.a.v, FS_ROOT, name);
    }
    for (unsigned i = 0; i < 8; i++)
        put(f, "hello", i * MIB(16));
    T_OK(volume_flush(f));
    assert_true(fake_kept(w.a.client) > 200);
    fake_idle(w.a.client);
    assert_in_range(fake_kept(w.a.client), 1, 64);
    volume_file_close(f);
    pair_end(&w);
}

TEST(reading_a_small_file_costs_two_requests)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "hello", 0);
    T_OK(volume_flush(f));
    char text[4096] = {0};
    unsigned reads = fake_reads(w.b.client);
    struct volume_file *g = open_file(w.b.v, volume_file_ino(f), O_RDONLY);
    assert_int_equal(volume_read(g, text, sizeof(text), 0), 5);
    assert_int_equal(fake_reads(w.b.client), reads + 2);
    volume_file_close(f);
    volume_file_close(g);
    pair_end(&w);
}

TEST(a_reader_sees_a_file_grow_elsewhere)
{
    struct pair w = pair_begin();
    char text[16] = {0};
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "one", 0);
    T_OK(volume_flush(f));
    struct volume_file *g = open_file(w.b.v, volume_file_ino(f), O_RDONLY);
    assert_int_equal(volume_read(g, text, sizeof(text), 3), 0);
    put(f, "two", 3);
    T_OK(volume_flush(f));
    assert_int_equal(volume_read(g, text, sizeof(text), 3), 3);
    volume_file_close(f);
    volume_file_close(g);
    pair_end(&w);
}

TEST(a_sync_of_a_clean_file_asks_nothing)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "hello", 0);
    T_OK(volume_fsync(f));
    unsigned writes = fake_writes(w.a.client);
    T_OK(volume_fsync(f));
    T_OK(volume_flush(f));
    assert_int_equal(fake_writes(w.a.client), writes);
    volume_file_close(f);
    pair_end(&w);
}

TEST(the_flusher_writes_what_nobody_flushed)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "hello", 0);
    T_EVENTUALLY(attr_of(w.b.v, volume_file_ino(f)).size == 5);
    volume_file_close(f);
    pair_end(&w);
}

TEST(what_waits_in_many_files_together_has_a_limit)
{
    enum { FILES = 40, BYTES = MIB(1) + KIB(512) };
    struct pair w = pair_begin();
    struct volume_file *f[FILES];
    uint8_t *data = g_malloc0(BYTES);
    for (unsigned i = 0; i < FILES; i++) {
        char name[12];
        g_snprintf(name, sizeof(name), "f%u", i);
        f[i] = create_file(w.a.v, name, O_RDWR);
        assert_int_equal(volume_write(f[i], data, BYTES, 0, &root), BYTES);
        assert_in_range(__atomic_load_n(&w.a.v->data->dirty_bytes, __ATOMIC_RELAXED), 0, MIB(33));
    }
    for (unsigned i = 0; i < FILES; i++)
        volume_file_close(f[i]);
    g_free(data);
    pair_end(&w);
}

TEST(a_large_file_comes_back_as_it_was_written)
{
    struct pair w = pair_begin();
    size_t n = MIB(21) + 12345;
    uint8_t *data = g_malloc(n), *got = g_malloc(n);
    struct rng r = t_rng();
    for (size_t i = 0; i < n; i++)
        data[i] = (uint8_t)(rng_next(&r) >> 40);
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    for (size_t off = 0; off < n; off += MIN(n - off, 777777)) {
        size_t part = MIN(n - off, 777777);
        assert_int_equal(volume_write(f, data + off, part, off, &root), part);
    }
    T_OK(volume_flush(f));
    struct volume_file *g = open_file(w.b.v, volume_file_ino(f), O_RDONLY);
    for (size_t off = 0; off < n; off += MIN(n - off, 555555)) {
        size_t part = MIN(n - off, 555555);
        assert_int_equal(volume_read(g, got + off, part, off), part);
    }
    assert_memory_equal(data, got, n);
    assert_int_equal(volume_read(g, got, 100, n), 0);
    volume_file_close(f);
    volume_file_close(g);
    g_free(data);
    g_free(got);
    pair_end(&w);
}

static uint64_t held_by(const struct volume_holders *h, uint32_t node)
{
    for (unsigned i = 0; i < h->n; i++)
        if (h->at[i].node == node)
            return h->at[i].bytes;
    return 0;
}

TEST(a_file_tells_which_nodes_hold_its_bytes_and_which_of_them_sent_them)
{
    struct pair w = pair_begin();
    size_t n = MIB(17);
    uint8_t *data = g_malloc0(n);
    uint64_t all = 0;
    fake_spread(w.k, 5);
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    assert_int_equal(volume_write(f, data, n, 0, &root), n);
    T_OK(volume_flush(f));
    struct volume_holders h = {0};
    T_OK(volume_add_holders(w.b.v, volume_file_ino(f), 1000, n, &h));
    for (unsigned i = 0; i < h.n; i++)
        all += h.at[i].bytes;
    assert_int_equal(all, 3 * (n - 1000));
    for (uint32_t node = 1; node <= 5; node++) {
        fake_beside(w.b.client, node);
        struct volume_file *g = open_file(w.b.v, volume_file_ino(f), O_RDONLY);
        assert_int_equal(volume_read(g, data, n - 1000, 1000), n - 1000);
        assert_int_equal(volume_file_read_near(g), held_by(&h, node));
        volume_file_close(g);
    }
    volume_file_close(f);
    g_free(data);
    pair_end(&w);
}

TEST(holes_read_zeros_and_cost_nothing)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    put(f, "x", UINT64_C(1) << 40);
    T_OK(volume_flush(f));
    assert_int_equal(attr_of(w.b.v, ino).size, (UINT64_C(1) << 40) + 1);
    assert_int_equal(byte_at(w.b.v, ino, 12345), 0);
    assert_int_equal(byte_at(w.b.v, ino, (UINT64_C(1) << 40) - 1), 0);
    assert_int_equal(byte_at(w.b.v, ino, UINT64_C(1) << 40), 'x');
    assert_int_equal(fake_count_keys(w.k, 'C'), 1);
    volume_file_close(f);
    pair_end(&w);
}

TEST(what_a_truncate_cut_never_comes_back)
{
    static const uint64_t cuts[] = {0, 1, 100, KIB(64), KIB(64) + 1, KIB(128), KIB(200), MIB(17)};
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    size_t n = MIB(18);
    uint8_t *data = g_malloc(n);
    memset(data, 'z', n);
    for (unsigned i = 0; i < ARRAY_LEN(cuts); i++) {
        assert_int_equal(volume_write(f, data, n, 0, &root), n);
        resize(w.a.v, ino, cuts[i]);
        assert_int_equal(byte_at(w.b.v, ino, cuts[i]), -1);
        resize(w.b.v, ino, n);
        assert_int_equal(cuts[i] ? byte_at(w.b.v, ino, cuts[i] - 1) : 'z', 'z');
        assert_int_equal(byte_at(w.b.v, ino, cuts[i]), 0);
        assert_int_equal(byte_at(w.a.v, ino, KIB(64) + cuts[i]), 0);
        assert_int_equal(byte_at(w.a.v, ino, n - 1), 0);
        assert_int_equal(fake_count_keys(w.k, 'C'), (cuts[i] + FS_BLOCK - 1) / FS_BLOCK);
    }
    volume_file_close(f);
    g_free(data);
    pair_end(&w);
}

/* As many requests as there are stripes, or few more, whatever the blocks hold. */
TEST(a_large_file_is_emptied_by_ranges)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    for (unsigned i = 0; i < 4 * BLOCKS_PER_STRIPE; i++)
        put(f, "x", (uint64_t)i * FS_BLOCK);
    T_OK(volume_flush(f));
    unsigned before = fake_writes(w.a.client);
    resize(w.a.v, ino, 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    assert_true(fake_writes(w.a.client) - before <= 8);
    volume_file_close(f);
    pair_end(&w);
}

/* "start", and behind it blocks of a flush that did not end. */
static fs_ino crash_in_a_flush(struct pair *w)
{
    struct volume_file *f = create_file(w->a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    put(f, "start", 0);
    T_OK(volume_flush(f));
    /* hi is raised, blocks are written in two requests; the one that would set the size fails. */
    char *block = g_malloc(MIB(1));
    memset(block, 'g', MIB(1));
    fake_fail_write(w->a.client, 4, -ERR_IO);
    assert_int_equal(volume_write(f, block, MIB(1), KIB(256), &root), MIB(1));
    T_ERRNO(EIO, volume_flush(f));
    assert_int_equal(attr_of(w->b.v, ino).size, 5);
    assert_true(fake_count_keys(w->k, 'C') > 1);
    volume_file_close(f);
    g_free(block);
    return ino;
}

TEST(what_a_crash_left_behind_the_end_is_not_shown)
{
    struct pair w = pair_begin();
    fs_ino ino = crash_in_a_flush(&w);
    resize(w.b.v, ino, MIB(1));
    assert_int_equal(byte_at(w.b.v, ino, KIB(256)), 0);
    assert_int_equal(byte_at(w.b.v, ino, MIB(1) - 1), 0);
    assert_string_equal(text_of(w.b.v, ino), "start");
    pair_end(&w);
}

TEST(what_a_crash_left_is_not_shown_before_a_write_that_is_buffered)
{
    struct pair w = pair_begin();
    fs_ino ino = crash_in_a_flush(&w);
    struct volume_file *f = open_file(w.b.v, ino, O_RDWR);
    char c = 0xe;
    put(f, "end", MIB(1));
    assert_int_equal(volume_read(f, &c, 1, KIB(256)), 1);
    assert_int_equal(c, 0);
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_page_of_a_large_file_is_one_request)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "old", MIB(3));
    put(f, "old", MIB(500));
    put(f, "end", GIB(1));
    T_OK(volume_fsync(f));
    unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    put(f, "one", MIB(3));
    put(f, "two", MIB(500));
    T_OK(volume_fsync(f));
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(byte_at(w.b.v, volume_file_ino(f), MIB(500)), 't');
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_few_bytes_in_each_of_many_blocks_are_written)
{
    enum { BLOCKS = 600 };
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    char *old = g_malloc(BLOCKS * FS_BLOCK);
    memset(old, 'o', BLOCKS * FS_BLOCK);
    assert_int_equal(volume_write(f, old, BLOCKS * FS_BLOCK, 0, &root), BLOCKS * FS_BLOCK);
    T_OK(volume_flush(f));
    for (unsigned i = 0; i < BLOCKS; i++)
        put(f, "new", i * FS_BLOCK);
    T_OK(volume_flush(f));
    assert_int_equal(byte_at(w.b.v, volume_file_ino(f), (BLOCKS - 1) * FS_BLOCK), 'n');
    volume_file_close(f);
    g_free(old);
    pair_end(&w);
}

TEST(a_page_of_a_mapping_is_written_in_place_under_o_append)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR | O_APPEND);
    put(f, "hello", 0);
    assert_int_equal(volume_write(f, "J", 1, 0, NULL), 1);
    assert_string_equal(text_of(w.a.v, volume_file_ino(f)), "Jello");
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_synchronous_handle_is_durable_when_the_write_returns)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY | O_SYNC);
    put(f, "now", 0);
    assert_string_equal(text_of(w.b.v, volume_file_ino(f)), "now");
    volume_file_close(f);
    pair_end(&w);
}

TEST(punched_and_zeroed_ranges_read_zeros)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    char *data = g_malloc(KIB(512));
    memset(data, 'd', KIB(512));
    assert_int_equal(volume_write(f, data, KIB(512), 0, &root), KIB(512));
    T_OK(volume_fallocate(f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 100, KIB(300), &root));
    assert_int_equal(byte_at(w.b.v, ino, 99), 'd');
    assert_int_equal(byte_at(w.b.v, ino, 100), 0);
    assert_int_equal(byte_at(w.b.v, ino, KIB(200)), 0);
    assert_int_equal(byte_at(w.b.v, ino, KIB(300) + 99), 0);
    assert_int_equal(byte_at(w.b.v, ino, KIB(300) + 100), 'd');
    T_OK(volume_fallocate(f, FALLOC_FL_ZERO_RANGE, KIB(500), KIB(100), &root));
    assert_int_equal(byte_at(w.b.v, ino, KIB(500)), 0);
    assert_int_equal(attr_of(w.b.v, ino).size, KIB(600));
    T_OK(volume_fallocate(f, FALLOC_FL_KEEP_SIZE, 0, MIB(1), &root));
    assert_int_equal(attr_of(w.b.v, ino).size, KIB(600));
    T_OK(volume_fallocate(f, 0, 0, MIB(1), &root));
    assert_int_equal(attr_of(w.b.v, ino).size, MIB(1));
    T_ERRNO(EOPNOTSUPP, volume_fallocate(f, FALLOC_FL_COLLAPSE_RANGE, 0, KIB(64), &root));
    volume_file_close(f);
    g_free(data);
    pair_end(&w);
}

TEST(a_write_by_others_drops_setuid)
{
    struct pair w = pair_begin();
    struct volume_attr a = {.mode = 06755}, got;
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    fs_ino ino = volume_file_ino(f);
    T_OK(volume_setattr(w.b.v, ino, &root, VOLUME_MODE, &a, &got));
    assert_int_equal(attr_of(w.a.v, ino).mode & 07777, 06755);
    put(f, "x", 0);
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 06755);
    assert_int_equal(volume_write(f, "y", 1, 0, &user), 1);
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 0755);
    T_OK(volume_flush(f)); /* what comes there later than the bit drops it */
    T_OK(volume_setattr(w.b.v, ino, &root, VOLUME_MODE, &a, &got));
    T_OK(volume_fallocate(f, 0, 0, 100, &root));
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 06755);
    T_OK(volume_fallocate(f, 0, 0, 200, &user));
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 0755);
    volume_file_close(f);
    pair_end(&w);
}

TEST(setattr_comes_after_what_was_written)
{
    struct pair w = pair_begin();
    struct volume_attr a = {.mtime_ns = 1234567890, .atime_ns = (uint64_t)-5000000000}, got;
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "x", 0);
    T_OK(volume_setattr(w.a.v, volume_file_ino(f), &root, VOLUME_MTIME | VOLUME_ATIME, &a, &got));
    T_OK(volume_flush(f));
    volume_file_close(f);
    got = attr_of(w.b.v, find(w.b.v, FS_ROOT, "f"));
    assert_int_equal(got.mtime_ns, 1234567890);
    assert_int_equal((int64_t)got.atime_ns, -5000000000);
    assert_true(got.ctime_ns > got.btime_ns);
    pair_end(&w);
}

TEST(chown_drops_setuid_of_files_only)
{
    struct pair w = pair_begin();
    struct volume_attr a = {.mode = 06755, .uid = 5}, got;
    fs_ino f = make_file(w.a.v, FS_ROOT, "f"), d = make_dir(w.a.v, FS_ROOT, "d");
    T_OK(volume_setattr(w.a.v, f, &root, VOLUME_MODE, &a, &got));
    T_OK(volume_setattr(w.a.v, f, &root, VOLUME_UID, &a, &got));
    assert_int_equal(got.mode & 07777, 0755);
    assert_int_equal(got.uid, 5);
    T_OK(volume_setattr(w.a.v, d, &root, VOLUME_MODE, &a, &got));
    T_OK(volume_setattr(w.a.v, d, &root, VOLUME_UID, &a, &got));
    assert_int_equal(got.mode & 07777, 06755);
    pair_end(&w);
}

/* --- unlinked files --------------------------------------------------------------------------- */

TEST(an_unlinked_file_lives_while_it_is_open_anywhere)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR), *g;
    fs_ino ino = volume_file_ino(f);
    put(f, "still here", 0);
    T_OK(volume_flush(f));
    g = open_file(w.b.v, ino, O_RDONLY);
    volume_file_close(f);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    assert_int_equal(attr_of(w.b.v, ino).nlink, 0);
    /* Another file's end shows that the reclaimer of a has been through a round since. */
    for (unsigned i = 0; i < 2; i++) {
        make_file(w.a.v, FS_ROOT, "round");
        fs_ino gone = find(w.a.v, FS_ROOT, "round");
        T_OK(volume_unlink(w.a.v, FS_ROOT, "round", &root));
        struct volume_attr a;
        T_EVENTUALLY(volume_getattr(w.a.v, gone, &a) == -ESTALE);
    }
    char text[32] = {0};
    assert_int_equal(volume_read(g, text, sizeof(text), 0), 10);
    assert_string_equal(text, "still here");
    struct volume_file *again;
    T_ERRNO(ESTALE, volume_file_open(w.a.v, ino, O_RDONLY, &root, &again));
    volume_file_close(g);
    struct volume_attr a;
    T_EVENTUALLY(volume_getattr(w.a.v, ino, &a) == -ESTALE);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    assert_int_equal(fake_count_keys(w.k, 'O'), 0);
    pair_end(&w);
}

TEST(all_blocks_of_an_unlinked_file_go)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    char *data = g_malloc(MIB(40));
    memset(data, 'd', MIB(40));
    assert_int_equal(volume_write(f, data, MIB(40), 0, &root), MIB(40));
    put(f, "x", GIB(300));
    T_OK(volume_flush(f));
    T_OK(volume_setxattr(w.a.v, volume_file_ino(f), "user.x", "1", 1, 0, &root));
    struct volume_lock l = {.end = UINT64_MAX, .type = F_WRLCK},
                       un = {.end = UINT64_MAX, .type = F_UNLCK};
    T_OK(volume_setlk(w.a.v, volume_file_ino(f), &l, false));
    T_OK(volume_setlk(w.a.v, volume_file_ino(f), &un, false));
    assert_int_equal(fake_count_keys(w.k, 'C'), 641);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    put(f, "still", 0);
    assert_int_equal(attr_of(w.a.v, volume_file_ino(f)).nlink, 0);
    volume_file_close(f);
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    assert_int_equal(fake_count_keys(w.k, 'X'), 0);
    assert_int_equal(fake_count_keys(w.k, 'L'), 0);
    assert_int_equal(fake_count_keys(w.k, 'I'), 1);
    g_free(data);
    pair_end(&w);
}

/* Its readers get EIO for good, so nothing is lost if they keep it open. */
TEST(a_file_that_went_with_its_mounts_session_is_reclaimed_while_it_is_open)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    char c;
    put(f, "x", 0);
    T_OK(volume_flush(f));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    fake_expire(w.a.client);
    T_OK(volume_setxattr(w.a.v, FS_ROOT, "user.x", "1", 1, 0, &root)); /* its next session */
    T_EVENTUALLY(volume_read(f, &c, 1, 0) == -EIO);
    make_file(w.b.v, FS_ROOT, "g");
    T_OK(volume_unlink(w.b.v, FS_ROOT, "g", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'I') == 1 && fake_count_keys(w.k, 'O') == 0);
    volume_file_close(f);
    pair_end(&w);
}

TEST(orphans_of_a_mount_that_ended_are_found)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    put(f, "x", 0);
    T_OK(volume_flush(f));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    fake_expire(w.a.client); /* with the file open */
    make_file(w.b.v, FS_ROOT, "g");
    T_OK(volume_unlink(w.b.v, FS_ROOT, "g", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'I') == 1 && fake_count_keys(w.k, 'O') == 0);
    volume_file_close(f);
    pair_end(&w);
}

/* Say, a leader has no space, but the one before it logged the request. */
TEST(a_file_whose_removal_was_refused_and_done_all_the_same_is_reclaimed)
{
    struct fake_cluster *k = fake_cluster_create();
    struct mount m = mount_on(k);
    for (unsigned i = 0; i < 3; i++) { /* the first: so that a new mount has looked for orphans */
        make_file(m.v, FS_ROOT, "f");
        make_file(m.v, FS_ROOT, "g");
        if (i)
            fake_fail_answer(m.client, 1, -ERR_NO_SPACE);
        int rc = i == 2 ? volume_rename(m.v, FS_ROOT, "g", FS_ROOT, "f", 0, &root)
                        : volume_unlink(m.v, FS_ROOT, "f", &root);
        assert_int_equal(rc, i ? -ENOSPC : 0);
        T_EVENTUALLY(fake_count_keys(k, 'I') == 2);
        T_OK(volume_unlink(m.v, FS_ROOT, i == 2 ? "f" : "g", &root));
        T_EVENTUALLY(fake_count_keys(k, 'I') == 1);
    }
    mount_end(&m);
    fake_cluster_destroy(k);
}

/* --- errors ---------------------------------------------------------------------------------- */

TEST(a_failed_flush_is_told_to_each_handle_once)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_WRONLY);
    struct volume_file *g = open_file(w.a.v, volume_file_ino(f), O_WRONLY);
    put(f, "lost", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_fsync(f));
    T_OK(volume_fsync(f));
    assert_int_equal(volume_write(g, "x", 1, 0, &root), -ENOSPC);
    put(g, "kept", 0);
    T_ERRNO(ENOSPC, volume_fsync(g));
    T_OK(volume_fsync(g));
    assert_string_equal(text_of(w.b.v, volume_file_ino(f)), "kept");
    volume_file_close(f);
    volume_file_close(g);
    pair_end(&w);
}

/* The buffer is full, or the write is an append: then it flushes what was written before. */
TEST(a_write_that_meets_the_error_of_a_flush_tells_it_once)
{
    mounts_flush_after_ns = UINT64_C(3600000000000); /* this thread flushes, nobody else */
    struct pair w = pair_with_file(O_RDWR);
    mounts_flush_after_ns = 0;
    struct volume_file *log = open_file(w.a.v, w.ino, O_WRONLY | O_APPEND);
    for (unsigned i = 0; i < EXTENTS_MAX; i++)
        put(w.f, "x", i * FS_BLOCK);
    fake_full(w.k, true);
    assert_int_equal(volume_write(w.f, "x", 1, 0, &root), -ENOSPC);
    T_OK(volume_flush(w.f));
    T_ERRNO(ENOSPC, volume_fsync(log));
    put(w.f, "x", 0);
    assert_int_equal(volume_write(log, "x", 1, 0, &root), -ENOSPC);
    T_OK(volume_flush(log));
    volume_file_close(log);
    pair_end(&w);
}

T_MAIN(T(a_write_is_seen_here_at_once_and_there_after_the_flush),
       T(a_small_file_costs_two_requests),
       T(an_idle_mount_costs_the_cluster_at_most_64_bytes_in_a_shard),
       T(reading_a_small_file_costs_two_requests), T(a_reader_sees_a_file_grow_elsewhere),
       T(a_sync_of_a_clean_file_asks_nothing), T(the_flusher_writes_what_nobody_flushed),
       T(what_waits_in_many_files_together_has_a_limit),
       T(a_large_file_comes_back_as_it_was_written),
       T(a_file_tells_which_nodes_hold_its_bytes_and_which_of_them_sent_them),
       T(holes_read_zeros_and_cost_nothing), T(what_a_truncate_cut_never_comes_back),
       T(a_large_file_is_emptied_by_ranges), T(what_a_crash_left_behind_the_end_is_not_shown),
       T(what_a_crash_left_is_not_shown_before_a_write_that_is_buffered),
       T(a_page_of_a_large_file_is_one_request), T(a_few_bytes_in_each_of_many_blocks_are_written),
       T(a_page_of_a_mapping_is_written_in_place_under_o_append),
       T(a_synchronous_handle_is_durable_when_the_write_returns),
       T(punched_and_zeroed_ranges_read_zeros), T(a_write_by_others_drops_setuid),
       T(setattr_comes_after_what_was_written), T(chown_drops_setuid_of_files_only),
       T(an_unlinked_file_lives_while_it_is_open_anywhere), T(all_blocks_of_an_unlinked_file_go),
       T(a_file_that_went_with_its_mounts_session_is_reclaimed_while_it_is_open),
       T(orphans_of_a_mount_that_ended_are_found),
       T(a_file_whose_removal_was_refused_and_done_all_the_same_is_reclaimed),
       T(a_failed_flush_is_told_to_each_handle_once),
       T(a_write_that_meets_the_error_of_a_flush_tells_it_once))
