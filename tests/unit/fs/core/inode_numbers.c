/* SPDX-License-Identifier: Apache-2.0 */
/* Mounts take ranges of inode numbers as they need them. */
#include "tests/unit/fs/writeback/writeback_t.h"

#define THREADS 4

static uint64_t mount_numbers_taken(const struct mount *m)
{
    struct ino_range probe = {0};
    T_OK(volume_take_inos(m->v, 1, &probe));
    return ino_mount(probe.next) - 1;
}

/* As if so many inodes had been created. */
static void leave_one_delegated_number(const struct mount *m)
{
    struct writeback *wb = writeback_of(m);
    pthread_mutex_lock(&wb->lock);
    for (struct ino_range r = wb->placement.inos; !ino_range_is_empty(&r);
         (void)ino_range_pop(&r, 0))
        wb->placement.inos = r;
    pthread_mutex_unlock(&wb->lock);
}

TEST(the_files_of_several_mounts_differ_in_32_bits_across_their_ranges)
{
    struct pair p = pair_begin();
    g_autoptr(GHashTable) seen = g_hash_table_new(NULL, NULL);
    struct volume *volumes[] = {p.a.v, p.b.v};
    const fs_ino dirs[] = {make_dir(p.a.v, FS_ROOT, "a"), make_dir(p.b.v, FS_ROOT, "b")};
    for (unsigned i = 0; i < 2 * 3 * INO_PER_MOUNT; i++) {
        uint32_t low = (uint32_t)make_file(volumes[i % 2], dirs[i % 2], numbered(i));
        assert_true(g_hash_table_add(seen, GUINT_TO_POINTER(low)));
    }
    pair_end(&p);
}

static void *take_numbers(void *volume)
{
    fs_ino ino;
    for (unsigned i = 0; i < 16 * INO_PER_MOUNT / THREADS; i++)
        if (volume_new_ino(volume, FS_ROOT, 0, &ino))
            return volume;
    return NULL;
}

TEST(threads_that_run_out_together_take_one_range)
{
    SKIP_WITH_WRITEBACK("that has a second range");
    struct pair p = pair_begin();
    uint64_t before = mount_numbers_taken(&p.b);
    GThread *threads[THREADS];
    for (unsigned i = 0; i < THREADS; i++)
        threads[i] = g_thread_new(NULL, take_numbers, p.a.v);
    for (unsigned i = 0; i < THREADS; i++)
        assert_null(g_thread_join(threads[i]));
    assert_int_equal(mount_numbers_taken(&p.b) - before,
                     15 + 1); /* it had one; the probe takes one */
    pair_end(&p);
}

TEST(write_back_goes_on_logging_in_a_new_range)
{
    struct pair p = writeback_pair();
    leave_one_delegated_number(&p.a);
    fs_ino last = make_file(p.a.v, p.ino, "last");
    uint64_t logged = stats_of(&p.a).logged;
    fs_ino first = make_file(p.a.v, p.ino, "first");
    assert_true(ino_mount(first) > ino_mount(last));
    assert_int_equal(stats_of(&p.a).logged, logged + 1);
    pair_end(&p);
}

TEST(files_of_a_new_range_need_no_take_of_their_own)
{
    const unsigned files = 20;
    struct pair p = writeback_pair();
    leave_one_delegated_number(&p.a);
    make_file(p.a.v, p.ino, "last");
    make_file(p.a.v, p.ino, "first");
    uint64_t takes = stats_of(&p.a).takes;
    for (unsigned i = 0; i < files; i++)
        make_file(p.a.v, p.ino, numbered(i));
    /* The current shard is taken in the background, perhaps only now. */
    assert_in_range(stats_of(&p.a).takes - takes, 0, files / 2);
    pair_end(&p);
}

TEST(a_logged_inode_of_a_new_range_is_recalled_by_its_number_alone)
{
    struct pair p = writeback_pair();
    leave_one_delegated_number(&p.a);
    make_file(p.a.v, p.ino, "last");
    assert_string_equal(text_of(p.b.v, save_in(p.a.v, p.ino, "first", "contents")), "contents");
    pair_end(&p);
}

static void make_files(const struct pair *p, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++)
        make_file(p->a.v, p->ino, numbered(i));
}

static unsigned reads_to_find(const struct pair *p, unsigned files)
{
    const unsigned before = fake_reads(p->a.client);
    for (unsigned i = 0; i < files; i++)
        assert_true(find(p->a.v, p->ino, numbered(i)));
    return fake_reads(p->a.client) - before;
}

TEST(an_adjoining_range_costs_one_take_and_no_read)
{
    struct pair p = writeback_pair();
    leave_one_delegated_number(&p.a); /* the second mount's numbers follow the first range */
    make_files(&p, 0, 10);
    (void)reads_to_find(&p, 10);
    const struct writeback_stats before = stats_of(&p.a);
    leave_one_delegated_number(&p.a);
    make_files(&p, 10, 30);
    assert_int_equal(reads_to_find(&p, 30), 0);
    assert_int_equal(stats_of(&p.a).returns, before.returns);
    assert_in_range(stats_of(&p.a).takes - before.takes, 1, 2); /* and perhaps the current shard */
    assert_string_equal(text_of(p.b.v, save_in(p.a.v, p.ino, "new", "contents")), "contents");
    pair_end(&p);
}

/* The first mount has created many files, and then some in a range that does not adjoin. */
#define MANY 1100
static struct pair beyond_a_gap(void)
{
    struct pair p = writeback_pair();
    make_files(&p, 0, MANY - 20);
    leave_one_delegated_number(&p.a);
    make_files(&p, MANY - 20, MANY);
    return p;
}

TEST(a_busy_delegation_keeps_its_cache_beyond_another_mounts_numbers)
{
    struct pair p = beyond_a_gap();
    assert_int_equal(reads_to_find(&p, MANY), 0);
    assert_int_equal(stats_of(&p.a).returns, 0);
    assert_in_range(stats_of(&p.a).takes, 2, 10);
    assert_string_equal(text_of(p.b.v, save_in(p.a.v, p.ino, "new", "contents")), "contents");
    pair_end(&p);
}

TEST(a_delegation_never_covers_another_mounts_numbers)
{
    struct pair p = beyond_a_gap();
    struct volume_attr a;
    const fs_ino theirs = ino_make(ino_shard(p.ino), 0, 0) | p.b.v->core->inos.next;
    T_ERRNO(ESTALE, volume_getattr(p.b.v, theirs, &a));
    assert_int_equal(stats_of(&p.a).recalls, 0);
    pair_end(&p);
}

T_MAIN()
