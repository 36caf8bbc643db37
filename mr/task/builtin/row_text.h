/* SPDX-License-Identifier: Apache-2.0 */
/* row_text.h - writes selected fields (mr/base/columns.h) as the text of a record. */
#pragma once

#include "cluster/base/codec.h"
#include "mr/spec/spec.h"

/* Appends the fields, with the spec's separator between them and quoted as its records need it.
 * ROW_PADDING bytes after each field must be readable. */
void row_text_append(const struct spec *s, const struct bytes *fields, size_t n, struct enc *to);
/* The same for fields that are joined by CSV_FLAT, without padding. */
void row_text_append_flat(const struct spec *s, struct bytes flat, struct enc *to);

/* Appends the fields, joined by CSV_FLAT, and returns their length. They need ROW_PADDING, and the
 * result has it. */
static inline size_t row_flatten(const struct bytes *fields, size_t n, struct enc *buffer)
{
    size_t bytes = n - (n > 0);
    for (size_t i = 0; i < n; i++)
        bytes += fields[i].n;
    uint8_t *to = enc_room(buffer, bytes + ROW_PADDING);
    buffer->n -= ROW_PADDING;
    for (size_t i = 0; i < n; i++) {
        const struct bytes field = fields[i];
        for (size_t at = 0; at < field.n; at += 16)
            memcpy(to + at, field.p + at, 16);
        to += field.n;
        *to++ = CSV_FLAT;
    }
    return bytes;
}
