/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/decimal.h"
#include <stdckdint.h>

#define TEN_19       UINT64_C(10000000000000000000)
#define LIMIT        ((__int128)TEN_19 * TEN_19) /* the first whole number with too many digits */
#define EXPONENT_MAX 10000                       /* more is all the same */

static bool takes_another_digit(__int128 v)
{
    return v < LIMIT / 10 && v > -LIMIT / 10;
}

/* Gives d so many places, which are not less than it has. */
static bool widen(struct decimal *d, unsigned places)
{
    for (; d->places < places && d->digits; d->places++) {
        if (!takes_another_digit(d->digits))
            return false;
        d->digits *= 10;
    }
    d->places = places;
    return true;
}

/* --- text ------------------------------------------------------------------------------------- */

bool decimal_read_exponent(const uint8_t *p, const uint8_t *end, int *ret)
{
    if (p == end) {
        *ret = 0;
        return true;
    }
    if (*p != 'e' && *p != 'E')
        return false;
    p++;
    bool minus = p < end && *p == '-';
    int v = 0;
    if (p < end && (*p == '-' || *p == '+'))
        p++;
    if (p == end)
        return false;
    for (; p < end && *p >= '0' && *p <= '9'; p++)
        v = MIN(v * 10 + (*p - '0'), EXPONENT_MAX);
    *ret = minus ? -v : v;
    return p == end;
}

int decimal_read(struct bytes text, struct decimal *ret)
{
    const uint8_t *p = text.p, *end = text.p + text.n;
    bool minus = p < end && *p == '-', point = false, any = false;
    struct decimal d = {0};
    int places = 0, exponent = 0;
    if (p < end && (*p == '-' || *p == '+'))
        p++;
    /* 64 bits have room for 19 digits, and are faster: for most numbers this is all. */
    uint64_t v = 0;
    for (const uint8_t *stop = p + MIN(end - p, 19); p < stop; p++) {
        if (*p >= '0' && *p <= '9') {
            v = v * 10 + (*p - '0');
            places += point;
            any = true;
        } else if (*p == '.' && !point) {
            point = true;
        } else {
            break;
        }
    }
    d.digits = v;
    if (p == end && any) {
        *ret = (struct decimal){minus ? -d.digits : d.digits, (unsigned)places};
        return 0;
    }
    for (; p < end; p++) {
        if (*p == '.' && !point) {
            point = true;
            continue;
        }
        if (*p < '0' || *p > '9')
            break;
        if (!takes_another_digit(d.digits))
            return -ERR_TOO_BIG;
        d.digits = d.digits * 10 + (*p - '0');
        places += point;
        any = true;
    }
    if (!any || !decimal_read_exponent(p, end, &exponent))
        return -ERR_INVALID;
    places -= exponent;
    if (places > DECIMAL_DIGITS)
        return -ERR_TOO_BIG;
    if (places < 0 && !widen(&d, (unsigned)-places))
        return -ERR_TOO_BIG;
    d.places = (unsigned)MAX(places, 0);
    if (minus)
        d.digits = -d.digits;
    *ret = d;
    return 0;
}

size_t decimal_write(struct decimal d, char text[DECIMAL_TEXT])
{
    char back[DECIMAL_TEXT];
    size_t n = 0, len = 0;
    unsigned __int128 v = (unsigned __int128)(d.digits < 0 ? -d.digits : d.digits);
    for (; v > UINT64_MAX; v /= 10) /* slow, and rare */
        back[n++] = (char)('0' + (int)(v % 10));
    for (uint64_t low = (uint64_t)v; low || n <= d.places; low /= 10)
        back[n++] = (char)('0' + (int)(low % 10));
    if (d.digits < 0)
        text[len++] = '-';
    while (n) {
        text[len++] = back[--n];
        if (n && n == d.places)
            text[len++] = '.';
    }
    text[len] = '\0';
    return len;
}

/* --- arithmetic ------------------------------------------------------------------------------- */

int decimal_add(struct decimal *to, struct decimal d)
{
    struct decimal sum = *to;
    unsigned places = MAX(sum.places, d.places);
    if (!widen(&sum, places) || !widen(&d, places) || ckd_add(&sum.digits, sum.digits, d.digits) ||
        sum.digits >= LIMIT || sum.digits <= -LIMIT)
        return -ERR_TOO_BIG;
    *to = sum;
    return 0;
}

static int sign(__int128 v)
{
    return (v > 0) - (v < 0);
}

int decimal_compare(struct decimal a, struct decimal b)
{
    unsigned places = MAX(a.places, b.places);
    if (!widen(&a, places)) /* then it is larger than any b with so many places */
        return sign(a.digits);
    if (!widen(&b, places))
        return -sign(b.digits);
    return (a.digits > b.digits) - (a.digits < b.digits);
}

struct decimal decimal_divide(struct decimal d, uint64_t by)
{
    unsigned __int128 v = (unsigned __int128)(d.digits < 0 ? -d.digits : d.digits);
    unsigned __int128 rest = v % by;
    struct decimal q = {(__int128)(v / by), d.places};
    for (unsigned i = 0; rest && i < DECIMAL_DIVIDE_PLACES; i++) {
        if (q.places == DECIMAL_DIGITS || !takes_another_digit(q.digits))
            break;
        rest *= 10;
        q.digits = q.digits * 10 + (__int128)(rest / by);
        q.places++;
        rest %= by;
    }
    q.digits += rest * 2 >= by;
    for (; q.places > d.places && q.digits % 10 == 0; q.places--)
        q.digits /= 10;
    if (d.digits < 0)
        q.digits = -q.digits;
    return q;
}
