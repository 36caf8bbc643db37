/* SPDX-License-Identifier: Apache-2.0 */
/* How sections look: shared by the two halves, stream_write.c and stream_read.c. */
#include "cluster/backup/stream_impl.h"

#include <string.h>

void section_encode(const struct section *f, uint8_t ret[SECTION_HEAD])
{
    memset(ret, 0, SECTION_HEAD);
    ret[0] = (uint8_t)f->kind;
    ret[1] = f->packed;
    ret[2] = f->has_copies;
    ret[3] = f->encrypted;
    put_le32(ret + 4, f->stored);
    put_le32(ret + 8, f->bytes);
    put_le32(ret + 12, f->number);
    put_le32(ret + 16, crc32c(0, ret, SECTION_FIELDS));
    put_le32(ret + 20, f->crc);
}

bool section_decode(const uint8_t p[SECTION_HEAD], struct section *ret)
{
    *ret = (struct section){.kind = (char)p[0],
                            .packed = p[1] == 1,
                            .has_copies = p[2] == 1,
                            .encrypted = p[3] == 1,
                            .stored = get_le32(p + 4),
                            .bytes = get_le32(p + 8),
                            .number = get_le32(p + 12),
                            .crc = get_le32(p + 20)};
    const uint32_t tag = section_tag_bytes(ret->encrypted);
    return get_le32(p + 16) == crc32c(0, p, SECTION_FIELDS) && (p[1] | p[2] | p[3]) <= 1 &&
           ret->bytes <= SECTION_BYTES_MAX - tag && ret->stored >= tag &&
           (ret->packed ? ret->stored - tag < ret->bytes : ret->stored - tag == ret->bytes);
}

uint32_t section_crc(uint64_t id, struct bytes stored)
{
    uint8_t salt[8];
    put_le64(salt, id);
    return crc32c(crc32c(0, salt, sizeof(salt)), stored.p, stored.n);
}

void unpacker_finish(struct unpacker *u)
{
    ZSTD_freeDCtx(u->zstd);
    g_free(u->decrypted);
}

/* Never in place: what turns out to be no section is searched for the next one. */
static bool decrypt(struct unpacker *u, const struct cipher *cipher, const struct section *f,
                    struct bytes *contents, uint8_t *room)
{
    uint8_t header[SECTION_HEAD];
    if (f->packed && !u->decrypted)
        u->decrypted = g_malloc(SECTION_BYTES_MAX);
    uint8_t *out = f->packed ? u->decrypted : room;
    section_encode(f, header);
    if (!cipher_open(cipher, f->number, bytes_of(header, SECTION_FIELDS), *contents, out))
        return false;
    *contents = bytes_of(out, contents->n - CIPHER_TAG_BYTES);
    return true;
}

enum unpacked section_unpack(struct unpacker *u, const struct cipher *cipher,
                             const struct section *f, struct bytes stored, uint8_t *room,
                             struct bytes *ret)
{
    if (f->encrypted != (cipher != NULL) || (cipher && !decrypt(u, cipher, f, &stored, room)))
        return ALTERED;
    if (f->packed && !u->zstd)
        u->zstd = ZSTD_createDCtx();
    if (f->packed && ZSTD_decompressDCtx(u->zstd, room, f->bytes, stored.p, stored.n) != f->bytes)
        return NOT_DECOMPRESSED;
    *ret = f->packed ? bytes_of(room, f->bytes) : stored;
    return UNPACKED;
}
