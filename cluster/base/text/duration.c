/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/duration.h"

#include <inttypes.h>
#include <string.h>

#define DIGITS_MAX 9 /* so that no product overflows */

static const struct {
    char letter;
    uint64_t seconds;
} units[] = {{'d', 86400}, {'h', 3600}, {'m', 60}, {'s', 1}};

int duration_parse(const char *text, uint64_t *ret_s)
{
    size_t digits = strspn(text, "0123456789");
    if (digits == 0 || digits > DIGITS_MAX || strlen(text) != digits + 1)
        return -ERR_INVALID;
    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (text[digits] == units[i].letter) {
            *ret_s = g_ascii_strtoull(text, NULL, 10) * units[i].seconds;
            return 0;
        }
    return -ERR_INVALID;
}

const char *duration_text(uint64_t s, char text[DURATION_TEXT_MAX])
{
    size_t i = 0;
    while (i + 1 < ARRAY_LEN(units) && (s == 0 || s % units[i].seconds != 0))
        i++;
    g_snprintf(text, DURATION_TEXT_MAX, "%" PRIu64 "%c", s / units[i].seconds, units[i].letter);
    return text;
}
