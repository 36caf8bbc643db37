/* SPDX-License-Identifier: Apache-2.0 */
/* What changes together lies in one group, unless that would load the groups unevenly. */
#include "tests/unit/fs/writeback/writeback_t.h"

#define FILES 40

static struct pair begin(void)
{
    mounts_writeback = WRITEBACK_NONE;
    return patient_pair();
}

static unsigned stripe_shard(struct volume *v, fs_ino ino, uint64_t stripe)
{
    return schema_block_shard(content_of(v, ino), stripe * BLOCKS_PER_STRIPE + BLOCKS_WITH_INODE,
                              FAKE_SHARDS);
}

static bool is_at_home(struct volume *v, fs_ino ino, uint64_t stripe)
{
    return shards_are_together(v, stripe_shard(v, ino, stripe), ino_shard(ino));
}

static void store(struct volume *v, fs_ino ino, size_t n, uint64_t off)
{
    struct volume_file *f = open_file(v, ino, O_WRONLY);
    put_many(f, 'x', n, off);
    T_OK(volume_flush(f));
    volume_file_close(f);
}

/* Writes one byte of the first stripe. */
static fs_ino filled(struct volume *v, fs_ino ino)
{
    store(v, ino, 1, FS_INODE_STRIPE);
    return ino;
}

/* How many of FILES new files have this stripe in their inode's group. */
static unsigned count_at_home(struct volume *v, uint64_t stripe)
{
    static unsigned serial;
    unsigned n = 0;
    for (unsigned i = 0; i < FILES; i++)
        n += is_at_home(v, filled(v, make_file(v, FS_ROOT, numbered(serial++))), stripe);
    return n;
}

static bool is_spread(unsigned at_home)
{
    return at_home >= FILES / 5 && at_home <= FILES - FILES / 5;
}

TEST(only_the_first_stripe_lies_in_the_group_of_its_inode)
{
    struct pair p = begin();
    assert_int_equal(count_at_home(p.a.v, 0), FILES);
    assert_true(is_spread(count_at_home(p.a.v, 1)));
    pair_end(&p);
}

TEST(a_rewritten_file_stays_in_its_group_and_another_mount_finds_its_blocks)
{
    struct pair p = begin();
    const fs_ino ino = filled(p.a.v, saved(&p.a, "old"));
    for (int i = 0; i < 16; i++) {
        const char c = (char)('a' + i);
        struct volume_file *f = open_file(p.a.v, ino, O_WRONLY | O_TRUNC);
        put_many(f, c, KIB(200), 0);
        T_OK(volume_flush(f));
        volume_file_close(f);
        assert_true(is_at_home(p.b.v, ino, 0));
        assert_true(holds(p.b.v, ino, KIB(200), c));
    }
    pair_end(&p);
}

TEST(the_inodes_of_a_large_directory_are_spread_over_the_shards_of_its_group)
{
    struct pair p = begin();
    unsigned counts[FAKE_SHARDS] = {0};
    const struct inode large = {.ino = FS_ROOT, .entries = LARGE_DIRECTORY};
    for (unsigned i = 0; i < 100 * FAKE_SHARDS / 2; i++) {
        fs_ino ino = 0;
        T_OK(inode_number(p.a.v, &large, S_IFREG, &ino));
        assert_true(shards_are_together(p.a.v, ino_shard(ino), ino_shard(FS_ROOT)));
        assert_true(++counts[ino_shard(ino)] < 150);
    }
    pair_end(&p);
}

static unsigned writes_to_flush(const struct pair *p, fs_ino ino, size_t n)
{
    struct volume_file *f = open_file(p->a.v, ino, O_WRONLY);
    const unsigned before = fake_writes(p->a.client);
    put_many(f, 'x', n, 0);
    T_OK(volume_flush(f));
    const unsigned writes = fake_writes(p->a.client) - before;
    volume_file_close(f);
    assert_true(holds(p->b.v, ino, n, 'x'));
    return writes;
}

TEST(the_first_mib_is_one_transaction_only_within_one_group)
{
    struct pair p = begin();
    p.a.v->core->room = 0; /* so that both kinds of file occur */
    for (unsigned i = 0; i < 10; i++) {
        const fs_ino ino = make_file(p.a.v, FS_ROOT, numbered(i));
        assert_int_equal(writes_to_flush(&p, ino, MIB(1)) == 1, is_at_home(p.a.v, ino, 0));
    }
    pair_end(&p);
}

TEST(a_group_beyond_its_share_is_not_preferred_until_the_others_catch_up)
{
    struct pair p = begin();
    affinity_note_write(p.a.v, 0, MIB(170)); /* the limit is 64 MiB / (1 - 1.25 / 2) */
    assert_int_equal(count_at_home(p.a.v, 0), FILES);
    saved_large(&p.a, MIB(1), 'x');
    assert_true(is_spread(count_at_home(p.a.v, 0)));
    affinity_note_write(p.a.v, FAKE_SHARDS - 1, MIB(10));
    assert_int_equal(count_at_home(p.a.v, 0), FILES);
    pair_end(&p);
}

TEST(earlier_writes_do_not_raise_the_limit_of_a_group)
{
    struct pair p = begin();
    affinity_note_write(p.a.v, 0, GIB(500));
    affinity_note_write(p.a.v, FAKE_SHARDS - 1, GIB(500));
    assert_int_equal(count_at_home(p.a.v, 0), FILES);
    affinity_note_write(p.a.v, 0, MIB(171));
    assert_true(is_spread(count_at_home(p.a.v, 0)));
    pair_end(&p);
}

TEST(no_group_is_preferred_while_a_disk_is_nearly_full)
{
    struct pair p = begin();
    p.a.v->core->room = MIB(200);
    assert_true(is_spread(count_at_home(p.a.v, 0)));
    pair_end(&p);
}

TEST(a_task_prefers_no_group)
{
    struct pair p = begin();
    struct client *client = fake_client_create(p.k);
    struct volume *v = NULL;
    struct errmsg msg;
    T_OK_MSG(volume_open(&(struct volume_options){.client = client}, &v, &msg), &msg);
    assert_true(is_spread(count_at_home(v, 0)));
    volume_close(v);
    client_destroy(client);
    pair_end(&p);
}

TEST(a_volume_that_has_not_seen_a_file_finds_the_nodes_of_its_stripes)
{
    struct pair p = begin();
    fake_spread(p.k, 7);
    for (unsigned i = 0; i < FILES; i++) {
        const fs_ino ino = filled(p.a.v, make_file(p.a.v, FS_ROOT, numbered(i)));
        struct volume_holders h = {0};
        T_OK(volume_add_holders(p.b.v, ino, FS_STRIPE, 2 * FS_STRIPE, &h));
        assert_int_equal(h.at[0].node, stripe_shard(p.a.v, ino, 1) % 7 + 1);
    }
    pair_end(&p);
}

TEST(files_that_are_created_first_and_filled_later_respect_the_limit)
{
    struct pair p = begin();
    fs_ino inos[FILES];
    unsigned at_home = 0;
    for (unsigned i = 0; i < FILES; i++) {
        inos[i] = make_file(p.a.v, FS_ROOT, numbered(i));
        store(p.a.v, inos[i], 1, 0);
    }
    affinity_note_write(p.a.v, 0, GIB(1));
    for (unsigned i = 0; i < FILES; i++)
        at_home += is_at_home(p.a.v, filled(p.a.v, inos[i]), 0);
    assert_true(is_spread(at_home));
    pair_end(&p);
}

TEST(files_that_are_flushed_before_they_are_complete_are_spread)
{
    struct pair p = begin();
    unsigned at_home = 0;
    for (unsigned i = 0; i < FILES; i++) {
        const fs_ino ino = make_file(p.a.v, FS_ROOT, numbered(i));
        struct volume_file *f = open_file(p.a.v, ino, O_WRONLY);
        put_many(f, 'x', 1, FS_INODE_STRIPE);
        T_OK(vnode_flush(f->vn, FLUSH_MEMORY));
        volume_file_close(f);
        at_home += is_at_home(p.a.v, filled(p.a.v, ino), 0);
    }
    assert_true(is_spread(at_home));
    pair_end(&p);
}

TEST(many_empty_files_of_a_large_directory_are_spread_over_all_groups)
{
    struct pair p = begin();
    const struct inode large = {.ino = FS_ROOT, .entries = LARGE_DIRECTORY};
    unsigned elsewhere = 0;
    for (unsigned i = 0; i < 3000; i++) {
        fs_ino ino = 0;
        T_OK(inode_number(p.a.v, &large, S_IFREG, &ino));
        elsewhere += !shards_are_together(p.a.v, ino_shard(ino), ino_shard(FS_ROOT));
    }
    assert_true(elsewhere > 700);
    pair_end(&p);
}

TEST(a_mount_that_opened_a_file_before_it_got_its_place_writes_to_that_place)
{
    static const size_t sizes[] = {1, KIB(200), KIB(1100)}; /* each stores it in another way */
    struct pair p = begin();
    for (unsigned i = 0; i < 18; i++) {
        const fs_ino ino = make_file(p.a.v, FS_ROOT, numbered(i));
        store(p.a.v, ino, 1, 0);
        struct volume_file *f = open_file(p.b.v, ino, O_WRONLY);
        const size_t size = sizes[i % ARRAY_LEN(sizes)];
        store(p.a.v, ino, size, 0);
        put_many(f, 'x', KIB(200), size);
        T_OK(volume_flush(f));
        volume_file_close(f);
        assert_true(is_at_home(p.a.v, ino, 0));
        assert_true(holds(p.a.v, ino, size + KIB(200), 'x'));
    }
    pair_end(&p);
}

/* A mount that still knows the large size would write to the old place, and compare only that size. */
TEST(a_file_that_was_once_large_keeps_its_place_even_without_blocks)
{
    struct pair p = begin();
    for (unsigned i = 0; i < FILES; i++) {
        const fs_ino ino = make_file(p.a.v, FS_ROOT, numbered(i));
        resize(p.a.v, ino, FS_INODE_STRIPE + 1);
        resize(p.a.v, ino, 1);
        assert_int_equal(content_of(p.a.v, filled(p.a.v, ino)).place, ino);
    }
    pair_end(&p);
}

T_MAIN()
