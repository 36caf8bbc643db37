/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/size.h"

#include <stdckdint.h>
#include "cluster/base/err.h"

/* 0 if it is no unit. A small b is refused, because it may mean bits. */
static uint64_t factor_of(struct bytes unit)
{
    static const char prefixes[] = "KMGTP";
    if (unit.n == 0)
        return 1;
    const char *found = unit.p[0] ? strchr(prefixes, g_ascii_toupper((char)unit.p[0])) : NULL;
    const bool is_binary = unit.n <= 3 && memcmp(unit.p + 1, "iB", unit.n - 1) == 0;
    const bool is_decimal = unit.n == 2 && unit.p[1] == 'B';
    if (!found || !(is_binary || is_decimal))
        return 0;
    uint64_t factor = 1;
    for (const char *p = prefixes; p <= found; p++)
        factor *= is_binary ? 1024 : 1000;
    return factor;
}

int size_parse(struct bytes text, uint64_t max, uint64_t *ret)
{
    uint64_t n = 0;
    bool overflow = false;
    size_t at = 0;
    for (; at < text.n && g_ascii_isdigit(text.p[at]); at++)
        overflow |= ckd_mul(&n, n, 10) || ckd_add(&n, n, text.p[at] - '0');
    const uint64_t factor = at > 0 ? factor_of(bytes_of(text.p + at, text.n - at)) : 0;
    if (factor == 0)
        return -ERR_INVALID;
    if (overflow || n > max / factor)
        return -ERR_TOO_BIG;
    *ret = n * factor;
    return 0;
}

bool size_has_long_unit(struct bytes text)
{
    return text.n >= 2 && !g_ascii_isdigit(text.p[text.n - 2]);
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
