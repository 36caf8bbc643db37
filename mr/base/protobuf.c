/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/protobuf.h"

#include <glib.h>

#define FIRST_TAG_MAX 0x2a /* a string in field 5; most text begins with a higher byte */
#define PARTS_MIN     4    /* complete fields or messages, if the end cannot be checked */

enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_LENGTH = 2, WIRE_FIXED32 = 5 };

struct cursor {
    struct bytes rest;
    bool ran_out;
};

static struct bytes take_bytes(struct cursor *c, uint64_t n)
{
    const struct bytes taken = bytes_of(c->rest.p, n < c->rest.n ? (size_t)n : c->rest.n);
    c->ran_out |= taken.n < n;
    c->rest = bytes_of(c->rest.p + taken.n, c->rest.n - taken.n);
    return taken;
}

static uint64_t take_varint(struct cursor *c)
{
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const struct bytes next = take_bytes(c, 1);
        const uint8_t byte = next.n ? *next.p : 0;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80)
            break;
    }
    return value;
}

/* False: there is no such wire type. */
static bool skip_value(struct cursor *c, uint64_t type)
{
    if (type == WIRE_VARINT)
        (void)take_varint(c);
    else if (type == WIRE_LENGTH)
        (void)take_bytes(c, take_varint(c));
    else if (type == WIRE_FIXED64 || type == WIRE_FIXED32)
        (void)take_bytes(c, type == WIRE_FIXED64 ? 8 : 4);
    else
        return false;
    return true;
}

/* Encoders write the fields in the order of their numbers, and text hardly keeps to that. Concatenated
 * messages start again with the same tag. */
static bool is_message(struct bytes b, bool truncated)
{
    struct cursor c = {b};
    size_t fields = 0, seen = 0;
    if (!b.n || *b.p > FIRST_TAG_MAX)
        return false;
    for (uint64_t least = 1; c.rest.n;) {
        const uint64_t tag = take_varint(&c), number = tag >> 3;
        if (!number || (number < least && tag != *b.p) || !skip_value(&c, tag & 7))
            return false;
        least = number;
        fields += !c.ran_out;
        seen = c.ran_out ? seen : b.n - c.rest.n;
    }
    return truncated ? fields >= PARTS_MIN && 2 * seen > b.n : !c.ran_out;
}

static bool is_delimited(struct bytes b, bool truncated)
{
    struct cursor c = {b};
    for (size_t messages = 0; c.rest.n; messages++) {
        const struct bytes message = take_bytes(&c, take_varint(&c));
        if (c.ran_out)
            return truncated && messages >= PARTS_MIN;
        if (!is_message(message, false))
            return false;
    }
    return true;
}

static bool has_unusual_control(struct bytes b)
{
    for (const uint8_t *p = b.p; p < b.p + b.n; p++)
        if (*p < ' ' && *p != '\t' && *p != '\n' && *p != '\r' && *p != '\033')
            return true;
    return false;
}

/* Quotes, spaces and parentheses are valid tags, and rows that begin with them often parse by chance. */
static bool begins_like_text(struct bytes b)
{
    return b.n >= 2 && g_ascii_isprint(b.p[0]) && g_ascii_isprint(b.p[1]);
}

bool protobuf_detect(struct bytes b, bool truncated)
{
    if (begins_like_text(b))
        return false;
    return (is_message(b, truncated) || is_delimited(b, truncated)) && has_unusual_control(b);
}
