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
    /* The second mount makes a change before each of the first one's writes from `first` to `last`. */
    void (*change)(void);
    pthread_t writer;
    unsigned writes, first, last;
} w;

static void begin(uint64_t off)
{
    w = (struct world){.p = patient_pair(), .off = off, .writer = pthread_self()};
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
    put_many(w.p.f, MINE, RECORD, w.off);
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

TEST(a_record_is_sent_twice_and_the_next_one_once_however_often_the_file_changes_or_grows)
{
    void (*const changes[])(void) = {write_same_record, append};
    const unsigned alone = writes_alone(MIB(1));
    for (size_t i = 0; i < ARRAY_LEN(changes); i++) {
        begin(MIB(1));
        assert_int_equal(flush_against(changes[i], 1, 50), alone + 1);
        w.p.f->vn->raced_until_ns *= 2; /* however slow this test is */
        assert_int_equal(flush_against(changes[i], 1, 50), 1);
        assert_int_equal(fake_turns(w.p.a.client).asked, 0);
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

T_MAIN()
