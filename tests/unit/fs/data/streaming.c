/* SPDX-License-Identifier: Apache-2.0 */
/* A file that grows while it is flushed: the flusher sends one buffer before it has finished the last. */
#include "tests/unit/fs/volume_t.h"

#define START  (MIB(1) + 1000) /* so that two buffers share a block */
#define BUFFER MIB(2)          /* half of the limit: the flusher starts by itself */
#define END    (START + 2 * BUFFER)
#define WRITES 12 /* five for the blocks of each buffer, and one for its size */

struct stream {
    struct pair p;
    unsigned writes; /* that the flusher has begun */
    unsigned at;     /* `event` runs before this one; 0: before each */
    void (*event)(struct stream *s);
    bool overlapped;
    _Atomic bool has_both;
};

static void before_write(void *arg)
{
    struct stream *s = arg;
    if (++s->writes == 1) {
        put_many(s->p.f, 'x', BUFFER, START + BUFFER);
        s->has_both = true;
    }
    fake_before_write(s->p.a.client, 1, before_write, s);
    if (s->at == 0 || s->at == s->writes)
        s->event(s);
}

/* Writes one buffer, and another as soon as the flush of that begins. Returns what fsync says in the end. */
static int run(struct stream *s)
{
    mounts_writeback = WRITEBACK_NONE;
    s->p = patient_pair();
    s->p.f = create_file(s->p.a.v, "f", O_RDWR);
    s->p.ino = volume_file_ino(s->p.f);
    put_many(s->p.f, 'x', START, 0);
    T_OK(volume_fsync(s->p.f));
    fake_before_write(s->p.a.client, 1, before_write, s);
    put_many(s->p.f, 'x', BUFFER, START);
    T_EVENTUALLY(s->has_both && !inode_has_buffers(s->p.a.v, s->p.ino));
    int rc = volume_fsync(s->p.f);
    fake_before_write(s->p.a.client, 0, NULL, NULL);
    assert_true(s->writes >= s->at);
    return rc;
}

static uint64_t size_elsewhere(const struct stream *s)
{
    return attr_of(s->p.b.v, s->p.ino).size;
}

static void note_overlap(struct stream *s)
{
    s->overlapped |= size_elsewhere(s) == START && fake_count_keys(s->p.k, 'C') > END / FS_BLOCK;
}

TEST(the_next_buffer_is_sent_before_the_last_is_finished)
{
    struct stream s = {.event = note_overlap};
    T_OK(run(&s));
    assert_true(s.overlapped);
    pair_end(&s.p);
}

static void save_small_file(struct stream *s)
{
    if (s->writes == 1) {
        fake_before_write(s->p.a.client, 0, NULL, NULL);
        struct volume_file *f = create_file(s->p.a.v, "small", O_RDWR);
        put(f, "text", 0);
        T_OK(volume_fsync(f));
        volume_file_close(f);
        fake_before_write(s->p.a.client, 1, before_write, s);
    }
    s->overlapped |=
        size_elsewhere(s) == START && fake_count_keys(s->p.k, 'C') > END / FS_BLOCK + 1;
}

TEST(a_small_file_that_was_saved_meanwhile_causes_no_pause)
{
    struct stream s = {.event = save_small_file};
    T_OK(run(&s));
    assert_true(s.overlapped);
    pair_end(&s.p);
}

TEST(each_block_is_counted_once)
{
    struct stream s = {.event = note_overlap};
    struct inode n;
    T_OK(run(&s));
    T_OK(inode_read(s.p.b.v, s.p.ino, NULL, &n));
    assert_int_equal(n.counted - 1, fake_count_keys(s.p.k, 'C'));
    pair_end(&s.p);
}

static void check_whole_buffers(struct stream *s)
{
    const uint64_t size = size_elsewhere(s);
    assert_int_equal((size - START) % BUFFER, 0);
    assert_true(holds(s->p.b.v, s->p.ino, size, 'x'));
}

TEST(another_mount_sees_only_whole_buffers)
{
    struct stream s = {.event = check_whole_buffers};
    T_OK(run(&s));
    assert_true(holds(s.p.b.v, s.p.ino, END, 'x'));
    pair_end(&s.p);
}

static void extend_elsewhere(struct stream *s)
{
    resize(s->p.b.v, s->p.ino, END);
}

TEST(blocks_that_another_mount_takes_for_garbage_are_written_again)
{
    for (unsigned at = 1; at <= WRITES; at++) {
        struct stream s = {.at = at, .event = extend_elsewhere};
        T_OK(run(&s));
        assert_true(holds(s.p.b.v, s.p.ino, END, 'x'));
        pair_end(&s.p);
    }
}

static void fail_write(struct stream *s)
{
    fake_fail_write(s->p.a.client, 1, -ERR_NO_SPACE);
}

TEST(a_request_that_fails_is_reported_and_leaves_no_hole)
{
    for (unsigned at = 1; at <= WRITES; at++) {
        struct stream s = {.at = at, .event = fail_write};
        T_ERRNO(ENOSPC, run(&s));
        check_whole_buffers(&s);
        pair_end(&s.p);
    }
}

T_MAIN()
