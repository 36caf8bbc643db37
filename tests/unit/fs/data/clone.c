/* SPDX-License-Identifier: Apache-2.0 */
/* volume_clone: a file gets the blocks of another one, whatever happens to either meanwhile. */
#include "cluster/base/proto/snapshot.h"
#include "tests/unit/fs/volume_t.h"

#define SIZE   (FS_STRIPE + 2 * FS_BLOCK + 5) /* two stripes, and a short last block */
#define STEP   MIB(1)
#define BLOCKS 23 /* of the source */

/* The first mount has the source and an empty target open. The target is pair.f. */
struct world {
    struct pair p;
    struct volume_file *from;
    fs_ino source;
};

/* Each block of the source has its own letter or is a hole. */
static char letter_of(uint64_t block)
{
    bool data = (block < 20 && block != 1) || block >= BLOCKS_PER_STRIPE - 1;
    return data ? (char)('a' + block % 26) : 0;
}

static struct world world_of(struct pair p)
{
    struct world w = {.p = p};
    w.from = create_file(w.p.a.v, "source", O_RDWR);
    w.source = volume_file_ino(w.from);
    for (uint64_t off = 0; off < SIZE; off += FS_BLOCK)
        if (letter_of(off / FS_BLOCK))
            put_many(w.from, letter_of(off / FS_BLOCK), MIN(FS_BLOCK, SIZE - off), off);
    T_OK(volume_flush(w.from));
    w.p.f = create_file(w.p.a.v, "target", O_RDWR);
    w.p.ino = volume_file_ino(w.p.f);
    w.p.a.v->core->space_wait_ns = 0;
    return w;
}

static struct world world_begin(void)
{
    return world_of(patient_pair());
}

/* A written file stays in use until a flusher has looked at it, so it is reclaimed only in this one. */
static struct world world_with_flushers(void)
{
    mounts_flush_after_ns = UINT64_C(50000000);
    struct pair p = pair_begin();
    mounts_flush_after_ns = 0;
    return world_of(p);
}

static void world_end(struct world *w)
{
    volume_file_close(w->from);
    pair_end(&w->p);
}

static int64_t clone_from(struct world *w, uint64_t off, uint64_t n)
{
    return volume_clone(w->p.f, w->from, off, n);
}

static void clone_all(struct world *w)
{
    assert_int_equal(clone_from(w, 0, UINT64_MAX), SIZE);
}

/* Bytes [off, end) of the file are those that the source had at first. */
static void expect_copy(struct volume *v, fs_ino ino, uint64_t off, uint64_t end)
{
    static char got[FS_BLOCK], want[FS_BLOCK];
    struct volume_file *f = open_file(v, ino, O_RDONLY);
    for (; off < end; off += FS_BLOCK) {
        size_t n = MIN(FS_BLOCK, end - off);
        memset(want, letter_of(off / FS_BLOCK), n);
        assert_int_equal(volume_read(f, got, n, off), n);
        if (memcmp(got, want, n) != 0)
            fail_msg("block %u is wrong", (unsigned)(off / FS_BLOCK));
    }
    volume_file_close(f);
}

static void expect_whole_copy(struct volume *v, fs_ino ino)
{
    assert_int_equal(attr_of(v, ino).size, SIZE);
    assert_int_equal(attr_of(v, ino).blocks, BLOCKS * FS_BLOCK / 512);
    expect_copy(v, ino, 0, SIZE);
}

static void expect_blocks(struct world *w, unsigned blocks)
{
    T_EVENTUALLY(fake_count_keys(w->p.k, 'O') == 0);
    assert_int_equal(fake_count_keys(w->p.k, 'C'), blocks);
}

TEST(a_clone_has_the_bytes_and_holes_of_its_source_on_all_mounts)
{
    struct world w = world_begin();
    assert_int_equal(byte_at(w.p.b.v, w.p.ino, 0), -1); /* that mount has cached the empty file */
    uint64_t mtime_ns = attr_of(w.p.b.v, w.p.ino).mtime_ns;
    clone_all(&w);
    expect_whole_copy(w.p.a.v, w.p.ino);
    expect_whole_copy(w.p.b.v, w.p.ino);
    assert_true(attr_of(w.p.b.v, w.p.ino).mtime_ns > mtime_ns);
    assert_int_equal(volume_seek(w.p.f, 2 * FS_BLOCK, SEEK_HOLE), 20 * FS_BLOCK);
    assert_int_equal(volume_seek(w.p.f, 20 * FS_BLOCK, SEEK_DATA), FS_STRIPE - FS_BLOCK);
    expect_blocks(&w, 2 * BLOCKS);
    world_end(&w);
}

TEST(a_clone_of_a_clone_takes_one_write_for_each_stripe_and_two_more)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct world w = world_begin();
    clone_all(&w);
    struct volume_file *f = create_file(w.p.a.v, "third", O_RDWR);
    unsigned writes = fake_writes(w.p.a.client);
    assert_int_equal(volume_clone(f, w.p.f, 0, SIZE), SIZE);
    assert_int_equal(fake_writes(w.p.a.client) - writes, 4);
    expect_whole_copy(w.p.b.v, volume_file_ino(f));
    volume_file_close(f);
    world_end(&w);
}

TEST(source_and_clone_are_changed_and_reclaimed_separately)
{
    struct world w = world_with_flushers();
    clone_all(&w);
    put(w.p.f, "T", STEP + 1);
    T_OK(volume_flush(w.p.f));
    expect_whole_copy(w.p.b.v, w.source);
    volume_file_close(TAKE(w.from));
    T_OK(volume_unlink(w.p.b.v, FS_ROOT, "source", &root));
    expect_blocks(&w, BLOCKS);
    assert_int_equal(byte_at(w.p.b.v, w.p.ino, STEP + 1), 'T');
    expect_copy(w.p.b.v, w.p.ino, STEP + FS_BLOCK, SIZE);
    volume_file_close(TAKE(w.p.f));
    T_OK(volume_unlink(w.p.b.v, FS_ROOT, "target", &root));
    expect_blocks(&w, 0);
    world_end(&w);
}

TEST(buffered_writes_of_the_source_are_cloned)
{
    struct world w = world_begin();
    put(w.from, "S", STEP);
    put(w.from, "E", SIZE);
    assert_int_equal(clone_from(&w, 0, UINT64_MAX), SIZE + 1);
    assert_int_equal(byte_at(w.p.b.v, w.p.ino, STEP), 'S');
    assert_int_equal(byte_at(w.p.b.v, w.p.ino, SIZE), 'E');
    world_end(&w);
}

TEST(a_target_keeps_its_links_and_may_have_none)
{
    struct world w = world_with_flushers();
    struct volume_attr a;
    T_OK(volume_link(w.p.b.v, w.p.ino, FS_ROOT, "link", &root, &a));
    clone_all(&w);
    assert_int_equal(attr_of(w.p.b.v, w.p.ino).nlink, 2);
    expect_whole_copy(w.p.b.v, find(w.p.b.v, FS_ROOT, "link"));
    resize(w.p.a.v, w.p.ino, 0);
    T_OK(volume_unlink(w.p.b.v, FS_ROOT, "link", &root));
    T_OK(volume_unlink(w.p.b.v, FS_ROOT, "target", &root));
    clone_all(&w);
    expect_whole_copy(w.p.a.v, w.p.ino);
    volume_file_close(TAKE(w.p.f));
    expect_blocks(&w, BLOCKS);
    world_end(&w);
}

TEST(a_write_that_another_mount_has_buffered_lands_on_top_of_the_clone)
{
    struct world w = world_begin();
    struct volume_file *f = open_file(w.p.b.v, w.p.ino, O_RDWR);
    put(f, "B", STEP + 1);
    clone_all(&w);
    T_OK(volume_flush(f));
    volume_file_close(f);
    assert_int_equal(byte_at(w.p.a.v, w.p.ino, STEP + 1), 'B');
    expect_copy(w.p.a.v, w.p.ino, 0, STEP);
    expect_copy(w.p.a.v, w.p.ino, STEP + FS_BLOCK, SIZE);
    expect_whole_copy(w.p.b.v, w.source);
    world_end(&w);
}

TEST(what_cannot_be_cloned_is_refused_without_a_request)
{
    struct world w = world_begin();
    struct volume_file *small = create_file(w.p.a.v, "small", O_RDWR);
    struct volume_file *log = open_file(w.p.a.v, w.p.ino, O_WRONLY | O_APPEND);
    put_many(small, 's', STEP, 0);
    unsigned requests = fake_reads(w.p.a.client) + fake_writes(w.p.a.client);
    T_ERRNO(EOPNOTSUPP, (int)volume_clone(w.p.f, small, 0, STEP));
    T_ERRNO(EOPNOTSUPP, (int)volume_clone(small, w.from, STEP, SIZE)); /* another place */
    T_ERRNO(EOPNOTSUPP, (int)volume_clone(log, w.from, 0, SIZE));
    T_ERRNO(EOPNOTSUPP, (int)volume_clone(w.from, w.from, 0, SIZE));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, 4096, SIZE));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, 0, FS_BLOCK - 1));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, 2 * FS_STRIPE, SIZE));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, -FS_BLOCK, SIZE));
    assert_int_equal(fake_reads(w.p.a.client) + fake_writes(w.p.a.client), requests);
    volume_file_close(log);
    volume_file_close(small);
    world_end(&w);
}

TEST(a_setuid_target_is_left_to_ordinary_writes)
{
    struct world w = world_begin();
    struct volume_attr a = {.mode = 04777};
    T_OK(volume_setattr(w.p.b.v, w.p.ino, &root, VOLUME_MODE, &a, &a));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, 0, SIZE));
    world_end(&w);
}

TEST(a_clone_continues_in_pieces_that_end_with_a_block)
{
    struct world w = world_begin();
    assert_int_equal(clone_from(&w, 0, FS_BLOCK + 4096), FS_BLOCK);
    uint64_t version = attr_of(w.p.b.v, w.p.ino).data_version;
    assert_int_equal(clone_from(&w, FS_BLOCK, STEP + 1), STEP);
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, STEP, SIZE)); /* before the end */
    assert_int_equal(clone_from(&w, FS_BLOCK + STEP, SIZE), SIZE - FS_BLOCK - STEP);
    expect_whole_copy(w.p.b.v, w.p.ino);
    assert_int_equal(attr_of(w.p.b.v, w.p.ino).appended_since, version);
    world_end(&w);
}

/* As a crash would, leaves blocks of 'G' beyond the end of a file. */
static void litter(struct volume *v, fs_ino ino, const unsigned *blocks, size_t n)
{
    static char garbage[FS_BLOCK];
    struct inode row;
    T_OK(inode_read(v, ino, NULL, &row));
    memset(garbage, 'G', sizeof(garbage));
    for (size_t i = 0; i < n; i++) {
        struct txn t CLEANUP(txn_finish) = {0};
        uint64_t from = blocks[i] == row.size / FS_BLOCK ? row.size % FS_BLOCK : 0;
        txn_write(&t, KEY(schema_block_key(inode_content(&row), blocks[i], v->shards)), from,
                  bytes_of(garbage, FS_BLOCK - from));
        T_OK(volume_run(v, &t));
    }
}

TEST(garbage_of_the_target_shows_neither_in_holes_nor_in_the_gap)
{
    static const unsigned blocks[] = {1, 2, 5, 30, 100};
    for (uint64_t off = FS_BLOCK; off <= STEP; off += STEP - FS_BLOCK) {
        struct world w = world_begin();
        assert_int_equal(clone_from(&w, 0, STEP), STEP);
        resize(w.p.a.v, w.p.ino, FS_BLOCK);
        litter(w.p.b.v, w.p.ino, blocks, ARRAY_LEN(blocks));
        assert_int_equal(clone_from(&w, off, SIZE), SIZE - off);
        expect_copy(w.p.b.v, w.p.ino, off, SIZE);
        for (uint64_t at = FS_BLOCK; at < off; at += FS_BLOCK)
            assert_int_equal(byte_at(w.p.b.v, w.p.ino, at), 0);
        world_end(&w);
    }
}

TEST(garbage_of_the_source_does_not_show_when_the_clone_grows)
{
    struct world w = world_begin();
    litter(w.p.b.v, w.source, (unsigned[]){SIZE / FS_BLOCK, SIZE / FS_BLOCK + 1}, 2);
    clone_all(&w);
    resize(w.p.b.v, w.p.ino, SIZE + STEP);
    assert_int_equal(byte_at(w.p.a.v, w.p.ino, SIZE), 0);
    assert_int_equal(byte_at(w.p.a.v, w.p.ino, SIZE + FS_BLOCK), 0);
    world_end(&w);
}

/* --- races and failures ----------------------------------------------------------------------- */

/* Clones into an empty target (off 0) or beyond a first piece, with a hook before the clone's first write. */
static int64_t clone_with_hook(struct world *w, uint64_t off, void (*hook)(void *arg))
{
    if (off)
        assert_int_equal(clone_from(w, 0, off), off);
    T_EVENTUALLY(fake_count_keys(w->p.k, 'O') == 0);
    fake_before_write_by(w->p.a.client, pthread_self(), hook, w);
    return clone_from(w, off, SIZE);
}

static void truncate_source(void *arg)
{
    struct world *w = arg;
    resize(w->p.b.v, w->source, 0);
}

TEST(a_source_that_is_truncated_meanwhile_is_not_cloned_as_zeros)
{
    for (uint64_t off = 0; off <= STEP; off += STEP) {
        struct world w = world_begin();
        T_ERRNO(EOPNOTSUPP, (int)clone_with_hook(&w, off, truncate_source));
        assert_int_equal(attr_of(w.p.b.v, w.p.ino).size, off);
        expect_blocks(&w, off ? STEP / FS_BLOCK - 1 : 0);
        world_end(&w);
    }
}

static void append_to_source_and_unlink_it(void *arg)
{
    struct world *w = arg;
    struct volume_file *f = open_file(w->p.b.v, w->source, O_WRONLY | O_APPEND);
    put(f, "more", 0);
    volume_file_close(f);
    T_OK(volume_unlink(w->p.b.v, FS_ROOT, "source", &root));
}

TEST(a_source_that_grows_or_is_unlinked_meanwhile_is_cloned)
{
    struct world w = world_with_flushers();
    assert_int_equal(clone_with_hook(&w, 0, append_to_source_and_unlink_it), SIZE);
    volume_file_close(TAKE(w.from));
    expect_blocks(&w, BLOCKS);
    expect_whole_copy(w.p.b.v, w.p.ino);
    world_end(&w);
}

static void rewrite_target(void *arg)
{
    struct world *w = arg;
    struct volume_file *f = open_file(w->p.b.v, w->p.ino, O_WRONLY | O_TRUNC);
    put(f, "theirs", 0);
    T_OK(volume_flush(f));
    volume_file_close(f);
    T_EVENTUALLY(fake_count_keys(w->p.k, 'I') == 3); /* its old contents are reclaimed */
}

TEST(a_target_that_another_mount_rewrites_meanwhile_keeps_that_and_no_stray_block)
{
    for (uint64_t off = 0; off <= FS_STRIPE; off += FS_STRIPE - STEP) {
        struct world w = world_begin();
        /* With `hi` raised already, the first write is that of the blocks. */
        if (off) {
            clone_all(&w);
            resize(w.p.a.v, w.p.ino, 0);
        }
        T_ERRNO(EOPNOTSUPP, (int)clone_with_hook(&w, off, rewrite_target));
        assert_string_equal(text_of(w.p.a.v, w.p.ino), "theirs");
        expect_blocks(&w, BLOCKS + 1);
        world_end(&w);
    }
}

static void expire(void *arg)
{
    fake_expire(arg);
}

/* To the cluster, the end of the session is a crash of the mount. */
TEST(a_crash_at_any_write_leaves_the_target_as_it_was_and_leaks_nothing)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    for (uint64_t off = 0; off <= STEP; off += STEP) {
        int64_t done = -1;
        for (unsigned n = 1; done < 0; n++) {
            struct world w = world_begin();
            if (off)
                assert_int_equal(clone_from(&w, 0, off), off);
            T_EVENTUALLY(fake_count_keys(w.p.k, 'O') == 0);
            fake_before_write(w.p.a.client, n, expire, w.p.a.client);
            done = clone_from(&w, off, SIZE);
            fake_before_write(w.p.a.client, 0, NULL, NULL);
            assert_int_equal(attr_of(w.p.b.v, w.p.ino).size, done < 0 ? off : SIZE);
            resize(w.p.b.v, w.p.ino, SIZE);
            assert_int_equal(byte_at(w.p.b.v, w.p.ino, FS_STRIPE),
                             done < 0 ? 0 : letter_of(BLOCKS_PER_STRIPE));
            volume_file_close(TAKE(w.p.f));
            T_OK(volume_unlink(w.p.b.v, FS_ROOT, "target", &root));
            expect_blocks(&w, BLOCKS);
            world_end(&w);
        }
    }
}

/* --- O_TRUNC and a full disk ------------------------------------------------------------------ */

static void reopen_truncated(struct world *w)
{
    volume_file_close(w->p.f);
    w->p.f = open_file(w->p.a.v, w->p.ino, O_WRONLY | O_TRUNC);
}

static void overflow(struct world *w)
{
    fake_full(w->p.k, true);
    put_many(w->p.f, 'n', MIB(4), 0);
    T_ERRNO(ENOSPC, volume_fsync(w->p.f));
    fake_full(w->p.k, false);
}

TEST(a_clone_that_is_rewritten_on_a_full_disk_gets_its_old_contents_back)
{
    SKIP_WITH_WRITEBACK("a full disk does not refuse logged writes");
    struct world w = world_begin();
    clone_all(&w);
    expect_blocks(&w, 2 * BLOCKS);
    reopen_truncated(&w);
    overflow(&w);
    expect_whole_copy(w.p.b.v, w.p.ino);
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, FS_STRIPE, SIZE));
    expect_blocks(&w, 2 * BLOCKS);
    world_end(&w);
}

TEST(a_source_that_was_rolled_back_is_cloned_with_its_old_contents)
{
    SKIP_WITH_WRITEBACK("a full disk does not refuse logged writes");
    struct world w = world_begin();
    clone_all(&w);
    reopen_truncated(&w);
    overflow(&w);
    volume_file_close(w.p.f);
    w.p.f = create_file(w.p.b.v, "third", O_RDWR);
    struct volume_file *restored = open_file(w.p.b.v, w.p.ino, O_RDONLY);
    assert_int_equal(volume_clone(w.p.f, restored, 0, SIZE), SIZE);
    expect_whole_copy(w.p.a.v, volume_file_ino(w.p.f));
    volume_file_close(restored);
    world_end(&w);
}

TEST(a_failed_clone_leaves_the_rollback_to_the_writes_that_follow)
{
    SKIP_WITH_WRITEBACK("a full disk does not refuse logged writes");
    struct world w = world_begin();
    put(w.p.f, "old", 0);
    T_OK(volume_flush(w.p.f));
    reopen_truncated(&w);
    fake_before_write_by(w.p.a.client, pthread_self(), truncate_source, &w);
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, 0, SIZE));
    T_EVENTUALLY(fake_count_keys(w.p.k, 'O') == 1);
    overflow(&w);
    assert_string_equal(text_of(w.p.b.v, w.p.ino), "old");
    expect_blocks(&w, 1);
    world_end(&w);
}

TEST(old_contents_are_given_up_for_a_whole_clone_but_not_for_a_piece_if_space_is_short)
{
    struct world w = world_begin();
    put_many(w.p.f, 'o', MIB(2), 0);
    T_OK(volume_flush(w.p.f));
    reopen_truncated(&w);
    fake_disk(w.p.k, MIB(100), STEP, STEP);
    T_EVENTUALLY(volume_space(w.p.a.v, &(struct space){0}));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, 0, STEP));
    clone_all(&w);
    expect_blocks(&w, 2 * BLOCKS);
    expect_whole_copy(w.p.b.v, w.p.ino);
    world_end(&w);
}

/* Else the clone would go on behind a hole, and cp would succeed. */
TEST(a_loss_that_the_kernel_may_have_hidden_is_reported_again_by_the_next_call)
{
    SKIP_WITH_WRITEBACK("a full disk does not refuse logged writes");
    static const char data[FS_BLOCK] = "x";
    for (int next = 0; next < 3; next++) {
        struct world w = world_begin();
        assert_int_equal(volume_write_piece(w.p.f, data, FS_BLOCK, 0, &root), FS_BLOCK);
        fake_full(w.p.k, true);
        T_ERRNO(ENOSPC, inode_flush(w.p.a.v, w.p.ino, FLUSH_TIMER));
        fake_full(w.p.k, false);
        T_ERRNO(ENOSPC, (int)volume_write_piece(w.p.f, data, 1, FS_BLOCK, &root));
        int64_t rc = next == 0   ? clone_from(&w, FS_BLOCK, SIZE)
                     : next == 1 ? volume_fsync(w.p.f)
                                 : volume_write_piece(w.p.f, data, 1, FS_BLOCK, &root);
        T_ERRNO(ENOSPC, (int)rc);
        assert_int_equal(volume_write_piece(w.p.f, data, 1, FS_BLOCK, &root), 1);
        world_end(&w);
    }
}

/* --- snapshots and jobs ----------------------------------------------------------------------- */

TEST(a_file_is_cloned_from_a_snapshot_until_that_is_removed)
{
    struct world w = world_with_flushers();
    struct volume *then;
    struct snapshot_info s;
    T_OK(volume_take_snapshot(w.p.a.v, "before", SNAPSHOT_MANUAL, &s));
    volume_file_close(w.from);
    T_OK(volume_unlink(w.p.a.v, FS_ROOT, "source", &root));
    expect_blocks(&w, 0);
    T_OK(volume_at(w.p.a.v, s.number, &then));
    w.from = open_file(then, w.source, O_RDONLY);
    assert_int_equal(clone_from(&w, 0, FS_STRIPE - STEP), FS_STRIPE - STEP);
    T_OK(volume_remove_snapshot(w.p.b.v, "before"));
    T_ERRNO(EOPNOTSUPP, (int)clone_from(&w, FS_STRIPE - STEP, SIZE));
    assert_int_equal(attr_of(w.p.b.v, w.p.ino).size, FS_STRIPE - STEP);
    expect_copy(w.p.b.v, w.p.ino, 0, FS_STRIPE - STEP);
    volume_file_close(TAKE(w.from));
    volume_release(then);
    world_end(&w);
}

TEST(the_stripes_of_a_clone_are_on_the_nodes_of_its_source)
{
    struct world w = world_begin();
    struct volume_holders of_source = {0}, of_clone = {0};
    fake_spread(w.p.k, 7);
    clone_all(&w);
    T_OK(volume_add_holders(w.p.a.v, w.source, FS_INODE_STRIPE, 9 * FS_STRIPE, &of_source));
    T_OK(volume_add_holders(w.p.a.v, w.p.ino, FS_INODE_STRIPE, 9 * FS_STRIPE, &of_clone));
    assert_int_equal(of_clone.n, of_source.n);
    for (unsigned i = 0; i < of_source.n; i++) {
        assert_int_equal(of_clone.at[i].node, of_source.at[i].node);
        assert_int_equal(of_clone.at[i].bytes, of_source.at[i].bytes);
    }
    world_end(&w);
}

T_MAIN()
