/* SPDX-License-Identifier: Apache-2.0 */
/*
 * iso_time.h - the order of dates and times in the extended format of ISO 8601. Pure.
 *
 *     2026-09   2026-09-01   2026-09-01T12:30   2026-09-01 12:30:05.25+02:00   12:30:05Z
 *
 * A date stands for its beginning, and a time without an offset is in UTC. GLib's parser is no help:
 * it needs both a date and a time, stops at microseconds, and allocates for each value.
 */
#pragma once

#include "cluster/base/bytes.h"

#define ISO_TIME_BYTES 48 /* no text is longer */

struct iso_time {
    __int128 attoseconds; /* since a fixed day, or without a date since midnight */
    bool has_date;
};

/* False: the text has another form, or there is no such day or time. */
bool iso_time_read(struct bytes text, struct iso_time *ret);
