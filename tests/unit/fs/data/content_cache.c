/* SPDX-License-Identifier: Apache-2.0 */
/* What this mount has written to small files it reads without asking, and it is never old. */
#include "tests/lib/t.h"
#include "tests/unit/fs/volume_t.h"

static void save(struct mount *m, fs_ino ino, const char *text, uint64_t off, int flags)
{
    struct volume_file *f = open_file(m->v, ino, O_WRONLY | flags);
    put(f, text, off);
    T_OK(volume_flush(f));
    volume_file_close(f);
}

/* How many requests it took the first mount to read this. */
static unsigned reads(struct pair *w, const char *text)
{
    unsigned before = fake_reads(w->a.client);
    assert_string_equal(text_of(w->a.v, w->ino), text);
    return fake_reads(w->a.client) - before;
}

TEST(what_was_written_here_is_read_without_a_request)
{
    struct pair w = pair_with_file(O_RDWR);
    put(w.f, "text", 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(reads(&w, "text"), 0);
    pair_end(&w);
}

TEST(so_are_contents_of_which_a_part_was_written_later)
{
    struct pair w = pair_with_file(O_RDWR);
    save(&w.a, w.ino, "old text", 0, 0);
    save(&w.a, w.ino, "new", 0, 0);
    assert_int_equal(reads(&w, "new text"), 0);
    pair_end(&w);
}

TEST(so_are_contents_that_replaced_others)
{
    struct pair w = pair_with_file(O_RDWR);
    save(&w.a, w.ino, "a long text", 0, 0);
    save(&w.a, w.ino, "short", 0, O_TRUNC);
    assert_int_equal(reads(&w, "short"), 0);
    pair_end(&w);
}

TEST(what_another_mount_writes_is_seen)
{
    struct pair w = pair_with_file(O_RDWR);
    save(&w.a, w.ino, "old text", 0, 0);
    save(&w.b, w.ino, "new", 0, 0);
    assert_int_not_equal(reads(&w, "new text"), 0);
    save(&w.a, w.ino, "text", 4, 0); /* laid over what is not kept here */
    save(&w.b, w.ino, "N", 0, 0);
    save(&w.a, w.ino, "T", 4, 0);
    assert_int_not_equal(reads(&w, "New Text"), 0);
    pair_end(&w);
}

TEST(truncated_bytes_are_gone)
{
    struct pair w = pair_with_file(O_RDWR);
    save(&w.a, w.ino, "old text", 0, 0);
    resize(w.a.v, w.ino, 3);
    resize(w.a.v, w.ino, 5);
    assert_int_equal(byte_at(w.a.v, w.ino, 4), 0);
    pair_end(&w);
}

static void keep(struct content_cache *t, fs_ino ino, uint64_t version, size_t n, char c)
{
    struct buffer b CLEANUP(buffer_finish) = {0};
    char *p = g_malloc(n);
    memset(p, c, n);
    buffer_write(&b, p, n, 0);
    content_cache_update(t, ino, version, n, &b);
    g_free(p);
}

TEST(the_least_recently_used_file_is_evicted_first)
{
    struct content_cache *t = content_cache_create(KIB(100));
    char c;
    keep(t, 1, 1, KIB(40), 'a');
    keep(t, 2, 1, KIB(40), 'b');
    assert_true(content_cache_read(t, 1, 1, &c, 1, 0));
    keep(t, 3, 1, KIB(40), 'c');
    assert_true(content_cache_read(t, 1, 1, &c, 1, KIB(40) - 1));
    assert_int_equal(c, 'a');
    assert_false(content_cache_read(t, 2, 1, &c, 1, 0));
    assert_true(content_cache_read(t, 3, 1, &c, 1, 0));
    content_cache_destroy(t);
}

TEST(another_version_is_a_miss)
{
    struct content_cache *t = content_cache_create(KIB(100));
    char c;
    keep(t, 1, 5, 10, 'a');
    assert_false(content_cache_read(t, 1, 4, &c, 1, 0));
    assert_false(content_cache_read(t, 1, 6, &c, 1, 0));
    keep(t, 1, 6, CONTENT_CACHE_FILE_MAX + 1, 'b');
    assert_false(content_cache_read(t, 1, 6, &c, 1, 0));
    assert_false(content_cache_read(t, 1, 5, &c, 1, 0));
    content_cache_destroy(t);
}

T_MAIN()
