/* SPDX-License-Identifier: Apache-2.0 */
/* utf8.h - characters in text that may have any bytes. Nothing here depends on a locale. Pure. */
#pragma once

#include <endian.h>
#include <glib.h>
#include "cluster/base/bytes.h"

/* The length of the character of several bytes at p, which is before `end`. 0: the bytes are none. */
static inline unsigned utf8_decode(const uint8_t *p, const uint8_t *end, gunichar *ret)
{
    if (*p >= 0xc2 && *p < 0xe0 && end - p >= 2 && (p[1] & 0xc0) == 0x80) {
        *ret = (*p & 0x1fu) << 6 | (p[1] & 0x3fu);
        return 2;
    }
    const unsigned n = *p < 0xf0 ? 3 : 4;
    if (*p < 0xe0 || *p > 0xf4 || (size_t)(end - p) < n)
        return 0;
    gunichar c = *p & (0x7fu >> n);
    for (unsigned i = 1; i < n; i++) {
        if ((p[i] & 0xc0) != 0x80)
            return 0;
        c = c << 6 | (p[i] & 0x3fu);
    }
    if ((n == 3 && (c < 0x800 || (c & 0xf800) == 0xd800)) ||
        (n == 4 && (c < 0x10000 || c > 0x10ffff)))
        return 0;
    *ret = c;
    return n;
}

/* Faster than utf8_skip_ascii for a short text: the last bytes overlap those before them. */
static inline bool utf8_is_ascii(const uint8_t *p, size_t n)
{
    uint64_t all = 0, words[2];
    if (n < sizeof words) {
        while (n)
            all |= p[--n];
        return all < 0x80;
    }
    for (const uint8_t *last = p + n - sizeof words;; p = MIN(p + sizeof words, last)) {
        memcpy(words, p, sizeof words);
        all |= words[0] | words[1];
        if (p == last)
            return !(all & UINT64_C(0x8080808080808080));
    }
}

/* The first byte above 127, or `end`. */
static inline const uint8_t *utf8_skip_ascii(const uint8_t *p, const uint8_t *end)
{
    for (uint64_t word; end - p >= 8; p += 8) {
        memcpy(&word, p, 8);
        const uint64_t tops = le64toh(word) & UINT64_C(0x8080808080808080);
        if (tops)
            return p + __builtin_ctzll(tops) / 8;
    }
    while (p < end && *p < 0x80)
        p++;
    return p;
}

/* The first byte that is not part of a character, or `end`. Unlike for glib, NUL is a character. */
static inline const uint8_t *utf8_skip_valid(const uint8_t *p, const uint8_t *end)
{
    gunichar c;
    for (unsigned n; (p = utf8_skip_ascii(p, end)) < end && (n = utf8_decode(p, end, &c));)
        p += n;
    return p;
}
