/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/section_search.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define WINDOW_BYTES (2 * SECTION_SPAN)
#define ERRORS_MAX   1024 /* a disk may take seconds for each, or be gone */

struct search {
    struct section_reader *reader;
    const struct stream *stream;
    const struct section_bounds *bounds;
    bool saw_impostor; /* a header that fits, with contents that do not */
};

void section_reader_finish(struct section_reader *r)
{
    g_free(r->window);
}

/* Extends the window to this offset of the file. Zeros stand for a sector that cannot be read. */
static bool read_up_to(const struct search *s, uint64_t end)
{
    struct section_reader *r = s->reader;

    ASSERT(end - r->window_at <= WINDOW_BYTES);
    for (uint64_t at; (at = r->window_at + r->window_bytes) < end;) {
        uint8_t *p = r->window + r->window_bytes;
        if (r->n_errors >= ERRORS_MAX)
            return false;
        ssize_t n = pread(stream_fd(s->stream), p, end - at, (off_t)at);
        if (n == 0)
            return false;
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            r->n_errors++;
            r->last_errno = errno;
            n = (ssize_t)MIN(end - at, SECTOR_BYTES - at % SECTOR_BYTES);
            memset(p, 0, (size_t)n);
        }
        r->window_bytes += (size_t)n;
    }
    return true;
}

/* The window has the header's bytes. */
static bool is_section(struct search *s, uint64_t at, uint64_t min_end, struct found_section *ret)
{
    const uint8_t *p = s->reader->window + (at - s->reader->window_at);
    struct found_section f = {.at = at};

    if (!section_decode(p, &f.header))
        return false;
    f.end = at + SECTION_HEAD + f.header.stored;
    f.stored = bytes_of(p + SECTION_HEAD, f.header.stored);
    if (f.header.number < s->bounds->first || f.header.number > s->bounds->last ||
        f.end < min_end || f.end > s->bounds->end || !read_up_to(s, f.end))
        return false;
    if (f.header.crc != section_crc(stream_head(s->stream)->id, f.stored)) {
        s->saw_impostor = true;
        return false;
    }
    *ret = f;
    return true;
}

/* The first section that begins in [from, to), and ends at min_end or later. */
static bool scan(struct search *s, uint64_t from, uint64_t to, uint64_t min_end,
                 struct found_section *ret)
{
    const uint8_t *window = s->reader->window;
    const uint64_t headers_end = MIN(to + SECTION_HEAD - 1, s->bounds->end);

    s->reader->window_at = from;
    s->reader->window_bytes = 0;
    for (uint64_t at = from; at + SECTION_HEAD <= headers_end;) {
        const uint64_t end = MIN(at + SEARCH_BYTES, headers_end);
        if (!read_up_to(s, end))
            return false;
        for (; at + SECTION_HEAD <= end; at++) {
            const char kind = (char)window[at - from];
            if ((kind == 'R' || section_is_end(kind)) && window[at - from + 1] <= 1 &&
                is_section(s, at, min_end, ret))
                return true;
        }
    }
    return false;
}

bool section_search(struct section_reader *r, const struct stream *s,
                    const struct section_bounds *bounds, uint64_t from, uint64_t to,
                    struct found_section *ret)
{
    struct search search = {.reader = r, .stream = s, .bounds = bounds};
    struct found_section found, outer;

    ASSERT(bounds->begin <= from && from <= to && to - from <= SECTION_SPAN);
    if (!r->window)
        r->window = g_malloc(WINDOW_BYTES);
    if (!scan(&search, from, to, 0, &found))
        return false;
    if (!search.saw_impostor) {
        *ret = found;
        return true;
    }
    /* The checksum has 32 bits, so one of many impostors may be right by chance. It would lie inside the real section
     * in which the search began. */
    const uint64_t back = MIN(from - bounds->begin, SECTION_SPAN);
    const uint64_t at =
        scan(&search, from - back, from, found.at + 1, &outer) ? outer.end : found.at;
    return at < to && scan(&search, at, to, 0, ret);
}
