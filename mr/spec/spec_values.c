/* SPDX-License-Identifier: Apache-2.0 */
/* Numbers, sizes and times in a spec. */
#include "mr/spec/spec_keys.h"

#include <inttypes.h>
#include "cluster/base/text/duration.h"
#include "cluster/base/text/size.h"

/* Nodes of LEVEL_OLDEST read no higher number in a time. So many hours fit 63 bits as nanoseconds. */
#define TIME_COUNT_MAX 999999
#define TIME_MAX_MS    (TIME_COUNT_MAX * UINT64_C(3600000))

char *spec_read_number(const char *value, unsigned lo, unsigned hi, unsigned *ret)
{
    guint64 v;
    if (!g_ascii_string_to_unsigned(value, 10, lo, hi, &v, NULL))
        return g_strdup_printf("\"%s\" is not a whole number from %u to %u", value, lo, hi);
    *ret = (unsigned)v;
    return NULL;
}

char *spec_read_signed(const char *value, unsigned hi, int *ret)
{
    bool negative = *value == '-';
    guint64 v;
    if (!g_ascii_string_to_unsigned(value + negative, 10, 0, hi, &v, NULL))
        return g_strdup_printf("\"%s\" is not a whole number from -%u to %u", value, hi, hi);
    *ret = negative ? -(int)v : (int)v;
    return NULL;
}

char *spec_read_size(struct spec *s, const char *value, uint64_t lo, uint64_t *ret)
{
    uint64_t v;
    int err = size_parse(bytes_str(value), UINT64_MAX >> 20, &v);
    if (err == -ERR_TOO_BIG)
        return g_strdup_printf("%s is too large (less than 16T)", value);
    if (err < 0)
        return g_strdup_printf("\"%s\" is not a size (for example 64M or 1G)", value);
    if (v < lo)
        return g_strdup_printf("%s is too small (at least %" PRIu64 "K)", value, lo >> 10);
    if (size_has_long_unit(bytes_str(value)))
        spec_needs(s, LEVEL_11, "give sizes a unit of one letter, such as 1G");
    *ret = v;
    return NULL;
}

char *spec_read_time(struct spec *s, const char *value, uint64_t *ret_ms)
{
    uint64_t ms;
    if (duration_parse_ms(value, &ms) < 0 || ms == 0 || ms > TIME_MAX_MS)
        return g_strdup_printf("\"%s\" is not a time (for example 10s or 5m)", value);
    if (g_str_has_suffix(value, "d"))
        spec_needs(s, LEVEL_11, "give times in hours, such as 24h");
    else if (g_ascii_strtoull(value, NULL, 10) > TIME_COUNT_MAX)
        spec_needs(s, LEVEL_11, "give long times a larger unit");
    *ret_ms = ms;
    return NULL;
}
