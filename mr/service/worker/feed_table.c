/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Feeds a split of a table. As with lines, a split owns the records that begin in it.
 *
 * Where a CSV record begins depends on the quotes before it. Each attempt proves that state for
 * itself, from the pinned file (mr/table/quote_state.h). So splits need no order and no records of
 * their own, and retries, backup attempts and new coordinators all arrive at the same boundaries.
 */
#include "mr/service/worker/feed_impl.h"

#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include "mr/base/record.h"
#include "mr/table/padding.h"
#include "mr/table/quote_state.h"
#include "mr/table/reader.h"
#include "mr/table/text_form.h"

#define COUNT_LINES_MAX GIB(4) /* read to find the line of an error */

int feed_read_private(struct feeder *f, struct volume_file *file, const struct split_record *s,
                      uint64_t at, size_t n, struct bytes *ret)
{
    int64_t k = file ? volume_read_pinned(file, f->buf, n, at) : (int64_t)n;
    if (k < 0)
        return feed_input_error(f, s, (int)-k);
    if ((size_t)k < n) {
        f->changed = true;
        return errmsg_set(&f->msg, -ERR_FAILED, "input changed: %.*s has been truncated",
                          (int)s->path.n, (const char *)s->path.p);
    }
    if (file) { /* A small file counts when it is fed. */
        f->read += n;
        attempt_count_io(f->a, n, 0);
    }
    *ret = bytes_of(file ? f->buf : f->small + at, n);
    attempt_touch(f->a);
    return 0;
}

/* --- CSV -------------------------------------------------------------------------------------- */

/* A sample only chooses bounds, so there the likely state will do. */
int feed_prove_state(struct feeder *f, struct volume_file *file, const struct split_record *s,
                     const struct text_form *form, uint64_t first, uint64_t to,
                     struct quote_scan *ret)
{
    struct quote_proof proof;
    for (uint64_t back = FEED_BEYOND;;
         back = back < FEED_CHUNK ? FEED_CHUNK : back + MAX(back, RECORD_MAX)) {
        uint64_t at = to - MIN(back, to - first);
        quote_proof_init(&proof, &form->dialect, at == first);
        while (at < to && !attempt_stopped(f->a)) {
            struct bytes text = BYTES_NONE;
            int rc =
                feed_read_private(f, file, s, at, MIN(to - at, FEED_CHUNK - at % FS_BLOCK), &text);
            if (rc < 0)
                return rc;
            quote_proof_feed(&proof, text);
            at += text.n;
        }
        if (quote_proof_result(&proof, ret) || f->a->sampling || attempt_stopped(f->a))
            return 0;
    }
}

/* A CSV split on its way through the file. */
struct csv_split {
    struct quote_scan scan;
    uint64_t at, end;
    bool skipping; /* the end of a record of the previous split is still to come */
    bool done;
};

/* Which of the next bytes the split owns. */
static struct bytes own_part(struct csv_split *c, const struct dialect *d, struct bytes text)
{
    size_t from = 0;
    uint64_t base = c->at;
    c->at += text.n;
    if (c->skipping) {
        from = quote_scan_record(&c->scan, d, text);
        c->skipping = !from;
        c->done = (from ? base + from : c->at) >= c->end;
        if (c->skipping || c->done)
            return bytes_of(text.p, 0);
    }
    /* The last record is the one that contains byte end - 1. */
    size_t last = c->end - 1 > base + from ? (size_t)MIN(c->end - 1 - base, text.n) : from;
    quote_scan_skip(&c->scan, d, bytes_of(text.p + from, last - from));
    size_t rest = quote_scan_record(&c->scan, d, bytes_of(text.p + last, text.n - last));
    c->done = rest > 0;
    return bytes_of(text.p + from, (rest ? last + rest : text.n) - from);
}

/* first: where quotes begin to count. The bytes before it belong to the first split. */
static int feed_csv(struct feeder *f, struct volume_file *file, const struct split_record *s,
                    const struct text_form *form, uint64_t first)
{
    struct csv_split c = {.end = MAX(s->end, first + 1), .skipping = s->start > first};
    c.done = first > form->mark_bytes && s->end <= first;
    c.at = c.skipping ? s->start - 1 : first;
    int rc = c.skipping ? feed_prove_state(f, file, s, form, first, c.at, &c.scan)
                        : feed_bytes(f, file, s, 0, s->start ? 0 : first);
    bool placed = !s->start;
    while (rc == 0 && !c.done && c.at < s->size && !attempt_stopped(f->a)) {
        uint8_t *p;
        size_t n = 0;
        uint64_t at = c.at, left = at < c.end ? c.end - at : 0;
        rc = feed_read(f, file, s, MIN(left + FEED_BEYOND, s->size - at), at, &p, &n);
        if (rc < 0 || !n)
            break;
        struct bytes own = own_part(&c, &form->dialect, bytes_of(p, n));
        if (own.n && !placed) {
            rc = feed_place(f, at + (uint64_t)(own.p - p));
            placed = true;
        }
        if (rc == 0)
            rc = feed_data(f, own.p, own.n);
    }
    return rc;
}

/* --- any table -------------------------------------------------------------------------------- */

/* Tells the task whether the empty rows that its split may end with are rows. The scan begins within the split's
 * last line. If that has any data, it ends at once, and its answer does not matter. */
static int tell_what_follows(struct feeder *f, struct volume_file *file,
                             const struct split_record *s, const struct text_form *form)
{
    struct padding_scan scan = {form->dialect.sep};
    if (s->end >= s->size || f->a->sampling || !table_from_spreadsheet(&f->a->spec->table))
        return 0;
    uint64_t at = MAX(s->end - 1, form->mark_bytes);
    for (size_t most = FS_BLOCK; at < s->size && !scan.other && !attempt_stopped(f->a);
         most = FEED_CHUNK) {
        struct bytes text = BYTES_NONE;
        int rc = feed_read_private(f, file, s, at, MIN(s->size - at, most - at % FS_BLOCK), &text);
        if (rc < 0)
            return rc;
        padding_scan_feed(&scan, text);
        at += text.n;
    }
    return scan.other ? feed_frame(f, TASK_ROW_FOLLOWS, NULL, 0) : 0;
}

int feed_table(struct feeder *f, struct volume_file *file, const struct split_record *s,
               bool begins_segment)
{
    const struct spec *spec = f->a->spec;
    struct bytes head = BYTES_NONE;
    if (!s->start && s->end == s->size)
        return f->compression ? feed_members(f, file, s) : feed_bytes(f, file, s, 0, s->end);
    bool empty = s->start == s->end;
    if (f->compression && s->start && !empty && !spec_splits_members(spec)) {
        f->changed = true;
        return errmsg_set(&f->msg, -ERR_FAILED,
                          "%.*s is a compressed table, which cannot be split (write split: file)",
                          (int)s->path.n, (const char *)s->path.p);
    }
    int rc = feed_read_private(f, file, s, 0,
                               MIN(s->size, f->compression ? FEED_CHUNK : TABLE_HEAD_BYTES), &head);
    if (rc == 0 && begins_segment)
        rc = feed_frame(f, TASK_HEAD, head.p, head.n);
    if (rc || empty)
        return rc;
    if (f->compression)
        return feed_members(f, file, s);
    struct text_form form = text_form_of(&spec->table, head);
    if (text_form_splits(&form)) {
        rc = spec->table.syntax == TABLE_CSV
                 ? feed_csv(f, file, s, &form, text_form_title_end(&form, &spec->table, head))
                 : feed_lines(f, file, s);
        return rc ? rc : tell_what_follows(f, file, s, &form);
    }
    /* The first split reads it all. But an incremental job does not run that one again when the file
     * grows, so there the task gets the bytes, and refuses them. */
    if (s->start)
        return spec->incremental && !f->a->sampling ? feed_bytes(f, file, s, s->start, s->end) : 0;
    return feed_bytes(f, file, s, 0, f->a->sampling ? s->end : s->size);
}

bool feed_compares_headers(const struct spec *s)
{
    if (s->table.by_position && s->reduce.builtin != BUILTIN_JOIN)
        return true;
    return s->table.same_columns && s->map.builtin != BUILTIN_SELECT;
}

struct split_record *feed_prepend_header(struct arena *a, const struct split_record *first,
                                         const struct split_record *splits, uint32_t n)
{
    struct split_record *all = arena_array(a, n + 1, sizeof *all);
    all[0] = *first;
    all[0].start = all[0].end = first->size;
    for (uint32_t i = 0; i < n; i++)
        all[i + 1] = splits[i];
    return all;
}

/* --- errors ----------------------------------------------------------------------------------- */

static bool count_lines(struct attempt *a, const struct split_record *s, uint64_t to, uint64_t *ret)
{
    const struct format lines = {0};
    struct format_scan scan = {0};
    struct source from CLEANUP(source_close) = {0};
    struct volume_file *file;
    if (to > MIN(s->size, COUNT_LINES_MAX) ||
        source_open(a->door->volume, attempt_snapshot_of(a, s, false), &from) < 0 ||
        volume_file_open(from.v, s->ino, O_RDONLY, &a->who.reads, &file) < 0)
        return false;
    g_autofree uint8_t *buf = g_malloc(FEED_CHUNK);
    uint64_t at = 0;
    for (int64_t k; at < to && !attempt_stopped(a); at += (uint64_t)k) {
        k = volume_read_pinned(file, buf, MIN(FEED_CHUNK, to - at), at);
        if (k <= 0)
            break;
        (void)format_scan(&lines, &scan, buf, (size_t)k);
    }
    volume_file_close(file);
    *ret = scan.records;
    return at == to;
}

void feed_locate_error(struct attempt *a, const struct split_record *splits, uint32_t n,
                       struct errmsg *msg)
{
    const struct errmsg old = *msg;
    for (const struct split_record *s = splits; s < splits + n; s++) {
        g_autofree char *place =
            g_strdup_printf("%.*s" TABLE_AT_LINE, (int)s->path.n, (const char *)s->path.p);
        char *rest;
        uint64_t before;
        const char *found = s->start && s->start < s->end ? strstr(old.text, place) : NULL;
        if (!found)
            continue;
        uint64_t line = g_ascii_strtoull(found + strlen(place), &rest, 10);
        if (g_str_has_prefix(rest, TABLE_AFTER_BYTE) &&
            count_lines(a, s, g_ascii_strtoull(rest + strlen(TABLE_AFTER_BYTE), &rest, 10),
                        &before))
            errmsg_set(msg, 0, "%.*s:%" PRIu64 "%s", (int)((size_t)(found - old.text) + s->path.n),
                       old.text, before + line, rest);
        return;
    }
}
