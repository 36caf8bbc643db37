/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/format.h"

#include <string.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif
#include "mr/base/record.h"

/* --- CSV -------------------------------------------------------------------------------------- */

static enum csv_state csv_after(enum csv_state s, char sep, uint8_t c)
{
    if (s == CSV_QUOTED)
        return c == '"' ? CSV_QUOTE : CSV_QUOTED;
    if (c == '"' && s != CSV_TEXT) /* the first of a field, or the second of two in a quoted one */
        return CSV_QUOTED;
    return c == (uint8_t)sep ? CSV_FIELD : CSV_TEXT;
}

/* Goes on to the end of a record, behind its newline. 0: there is none. */
static size_t csv_end(char sep, enum csv_state *s, const uint8_t *p, size_t n)
{
    const uint8_t *at = p, *end = p + n;
    while (at < end) {
        if (*s == CSV_QUOTED) {
            at = memchr(at, '"', (size_t)(end - at));
            if (!at)
                return 0;
        } else if (*s != CSV_QUOTE) { /* most lines have no quote */
            const uint8_t *nl = memchr(at, '\n', (size_t)(end - at)), *stop = nl ? nl : end;
            const uint8_t *quote = memchr(at, '"', (size_t)(stop - at));
            const uint8_t *to = quote ? quote : stop;
            if (to > at)
                *s = to[-1] == (uint8_t)sep ? CSV_FIELD : CSV_TEXT;
            at = to;
        }
        if (at == end)
            return 0;
        if (*at == '\n' && *s != CSV_QUOTED) {
            *s = CSV_FIELD;
            return (size_t)(at + 1 - p);
        }
        *s = csv_after(*s, sep, *at++);
    }
    return 0;
}

size_t format_first_quoted(const struct format *f, const uint8_t *p, size_t n)
{
    enum csv_state s = CSV_FIELD;
    size_t end = csv_end(f->sep, &s, p, n);
    return end ? end - 1 : n;
}

void csv_flatten(char sep, struct bytes record, GByteArray *ret)
{
    enum csv_state s = CSV_FIELD;
    g_byte_array_set_size(ret, (guint)record.n);
    uint8_t *to = ret->data;
    for (size_t i = 0; i < record.n; i++) {
        uint8_t c = record.p[i];
        enum csv_state before = s;
        s = csv_after(s, sep, c);
        bool quotes = s == CSV_QUOTE || (s == CSV_QUOTED && before == CSV_FIELD);
        if (s == CSV_FIELD)
            *to++ = CSV_FLAT;
        else if (!quotes)
            *to++ = c ? c : 1;
    }
    if (record.n && record.p[record.n - 1] == '\r' &&
        s != CSV_QUOTED) /* the line ended with CR LF */
        to--;
    g_byte_array_set_size(ret, (guint)(to - ret->data));
}

void csv_append_field(char sep, struct bytes field, GByteArray *to)
{
    const char special[] = {sep, '"', '\n', '\r'};
    bool plain = true;
    for (size_t i = 0; i < field.n && plain; i++)
        plain = !memchr(special, field.p[i], sizeof special);
    if (!plain)
        g_byte_array_append(to, (const uint8_t *)"\"", 1);
    for (size_t i = 0; i < field.n && !plain; i++)
        g_byte_array_append(to, (const uint8_t[]){field.p[i], '"'}, field.p[i] == '"' ? 2 : 1);
    if (plain && field.n)
        g_byte_array_append(to, field.p, (guint)field.n);
    if (!plain)
        g_byte_array_append(to, (const uint8_t *)"\"", 1);
}

void row_append_field(const struct format *f, bool escape, struct bytes field, GByteArray *to)
{
    static const char special[] = "\t\n\r\\", letters[] = "tnr\\";
    size_t from = 0;
    for (size_t i = 0; escape && i < field.n; i++) {
        uint8_t c = field.p[i];
        if (c > '\r' && c != '\\' && c != (uint8_t)f->sep)
            continue;
        const char *known = memchr(special, c, sizeof special - 1);
        if (!known && c != (uint8_t)f->sep)
            continue;
        char code[5];
        int n = known ? g_snprintf(code, sizeof code, "\\%c", letters[known - special])
                      : g_snprintf(code, sizeof code, "\\x%02x", c);
        g_byte_array_append(to, field.p + from, (guint)(i - from));
        g_byte_array_append(to, (const uint8_t *)code, (guint)n);
        from = i + 1;
    }
    if (field.n > from)
        g_byte_array_append(to, field.p + from, (guint)(field.n - from));
}

size_t row_unescape_field(struct bytes field, uint8_t *to)
{
    size_t n = 0;
    for (size_t i = 0; i < field.n; i++) {
        uint8_t c = field.p[i];
        if (c == '\\' && i + 3 < field.n && field.p[i + 1] == 'x') {
            c = (uint8_t)(g_ascii_xdigit_value((char)field.p[i + 2]) * 16 +
                          g_ascii_xdigit_value((char)field.p[i + 3]));
            i += 3;
        } else if (c == '\\' && i + 1 < field.n) {
            c = field.p[++i];
            c = c == 't' ? '\t' : c == 'n' ? '\n' : c == 'r' ? '\r' : c;
        }
        to[n++] = c;
    }
    return n;
}

/* --- marks ------------------------------------------------------------------------------------ */

static uint64_t count_plain(const uint8_t *p, size_t n, uint8_t mark)
{
    uint64_t found = 0;
    for (const uint8_t *end = p + n; p < end && (p = memchr(p, mark, (size_t)(end - p))); p++)
        found++;
    return found;
}

#if defined(__x86_64__)
__attribute__((target("avx2,popcnt"))) static uint64_t count_avx2(const uint8_t *p, size_t n,
                                                                  uint8_t mark)
{
    const __m256i is = _mm256_set1_epi8((char)mark);
    uint64_t found = 0;
    size_t at = 0;
    for (; at + 32 <= n; at += 32) {
        __m256i v = _mm256_loadu_si256((const __m256i *)(const void *)(p + at));
        found += (unsigned)_mm_popcnt_u32((unsigned)_mm256_movemask_epi8(_mm256_cmpeq_epi8(v, is)));
    }
    return found + count_plain(p + at, n - at, mark);
}

static uint64_t count_marks(const uint8_t *p, size_t n, uint8_t mark)
{
    bool fast = __builtin_cpu_supports("avx2") && __builtin_cpu_supports("popcnt");
    return (fast ? count_avx2 : count_plain)(p, n, mark);
}
#else
#define count_marks count_plain
#endif

/* --- all -------------------------------------------------------------------------------------- */

static size_t scan_fixed(const struct format *f, struct format_scan *s, size_t n)
{
    uint64_t all = s->rest + n, whole = all - all % f->bytes;
    s->records += whole / f->bytes;
    return whole ? (size_t)(whole - s->rest) : 0;
}

/* Up to the first quote, each newline ends a record. */
static size_t scan_csv(const struct format *f, struct format_scan *s, const uint8_t *p, size_t n)
{
    size_t end = 0;
    if (n && s->csv != CSV_QUOTED) {
        const uint8_t *quote = memchr(p, '"', n);
        const uint8_t *last = memrchr(p, '\n', quote ? (size_t)(quote - p) : n);
        end = last ? (size_t)(last + 1 - p) : 0;
        s->csv = last ? CSV_FIELD : s->csv;
        s->records += count_marks(p, end, '\n');
    }
    for (size_t k; (k = csv_end(f->sep, &s->csv, p + end, n - end)); end += k)
        s->records++;
    return end;
}

size_t format_scan(const struct format *f, struct format_scan *s, const uint8_t *p, size_t n)
{
    size_t end = 0;
    if (f->kind == FORMAT_FIXED) {
        end = scan_fixed(f, s, n);
    } else if (f->kind == FORMAT_CSV) {
        end = scan_csv(f, s, p, n);
    } else {
        const uint8_t *last = n ? memrchr(p, format_mark(f), n) : NULL;
        end = last ? (size_t)(last + 1 - p) : 0;
        s->records += count_marks(p, end, (uint8_t)format_mark(f));
    }
    s->rest = end ? n - end : s->rest + n;
    return end;
}

char **row_fields(const struct format *f, struct bytes row)
{
    g_autoptr(GByteArray) flat = g_byte_array_new();
    GPtrArray *fields = g_ptr_array_new();
    char sep = f->sep;
    if (f->kind == FORMAT_CSV && row.n) {
        csv_flatten(sep, row, flat);
        row = bytes_of(flat->data, flat->len);
        sep = CSV_FLAT;
    }
    for (struct record r = {.value = row, .has_value = row.n > 0}; r.has_value;) {
        r = record_of_line(r.value.p, r.value.n, sep);
        g_ptr_array_add(fields,
                        g_strstrip(g_strndup(r.key.n ? (const char *)r.key.p : "", r.key.n)));
    }
    g_ptr_array_add(fields, NULL);
    return (char **)g_ptr_array_free(fields, FALSE);
}
