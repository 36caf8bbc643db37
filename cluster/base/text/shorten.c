/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/text/shorten.h"

#include <string.h>
#include "cluster/base/err.h"

#define HASH_DIGITS 16

static bool continues_character(char byte)
{
    return ((unsigned char)byte & 0xc0) == 0x80;
}

struct shortened shorten(const char *text, size_t max)
{
    ASSERT(max >= 32 && max <= SHORTENED_MAX);
    struct shortened s;
    const size_t n = g_strlcpy(s.text, text, sizeof(s.text));
    if (n <= max)
        return s;
    size_t head = (max - HASH_DIGITS - 2 * strlen("...")) / 2, tail = n - head;
    while (head > 0 && continues_character(text[head]))
        head--;
    while (continues_character(text[tail]))
        tail++;
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
    g_snprintf(s.text + head, sizeof(s.text) - head, "...%.*s...%s", HASH_DIGITS, hash,
               text + tail);
    return s;
}
