/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/duration.h"

#include <inttypes.h>
#include <string.h>

#define COUNT_MAX 999999999 /* so that no product overflows */

static const struct {
    char letter;
    uint64_t seconds;
} units[] = {{'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};

int duration_parse_ms(const char *text, uint64_t *ret_ms)
{
    const char *unit = text + strspn(text, G_CSET_DIGITS);
    uint64_t unit_ms = g_str_equal(unit, "ms") ? 1 : 0;
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (unit[0] == units[i].letter && !unit[1])
            unit_ms = units[i].seconds * 1000;
    const uint64_t count = g_ascii_strtoull(text, NULL, 10);
    if (unit == text || unit_ms == 0 || count > COUNT_MAX)
        return -ERR_INVALID;
    *ret_ms = count * unit_ms;
    return 0;
}

int duration_parse(const char *text, uint64_t *ret_s)
{
    uint64_t ms;
    if (g_str_has_suffix(text, "ms") || duration_parse_ms(text, &ms) < 0)
        return -ERR_INVALID;
    *ret_s = ms / 1000;
    return 0;
}

const char *duration_text(uint64_t s, char text[DURATION_TEXT_MAX])
{
    size_t i = 0;
    while (i + 1 < ARRAY_LEN(units) && (s == 0 || s % units[i].seconds != 0))
        i++;
    g_snprintf(text, DURATION_TEXT_MAX, "%" PRIu64 "%c", s / units[i].seconds, units[i].letter);
    return text;
}
