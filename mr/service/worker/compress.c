/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/compress.h"

#include <glib.h>
#include <isa-l/igzip_lib.h>
#include <zstd.h>

#define GZ_LEVEL 2

struct compressor {
    enum compression how;
    void (*put)(void *ctx, const uint8_t *p, size_t n);
    void *ctx;
    ZSTD_CCtx *zst;
    struct isal_zstream *gz;
    uint8_t out[KIB(64)];
};

struct compressor *compressor_create(enum compression how,
                                     void (*put)(void *ctx, const uint8_t *p, size_t n), void *ctx)
{
    struct compressor *k = g_new(struct compressor, 1);
    k->how = how;
    k->put = put;
    k->ctx = ctx;
    k->zst = NULL;
    k->gz = NULL;
    if (how == COMPRESSION_ZST) {
        k->zst = ZSTD_createCCtx();
        ZSTD_CCtx_setParameter(k->zst, ZSTD_c_checksumFlag, 1);
        return k;
    }
    k->gz = g_new(struct isal_zstream, 1);
    isal_deflate_init(k->gz);
    k->gz->gzip_flag = IGZIP_GZIP;
    k->gz->level = GZ_LEVEL;
    k->gz->level_buf_size = ISAL_DEF_LVL2_DEFAULT;
    k->gz->level_buf = g_malloc(ISAL_DEF_LVL2_DEFAULT);
    return k;
}

static void add_zst(struct compressor *k, const uint8_t *p, size_t n, ZSTD_EndDirective end)
{
    ZSTD_inBuffer in = {p, n, 0};
    size_t left;
    do {
        ZSTD_outBuffer out = {k->out, sizeof k->out, 0};
        left = ZSTD_compressStream2(k->zst, &out, &in, end);
        ASSERT(!ZSTD_isError(left));
        k->put(k->ctx, k->out, out.pos);
    } while (in.pos < in.size || (end != ZSTD_e_continue && left));
}

static void add_gz(struct compressor *k, const uint8_t *p, size_t n, bool end)
{
    struct isal_zstream *s = k->gz;
    s->next_in = (uint8_t *)(uintptr_t)p;
    s->avail_in = (uint32_t)n;
    s->end_of_stream = end;
    do {
        s->next_out = k->out;
        s->avail_out = sizeof k->out;
        int rc = isal_deflate(s);
        ASSERT(rc == COMP_OK);
        k->put(k->ctx, k->out, sizeof k->out - s->avail_out);
    } while (s->avail_out == 0);
}

void compressor_write(struct compressor *k, const uint8_t *p, size_t n)
{
    ASSERT(n <= MIB(64));
    if (k->zst)
        add_zst(k, p, n, ZSTD_e_continue);
    else
        add_gz(k, p, n, false);
}

void compressor_flush(struct compressor *k)
{
    if (k->zst) {
        add_zst(k, NULL, 0, ZSTD_e_flush);
        return;
    }
    k->gz->flush = SYNC_FLUSH;
    add_gz(k, NULL, 0, false);
    k->gz->flush = NO_FLUSH;
}

void compressor_close(struct compressor *k)
{
    if (k->zst) {
        add_zst(k, NULL, 0, ZSTD_e_end);
        ZSTD_freeCCtx(k->zst);
    } else {
        add_gz(k, NULL, 0, true);
        g_free(k->gz->level_buf);
        g_free(k->gz);
    }
    g_free(k);
}

/* --- reading back ----------------------------------------------------------------------------- */

struct expander {
    void (*put)(void *ctx, const uint8_t *p, size_t n);
    void *ctx;
    ZSTD_DCtx *zst; /* NULL: it is gzip */
    struct inflate_state gz;
    uint8_t out[KIB(64)];
};

struct expander *expander_create(enum compression how,
                                 void (*put)(void *ctx, const uint8_t *p, size_t n), void *ctx)
{
    struct expander *x = g_new0(struct expander, 1);
    x->put = put;
    x->ctx = ctx;
    x->zst = how == COMPRESSION_ZST ? ZSTD_createDCtx() : NULL;
    isal_inflate_init(&x->gz);
    x->gz.crc_flag = ISAL_GZIP;
    return x;
}

static int expand_zst(struct expander *x, ZSTD_inBuffer in)
{
    for (;;) {
        ZSTD_outBuffer out = {x->out, sizeof x->out, 0};
        const size_t left = ZSTD_decompressStream(x->zst, &out, &in);
        if (ZSTD_isError(left))
            return -ERR_CORRUPT;
        x->put(x->ctx, x->out, out.pos);
        if (!left || (in.pos == in.size && out.pos < out.size))
            return !left;
    }
}

int expander_write(struct expander *x, const uint8_t *p, size_t n)
{
    if (x->zst)
        return expand_zst(x, (ZSTD_inBuffer){p, n, 0});
    x->gz.next_in = (uint8_t *)(uintptr_t)p;
    x->gz.avail_in = (uint32_t)n;
    do {
        x->gz.next_out = x->out;
        x->gz.avail_out = sizeof x->out;
        if (isal_inflate(&x->gz) != ISAL_DECOMP_OK)
            return -ERR_CORRUPT;
        x->put(x->ctx, x->out, sizeof x->out - x->gz.avail_out);
    } while (x->gz.block_state != ISAL_BLOCK_FINISH && (x->gz.avail_in || !x->gz.avail_out));
    return x->gz.block_state == ISAL_BLOCK_FINISH;
}

void expander_destroy(struct expander *x)
{
    if (x)
        ZSTD_freeDCtx(x->zst);
    g_free(x);
}
