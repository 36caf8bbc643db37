/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/recover.h"

#include "cluster/store/wal/inspect.h"
#include "cluster/store/wal/last_batch.h"
#include "cluster/store/wal/log_files.h"

#define NO_LIMIT UINT64_MAX
/* A span of the index is such a part of a segment at most: 4 MiB. */
#define SPANS_IN_SEGMENT 16

struct recovery {
    struct segment_pool *pool;
    const struct wal_observer *observer; /* or NULL */
    enum recover_mode mode;
    struct errmsg *msg;
    struct log_files files;
    struct replay replay;
    uint64_t expected; /* number of the next batch; 0: none seen yet */
    uint32_t version;  /* the highest of a batch that counts */
    char skipped[100]; /* names the last part that was unreadable; empty: there is none */
    int side_err; /* of a side file of the last batch; `msg` is set */
    struct log_index index;
    struct wal_states indexed; /* as of the last record that the index has seen */

    /* The segment being read. */
    struct found *file;
    struct segment *segment;

    /* The last valid batch, held back until it is known not to be the last one of all. */
    bool pending;
    bool pending_followed; /* by a valid head, so it was durable */
    uint64_t pending_seq, pending_number;
    uint32_t pending_salt;
    struct bytes pending_records; /* in the reader's, or in pending_copy */
    struct enc pending_copy;
};

void recovered_finish(struct recovered *r)
{
    states_finish(&r->states);
    enc_finish(&r->again);
    log_index_finish(&r->index);
    if (r->unused)
        g_array_free(r->unused, TRUE);
    *r = (struct recovered){0};
}

/* --- telling ---------------------------------------------------------------------------------- */

static void tell_segment(const struct recovery *r, const struct found *f)
{
    if (!r->observer)
        return;
    struct wal_segment_seen s = {f->seq, f->size, SEGMENT_READY, f->holds};
    if (f->in_use)
        s.use = SEGMENT_IN_USE;
    else if (f->headed)
        s.use = SEGMENT_TORN;
    else if (f->holds > 0)
        s.use = f->holds > f->seq ? SEGMENT_SWAPPED : SEGMENT_STALE;
    r->observer->segment(r->observer->ctx, &s);
}

static void tell_batch(const struct recovery *r, const struct batch *b, struct bytes records,
                       enum wal_batch_state state)
{
    const struct wal_observer *o = r->observer;
    if (!o)
        return;
    o->batch(o->ctx, b, state);
    if (state != BATCH_SUPERSEDED)
        inspect_records(o, b, records);
}

/* What stands behind the batches of this segment that count, from `at` on. */
static void tell_rest(struct recovery *r, uint64_t at, uint64_t limit, bool torn)
{
    if (!r->observer)
        return;
    struct batch b;
    while (limit != NO_LIMIT && reader_head(&r->files.reader, at, &b) == BATCH_OK) {
        tell_batch(r, &b, BYTES_NONE, BATCH_SUPERSEDED);
        at += batch_length(b.bytes);
    }
    const struct wal_rest_seen rest = {
        .offset = at,
        .next = r->expected,
        .last = limit == NO_LIMIT,
        .what = torn ? REST_TORN : REST_NONE,
    };
    inspect_rest(r->observer, &r->files.reader, rest);
}

/* --- batches ---------------------------------------------------------------------------------- */

static void mark_entry(struct recovery *r, const struct record *rec)
{
    if (rec->type == WAL_RECORD_ENTRY)
        segment_mark(r->segment, rec);
    uint64_t left = record_leaves(rec);
    if (left == UINT64_MAX)
        return;
    segment_cut(r->segment, rec->gid, left);
    for (GList *l = r->pool->closed.head; l; l = l->next)
        segment_cut(l->data, rec->gid, left);
}

static void index_record(struct recovery *r, const struct batch *b, const struct record *rec)
{
    struct wal_state *state = states_get(&r->indexed, rec->gid);
    if (rec->type == WAL_RECORD_ENTRY && rec->index > 0)
        log_index_add_entry(&r->index, state, rec, b->seq, b->offset);
    state_apply(state, rec);
}

static void commit_pending(struct recovery *r)
{
    if (!r->pending)
        return;
    struct bytes rest = r->pending_records;
    struct record rec;
    r->replay.seq = r->pending_seq;
    while (rest.n > 0 && record_next(&rest, r->pending_salt, &rec) == RECORD_OK)
        if (rec.type != WAL_RECORD_GROUP)
            replay_record(&r->replay, &rec);
    r->pending = false;
}

static void take_batch(struct recovery *r, const struct batch *b, struct bytes records)
{
    commit_pending(r);
    tell_batch(r, b, records, BATCH_WHOLE);
    r->pending = true;
    r->pending_seq = b->seq;
    r->pending_number = b->number;
    r->pending_salt = record_salt(b->seq, b->number);
    r->pending_records = records;
    struct bytes rest = records;
    struct record rec;
    while (rest.n > 0 && record_next(&rest, r->pending_salt, &rec) == RECORD_OK) {
        /* These tell of the time before this batch. */
        if (rec.type == WAL_RECORD_GROUP)
            replay_record(&r->replay, &rec);
        mark_entry(r, &rec);
        index_record(r, b, &rec);
    }
    r->expected = b->number + 1;
    r->segment->used = b->offset + batch_length(b->bytes);
}

/* A damaged batch with a valid head: uses its good records, names the groups of the bad ones. It is
 * never written again, which would give its bad data a good checksum. */
static void salvage_batch(struct recovery *r, const struct batch *b, struct bytes rest,
                          bool heads_whole)
{
    uint32_t salt = record_salt(b->seq, b->number);
    commit_pending(r);
    struct bad_entry bad = {.seq = b->seq};
    g_snprintf(bad.text, sizeof(bad.text),
               "segment %016" G_GINT64_MODIFIER "x, offset %" G_GUINT64_FORMAT
               ": batch %" G_GUINT64_FORMAT " has %s, valid ones follow it",
               b->seq, b->offset, b->number,
               reader_unreadable(&r->files.reader, rest) ? "an unreadable block" : "a bad checksum");
    if (heads_whole)
        replay_bad_data(&r->replay, bad.text);
    else
        replay_damage(&r->replay, "%s", bad.text);
    tell_batch(r, b, rest, BATCH_DAMAGED);
    r->replay.seq = b->seq;
    for (uint32_t i = 0; i < b->records; i++) {
        struct record rec;
        enum record_verdict v = record_next(&rest, salt, &rec);
        if (v == RECORD_BAD_HEAD) {
            replay_damaged_all(&r->replay);
            break;
        }
        mark_entry(r, &rec);
        if (heads_whole) /* else the index is discarded */
            index_record(r, b, &rec);
        if (v == RECORD_OK) {
            replay_record(&r->replay, &rec);
        } else if (heads_whole) {
            bad.index = rec.index;
            bad.unreadable = reader_unreadable(&r->files.reader, rec.data);
            replay_bad_entry(&r->replay, &rec, &bad);
        } else {
            replay_damaged(&r->replay, rec.gid);
        }
    }
    r->expected = b->number + 1;
    r->segment->used = b->offset + batch_length(b->bytes);
}

/* Between this file and the next one in use, where a batch should stand: is there a file missing?
 */
static bool file_missing(const struct recovery *r)
{
    const struct found *next = log_files_next_in_use(&r->files, r->file->seq);
    return next == r->file + 1 && next->seq > r->file->seq + 1;
}

static void forget_entries(gpointer segment, gpointer unused UNUSED)
{
    struct segment *s = segment;
    for (guint i = 0; i < s->marks->len; i++)
        segment_cut(s, g_array_index(s->marks, struct segment_mark, i).gid, 0);
}

/* Goes on with batch `next` as if the log began there. finish_writer judges whether that was harmless. */
static void skip(struct recovery *r, uint64_t at, uint64_t next)
{
    commit_pending(r);
    g_snprintf(r->skipped, sizeof(r->skipped),
               "segment %016" G_GINT64_MODIFIER "x cannot be read at or after offset "
               "%" G_GUINT64_FORMAT,
               r->file->seq, at);
    replay_bad_data(&r->replay, r->skipped);
    replay_skip(&r->replay);
    g_queue_foreach(&r->pool->closed, forget_entries, NULL);
    forget_entries(r->segment, NULL);
    r->expected = next;
}

static void note_gap(struct recovery *r, uint64_t at, uint64_t next, bool here)
{
    uint64_t seq = r->file->seq;
    if (r->mode == RECOVER_AFTER_DAMAGE) {
        skip(r, at, next);
        return;
    }
    commit_pending(r);
    if (!here && file_missing(r))
        replay_damage(&r->replay,
                      "segment %016" G_GINT64_MODIFIER "x is missing, and with it batches "
                      "%" G_GUINT64_FORMAT "..%" G_GUINT64_FORMAT,
                      seq + 1, r->expected, next - 1);
    else if (next == r->expected)
        replay_damage(&r->replay,
                      "segment %016" G_GINT64_MODIFIER "x: its first batch is damaged (%s), valid "
                      "ones follow it",
                      seq, reader_gap_reason(&r->files.reader, at));
    else
        replay_damage(&r->replay,
                      "segment %016" G_GINT64_MODIFIER "x, offset %" G_GUINT64_FORMAT
                      ": batches %" G_GUINT64_FORMAT "..%" G_GUINT64_FORMAT
                      " are damaged or missing (%s), valid ones follow them",
                      seq, at, r->expected, next - 1, reader_gap_reason(&r->files.reader, at));
    replay_damaged_all(&r->replay);
    r->expected = next;
}

static bool end_torn(struct recovery *r, const struct batch *b, struct bytes records)
{
    if (r->side_err == 0)
        tell_batch(r, b, records, BATCH_TORN);
    r->files.torn = true;
    return false;
}

static bool is_last(struct recovery *r, const struct batch *b, uint64_t limit)
{
    const unsigned blind = r->files.reader.n_blind;
    struct batch later;
    if (limit != NO_LIMIT ||
        reader_find(&r->files.reader, b->offset + batch_length(b->bytes), b->number + 1, &later))
        return false;
    if (r->files.reader.n_blind > blind)
        r->files.reader.err = -ERR_IO;
    return true;
}

/* Of a batch that is valid in its segment. The search for a later batch costs most, so it is last. */
static bool side_is_torn(struct recovery *r, const struct batch *b, struct bytes records,
                         uint64_t limit, bool followed)
{
    if (followed || b->offset == 0 || b->version <= WAL_VERSION_PLAIN)
        return false;
    int torn = last_batch_is_torn(r->pool, records, record_salt(b->seq, b->number), r->msg);
    if (torn == 0 || !is_last(r, b, limit))
        return false;
    r->side_err = MIN(torn, 0);
    return true;
}

/* A batch with a valid head at its place. False: the log ends here, torn. */
static bool replay_batch(struct recovery *r, const struct batch *b, uint64_t limit)
{
    struct bytes records = reader_records(&r->files.reader, b);
    r->version = MAX(r->version, b->version);
    if (reader_whole(&r->files.reader, b)) {
        struct batch next;
        const bool followed =
            limit != NO_LIMIT ||
            (b->version > WAL_VERSION_PLAIN &&
             reader_head(&r->files.reader, b->offset + batch_length(b->bytes), &next) == BATCH_OK &&
             next.number > b->number);
        if (side_is_torn(r, b, records, limit, followed))
            return end_torn(r, b, records);
        take_batch(r, b, records);
        r->pending_followed = followed;
        return true;
    }
    bool last = is_last(r, b, limit);
    bool heads_whole = reader_heads_whole(&r->files.reader, b);
    bool unreadable = reader_unreadable(&r->files.reader, records);
    if (last && unreadable) {
        r->files.reader.err = -ERR_IO; /* the error may pass, so nothing is given up for it */
        return true;
    }
    if (last)
        return end_torn(r, b, records);
    if (!heads_whole && (unreadable || r->mode == RECOVER_AFTER_DAMAGE))
        skip(r, b->offset, b->number + 1);
    else
        salvage_batch(r, b, records, heads_whole);
    return true;
}

static void replay_segment(struct recovery *r, uint64_t limit)
{
    uint64_t at = 0;
    bool torn = false;
    struct batch b;
    while (at < r->files.reader.size && r->expected < limit && r->files.reader.err == 0) {
        const unsigned blind = r->files.reader.n_blind;
        if (reader_head(&r->files.reader, at, &b) == BATCH_OK && b.number == r->expected) {
            torn = !replay_batch(r, &b, limit);
            if (torn)
                break;
            at += batch_length(b.bytes);
            continue;
        }
        const bool found = reader_find(&r->files.reader, at, r->expected, &b) && b.number < limit;
        if (r->files.reader.n_blind > blind)
            skip(r, at, found ? b.number : limit);
        if (!found)
            break;
        if (b.number > r->expected)
            note_gap(r, at, b.number, true);
        at = b.offset;
    }
    if (limit != NO_LIMIT && r->expected < limit && !log_files_next_in_use(&r->files, r->file->seq)->lost)
        note_gap(r, at, limit, false);
    tell_rest(r, at, limit, torn);
}

static uint64_t limit_of(const struct recovery *r, guint i)
{
    uint64_t limit = NO_LIMIT;
    for (guint k = i + 1; k < r->files.all->len; k++) {
        const struct found *f = log_files_at(&r->files, k);
        if (f->in_use)
            limit = MIN(limit, f->first);
    }
    return limit;
}

/* The log begins with a batch that is damaged. What it said of the groups, a later segment says
 * again; without one, it is lost. */
static void begin_without_head(struct recovery *r, guint i)
{
    for (guint k = i + 1; k < r->files.all->len; k++)
        if (log_files_at(&r->files, k)->in_use && log_files_at(&r->files, k)->headed) {
            replay_partial(&r->replay);
            return;
        }
    note_gap(r, 0, r->expected, true);
}

/* The pending batch must outlive the segment's memory. */
static void keep_pending(struct recovery *r)
{
    if (!r->pending)
        return;
    enc_reset(&r->pending_copy);
    enc_raw(&r->pending_copy, r->pending_records.p, r->pending_records.n);
    r->pending_records = enc_view(&r->pending_copy);
}

static int replay_file(struct recovery *r, guint i)
{
    r->file = log_files_at(&r->files, i);
    uint64_t limit = limit_of(r, i);
    tell_segment(r, r->file);
    int err = log_files_open(&r->files, r->file->seq);
    if (err < 0)
        return err;
    r->segment = segment_create(r->file->seq);
    r->segment->size = r->files.reader.size;
    r->segment->first_number = r->file->headed ? r->file->first : 0;
    if (r->file->lost) {
        skip(r, 0, MIN(r->file->first, limit));
    } else if (r->expected == 0) {
        /* Nothing before the oldest segment is needed; but its own beginning is. */
        r->expected = MIN(r->file->first, limit);
        if (!r->file->headed)
            begin_without_head(r, i);
    }
    replay_segment(r, limit);
    keep_pending(r);
    r->segment->written = r->segment->used;
    r->segment->unreadable = r->files.reader.unreadable || r->files.reader.n_blind > 0 || r->file->lost || r->file->is_failing;
    g_queue_push_tail(&r->pool->closed, TAKE(r->segment));
    err = log_files_close(&r->files);
    return err < 0 ? err : r->side_err;
}

/* --- the whole -------------------------------------------------------------------------------- */

static int finish_writer(struct recovery *r, struct recovered *ret)
{
    *ret = (struct recovered){.unused = g_array_new(FALSE, FALSE, sizeof(uint64_t))};
    for (guint i = 0; i < r->files.all->len; i++) {
        const struct found *f = log_files_at(&r->files, i);
        if (!f->in_use)
            g_array_append_val(ret->unused, f->seq);
    }
    ret->index = r->index;
    r->index = (struct log_index){0};
    replay_states(&r->replay, &ret->states);
    bool again = r->pending;
    commit_pending(r);
    replay_check(&r->replay);
    ret->number = again ? r->pending_number : MAX(r->expected, 1);
    ret->last_number = MAX(r->expected, 1) - 1;
    ret->version = MAX(r->version, WAL_VERSION_PLAIN);
    ret->skipped = r->skipped[0] != 0;
    if (r->mode == RECOVER_EXACT && ret->skipped && !replay_is_whole(&r->replay))
        return errmsg_set(r->msg, -ERR_IO, "in %s, %s, and votes or entries may lie there: %s",
                          r->pool->dir, r->skipped, err_text(ERR_IO));
    if (r->replay.unreadable_in > 0)
        return log_files_error(&r->files, -ERR_IO, r->replay.unreadable_in);
    /* Before the pages are judged: a record with bad ones must stay, or its damage would vanish. */
    int err = last_batch_again(r->pool, again ? r->pending_records : BYTES_NONE, r->pending_salt,
                               &r->replay, r->pending_followed, &ret->again, r->msg);
    return err < 0 ? err : replay_join(&r->replay, r->pool->disk, r->pool->dir, r->msg);
}

static int run(struct recovery *r)
{
    int err = log_files_find(&r->files);
    for (guint i = 0; err == 0 && i < r->files.all->len; i++) {
        if (log_files_at(&r->files, i)->in_use)
            err = replay_file(r, i);
        else
            tell_segment(r, log_files_at(&r->files, i));
    }
    return err;
}

int wal_recover(struct segment_pool *pool, const struct wal_observer *o, enum recover_mode mode,
                struct wal_recovery *ret,                struct recovered *ret_writer, struct errmsg *msg)
{
    struct recovery r = {
        .pool = pool,
        .observer = o,
        .mode = mode,
        .msg = msg,
        .files = {pool, &r.replay, msg, g_array_new(FALSE, FALSE, sizeof(struct found))},
    };
    replay_init(&r.replay);
    r.replay.keeps_early = mode == RECOVER_BEFORE_DAMAGE;
    log_index_init(&r.index, pool->segment_bytes / SPANS_IN_SEGMENT);
    if (o) {
        r.replay.on_damage = o->damage;
        r.replay.ctx = o->ctx;
    }
    int err = run(&r);
    struct recovered writer = {0};
    if (err == 0)
        err = finish_writer(&r, &writer);
    if (err < 0)
        recovered_finish(&writer);
    if (err == 0) {
        *ret_writer = writer;
        *ret = (struct wal_recovery){.torn_tail = r.files.torn};
        replay_result(&r.replay, ret);
    }
    segment_destroy(r.segment);
    reader_finish(&r.files.reader);
    enc_finish(&r.pending_copy);
    replay_finish(&r.replay);
    log_index_finish(&r.index);
    states_finish(&r.indexed);
    g_array_free(r.files.all, TRUE);
    return err;
}
