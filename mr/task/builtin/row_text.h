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

/* Joins the fields by CSV_FLAT. The result is in `buffer`, or is the only field. */
static inline struct bytes row_flatten(const struct bytes *fields, size_t n, struct enc *buffer)
{
    if (n == 1)
        return *fields;
    buffer->n = 0;
    for (size_t i = 0; i < n; i++) {
        if (i)
            enc_u8(buffer, CSV_FLAT);
        enc_raw(buffer, fields[i].p, fields[i].n);
    }
    return enc_view(buffer);
}
