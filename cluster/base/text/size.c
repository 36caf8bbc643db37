/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/size.h"

#include "cluster/base/err.h"

/* 0 if the letter is no suffix. */
static unsigned shift_of(uint8_t letter)
{
    static const char suffixes[] = "KMGTP";
    const char *found = letter ? strchr(suffixes, g_ascii_toupper((char)letter)) : NULL;
    return found ? 10 * (unsigned)(found - suffixes + 1) : 0;
}

int size_parse(struct bytes text, uint64_t max, uint64_t *ret)
{
    uint64_t n = 0;
    bool overflow = false;
    size_t at = 0;
    for (; at < text.n && g_ascii_isdigit(text.p[at]); at++)
        overflow |=
            __builtin_mul_overflow(n, 10, &n) || __builtin_add_overflow(n, text.p[at] - '0', &n);
    unsigned shift = at + 1 == text.n ? shift_of(text.p[at]) : 0;
    if (at == 0 || (at < text.n && shift == 0))
        return -ERR_INVALID;
    if (overflow || n > max >> shift)
        return -ERR_TOO_BIG;
    *ret = n << shift;
    return 0;
}

int size_parse_mib(struct bytes text, uint64_t max_mib, uint64_t *ret_mib)
{
    if (text.n == 0 || g_ascii_isdigit(text.p[text.n - 1]))
        return size_parse(text, max_mib, ret_mib);
    uint64_t bytes;
    int err = size_parse(text, MIB(max_mib), &bytes);
    if (err < 0)
        return err;
    if (bytes % MIB(1) != 0)
        return -ERR_INVALID;
    *ret_mib = bytes / MIB(1);
    return 0;
}
