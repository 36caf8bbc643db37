/* SPDX-License-Identifier: Apache-2.0 */
/* What snapshots and clones get of changes that are only logged. */
#include "cluster/base/proto/snapshot.h"
#include "tests/unit/fs/writeback/writeback_t.h"

#define FILES 200
#define LARGE (MIB(1) + FS_BLOCK)

/* Release it. */
static struct volume *take(struct volume *v, const char *name)
{
    struct snapshot_info s;
    struct volume *snapshot;
    T_OK(volume_take_snapshot(v, name, SNAPSHOT_MANUAL, &s));
    T_OK(volume_at(v, s.number, &snapshot));
    return snapshot;
}

TEST(a_snapshot_has_all_that_its_own_mount_has_logged_or_buffered)
{
    struct pair p = writeback_pair();
    fs_ino closed = save_in(p.a.v, p.ino, "closed", "logged");
    p.f = create_in(p.a.v, p.ino, "open", 0);
    put(p.f, "buffered", 0);
    struct volume *s = take(p.a.v, "s");
    assert_string_equal(names_in(s, p.ino), "closed open");
    assert_string_equal(text_of(s, closed), "logged");
    assert_string_equal(text_of(s, volume_file_ino(p.f)), "buffered");
    volume_release(s);
    pair_end(&p);
}

TEST(taking_and_reading_a_snapshot_recalls_nothing_from_another_mount)
{
    struct pair p = writeback_pair();
    save_in(p.a.v, p.ino, "sent", "1");
    T_OK(volume_sync(p.a.v));
    save_in(p.a.v, p.ino, "logged", "2");
    struct volume *s = take(p.b.v, "s");
    assert_string_equal(names_in(s, p.ino), "sent");
    assert_true(fake_delegations(p.k, true) > 0);
    assert_string_equal(names_in(p.b.v, p.ino), "logged sent");
    volume_release(s);
    pair_end(&p);
}

struct writer {
    struct volume *v;
    fs_ino dirs[2]; /* file i is made in dirs[i % 2] */
    _Atomic bool done;
};

static void *write_files(void *writer)
{
    struct writer *w = writer;
    for (unsigned i = 0; i < FILES; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        save_in(w->v, w->dirs[i % 2], name, name);
    }
    w->done = true;
    return NULL;
}

/* Only the last file may still lack its contents. */
static void expect_prefix(struct volume *s, const struct writer *w)
{
    bool ended = false;
    for (unsigned i = 0; i < FILES; i++) {
        fs_ino ino = find(s, w->dirs[i % 2], numbered(i));
        if (ino && ended)
            fail_msg("it has file %u, but not all that was done before", i);
        ended = !ino || attr_of(s, ino).size == 0;
        if (!ended)
            assert_string_equal(text_of(s, ino), numbered(i));
    }
}

TEST(a_snapshot_has_a_prefix_of_the_changes_of_another_mount)
{
    struct pair p = writeback_pair();
    struct writer w = {p.a.v, {p.ino, make_dir(p.b.v, FS_ROOT, "e")}};
    struct snapshot_info taken[100];
    unsigned n = 0;
    pthread_t thread;
    TUNE(&p.a, batch_ns, MILLISECONDS(1));
    assert_int_equal(pthread_create(&thread, NULL, write_files, &w), 0);
    for (unsigned seen = 0; n < ARRAY_LEN(taken) && !w.done; n++) {
        T_EVENTUALLY(w.done || fake_written_behind(p.a.client) > seen);
        seen = fake_written_behind(p.a.client);
        T_OK(volume_take_snapshot(p.b.v, numbered(n), SNAPSHOT_MANUAL, &taken[n]));
    }
    assert_int_equal(pthread_join(thread, NULL), 0);
    for (unsigned i = 0; i < n; i++) {
        struct volume *s;
        T_OK(volume_at(p.b.v, taken[i].number, &s));
        expect_prefix(s, &w);
        volume_release(s);
    }
    pair_end(&p);
}

/* --- clones ----------------------------------------------------------------------------------- */

/* Its first MiB is logged, and the rest is a hole. */
static struct volume_file *logged_source(struct pair *p)
{
    struct volume_file *f = create_in(p->a.v, p->ino, "source", 0);
    put_many(f, 'a', FS_INODE_STRIPE + FS_BLOCK, 0);
    T_OK(volume_flush(f));
    resize(p->a.v, volume_file_ino(f), LARGE);
    return f;
}

static void expect_source(struct volume *v, fs_ino ino)
{
    assert_int_equal(attr_of(v, ino).size, LARGE);
    assert_int_equal(byte_at(v, ino, 0), 'a');
    assert_int_equal(byte_at(v, ino, FS_INODE_STRIPE), 'a');
    assert_int_equal(byte_at(v, ino, LARGE - 1), 0);
}

TEST(a_clone_has_what_any_mount_has_logged_of_its_source)
{
    for (int same = 0; same < 2; same++) {
        struct pair p = writeback_pair();
        struct volume *v = same ? p.a.v : p.b.v;
        struct volume_file *to =
            same ? create_in(v, p.ino, "target", 0) : create_file(v, "target", O_RDWR);
        p.f = logged_source(&p);
        struct volume_file *from = open_file(v, volume_file_ino(p.f), O_RDONLY);
        assert_int_equal(volume_clone(to, from, 0, LARGE), LARGE);
        expect_source(p.a.v, volume_file_ino(to));
        expect_source(p.b.v, volume_file_ino(to));
        volume_file_close(from);
        volume_file_close(to);
        pair_end(&p);
    }
}

TEST(changes_that_are_logged_after_a_clone_reach_only_their_own_file)
{
    struct pair p = writeback_pair();
    p.f = logged_source(&p);
    struct volume_file *to = create_in(p.a.v, p.ino, "target", 0);
    fs_ino source = volume_file_ino(p.f), target = volume_file_ino(to);
    assert_int_equal(volume_clone(to, p.f, 0, LARGE), LARGE);
    put(p.f, "S", FS_INODE_STRIPE + 1);
    put(to, "T", FS_INODE_STRIPE + 2);
    T_OK(volume_flush(p.f));
    T_OK(volume_flush(to));
    for (int i = 0; i < 2; i++) {
        struct volume *v = i ? p.b.v : p.a.v;
        assert_int_equal(byte_at(v, source, FS_INODE_STRIPE + 1), 'S');
        assert_int_equal(byte_at(v, source, FS_INODE_STRIPE + 2), 'a');
        assert_int_equal(byte_at(v, target, FS_INODE_STRIPE + 1), 'a');
        assert_int_equal(byte_at(v, target, FS_INODE_STRIPE + 2), 'T');
    }
    volume_file_close(to);
    pair_end(&p);
}

T_MAIN()
