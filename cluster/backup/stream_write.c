/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a backup: checksummed sections, in key order (stream.h). */
#include "cluster/backup/stream_impl.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "cluster/base/fd.h"

#define PACK_LEVEL 1 /* faster than a disk; the next ones gain little */

struct stream_writer {
    int fd, err;
    uint64_t id; /* 0 until the head is written */
    uint32_t sections;
    uint64_t written;
    struct enc rows;
    bool has_copies; /* among these */
    ZSTD_CCtx *zstd;
    struct cipher *cipher; /* NULL: it does not encrypt */
    uint8_t *packed;
    struct backup_totals totals;
};

static void write_all(struct stream_writer *w, const uint8_t *p, size_t n)
{
    if (w->err == 0 && fd_write_all(w->fd, bytes_of(p, n)) < 0)
        w->err = err_from_errno(errno);
    if (w->err == 0)
        w->written += n;
}

static void write_section(struct stream_writer *w, char kind, struct bytes b)
{
    uint8_t head[SECTION_HEAD];
    if (w->err == 0 && w->sections == UINT32_MAX) /* a number is a nonce, and must not come again */
        w->err = -ERR_TOO_BIG;
    if (w->err < 0)
        return;
    struct section f = {.kind = kind,
                        .has_copies = w->has_copies,
                        .encrypted = w->cipher && kind != 'H',
                        .bytes = (uint32_t)b.n,
                        .number = w->sections++};
    /* No room for more than would gain anything: then it is an error, and b goes as it is. */
    size_t n = section_is_end(kind)
                   ? b.n
                   : ZSTD_compressCCtx(w->zstd, w->packed, b.n - 1, b.p, b.n, PACK_LEVEL);
    if (n < b.n && !ZSTD_isError(n)) {
        f.packed = true;
        b = bytes_of(w->packed, n);
    }
    f.stored = (uint32_t)b.n + section_tag_bytes(f.encrypted);
    if (f.encrypted) {
        section_encode(&f, head);
        cipher_seal(w->cipher, f.number, bytes_of(head, SECTION_FIELDS), b, w->packed);
        b = bytes_of(w->packed, f.stored);
    }
    f.crc = section_crc(w->id, b);
    section_encode(&f, head);
    write_all(w, head, sizeof(head));
    write_all(w, b.p, b.n);
}

/* Ends the head in `e`, and gives the writer its cipher. */
static void begin_encrypting(struct stream_writer *w, const struct backup_key *key, struct enc *e)
{
    uint8_t tag[CIPHER_TAG_BYTES];
    enc_u32(e, key->id);
    w->cipher = cipher_create_fresh(key, STREAM_PURPOSE, enc_room(e, CIPHER_SALT_BYTES));
    cipher_seal(w->cipher, 0, enc_view(e), BYTES_NONE, tag);
    enc_raw(e, tag, sizeof(tag));
}

static void write_head(struct stream_writer *w, const struct backup_head *h,
                       const struct backup_key *key)
{
    struct enc CLEANUP(enc_finish) e = {0};
    bool shares = memchr(h->shares, true, h->shards) != NULL;
    const unsigned plain_format = shares ? STREAM_FORMAT_COPIES : STREAM_FORMAT_PLAIN;
    enc_raw(&e, STREAM_MAGIC, strlen(STREAM_MAGIC));
    enc_u32(&e, key ? STREAM_FORMAT_ENCRYPTED : plain_format);
    enc_u32(&e, h->level);
    enc_u64(&e, h->cluster);
    enc_u64(&e, h->id);
    enc_u64(&e, h->time_ns);
    enc_u64(&e, h->base);
    enc_u64(&e, h->base_time_ns);
    enc_u16(&e, (uint16_t)h->shards);
    for (unsigned i = 0; i < h->shards; i++) {
        enc_u64(&e, h->counter[i]);
        enc_u64(&e, h->since[i]);
        if (shares || key)
            enc_u8(&e, h->shares[i]);
    }
    if (key)
        begin_encrypting(w, key, &e);
    write_section(w, 'H', enc_view(&e));
}

struct stream_writer *writer_create(int fd, const struct backup_head *h,
                                    const struct backup_key *key)
{
    struct stream_writer *w = g_new0(struct stream_writer, 1);
    w->fd = fd;
    w->zstd = ZSTD_createCCtx();
    w->packed = g_malloc(SECTION_BYTES_MAX);
    write_head(w, h, key);
    w->id = h->id;
    return w;
}

void writer_destroy(struct stream_writer *w)
{
    if (!w)
        return;
    ZSTD_freeCCtx(w->zstd);
    cipher_destroy(w->cipher);
    enc_finish(&w->rows);
    g_free(w->packed);
    g_free(w);
}

static void write_rows(struct stream_writer *w)
{
    if (w->rows.n > 0)
        write_section(w, 'R', enc_view(&w->rows));
    enc_reset(&w->rows);
    w->has_copies = false;
}

int writer_add(struct stream_writer *w, const struct moment_row *row)
{
    enc_u16(&w->rows, (uint16_t)row->key.n);
    enc_raw(&w->rows, row->key.p, row->key.n);
    enc_u64(&w->rows, row->version);
    if (row->is_lost) {
        ASSERT(row->source.n == 0 && !row->value.p);
        enc_u32(&w->rows, LOST);
        w->totals.lost++;
    } else if (row->source.n > 0) {
        ASSERT(row->source.n == row->key.n && !row->value.p);
        enc_u32(&w->rows, COPY);
        enc_u8(&w->rows, row->follows);
        enc_raw(&w->rows, row->source.p, row->source.n);
        w->has_copies = true;
    } else if (row->value.p) {
        enc_bytes(&w->rows, row->value);
    } else {
        enc_u32(&w->rows, LEFT_OUT);
    }
    w->totals.rows++;
    w->totals.values += row->value.p != NULL;
    w->totals.bytes += row->value.n;
    if (w->rows.n >= SECTION_FULL || row->is_lost)
        write_rows(w);
    return w->err;
}

int writer_end(struct stream_writer *w)
{
    uint8_t end[END_BYTES];
    put_le64(end, w->totals.rows);
    put_le64(end + 8, w->totals.values);
    put_le64(end + 16, w->totals.bytes);
    write_rows(w);
    write_section(w, w->totals.lost > 0 ? 'G' : 'E', bytes_of(end, sizeof(end)));
    return w->err;
}

const struct backup_totals *writer_totals(const struct stream_writer *w)
{
    return &w->totals;
}

uint64_t writer_bytes(const struct stream_writer *w)
{
    return w->written;
}
