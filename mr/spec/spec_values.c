/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers, sizes and times in a spec. */
#include "mr/spec/spec_keys.h"

#include <inttypes.h>
#include <string.h>
#include "cluster/base/text/size.h"

static int whole_number(const char *s, uint64_t *ret, const char **ret_end)
{
    if (!g_ascii_isdigit(*s))
        return -ERR_INVALID;
    uint64_t v = 0;
    for (; g_ascii_isdigit(*s); s++) {
        if (v > (UINT64_MAX - 9) / 10)
            return -ERR_INVALID;
        v = v * 10 + (uint64_t)(*s - '0');
    }
    *ret = v;
    *ret_end = s;
    return 0;
}

char *spec_read_number(const char *value, unsigned lo, unsigned hi, unsigned *ret)
{
    uint64_t v;
    const char *end;
    if (whole_number(value, &v, &end) < 0 || *end || v < lo || v > hi)
        return g_strdup_printf("\"%s\" is not a whole number from %u to %u", value, lo, hi);
    *ret = (unsigned)v;
    return NULL;
}

char *spec_read_signed(const char *value, unsigned hi, int *ret)
{
    bool negative = *value == '-';
    uint64_t v;
    const char *end;
    if (whole_number(value + negative, &v, &end) < 0 || *end || v > hi)
        return g_strdup_printf("\"%s\" is not a whole number from -%u to %u", value, hi, hi);
    *ret = negative ? -(int)v : (int)v;
    return NULL;
}

char *spec_read_size(const char *value, uint64_t lo, uint64_t *ret)
{
    uint64_t v;
    int err = size_parse(bytes_str(value), UINT64_MAX >> 20, &v);
    if (err == -ERR_TOO_BIG)
        return g_strdup_printf("%s is too large (less than 16T)", value);
    if (err < 0)
        return g_strdup_printf("\"%s\" is not a size (for example 64M or 1G)", value);
    if (v < lo)
        return g_strdup_printf("%s is too small (at least %" PRIu64 "K)", value, lo >> 10);
    *ret = v;
    return NULL;
}

char *spec_read_time(const char *value, uint64_t *ret_ms)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}};
    uint64_t v;
    const char *end;
    if (whole_number(value, &v, &end) == 0 && v && v < 1000000) {
        for (unsigned i = 0; i < ARRAY_LEN(units); i++) {
            if (strcmp(end, units[i].name) == 0) {
                *ret_ms = v * units[i].ms;
                return NULL;
            }
        }
    }
    return g_strdup_printf("\"%s\" is not a time (for example 10s or 5m)", value);
}
