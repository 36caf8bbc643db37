/* SPDX-License-Identifier: Apache-2.0 */
/* Two mounts write the same range at once, each with one write that takes several transactions. */
#include "tests/unit/fs/volume_t.h"

#define OLD_SIZE MIB(3)
#define RECORD   MIB(1)
#define MINE     'A'

static struct world {
    struct pair p;
    struct volume_file *theirs; /* the second mount's */
    uint64_t off;               /* of the record */
    char byte;                  /* that the first mount fills it with */
    /* The second mount makes a change before each of the first one's writes from `first` to `last`. */
    void (*change)(void);
    pthread_t writer;
    unsigned writes, first, last;
} w;

static void begin(uint64_t off)
{
    w = (struct world){.p = patient_pair(), .off = off, .byte = MINE, .writer = pthread_self()};
    w.p.a.v->core->space_wait_ns = w.p.b.v->core->space_wait_ns = 0;
    w.p.ino = saved_large(&w.p.b, OLD_SIZE, 'o');
    w.theirs = open_file(w.p.b.v, w.p.ino, O_RDWR);
    w.p.f = open_file(w.p.a.v, w.p.ino, O_RDWR);
}

/* Checks that the record is that of one mount. */
static void end(void)
{
    static char got[RECORD];
    assert_int_equal(volume_read(w.theirs, got, RECORD, w.off), RECORD);
    assert_true(got[0] != 'o' && memcmp(got, got + 1, RECORD - 1) == 0);
    volume_file_close(w.theirs);
    pair_end(&w.p);
}

static void before_write(void *arg UNUSED)
{
    if (++w.writes >= w.first && w.writes <= w.last)
        w.change();
    fake_before_write_by(w.p.a.client, w.writer, before_write, NULL);
}

/* Returns the number of the first mount's writes. */
static unsigned flush_against(void (*change)(void), unsigned first, unsigned last)
{
    w.change = change;
    w.first = first;
    w.last = last;
    w.writes = 0;
    put_many(w.p.f, w.byte, RECORD, w.off);
    fake_before_write_by(w.p.a.client, w.writer, before_write, NULL);
    T_OK(volume_fsync(w.p.f));
    fake_before_write(w.p.a.client, 0, NULL, NULL);
    return w.writes;
}

static unsigned writes_alone(uint64_t off)
{
    begin(off);
    const unsigned writes = flush_against(NULL, 0, 0);
    end();
    return writes;
}

static void write_same_record(void)
{
    put_many(w.theirs, 'r', RECORD, w.off);
    T_OK(volume_fsync(w.theirs));
}

static void append(void)
{
    struct volume_file *f = open_file(w.p.b.v, w.p.ino, O_WRONLY | O_APPEND | O_DSYNC);
    put(f, "line", 0);
    volume_file_close(f);
}

static void write_other_range(void)
{
    put_many(w.theirs, 'r', KIB(512), KIB(256));
    T_OK(volume_fsync(w.theirs));
}

TEST(two_writes_of_one_record_do_not_mix_at_any_step)
{
    const uint64_t offsets[] = {KIB(100), MIB(1), MIB(1) + 1, OLD_SIZE - KIB(300), OLD_SIZE};
    for (size_t i = 0; i < ARRAY_LEN(offsets); i++)
        for (unsigned at = writes_alone(offsets[i]); at > 0; at--) {
            begin(offsets[i]);
            flush_against(write_same_record, at, at);
            end();
        }
}

TEST(nor_do_they_on_a_full_disk)
{
    for (unsigned at = writes_alone(MIB(1)); at > 0; at--) {
        begin(MIB(1));
        fake_full(w.p.k, true);
        flush_against(write_same_record, at, at);
        fake_full(w.p.k, false);
        end();
    }
}

TEST(a_lone_writer_reads_once_and_sends_its_blocks_once_in_parallel)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    begin(MIB(1));
    for (unsigned i = 0; i < 3; i++) {
        const unsigned reads = fake_reads(w.p.a.client);
        assert_int_equal(flush_against(NULL, 0, 0), RECORD / FS_BLOCK / BLOCKS_PER_TXN + 1);
        assert_int_equal(fake_reads(w.p.a.client), reads + 1);
    }
    end();
}

static void write_same_record_and_append(void)
{
    write_same_record();
    append();
}

TEST(a_record_is_sent_twice_and_the_next_one_once_however_often_others_write_it_and_the_file_grows)
{
    const unsigned alone = writes_alone(MIB(1));
    begin(MIB(1));
    assert_int_equal(flush_against(write_same_record_and_append, 1, 50), alone + 1);
    w.p.f->vn->raced_until_ns *= 2; /* however slow this test is */
    assert_int_equal(flush_against(write_same_record_and_append, 1, 50), 1);
    assert_int_equal(fake_turns(w.p.a.client).asked, 0);
    end();
}

TEST(a_record_is_sent_once_in_parallel_while_others_change_other_parts_of_the_file)
{
    void (*const changes[])(void) = {write_other_range, append};
    const unsigned alone = writes_alone(MIB(1));
    begin(MIB(1));
    for (size_t i = 0; i < ARRAY_LEN(changes); i++)
        assert_int_equal(flush_against(changes[i], 1, 50), alone);
    assert_int_equal(fake_turns(w.p.a.client).asked, 0);
    end();
}

TEST(so_is_one_that_makes_holes)
{
    const unsigned alone = writes_alone(MIB(1));
    begin(MIB(1));
    w.byte = 0;
    assert_int_equal(flush_against(write_other_range, 1, 50), alone);
    end();
}

/* Makes the file reach into a second stripe. The record then lies in both. */
static void begin_across_stripes(void)
{
    begin(FS_STRIPE - RECORD / 2);
    put_many(w.theirs, 'o', RECORD, w.off);
    T_OK(volume_fsync(w.theirs));
    put_many(w.p.f, 'o', RECORD, w.off);
    T_OK(volume_fsync(w.p.f));
}

TEST(so_is_one_in_two_shards)
{
    begin_across_stripes();
    const unsigned alone = flush_against(NULL, 0, 0);
    assert_int_equal(flush_against(write_other_range, 1, 50), alone);
    end();
}

static void write_end_of_record(void)
{
    put_many(w.theirs, 'r', FS_BLOCK, w.off + RECORD - FS_BLOCK);
    T_OK(volume_fsync(w.theirs));
}

TEST(a_change_of_its_last_block_before_the_commit_is_noticed_even_where_it_has_made_a_hole)
{
    const char bytes[] = {MINE, 0};
    for (size_t i = 0; i < ARRAY_LEN(bytes); i++) {
        begin_across_stripes();
        w.byte = bytes[i];
        const unsigned alone = flush_against(NULL, 0, 0);
        flush_against(write_end_of_record, alone, alone);
        end();
    }
}

static void write_same_record_and_refuse_the_repetition(void)
{
    write_same_record();
    fake_fail_write(w.p.a.client, 2, -ERR_NO_SPACE);
}

TEST(a_record_is_sent_in_pieces_again_if_there_is_no_room_for_one_transaction)
{
    const unsigned alone = writes_alone(MIB(1));
    begin(MIB(1));
    assert_int_equal(flush_against(write_same_record_and_refuse_the_repetition, alone, alone),
                     2 * alone + 1);
    assert_int_equal(byte_at(w.p.b.v, w.p.ino, w.off), MINE);
    end();
}

static unsigned chmods_seen;

/* The second mount counts the first one's chmod, and undoes it. */
static void write_same_record_and_undo_chmod(void)
{
    struct volume_attr a;
    write_same_record();
    T_OK(volume_getattr(w.p.b.v, w.p.ino, &a));
    if ((a.mode & 0777) != 0604)
        return;
    chmods_seen++;
    a.mode = 0640;
    T_OK(volume_setattr(w.p.b.v, w.p.ino, &root, VOLUME_MODE, &a, &a));
}

TEST(a_chmod_that_flushes_a_record_takes_effect_once_although_the_record_is_sent_twice)
{
    struct volume_attr a = {.mode = 0604};
    begin(MIB(1));
    w.change = write_same_record_and_undo_chmod;
    w.first = 1;
    w.last = 50;
    put_many(w.p.f, w.byte, RECORD, w.off);
    fake_before_write_by(w.p.a.client, w.writer, before_write, NULL);
    T_OK(volume_setattr(w.p.a.v, w.p.ino, &root, VOLUME_MODE, &a, &a));
    fake_before_write(w.p.a.client, 0, NULL, NULL);
    w.change();
    assert_int_equal(chmods_seen, 1);
    end();
}

T_MAIN()
