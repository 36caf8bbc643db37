/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/span_read.h"

#include "cluster/store/wal/segment.h"

/* Longer than most records, so that the reads follow each other and the kernel reads ahead. Longer
 * records of other groups are skipped. */
#define WINDOW_BYTES KIB(256)

struct window {
    struct disk_file *file;
    uint64_t file_size;
    uint64_t at; /* where `bytes` lie in the file */
    struct enc bytes;
};

/* The n bytes at `at`, until the next call. */
static int window_get(struct window *w, uint64_t at, size_t n, const uint8_t **ret)
{
    if (at > w->file_size || n > w->file_size - at)
        return -ERR_CORRUPT;
    if (at < w->at || at + n > w->at + w->bytes.n) {
        size_t want = (size_t)MIN(MAX(n, WINDOW_BYTES), w->file_size - at);
        enc_reset(&w->bytes);
        w->at = at;
        int64_t got = w->file->disk->ops->read(w->file, enc_room(&w->bytes, want), want, at);
        if (got != (int64_t)want)
            return got < 0 ? (int)got : -ERR_IO;
    }
    *ret = w->bytes.p + (at - w->at);
    return 0;
}

static uint64_t next_wanted(const struct span_read *r)
{
    return r->span.first + r->entries->len;
}

static int join_pages(const struct span_read *r, const struct record *rec, struct buf **ret)
{
    for (guint i = 0; i < r->sides->len; i++) {
        const struct span_side *side = &g_array_index(r->sides, struct span_side, i);
        if (side->id == rec->place.file)
            return split_join(rec->data, side->file, ret);
    }
    return -ERR_NOT_FOUND;
}

static int take_entry(struct span_read *r, struct window *w, uint64_t at, size_t n, uint32_t salt)
{
    struct bytes whole = {.n = n};
    struct record rec;
    int err = window_get(w, at, n, &whole.p);
    if (err < 0)
        return err;
    if (record_next(&whole, salt, &rec) != RECORD_OK)
        return -ERR_CORRUPT;
    struct wal_entry e = {
        .term = rec.term,
        .index = rec.index,
        .time_ns = rec.time,
        .type = rec.kind,
    };
    if (rec.split)
        err = join_pages(r, &rec, &e.data);
    else if (rec.data.n > 0)
        e.data = buf_copy(rec.data);
    if (err == 0)
        g_array_append_val(r->entries, e);
    /* The entry may have been logged again, and this copy freed. */
    r->side_absent |= err == -ERR_NOT_FOUND;
    return err == -ERR_NOT_FOUND ? 0 : err;
}

static int read_batch(struct span_read *r, struct window *w, const struct batch *b)
{
    const uint32_t salt = record_salt(b->seq, b->number);
    uint64_t at = b->offset + sizeof(struct wal_batch_head);
    const uint64_t end = at + b->bytes;
    while (at < end && next_wanted(r) <= r->span.last) {
        const uint8_t *head;
        struct record rec;
        int err = window_get(w, at, sizeof(struct wal_record_head), &head);
        if (err < 0)
            return err;
        if (!record_peek(head, (size_t)(end - at), salt, &rec))
            return -ERR_CORRUPT;
        size_t n = record_bytes(rec.data.n);
        if (rec.type == WAL_RECORD_ENTRY && rec.gid == r->gid && rec.term == r->span.term &&
            rec.index == next_wanted(r))
            err = take_entry(r, w, at, n, salt);
        if (err < 0)
            return err;
        at += n;
    }
    return 0;
}

static int read_batches(struct span_read *r, struct window *w)
{
    for (uint64_t at = r->span.offset; next_wanted(r) <= r->span.last;) {
        const uint8_t *head;
        struct batch b;
        int err = window_get(w, at, sizeof(struct wal_batch_head), &head);
        if (err < 0)
            return err;
        if (batch_decode(head, r->span.seq, at, w->file_size, &b) != BATCH_OK)
            return -ERR_CORRUPT;
        err = read_batch(r, w, &b);
        if (err < 0)
            return err;
        at += batch_length(b.bytes);
    }
    return 0;
}

int span_read_run(struct span_read *r)
{
    struct window w = {.file = r->file};
    int err = r->file->disk->ops->size(r->file, &w.file_size);
    if (err == 0)
        err = read_batches(r, &w);
    enc_finish(&w.bytes);
    return err == -ERR_CORRUPT && r->side_absent ? -ERR_NOT_FOUND : err;
}

void span_read_init(struct span_read *r, struct disk_file *file, uint32_t gid,
                    const struct log_span *span)
{
    *r = (struct span_read){
        .file = file,
        .sides = g_array_new(FALSE, FALSE, sizeof(struct span_side)),
        .gid = gid,
        .span = *span,
        .entries = g_array_new(FALSE, FALSE, sizeof(struct wal_entry)),
    };
}

void span_read_finish(struct span_read *r)
{
    for (guint i = 0; i < r->entries->len; i++)
        buf_unref(g_array_index(r->entries, struct wal_entry, i).data);
    g_array_free(r->entries, TRUE);
    g_array_free(r->sides, TRUE);
    *r = (struct span_read){0};
}
