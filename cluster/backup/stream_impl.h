/* SPDX-License-Identifier: Apache-2.0 */
/* stream_impl.h - what writing and reading a stream have in common. */
#pragma once

#include <zstd.h>
#include "cluster/backup/cipher.h"
#include "cluster/backup/stream.h"
#include "cluster/base/codec.h"

#define STREAM_MAGIC   "raftfsBK"
#define STREAM_PURPOSE "raftfs backup stream"
#define SECTION_HEAD   24
#define SECTION_FIELDS 16     /* the bytes of a header before its checksums */
#define SECTION_FULL   MIB(1) /* rows that are gathered before they are written */
/* One row may come on top; a head of all shards is smaller. */
#define SECTION_BYTES_MAX MIB(3)
#define END_BYTES         24
#define LEFT_OUT          UINT32_MAX
#define COPY              (UINT32_MAX - 1)
#define LOST              (UINT32_MAX - 2)

static_assert(SECTION_FULL + KEY_MAX + VALUE_MAX + 14 + CIPHER_TAG_BYTES < SECTION_BYTES_MAX,
              "a section holds a row more");

struct section {
    char kind;
    bool packed, has_copies, encrypted;
    uint32_t stored, bytes, number;
    uint32_t crc; /* of what is stored */
};
static inline bool section_is_end(char kind)
{
    return kind == 'E' || kind == 'G';
}
void section_encode(const struct section *f, uint8_t ret[SECTION_HEAD]);
bool section_decode(const uint8_t p[SECTION_HEAD], struct section *ret); /* false: damaged */
uint32_t section_crc(uint64_t id, struct bytes stored);
/* Of what it stores. */
static inline uint32_t section_tag_bytes(bool encrypted)
{
    return encrypted ? CIPHER_TAG_BYTES : 0;
}

/* What section_unpack works with. Zero is a valid one. */
struct unpacker {
    ZSTD_DCtx *zstd;
    uint8_t *decrypted; /* and still packed */
};
void unpacker_finish(struct unpacker *u);

enum unpacked { UNPACKED, ALTERED, NOT_DECOMPRESSED };
/* Authenticates, decrypts and decompresses a section whose checksums are right. `cipher` is that of the stream, or NULL.
 * `room` has f->bytes; *ret is there, or is `stored` itself. The header of an ALTERED section may be false, too. */
NODISCARD enum unpacked section_unpack(struct unpacker *u, const struct cipher *cipher,
                                       const struct section *f, struct bytes stored, uint8_t *room,
                                       struct bytes *ret);

/* --- stream_read.c, for readers that seek --- */

#define SEARCH_BYTES KIB(64) /* are read at a time while a header is looked for */
#define SECTOR_BYTES 4096

int stream_fd(const struct stream *s);
const struct cipher *stream_cipher(const struct stream *s); /* NULL: it is not encrypted */
uint32_t stream_end_bytes(const struct stream *s); /* of its end section, with the header */
/* Whether this is an end section, and in an encrypted stream an authentic one. */
bool stream_is_end(const struct stream *s, const struct section *f, struct bytes stored);
uint64_t stream_offset(const struct stream *s); /* of the next section */
/* The row points into the decoder's bytes, and counts only if dec_ok. */
struct moment_row stream_row_decode(struct dec *d);
/* Checksums find damage; this finds what no writer of ours makes. previous: the key before it, or empty. */
bool stream_row_can_be(const struct backup_head *h, struct bytes previous,
                       const struct moment_row *r);
