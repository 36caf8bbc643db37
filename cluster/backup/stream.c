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
    put_le32(ret + 4, f->stored);
    put_le32(ret + 8, f->bytes);
    put_le32(ret + 12, f->number);
    put_le32(ret + 16, crc32c(0, ret, 16));
    put_le32(ret + 20, f->crc);
}

bool section_decode(const uint8_t p[SECTION_HEAD], struct section *ret)
{
    *ret = (struct section){.kind = (char)p[0],
                            .packed = p[1] == 1,
                            .has_copies = p[2] == 1,
                            .stored = get_le32(p + 4),
                            .bytes = get_le32(p + 8),
                            .number = get_le32(p + 12),
                            .crc = get_le32(p + 20)};
    return get_le32(p + 16) == crc32c(0, p, 16) && p[1] <= 1 && ret->bytes <= SECTION_BYTES_MAX &&
           (ret->packed ? ret->stored < ret->bytes : ret->stored == ret->bytes);
}

uint32_t section_crc(uint64_t id, struct bytes stored)
{
    uint8_t salt[8];
    put_le64(salt, id);
    return crc32c(crc32c(0, salt, sizeof(salt)), stored.p, stored.n);
}
