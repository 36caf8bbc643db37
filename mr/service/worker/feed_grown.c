/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a pin from cutting a record. A program that writes in blocks leaves its log in the middle of one, which shows
 * only once the file has grown. That record is left out. It is not completed, because an update would read it again.
 *
 * Only the split that owns the record decides, so it counts once at most. Two attempts may decide differently, like
 * those of a command with random output (invariant 4 of mr/README.md).
 */
#include "mr/service/worker/feed_impl.h"

#include <errno.h>
#include <fcntl.h>
#include "mr/base/record.h"
#include "mr/table/reader.h"
#include "mr/table/record_scan.h"

#define TAIL_GROWTH 16 /* of the part that is searched for the end of a record, if it has none */

/* --- what follows the pin --------------------------------------------------------------------- */

/* A job's own snapshot cuts a log as a pin does, so the live file tells. One that the user has named gives the same
 * result whatever happens later. */
static bool reads_own_snapshot(const struct feeder *f, const struct split_record *s)
{
    return !s->snapshot && attempt_snapshot_of(f->a, s, false);
}

static bool may_have_grown(const struct feeder *f, const struct split_record *s)
{
    const struct attempt *a = f->a;
    if (a->spec->old_rules || input_is_verbatim(a->spec) || (a->sampling && !a->finds_headings))
        return false;
    return f->attr.size > s->size || reads_own_snapshot(f, s);
}

/* The live file of a snapshot may be gone, or closed to the job. */
static int live_error(struct feeder *f, const struct split_record *s, int no)
{
    const bool is_lost = no == -ENOENT || no == -ESTALE || no == -EACCES;
    return no >= 0 || (is_lost && reads_own_snapshot(f, s)) ? 0 : feed_input_error(f, s, -no);
}

int feed_has_grown(struct feeder *f, const struct split_record *s, bool *ret)
{
    struct volume_attr live;
    *ret = may_have_grown(f, s);
    if (!*ret || !reads_own_snapshot(f, s))
        return 0;
    const int no = small_inputs_live_attr(f, s->ino, &live);
    *ret = no == 0 && live.size > s->size && attempt_has_pinned(s, &live);
    return live_error(f, s, no);
}

/* Whether the live file shows that the last record, which r has scanned up to the pin, goes on. A quote that stays open
 * shows nothing: it may be a stray one, which the task must report, or the rows after it would be lost. */
static int record_goes_on(struct feeder *f, const struct split_record *s, struct record_scan r,
                          bool *ret)
{
    const uint64_t start = r.end;
    struct volume_file *file;
    *ret = false;
    const int no =
        volume_file_open(volume_live(f->volume), s->ino, O_RDONLY, &f->a->who.reads, &file);
    if (no < 0)
        return live_error(f, s, no);
    int64_t k = volume_read(file, f->buf, RECORD_SCAN_NEXT, r.at);
    bool is_open = k > 0 && record_scan_has_open_lines(&r);
    *ret = k > 0 && !record_scan_is_complete(&r, bytes_of(f->buf, (size_t)k));
    while (is_open && k > 0 && r.at - start <= RECORD_MAX && !attempt_stopped(f->a)) {
        record_scan_feed(&r, bytes_of(f->buf, (size_t)k));
        is_open = r.end == start && record_scan_has_open_lines(&r);
        k = is_open ? volume_read(file, f->buf, FS_BLOCK - r.at % FS_BLOCK, r.at) : 0;
        attempt_touch(f->a);
    }
    volume_file_close(file);
    *ret = *ret && !is_open;
    return live_error(f, s, (int)k);
}

/* --- the last record -------------------------------------------------------------------------- */

static bool is_whole_file(const struct split_record *s)
{
    return !s->start && s->end == s->size;
}

static int scan_to_pin(struct feeder *f, struct volume_file *file, const struct split_record *s,
                       struct record_scan *r)
{
    while (r->at < s->size && !attempt_stopped(f->a)) {
        struct bytes text = BYTES_NONE;
        const size_t n = MIN(s->size - r->at, FEED_CHUNK - r->at % FS_BLOCK);
        const int rc = feed_read_private(f, file, s, r->at, n, &text);
        if (rc < 0)
            return rc;
        record_scan_feed(r, text);
    }
    return 0;
}

/* Scans enough of the file's end to find its last record. *ret_owned: the split gets that. */
static int find_last_record(struct feeder *f, struct volume_file *file,
                            const struct split_record *s, struct record_scan *ret, bool *ret_owned)
{
    const struct spec *spec = f->a->spec;
    struct bytes head = BYTES_NONE;
    struct record_scan start;
    const size_t n_head = spec->table.syntax ? TABLE_HEAD_BYTES
                          : is_whole_file(s) ? RECORD_SCAN_NEXT
                                             : 0;
    *ret_owned = false;
    int rc = n_head ? feed_read_private(f, file, s, 0, MIN(s->size, n_head), &head) : 0;
    if (rc < 0)
        return rc;
    record_scan_init(&start, &spec->format, &spec->table, head);
    const bool splits = text_form_splits(&start.form); /* If not, the first split gets all. */
    /* To prove quotes is costly, and a longer record fails the job anyway. */
    if (splits ? start.has_quotes && s->size - s->end > RECORD_MAX : s->start > 0)
        return 0;
    const uint64_t first = splits ? text_form_title_end(&start.form, &spec->table, head) : s->size;
    for (uint64_t back = FEED_BEYOND;; back *= TAIL_GROWTH) {
        const uint64_t from = s->size - MIN(back, s->size);
        struct quote_scan quote = {0};
        *ret = start;
        if (from > first && start.has_quotes)
            rc = feed_prove_state(f, file, s, &start.form, first, from, &quote);
        if (from > first)
            record_scan_seek(ret, from, &quote);
        if (rc == 0)
            rc = scan_to_pin(f, file, s, ret);
        if (rc < 0 || attempt_stopped(f->a))
            return rc;
        if (ret->end || from <= first || from < s->start)
            break;
    }
    *ret_owned = ret->end < s->size && (!splits || (s->start <= ret->end && ret->end < s->end));
    return 0;
}

int feed_trim(struct feeder *f, struct volume_file *file, struct split_record *s)
{
    struct record_scan last;
    bool grown = may_have_grown(f, s), owned = false, is_cut = false, binary = false;
    if (!grown || f->compression)
        return 0;
    /* A small file is in memory, so a look at its end usually saves the request. */
    int rc = file ? feed_has_grown(f, s, &grown) : 0;
    if (rc == 0 && grown)
        rc = find_last_record(f, file, s, &last, &owned);
    if (rc == 0 && owned && !file)
        rc = feed_has_grown(f, s, &grown);
    if (rc == 0 && owned && grown)
        rc = record_goes_on(f, s, last, &is_cut);
    if (rc < 0 || !is_cut)
        return rc;
    if (is_whole_file(s) && input_may_be_binary(f->a->spec))
        rc = feed_is_binary(f, file, s, &binary);
    if (rc < 0 || binary)
        return rc;
    s->size = last.end;
    s->end = MIN(s->end, last.end);
    f->unfinished++;
    return 0;
}
