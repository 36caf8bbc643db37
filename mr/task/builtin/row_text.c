/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/row_text.h"

#include "mr/base/record.h"

#define LANES 16
/* The compiler makes SSE2 or NEON of these, or plain code. */
typedef uint8_t byte_vector __attribute__((vector_size(LANES)));
typedef uint64_t word_vector __attribute__((vector_size(LANES)));

static uint8_t quote_of(const struct spec *s)
{
    return s->records.kind == FORMAT_CSV ? '"' : '\\';
}

/* For a field that may need quotes or escapes. */
static void append_special(const struct spec *s, struct bytes field, struct enc *to)
{
    if (s->records.kind != FORMAT_CSV) {
        g_autoptr(GByteArray) text = g_byte_array_new();
        row_append_field(&s->records, spec_escapes_fields(s), field, text);
        enc_raw(to, text->data, text->len);
        return;
    }
    uint8_t *first = enc_room(to, 2 * field.n + 2), *p = first + 1;
    bool quoted = false;
    for (size_t i = 0; i < field.n; i++) {
        uint8_t c = *p++ = field.p[i];
        quoted |= c == (uint8_t)s->sep || c == '"' || c == '\n' || c == '\r';
        if (c == '"')
            *p++ = c;
    }
    if (quoted)
        *first = *p++ = '"';
    else
        memmove(first, first + 1, (size_t)(--p - first));
    to->n = (size_t)(p - to->p);
}

/* Copies whole vectors. False if a byte of the field may need quotes or an escape. */
static bool copy_plain(struct bytes field, uint8_t sep, uint8_t quote, uint8_t *to)
{
    const byte_vector lane = {0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
    word_vector special = {0};
    for (size_t i = 0; i < field.n; i += LANES) {
        byte_vector v;
        memcpy(&v, field.p + i, LANES);
        memcpy(to + i, &v, LANES);
        uint8_t left = (uint8_t)MIN(field.n - i, LANES);
        special |= (word_vector)(((v <= '\r') | (v == sep) | (v == quote)) & (lane < left));
    }
    return !(special[0] | special[1]);
}

void row_text_append(const struct spec *s, const struct bytes *fields, size_t n, struct enc *to)
{
    const uint8_t sep = (uint8_t)s->sep, quote = quote_of(s);
    size_t room = n + LANES; /* for the remaining fields, if they are plain */
    for (size_t i = 0; i < n; i++)
        room += fields[i].n;
    uint8_t *p = enc_room(to, room);
    for (size_t i = 0; i < n; i++) {
        const struct bytes field = fields[i];
        room -= field.n;
        if (copy_plain(field, sep, quote, p)) {
            p += field.n;
        } else {
            to->n = (size_t)(p - to->p);
            append_special(s, field, to);
            p = enc_room(to, room);
        }
        *p++ = sep;
    }
    to->n = (size_t)(p - to->p) - (n > 0);
}

/* As copy_plain, for flat fields, at least one vector long. The last vector overlaps the one before it. */
static bool copy_plain_flat(struct bytes flat, uint8_t sep, uint8_t quote, uint8_t *to)
{
    word_vector special = {0};
    for (size_t i = 0; i < flat.n; i += LANES) {
        size_t at = MIN(i, flat.n - LANES);
        byte_vector v;
        memcpy(&v, flat.p + at, LANES);
        special |= (word_vector)(((v <= '\r') & (v != 0)) | (v == sep) | (v == quote));
        v |= (byte_vector)(v == 0) & sep;
        memcpy(to + at, &v, LANES);
    }
    return !(special[0] | special[1]);
}

void row_text_append_flat(const struct spec *s, struct bytes flat, struct enc *to)
{
    const uint8_t sep = (uint8_t)s->sep, quote = quote_of(s);
    if (flat.n >= LANES) {
        if (copy_plain_flat(flat, sep, quote, enc_room(to, flat.n)))
            return;
        to->n -= flat.n;
    }
    for (struct record r = {.value = flat, .has_value = true}; r.has_value;) {
        r = record_of_line(r.value.p, r.value.n, CSV_FLAT);
        bool plain = true;
        for (size_t i = 0; i < r.key.n; i++)
            plain &= r.key.p[i] > '\r' && r.key.p[i] != sep && r.key.p[i] != quote;
        if (plain)
            enc_raw(to, r.key.p, r.key.n);
        else
            append_special(s, r.key, to);
        if (r.has_value)
            enc_u8(to, sep);
    }
}
