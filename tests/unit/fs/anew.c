/* SPDX-License-Identifier: Apache-2.0 */
/* Files that are written anew: O_TRUNC or ftruncate(2), then the new text. */
#include "tests/unit/fs/volume_t.h"

TEST(a_text_that_finds_no_room_leaves_the_old_one)
{
    struct pair w = emptied("the old text");
    put(w.f, "new", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_string_equal(text_of(w.a.v, w.ino), "the old text");
    assert_string_equal(text_of(w.b.v, w.ino), "the old text");
    assert_int_equal(attr_of(w.a.v, w.ino).size, 12);
    pair_end(&w);
}

TEST(so_it_does_from_level_2_on)
{
    struct pair w = patient_pair();
    fake_level(w.k, LEVEL_2);
    w.ino = saved(&w.a, "the old text");
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    put(w.f, "new", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "the old text");
    pair_end(&w);
}

TEST(so_does_one_of_a_megabyte)
{
    struct pair w = emptied_large(MIB(2), 'o');
    put_many(w.f, 'n', MIB(1), 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, MIB(2));
    for (uint64_t off = 0; off < MIB(2); off += KIB(32))
        assert_int_equal(byte_at(w.b.v, w.ino, off), 'o');
    pair_end(&w);
}

static void save_anew(size_t old, size_t new, size_t left)
{
    struct pair w = emptied_large(old, 'o');
    fake_nearly_full(w.k, left);
    put_many(w.f, 'n', new, 0);
    int rc = volume_flush(w.f);
    volume_file_close(TAKE(w.f));
    if (rc == 0 ? !holds(w.b.v, w.ino, new, 'n') : !holds(w.b.v, w.ino, old, 'o'))
        fail_msg("%zu bytes over %zu with room for %zu: %d, and the file is neither", new, old,
                 left, rc);
    if (new <= old + left ? rc != 0 : new > old + left + FS_BLOCK && rc != -ENOSPC)
        fail_msg("%zu bytes over %zu with room for %zu: %d", new, old, left, rc);
    size_t size = rc ? old : new;
    assert_int_equal(fake_count_keys(w.k, 'C'), (size + FS_BLOCK - 1) / FS_BLOCK);
    assert_int_equal(attr_of(w.b.v, w.ino).blocks, (size + 511) / 512);
    pair_end(&w);
}

TEST(a_text_of_any_size_replaces_the_old_one_if_it_fits_into_its_room_and_what_is_left)
{
    static const size_t sizes[] = {100,           KIB(100),        MIB(1), MIB(1) + 1000,
                                   KIB(1500) + 1, MIB(2) + KIB(3), MIB(3)};
    static const size_t left[] = {0, KIB(50), MIB(1), KIB(2500)};
    for (unsigned i = 0; i < ARRAY_LEN(sizes); i++)
        for (unsigned j = 0; j < ARRAY_LEN(sizes); j++)
            for (unsigned k = 0; k < ARRAY_LEN(left); k++)
                save_anew(sizes[i], sizes[j], left[k]);
}

/* The file's buffer takes 4 MiB while there is room. */
TEST(so_does_a_text_that_is_longer_than_a_buffer)
{
    save_anew(MIB(5), MIB(9), MIB(3));
    save_anew(MIB(5), MIB(9), MIB(4));
    save_anew(MIB(11), MIB(11), 0);
}

TEST(so_does_one_with_holes)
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
TEST(so_does_one_whose_blocks_are_larger_than_the_old_ones_if_there_is_room_for_that)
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

TEST(a_program_that_goes_on_after_a_long_text_found_no_room_writes_into_an_empty_file)
{
    struct pair w = emptied_large(KIB(1500), 'o');
    fake_nearly_full(w.k, MIB(1));
    put_many(w.f, 'n', MIB(3), 0);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    put(w.f, "two", 0);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "two");
    pair_end(&w);
}

/* Both know the file as it was before. */
TEST(a_long_text_that_finds_no_room_leaves_what_another_mount_saved)
{
    struct pair w = emptied_large(KIB(1500), 'o');
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY | O_TRUNC);
    put_many(f, 'b', KIB(1900), 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    fake_full(w.k, true);
    put_many(w.f, 'n', KIB(3500), 0); /* more than both have left */
    T_ERRNO(ENOSPC, volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_true(holds(w.b.v, w.ino, KIB(1900), 'b'));
    pair_end(&w);
}

TEST(a_text_that_is_too_long_to_wait_leaves_the_old_one)
{
    struct pair w = emptied_large(MIB(2), 'o');
    char *text = g_malloc0(MIB(1));
    int64_t got = MIB(1);
    fake_full(w.k, true);
    for (uint64_t off = 0; got == MIB(1) && off < MIB(20); off += MIB(1))
        got = volume_write(w.f, text, MIB(1), off, &root);
    assert_int_equal(got, -ENOSPC);
    g_free(text);
    volume_file_close(TAKE(w.f));
    assert_true(holds(w.b.v, w.ino, MIB(2), 'o'));
    pair_end(&w);
}

TEST(it_costs_one_write)
{
    struct pair w = patient_pair();
    fs_ino ino = saved(&w.a, "the old text");
    unsigned writes = fake_writes(w.a.client);
    struct volume_file *f = open_file(w.a.v, ino, O_WRONLY | O_TRUNC);
    put(f, "new", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    assert_string_equal(text_of(w.b.v, ino), "new");
    pair_end(&w);
}

TEST(it_is_empty_here_at_once_and_there_after_the_close)
{
    struct pair w = patient_pair();
    fs_ino ino = saved(&w.a, "old");
    struct volume_file *reader = open_file(w.a.v, ino, O_RDONLY), *f;
    struct volume_attr before = attr_of(w.a.v, ino), a;
    char c;
    f = open_file(w.a.v, ino, O_WRONLY | O_TRUNC);
    assert_int_equal(volume_read(reader, &c, 1, 0), 0);
    T_OK(volume_stat(w.a.v, ino, &a)); /* as cp(1) does before it writes */
    assert_int_equal(a.size, 0);
    assert_true(a.mtime_ns > before.mtime_ns && a.ctime_ns > before.ctime_ns);
    assert_string_equal(text_of(w.b.v, ino), "old");
    T_OK(volume_flush(f));
    assert_int_equal(attr_of(w.b.v, ino).size, 0);
    assert_true(attr_of(w.b.v, ino).mtime_ns > before.mtime_ns);
    volume_file_close(f);
    volume_file_close(reader);
    pair_end(&w);
}

TEST(what_is_emptied_and_kept_open_is_empty_there_soon)
{
    struct pair w = pair_begin();
    w.ino = saved(&w.a, "old");
    w.f = open_file(w.a.v, w.ino, O_WRONLY | O_TRUNC);
    T_EVENTUALLY(attr_of(w.b.v, w.ino).size == 0);
    pair_end(&w);
}

/* `command > file`: the shell has two descriptors, and closes one before the command writes. */
TEST(a_command_of_the_shell_that_finds_no_room_leaves_the_old_text)
{
    struct pair w = patient_pair();
    fs_ino ino = saved(&w.a, "old");
    for (unsigned i = 0; i < 2; i++) {
        struct volume_file *f = open_file(w.a.v, ino, O_WRONLY | O_TRUNC);
        fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
        T_OK(volume_flush(f));
        assert_int_equal(attr_of(w.a.v, ino).size, 0);
        assert_string_equal(text_of(w.b.v, ino), "old");
        put(f, "new", 0);
        if (i == 0)
            fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
        assert_int_equal(volume_flush(f), i == 0 ? -ENOSPC : 0);
        volume_file_close(f);
        assert_string_equal(text_of(w.a.v, ino), i == 0 ? "old" : "new");
        assert_string_equal(text_of(w.b.v, ino), i == 0 ? "old" : "new");
    }
    pair_end(&w);
}

/* The flusher comes, or a look at the file, before the writer is done. */
TEST(a_text_that_is_not_whole_yet_waits_for_room_with_its_beginning)
{
    struct pair w = emptied("the old text");
    put(w.f, "the new", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    struct volume_attr a;
    T_OK(volume_stat(w.a.v, w.ino, &a));
    assert_int_equal(a.size, 7);
    assert_string_equal(text_of(w.b.v, w.ino), "the old text");
    put(w.f, " text", 7);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "the new text");
    volume_file_close(TAKE(w.f));
    pair_end(&w);
}

/* Or all writers of the mount would wait until it is closed. */
TEST(when_memory_is_short_a_text_does_not_wait_for_room)
{
    struct pair w = emptied("the old text");
    put(w.f, "new", 0);
    fake_full(w.k, true);
    w.a.v->buffer_total_max = 1;
    (void)flushers_hurry(w.a.v);
    T_EVENTUALLY(__atomic_load_n(&w.a.v->dirty_bytes, __ATOMIC_RELAXED) == 0);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "the old text");
    volume_file_close(TAKE(w.f));
    pair_end(&w);
}

struct scattered {
    struct volume_file *f;
    unsigned blocks;
};

/* A byte in each of the next blocks: as many as a buffer takes. */
static void write_scattered(void *arg)
{
    struct scattered *s = arg;
    for (unsigned i = 0; i < EXTENTS_MAX; i++)
        put(s->f, "x", s->blocks++ * FS_BLOCK);
}

TEST(a_text_that_outgrows_its_buffer_does_not_wait_for_room)
{
    struct pair w = emptied("old");
    struct scattered s = {.f = w.f};
    struct volume_attr a;
    write_scattered(&s);
    for (unsigned i = 0; i < 3; i++) { /* while these are on their way, more come */
        fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
        fake_before_write_by(w.a.client, pthread_self(), write_scattered, &s);
        T_OK(volume_stat(w.a.v, w.ino, &a));
    }
    fake_before_write(w.a.client, 0, NULL, NULL);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

TEST(a_file_is_emptied_to_make_room)
{
    struct pair w = emptied("old");
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 0);
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    pair_end(&w);
}

TEST(an_editor_that_cuts_an_open_file_keeps_the_old_text_too)
{
    struct pair w = patient_pair();
    struct volume_attr a = {0};
    fs_ino ino = saved(&w.a, "old");
    struct volume_file *f = open_file(w.a.v, ino, O_RDWR);
    T_OK(volume_setattr(w.a.v, ino, &root, VOLUME_SIZE | VOLUME_BUFFERED, &a, &a));
    assert_int_equal(a.size, 0);
    put(f, "new", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_flush(f));
    assert_string_equal(text_of(w.a.v, ino), "old");
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_program_that_goes_on_after_there_was_no_room_writes_into_an_empty_file)
{
    struct pair w = emptied("the old text");
    put(w.f, "one", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    put(w.f, "two", 3);
    T_OK(volume_flush(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, 6);
    assert_int_equal(byte_at(w.b.v, w.ino, 0), 0);
    assert_int_equal(byte_at(w.b.v, w.ino, 3), 't');
    pair_end(&w);
}

TEST(setuid_goes_with_the_old_text)
{
    struct pair w = patient_pair();
    struct volume_attr a = {.mode = 06755};
    struct volume_file *f;
    fs_ino ino = saved(&w.a, "old");
    T_OK(volume_setattr(w.b.v, ino, &root, VOLUME_MODE, &a, &a));
    T_OK(volume_file_open(w.a.v, ino, O_WRONLY | O_TRUNC, &user, &f));
    assert_int_equal(attr_of(w.b.v, ino).mode & 07777, 0755);
    volume_file_close(f);
    pair_end(&w);
}

/* The n-th write of a save fails. True: there is no such write. */
static bool survives_write(unsigned n, uint64_t old, bool short_of_room)
{
    enum { TEXT = KIB(1500) }; /* it wakes no flusher */
    struct pair w = emptied_large(old, 'o');
    if (short_of_room)
        fake_nearly_full(w.k, MIB(10));
    char *data = g_malloc(TEXT);
    memset(data, 'n', TEXT);
    fake_fail_write(w.a.client, n, -ERR_IO);
    int64_t got = volume_write(w.f, data, TEXT, 0, &root);
    int rc = volume_flush(w.f);
    uint64_t size = attr_of(w.b.v, w.ino).size;
    char first = (char)byte_at(w.b.v, w.ino, 0);
    for (uint64_t off = 0; off < size; off += KIB(32))
        assert_int_equal(byte_at(w.b.v, w.ino, off), first);
    assert_true(first == 'n' || size == old);
    resize(w.b.v, w.ino, MIB(6));
    for (uint64_t off = MAX(size, KIB(1)); off < MIB(6); off += KIB(32))
        assert_int_equal(byte_at(w.b.v, w.ino, off), 0);
    g_free(data);
    pair_end(&w);
    return got == TEXT && rc == 0;
}

/* A large text is written in steps: a crash between them leaves its beginning. */
TEST(no_crash_mixes_old_and_new)
{
    static const uint64_t sizes[] = {KIB(10), MIB(1) + KIB(70), MIB(5)};
    for (unsigned i = 0; i < 2 * ARRAY_LEN(sizes); i++) {
        unsigned n = 1;
        while (!survives_write(n, sizes[i / 2], i % 2))
            n++;
        assert_true(n > 1);
    }
}

TEST(a_text_that_ends_with_zeros_has_all_of_them)
{
    struct pair w = emptied_large(KIB(300), 'o');
    fake_nearly_full(w.k, MIB(10));
    put_many(w.f, 'n', MIB(1), 0);
    put_many(w.f, 0, KIB(384), MIB(1));
    T_OK(volume_flush(w.f));
    assert_int_equal(attr_of(w.b.v, w.ino).size, MIB(1) + KIB(384));
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1) - 1), 'n');
    assert_int_equal(byte_at(w.b.v, w.ino, MIB(1)), 0);
    pair_end(&w);
}

TEST(what_is_written_far_behind_shows_no_old_bytes)
{
    static const uint64_t offs[] = {100, KIB(70), KIB(200), MIB(1), MIB(17), GIB(1)};
    for (unsigned i = 0; i < ARRAY_LEN(offs); i++) {
        struct pair w = emptied_large(MIB(2), 'o');
        put(w.f, "a", 0);
        put(w.f, "b", offs[i]);
        T_OK(volume_flush(w.f));
        assert_int_equal(attr_of(w.b.v, w.ino).size, offs[i] + 1);
        assert_int_equal(byte_at(w.b.v, w.ino, 0), 'a');
        assert_int_equal(byte_at(w.b.v, w.ino, offs[i]), 'b');
        for (uint64_t off = 1; off < MIN(offs[i], MIB(2)); off += KIB(32))
            assert_int_equal(byte_at(w.b.v, w.ino, off), 0);
        pair_end(&w);
    }
}

/* --- two mounts ------------------------------------------------------------------------------- */

static void save_in_between(void *arg)
{
    struct mount *m = arg;
    struct volume_file *f = open_file(m->v, find(m->v, FS_ROOT, "f"), O_WRONLY | O_TRUNC);
    put(f, "the other text", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
}

TEST(of_two_who_save_a_file_the_last_one_is_read)
{
    struct pair w = emptied("old");
    put(w.f, "mine", 0);
    fake_before_write(w.a.client, 1, save_in_between, &w.b);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "mine");
    pair_end(&w);
}

TEST(a_text_saved_elsewhere_since_it_was_emptied_stays)
{
    struct pair w = emptied("old");
    save_in_between(&w.b);
    T_OK(volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_string_equal(text_of(w.a.v, w.ino), "the other text");
    pair_end(&w);
}

TEST(what_is_appended_elsewhere_since_it_was_emptied_stays)
{
    struct pair w = emptied("old");
    struct volume_file *log = open_file(w.b.v, w.ino, O_WRONLY | O_APPEND);
    put(log, "line", 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(attr_of(w.a.v, w.ino).size, 7);
    assert_int_equal(byte_at(w.a.v, w.ino, 0), 0);
    assert_int_equal(byte_at(w.a.v, w.ino, 3), 'l');
    volume_file_close(log);
    pair_end(&w);
}

/* Parallel programs share an output file so: one truncates it, then each writes its own part. */
TEST(what_another_mount_syncs_after_a_truncation_stays)
{
    struct pair w = emptied("the old contents");
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put(w.f, "one ", 0);
    put(f, "two", 4);
    T_OK(volume_fsync(f));
    volume_file_close(f);
    T_OK(volume_flush(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "one two");
    pair_end(&w);
}

TEST(what_was_appended_elsewhere_before_goes)
{
    struct pair w = patient_pair();
    struct volume_attr a = {0};
    fs_ino ino = saved(&w.a, "old");
    struct volume_file *f = open_file(w.a.v, ino, O_RDWR);
    struct volume_file *log = open_file(w.b.v, ino, O_WRONLY | O_APPEND);
    put(log, "line", 0);
    T_OK(volume_setattr(w.a.v, ino, &root, VOLUME_SIZE | VOLUME_BUFFERED, &a, &a));
    T_OK(volume_flush(f));
    assert_int_equal(attr_of(w.b.v, ino).size, 0);
    volume_file_close(f);
    volume_file_close(log);
    pair_end(&w);
}

static void grow_in_between(void *arg)
{
    struct pair *w = arg;
    resize(w->b.v, w->ino, MIB(2));
}

/* The other mount changed the file, and this one has heard of it; then the other one cut it. */
TEST(a_text_that_is_tried_again_is_whole_though_others_cut_the_file_and_grow_it)
{
    struct pair w = emptied_large(MIB(2), 'o');
    put(w.f, "new", 0);
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    struct volume_file *g = open_file(w.b.v, w.ino, O_WRONLY);
    put(g, "other", 0);
    T_OK(volume_flush(g));
    volume_file_close(g);
    (void)attr_of(w.a.v, w.ino);
    resize(w.b.v, w.ino, 0);
    put_many(w.f, 'n', KIB(300), 0);
    fake_before_write(w.a.client, 2, grow_in_between, &w); /* the one after the blocks */
    T_OK(volume_flush(w.f));
    for (uint64_t off = 0; off < KIB(300); off += KIB(50))
        assert_int_equal(byte_at(w.b.v, w.ino, off), 'n');
    pair_end(&w);
}

/* They would not tell that they emptied it, too. */
TEST(while_there_are_older_mounts_a_file_is_cut_when_it_is_opened)
{
    struct pair w = patient_pair();
    fake_level(w.k, LEVEL_1);
    fs_ino ino = saved(&w.a, "old");
    struct volume_file *f = open_file(w.a.v, ino, O_WRONLY | O_TRUNC);
    assert_int_equal(attr_of(w.b.v, ino).size, 0);
    volume_file_close(f);
    pair_end(&w);
}

/* The mount ends with the file emptied and nothing written. */
TEST(a_program_that_dies_before_the_first_byte_leaves_the_old_text)
{
    struct pair w = emptied("old");
    put(w.f, "new", 0);
    fake_expire(w.a.client);
    T_ERRNO(EIO, volume_flush(w.f));
    volume_file_close(TAKE(w.f));
    assert_string_equal(text_of(w.b.v, w.ino), "old");
    pair_end(&w);
}

T_MAIN(T(a_text_that_finds_no_room_leaves_the_old_one), T(so_it_does_from_level_2_on),
       T(so_does_one_of_a_megabyte),
       T(a_text_of_any_size_replaces_the_old_one_if_it_fits_into_its_room_and_what_is_left),
       T(so_does_a_text_that_is_longer_than_a_buffer), T(so_does_one_with_holes),
       T(so_does_one_whose_blocks_are_larger_than_the_old_ones_if_there_is_room_for_that),
       T(a_program_that_goes_on_after_a_long_text_found_no_room_writes_into_an_empty_file),
       T(a_long_text_that_finds_no_room_leaves_what_another_mount_saved),
       T(a_text_that_is_too_long_to_wait_leaves_the_old_one),
       T(when_memory_is_short_a_text_does_not_wait_for_room),
       T(a_text_that_outgrows_its_buffer_does_not_wait_for_room),
       T(a_text_that_is_tried_again_is_whole_though_others_cut_the_file_and_grow_it),
       T(it_costs_one_write), T(it_is_empty_here_at_once_and_there_after_the_close),
       T(what_is_emptied_and_kept_open_is_empty_there_soon),
       T(a_command_of_the_shell_that_finds_no_room_leaves_the_old_text),
       T(a_text_that_is_not_whole_yet_waits_for_room_with_its_beginning),
       T(a_file_is_emptied_to_make_room),
       T(an_editor_that_cuts_an_open_file_keeps_the_old_text_too),
       T(a_program_that_goes_on_after_there_was_no_room_writes_into_an_empty_file),
       T(setuid_goes_with_the_old_text), T(no_crash_mixes_old_and_new),
       T(a_text_that_ends_with_zeros_has_all_of_them),
       T(what_is_written_far_behind_shows_no_old_bytes),
       T(of_two_who_save_a_file_the_last_one_is_read),
       T(a_text_saved_elsewhere_since_it_was_emptied_stays),
       T(what_is_appended_elsewhere_since_it_was_emptied_stays),
       T(what_another_mount_syncs_after_a_truncation_stays),
       T(what_was_appended_elsewhere_before_goes),
       T(while_there_are_older_mounts_a_file_is_cut_when_it_is_opened),
       T(a_program_that_dies_before_the_first_byte_leaves_the_old_text))
