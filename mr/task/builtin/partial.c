/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/partial.h"

#include <stdckdint.h>
#include "mr/task/builtin/big_decimal.h"
#include "mr/task/builtin/cell.h"
#include "mr/task/builtin/small_decimal.h"

/* --- cells of any type ------------------------------------------------------------------------ */

static char *text_of(const struct cell *c)
{
    char text[DECIMAL_TEXT];
    if (c->text.n)
        return g_strndup((const char *)c->text.p, c->text.n);
    return g_strndup(text, decimal_write(c->a.value, text));
}

/* A number is big only if it has to be, so the result does not show how it came about. */
static void put_text(struct enc *e, struct aggregate a, const char *text, bool only)
{
    struct cell c = {.a = a};
    if (decimal_read(bytes_str(text), &c.a.value) < 0) {
        c.type = CELL_BIG;
        c.text = bytes_str(text);
    }
    cell_put(e, &c, only);
}

/* Values can be compared if this is the same. */
static enum cell_type domain_of(const struct cell *c)
{
    return c->type == CELL_BIG ? CELL_NUMBER : c->type;
}

static int compare_cells(const struct cell *a, const struct cell *b)
{
    if (domain_of(a) != domain_of(b))
        return domain_of(a) < domain_of(b) ? 1 : -1;
    if (a->type != CELL_BIG && b->type != CELL_BIG)
        return decimal_compare(a->a.value, b->a.value);
    g_autofree char *x = text_of(a);
    g_autofree char *y = text_of(b);
    return big_decimal_compare(x, y);
}

/* Between equal values their text decides, so their order does not: 1.50 rather than 1.5. */
static const struct cell *choose(const struct cell *a, const struct cell *b)
{
    int c = compare_cells(b, a) * (a->a.kind == AGGREGATE_MIN ? -1 : 1);
    return (c ? c : bytes_cmp(b->text, a->text)) > 0 ? b : a;
}

static void add_big(struct enc *e, const struct cell *a, const struct cell *b, bool only)
{
    g_autofree char *x = text_of(a);
    g_autofree char *y = text_of(b);
    g_autofree char *sum = big_decimal_add(x, y);
    put_text(e, (struct aggregate){.n = a->a.n + b->a.n, .kind = a->a.kind}, sum, only);
}

/* The reduce reports it. So the outcome is the same, whichever task sees both values. */
static void put_conflict(struct enc *e, const struct cell *a, const struct cell *b)
{
    g_autofree char *x = text_of(a);
    g_autofree char *y = text_of(b);
    g_autofree char *both = g_strdup_printf("%.50s and %.50s", x, y);
    cell_put(e, &(struct cell){{.kind = a->a.kind}, CELL_CONFLICT, bytes_str(both)}, false);
}

static void add_cells(struct enc *e, struct cell *a, const struct cell *b, bool only)
{
    if (b->type == CELL_EMPTY || a->type == CELL_CONFLICT ||
        (a->type == CELL_NUMBER && b->type == CELL_NUMBER && aggregate_add(&a->a, &b->a) == 0))
        cell_put(e, a, only);
    else if (a->type == CELL_EMPTY || b->type == CELL_CONFLICT)
        cell_put(e, b, only);
    else if (domain_of(a) != domain_of(b))
        put_conflict(e, a, b);
    else if (aggregate_sums(a->a.kind))
        add_big(e, a, b, only);
    else
        cell_put(e, choose(a, b), only);
}

/* --- adding ----------------------------------------------------------------------------------- */

static bool add_integers(struct bytes a, struct bytes b, int64_t *ret)
{
    return a.n == AGGREGATE_INTEGER_BYTES && b.n == AGGREGATE_INTEGER_BYTES &&
           !ckd_add(ret, (int64_t)get_le64(a.p), (int64_t)get_le64(b.p));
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
        if (cell_take(&a, &x) < 0 || cell_take(&b, &y) < 0 || x.a.kind != y.a.kind)
            return -ERR_CORRUPT;
        add_cells(ret, &x, &y, !ret->n && !a.n);
    }
    return a.n || b.n ? -ERR_FORMAT : 0;
}

int partial_columns_differ(struct errmsg *msg)
{
    return errmsg_set(msg, -ERR_FORMAT,
                      "the records differ in their number of value columns (choose the columns "
                      "with @select)");
}

/* Have both only small numbers, which add_small cannot fail on? `b` may have empty cells. */
static bool are_small(const uint8_t *a, const uint8_t *b, size_t n)
{
    for (size_t size; n; a += size, b += size, n -= size) {
        size = aggregate_full_size(*a);
        if (size > n || *a != *b || !small_decimal_is_in(a) ||
            (b[1] != CELL_EMPTY && !small_decimal_is_in(b)))
            return false;
    }
    return true;
}

/* As aggregate_add, on two encoded cells. */
static void add_small(uint8_t *to, const uint8_t *b)
{
    small_decimal_add_to(to, *b, (struct small_decimal){aggregate_low(b), b[1]},
                         *b == AGGREGATE_AVG ? get_le64(b + AGGREGATE_COUNT_AT) : 1);
}

bool partial_add_to(uint8_t *to, size_t n, struct bytes b, struct enc *scratch)
{
    int64_t sum;
    if (add_integers(bytes_of(to, n), b, &sum)) {
        put_le64(to, (uint64_t)sum);
        return true;
    }
    if (n == b.n && are_small(to, b.p, n)) {
        for (size_t at = 0; at < n; at += aggregate_full_size(b.p[at]))
            if (b.p[at + 1] != CELL_EMPTY)
                add_small(to + at, b.p + at);
        return true;
    }
    if (partial_add(bytes_of(to, n), b, scratch) < 0 || scratch->n != n)
        return false;
    memcpy(to, scratch->p, n);
    return true;
}

/* --- results ---------------------------------------------------------------------------------- */

/* The size of the first cell, if that is a small number and a final result already; else 0. */
static size_t small_result_size(struct bytes p)
{
    const size_t size = aggregate_full_size(AGGREGATE_SUM);
    return p.n >= size && p.p[0] < AGGREGATE_AVG && small_decimal_is_in(p.p) ? size : 0;
}

int partial_complete(struct bytes p, struct enc *ret)
{
    int columns = 0;
    for (ret->n = 0; p.n; columns++) {
        const size_t small = small_result_size(p);
        if (small) {
            enc_raw(ret, p.p, small);
            p = bytes_of(p.p + small, p.n - small);
            continue;
        }
        struct cell c;
        if (cell_take(&p, &c) < 0)
            return -ERR_CORRUPT;
        if (c.type == CELL_CONFLICT) {
            ret->n = 0;
            enc_raw(ret, c.text.p, c.text.n);
            return -ERR_CONFIG;
        }
        if (c.type == CELL_BIG && c.a.kind == AGGREGATE_AVG) {
            g_autofree char *sum = text_of(&c);
            g_autofree char *average = big_decimal_divide(sum, c.a.n);
            put_text(ret, aggregate_of(0), average, false);
            continue;
        }
        if (c.type == CELL_NUMBER && c.a.kind == AGGREGATE_AVG)
            c.a = (struct aggregate){.value = aggregate_result(&c.a), .n = 1};
        cell_put(ret, &c, false);
    }
    return columns ? columns : -ERR_CORRUPT;
}

int partial_compare(struct bytes a, struct bytes b)
{
    struct cell x, y;
    ASSERT(cell_take(&a, &x) == 0 && cell_take(&b, &y) == 0);
    return compare_cells(&x, &y);
}

static void write_with_comma(struct bytes text, char sep, struct enc *ret)
{
    const uint8_t *point = memchr(text.p, '.', text.n);
    size_t quotes = point && sep == ',';
    enc_raw(ret, "\"", quotes);
    enc_raw(ret, text.p, text.n);
    if (point)
        ret->p[ret->n - text.n + (size_t)(point - text.p)] = ',';
    enc_raw(ret, "\"", quotes);
}

bool partial_write(struct bytes p, char sep, bool comma, struct enc *ret)
{
    bool times = false;
    for (ret->n = 0; p.n;) {
        char text[DECIMAL_TEXT];
        struct cell c;
        ASSERT(cell_take(&p, &c) == 0);
        if (c.type == CELL_NUMBER)
            c.text = bytes_of(text, decimal_write(c.a.value, text));
        if (comma && domain_of(&c) == CELL_NUMBER)
            write_with_comma(c.text, sep, ret);
        else
            enc_raw(ret, c.text.p, c.text.n);
        times |= c.type == CELL_DATE || c.type == CELL_TIME;
        if (p.n)
            enc_u8(ret, (uint8_t)sep);
    }
    return times;
}
