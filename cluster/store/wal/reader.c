/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/reader.h"

#define PIECE  MIB(1)
#define WINDOW KIB(64)
/* A disk may take seconds for each error, so a search does not go through a whole segment of them. */
#define BLIND_MAX 256

int reader_init(struct reader *r, struct disk *disk, const char *dir, uint64_t seq)
{
    *r = (struct reader){.seq = seq};
    char *path = segment_path(dir, seq);
    int err = disk->ops->open(disk, path, DISK_READ, &r->file);
    g_free(path);
    if (err == 0)
        err = disk->ops->size(r->file, &r->size);
    if (err < 0) {
        reader_finish(r);
        return err;
    }
    r->size -= r->size % WAL_BLOCK;
    r->p = g_malloc(r->size); /* touched only as far as it is loaded */
    return 0;
}

void reader_finish(struct reader *r)
{
    if (r->file)
        r->file->disk->ops->close(r->file);
    g_free(r->p);
    g_free(r->window);
    if (r->unreadable)
        g_array_free(r->unreadable, TRUE);
    *r = (struct reader){0};
}

static int read_at(const struct reader *r, uint8_t *to, size_t n, uint64_t at)
{
    int64_t got = r->file->disk->ops->read(r->file, to, n, at);
    if (got == (int64_t)n)
        return 0;
    return got < 0 ? (int)got : -ERR_IO; /* or it became shorter */
}

static int load_by_block(struct reader *r, uint64_t end)
{
    for (uint64_t at = r->loaded; at < end; at += WAL_BLOCK) {
        int err = read_at(r, r->p + at, WAL_BLOCK, at);
        if (err == 0)
            continue;
        if (err != -ERR_IO)
            return err;
        memset(r->p + at, 0, WAL_BLOCK);
        if (!r->unreadable)
            r->unreadable = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        g_array_append_val(r->unreadable, at);
    }
    return 0;
}

static bool load(struct reader *r, uint64_t upto)
{
    if (upto > r->size)
        return false;
    while (r->err == 0 && r->loaded < upto) {
        size_t n = (size_t)MIN(PIECE, r->size - r->loaded);
        r->err = read_at(r, r->p + r->loaded, n, r->loaded);
        if (r->err == -ERR_IO)
            r->err = load_by_block(r, r->loaded + n);
        if (r->err == 0)
            r->loaded += n;
    }
    return r->err == 0;
}

bool reader_unreadable(const struct reader *r, struct bytes part)
{
    for (guint i = 0; r->unreadable && part.n > 0 && i < r->unreadable->len; i++) {
        const uint8_t *block = r->p + g_array_index(r->unreadable, uint64_t, i);
        if (block < part.p + part.n && part.p < block + WAL_BLOCK)
            return true;
    }
    return false;
}

struct bytes reader_block(struct reader *r, uint64_t at)
{
    if (!load(r, at + WAL_BLOCK))
        return BYTES_NONE;
    const struct bytes block = bytes_of(r->p + at, WAL_BLOCK);
    return reader_unreadable(r, block) ? BYTES_NONE : block;
}

/* The block at `at`, in the window: a search goes through all that a segment does not use, and to
 * load 64 MiB for that took longer than all else that a start does. */
static const uint8_t *look_at(struct reader *r, uint64_t at)
{
    if (!r->window)
        r->window = g_malloc(WINDOW);
    if (at < r->window_at || at + WAL_BLOCK > r->window_at + r->window_bytes) {
        size_t n = (size_t)MIN(WINDOW, r->size - at);
        int err = read_at(r, r->window, n, at);
        if (err == -ERR_IO) { /* perhaps of a later block */
            n = WAL_BLOCK;
            err = read_at(r, r->window, n, at);
        }
        r->window_at = at;
        r->window_bytes = err < 0 ? 0 : n;
        if (err != -ERR_IO)
            r->err = err;
    }
    return r->window_bytes == 0 ? NULL : r->window + (at - r->window_at);
}

enum batch_verdict reader_head(struct reader *r, uint64_t at, struct batch *ret)
{
    if (r->err < 0 || at + WAL_BLOCK > r->size)
        return BATCH_NONE;
    const uint8_t *p = at + WAL_BLOCK <= r->loaded ? reader_block(r, at).p : look_at(r, at);
    if (!p && r->err == 0 && ++r->n_blind > BLIND_MAX)
        r->err = -ERR_IO;
    return p ? batch_decode(p, r->seq, at, r->size, ret) : BATCH_NONE;
}

bool reader_find(struct reader *r, uint64_t at, uint64_t number, struct batch *ret)
{
    for (; at < r->size; at += WAL_BLOCK)
        if (reader_head(r, at, ret) == BATCH_OK && ret->number >= number)
            return true;
    return false;
}

struct bytes reader_records(struct reader *r, const struct batch *b)
{
    if (!load(r, b->offset + batch_length(b->bytes)))
        return BYTES_NONE;
    return bytes_of(r->p + b->offset + sizeof(struct wal_batch_head), b->bytes);
}

static bool is_valid(struct reader *r, const struct batch *b, bool with_entry_data)
{
    struct bytes rest = reader_records(r, b);
    uint32_t salt = record_salt(b->seq, b->number);
    for (uint32_t i = 0; i < b->records; i++) {
        struct record rec;
        enum record_verdict v = rest.n > 0 ? record_next(&rest, salt, &rec) : RECORD_BAD_HEAD;
        if (v == RECORD_BAD_HEAD ||
            (v == RECORD_BAD_DATA && (with_entry_data || rec.type != WAL_RECORD_ENTRY)))
            return false;
    }
    return rest.n == 0 && r->err == 0;
}

bool reader_whole(struct reader *r, const struct batch *b)
{
    return is_valid(r, b, true);
}

bool reader_heads_whole(struct reader *r, const struct batch *b)
{
    return is_valid(r, b, false);
}

const char *reader_gap_reason(struct reader *r, uint64_t at)
{
    struct batch b;
    uint64_t head = at + sizeof(struct wal_batch_head);
    enum batch_verdict v = reader_head(r, at, &b);
    if (v == BATCH_OTHER)
        return "a batch of another segment is there: a write was lost or misdirected";
    if (v == BATCH_OK)
        return "a batch with another number is there";
    for (uint64_t i = at; i < head && head <= r->loaded; i++)
        if (r->p[i] != 0)
            return "no valid batch header is there";
    return at < r->size ? "only zeroes are there: a write was lost" : "the file ends there";
}
