/* SPDX-License-Identifier: Apache-2.0 */
/* A backup's stream, plain or encrypted, from its head to its end, and by key. */
#include <fcntl.h>
#include <unistd.h>
#include "cluster/backup/lookup.h"
#include "tests/fuzz/fuzz.h"

static const struct backup_key backup_key = {.secret = {1}, .id = 2};

static void scan_shards(struct backup_lookup *l)
{
    for (uint8_t shard = 0; shard < 2; shard++) {
        struct arena a CLEANUP(arena_finish) = {0};
        const uint8_t lo[] = {0, shard}, hi[] = {0, (uint8_t)(shard + 1)};
        const struct kv_read scan = {KV_SCAN, bytes_of(lo, 2), bytes_of(hi, 2), .len = 8};
        struct kv_result found = {0};
        struct errmsg msg = {""};
        ASSERT(backup_lookup_read(l, &scan, &a, &found, &msg) == 0 || msg.text[0]);
        for (uint32_t i = 1; i < found.n_pairs; i++)
            ASSERT(bytes_cmp(found.pairs[i - 1].key, found.pairs[i].key) < 0);
    }
}

static void read_by_key(const char *path, const struct backup_key *key, struct seek_limits limits)
{
    struct stream *s;
    struct chain *chain;
    if (stream_open(path, open(path, O_RDONLY | O_CLOEXEC), key, &s, NULL) < 0 ||
        chain_create(&s, 1, &chain, NULL) < 0)
        return;
    struct backup_lookup *l = backup_lookup_create(chain, limits);
    scan_shards(l);
    backup_lookup_destroy(l);
}

static void read_with(struct bytes in, const struct backup_key *key)
{
    char *path = g_build_filename(fuzz_dir(), "backup", NULL);
    struct stream *s = NULL;
    struct errmsg msg = {""};
    struct moment_row row;
    fuzz_write(path, in);
    int rc = stream_open(path, open(path, O_RDONLY | O_CLOEXEC), key, &s, &msg);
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
    read_by_key(path, key, (struct seek_limits){.probe_bytes = in.n % 2 ? KIB(4) : 0});
    (void)unlink(path);
    g_free(path);
}

void fuzz_one(struct bytes in)
{
    read_with(in, NULL);
    read_with(in, &backup_key);
}

static void seed(const struct backup_head *h, const struct backup_key *key)
{
    char *path = g_build_filename(fuzz_dir(), "seed", NULL), *text;
    const struct moment_row rows[] = {
        {bytes_of("\0\0key", 5), 2, bytes_str("value")},
        {bytes_of("\0\1old", 5), 1, BYTES_NONE},
        {bytes_of("\0\1old-and-new", 13), 4, bytes_str("aaaaaaaaaa")},
        {bytes_of("\0\1same-as-new", 13), 4, .source = bytes_of("\0\1old-and-new", 13)}};
    gsize n;
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    struct stream_writer *w = writer_create(fd, h, key);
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
    seed(&h, NULL);
    h.base = 1;
    h.since[1] = 1;
    seed(&h, NULL);
    h.shares[1] = true;
    seed(&h, NULL);
    h.base = h.since[1] = 0;
    seed(&h, NULL);
    seed(&h, &backup_key);
}
