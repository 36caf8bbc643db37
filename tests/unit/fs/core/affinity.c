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

/* How many of FILES new files have this stripe in their inode's group. */
static unsigned count_at_home(struct volume *v, uint64_t stripe)
{
    static unsigned serial;
    unsigned n = 0;
    for (unsigned i = 0; i < FILES; i++)
        n += is_at_home(v, make_file(v, FS_ROOT, numbered(serial++)), stripe);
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
    const fs_ino ino = saved(&p.a, "old");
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

TEST(no_file_gets_a_place_that_an_older_mount_would_ignore)
{
    struct pair p = begin();
    fake_level(p.k, LEVEL_5);
    for (unsigned i = 0; i < FILES; i++) {
        const fs_ino ino = make_file(p.a.v, FS_ROOT, numbered(i));
        assert_int_equal(content_of(p.b.v, ino).place, ino);
    }
    pair_end(&p);
}

TEST(a_volume_that_has_not_seen_a_file_finds_the_nodes_of_its_stripes)
{
    struct pair p = begin();
    fake_spread(p.k, 7);
    for (unsigned i = 0; i < FILES; i++) {
        const fs_ino ino = make_file(p.a.v, FS_ROOT, numbered(i));
        struct volume_holders h = {0};
        T_OK(volume_add_holders(p.b.v, ino, FS_STRIPE, 2 * FS_STRIPE, &h));
        assert_int_equal(h.at[0].node, stripe_shard(p.a.v, ino, 1) % 7 + 1);
    }
    pair_end(&p);
}

T_MAIN(T(only_the_first_stripe_lies_in_the_group_of_its_inode),
       T(a_rewritten_file_stays_in_its_group_and_another_mount_finds_its_blocks),
       T(the_inodes_of_a_large_directory_are_spread_over_the_shards_of_its_group),
       T(the_first_mib_is_one_transaction_only_within_one_group),
       T(a_group_beyond_its_share_is_not_preferred_until_the_others_catch_up),
       T(earlier_writes_do_not_raise_the_limit_of_a_group),
       T(no_group_is_preferred_while_a_disk_is_nearly_full), T(a_task_prefers_no_group),
       T(no_file_gets_a_place_that_an_older_mount_would_ignore),
       T(a_volume_that_has_not_seen_a_file_finds_the_nodes_of_its_stripes))
