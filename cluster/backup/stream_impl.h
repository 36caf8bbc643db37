/* SPDX-License-Identifier: Apache-2.0 */
/* stream_impl.h - what writing and reading a stream have in common. */
#pragma once

#include "cluster/backup/stream.h"
#include "cluster/base/codec.h"

#define STREAM_MAGIC "raftfsBK"
#define SECTION_HEAD 24
#define SECTION_FULL MIB(1) /* rows that are gathered before they are written */
/* One row may come on top; a head of all shards is smaller. */
#define SECTION_BYTES_MAX MIB(3)
#define END_BYTES         24
#define LEFT_OUT          UINT32_MAX
#define COPY              (UINT32_MAX - 1)
#define LOST              (UINT32_MAX - 2)

static_assert(SECTION_FULL + KEY_MAX + VALUE_MAX + 14 < SECTION_BYTES_MAX,
              "a section holds a row more");

struct section {
    char kind;
    bool packed, has_copies;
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

/* --- stream_read.c, for readers that seek --- */

#define SEARCH_BYTES KIB(64) /* are read at a time while a header is looked for */
#define SECTOR_BYTES 4096

int stream_fd(const struct stream *s);
uint64_t stream_offset(const struct stream *s); /* of the next section */
/* The row points into the decoder's bytes, and counts only if dec_ok. */
struct moment_row stream_row_decode(struct dec *d);
/* Checksums find damage; this finds what no writer of ours makes. previous: the key before it, or empty. */
bool stream_row_can_be(const struct backup_head *h, struct bytes previous,
                       const struct moment_row *r);
