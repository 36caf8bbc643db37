/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/big_decimal.h"

#include <glib.h>
#include <gmp.h>
#include <string.h>
#include "mr/task/builtin/decimal.h"

/* In ascending order. */
enum number_class { MINUS_INFINITE, FINITE, INFINITE, NOT_A_NUMBER };

static enum number_class class_of(const char *a)
{
    return *a == 'n' ? NOT_A_NUMBER : *a == 'i' ? INFINITE : a[1] == 'i' ? MINUS_INFINITE : FINITE;
}

unsigned big_decimal_places(const char *a)
{
    const char *point = strchr(a, '.');
    return point ? (unsigned)strlen(point + 1) : 0;
}

static void shift_left(mpz_t v, unsigned digits)
{
    mpz_t factor;
    mpz_init(factor);
    mpz_ui_pow_ui(factor, 10, digits);
    mpz_mul(v, v, factor);
    mpz_clear(factor);
}

/* Initializes v with the sign and the digits of the text, without its point. */
static void init_digits(mpz_t v, struct bytes text)
{
    char *digits = g_malloc(text.n + 1), *to = digits;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] != '.' && text.p[i] != '+')
            *to++ = (char)text.p[i];
    *to = '\0';
    ASSERT(mpz_init_set_str(v, digits, 10) == 0);
    g_free(digits);
}

/* Initializes v with a * 10^places, which is an integer. */
static void init_scaled(mpz_t v, const char *a, unsigned places)
{
    init_digits(v, bytes_str(a));
    shift_left(v, places - big_decimal_places(a));
}

/* Returns the text of v / 10^places, and clears v. */
static char *take_text(mpz_t v, unsigned places)
{
    char *digits = mpz_get_str(g_malloc(mpz_sizeinbase(v, 10) + 2), 10, v);
    GString *s = g_string_new(digits);
    gssize sign = mpz_sgn(v) < 0;
    while (s->len - (size_t)sign <= places)
        g_string_insert_c(s, sign, '0');
    if (places)
        g_string_insert_c(s, (gssize)(s->len - places), '.');
    g_free(digits);
    mpz_clear(v);
    return g_string_free(s, FALSE);
}

/* --- text ------------------------------------------------------------------------------------- */

static bool is_word(const uint8_t *p, const uint8_t *end, const char *word)
{
    size_t n = strlen(word);
    return (size_t)(end - p) == n && g_ascii_strncasecmp((const char *)p, word, n) == 0;
}

static const uint8_t *skip_digits(const uint8_t *p, const uint8_t *end)
{
    while (p < end && g_ascii_isdigit(*p))
        p++;
    return p;
}

int big_decimal_read(struct bytes text, char **ret)
{
    if (!text.n)
        return -ERR_INVALID;
    const uint8_t *end = text.p + text.n, *first = text.p + (*text.p == '-' || *text.p == '+');
    bool infinite = is_word(first, end, "inf") || is_word(first, end, "infinity");
    if (infinite || is_word(first, end, "nan")) {
        *ret = g_strdup(!infinite ? "nan" : *text.p == '-' ? "-inf" : "inf");
        return 0;
    }
    const uint8_t *point = skip_digits(first, end);
    const uint8_t *last = point < end && *point == '.' ? skip_digits(point + 1, end) : point;
    int64_t before = point - first, after = MAX(last - point - 1, 0);
    int exponent = 0;
    if (!(before + after) || !decimal_read_exponent(last, end, &exponent))
        return -ERR_INVALID;
    if (MAX(before, before + exponent) > BIG_DECIMAL_DIGITS ||
        MAX(after, after - exponent) > BIG_DECIMAL_DIGITS)
        return -ERR_TOO_BIG;
    mpz_t v;
    init_digits(v, bytes_of(text.p, (size_t)(last - text.p)));
    shift_left(v, (unsigned)MAX(exponent - after, 0));
    *ret = take_text(v, (unsigned)MAX(after - exponent, 0));
    return 0;
}

bool big_decimal_is_canonical(struct bytes text)
{
    if (bytes_eq(text, bytes_str("nan")) || bytes_eq(text, bytes_str("inf")) ||
        bytes_eq(text, bytes_str("-inf")))
        return true;
    if (!text.n)
        return false;
    const uint8_t *end = text.p + text.n, *first = text.p + (*text.p == '-');
    const uint8_t *point = skip_digits(first, end);
    return point > first && (point == end || (*point == '.' && skip_digits(point + 1, end) == end));
}

/* --- arithmetic ------------------------------------------------------------------------------- */

char *big_decimal_add(const char *a, const char *b)
{
    enum number_class x = class_of(a), y = class_of(b);
    if (x != FINITE || y != FINITE)
        return g_strdup(y == FINITE || x == y ? a : x == FINITE ? b : "nan");
    unsigned places = MAX(big_decimal_places(a), big_decimal_places(b));
    mpz_t sum, other;
    init_scaled(sum, a, places);
    init_scaled(other, b, places);
    mpz_add(sum, sum, other);
    mpz_clear(other);
    return take_text(sum, places);
}

int big_decimal_compare(const char *a, const char *b)
{
    enum number_class x = class_of(a), y = class_of(b);
    if (x != FINITE || y != FINITE)
        return (x > y) - (x < y);
    unsigned places = MAX(big_decimal_places(a), big_decimal_places(b));
    mpz_t v, w;
    init_scaled(v, a, places);
    init_scaled(w, b, places);
    int c = mpz_cmp(v, w);
    mpz_clear(v);
    mpz_clear(w);
    return (c > 0) - (c < 0);
}

char *big_decimal_divide(const char *a, uint64_t by)
{
    if (class_of(a) != FINITE)
        return g_strdup(a);
    unsigned least = big_decimal_places(a), places = least + DECIMAL_DIVIDE_PLACES;
    mpz_t q;
    init_scaled(q, a, places);
    uint64_t rest = mpz_tdiv_q_ui(q, q, by);
    if (rest >= by - rest)
        (*a == '-' ? mpz_sub_ui : mpz_add_ui)(q, q, 1);
    for (; places > least && mpz_divisible_ui_p(q, 10); places--)
        mpz_divexact_ui(q, q, 10);
    return take_text(q, places);
}
