/* SPDX-License-Identifier: Apache-2.0 */
/* A backup's stream, from its head to its end. */
#include <fcntl.h>
#include <unistd.h>
#include "cluster/backup/stream.h"
#include "tests/fuzz/fuzz.h"

void fuzz_one(struct bytes in)
{
    char *path = g_build_filename(fuzz_dir(), "backup", NULL);
    struct stream *s = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    fuzz_write(path, in);
    int rc = stream_open(path, open(path, O_RDONLY | O_CLOEXEC), &s, &msg);
    if (s && in.n % 4 == 0)
        stream_seek_copies(s);
    while (s && rc != 1) { /* also past damage */
        rc = stream_next(s, &row, &msg);
        ASSERT(rc != 0 || (row.key.n >= 2 && row.key.n <= KEY_MAX && row.value.n <= VALUE_MAX));
        ASSERT(rc != 0 || row.source.n == 0 ||
               (row.source.n == row.key.n && !bytes_eq(row.source, row.key) && !row.value.p));
    }
    ASSERT(rc == 1 || msg.text[0]);
    stream_close(s);
    (void)unlink(path);
    g_free(path);
}

static void seed(const struct backup_head *h)
{
    char *path = g_build_filename(fuzz_dir(), "seed", NULL), *text;
    const struct moment_row rows[] = {
        {bytes_of("\0\0key", 5), 2, bytes_str("value")},
        {bytes_of("\0\1old", 5), 1, BYTES_NONE},
        {bytes_of("\0\1old-and-new", 13), 4, bytes_str("aaaaaaaaaa")},
        {bytes_of("\0\1same-as-new", 13), 4, .source = bytes_of("\0\1old-and-new", 13)}};
    gsize n;
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    struct stream_writer *w = writer_create(fd, h);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (rows[i].source.n > 0 ? h->shares[1] : rows[i].value.p || h->base)
            ASSERT(writer_add(w, &rows[i]) == 0);
    ASSERT(writer_end(w) == 0);
    writer_destroy(w);
    close(fd);
    ASSERT(g_file_get_contents(path, &text, &n, NULL));
    fuzz_seed(bytes_of(text, n));
    g_free(text);
    (void)unlink(path);
    g_free(path);
}

void fuzz_seeds(void)
{
    struct backup_head h = {.level = 5, .cluster = 1, .id = 2, .shards = 2, .counter = {2, 4}};
    seed(&h);
    h.base = 1;
    h.since[1] = 1;
    seed(&h);
    h.shares[1] = true;
    seed(&h);
}
