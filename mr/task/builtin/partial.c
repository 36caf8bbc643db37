/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/partial.h"

#include <glib.h>
#include "mr/base/where.h"
#include "mr/table/fields.h"
#include "mr/task/builtin/big_decimal.h"

#define MARK_EMPTY 0xff
#define MARK_BIG   0xfe
#define BIG_HEAD   14

struct cell {
    struct aggregate a; /* n is 0: no value */
    struct bytes big;   /* if not empty, it replaces a.value */
};

/* --- encoding --------------------------------------------------------------------------------- */

/* only: there is no other column. */
static void put_column(struct enc *e, const struct cell *c, bool only)
{
    if (c->big.n) {
        enc_u8(e, (uint8_t)c->a.kind);
        enc_u8(e, MARK_BIG);
        enc_u64(e, c->a.n);
        enc_bytes(e, c->big);
        return;
    }
    uint8_t *p = enc_room(e, AGGREGATE_BYTES);
    size_t n = (only && c->a.n ? aggregate_encode(&c->a, p) : aggregate_encode_full(&c->a, p)).n;
    if (!c->a.n)
        p[1] = MARK_EMPTY;
    e->n -= AGGREGATE_BYTES - n;
}

static int take_big(struct bytes *p, struct cell *ret)
{
    if (p->n < BIG_HEAD || get_le32(p->p + 10) > p->n - BIG_HEAD)
        return -ERR_CORRUPT;
    const struct cell c = {{.n = get_le64(p->p + 2), .kind = p->p[0]},
                           bytes_of(p->p + BIG_HEAD, get_le32(p->p + 10))};
    if (!c.a.n || !big_decimal_is_canonical(c.big))
        return -ERR_CORRUPT;
    *p = bytes_of(c.big.p + c.big.n, p->n - BIG_HEAD - c.big.n);
    *ret = c;
    return 0;
}

/* Removes the first column from p. */
static int take_column(struct bytes *p, struct cell *ret)
{
    size_t n = p->n;
    if (n != AGGREGATE_INTEGER_BYTES) {
        if (n < 2 || p->p[0] > AGGREGATE_AVG)
            return -ERR_CORRUPT;
        if (p->p[1] == MARK_BIG)
            return take_big(p, ret);
        n = aggregate_full_size(p->p[0]);
    }
    if (n > p->n)
        return -ERR_CORRUPT;
    struct cell c = {.a.kind = p->p[0]};
    bool empty = n != AGGREGATE_INTEGER_BYTES && p->p[1] == MARK_EMPTY;
    if (!empty && aggregate_decode(&(struct record){.value = {p->p, n}}, &c.a) < 0)
        return -ERR_CORRUPT;
    *p = bytes_of(p->p + n, p->n - n);
    *ret = c;
    return 0;
}

/* --- big numbers ------------------------------------------------------------------------------ */

static char *text_of(const struct cell *c)
{
    char text[DECIMAL_TEXT];
    if (c->big.n)
        return g_strndup((const char *)c->big.p, c->big.n);
    return g_strndup(text, decimal_write(c->a.value, text));
}

/* A number is big only if it has to be, so the result does not show how it came about. */
static void put_text(struct enc *e, struct aggregate a, const char *text, bool only)
{
    struct cell c = {.a = a};
    if (decimal_read(bytes_str(text), &c.a.value) < 0)
        c.big = bytes_str(text);
    put_column(e, &c, only);
}

static void add_big(struct enc *e, const struct cell *a, const struct cell *b, bool only)
{
    g_autofree char *x = text_of(a);
    g_autofree char *y = text_of(b);
    struct aggregate t = a->a;
    if (t.kind == AGGREGATE_SUM || t.kind == AGGREGATE_AVG) {
        g_autofree char *sum = big_decimal_add(x, y);
        t.n += b->a.n;
        put_text(e, t, sum, only);
        return;
    }
    int c = big_decimal_compare(y, x) * (t.kind == AGGREGATE_MIN ? -1 : 1);
    bool second = c ? c > 0 : big_decimal_places(y) > big_decimal_places(x);
    put_column(e, second ? b : a, only);
}

/* --- reading values --------------------------------------------------------------------------- */

static int read_column(struct value_reader *v, struct bytes text, bool only, struct enc *e)
{
    struct cell c = {.a = {.n = 1, .kind = v->kind}};
    g_autofree char *big = NULL;
    g_autofree char *copy = NULL;
    text = v->strict ? text : field_trim(text);
    if (v->comma && text.n) { /* a point would group thousands, or be a mistake */
        if (memchr(text.p, '.', text.n))
            return -ERR_INVALID;
        copy = g_strndup((const char *)text.p, text.n);
        text.p = (const uint8_t *)g_strdelimit(copy, ",", '.');
    }
    if (!text.n && !v->strict) {
        c.a.n = 0;
        v->empty++;
    } else if (decimal_read(text, &c.a.value) < 0) {
        int rc = big_decimal_read(text, &big);
        if (rc < 0)
            return rc;
        if (v->strict && !g_ascii_isdigit(big[*big == '-']))
            return -ERR_INVALID;
        c.big = bytes_str(big);
    }
    put_column(e, &c, only);
    return 0;
}

static int not_a_number(const struct value_reader *v, struct bytes key, struct bytes value, int rc,
                        struct errmsg *msg)
{
    static const char *const names[] = {"@sum", "@min", "@max", "@avg"};
    g_autofree char *k = excerpt(key);
    g_autofree char *text = excerpt(value);
    const char *remedy = v->of_command && value.n && memchr(value.p, ',', value.n)
                             ? "make the map write a decimal point, and no thousands separators"
                             : number_remedy(value, v->comma ? ',' : '.', v->may_be_name);
    g_autofree char *fault = rc == -ERR_TOO_BIG
                                 ? g_strdup_printf("has more than %d digits", BIG_DECIMAL_DIGITS)
                                 : g_strdup_printf("is not a number (%s)", remedy);
    return errmsg_set(msg, -ERR_CONFIG, "%s: the value \"%s\" of key \"%s\" %s", names[v->kind],
                      text, k, fault);
}

int partial_read(struct value_reader *v, const struct record *r, struct enc *ret,
                 struct errmsg *msg)
{
    struct record rest = {.value = r->value};
    ret->n = 0;
    if (!r->has_value)
        return not_a_number(v, r->key, r->value, -ERR_INVALID, msg);
    do {
        rest = v->strict ? (struct record){.key = r->value}
                         : record_of_line(rest.value.p, rest.value.n, v->sep);
        int rc = read_column(v, rest.key, !ret->n && !rest.has_value, ret);
        if (rc < 0)
            return not_a_number(v, r->key, rest.key, rc, msg);
    } while (rest.has_value);
    return 0;
}

/* --- adding ----------------------------------------------------------------------------------- */

static bool add_integers(struct bytes a, struct bytes b, int64_t *ret)
{
    return a.n == AGGREGATE_INTEGER_BYTES && b.n == AGGREGATE_INTEGER_BYTES &&
           !__builtin_add_overflow((int64_t)get_le64(a.p), (int64_t)get_le64(b.p), ret);
}

int partial_add(struct bytes a, struct bytes b, struct enc *ret)
{
    int64_t sum;
    ret->n = 0;
    if (add_integers(a, b, &sum)) {
        enc_u64(ret, (uint64_t)sum);
        return 0;
    }
    while (a.n && b.n) {
        struct cell x, y;
        if (take_column(&a, &x) < 0 || take_column(&b, &y) < 0 || x.a.kind != y.a.kind)
            return -ERR_CORRUPT;
        bool only = !ret->n && !a.n;
        if (!x.a.n)
            put_column(ret, &y, only);
        else if (!y.a.n || (!x.big.n && !y.big.n && aggregate_add(&x.a, &y.a) == 0))
            put_column(ret, &x, only);
        else
            add_big(ret, &x, &y, only);
    }
    return a.n || b.n ? -ERR_FORMAT : 0;
}

int partial_columns_differ(struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_FORMAT,
                      "the records differ in their number of value columns (choose the columns "
                      "with @select)");
}

/* The common case of amounts of money: one column, with equal places, within 64 bits. */
static bool add_amounts(uint8_t *to, size_t n, struct bytes b)
{
    int64_t sum;
    if (n != aggregate_full_size(AGGREGATE_SUM) || b.n != n || to[0] != AGGREGATE_SUM ||
        to[1] > DECIMAL_DIGITS || to[1] != b.p[1])
        return false;
    int64_t x = (int64_t)get_le64(to + 2), y = (int64_t)get_le64(b.p + 2);
    if (get_le64(to + 10) != (uint64_t)(x >> 63) || get_le64(b.p + 10) != (uint64_t)(y >> 63) ||
        __builtin_add_overflow(x, y, &sum))
        return false;
    put_le64(to + 2, (uint64_t)sum);
    put_le64(to + 10, (uint64_t)(sum >> 63));
    return true;
}

bool partial_add_to(uint8_t *to, size_t n, struct bytes b, struct enc *scratch)
{
    int64_t sum;
    if (add_integers(bytes_of(to, n), b, &sum)) {
        put_le64(to, (uint64_t)sum);
        return true;
    }
    if ((!n && !b.n) || add_amounts(to, n, b))
        return true;
    if (partial_add(bytes_of(to, n), b, scratch) < 0 || scratch->n != n)
        return false;
    memcpy(to, scratch->p, n);
    return true;
}

/* --- results ---------------------------------------------------------------------------------- */

int partial_complete(struct bytes p, struct enc *ret)
{
    int columns = 0;
    for (ret->n = 0; p.n; columns++) {
        struct cell c;
        if (take_column(&p, &c) < 0)
            return -ERR_CORRUPT;
        if (c.big.n && c.a.kind == AGGREGATE_AVG) {
            g_autofree char *sum = text_of(&c);
            g_autofree char *average = big_decimal_divide(sum, c.a.n);
            put_text(ret, aggregate_of(0), average, false);
            continue;
        }
        if (c.a.n)
            c.a = (struct aggregate){.value = aggregate_result(&c.a), .n = 1};
        put_column(ret, &c, false);
    }
    return columns ? columns : -ERR_CORRUPT;
}

int partial_compare(struct bytes a, struct bytes b)
{
    struct cell x, y;
    ASSERT(take_column(&a, &x) == 0 && take_column(&b, &y) == 0);
    if (!x.a.n || !y.a.n)
        return (x.a.n > 0) - (y.a.n > 0);
    if (!x.big.n && !y.big.n)
        return decimal_compare(x.a.value, y.a.value);
    g_autofree char *first = text_of(&x);
    g_autofree char *second = text_of(&y);
    return big_decimal_compare(first, second);
}

static void write_number(struct bytes text, char sep, bool comma, struct enc *ret)
{
    const uint8_t *point = comma ? memchr(text.p, '.', text.n) : NULL;
    size_t quotes = point && sep == ',';
    enc_raw(ret, "\"", quotes);
    enc_raw(ret, text.p, text.n);
    if (point)
        ret->p[ret->n - text.n + (size_t)(point - text.p)] = ',';
    enc_raw(ret, "\"", quotes);
}

void partial_write(struct bytes p, char sep, bool comma, struct enc *ret)
{
    for (ret->n = 0; p.n;) {
        char text[DECIMAL_TEXT];
        struct cell c;
        ASSERT(take_column(&p, &c) == 0);
        if (c.a.n)
            write_number(c.big.n ? c.big : bytes_of(text, decimal_write(c.a.value, text)), sep,
                         comma, ret);
        if (p.n)
            enc_u8(ret, (uint8_t)sep);
    }
}
