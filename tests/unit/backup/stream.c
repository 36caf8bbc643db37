/* SPDX-License-Identifier: Apache-2.0 */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/codec.h"
#include "tests/unit/backup/made.h"

static struct bytes some_stream(void)
{
    const char *path = t_path(t_tmpdir(), "stream");
    struct made m = {0};
    struct backup_head h;
    char *text;
    gsize n;
    made_put(&m, 0, 3, "three");
    made_put(&m, 2, 1, "a value that can be packed aaaa");
    made_put(&m, 2, 5, "");
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    made_write(&m, NULL, fd, &h);
    close(fd);
    assert_true(g_file_get_contents(path, &text, &n, NULL));
    return bytes_of((uint8_t *)text, n);
}

/* 0 if it is read to its end without an error. */
static int read_stream(const char *path, struct errmsg *msg)
{
    struct stream *CLEANUP(stream_close) s = NULL;
    struct moment_row row;
    int rc = stream_open(path, open(path, O_RDONLY | O_CLOEXEC), t_key(), &s, msg);
    while (rc == 0)
        rc = stream_next(s, &row, msg);
    return rc == 1 ? 0 : rc;
}

static int read_bytes(struct bytes b, struct errmsg *msg)
{
    const char *path = t_path(t_tmpdir(), "read");
    t_write_file(path, b.p, b.n);
    int rc = read_stream(path, msg);
    t_rmtree(path);
    return rc;
}

TEST(a_flipped_bit_is_noticed_wherever_it_is)
{
    struct bytes good = some_stream();
    struct rng r = t_rng();
    struct errmsg msg = {""};
    T_OK_MSG(read_bytes(good, &msg), &msg);
    for (size_t i = 0; i < good.n; i++) {
        uint8_t *bad = g_memdup2(good.p, good.n);
        bad[i] ^= (uint8_t)(1u << rng_below(&r, 8));
        T_ERR(ERR_CORRUPT, read_bytes(bytes_of(bad, good.n), &msg));
        g_free(bad);
    }
    g_free((void *)good.p);
}

TEST(a_stream_that_is_cut_off_or_longer_is_noticed)
{
    struct bytes good = some_stream();
    struct errmsg msg = {""};
    for (size_t n = 0; n < good.n; n++) {
        T_ERR(ERR_CORRUPT, read_bytes(bytes_of(good.p, n), &msg));
        T_CONTAINS(msg.text, "is truncated");
    }
    uint8_t *longer = g_malloc0(good.n + 1);
    memcpy(longer, good.p, good.n);
    T_ERR(ERR_CORRUPT, read_bytes(bytes_of(longer, good.n + 1), &msg));
    T_CONTAINS(msg.text, "data follows its end");
    g_free(longer);
    g_free((void *)good.p);
}

TEST(another_file_is_no_backup)
{
    struct errmsg msg = {""};
    T_ERR(ERR_CORRUPT, read_bytes(bytes_str("a letter, which is longer than a head"), &msg));
    T_CONTAINS(msg.text, "is not a backup");
}

TEST(the_largest_row_comes_back)
{
    const char *path = t_path(t_tmpdir(), "large");
    struct backup_head h = {.level = 5, .cluster = 1, .id = 1, .shards = 1, .counter = {2}};
    struct rng r = t_rng();
    struct errmsg msg = {""};
    struct moment_row row;
    uint8_t *value = g_malloc(VALUE_MAX), key[KEY_MAX] = {0};
    for (size_t i = 0; i < VALUE_MAX; i++)
        value[i] = (uint8_t)rng_next(&r);
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    struct stream_writer *w = writer_create(fd, &h, t_key());
    row = (struct moment_row){bytes_of(key, KEY_MAX - 1), 1, bytes_of(value, VALUE_MAX - 1000)};
    T_OK(writer_add(w, &row));
    row = (struct moment_row){bytes_of(key, KEY_MAX), 2, bytes_of(value, VALUE_MAX)};
    T_OK(writer_add(w, &row));
    T_OK(writer_end(w));
    writer_destroy(w);

    struct stream *CLEANUP(stream_close) s = NULL;
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    T_OK_MSG(stream_open(path, fd, t_key(), &s, &msg), &msg);
    T_OK_MSG(stream_next(s, &row, &msg), &msg);
    T_OK_MSG(stream_next(s, &row, &msg), &msg);
    assert_true(bytes_eq(row.key, bytes_of(key, KEY_MAX)));
    assert_true(bytes_eq(row.value, bytes_of(value, VALUE_MAX)));
    assert_int_equal(stream_next(s, &row, &msg), 1);
    g_free(value);
}

T_MAIN()
