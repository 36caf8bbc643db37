/* SPDX-License-Identifier: Apache-2.0 */
/* Streams that a release has written stay readable. */
#include <fcntl.h>
#include <unistd.h>
#include "cluster/backup/stream.h"
#include "tests/unit/backup/keyed.h"

#define B(text) {(const uint8_t *)(text), sizeof(text) - 1}

static const struct moment_row rows[] = {
    {B("\0\0empty"), 1, B("")},
    {B("\0\1a1"), 2, B("one one one one one one one one one one one one one one one one")},
    {B("\0\1a2"), 3, B("two")},
    {B("\0\1b1"), 4, .source = B("\0\1a1")},
    {B("\0\1b2"), 4, .source = B("\0\1a2"), .follows = true},
};

/* An image is made with BACKUP_IMAGE_WRITE=1, unless it exists. */
static void write_image(const char *path, const struct backup_head *h, size_t n,
                        const struct backup_key *key)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (fd < 0)
        return;
    struct stream_writer *w = writer_create(fd, h, key);
    for (size_t i = 0; i < n; i++)
        T_OK(writer_add(w, &rows[i]));
    T_OK(writer_end(w));
    writer_destroy(w);
    close(fd);
}

static void image_has(const char *path, bool shares, size_t n, const struct backup_key *key)
{
    const struct backup_head h = {.level = shares ? 7 : 6,
                                  .cluster = 9,
                                  .id = 3,
                                  .time_ns = 5,
                                  .shards = 2,
                                  .counter = {1, 4},
                                  .shares = {false, shares}};
    struct stream *CLEANUP(stream_close) s = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    if (g_getenv("BACKUP_IMAGE_WRITE"))
        write_image(path, &h, n, key);
    T_OK_MSG(stream_open(path, open(path, O_RDONLY | O_CLOEXEC), key, &s, &msg), &msg);
    assert_memory_equal(stream_head(s)->counter, h.counter, sizeof(h.counter));
    assert_memory_equal(stream_head(s)->shares, h.shares, sizeof(h.shares));
    for (size_t i = 0; i < n; i++) {
        T_OK_MSG(stream_next(s, &row, &msg), &msg);
        assert_true(bytes_eq(row.key, rows[i].key) && bytes_eq(row.value, rows[i].value));
        assert_true(bytes_eq(row.source, rows[i].source) && row.follows == rows[i].follows);
        assert_int_equal(row.version, rows[i].version);
    }
    assert_int_equal(stream_next(s, &row, &msg), 1);
}

TEST(format_1_is_read)
{
    image_has(t_data("backup-v1.full"), false, 3, NULL);
}

TEST(format_2_is_read)
{
    image_has(t_data("backup-v2.full"), true, ARRAY_LEN(rows), NULL);
}

TEST(format_3_is_read)
{
    image_has(t_data("backup-v3.full"), true, ARRAY_LEN(rows), t_known_key());
}

T_MAIN()
