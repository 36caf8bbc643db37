/* SPDX-License-Identifier: Apache-2.0 */
/* Another mount changes a file between the steps of a flush, an append or a setattr. */
#include <linux/falloc.h>
#include "cluster/base/proto/snapshot.h"
#include "fs/data/overwrite.h"
#include "tests/unit/fs/quota/quota_t.h"

#define OLD_SIZE (MIB(1) + KIB(200) + 77) /* a flush that ends here is never one transaction */
#define FILE_MAX MIB(4)
#define MINE     'A'

/* The first mount flushes [off, off + n) of a file that has this size at first. */
struct shape {
    uint64_t size, off, n;
};
static const struct shape middle = {OLD_SIZE, KIB(100), MIB(1) + 1},
                          record = {OLD_SIZE, KIB(100), MIB(1)},
                          extension = {OLD_SIZE, OLD_SIZE, KIB(600)},
                          across_end = {OLD_SIZE, OLD_SIZE - KIB(300), KIB(600)},
                          after_gap = {OLD_SIZE, OLD_SIZE + KIB(300), KIB(600)},
                          small_after_gap = {OLD_SIZE, OLD_SIZE + KIB(300), 10},
                          from_nothing = {0, 0, OLD_SIZE};
static const struct shape *const shapes[] = {
    &middle, &extension, &across_end, &after_gap, &small_after_gap, &from_nothing, &record};

typedef void change(void);

static struct world {
    struct pair p;
    struct shape shape;
    fs_ino dir;
    struct volume_file *theirs; /* the second mount's */
    struct rng rng;
    unsigned files;
    /* The file as the second mount's changes alone leave it. */
    uint64_t size;
    char bytes[FILE_MAX];
    bool raced[FILE_MAX]; /* these may also come after the flush's own blocks */
    /* It makes a change before each of the first mount's writes from `first` to `last`. */
    change *change;
    pthread_t writer; /* those of background threads do not count */
    unsigned writes, first, last, changes;
} w;

static void begin(void)
{
    w.p = patient_pair();
    w.dir = limited_dir(w.p.a.v, FS_ROOT, "d", BYTES, "10G");
    w.rng = t_rng();
    w.p.a.v->core->space_wait_ns = w.p.b.v->core->space_wait_ns = 0;
    w.p.b.v->data->no_marks = true; /* or each open after a rollback would wait for a second */
}

static void end(void)
{
    audit(w.p.k);
    pair_end(&w.p);
}

/* --- what the second mount does --------------------------------------------------------------- */

static void note_bytes(char c, uint64_t n, uint64_t off)
{
    memset(w.bytes + off, c, n);
    if (off < w.size)
        memset(w.raced + off, true, MIN(n, w.size - off));
}

static void write_theirs(char c, uint64_t n, uint64_t off)
{
    put_many(w.theirs, c, n, off);
    T_OK(volume_fsync(w.theirs));
    note_bytes(c, n, off);
    w.size = MAX(w.size, off + n);
}

static void resize_theirs(uint64_t size)
{
    resize(w.p.b.v, w.p.ino, size);
    if (size < w.size) {
        memset(w.bytes + size, 0, w.size - size);
        memset(w.raced + size, false, w.size - size);
    }
    w.size = size;
}

static uint64_t some(uint64_t most)
{
    return 1 + rng_below(&w.rng, most);
}

static void update_header(void)
{
    if (w.size)
        write_theirs('h', 1, 0);
    else
        resize_theirs(0);
}

static void write_anywhere(void)
{
    write_theirs('w', some(KIB(300)), some(MIB(2)));
}

static void append(void)
{
    const uint64_t n = some(KIB(70));
    struct volume_file *f = open_file(w.p.b.v, w.p.ino, O_WRONLY | O_APPEND | O_DSYNC);
    put_many(f, 'l', n, 0);
    volume_file_close(f);
    note_bytes('l', n, w.size);
    w.size += n;
}

static void truncate_anywhere(void)
{
    resize_theirs(some(MIB(2)));
}

static void grow(void)
{
    resize_theirs(MAX(w.size, MIB(2) + some(KIB(500))));
}

/* A flush below the size compares only that, so it takes such a pair for a change that came after its blocks. */
static void note_same_size_again(uint64_t from)
{
    if (w.shape.off + w.shape.n <= w.size)
        memset(w.raced + from, true, w.size - from);
}

static void shrink_and_grow_back(void)
{
    const uint64_t size = w.size;
    resize_theirs(size / 4);
    resize_theirs(size);
    note_same_size_again(size / 4);
}

static void shrink_and_grow_further(void)
{
    const uint64_t size = w.size;
    resize_theirs(size / 4);
    resize_theirs(size + some(1000));
}

static void append_and_cut_back(void)
{
    const uint64_t size = w.size;
    append();
    resize_theirs(size);
}

static void punch(void)
{
    const uint64_t off = rng_below(&w.rng, w.size + 1), n = some(KIB(200));
    T_OK(volume_fallocate(w.theirs, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, off, n, &root));
    note_bytes(0, n, off);
}

/* These three are what is left of a mount that dies before its last transaction. */
static void clean_for_truncation(void)
{
    struct inode n = row_of(w.p.b.v, w.p.ino);
    T_OK(clean_tail(w.p.b.v, &n, n.hi, NULL));
}

static void clean_for_flush(void)
{
    struct inode n = row_of(w.p.b.v, w.p.ino);
    struct buffer b CLEANUP(buffer_finish) = {0};
    buffer_write(&b, "x", 1, FILE_MAX);
    T_OK(clean_tail(w.p.b.v, &n, buffer_end(&b), &b));
}

static void leave_garbage(void)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode n = row_of(w.p.b.v, w.p.ino);
    T_OK(raise_hi(w.theirs->vn, &n, MAX(n.hi, FS_STRIPE) + 1));
    const struct extent e = {.off = n.size + KIB(150), .len = 1, .data = (uint8_t[]){'g'}};
    (void)data_put_extent(w.p.b.v, &t, inode_content(&n), &e);
    T_OK(volume_run(w.p.b.v, &t));
}

static void clone_over(void)
{
    const uint64_t size = MIB(2) + some(1000);
    struct volume_file *from = create_file(w.p.b.v, numbered(w.files++), O_RDWR);
    put_many(from, 'c', size, 0);
    T_OK(volume_fsync(from));
    if (w.size)
        resize_theirs(0);
    const int64_t cloned = volume_clone(w.theirs, from, 0, UINT64_MAX);
    volume_file_close(from);
    if (cloned == -EOPNOTSUPP && w.theirs->vn->rollback.state == ROLLBACK_RESTORED)
        return;
    assert_int_equal(cloned, size);
    note_bytes('c', size, 0);
    w.size = size;
}

/* The old contents come back under their old id. */
static void rewrite_and_roll_back(void)
{
    struct volume_attr empty = {0};
    if (!w.size || volume_has_log(w.p.b.v)) /* a logged change would wait for space */
        return;
    struct volume_file *f = open_file(w.p.b.v, w.p.ino, O_WRONLY);
    T_OK(volume_file_setattr(f, &root, VOLUME_SIZE, &empty, &empty));
    put(f, "r", OVERWRITE_BYTES);
    fake_refuse_blocks(w.p.k, true);
    T_ERRNO(ENOSPC, volume_fsync(f));
    fake_refuse_blocks(w.p.k, false);
    volume_file_close(f);
    volume_file_close(w.theirs); /* it would report the error, too */
    w.theirs = open_file(w.p.b.v, w.p.ino, O_RDWR);
}

static void take_snapshot(void)
{
    struct snapshot_info s;
    update_header();
    T_OK(volume_take_snapshot(w.p.b.v, "s", SNAPSHOT_MANUAL, &s));
    struct volume *then;
    T_OK(volume_at(w.p.b.v, s.number, &then));
    assert_int_equal(attr_of(then, w.p.ino).size, w.size);
    volume_release(then);
    T_OK(volume_remove_snapshot(w.p.b.v, "s"));
}

static void change_owner(void)
{
    struct volume_attr a = {.uid = (uint32_t)some(1000)};
    T_OK(volume_setattr(w.p.b.v, w.p.ino, &root, VOLUME_UID, &a, &a));
}

static change *const all_changes[] = {
    update_header,
    write_anywhere,
    append,
    truncate_anywhere,
    grow,
    shrink_and_grow_back,
    append_and_cut_back,
    shrink_and_grow_further,
    punch,
    clean_for_truncation,
    clean_for_flush,
    leave_garbage,
    clone_over,
    rewrite_and_roll_back,
    take_snapshot,
    change_owner,
};

static void any_changes(void)
{
    for (uint64_t n = rng_below(&w.rng, 3); n > 0 && w.size < MIB(3); n--)
        all_changes[rng_below(&w.rng, ARRAY_LEN(all_changes))]();
}

/* --- one race --------------------------------------------------------------------------------- */

/* The first mount's last transaction sets another one, after which it may still correct the count of blocks. */
static void reset_mtime(void)
{
    struct volume_attr a = {.mtime_ns = 1};
    T_OK(volume_setattr(w.p.b.v, w.p.ino, &root, VOLUME_MTIME, &a, &a));
}

static void before_write(void *arg UNUSED)
{
    if (++w.writes >= w.first && w.writes <= w.last && row_of(w.p.b.v, w.p.ino).mtime == 1) {
        w.change();
        w.changes++;
        reset_mtime();
    }
    fake_before_write_by(w.p.a.client, w.writer, before_write, NULL);
}

static void open_both(struct shape shape, int flags)
{
    memset(w.bytes, 0, sizeof(w.bytes));
    memset(w.raced, false, sizeof(w.raced));
    w.shape = shape;
    w.size = w.writes = w.changes = 0;
    w.p.ino = make_file(w.p.b.v, w.dir, numbered(w.files++));
    w.theirs = open_file(w.p.b.v, w.p.ino, O_RDWR);
    if (shape.size)
        write_theirs('o', shape.size, 0);
    reset_mtime();
    w.p.f = open_file(w.p.a.v, w.p.ino, flags);
}

static void interfere(change *what, unsigned first, unsigned last)
{
    w.change = what;
    w.writer = pthread_self();
    w.first = first;
    w.last = last;
    fake_before_write_by(w.p.a.client, w.writer, before_write, NULL);
}

static void close_both(void)
{
    fake_before_write(w.p.a.client, 0, NULL, NULL);
    volume_file_close(TAKE(w.p.f));
    volume_file_close(w.theirs);
}

/* The write has come after all changes, except that it has raced with those of its own bytes. */
static void check_file(void)
{
    static char got[FILE_MAX];
    const uint64_t off = w.shape.off, end = off + w.shape.n, size = MAX(w.size, end);
    assert_int_equal(volume_read(w.theirs, got, sizeof(got), 0), size);
    for (uint64_t i = off; i < end; i++)
        if (got[i] == MINE || !w.raced[i])
            w.bytes[i] = MINE;
    if (memcmp(got, w.bytes, size) == 0)
        return;
    uint64_t i = 0;
    while (got[i] == w.bytes[i])
        i++;
    fail_msg("byte %" PRIu64 " is %d, not %d; the flush began at %" PRIu64
             ", the changes at write %u",
             i, got[i], w.bytes[i], off, w.first);
}

/* Returns the number of the first mount's writes. */
static unsigned flush_against(const struct shape *shape, change *what, unsigned first,
                              unsigned last)
{
    open_both(*shape, O_RDWR);
    put_many(w.p.f, MINE, shape->n, shape->off);
    interfere(what, first, last);
    T_OK(volume_fsync(w.p.f));
    check_file();
    close_both();
    return w.writes;
}

static unsigned writes_alone(const struct shape *shape)
{
    return flush_against(shape, NULL, 0, 0);
}

static void check_count(void)
{
    const struct inode n = row_of(w.p.b.v, w.p.ino);
    assert_int_equal(n.counted - 1, fake_count_blocks(w.p.k, inode_content_id(&n), BLOCKS_MAX));
}

/* --- flushes ---------------------------------------------------------------------------------- */

static void check_sent_once(const struct shape *shape, change *what)
{
    const unsigned alone = writes_alone(shape);
    assert_int_equal(flush_against(shape, what, alone, alone + 2), alone + 3);
    check_count();
}

TEST(blocks_are_sent_once_while_another_mount_updates_a_header)
{
    begin();
    for (size_t i = 0; i < ARRAY_LEN(shapes); i++)
        if (shapes[i] != &middle && shapes[i] != &record) /* those overwrite */
            check_sent_once(shapes[i], update_header);
    end();
}

TEST(blocks_below_the_size_are_sent_once_while_the_file_grows)
{
    begin();
    check_sent_once(&middle, append);
    end();
}

TEST(a_repeated_transaction_counts_each_filled_hole_once)
{
    begin();
    open_both((struct shape){0, middle.off, middle.n}, O_RDWR);
    resize_theirs(OLD_SIZE);
    reset_mtime();
    put_many(w.p.f, MINE, middle.n, middle.off);
    assert_int_equal(attr_of(w.p.b.v, w.p.ino).size, OLD_SIZE);
    interfere(append, 4, 7);
    T_OK(volume_fsync(w.p.f));
    check_file();
    check_count();
    close_both();
    end();
}

/* A flush asks for a turn when it has lost, and for another after a wait. */
static unsigned turns_after_losing_to(change *what)
{
    begin();
    const unsigned last = writes_alone(&extension), before = fake_turns(w.p.a.client).asked;
    flush_against(&extension, what, last, last);
    const unsigned turns = fake_turns(w.p.a.client).asked - before;
    end();
    return turns;
}

TEST(a_flush_waits_for_the_mount_that_removed_its_blocks_but_not_for_ever)
{
    assert_int_equal(turns_after_losing_to(clean_for_flush), 2);
}

TEST(a_flush_does_not_wait_for_a_mount_that_has_finished)
{
    assert_int_equal(turns_after_losing_to(append), 1);
}

static bool is_long(void)
{
    return g_strcmp0(getenv("RAFTFS_TIER"), "long") == 0;
}

/* The short form takes only the last step, at which all blocks are at stake. */
TEST(no_change_at_any_step_of_a_flush_spoils_the_file_or_its_usage)
{
    for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
        begin();
        const unsigned steps = writes_alone(shapes[i]);
        for (size_t j = 0; j < ARRAY_LEN(all_changes); j++)
            for (unsigned at = is_long() ? 1 : steps; at <= steps; at++)
                flush_against(shapes[i], all_changes[j], at, at);
        end();
    }
}

TEST(nor_do_random_changes_at_many_steps)
{
    begin();
    for (unsigned i = 0; i < t_rounds(is_long() ? 400 : 40); i++) {
        struct shape s = *shapes[rng_below(&w.rng, ARRAY_LEN(shapes))];
        s.n += rng_below(&w.rng, KIB(90));
        flush_against(&s, any_changes, (unsigned)some(4), (unsigned)some(12) + 3);
    }
    end();
}

static void update_header_and_time_out(void)
{
    update_header();
    fake_time_out(w.p.a.client);
}

/* The recovery finds the other mount's change, and refuses the buffer. */
TEST(blocks_of_a_session_that_has_timed_out_are_not_shown)
{
    mounts_recover = true;
    begin();
    mounts_recover = false;
    const unsigned alone = writes_alone(&extension);
    open_both(extension, O_RDWR);
    put_many(w.p.f, MINE, extension.n, extension.off);
    interfere(update_header_and_time_out, alone, alone);
    T_ERRNO(EIO, volume_fsync(w.p.f));
    assert_int_equal(attr_of(w.p.b.v, w.p.ino).size, OLD_SIZE);
    close_both();
    end();
}

/* --- records ---------------------------------------------------------------------------------- */

static void flush_record(change *what, unsigned first, unsigned last)
{
    put_many(w.p.f, MINE, w.shape.n, w.shape.off);
    interfere(what, first, last);
    T_OK(volume_fsync(w.p.f));
}

TEST(a_record_that_is_sent_again_counts_each_filled_hole_once)
{
    begin();
    open_both((struct shape){0, record.off, record.n}, O_RDWR);
    resize_theirs(OLD_SIZE);
    reset_mtime();
    assert_int_equal(attr_of(w.p.a.v, w.p.ino).size, OLD_SIZE);
    flush_record(append, 3, 3);
    check_file();
    check_count();
    close_both();
    end();
}

TEST(no_change_before_a_record_is_sent_again_spoils_the_file_or_its_usage)
{
    begin();
    for (size_t i = 0; i < ARRAY_LEN(all_changes); i++) {
        open_both(record, O_RDWR);
        w.p.f->vn->raced_until_ns = UINT64_MAX;
        flush_record(all_changes[i], 1, 1);
        check_file();
        close_both();
    }
    end();
}

/* --- turns ------------------------------------------------------------------------------------ */

/* Fake turns keep nobody out, so this mount does so by itself. */
static void update_header_unless_in_turn(void)
{
    const struct fake_turns t = fake_turns(w.p.a.client);
    if (t.asked == t.used + t.given_up)
        update_header();
}

#define GIVE_UP 50 /* writes, after which the other mount pauses */

TEST(a_flush_ends_although_it_loses_every_compare_outside_its_turns)
{
    begin();
    for (size_t i = 0; i < ARRAY_LEN(shapes); i++) {
        const unsigned alone = writes_alone(shapes[i]);
        assert_true(flush_against(shapes[i], update_header_unless_in_turn, 1, GIVE_UP) <=
                    alone + 2);
    }
    end();
}

TEST(so_does_a_truncation_that_has_to_look_for_garbage)
{
    begin();
    open_both(middle, O_RDWR);
    interfere(update_header_unless_in_turn, 1, GIVE_UP);
    resize(w.p.a.v, w.p.ino, MIB(2));
    assert_int_equal(w.writes, 2);
    close_both();
    end();
}

TEST(so_does_an_append)
{
    begin();
    open_both(middle, O_WRONLY | O_APPEND | O_DSYNC);
    interfere(update_header_unless_in_turn, 1, GIVE_UP);
    put(w.p.f, "line", 0);
    assert_int_equal(w.writes, 2);
    close_both();
    end();
}

TEST(an_append_that_follows_a_conflict_begins_with_a_turn)
{
    begin();
    open_both(middle, O_WRONLY | O_APPEND | O_DSYNC);
    unsigned writes;
    T_EVENTUALLY((put(w.p.f, "a", 0), append(), writes = fake_writes(w.p.a.client),
                  put(w.p.f, "a", 0), append(), put(w.p.f, "a", 0),
                  fake_writes(w.p.a.client) - writes < 4));
    close_both();
    end();
}

/* As if a second had passed since the last one. */
static void append_later(void)
{
    struct vnode *vn = w.p.f->vn;
    pthread_mutex_lock(&vn->lock);
    vn->shared_ns -= vn->shared_ns ? 1000000000 : 0;
    pthread_mutex_unlock(&vn->lock);
    put(w.p.f, "a", 0);
}

static void alternate(void)
{
    open_both(middle, O_WRONLY | O_APPEND | O_DSYNC);
    append_later();
    append();
    append_later();
}

TEST(appends_that_alternate_slowly_lose_no_compare)
{
    begin();
    alternate();
    append();
    const unsigned writes = fake_writes(w.p.a.client);
    append_later();
    assert_int_equal(fake_writes(w.p.a.client) - writes, 1);
    close_both();
    end();
}

TEST(appends_ask_for_one_more_turn_when_the_other_mount_stops)
{
    begin();
    alternate();
    const unsigned turns = fake_turns(w.p.a.client).asked;
    for (unsigned i = 0; i < 3; i++)
        append_later();
    assert_int_equal(fake_turns(w.p.a.client).asked - turns, 1);
    close_both();
    end();
}

static void allocate_more(void)
{
    resize_theirs(MIB(3));
}

TEST(a_change_that_has_become_moot_gives_its_turn_up)
{
    begin();
    open_both(middle, O_RDWR);
    interfere(allocate_more, 1, 1);
    T_OK(volume_fallocate(w.p.f, 0, 0, MIB(2), &root));
    assert_int_equal(fake_turns(w.p.a.client).given_up, 1);
    close_both();
    end();
}

TEST(a_mount_alone_asks_for_no_turn)
{
    begin();
    for (size_t i = 0; i < ARRAY_LEN(shapes); i++)
        (void)writes_alone(shapes[i]);
    open_both(middle, O_WRONLY | O_APPEND | O_DSYNC);
    for (unsigned i = 0; i < 3; i++)
        put(w.p.f, "line", 0);
    resize(w.p.a.v, w.p.ino, 10);
    assert_int_equal(fake_turns(w.p.a.client).asked, 0);
    close_both();
    end();
}

TEST(nor_if_it_changes_the_file_in_other_ways_between_appends)
{
    begin();
    open_both(middle, O_WRONLY | O_APPEND | O_DSYNC);
    struct volume_file *f = open_file(w.p.a.v, w.p.ino, O_RDWR | O_DSYNC);
    put(w.p.f, "line", 0);
    put(f, "header", 0);
    put(w.p.f, "line", 0);
    T_OK(volume_fallocate(f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, KIB(300), &root));
    put(w.p.f, "line", 0);
    resize(w.p.a.v, w.p.ino, 10);
    put(w.p.f, "line", 0);
    put(w.p.f, "line", 0);
    assert_int_equal(w.p.f->vn->shared_ns, 0);
    assert_int_equal(fake_turns(w.p.a.client).asked, 0);
    volume_file_close(f);
    close_both();
    end();
}

/* --- readers ---------------------------------------------------------------------------------- */

static void stamp_after_each_read(void *arg UNUSED)
{
    leave_garbage();
    clean_for_flush();
    if (++w.changes < GIVE_UP)
        fake_after_read(w.p.a.client, stamp_after_each_read, NULL);
}

TEST(a_hole_can_be_read_while_another_mount_stamps_without_a_pause)
{
    char c = 'x';
    begin();
    open_both(from_nothing, O_RDONLY);
    resize_theirs(OLD_SIZE);
    fake_after_read(w.p.a.client, stamp_after_each_read, NULL);
    assert_int_equal(volume_read(w.p.f, &c, 1, MIB(1)), 1);
    fake_after_read(w.p.a.client, NULL, NULL);
    assert_int_equal(c, 0);
    assert_in_range(w.changes, READ_TRIES, GIVE_UP - 1);
    close_both();
    end();
}

TEST(a_stamp_is_noticed_however_many_versions_have_passed)
{
    for (uint64_t since = 65530; since < 65540; since++)
        for (uint64_t later = 0; later < 140000; later++) {
            const struct inode n = {.data_version = since + 1 + later,
                                    .shrunk = (uint16_t)(since + 1) * 0x10001U};
            assert_true(inode_may_have_shrunk(&n, since) && inode_may_be_cleaned(&n, since));
        }
}

T_MAIN()
