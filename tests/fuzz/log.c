/* SPDX-License-Identifier: Apache-2.0 */
/* The write-ahead log: recovery of one segment with these bytes, beside one side file; and these
 * bytes as the data of a SPLIT record, which in a segment only its checksum would let through. */
#include "cluster/store/wal/wal.h"
#include <unistd.h>
#include "cluster/base/rng.h"
#include "cluster/store/wal/inspect.h"
#include "cluster/store/wal/side_file.h"
#include "tests/fuzz/fuzz.h"

#define SEGMENT "0000000000000001.seg"
#define ID_SEED 1

static const uint8_t pages[2 * WAL_PAGE];

/* The one that the seeds name. */
static uint64_t side_id(void)
{
    struct rng ids;

    rng_seed(&ids, ID_SEED);
    return rng_next(&ids) | WAL_SIDE_ID_BIT;
}

static void on_record(void *ctx, const struct record *r UNUSED, const char *fault)
{
    *(unsigned *)ctx += !fault;
}

static void on_damage(void *ctx UNUSED, const char *text)
{
    ASSERT(*text);
}

static void on_batch(void *ctx UNUSED, const struct batch *b UNUSED,
                     enum wal_batch_state state UNUSED)
{
}

static void on_segment(void *ctx UNUSED, const struct wal_segment_seen *s UNUSED)
{
}

static void on_rest(void *ctx UNUSED, const struct wal_rest_seen *r UNUSED)
{
}

/* A segment is whole blocks; the fuzzer need not know. */
static void write_segment(const char *path, struct bytes in)
{
    size_t n = (in.n + WAL_BLOCK - 1) / WAL_BLOCK * WAL_BLOCK;
    uint8_t *p = g_malloc0(n + 1);

    if (in.n)
        memcpy(p, in.p, in.n);
    fuzz_write(path, bytes_of(p, n));
    g_free(p);
}

static void join(struct disk *disk, struct bytes stored)
{
    struct buf *whole = NULL;

    if (split_is_valid(stored) && side_read(disk, fuzz_dir(), stored, &whole) == 0)
        ASSERT(whole->len == split_entry_bytes(stored));
    buf_unref(whole);
}

void fuzz_one(struct bytes in)
{
    char *path = g_build_filename(fuzz_dir(), SEGMENT, NULL);
    char *side = side_path(fuzz_dir(), side_id(), false);
    struct disk *disk = disk_posix_create();
    struct wal_recovery found = {0};
    struct errmsg msg;
    unsigned records = 0;
    const struct wal_observer look = {on_segment, on_batch, on_record,
                                      on_damage,  on_rest,  &records};

    write_segment(path, in);
    fuzz_write(side, bytes_of(pages, sizeof(pages)));
    join(disk, in);
    if (wal_inspect(disk, fuzz_dir(), &look, &found, &msg) == 0)
        wal_recovery_finish(&found);
    disk_posix_destroy(disk);
    (void)unlink(path);
    (void)unlink(side);
    g_free(path);
    g_free(side);
}

/* --- seeds --- */

static void on_done(void *arg, int err)
{
    *(bool *)arg = err == 0;
}

static void submit(struct wal *w)
{
    bool done = false;

    wal_submit(w, on_done, &done);
    ASSERT(done);
}

static void seed_segment(const char *dir)
{
    char *path = g_build_filename(dir, SEGMENT, NULL);
    gchar *text;
    gsize n;

    ASSERT(g_file_get_contents(path, &text, &n, NULL));
    while (n && !text[n - 1])
        n--;
    fuzz_seed(bytes_of(text, n));
    g_free(text);
    g_free(path);
}

static void remove_all(const char *dir)
{
    GDir *d = g_dir_open(dir, 0, NULL);

    for (const char *name; (name = g_dir_read_name(d));) {
        char *path = g_build_filename(dir, name, NULL);
        (void)unlink(path);
        g_free(path);
    }
    g_dir_close(d);
}

static void seed_side_files(struct disk *disk)
{
    struct rng ids;
    const struct wal_options small = {KIB(64), KIB(64), &ids};
    const struct wal_range range = {3, 1};
    struct wal_entry e = {1, 1, 5, 2, buf_copy(bytes_of(pages, WAL_PAGE + 9)), &range, 1};
    struct split_place place = {side_id(), 1, 1, crc32c(0, pages, WAL_PAGE)};
    struct enc stored = {0};
    struct wal_recovery found;
    struct errmsg msg;
    struct wal *w;

    rng_seed(&ids, ID_SEED);
    ASSERT(wal_open(disk, fuzz_dir(), &small, &w, &found, &msg) == 0);
    wal_recovery_finish(&found);
    wal_use_side_files(w, true);
    for (; e.index <= 3; e.index++) {
        wal_append(w, 1, &e, 1);
        submit(w);
    }
    seed_segment(fuzz_dir());
    wal_close(w);
    split_encode(&stored, &e);
    split_set_place(stored.p, &place);
    fuzz_seed(enc_view(&stored));
    enc_finish(&stored);
    buf_unref(e.data);
}

void fuzz_seeds(void)
{
    struct disk *disk = disk_posix_create();
    struct wal_options small = {.segment_bytes = KIB(64)};
    struct wal_recovery found;
    struct errmsg msg;
    struct wal *w;
    struct buf *data = buf_copy(bytes_str("data"));
    const struct wal_entry entries[] = {{1, 1, 5, 1, NULL}, {1, 2, 6, 2, data}};

    ASSERT(wal_open(disk, fuzz_dir(), &small, &w, &found, &msg) == 0);
    wal_recovery_finish(&found);
    wal_hard(w, 1, 1, 2);
    wal_append(w, 1, entries, 2);
    submit(w);
    seed_segment(fuzz_dir());
    wal_truncate(w, 1, 2);
    wal_start(w, 1, 1, 1, 5, false);
    wal_suspect(w, 2, 3, 1, 7, 2, 9);
    submit(w);
    wal_repaired(w, 2);
    submit(w);
    seed_segment(fuzz_dir());
    wal_close(w);
    buf_unref(data);
    remove_all(fuzz_dir());
    seed_side_files(disk);
    disk_posix_destroy(disk);
    remove_all(fuzz_dir());
}
