/* SPDX-License-Identifier: Apache-2.0 */
/* Taking, finding and reading snapshots through a volume. */
#include "fs/snapshot_pool.h"
#include "tests/unit/fs/volume_t.h"

#define LARGE (FS_INODE_STRIPE + 4 * FS_BLOCK)

static uint64_t take(struct volume *v, const char *name)
{
    struct snapshot_info s;
    T_OK(volume_take_snapshot(v, name, SNAPSHOT_MANUAL, &s));
    return s.number;
}

static struct volume *at(struct volume *v, uint64_t number)
{
    struct volume *snapshot;
    T_OK(volume_at(v, number, &snapshot));
    return snapshot;
}

static void overwrite(struct volume *v, fs_ino ino, char c, size_t n)
{
    struct volume_file *f = open_file(v, ino, O_RDWR);
    put_many(f, c, n, 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
}

static void assert_listed(struct volume *v, fs_ino dir, uint64_t after, const char *expected)
{
    g_autofree struct snapshot_info *all = NULL;
    g_autoptr(GString) names = g_string_new(NULL);
    size_t n;
    T_OK(volume_list_snapshots(v, dir, after, &all, &n));
    for (size_t i = 0; i < n; i++)
        g_string_append_printf(names, "%s%s", i ? " " : "", all[i].name);
    assert_string_equal(names->str, expected);
}

TEST(each_snapshot_keeps_the_contents_of_its_time)
{
    struct pair p = pair_begin();
    fs_ino ino = saved_large(&p.a, LARGE, 'a');
    uint64_t first = take(p.a.v, "first");
    overwrite(p.a.v, ino, 'b', LARGE);
    uint64_t second = take(p.a.v, "second");
    T_OK(volume_unlink(p.a.v, FS_ROOT, "f", &root));
    struct volume *old = at(p.b.v, first), *newer = at(p.b.v, second);
    assert_int_equal(find(old, FS_ROOT, "f"), ino);
    assert_true(holds(old, ino, LARGE, 'a'));
    assert_true(holds(newer, ino, LARGE, 'b'));
    assert_int_equal(find(p.b.v, FS_ROOT, "f"), 0);
    volume_release(old);
    volume_release(newer);
    pair_end(&p);
}

TEST(a_snapshot_has_what_its_mount_had_only_buffered)
{
    struct pair p = patient_pair();
    struct volume_file *f = create_file(p.a.v, "f", O_RDWR);
    put(f, "buffered", 0);
    struct volume *s = at(p.b.v, take(p.a.v, "s"));
    assert_string_equal(text_of(s, volume_file_ino(f)), "buffered");
    volume_release(s);
    volume_file_close(f);
    pair_end(&p);
}

TEST(a_snapshot_refuses_changes)
{
    struct pair p = pair_begin();
    fs_ino ino = saved(&p.a, "old");
    struct volume *s = at(p.a.v, take(p.a.v, "s"));
    struct volume_file *f;
    T_ERRNO(EROFS, volume_file_open(s, ino, O_WRONLY, &root, &f));
    T_ERRNO(EROFS, volume_file_open(s, ino, O_RDONLY | O_TRUNC, &root, &f));
    T_ERRNO(EROFS, volume_unlink(s, FS_ROOT, "f", &root));
    assert_string_equal(text_of(p.a.v, ino), "old");
    volume_release(s);
    pair_end(&p);
}

TEST(reading_a_snapshot_leaves_the_session_of_its_mount_alone)
{
    struct pair p = pair_begin();
    fs_ino ino = saved(&p.a, "old");
    uint64_t session = client_session(p.a.client);
    struct volume *s = at(p.a.v, take(p.a.v, "s"));
    assert_string_equal(text_of(s, ino), "old");
    assert_int_equal(client_session(p.a.client), session);
    volume_release(s);
    pair_end(&p);
}

TEST(a_snapshot_that_another_mount_removed_is_stale_and_never_zeros)
{
    struct pair p = pair_begin();
    fs_ino ino = saved_large(&p.a, LARGE, 'a');
    uint64_t number = take(p.a.v, "s");
    struct volume *s = at(p.b.v, number), *again;
    struct volume_file *f = open_file(s, ino, O_RDONLY);
    struct volume_attr a;
    char byte;
    T_OK(volume_remove_snapshot(p.a.v, "s"));
    T_ERRNO(ESTALE, (int)volume_read(f, &byte, 1, LARGE - 1));
    T_ERRNO(ESTALE, (int)volume_read(f, &byte, 1, 0));
    T_ERRNO(ESTALE, volume_lookup(s, FS_ROOT, "f", &a));
    T_ERRNO(ESTALE, volume_at(p.b.v, number, &again));
    volume_file_close(f);
    volume_release(s);
    pair_end(&p);
}

TEST(a_name_that_is_used_again_leads_to_the_new_snapshot)
{
    struct pair p = pair_begin();
    struct snapshot_info s;
    uint64_t first = take(p.a.v, "s");
    T_OK(volume_find_snapshot(p.a.v, "s", &s));
    assert_int_equal(s.number, first);
    T_OK(volume_remove_snapshot(p.b.v, "s"));
    uint64_t second = take(p.a.v, "s");
    T_OK(volume_find_snapshot(p.a.v, "s", &s));
    assert_int_equal(s.number, second);
    T_OK(volume_remove_snapshot(p.a.v, "s"));
    T_ERRNO(ENOENT, volume_find_snapshot(p.a.v, "s", &s));
    pair_end(&p);
}

TEST(a_new_snapshot_of_another_mount_is_found_at_once)
{
    struct pair p = pair_begin();
    struct snapshot_info s;
    T_ERRNO(ENOENT, volume_find_snapshot(p.b.v, "s", &s));
    (void)take(p.a.v, "s");
    T_OK(volume_find_snapshot(p.b.v, "s", &s));
    pair_end(&p);
}

TEST(the_time_of_the_last_change_is_cached_only_while_names_are_looked_up)
{
    struct pair p = pair_begin();
    struct snapshot_info s;
    uint64_t ns;
    T_OK(volume_snapshots_changed(p.b.v, &ns));
    assert_int_equal(ns, 0);
    T_OK(volume_take_snapshot(p.a.v, "s", SNAPSHOT_MANUAL, &s));
    T_OK(volume_snapshots_changed(p.b.v, &ns));
    assert_int_equal(ns, s.time);
    p.b.v->snapshots->catalog_ns += UINT64_C(1) << 60; /* it does not expire */
    T_OK(volume_find_snapshot(p.b.v, "s", &s));
    (void)make_dir(p.a.v, FS_ROOT, "later");
    T_OK(volume_take_snapshot(p.a.v, "t", SNAPSHOT_MANUAL, &s));
    T_OK(volume_snapshots_changed(p.b.v, &ns));
    assert_true(ns < s.time);
    assert_listed(p.b.v, FS_ROOT, 0, "s t");
    T_OK(volume_snapshots_changed(p.b.v, &ns));
    assert_int_equal(ns, s.time);
    pair_end(&p);
}

TEST(a_directory_lists_the_snapshots_that_have_it_except_those_of_jobs)
{
    struct pair p = pair_begin();
    struct snapshot_info job;
    uint64_t before = take(p.a.v, "before");
    fs_ino dir = make_dir(p.a.v, FS_ROOT, "d");
    for (char name[] = "a"; name[0] <= 'j'; name[0]++) /* more than are asked at once */
        (void)take(p.a.v, name);
    T_OK(volume_take_snapshot(p.a.v, "job", SNAPSHOT_JOB, &job));
    assert_listed(p.b.v, dir, 0, "a b c d e f g h i j");
    assert_listed(p.b.v, FS_ROOT, 0, "before a b c d e f g h i j");
    assert_listed(p.b.v, FS_ROOT, before + 8, "i j");
    T_ERRNO(ENOENT, volume_find_snapshot(p.b.v, "job", &job));
    T_ERRNO(ENOENT, volume_remove_snapshot(p.b.v, "job"));
    pair_end(&p);
}

TEST(each_reason_to_refuse_a_snapshot_has_its_errno)
{
    struct pair p = pair_begin();
    struct snapshot_info s;
    T_ERRNO(EINVAL, volume_take_snapshot(p.a.v, "a..b", SNAPSHOT_MANUAL, &s));
    for (unsigned i = 0; i < SNAPSHOTS_MAX; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        (void)take(p.a.v, name);
    }
    T_ERRNO(EEXIST, volume_take_snapshot(p.a.v, "0", SNAPSHOT_MANUAL, &s));
    T_ERRNO(EMLINK, volume_take_snapshot(p.a.v, "s", SNAPSHOT_MANUAL, &s));
    pair_end(&p);
}

/* --- caches --- */

static bool add_name(void *names, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                     uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    g_ptr_array_add(names, g_strdup(name));
    return true;
}

/* As `ls -l` does. */
static void look_at_all(struct volume *v, fs_ino dir)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    T_OK(volume_readdir(v, dir, 0, false, add_name, names));
    for (guint i = 0; i < names->len; i++)
        assert_int_not_equal(find(v, dir, names->pdata[i]), 0);
}

static fs_ino full_directory(struct volume *v, unsigned n, const char *target)
{
    fs_ino dir = make_dir(v, FS_ROOT, "d");
    for (unsigned i = 0; i < n; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        struct volume_attr a;
        T_OK(volume_mknod(v, dir, name, &root, S_IFLNK, 0, target, &a));
    }
    return dir;
}

TEST(a_walk_of_a_snapshot_needs_no_more_requests_than_a_live_one_and_the_second_none)
{
    struct pair p = pair_begin();
    fs_ino dir = full_directory(p.a.v, 300, "target");
    struct volume *s = at(p.b.v, take(p.a.v, "s"));
    unsigned start = fake_reads(p.b.client);
    look_at_all(p.b.v, dir);
    unsigned live = fake_reads(p.b.client) - start;
    look_at_all(s, dir);
    unsigned both = fake_reads(p.b.client);
    assert_in_range(both - start - live, 1, live);
    look_at_all(s, dir);
    assert_int_equal(fake_reads(p.b.client), both);
    volume_release(s);
    pair_end(&p);
}

TEST(the_caches_of_all_snapshots_share_one_limit)
{
    enum { LINKS = 400, SNAPSHOTS = 48 };
    static_assert((size_t)LINKS * SNAPSHOTS * FS_SYMLINK_MAX > SNAPSHOT_CACHE_BYTES, "too small");
    struct pair p = pair_begin();
    g_autofree char *target = g_strnfill(FS_SYMLINK_MAX, 'x');
    fs_ino dir = full_directory(p.a.v, LINKS, target);
    struct volume *held[SNAPSHOTS];
    size_t bytes = 0;
    for (unsigned i = 0; i < SNAPSHOTS; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        uint64_t number = take(p.a.v, name);
        held[i] = at(p.a.v, number); /* as by an open file */
        struct volume *s = at(p.a.v, number);
        look_at_all(s, dir);
        volume_release(s);
    }
    for (unsigned i = 0; i < SNAPSHOTS; i++)
        bytes += cache_bytes(held[i]->cache);
    assert_in_range(bytes, SNAPSHOT_CACHE_BYTES / 2, SNAPSHOT_CACHE_BYTES);
    for (unsigned i = 0; i < SNAPSHOTS; i++)
        volume_release(held[i]);
    assert_int_equal(p.a.v->snapshots->by_use.length, SNAPSHOT_IDLE_MAX);
    pair_end(&p);
}

#define CYCLED (SNAPSHOT_IDLE_MAX + 8)

/* In snapshot n the file has n bytes. */
static void *read_sizes(void *live)
{
    for (uint64_t i = 0; i < 5 * CYCLED; i++) {
        struct volume *s = at(live, i % CYCLED + 1);
        assert_int_equal(attr_of(s, find(s, FS_ROOT, "f")).size, volume_snapshot(s));
        volume_release(s);
    }
    return NULL;
}

TEST(threads_share_volumes_that_are_opened_and_closed_meanwhile)
{
    struct pair p = pair_begin();
    fs_ino ino = make_file(p.a.v, FS_ROOT, "f");
    pthread_t threads[3];
    for (uint64_t n = 1; n <= CYCLED; n++) {
        g_autofree char *name = g_strdup_printf("%u", (unsigned)n);
        resize(p.a.v, ino, n);
        assert_int_equal(take(p.a.v, name), n);
    }
    for (unsigned i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_create(&threads[i], NULL, read_sizes, p.b.v), 0);
    for (unsigned i = 0; i < ARRAY_LEN(threads); i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    pair_end(&p);
}

T_MAIN()
