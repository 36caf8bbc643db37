/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/decompress.h"

#include <bzlib.h>
#include <glib.h>
#include <isa-l/igzip_lib.h>
#include <lz4.h>
#include <lz4frame.h>
#include <lzma.h>
#include <string.h>
#include <zstd.h>
#include <zstd_errors.h>
#include "cluster/base/codec.h"

struct decompressor {
    struct decompress_source from;
    const struct format *format;
    struct bytes in;
    bool in_ended;
    bool open;       /* the present member is not complete */
    bool had_member; /* a member is complete */
    bool padding;    /* zeros have followed a member, and nothing else may come */
    union {
        struct gz_decoder *gz;
        ZSTD_DStream *zst;
        bz_stream bz2;
        lzma_stream xz;
        struct lz4_decoder *lz4;
    };
};

/* The outcome of one call of a decoder. */
enum step_result {
    STEP_OK,
    STEP_WRONG_FORMAT, /* another format */
    STEP_CORRUPT,
    STEP_TOO_LARGE
};

/* A decoder. `run` consumes input, produces output, and sets `open`. */
struct format {
    const char *name;
    void (*begin)(struct decompressor *u);
    enum step_result (*run)(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n);
    void (*end)(struct decompressor *u);
    bool padded; /* zeros may follow the last member, as tapes and dd conv=sync add them */
};

static void consume(struct decompressor *u, size_t n)
{
    u->in.p += n;
    u->in.n -= n;
}

/* Libraries that count in 32 bits get no more at once. */
static unsigned at_most(size_t n)
{
    return (unsigned)MIN(n, MIB(64));
}

/* --- gzip ------------------------------------------------------------------------------------- */

/* isal_inflate can read a header itself, but ISA-L 2.30 then keeps the header's flags on its stack and
 * loses them between two pieces of input. */
struct gz_decoder {
    struct inflate_state state;
    struct isal_gzip_header header;
    bool in_header;
};

static void gz_begin_member(struct gz_decoder *d)
{
    isal_inflate_reset(&d->state);
    d->state.crc_flag = ISAL_GZIP_NO_HDR_VER; /* it still verifies the trailer */
    d->header = (struct isal_gzip_header){0};
    isal_gzip_header_init(&d->header);
    d->in_header = true;
}

static void gz_begin(struct decompressor *u)
{
    u->gz = g_new(struct gz_decoder, 1);
    isal_inflate_init(&u->gz->state);
    gz_begin_member(u->gz);
}

static enum step_result gz_run(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n)
{
    struct gz_decoder *d = u->gz;
    struct inflate_state *s = &d->state;
    unsigned in = at_most(u->in.n), out = at_most(n);
    if (!u->open && in > 0 && *u->in.p != 0x1f) /* ISA-L looks only when it has ten bytes */
        return STEP_WRONG_FORMAT;
    if (!u->open)
        gz_begin_member(d);
    s->next_in = (uint8_t *)(uintptr_t)u->in.p;
    s->avail_in = in;
    s->next_out = p;
    s->avail_out = out;
    int rc = d->in_header ? isal_read_gzip_header(s, &d->header) : ISAL_DECOMP_OK;
    d->in_header = rc != ISAL_DECOMP_OK;
    if (!d->in_header)
        rc = isal_inflate(s);
    consume(u, in - s->avail_in);
    *ret_n = out - s->avail_out;
    u->open = s->block_state != ISAL_BLOCK_FINISH;
    if (rc == ISAL_INVALID_WRAPPER || rc == ISAL_UNSUPPORTED_METHOD)
        return STEP_WRONG_FORMAT;
    return rc < 0 ? STEP_CORRUPT : STEP_OK;
}

static void gz_end(struct decompressor *u)
{
    g_free(u->gz);
}

/* --- Zstandard -------------------------------------------------------------------------------- */

static void zst_begin(struct decompressor *u)
{
    u->zst = ZSTD_createDStream();
    ZSTD_DCtx_setParameter(u->zst, ZSTD_d_windowLogMax, __builtin_ctzll(DECOMPRESS_WINDOW_MAX));
}

static enum step_result zst_run(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n)
{
    ZSTD_inBuffer in = {u->in.p, u->in.n, 0};
    ZSTD_outBuffer out = {p, n, 0};
    size_t rc = ZSTD_decompressStream(u->zst, &out, &in);
    consume(u, in.pos);
    *ret_n = out.pos;
    u->open = rc != 0;
    if (!ZSTD_isError(rc))
        return STEP_OK;
    ZSTD_ErrorCode code = ZSTD_getErrorCode(rc);
    return code == ZSTD_error_prefix_unknown                  ? STEP_WRONG_FORMAT
           : code == ZSTD_error_frameParameter_windowTooLarge ? STEP_TOO_LARGE
                                                              : STEP_CORRUPT;
}

static void zst_end(struct decompressor *u)
{
    ZSTD_freeDStream(u->zst);
}

/* --- bzip2 ------------------------------------------------------------------------------------ */

static void bz2_begin(struct decompressor *u)
{
    u->bz2 = (bz_stream){0};
    if (BZ2_bzDecompressInit(&u->bz2, 0, 0) != BZ_OK)
        g_error("no memory to decompress bzip2");
}

static void bz2_end(struct decompressor *u)
{
    BZ2_bzDecompressEnd(&u->bz2);
}

static enum step_result bz2_run(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n)
{
    bz_stream *s = &u->bz2;
    unsigned in = at_most(u->in.n), out = at_most(n);
    if (!u->open) {
        bz2_end(u);
        bz2_begin(u);
    }
    s->next_in = (char *)(uintptr_t)u->in.p;
    s->avail_in = in;
    s->next_out = (char *)p;
    s->avail_out = out;
    int rc = BZ2_bzDecompress(s);
    consume(u, in - s->avail_in);
    *ret_n = out - s->avail_out;
    u->open = rc != BZ_STREAM_END;
    return rc >= 0 ? STEP_OK : rc == BZ_DATA_ERROR_MAGIC ? STEP_WRONG_FORMAT : STEP_CORRUPT;
}

/* --- xz --------------------------------------------------------------------------------------- */

static void xz_begin(struct decompressor *u)
{
    u->xz = (lzma_stream)LZMA_STREAM_INIT;
    if (lzma_stream_decoder(&u->xz, DECOMPRESS_WINDOW_MAX + MIB(1), LZMA_CONCATENATED) != LZMA_OK)
        g_error("no memory to decompress xz");
}

/* The library goes from stream to stream by itself. */
static enum step_result xz_run(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n)
{
    lzma_stream *s = &u->xz;
    s->next_in = u->in.p;
    s->avail_in = u->in.n;
    s->next_out = p;
    s->avail_out = n;
    lzma_ret rc = lzma_code(s, u->in_ended ? LZMA_FINISH : LZMA_RUN);
    consume(u, u->in.n - s->avail_in);
    *ret_n = n - s->avail_out;
    u->open = rc != LZMA_STREAM_END;
    if (rc == LZMA_OK || rc == LZMA_STREAM_END || rc == LZMA_BUF_ERROR)
        return STEP_OK;
    return rc == LZMA_FORMAT_ERROR     ? STEP_WRONG_FORMAT
           : rc == LZMA_MEMLIMIT_ERROR ? STEP_TOO_LARGE
                                       : STEP_CORRUPT;
}

static void xz_end(struct decompressor *u)
{
    lzma_end(&u->xz);
}

/* --- LZ4 -------------------------------------------------------------------------------------- */

/* The legacy format of `lz4 -l`, which liblz4 leaves to the tool: a magic number, then blocks that each
 * begin with their compressed size. A size that no block can have is the next frame's magic number. */
#define LEGACY_MAGIC     0x184c2102
#define LEGACY_BLOCK_MAX (8 << 20)
#define LZ4_WORD         4

struct lz4_decoder {
    LZ4F_dctx *frames;
    bool in_frame, legacy;
    GByteArray *held;     /* outside of a frame: a magic number, or a size and its block */
    char *block;          /* LEGACY_BLOCK_MAX bytes; NULL until the first legacy block */
    struct bytes pending; /* of block: not handed out yet */
};

static void lz4_begin(struct decompressor *u)
{
    u->lz4 = g_new0(struct lz4_decoder, 1);
    u->lz4->held = g_byte_array_new();
    if (LZ4F_isError(LZ4F_createDecompressionContext(&u->lz4->frames, LZ4F_VERSION)))
        g_error("no memory to decompress LZ4");
    u->open = false; /* unlike the other tools, lz4 accepts an empty file */
}

/* Consumes from *in. */
static enum step_result lz4_frame(struct lz4_decoder *d, struct bytes *in, uint8_t *p, size_t n,
                                  size_t *ret_n)
{
    size_t used = in->n;
    size_t rc = LZ4F_decompress(d->frames, p, &n, in->p, &used, NULL);
    if (LZ4F_isError(rc))
        return strcmp(LZ4F_getErrorName(rc), "ERROR_frameType_unknown") == 0 ? STEP_WRONG_FORMAT
                                                                             : STEP_CORRUPT;
    *in = bytes_of(in->p + used, in->n - used);
    *ret_n = n;
    d->in_frame = rc != 0;
    return STEP_OK;
}

/* Moves input to `held`. True: it has at least n bytes now. */
static bool lz4_hold(struct decompressor *u, size_t n)
{
    GByteArray *held = u->lz4->held;
    if (held->len < n && u->in.n) {
        size_t more = MIN(n - held->len, u->in.n);
        g_byte_array_append(held, u->in.p, (guint)more);
        consume(u, more);
    }
    return held->len >= n;
}

static enum step_result lz4_legacy_block(struct lz4_decoder *d)
{
    if (!d->block)
        d->block = g_malloc(LEGACY_BLOCK_MAX);
    int n = LZ4_decompress_safe((const char *)d->held->data + LZ4_WORD, d->block,
                                (int)d->held->len - LZ4_WORD, LEGACY_BLOCK_MAX);
    if (n < 0)
        return STEP_CORRUPT;
    d->pending = bytes_of(d->block, (size_t)n);
    return STEP_OK;
}

/* Begins a frame or decompresses a legacy block, once the input for that is there. */
static enum step_result lz4_next(struct decompressor *u, uint8_t *p)
{
    struct lz4_decoder *d = u->lz4;
    enum step_result f = STEP_OK;
    if (!lz4_hold(u, LZ4_WORD))
        return STEP_OK;
    uint32_t word = get_le32(d->held->data);
    if (d->legacy && word <= LZ4_COMPRESSBOUND(LEGACY_BLOCK_MAX)) {
        if (!lz4_hold(u, LZ4_WORD + word))
            return STEP_OK;
        f = lz4_legacy_block(d);
    } else {
        struct bytes magic = bytes_of(d->held->data, LZ4_WORD);
        size_t none;
        d->legacy = word == LEGACY_MAGIC;
        if (!d->legacy)
            f = lz4_frame(d, &magic, p, 0, &none);
    }
    g_byte_array_set_size(d->held, 0);
    return f;
}

static enum step_result lz4_run(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n)
{
    struct lz4_decoder *d = u->lz4;
    enum step_result f = STEP_OK;
    if (d->in_frame)
        f = lz4_frame(d, &u->in, p, n, ret_n);
    else if (!d->pending.n)
        f = lz4_next(u, p);
    if (d->pending.n) {
        *ret_n = MIN(n, d->pending.n);
        memcpy(p, d->pending.p, *ret_n);
        d->pending = bytes_of(d->pending.p + *ret_n, d->pending.n - *ret_n);
    }
    u->open = d->in_frame || d->held->len || d->pending.n;
    return f;
}

static void lz4_end(struct decompressor *u)
{
    LZ4F_freeDecompressionContext(u->lz4->frames);
    g_byte_array_unref(u->lz4->held);
    g_free(u->lz4->block);
    g_free(u->lz4);
}

/* --- all -------------------------------------------------------------------------------------- */

static const struct format formats[] = {
    [COMPRESSION_GZ] = {"gzip", gz_begin, gz_run, gz_end, .padded = true},
    [COMPRESSION_ZST] = {"zstd", zst_begin, zst_run, zst_end, .padded = false},
    [COMPRESSION_BZ2] = {"bzip2", bz2_begin, bz2_run, bz2_end, .padded = true},
    [COMPRESSION_XZ] = {"xz", xz_begin, xz_run, xz_end, .padded = false},
    [COMPRESSION_LZ4] = {"lz4", lz4_begin, lz4_run, lz4_end, .padded = false},
};

struct decompressor *decompressor_create(const struct decompress_source *s)
{
    struct decompressor *u = g_new0(struct decompressor, 1);
    u->from = *s;
    u->format = &formats[s->compression];
    u->open = !s->mid_file; /* no file is compressed and empty */
    u->format->begin(u);
    return u;
}

void decompressor_destroy(struct decompressor *u)
{
    if (!u)
        return;
    u->format->end(u);
    g_free(u);
}

static int report_error(const struct decompressor *u, enum step_result f, struct errmsg *msg)
{
    const char *path = u->from.path, *name = u->format->name;
    if (f == STEP_TOO_LARGE)
        return errmsg_set(
            msg, -ERR_TOO_BIG,
            "%s needs more than %d MiB of memory to decompress (compress it with a smaller window)",
            path, (int)(DECOMPRESS_WINDOW_MAX >> 20));
    if (f == STEP_CORRUPT)
        return errmsg_set(msg, -ERR_CORRUPT, "%s is damaged (try %s -t)", path, name);
    if (u->had_member)
        return errmsg_set(msg, -ERR_CORRUPT, "%s has trailing data that is not %s", path, name);
    return errmsg_set(msg, -ERR_FORMAT, "%s is not in %s format, despite its name", path, name);
}

static int refill(struct decompressor *u)
{
    if (u->in.n || u->in_ended)
        return 0;
    int rc = u->from.next(u->from.ctx, &u->in);
    u->in_ended = rc == 0;
    return MIN(rc, 0);
}

static enum step_result skip_padding(struct decompressor *u)
{
    while (u->in.n && !*u->in.p)
        consume(u, 1);
    return u->in.n ? STEP_WRONG_FORMAT : STEP_OK;
}

int decompressor_read(struct decompressor *u, uint8_t *p, size_t n, size_t *ret_n,
                      struct errmsg *msg)
{
    for (;;) {
        size_t got = 0;
        int rc = refill(u);
        if (rc < 0)
            return rc;
        if (!u->in.n && !u->open)
            return 0;
        u->padding |= u->format->padded && u->had_member && !u->open && !*u->in.p;
        enum step_result f = u->padding ? skip_padding(u) : u->format->run(u, p, n, &got);
        if (f != STEP_OK)
            return report_error(u, f, msg);
        u->had_member |= !u->open;
        if (got) {
            *ret_n = got;
            return 1;
        }
        if (u->in_ended && u->open && u->from.sample)
            return 0;
        if (u->in_ended && u->open)
            return errmsg_set(msg, -ERR_CORRUPT, "%s is truncated", u->from.path);
    }
}

void decompressor_resume(struct decompressor *u)
{
    u->in_ended = false;
}
