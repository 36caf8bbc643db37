/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/recover.h"

#include "cluster/store/wal/inspect.h"
#include "cluster/store/wal/last_batch.h"
#include "cluster/store/wal/reader.h"
#include "cluster/store/wal/replay.h"

#define NO_LIMIT UINT64_MAX
/* A span of the index is such a part of a segment at most: 4 MiB. */
#define SPANS_IN_SEGMENT 16

/* A file of the log, before and while it is replayed. */
struct found {
    uint64_t seq;
    bool in_use;      /* see format.h */
    bool unsure;      /* its first batch is not whole: one behind it would make it in use */
    bool headed;      /* but has a valid head, with the number `first` */
    bool heads_whole; /* of that batch, only the data of entries is bad */
    bool unreadable;  /* a block of that batch is, or one that was searched for a later batch */
    bool lost;        /* for that reason it is unknown how the file begins */
    uint64_t first;
    uint64_t behind;      /* where a second batch would be, at the earliest */
    uint64_t size, holds; /* of another segment's head at its beginning, 0: none */
};

struct recovery {
    struct segment_pool *pool;
    const struct wal_observer *observer; /* or NULL */
    enum recover_mode mode;
    struct errmsg *msg;
    GArray *files; /* struct found, by seq */
    struct replay replay;
    uint64_t expected; /* number of the next batch; 0: none seen yet */
    uint32_t version;  /* the highest of a batch that counts */
    bool torn;
    char skipped[100]; /* names the last part that was unreadable; empty: there is none */
    int side_err; /* of a side file of the last batch; `msg` is set */
    struct log_index index;
    struct wal_states indexed; /* as of the last record that the index has seen */

    /* The segment being read. */
    struct found *file;
    struct segment *segment;
    struct reader reader;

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

static struct found *file_at(const struct recovery *r, guint i)
{
    return &g_array_index(r->files, struct found, i);
}

/* --- files ------------------------------------------------------------------------------------ */

static int segment_error(struct recovery *r, int err, uint64_t seq)
{
    return errmsg_set(r->msg, err, "read segment %016" G_GINT64_MODIFIER "x in %s: %s", seq,
                      r->pool->dir, err_text(err));
}

static int open_reader(struct recovery *r, uint64_t seq)
{
    int err = reader_init(&r->reader, r->pool->disk, r->pool->dir, seq);
    return err < 0 ? segment_error(r, err, seq) : 0;
}

/* Also the end of everything that was concluded from what was not found: a read may have failed. */
static int close_reader(struct recovery *r)
{
    int err = r->reader.err < 0 ? segment_error(r, r->reader.err, r->reader.seq) : 0;
    reader_finish(&r->reader);
    return err;
}

static void note_name(void *arg, const char *name)
{
    struct recovery *r = arg;
    struct found f = {.seq = segment_parse_name(name)};
    if (f.seq > 0)
        g_array_append_val(r->files, f);
}

static gint by_seq(gconstpointer a, gconstpointer b)
{
    const struct found *x = a, *y = b;
    return (x->seq > y->seq) - (x->seq < y->seq);
}

static int list_segments(struct recovery *r)
{
    struct disk *d = r->pool->disk;
    int err = d->ops->list(d, r->pool->dir, note_name, r);
    if (err < 0)
        return errmsg_set(r->msg, err, "list %s: %s", r->pool->dir, err_text(err));
    g_array_sort(r->files, by_seq);
    if (r->files->len > 0)
        r->pool->next_seq = file_at(r, r->files->len - 1)->seq + 1;
    return 0;
}

/* What the file holds, by its first batch. */
static int classify(struct recovery *r, struct found *file)
{
    int err = open_reader(r, file->seq);
    if (err < 0)
        return err;
    struct batch b = {0};
    enum batch_verdict v = reader_head(&r->reader, 0, &b);
    if (v == BATCH_OTHER && b.seq > file->seq) {
        replay_damage(&r->replay,
                      "file %016" G_GINT64_MODIFIER "x%s holds segment %016" G_GINT64_MODIFIER "x",
                      file->seq, WAL_SEGMENT_SUFFIX, b.seq);
        r->pool->next_seq = MAX(r->pool->next_seq, b.seq + 1); /* that one was used, too */
        replay_damaged_in(&r->replay, b.seq);
    }
    file->size = r->reader.size;
    file->holds = v == BATCH_OTHER ? b.seq : 0;
    file->headed = v == BATCH_OK;
    file->first = file->headed ? b.number : 0;
    file->in_use = file->headed && reader_whole(&r->reader, &b);
    file->unsure = !file->in_use;
    file->behind = WAL_BLOCK;
    file->unreadable = r->reader.n_blind > 0;
    if (file->headed && file->unsure) {
        file->heads_whole = reader_heads_whole(&r->reader, &b);
        file->unreadable = reader_unreadable(&r->reader, reader_records(&r->reader, &b));
        file->behind = file->heads_whole ? batch_length(b.bytes) : WAL_BLOCK;
    }
    err = close_reader(r);
    if (err == 0 && v == BATCH_NEWER)
        err = errmsg_set(r->msg, -ERR_FORMAT,
                         "%s/%016" G_GINT64_MODIFIER "x%s has log format %u, this version of "
                         "raftfs knows %u: use the newer version that wrote it",
                         r->pool->dir, file->seq, WAL_SEGMENT_SUFFIX, b.version, WAL_VERSION);
    return err;
}

/* A first batch that is not whole was torn, unless a batch stands behind it. */
static int look_behind(struct recovery *r, struct found *file)
{
    int err = open_reader(r, file->seq);
    if (err < 0)
        return err;
    struct batch b;
    file->in_use = reader_find(&r->reader, file->behind, file->headed ? file->first + 1 : 0, &b);
    if (file->in_use && !file->headed)
        file->first = b.number;
    file->unreadable |= r->reader.n_blind > 0;
    return close_reader(r);
}

/* Of those after this number; NULL: there is none. */
static const struct found *next_in_use(const struct recovery *r, uint64_t seq)
{
    for (guint i = 0; i < r->files->len; i++)
        if (file_at(r, i)->seq > seq && file_at(r, i)->in_use)
            return file_at(r, i);
    return NULL;
}

/* For a file whose first batch is not whole. The later files are settled. */
static int settle(struct recovery *r, struct found *file)
{
    const struct found *next = next_in_use(r, file->seq);
    file->in_use = file->heads_whole && next && next->headed && next->first == file->first + 1;
    int err = file->in_use ? 0 : look_behind(r, file);
    file->lost = file->unreadable && !(file->in_use && file->headed);
    if (err < 0 || file->in_use)
        return err;
    r->torn |= file->headed && !file->lost;
    if (!file->lost)
        return 0;
    if (!next)
        return segment_error(r, -ERR_IO, file->seq);
    file->in_use = true; /* it may have been, and all of it is skipped */
    file->headed = false;
    file->first = next->first;
    return 0;
}

/* Each file is searched that does not begin as one in use: what a start before this one had found
 * ready may still be there (its removal was lost with the power), though later ones are in use. */
static int classify_all(struct recovery *r)
{
    int err = 0;
    for (guint i = 0; err == 0 && i < r->files->len; i++)
        err = classify(r, file_at(r, i));
    for (guint i = r->files->len; err == 0 && i-- > 0;)
        if (file_at(r, i)->unsure)
            err = settle(r, file_at(r, i));
    return err;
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
    while (limit != NO_LIMIT && reader_head(&r->reader, at, &b) == BATCH_OK) {
        tell_batch(r, &b, BYTES_NONE, BATCH_SUPERSEDED);
        at += batch_length(b.bytes);
    }
    const struct wal_rest_seen rest = {
        .offset = at,
        .next = r->expected,
        .last = limit == NO_LIMIT,
        .what = torn ? REST_TORN : REST_NONE,
    };
    inspect_rest(r->observer, &r->reader, rest);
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
               reader_unreadable(&r->reader, rest) ? "an unreadable block" : "a bad checksum");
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
            bad.unreadable = reader_unreadable(&r->reader, rec.data);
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
    const struct found *next = next_in_use(r, r->file->seq);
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
                      seq, reader_gap_reason(&r->reader, at));
    else
        replay_damage(&r->replay,
                      "segment %016" G_GINT64_MODIFIER "x, offset %" G_GUINT64_FORMAT
                      ": batches %" G_GUINT64_FORMAT "..%" G_GUINT64_FORMAT
                      " are damaged or missing (%s), valid ones follow them",
                      seq, at, r->expected, next - 1, reader_gap_reason(&r->reader, at));
    replay_damaged_all(&r->replay);
    r->expected = next;
}

static bool end_torn(struct recovery *r, const struct batch *b, struct bytes records)
{
    if (r->side_err == 0)
        tell_batch(r, b, records, BATCH_TORN);
    r->torn = true;
    return false;
}

static bool is_last(struct recovery *r, const struct batch *b, uint64_t limit)
{
    const unsigned blind = r->reader.n_blind;
    struct batch later;
    if (limit != NO_LIMIT ||
        reader_find(&r->reader, b->offset + batch_length(b->bytes), b->number + 1, &later))
        return false;
    if (r->reader.n_blind > blind)
        r->reader.err = -ERR_IO;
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
    struct bytes records = reader_records(&r->reader, b);
    r->version = MAX(r->version, b->version);
    if (reader_whole(&r->reader, b)) {
        struct batch next;
        const bool followed =
            limit != NO_LIMIT ||
            (b->version > WAL_VERSION_PLAIN &&
             reader_head(&r->reader, b->offset + batch_length(b->bytes), &next) == BATCH_OK &&
             next.number > b->number);
        if (side_is_torn(r, b, records, limit, followed))
            return end_torn(r, b, records);
        take_batch(r, b, records);
        r->pending_followed = followed;
        return true;
    }
    bool last = is_last(r, b, limit);
    bool heads_whole = reader_heads_whole(&r->reader, b);
    bool unreadable = reader_unreadable(&r->reader, records);
    if (last && unreadable) {
        r->reader.err = -ERR_IO; /* the error may pass, so nothing is given up for it */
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
    while (at < r->reader.size && r->expected < limit && r->reader.err == 0) {
        const unsigned blind = r->reader.n_blind;
        if (reader_head(&r->reader, at, &b) == BATCH_OK && b.number == r->expected) {
            torn = !replay_batch(r, &b, limit);
            if (torn)
                break;
            at += batch_length(b.bytes);
            continue;
        }
        const bool found = reader_find(&r->reader, at, r->expected, &b) && b.number < limit;
        if (r->reader.n_blind > blind)
            skip(r, at, found ? b.number : limit);
        if (!found)
            break;
        if (b.number > r->expected)
            note_gap(r, at, b.number, true);
        at = b.offset;
    }
    if (limit != NO_LIMIT && r->expected < limit && !next_in_use(r, r->file->seq)->lost)
        note_gap(r, at, limit, false);
    tell_rest(r, at, limit, torn);
}

static uint64_t limit_of(const struct recovery *r, guint i)
{
    uint64_t limit = NO_LIMIT;
    for (guint k = i + 1; k < r->files->len; k++) {
        const struct found *f = file_at(r, k);
        if (f->in_use)
            limit = MIN(limit, f->first);
    }
    return limit;
}

/* The log begins with a batch that is damaged. What it said of the groups, a later segment says
 * again; without one, it is lost. */
static void begin_without_head(struct recovery *r, guint i)
{
    for (guint k = i + 1; k < r->files->len; k++)
        if (file_at(r, k)->in_use && file_at(r, k)->headed) {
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
    r->file = file_at(r, i);
    uint64_t limit = limit_of(r, i);
    tell_segment(r, r->file);
    int err = open_reader(r, r->file->seq);
    if (err < 0)
        return err;
    r->segment = segment_create(r->file->seq);
    r->segment->size = r->reader.size;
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
    r->segment->unreadable = r->reader.unreadable || r->reader.n_blind > 0 || r->file->lost;
    g_queue_push_tail(&r->pool->closed, TAKE(r->segment));
    err = close_reader(r);
    return err < 0 ? err : r->side_err;
}

/* --- the whole -------------------------------------------------------------------------------- */

static int finish_writer(struct recovery *r, struct recovered *ret)
{
    *ret = (struct recovered){.unused = g_array_new(FALSE, FALSE, sizeof(uint64_t))};
    for (guint i = 0; i < r->files->len; i++) {
        const struct found *f = file_at(r, i);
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
    ret->version = MAX(r->version, WAL_VERSION_PLAIN);
    ret->skipped = r->skipped[0] != 0;
    if (r->mode == RECOVER_EXACT && ret->skipped && !replay_is_whole(&r->replay))
        return errmsg_set(r->msg, -ERR_IO, "in %s, %s, and votes or entries may lie there: %s",
                          r->pool->dir, r->skipped, err_text(ERR_IO));
    if (r->replay.unreadable_in > 0)
        return segment_error(r, -ERR_IO, r->replay.unreadable_in);
    /* Before the pages are judged: a record with bad ones must stay, or its damage would vanish. */
    int err = last_batch_again(r->pool, again ? r->pending_records : BYTES_NONE, r->pending_salt,
                               &r->replay, r->pending_followed, &ret->again, r->msg);
    return err < 0 ? err : replay_join(&r->replay, r->pool->disk, r->pool->dir, r->msg);
}

static int run(struct recovery *r)
{
    int err = list_segments(r);
    if (err == 0)
        err = classify_all(r);
    for (guint i = 0; err == 0 && i < r->files->len; i++) {
        if (file_at(r, i)->in_use)
            err = replay_file(r, i);
        else
            tell_segment(r, file_at(r, i));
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
        .files = g_array_new(FALSE, FALSE, sizeof(struct found)),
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
        *ret = (struct wal_recovery){.torn_tail = r.torn};
        replay_result(&r.replay, ret);
    }
    segment_destroy(r.segment);
    reader_finish(&r.reader);
    enc_finish(&r.pending_copy);
    replay_finish(&r.replay);
    log_index_finish(&r.index);
    states_finish(&r.indexed);
    g_array_free(r.files, TRUE);
    return err;
}
