/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/compression.h"

#include <string.h>

static const char *const ends[] = {"", ".gz", ".zst", ".bz2", ".xz", ".lz4"};

const char *compression_suffix(enum compression p)
{
    return ends[p];
}

enum compression compression_of(struct bytes path)
{
    for (enum compression p = COMPRESSION_NONE + 1; p < ARRAY_LEN(ends); p++) {
        size_t n = strlen(ends[p]);
        if (path.n > n && memcmp(path.p + path.n - n, ends[p], n) == 0)
            return p;
    }
    return COMPRESSION_NONE;
}

/* --- the beginning of a file ------------------------------------------------------------------ */

/* No signature occurs in text, and ? stands for any byte. */
static bool begins_with(struct bytes head, const char *signature)
{
    for (size_t i = 0; signature[i]; i++)
        if (i == head.n || (signature[i] != '?' && head.p[i] != (uint8_t)signature[i]))
            return false;
    return true;
}

enum compression compression_detect(struct bytes head)
{
    static const struct {
        const char *signature;
        enum compression compression;
    } known[] = {
        {"\x1f\x8b\x08", COMPRESSION_GZ},
        {"\x28\xb5\x2f\xfd", COMPRESSION_ZST},
        {"\x50\x2a\x4d\x18\x04???????\x28\xb5\x2f\xfd", COMPRESSION_ZST}, /* pzstd */
        {"BZh?1AY&SY", COMPRESSION_BZ2},
        {"BZh?\x17\x72\x45\x38\x50\x90", COMPRESSION_BZ2}, /* of no data */
        {"\xfd\x37zXZ", COMPRESSION_XZ},
        {"\x04\x22\x4d\x18", COMPRESSION_LZ4},
        {"\x02\x21\x4c\x18", COMPRESSION_LZ4}, /* the legacy format */
    };
    for (size_t i = 0; i < ARRAY_LEN(known); i++)
        if (begins_with(head, known[i].signature))
            return known[i].compression;
    return COMPRESSION_NONE;
}

/* --- members ---------------------------------------------------------------------------------- */

struct mark {
    size_t n, fixed;        /* its length, and that of its constant prefix */
    const char *text, *any; /* x: this byte may have any value */
};

static const struct mark marks[] = {
    /* BGZF: an extra field with the member's size. */
    [COMPRESSION_GZ] = {16, 4, "\x1f\x8b\x08\x04      \x06\0BC\x02\0", "    xxxxxx      "},
    /* A skippable frame with the next frame's size, then that frame's magic number. */
    [COMPRESSION_ZST] = {16, 8, "\x50\x2a\x4d\x18\x04\0\0\0    \x28\xb5\x2f\xfd",
                         "        xxxx    "},
    /* The level, and the first block. */
    [COMPRESSION_BZ2] = {10, 3, "BZh 1AY&SY", "   x      "},
    [COMPRESSION_LZ4] = {0},
};

static bool is_mark(const struct mark *m, const uint8_t *p)
{
    for (size_t i = 0; i < m->n; i++)
        if (m->any[i] != 'x' && p[i] != (uint8_t)m->text[i])
            return false;
    return true;
}

size_t compression_find_member(enum compression compression, struct bytes b)
{
    const struct mark *m = &marks[compression];
    const uint8_t *p = b.p, *end = b.p + b.n;
    for (; m->n && (p = memmem(p, (size_t)(end - p), m->text, m->fixed)); p++)
        if ((size_t)(end - p) >= m->n && is_mark(m, p))
            return (size_t)(p - b.p);
    return b.n;
}
