/* SPDX-License-Identifier: Apache-2.0 */
/* A submit: cutting the queue into batches, and writing each with its side files. */
#include "cluster/store/wal/wal_private.h"

/* A buffer that one burst made longer than this is given back. A mount that writes a large file has
 * 4 MiB under way, for which a buffer that doubles has up to twice the room. */
#define BUFFER_KEEP MIB(9)

/* --- one batch -------------------------------------------------------------------------------- */

/* How much of `rest` goes into one batch: a segment's worth at most, but at least one record with
 * those that are joined to it. Pages count, since the batch may have to be written whole. */
static size_t batch_prefix(const struct wal *w, struct bytes rest)
{
    uint64_t heads = sizeof(struct wal_batch_head) + wal_group_records_bytes(w);
    uint64_t most = w->pool.segment_bytes > heads ? w->pool.segment_bytes - heads : 0;
    if (rest.n + w->pending.page_bytes <= most)
        return rest.n;
    size_t n = 0, end = 0; /* end: where the batch may */
    uint64_t page_bytes = 0;
    while (rest.n > 0) {
        struct record r;
        size_t before = rest.n;
        record_next_own(&rest, &r);
        if (!r.joined)
            end = n;
        n += before - rest.n;
        page_bytes += (uint64_t)r.place.pages * WAL_PAGE;
        if (n + page_bytes > most && end > 0)
            return end;
    }
    return n;
}

/* The state of each group before this batch. */
static uint32_t add_group_records(struct wal *w)
{
    for (size_t i = 0; i < w->written.n; i++) {
        struct wal_group_data data;
        const struct record r = state_record(&w->written.all[i], &data);
        record_add(&w->groups, &r);
    }
    return (uint32_t)w->written.n;
}

/* Follows the batch's records in `written` and in the marks of its segment; counts them. */
static uint32_t follow_records(struct wal *w, struct bytes rest)
{
    uint32_t n = 0;
    for (; rest.n > 0; n++) {
        struct record r;
        record_next_own(&rest, &r);
        struct wal_state *state = states_get(&w->written, r.gid);
        if (r.type == WAL_RECORD_ENTRY)
            archive_note_entry(w->archive, state, &r);
        state_apply(state, &r);
        if (r.type == WAL_RECORD_ENTRY)
            segment_mark(w->pool.current, &r);
        side_files_follow(&w->sides, &r, w->pool.current->seq);
        const struct segment_mark left = {r.gid, record_leaves(&r)};
        if (left.index < UINT64_MAX) {
            /* This segment is freed once the record is durable, or never. */
            segment_cut(w->pool.current, left.gid, left.index);
            g_array_append_val(w->cuts, left);
        }
    }
    return n;
}

/* The batch is durable: nobody needs what it has cut off in older segments. */
static void cut_older(struct wal *w)
{
    for (guint i = 0; i < w->cuts->len; i++) {
        const struct segment_mark *left = &g_array_index(w->cuts, struct segment_mark, i);
        for (GList *l = w->pool.closed.head; l; l = l->next)
            segment_cut(l->data, left->gid, left->index);
    }
    g_array_set_size(w->cuts, 0);
}

#define ZERO_RUN KIB(64)
static const uint8_t zero_run[ZERO_RUN];

/* Zeroes for the padding up to `end` and, where the file was never written, for some way ahead: as
 * far as the small batches reach back. So they at most double what is written. */
static int add_zeroes(struct iovec *iov, int n, struct segment *s, uint64_t from, uint64_t end)
{
    uint64_t to = end;
    if (end - s->used > SMALL_BATCH)
        s->large = end;
    if (end > s->written)
        to = s->written = MIN(s->size, end + MIN(end - s->large, ZERO_AHEAD));
    for (; from < to; n++) {
        size_t len = (size_t)MIN(to - from, ZERO_RUN);
        iov[n] = (struct iovec){(void *)(uintptr_t)zero_run, len};
        from += len;
    }
    return n;
}

/* A new start makes older batches needless. With the state of all groups beside it, recovery can do
 * without them (format.h). That is not worth a new segment. */
static bool should_restate(const struct wal *w, struct bytes rest)
{
    const struct segment *s = w->pool.current;
    if (!w->restates || batch_length(wal_group_records_bytes(w) + rest.n) > s->size - s->used)
        return false;
    while (rest.n > 0) {
        struct record r;
        record_next_own(&rest, &r);
        if (r.type == WAL_RECORD_START)
            return true;
    }
    return false;
}

static int write_segment(struct wal *w, uint8_t *records, size_t n)
{
    struct segment *s = w->pool.current;
    struct batch b = {.seq = s->seq, .number = w->number, .offset = s->used, .version = s->version};
    enc_reset(&w->groups);
    if (s->used == 0) {
        s->first_number = b.number;
        b.flags = WAL_BATCH_FIRST;
    }
    if (s->used == 0 || should_restate(w, bytes_of(records, n)))
        b.records = add_group_records(w);
    b.records += follow_records(w, bytes_of(records, n));
    b.bytes = (uint32_t)(w->groups.n + n);
    uint32_t salt = record_salt(b.seq, b.number);
    records_seal(w->groups.p, w->groups.n, salt);
    records_seal(records, n, salt);
    struct wal_batch_head head;
    batch_encode(&b, &head);

    struct iovec iov[3 + 2 + ZERO_AHEAD / ZERO_RUN] = {
        {&head, sizeof(head)}, {w->groups.p, w->groups.n}, {records, n}};
    uint64_t end = s->used + batch_length(b.bytes);
    int n_iov = add_zeroes(iov, 3, s, s->used + sizeof(head) + b.bytes, end);
    int err = s->file->disk->ops->write(s->file, iov, n_iov, s->used);
    s->used = end;
    w->number++;
    return err;
}

static void submit_next(struct wal *w);

/* A write or sync of one of the batch's files has ended. */
static void on_synced(void *arg, int err)
{
    struct wal *w = arg;
    /* The space is allocated; where the disk lacks it all the same nobody knows what was written. */
    if (err < 0 && w->failed == 0)
        w->failed = err == -ERR_NO_SPACE ? -ERR_IO : err;
    if (--w->syncs > 0)
        return;
    w->sides.writing = false;
    if (w->failed == 0) {
        w->count = w->number - 1;
        w->sealed_done += w->batch_bytes;
        w->position += w->batch_bytes;
        cut_older(w);
        pending_writes_done(&w->pending, &w->options);
        side_files_durable(&w->sides, w->number - 1, &w->written);
    }
    submit_next(w);
}

/* The first batch of a segment decides whether that is in use, so it must not depend on other files.
 * An older program looks only there for the version. */
static bool may_use_sides(const struct segment *s)
{
    return s->used > 0 && s->version > WAL_VERSION_PLAIN;
}

/* The side files come first: their threads work while this one computes the checksums. */
static void write_batch(struct wal *w, size_t n)
{
    struct segment *s = w->pool.current;
    struct pending_writes *q = &w->pending;
    uint8_t *records = w->sealed.p + w->sealed_done;
    w->batch_bytes = n;
    if (s->used == 0)
        s->version = w->version;
    pending_writes_plan(q, may_use_sides(s) ? &w->sides : NULL, records, n, w->position);
    w->sides.writing = q->n_writes > 0;
    w->syncs = 1 + q->n_writes;
    for (unsigned i = 0; i < q->n_writes; i++) {
        const struct side_write *side = &q->writes[i];
        disk_write_synced(side->file->file, (const void *)side->pages->data, (int)side->pages->len,
                          side->offset, on_synced, w);
    }
    records = pending_writes_fill(q, records, &n, w->position);
    int err = w->failed < 0 ? w->failed : write_segment(w, records, n);
    if (err < 0)
        on_synced(w, err);
    else
        s->file->disk->ops->sync(s->file, on_synced, w);
}

/* --- one submit ------------------------------------------------------------------------------- */

static void submit_done(struct wal *w, int err)
{
    if (err == 0) {
        w->sealed_done = 0;
        enc_reset(&w->sealed);
        if (w->sealed.cap > BUFFER_KEEP)
            enc_finish(&w->sealed);
    }
    w->busy = false;
    w->done(w->done_arg, err);
    if (err < 0 || w->busy)
        return;
    wal_free_segment(w);
    if (w->failed == 0 && !w->full && w->pool.ready.length == 0 && wal_reserve(w) < 0)
        return; /* full, or failed: the next submit tells */
}

/* `bytes`: of the next batch, if all of it is written whole. */
static bool must_roll(const struct wal *w, uint64_t bytes)
{
    const struct segment *c = w->pool.current;
    if (!c || batch_length(bytes) > c->size - c->used)
        return true;
    return c->version < w->version && w->pool.ready.length > 0;
}

static void submit_next(struct wal *w)
{
    wal_tend_sides(w);
    if (w->failed < 0 || w->sealed_done == w->sealed.n) {
        submit_done(w, w->failed);
        return;
    }
    const size_t n = batch_prefix(w, wal_sealed_rest(w));
    const uint64_t whole = n + pending_writes_page_bytes(&w->pending, w->position + n);
    int err =
        must_roll(w, whole) ? wal_roll(w, batch_length(wal_group_records_bytes(w) + whole)) : 0;
    if (err == 0) {
        write_batch(w, n);
        return;
    }
    if (err == -ERR_NO_SPACE)
        w->full = true;
    else
        w->failed = err;
    submit_done(w, err);
}

void wal_submit(struct wal *w, wal_done_fn *done, void *arg)
{
    ASSERT(!w->busy);
    w->busy = true;
    w->done = done;
    w->done_arg = arg;
    if (w->sealed.n == 0) {
        struct enc empty = w->sealed;
        w->sealed = w->queue;
        w->queue = empty;
    } else {
        enc_raw(&w->sealed, w->queue.p, w->queue.n);
        enc_reset(&w->queue);
    }
    submit_next(w);
}
