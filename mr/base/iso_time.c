/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/iso_time.h"

#define SECOND      INT64_C(1000000000000000000)
#define DAY_SECONDS 86400

static bool take_char(struct bytes *b, char c)
{
    if (!b->n || *b->p != (uint8_t)c)
        return false;
    *b = bytes_of(b->p + 1, b->n - 1);
    return true;
}

static bool take_digits(struct bytes *b, size_t n, int64_t most, int64_t *ret)
{
    int64_t v = 0;
    for (size_t i = 0; i < n; i++) {
        if (i == b->n || !g_ascii_isdigit(b->p[i]))
            return false;
        v = v * 10 + (b->p[i] - '0');
    }
    if (v > most)
        return false;
    *b = bytes_of(b->p + n, b->n - n);
    *ret = v;
    return true;
}

static bool take_date(struct bytes *b, int64_t *ret_days)
{
    int64_t year, month, day = 1;
    GDate date = {0};
    if (!take_digits(b, 4, 9999, &year) || !take_char(b, '-') || !take_digits(b, 2, 12, &month) ||
        (b->n && !(take_char(b, '-') && take_digits(b, 2, 31, &day))) ||
        !g_date_valid_dmy((GDateDay)day, (GDateMonth)month, (GDateYear)year))
        return false;
    g_date_set_dmy(&date, (GDateDay)day, (GDateMonth)month, (GDateYear)year);
    *ret_days = g_date_get_julian(&date);
    return true;
}

/* 24:00 and leap seconds are allowed. */
static bool take_time(struct bytes *b, __int128 *ret)
{
    int64_t hour, minute, second = 0, fraction = 0, unit = SECOND, digit;
    if (!take_digits(b, 2, 24, &hour) || !take_char(b, ':') || !take_digits(b, 2, 59, &minute))
        return false;
    bool has_seconds = take_char(b, ':');
    if (has_seconds && !take_digits(b, 2, 60, &second))
        return false;
    if (has_seconds && (take_char(b, '.') || take_char(b, ','))) {
        while (unit > 1 && take_digits(b, 1, 9, &digit))
            fraction += digit * (unit /= 10);
        if (unit == SECOND)
            return false;
    }
    if (hour == 24 && (minute || second || fraction))
        return false;
    *ret = (__int128)((hour * 60 + minute) * 60 + second) * SECOND + fraction;
    return true;
}

/* All that follows the time: nothing, Z, UTC, +02, +0200 or +02:00, perhaps after a space. */
static bool read_offset(struct bytes b, int64_t *ret_seconds)
{
    int64_t hours = 0, minutes = 0;
    (void)take_char(&b, ' ');
    bool west = take_char(&b, '-');
    if (west || take_char(&b, '+')) {
        if (!take_digits(&b, 2, 23, &hours) ||
            ((take_char(&b, ':') || b.n) && !take_digits(&b, 2, 59, &minutes)))
            return false;
    } else if (bytes_eq(b, bytes_str("UTC")) || (b.n == 1 && (*b.p == 'Z' || *b.p == 'z'))) {
        b.n = 0;
    }
    if (b.n)
        return false;
    *ret_seconds = (hours * 60 + minutes) * (west ? -60 : 60);
    return true;
}

bool iso_time_read(struct bytes text, struct iso_time *ret)
{
    struct iso_time t = {.has_date = text.n > 4 && text.p[4] == '-'};
    int64_t days = 0, offset = 0;
    if (text.n > ISO_TIME_BYTES || (t.has_date && !take_date(&text, &days)))
        return false;
    bool has_time =
        !t.has_date || take_char(&text, 'T') || take_char(&text, 't') || take_char(&text, ' ');
    if (has_time ? !take_time(&text, &t.attoseconds) || !read_offset(text, &offset) : text.n > 0)
        return false;
    t.attoseconds += (__int128)(days * DAY_SECONDS - offset) * SECOND;
    *ret = t;
    return true;
}
