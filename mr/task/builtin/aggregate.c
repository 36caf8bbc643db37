/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/aggregate.h"

#include "mr/base/escape.h"

char *excerpt(struct bytes b)
{
    char *text = g_malloc0(61);
    for (size_t i = 0; i < MIN(b.n, 60); i++) /* NUL separates columns */
        text[i] = (char)(b.p[i] ? b.p[i] : ',');
    GString *shown = g_string_new(NULL);
    escape_lines(shown, bytes_str(text));
    g_string_replace(shown, "\t", "\\t", 0);
    g_string_replace(shown, "\n", "\\n", 0);
    g_string_replace(shown, "\\x0d", "\\r", 0);
    g_free(text);
    return g_string_free(shown, FALSE);
}

int aggregate_add(struct aggregate *to, const struct aggregate *t)
{
    if (aggregate_sums(to->kind)) {
        int rc = decimal_add(&to->value, t->value);
        to->n += rc == 0 ? t->n : 0;
        return rc;
    }
    int c = decimal_compare(t->value, to->value);
    if (!c) /* 1.50 rather than 1.5, whichever was first */
        c = t->value.places > to->value.places ? 1 : -1;
    else if (to->kind == AGGREGATE_MIN)
        c = -c;
    if (c > 0)
        to->value = t->value;
    return 0;
}

struct decimal aggregate_result(const struct aggregate *t)
{
    return t->kind == AGGREGATE_AVG ? decimal_divide(t->value, t->n) : t->value;
}

struct bytes aggregate_encode(const struct aggregate *t, uint8_t buf[AGGREGATE_BYTES])
{
    __int128 v = t->value.digits;
    if (t->kind == AGGREGATE_SUM && !t->value.places && v == (int64_t)v) {
        put_le64(buf, (uint64_t)v);
        return bytes_of(buf, AGGREGATE_INTEGER_BYTES);
    }
    return aggregate_encode_full(t, buf);
}

struct bytes aggregate_encode_full(const struct aggregate *t, uint8_t buf[AGGREGATE_BYTES])
{
    aggregate_store(buf, t->kind, t->value);
    put_le64(buf + AGGREGATE_COUNT_AT, t->n);
    return bytes_of(buf, aggregate_full_size(t->kind));
}

int aggregate_decode(const struct record *r, struct aggregate *ret)
{
    const uint8_t *p = r->value.p;
    if (r->value.n == AGGREGATE_INTEGER_BYTES) {
        *ret = aggregate_of((int64_t)get_le64(p));
        return 0;
    }
    if (r->value.n < AGGREGATE_DIGITS_AT || p[0] > AGGREGATE_AVG || p[1] > DECIMAL_DIGITS ||
        r->value.n != aggregate_full_size(p[0]))
        return -ERR_CORRUPT;
    *ret = (struct aggregate){
        .value = {aggregate_digits(p), p[1]},
        .n = p[0] == AGGREGATE_AVG ? get_le64(p + AGGREGATE_COUNT_AT) : 1,
        .kind = p[0],
    };
    return ret->n ? 0 : -ERR_CORRUPT;
}
