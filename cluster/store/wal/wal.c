/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/wal.h"

#include "cluster/store/wal/archive.h"
#include "cluster/store/wal/recover.h"

#define SEGMENT_BYTES_DEFAULT MIB(64)
/* A batch must fit with some room for heads; smaller ones make no sense even in tests. */
#define SEGMENT_BYTES_MIN KIB(8)
/* A buffer that one burst made longer than this is given back. A mount that writes a large file has
 * 4 MiB under way, for which a buffer that doubles has up to twice the room. */
#define BUFFER_KEEP MIB(9)

struct wal {
    struct segment_pool pool;
    struct archive *archive;
    bool retire_later;         /* the archive could not take the oldest segment yet */
    struct wal_states queued;  /* as of the end of the queue: what the next record must follow */
    struct wal_states written; /* as of the last batch built: what a new segment begins with */
    uint64_t number;           /* of the next batch */
    int failed;                /* 0, or what every submit answers from now on */
    bool full;                 /* the last allocation failed for lack of space */

    struct enc queue;   /* records added since the last submit */
    bool joining;       /* between wal_join and wal_joined, */
    size_t join_at;     /* which began here in the queue */
    struct enc sealed;  /* records of the submit under way, or of one that met a full disk */
    size_t sealed_done; /* bytes of it that are durable */

    bool busy;
    size_t batch_bytes; /* of sealed, in the batch that is being synced */
    GArray *cuts;       /* struct segment_mark: up to where this batch left a group's entries */
    wal_done_fn *done;
    void *done_arg;
    struct enc groups; /* scratch: the GROUP records of a first batch */
    struct wal_options options;
    GArray *wished; /* struct wal_placement: of the entries with ranges that are not durable */
    guint n_sealed; /* how many of them are in `sealed` */
};

/* --- opening and closing ---------------------------------------------------------------------- */

/* Also what is in it is durable then. A process may have ended between the rename of a segment and
 * the sync of that; were it renamed again before, a power loss could keep the later one alone, and
 * the file would have two names. */
static int make_dir(struct disk *d, const char *dir, struct errmsg *msg)
{
    char *parent = g_path_get_dirname(dir);
    int err = d->ops->make_dir(d, dir);
    /* A segment that is used again must find its room there, also on a full disk. */
    if (err == 0 && d->ops->overwrites)
        d->ops->overwrites(d, dir);
    if (err == 0)
        err = d->ops->sync_dir(d, parent);
    if (err == 0)
        err = d->ops->sync_dir(d, dir);
    if (err < 0)
        err = errmsg_set(msg, err, "make %s: %s", dir, err_text(err));
    g_free(parent);
    return err;
}

/* A process may have ended while it allocated it. */
static int find_size(struct wal *w, struct segment *s)
{
    struct disk *d = w->pool.disk;
    char *path = segment_path(w->pool.dir, s->seq);
    int err = d->ops->open(d, path, DISK_READ, &s->file);
    g_free(path);
    return err < 0 ? err : d->ops->size(s->file, &s->size);
}

/* Files that hold nothing become ready segments, under new numbers: a batch that was torn in one of
 * them must not meet its own number again. */
static int reuse_files(struct wal *w, const GArray *unused)
{
    for (guint i = 0; i < unused->len; i++) {
        struct segment *s = segment_create(g_array_index(unused, uint64_t, i));
        int err = find_size(w, s);
        if (err < 0) {
            segment_destroy(s);
            return err;
        }
        err = segment_pool_recycle(&w->pool, s);
        if (err < 0)
            return err;
    }
    return 0;
}

/* Makes a segment ready. On a full disk the archive gives up its space for that. */
static int make_ready(struct wal *w, uint64_t bytes)
{
    int err = segment_pool_make(&w->pool, bytes);
    while (err == -ERR_NO_SPACE && archive_bytes(w->archive) > 0) {
        err = archive_trim(w->archive, true);
        if (err >= 0)
            err = w->pool.ready.length > 0 ? 0 : segment_pool_make(&w->pool, bytes);
    }
    return err;
}

static int open_pool(struct wal *w, struct recovered *found, struct errmsg *msg)
{
    w->written = found->states;
    found->states = (struct wal_states){0};
    w->number = found->number;
    w->queue = found->again;
    found->again = (struct enc){0};
    states_copy(&w->queued, &w->written);
    struct bytes rest = enc_view(&w->queue);
    while (rest.n > 0) {
        struct record r;
        record_next_own(&rest, &r);
        state_apply(states_get(&w->queued, r.gid), &r);
    }
    int err = reuse_files(w, found->unused);
    if (err == 0 && w->pool.ready.length == 0)
        err = make_ready(w, 0);
    if (err < 0)
        return errmsg_set(msg, err,
                          "allocate a log segment of %" G_GUINT64_FORMAT " bytes in %s: %s",
                          w->pool.segment_bytes, w->pool.dir, err_text(err));
    return 0;
}

int wal_open(struct disk *disk, const char *dir, const struct wal_options *options,
             struct wal **ret, struct wal_recovery *ret_recovery, struct errmsg *msg)
{
    uint64_t segment_bytes =
        options && options->segment_bytes > 0 ? options->segment_bytes : SEGMENT_BYTES_DEFAULT;
    int err = make_dir(disk, dir, msg);
    if (err < 0)
        return err;
    struct wal *w = g_new0(struct wal, 1);
    struct wal_recovery recovery = {0};
    struct recovered found = {0};
    w->options = options ? *options : (struct wal_options){0};
    w->wished = g_array_new(FALSE, FALSE, sizeof(struct wal_placement));
    w->cuts = g_array_new(FALSE, FALSE, sizeof(struct segment_mark));
    segment_pool_init(&w->pool, disk, dir, MAX(segment_bytes, SEGMENT_BYTES_MIN));
    err = wal_recover(&w->pool, NULL, &recovery, &found, msg);
    if (err == 0) {
        w->archive = archive_open(&w->pool, &found.index, recovery.damaged);
        err = open_pool(w, &found, msg);
    }
    recovered_finish(&found);
    if (err < 0) {
        wal_recovery_finish(&recovery);
        wal_close(w);
        return err;
    }
    *ret = w;
    *ret_recovery = recovery;
    return 0;
}

void wal_recovery_finish(struct wal_recovery *r)
{
    for (size_t i = 0; i < r->n_groups; i++) {
        for (size_t k = 0; k < r->groups[i].n_entries; k++)
            buf_unref(r->groups[i].entries[k].data);
        g_free(r->groups[i].entries);
    }
    g_free(r->groups);
    *r = (struct wal_recovery){0};
}

void wal_close(struct wal *w)
{
    if (!w)
        return;
    archive_close(w->archive);
    segment_pool_finish(&w->pool);
    states_finish(&w->queued);
    states_finish(&w->written);
    enc_finish(&w->queue);
    enc_finish(&w->sealed);
    enc_finish(&w->groups);
    g_array_free(w->cuts, TRUE);
    g_array_free(w->wished, TRUE);
    g_free(w);
}

/* --- queueing --------------------------------------------------------------------------------- */

static void add(struct wal *w, const struct record *r)
{
    struct wal_state *s = states_get(&w->queued, r->gid);
    struct record own = *r;
    ASSERT(state_allows(s, r));
    state_apply(s, r);
    own.joined = w->joining && w->queue.n > w->join_at;
    record_add(&w->queue, &own);
}

void wal_join(struct wal *w)
{
    ASSERT(!w->joining);
    w->joining = true;
    w->join_at = w->queue.n;
}

void wal_joined(struct wal *w)
{
    w->joining = false;
}

void wal_hard(struct wal *w, uint32_t gid, uint64_t term, uint32_t vote)
{
    const struct record r = {.type = WAL_RECORD_HARD, .gid = gid, .term = term, .vote = vote};
    add(w, &r);
}

void wal_append(struct wal *w, uint32_t gid, const struct wal_entry *e, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct record r = {
            .type = WAL_RECORD_ENTRY,
            .kind = e[i].type,
            .gid = gid,
            .term = e[i].term,
            .index = e[i].index,
            .time = e[i].time_ns,
            .data = buf_bytes(e[i].data),
        };
        const struct wal_placement whole = {.gid = gid, .index = r.index, .term = r.term};
        if (e[i].n_ranges > 0)
            g_array_append_val(w->wished, whole);
        add(w, &r);
    }
}

void wal_truncate(struct wal *w, uint32_t gid, uint64_t from_index)
{
    const struct record r = {.type = WAL_RECORD_TRUNCATE, .gid = gid, .index = from_index};
    add(w, &r);
}

void wal_start(struct wal *w, uint32_t gid, uint64_t index, uint64_t term, uint64_t time,
               bool reset)
{
    const struct wal_state *s = states_find(&w->queued, gid);
    if (!reset && s && index <= s->start_index)
        return;
    const struct record r = {.type = WAL_RECORD_START,
                             .kind = reset,
                             .gid = gid,
                             .term = term,
                             .index = index,
                             .time = time};
    add(w, &r);
}

void wal_suspect(struct wal *w, uint32_t gid, uint64_t term, uint32_t vote, uint64_t index,
                 uint64_t index_term, uint64_t time)
{
    const struct wal_state s = {
        .gid = gid,
        .vote = vote,
        .term = term,
        .start_index = index,
        .start_term = index_term,
        .start_time = time,
        .last_index = index,
        .suspect = true,
    };
    struct wal_group_data data;
    struct record r = state_record(&s, &data);
    r.type = WAL_RECORD_SUSPECT;
    add(w, &r);
}

void wal_repaired(struct wal *w, uint32_t gid)
{
    const struct record r = {.type = WAL_RECORD_SUSPECT, .gid = gid};
    add(w, &r);
}

size_t wal_queued_bytes(const struct wal *w)
{
    return w->queue.n + (w->busy ? 0 : w->sealed.n - w->sealed_done);
}

/* --- freeing segments ------------------------------------------------------------------------- */

static size_t group_records_bytes(const struct wal *w)
{
    return w->written.n * record_bytes(sizeof(struct wal_group_data));
}

/* With these starts, does anybody need an entry of the segment? Hard states are in later ones. */
static bool segment_needed(const struct segment *s, const struct wal_states *states)
{
    for (guint i = 0; i < s->marks->len; i++) {
        const struct segment_mark *m = &g_array_index(s->marks, struct segment_mark, i);
        const struct wal_state *g = states_find(states, m->gid);
        if (g && m->index > g->start_index)
            return true;
    }
    return false;
}

/* After a submit: everything written is durable, and so is the first batch of the current segment.
 * One a submit: a busy disk takes 50 ms for the new name, and everybody waits. */
static void free_segment(struct wal *w)
{
    struct segment *s = g_queue_peek_head(&w->pool.closed);
    if (!s || segment_needed(s, &w->written))
        return;
    int retired = archive_retire(w->archive, w->full);
    w->retire_later = retired == 0;
    if (retired > 0)
        w->full = false;
    if (retired < 0)
        w->failed = retired;
}

void wal_trim(struct wal *w)
{
    if (w->failed < 0)
        return;
    int trimmed = archive_trim(w->archive, false);
    if (trimmed < 0)
        w->failed = trimmed;
    else if (trimmed == 0 && w->retire_later && !w->busy)
        free_segment(w);
}

struct archive *wal_archive(const struct wal *w)
{
    return w->archive;
}

/* Of the group's entries that are in a segment, the records in `rest` leave those up to here. */
static uint64_t left_by(struct bytes rest, uint32_t gid)
{
    uint64_t left = UINT64_MAX;
    while (rest.n > 0) {
        struct record r;
        record_next_own(&rest, &r);
        if (r.gid == gid)
            left = MIN(left, record_leaves(&r));
    }
    return left;
}

/* Once all that waits is written, does anybody need an entry of the segment? */
static bool will_be_needed(const struct wal *w, const struct segment *s)
{
    struct bytes sealed = bytes_of(w->sealed.p + w->sealed_done, w->sealed.n - w->sealed_done);
    for (guint i = 0; i < s->marks->len; i++) {
        const struct segment_mark *m = &g_array_index(s->marks, struct segment_mark, i);
        const struct wal_state *g = states_find(&w->queued, m->gid);
        if (g && m->index > g->start_index && left_by(sealed, m->gid) > g->start_index &&
            left_by(enc_view(&w->queue), m->gid) > g->start_index)
            return true;
    }
    return false;
}

/* What would free segments of a full log waits behind what does not fit. The spare segment takes
 * all that waits, as one batch, if that frees the oldest one. */
static bool spare_helps(const struct wal *w)
{
    const struct segment *oldest = g_queue_peek_head((GQueue *)(uintptr_t)&w->pool.closed);
    uint64_t waiting = group_records_bytes(w) + w->sealed.n - w->sealed_done + w->queue.n;
    return w->pool.spare && w->pool.ready.length == 0 && oldest &&
           batch_length(waiting) <= w->pool.segment_bytes && !will_be_needed(w, oldest);
}

/* An allocation that fails takes all that was left until it is undone, and whoever writes meanwhile
 * finds a full disk, too: a state store that is being flushed. */
static bool is_hopeless(const struct wal *w)
{
    struct disk *d = w->pool.disk;
    uint64_t bytes;
    return w->full && d->ops->free_bytes && d->ops->free_bytes(d, w->pool.dir, &bytes) == 0 &&
           bytes + archive_bytes(w->archive) < w->pool.segment_bytes;
}

int wal_reserve(struct wal *w)
{
    if (w->failed < 0)
        return w->failed;
    if (w->pool.ready.length > 0)
        return 0;
    int err = is_hopeless(w) ? -ERR_NO_SPACE : make_ready(w, 0);
    w->full = err == -ERR_NO_SPACE;
    if (w->full && spare_helps(w))
        return 0;
    if (err < 0 && !w->full)
        w->failed = err;
    return err;
}

uint64_t wal_space(const struct wal *w)
{
    const struct segment *c = w->pool.current;
    uint64_t n = c ? c->size - c->used : 0;
    for (GList *l = w->pool.ready.head; l; l = l->next)
        n += ((const struct segment *)l->data)->size;
    return n;
}

/* --- one batch -------------------------------------------------------------------------------- */

/* How much of `rest` goes into one batch: a segment's worth at most, but at least one record with
 * those that are joined to it. */
static size_t batch_prefix(const struct wal *w, struct bytes rest)
{
    uint64_t heads = sizeof(struct wal_batch_head) + group_records_bytes(w);
    uint64_t most = w->pool.segment_bytes > heads ? w->pool.segment_bytes - heads : 0;
    if (rest.n <= most)
        return rest.n;
    size_t n = 0, end = 0; /* end: where the batch may */
    while (rest.n > 0) {
        struct record r;
        size_t before = rest.n;
        record_next_own(&rest, &r);
        if (!r.joined)
            end = n;
        n += before - rest.n;
        if (n > most && end > 0)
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
            segment_mark(w->pool.current, r.gid, r.index);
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

static int write_batch(struct wal *w, size_t n)
{
    struct segment *s = w->pool.current;
    uint8_t *records = w->sealed.p + w->sealed_done;
    struct batch b = {.seq = s->seq, .number = w->number, .offset = s->used};
    enc_reset(&w->groups);
    if (s->used == 0) {
        s->first_number = b.number;
        b.flags = WAL_BATCH_FIRST;
        b.records = add_group_records(w);
    }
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
    w->batch_bytes = n;
    /* The space is allocated; where the disk lacks it all the same nobody knows what was written.
     */
    return err == -ERR_NO_SPACE ? -ERR_IO : err;
}

/* --- one submit ------------------------------------------------------------------------------- */

static void submit_done(struct wal *w, int err)
{
    if (err == 0) {
        for (guint i = 0; i < w->n_sealed && w->options.placed; i++)
            w->options.placed(w->options.arg, &g_array_index(w->wished, struct wal_placement, i));
        if (w->n_sealed > 0)
            g_array_remove_range(w->wished, 0, w->n_sealed);
        w->sealed_done = 0;
        enc_reset(&w->sealed);
        if (w->sealed.cap > BUFFER_KEEP)
            enc_finish(&w->sealed);
    }
    w->busy = false;
    w->done(w->done_arg, err);
    if (err < 0 || w->busy)
        return;
    free_segment(w);
    if (w->failed == 0 && !w->full && w->pool.ready.length == 0 && wal_reserve(w) < 0)
        return; /* full, or failed: the next submit tells */
}

static int roll(struct wal *w, uint64_t bytes)
{
    int err = 0;
    if (w->pool.ready.length == 0)
        err = is_hopeless(w) ? -ERR_NO_SPACE : make_ready(w, bytes);
    if (err == 0)
        err = segment_pool_roll(&w->pool, bytes);
    /* Of what was queued since this submit began not a byte would be in it: the next one may. */
    if (err != -ERR_NO_SPACE || w->queue.n > 0 || !spare_helps(w))
        return err;
    err = segment_pool_use_spare(&w->pool);
    return err < 0 ? err : segment_pool_roll(&w->pool, bytes);
}

static void on_synced(void *arg, int err);

static void submit_next(struct wal *w)
{
    if (w->failed < 0 || w->sealed_done == w->sealed.n) {
        submit_done(w, w->failed);
        return;
    }
    struct segment *c = w->pool.current;
    size_t n =
        batch_prefix(w, bytes_of(w->sealed.p + w->sealed_done, w->sealed.n - w->sealed_done));
    int err = 0;
    if (!c || batch_length(n) > c->size - c->used)
        err = roll(w, batch_length(group_records_bytes(w) + n));
    if (err == -ERR_NO_SPACE) {
        w->full = true;
        submit_done(w, err);
        return;
    }
    if (err == 0)
        err = write_batch(w, n);
    if (err < 0) {
        w->failed = err;
        submit_done(w, err);
        return;
    }
    struct disk_file *f = w->pool.current->file;
    f->disk->ops->sync(f, on_synced, w);
}

static void on_synced(void *arg, int err)
{
    struct wal *w = arg;
    if (err < 0) {
        w->failed = err == -ERR_NO_SPACE ? -ERR_IO : err;
    } else {
        w->sealed_done += w->batch_bytes;
        cut_older(w);
    }
    submit_next(w);
}

void wal_submit(struct wal *w, wal_done_fn *done, void *arg)
{
    ASSERT(!w->busy);
    w->busy = true;
    w->done = done;
    w->done_arg = arg;
    w->n_sealed = w->wished->len;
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

/* --- what is kept ----------------------------------------------------------------------------- */

uint64_t wal_bytes(const struct wal *w)
{
    uint64_t n = w->pool.current ? w->pool.current->size : 0;
    for (GList *l = w->pool.closed.head; l; l = l->next)
        n += ((const struct segment *)l->data)->size;
    return n;
}

/* The mark that keeps the segment, counted with starts that are only queued: a flush that is on its
 * way to the disk needs no second one. */
static const struct segment_mark *pinning_mark(const struct wal *w, const struct segment *s,
                                               const uint32_t *gid)
{
    for (guint i = 0; i < s->marks->len; i++) {
        const struct segment_mark *m = &g_array_index(s->marks, struct segment_mark, i);
        const struct wal_state *g = states_find(&w->queued, m->gid);
        if (g && m->index > g->start_index && (!gid || *gid == m->gid))
            return m;
    }
    return NULL;
}

uint32_t wal_pinning_group(const struct wal *w, uint64_t *ret_bytes)
{
    const struct segment *oldest = g_queue_peek_head((GQueue *)(uintptr_t)&w->pool.closed);
    const struct segment_mark *m = oldest ? pinning_mark(w, oldest, NULL) : NULL;
    *ret_bytes = 0;
    if (!m)
        return 0;
    for (GList *l = w->pool.closed.head; l && pinning_mark(w, l->data, &m->gid); l = l->next)
        *ret_bytes += ((const struct segment *)l->data)->size;
    return m->gid;
}

/* --- side files ------------------------------------------------------------------------------- */

void wal_use_side_files(struct wal *w, bool use)
{
}

void wal_house(struct wal *w)
{
}

char *wal_side_path(const struct wal *w, uint64_t file)
{
    return g_strdup_printf("%s/%016" G_GINT64_MODIFIER "x.pages", w->pool.dir, file);
}

uint64_t wal_side_reserved(const struct wal *w)
{
    return 0;
}

void wal_side_leave(struct wal *w, uint64_t free_bytes)
{
}
