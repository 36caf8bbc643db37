/* SPDX-License-Identifier: Apache-2.0 */
/* Two mounts that change one file at the same moment. */
#include <linux/falloc.h>
#include "fs/data/data_impl.h"
#include "tests/unit/fs/volume_t.h"

/* What mount m does to a file right before a certain write of the other one. */
struct race {
    struct mount *m;
    fs_ino ino;
    uint64_t at; /* where it writes, or cuts */
    struct client *reader;
};

static void cut_in_between(void *arg)
{
    struct race *r = arg;
    resize(r->m->v, r->ino, r->at);
}

TEST(a_flush_that_races_with_a_truncate_shows_no_old_bytes)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct race r = {&w.b, volume_file_ino(f), 0};
    char *old = g_malloc(KIB(300));
    memset(old, 'o', KIB(300));
    assert_int_equal(volume_write(f, old, KIB(300), 0, &root), KIB(300));
    T_OK(volume_flush(f));
    put(f, "new", KIB(300));
    fake_before_write(w.a.client, 1, cut_in_between, &r);
    T_OK(volume_flush(f));
    assert_int_equal(attr_of(w.b.v, r.ino).size, KIB(300) + 3);
    assert_int_equal(byte_at(w.b.v, r.ino, 0), 0);
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(300) - 1), 0);
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(300)), 'n');
    volume_file_close(f);
    g_free(old);
    pair_end(&w);
}

/* The other mount grows the file, cuts it back to the old size and dies before it frees blocks. */
static void grow_and_cut_in_between(void *arg)
{
    struct race *r = arg;
    struct volume_attr a = attr_of(r->m->v, r->ino);
    struct volume_file *g = open_file(r->m->v, r->ino, O_WRONLY);
    put(g, "secret", r->at);
    T_OK(volume_flush(g));
    fake_fail_write(r->m->client, 2, -ERR_IO);
    T_OK(volume_setattr(r->m->v, r->ino, &root, VOLUME_SIZE, &a, &a));
    volume_file_close(g);
}

TEST(a_size_that_came_back_is_not_the_same_data)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct race r = {&w.b, volume_file_ino(f), KIB(200)};
    put(f, "start", 0);
    T_OK(volume_flush(f));
    char *data = g_malloc(KIB(200));
    memset(data, 'e', KIB(200));
    assert_int_equal(volume_write(f, data, KIB(200), KIB(1300), &root), KIB(200));
    g_free(data);
    /* hi, one request of blocks, and */
    fake_before_write(w.a.client, 3, grow_and_cut_in_between, &r); /* the one that sets the size */
    T_OK(volume_flush(f));
    assert_int_equal(attr_of(w.b.v, r.ino).size, KIB(1500));
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(200)), 0);
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(1300)), 'e');
    volume_file_close(f);
    pair_end(&w);
}

static void write_in_between(void *arg)
{
    struct race *r = arg;
    struct volume_file *g = open_file(r->m->v, r->ino, O_WRONLY);
    put(g, "other", r->at);
    T_OK(volume_flush(g));
    volume_file_close(g);
}

/* The file was cut before the write; the other mount grows it again while blocks are written. */
TEST(a_write_into_a_file_that_was_cut_outlives_its_growth)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct race r = {&w.b, volume_file_ino(f), MIB(2)};
    char *data = g_malloc(KIB(300));
    memset(data, 'd', KIB(300));
    put(f, "end", MIB(2) - 3);
    T_OK(volume_flush(f));
    resize(w.b.v, r.ino, 0);
    assert_int_equal(volume_write(f, data, KIB(300), KIB(1300), &root), KIB(300));
    fake_before_write(w.a.client, 2, cut_in_between, &r); /* one request of blocks was before it */
    T_OK(volume_flush(f));
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(1300)), 'd');
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(1600) - 1), 'd');
    assert_int_equal(attr_of(w.b.v, r.ino).size, MIB(2));
    volume_file_close(f);
    g_free(data);
    pair_end(&w);
}

TEST(two_mounts_that_grow_a_file_keep_both_writes)
{
    struct pair w = pair_begin();
    for (unsigned far = 0; far < 2; far++) {
        uint64_t base = far ? MIB(2) : 0;
        struct volume_file *f = create_file(w.a.v, far ? "far" : "near", O_RDWR);
        struct race r = {&w.b, volume_file_ino(f), base + 100};
        put(f, "mine", base + 50);
        fake_before_write(w.a.client, 1, write_in_between, &r);
        T_OK(volume_flush(f));
        assert_int_equal(attr_of(w.b.v, r.ino).size, base + 105);
        assert_int_equal(byte_at(w.b.v, r.ino, base + 50), 'm');
        assert_int_equal(byte_at(w.b.v, r.ino, base + 100), 'o');
        assert_int_equal(byte_at(w.b.v, r.ino, base + 60), 0);
        volume_file_close(f);
    }
    pair_end(&w);
}

/* What the other mount wrote and flushed since the size was read must stay. */
TEST(an_allocation_that_races_with_a_write_cuts_nothing)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct race r = {&w.b, volume_file_ino(f), KIB(100)};
    fake_before_write(w.a.client, 1, write_in_between, &r);
    T_OK(volume_fallocate(f, 0, 0, KIB(4), &root));
    assert_int_equal(attr_of(w.b.v, r.ino).size, KIB(100) + 5);
    assert_int_equal(byte_at(w.b.v, r.ino, KIB(100)), 'o');
    volume_file_close(f);
    pair_end(&w);
}

static void interrupt_in_between(void *arg)
{
    client_cancel_fire(arg);
}

/* Or what it left behind could land on what is written later. */
TEST(a_punch_that_was_begun_ends)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct client_cancel x;
    char *old = g_malloc(KIB(300));
    memset(old, 'o', KIB(300));
    assert_int_equal(volume_write(f, old, KIB(300), 0, &root), KIB(300));
    T_OK(volume_flush(f));
    T_OK(client_cancel_init(&x));
    volume_thread_cancel(&x);
    fake_before_write(w.a.client, 1, interrupt_in_between, &x);
    T_OK(volume_fallocate(f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 1, KIB(300) - 2, &root));
    volume_thread_cancel(NULL);
    client_cancel_finish(&x);
    assert_int_equal(byte_at(w.b.v, volume_file_ino(f), KIB(300) - 2), 0);
    assert_int_equal(byte_at(w.b.v, volume_file_ino(f), KIB(300) - 1), 'o');
    volume_file_close(f);
    g_free(old);
    pair_end(&w);
}

static void append_in_between(void *arg)
{
    struct race *r = arg;
    struct volume_file *g = open_file(r->m->v, r->ino, O_WRONLY | O_APPEND);
    put(g, "B", 0);
    volume_file_close(g);
}

TEST(appends_of_two_mounts_lose_nothing)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "log", O_WRONLY | O_APPEND);
    struct race r = {&w.b, volume_file_ino(f), 0};
    put(f, "A", 999);
    fake_before_write(w.a.client, 1, append_in_between, &r);
    put(f, "A", 0);
    T_OK(volume_fsync(f));
    assert_string_equal(text_of(w.b.v, r.ino), "ABA");
    assert_string_equal(text_of(w.a.v, r.ino), "ABA");
    volume_file_close(f);
    pair_end(&w);
}

/* The other mount appends, and somebody here asks for the size. */
static void append_and_look(void *arg)
{
    struct pair *w = arg;
    struct race r = {&w->b, find(w->b.v, FS_ROOT, "log"), 0};
    append_in_between(&r);
    assert_int_equal(attr_of(w->a.v, r.ino).size, 2);
}

TEST(a_read_gives_no_more_than_there_was_when_it_read)
{
    struct pair w = pair_unpromised();
    struct volume_file *f = create_file(w.a.v, "log", O_RDWR);
    char text[8];
    put(f, "A", 0);
    T_OK(volume_flush(f));
    fake_after_read(w.a.client, append_and_look, &w);
    assert_int_equal(volume_read(f, text, sizeof(text), 0), 1);
    assert_int_equal(volume_read(f, text, sizeof(text), 0), 2);
    assert_memory_equal(text, "AB", 2);
    volume_file_close(f);
    pair_end(&w);
}

static void fill(struct mount *m, fs_ino ino, char c)
{
    struct volume_file *f = open_file(m->v, ino, O_WRONLY);
    char *data = g_malloc(KIB(300));
    memset(data, c, KIB(300));
    assert_int_equal(volume_write(f, data, KIB(300), 0, &root), KIB(300));
    T_OK(volume_flush(f));
    volume_file_close(f);
    g_free(data);
}

static void fill_in_between(void *arg)
{
    struct race *r = arg;
    fill(r->m, r->ino, 'n');
}

/* Far from the inode a read asks for the size first. */
static void empty_and_fill(void *arg)
{
    struct race *r = arg;
    resize(r->m->v, r->ino, 0);
    fake_after_read(r->reader, fill_in_between, r);
}

TEST(a_file_that_is_written_anew_reads_no_zeros_far_behind_either)
{
    struct pair w = pair_begin();
    struct race r = {&w.a, make_file(w.a.v, FS_ROOT, "f"), 0, w.b.client};
    char c = 'x';
    fill(&w.a, r.ino, 'o');
    struct volume_file *f = open_file(w.b.v, r.ino, O_RDONLY);
    fill(&w.a, r.ino, 'o'); /* what the other mount knew is not sure any more */
    fake_after_read(w.b.client, empty_and_fill, &r);
    assert_int_equal(volume_read(f, &c, 1, KIB(200)), 1);
    assert_int_equal(c, 'n');
    volume_file_close(f);
    pair_end(&w);
}

struct rewrites {
    struct pair w;
    fs_ino ino;
    uint64_t truncate_to;
    unsigned reads;
};
enum { OVERTAKEN_READS = 3 * (READ_TRIES + 3) };

/* Each try reads the size, the block, and the size again. */
static void rewrite_during_each_try(void *arg)
{
    struct rewrites *r = arg;
    if (r->reads % 3 == 0)
        resize(r->w.a.v, r->ino, r->truncate_to);
    if (r->reads % 3 == 1)
        fill(&r->w.a, r->ino, 'n');
    if (++r->reads < OVERTAKEN_READS)
        fake_after_read(r->w.b.client, rewrite_during_each_try, r);
}

static char read_during_rewrites(uint64_t truncate_to)
{
    struct rewrites r = {pair_unpromised(), .truncate_to = truncate_to};
    char c = 'x';
    r.ino = make_file(r.w.a.v, FS_ROOT, "f");
    fill(&r.w.a, r.ino, 'o');
    struct volume_file *f = open_file(r.w.b.v, r.ino, O_RDONLY);
    fake_after_read(r.w.b.client, rewrite_during_each_try, &r);
    assert_int_equal(volume_read(f, &c, 1, KIB(200)), 1);
    volume_file_close(f);
    pair_end(&r.w);
    return c;
}

TEST(a_file_that_is_rewritten_without_a_pause_reads_no_zeros)
{
    assert_int_equal(read_during_rewrites(0), 'n');
}

TEST(a_file_that_shrinks_and_grows_back_without_a_pause_reads_no_zeros)
{
    assert_int_equal(read_during_rewrites(KIB(100)), 'n');
}

static void write_after_each_read(void *arg)
{
    struct rewrites *r = arg;
    fill(&r->w.a, r->ino, 'n');
    if (++r->reads < OVERTAKEN_READS)
        fake_after_read(r->w.b.client, write_after_each_read, r);
}

TEST(a_hole_can_be_read_while_another_mount_writes_without_a_pause)
{
    struct rewrites r = {pair_unpromised()};
    char c = 'x';
    r.ino = make_file(r.w.a.v, FS_ROOT, "f");
    resize(r.w.a.v, r.ino, KIB(600));
    struct volume_file *f = open_file(r.w.b.v, r.ino, O_RDONLY);
    fake_after_read(r.w.b.client, write_after_each_read, &r);
    assert_int_equal(volume_read(f, &c, 1, KIB(500)), 1);
    fake_after_read(r.w.b.client, NULL, NULL);
    assert_int_equal(c, 0);
    assert_true(r.reads < OVERTAKEN_READS);
    volume_file_close(f);
    pair_end(&r.w);
}

/* As `cp new f` does, between a question for the size and the read. */
TEST(a_file_that_is_written_anew_reads_no_zeros)
{
    struct pair w = pair_begin();
    struct race r = {&w.a, make_file(w.a.v, FS_ROOT, "f"), 0};
    char c = 'x';
    fill(&w.a, r.ino, 'o');
    struct volume_file *f = open_file(w.b.v, r.ino, O_RDONLY);
    resize(w.a.v, r.ino, 0);
    assert_int_equal(volume_read(f, &c, 1, 0), 0);
    fill(&w.a, r.ino, 'o');
    assert_int_equal(attr_of(w.b.v, r.ino).size, KIB(300));
    resize(w.a.v, r.ino, 0);
    fake_after_read(w.b.client, fill_in_between, &r);
    assert_int_equal(volume_read(f, &c, 1, 0), 0); /* size and data are of one moment */
    assert_int_equal(volume_read(f, &c, 1, 0), 1);
    assert_int_equal(c, 'n');
    volume_file_close(f);
    pair_end(&w);
}

T_MAIN(T(a_flush_that_races_with_a_truncate_shows_no_old_bytes),
       T(a_size_that_came_back_is_not_the_same_data),
       T(a_write_into_a_file_that_was_cut_outlives_its_growth),
       T(two_mounts_that_grow_a_file_keep_both_writes),
       T(an_allocation_that_races_with_a_write_cuts_nothing), T(a_punch_that_was_begun_ends),
       T(appends_of_two_mounts_lose_nothing), T(a_read_gives_no_more_than_there_was_when_it_read),
       T(a_file_that_is_written_anew_reads_no_zeros),
       T(a_file_that_is_rewritten_without_a_pause_reads_no_zeros),
       T(a_file_that_shrinks_and_grows_back_without_a_pause_reads_no_zeros),
       T(a_hole_can_be_read_while_another_mount_writes_without_a_pause),
       T(a_file_that_is_written_anew_reads_no_zeros_far_behind_either))
