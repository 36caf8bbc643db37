/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/archive.h"

#include "cluster/base/search.h"
#include "cluster/store/wal/archive_toc.h"
#include "cluster/store/wal/side_archive.h"

/* In a healthy cluster a node hears within a heartbeat that all members have a segment. So it leaves
 * so many closed segments as they are before it takes the trouble to archive one. */
#define CLOSED_PATIENCE 2
/* A larger table of contents is ignored. An archive of 10 TB needs only a seventh of this size. */
#define TOC_BYTES_MAX GIB(1)

struct archive {
    struct segment_pool *pool;
    struct log_index index;
    GQueue segments; /* struct segment *, oldest first */
    uint64_t bytes;  /* of these */
    struct side_archive sides;
    uint64_t limit;
    archive_needed_fn *needed; /* NULL: not configured */
    void *ctx;
    GArray *reading;       /* uint64_t seq, once for each read under way */
    uint64_t trusted_from; /* seq: archived segments from here on were archived by this process */

    char *toc_path;
    uint64_t toc_end;   /* where the next item goes; 0: the file is to be written again */
    uint64_t toc_items; /* in the file, those of segments that are gone included */
};

/* --- the TOC ---------------------------------------------------------------------------------- */

static void toc_remove(struct archive *a)
{
    (void)a->pool->disk->ops->remove(a->pool->disk, a->toc_path);
    a->toc_end = a->toc_items = 0;
}

static void close_when_synced(void *file, int err)
{
    struct disk_file *f = file;
    f->disk->ops->close(f);
}

static int toc_append(struct archive *a, struct bytes items)
{
    struct disk *d = a->pool->disk;
    struct disk_file *f;
    int err = d->ops->open(d, a->toc_path, DISK_CREATE, &f);
    if (err < 0)
        return err;
    const struct iovec iov = {(void *)(uintptr_t)items.p, items.n};
    err = d->ops->write(f, &iov, 1, a->toc_end);
    if (err < 0)
        d->ops->close(f);
    else
        d->ops->sync(f, close_when_synced, f);
    return err;
}

/* The oldest segment in use. NULL: the log is empty. */
static const struct segment *first_in_use(const struct archive *a)
{
    return a->pool->closed.head ? a->pool->closed.head->data : a->pool->current;
}

/* Describes the newest archived segment; or all of them, in a new file, if most of the old one is
 * out of date or it could not be written. A failure only costs the archive at the next start. */
static void toc_update(struct archive *a)
{
    struct enc items = {0};
    const bool all = a->toc_end == 0 || a->toc_items > 2 * (uint64_t)a->segments.length;
    if (all)
        toc_remove(a);
    for (const GList *l = all ? a->segments.head : a->segments.tail; l; l = l->next) {
        const struct segment *s = l->data, *next = l->next ? l->next->data : first_in_use(a);
        const struct toc_item item = {
            .seq = s->seq,
            .size = s->size,
            .first_number = s->first_number,
            .next_seq = next->seq,
            .next_number = next->first_number,
        };
        toc_put(&items, &item, s->sides, &a->index);
        a->toc_items++;
    }
    a->toc_end = toc_append(a, enc_view(&items)) < 0 ? 0 : a->toc_end + items.n;
    enc_finish(&items);
}

/* Empty if it cannot be read. */
static void toc_read(const struct archive *a, struct enc *ret)
{
    struct disk *d = a->pool->disk;
    struct disk_file *f;
    uint64_t size;
    if (d->ops->open(d, a->toc_path, DISK_READ, &f) < 0)
        return;
    if (d->ops->size(f, &size) == 0 && size > 0 && size <= TOC_BYTES_MAX &&
        d->ops->read(f, enc_room(ret, (size_t)size), (size_t)size, 0) != (int64_t)size)
        enc_reset(ret);
    d->ops->close(f);
}

/* --- opening and closing ---------------------------------------------------------------------- */

struct listing {
    GArray *seqs; /* uint64_t */
    bool toc;
};

static void note_name(void *arg, const char *name)
{
    struct listing *l = arg;
    uint64_t seq = segment_parse_archived_name(name);
    if (seq > 0)
        g_array_append_val(l->seqs, seq);
    l->toc |= strcmp(name, TOC_NAME) == 0;
}

/* Takes the files as segments that hold nothing, so that they go soon unless the TOC describes
 * them. Those that are not older than the log in use are of a log that was lost, and their names
 * will be needed. True: there is a TOC. */
static bool find_files(struct archive *a)
{
    struct disk *d = a->pool->disk;
    const struct segment *live = first_in_use(a);
    GArray *seqs = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    struct listing found = {.seqs = seqs};
    (void)d->ops->list(d, a->pool->dir, note_name, &found); /* the next start finds the rest */
    g_array_sort(seqs, compare_u64);
    for (guint i = 0; i < seqs->len; i++) {
        struct segment *s = segment_create(g_array_index(seqs, uint64_t, i));
        s->archived = true;
        s->size = a->pool->segment_bytes;
        if (live && s->seq < live->seq)
            g_queue_push_tail(&a->segments, s);
        else
            segment_pool_discard(a->pool, s);
    }
    a->trusted_from = live ? live->seq : 0;
    g_array_free(seqs, TRUE);
    return found.toc;
}

/* By seq. Where a crash had a segment archived twice, the later item counts. */
static GArray *parse_toc(struct archive *a, struct bytes file)
{
    GArray *items = g_array_new(FALSE, FALSE, sizeof(struct toc_item));
    struct bytes rest = file;
    struct toc_item item;
    while (toc_next(&rest, &item)) {
        const struct toc_item *all = (const void *)items->data;
        g_array_set_size(items, LOWER_BOUND(i, items->len, all[i].seq < item.seq));
        g_array_append_val(items, item);
        a->toc_items++;
    }
    a->toc_end = file.n - rest.n;
    return items;
}

/* Follows the TOC back from the log in use while files and items agree, and indexes that row. */
static void load_toc(struct archive *a)
{
    struct enc file = {0};
    toc_read(a, &file);
    GArray *parsed = parse_toc(a, enc_view(&file));
    const struct toc_item *items = (const void *)parsed->data;
    const struct segment *next = first_in_use(a);
    const guint end = LOWER_BOUND(i, parsed->len, items[i].seq < next->seq);
    guint first = end;
    for (GList *l = a->segments.tail; l && first > 0; l = l->prev, first--) {
        const struct toc_item *item = &items[first - 1];
        struct segment *s = l->data;
        if (item->seq != s->seq || item->next_seq != next->seq ||
            item->next_number != next->first_number)
            break;
        s->size = item->size;
        s->first_number = item->first_number;
        toc_add_sides(item, s);
        next = s;
    }
    for (guint i = first; i < end; i++)
        toc_add_spans(&items[i], &a->index);
    if (first == end)
        toc_remove(a);
    g_array_free(parsed, TRUE);
    enc_finish(&file);
}

static void add_live(struct archive *a, const struct log_index *live)
{
    for (size_t i = 0; i < live->n_groups; i++) {
        const struct log_group *g = &live->groups[i];
        for (guint k = 0; k < g->spans->len; k++)
            log_index_add_span(&a->index, g->gid, &g_array_index(g->spans, struct log_span, k));
    }
}

struct archive *archive_open(struct segment_pool *pool, struct background_jobs *jobs,
                             const struct log_index *live, bool damaged)
{
    struct archive *a = g_new0(struct archive, 1);
    a->pool = pool;
    a->reading = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    a->toc_path = g_strdup_printf("%s/" TOC_NAME, pool->dir);
    g_queue_init(&a->segments);
    side_archive_init(&a->sides, jobs);
    log_index_init(&a->index, live->span_bytes);
    const bool has_toc = find_files(a);
    /* The records that a damaged log has lost may have replaced entries that are still there. */
    if (a->segments.length > 0 && !damaged)
        load_toc(a);
    else if (has_toc)
        toc_remove(a);
    if (!damaged)
        add_live(a, live);
    for (const GList *l = a->segments.head; l; l = l->next)
        a->bytes += ((const struct segment *)l->data)->size;
    return a;
}

void archive_close(struct archive *a)
{
    if (!a)
        return;
    while (a->segments.length > 0)
        segment_destroy(g_queue_pop_head(&a->segments));
    side_archive_finish(&a->sides);
    log_index_finish(&a->index);
    g_array_free(a->reading, TRUE);
    g_free(a->toc_path);
    g_free(a);
}

/* --- what is there ---------------------------------------------------------------------------- */

void archive_configure(struct archive *a, uint64_t limit_bytes, archive_needed_fn *needed,
                       void *ctx)
{
    a->limit = limit_bytes;
    a->needed = needed;
    a->ctx = ctx;
}

uint64_t archive_limit(const struct archive *a)
{
    return a->limit;
}

uint64_t archive_bytes(const struct archive *a)
{
    return a->bytes + a->sides.bytes;
}

uint64_t archive_free_bytes(const struct archive *a)
{
    return a->bytes + a->sides.sole_bytes;
}

const struct log_index *archive_index(const struct archive *a)
{
    return &a->index;
}

void archive_each_segment(const struct archive *a, void (*each)(void *arg, const struct segment *s),
                          void *arg)
{
    for (const GList *l = a->segments.head; l; l = l->next)
        each(arg, l->data);
    for (const GList *l = a->pool->closed.head; l; l = l->next)
        each(arg, l->data);
    if (a->pool->current)
        each(arg, a->pool->current);
}

static uint64_t side_bytes_after(const GQueue *segments, uint64_t seq)
{
    uint64_t sum = 0;
    for (const GList *l = segments->tail; l && ((const struct segment *)l->data)->seq > seq;
         l = l->prev)
        sum += ((const struct segment *)l->data)->side_bytes;
    return sum;
}

uint64_t archive_bytes_since(const struct archive *a, uint64_t seq)
{
    const struct segment *current = a->pool->current;
    if (!current || current->seq <= seq)
        return 0;
    return (current->seq - seq) * a->pool->segment_bytes + current->side_bytes +
           side_bytes_after(&a->pool->closed, seq) + side_bytes_after(&a->segments, seq);
}

void archive_note_entry(struct archive *a, const struct wal_state *before, const struct record *r)
{
    log_index_add_entry(&a->index, before, r, a->pool->current->seq, a->pool->current->used);
}

/* --- reading ---------------------------------------------------------------------------------- */

/* Returns the side files of a segment, which the index must know. */
static const GArray *sides_of(const struct archive *a, uint64_t seq)
{
    const GQueue *in = seq < first_in_use(a)->seq ? &a->segments : &a->pool->closed;
    for (const GList *l = in->head; l; l = l->next)
        if (((const struct segment *)l->data)->seq == seq)
            return ((const struct segment *)l->data)->sides;
    return a->pool->current->sides;
}

/* Now, since they may be removed during the read. It fails only if it needs one that is absent. */
static int open_sides(const struct archive *a, struct span_read *r)
{
    const GArray *sides = sides_of(a, r->span.seq);
    for (guint i = 0; i < sides->len; i++) {
        const struct segment_side *s = &g_array_index(sides, struct segment_side, i);
        struct span_side side = {.id = s->file};
        if (s->gid != r->gid || s->first > r->span.last || s->last < r->span.first)
            continue;
        int err = side_open(a->pool->disk, a->pool->dir, side.id, &side.file);
        if (err == 0)
            g_array_append_val(r->sides, side);
        else if (err != -ERR_NOT_FOUND)
            return err;
    }
    return 0;
}

int archive_read_begin(struct archive *a, uint32_t gid, const struct log_span *span,
                       struct span_read *ret)
{
    struct disk *d = a->pool->disk;
    struct disk_file *f;
    char *path = span->seq < first_in_use(a)->seq ? segment_archived_path(a->pool->dir, span->seq)
                                                  : segment_path(a->pool->dir, span->seq);
    int err = d->ops->open(d, path, DISK_READ, &f);
    g_free(path);
    if (err < 0)
        return err;
    g_array_append_val(a->reading, span->seq);
    struct span_read r;
    span_read_init(&r, f, gid, span);
    err = open_sides(a, &r);
    if (err < 0) {
        archive_read_end(a, &r);
        span_read_finish(&r);
        return err;
    }
    *ret = r;
    return 0;
}

/* Returns the segment's index in a->reading, or the array's length if the segment is not being
 * read. */
static guint find_read(const struct archive *a, uint64_t seq)
{
    guint i = 0;
    while (i < a->reading->len && g_array_index(a->reading, uint64_t, i) != seq)
        i++;
    return i;
}

void archive_read_end(struct archive *a, struct span_read *r)
{
    g_array_remove_index_fast(a->reading, find_read(a, r->span.seq));
    a->pool->disk->ops->close(TAKE(r->file));
    for (guint i = 0; i < r->sides->len; i++)
        a->pool->disk->ops->close(g_array_index(r->sides, struct span_side, i).file);
    g_array_set_size(r->sides, 0);
}

static bool is_being_read(const struct archive *a, const struct segment *s)
{
    return find_read(a, s->seq) < a->reading->len;
}

/* --- side files come and go ------------------------------------------------------------------- */

/* Above the group's start, a freed file has only entries that were truncated or logged again. */
static uint64_t last_flushed(uint32_t gid, uint64_t last, const struct wal_states *states)
{
    const struct wal_state *g = states_find(states, gid);
    return MIN(last, g ? g->start_index : 0);
}

void archive_side_is_gone(struct archive *a, uint32_t gid, uint64_t last,
                          const struct wal_states *states)
{
    log_index_raise_floor(&a->index, gid, last_flushed(gid, last, states));
}

void archive_adopt_side(struct archive *a, struct side_file *f, const struct wal_states *states)
{
    f->last = last_flushed(f->gid, f->last, states);
    side_archive_add(&a->sides, f);
}

static bool side_is_needed(const struct archive *a, const struct side_file *f)
{
    const uint64_t needed = MAX(a->needed(a->ctx, f->gid), log_index_floor(&a->index, f->gid) + 1);
    const struct log_span *from = log_index_from(&a->index, f->gid, needed);
    return f->last >= needed && from && from->seq <= f->seq;
}

/* Removes a side file, at once or in the background, and frees f. */
static void remove_side(struct archive *a, struct side_file *f, bool at_once)
{
    log_index_raise_floor(&a->index, f->gid, f->last);
    if (at_once)
        (void)side_remove(a->pool->disk, a->pool->dir, f->id); /* else the next start finds it */
    else
        background_jobs_add(a->sides.jobs,
                            &(struct background_job){.kind = BACKGROUND_REMOVE, .id = f->id});
    g_free(f);
}

/* The oldest file of the archive, if it is a side file. These go before their last segment. */
static const struct side_file *oldest_is_side(const struct archive *a)
{
    const struct side_file *f = side_archive_oldest(&a->sides);
    const struct segment *s = a->segments.head ? a->segments.head->data : NULL;
    return f && (!s || f->seq <= s->seq) ? f : NULL;
}

static void trim_sides(struct archive *a)
{
    const struct side_file *f;
    for (guint i = 0; (f = side_archive_head(&a->sides, i)) != NULL;) {
        if (side_is_needed(a, f))
            i++;
        else
            remove_side(a, side_archive_pop(&a->sides, f), false);
    }
    while (archive_bytes(a) > a->limit && (f = oldest_is_side(a)) != NULL)
        remove_side(a, side_archive_pop(&a->sides, f), false);
}

void archive_retire_side(struct archive *a, struct side_file *f, const struct wal_states *states,
                         bool full)
{
    f->last = last_flushed(f->gid, f->last, states);
    if (full || !a->needed || f->bytes > a->limit || !side_is_needed(a, f)) {
        remove_side(a, f, false);
        return;
    }
    side_archive_add(&a->sides, f);
    trim_sides(a);
}

void archive_house(struct archive *a)
{
    if (background_jobs_idle(a->sides.jobs))
        side_archive_look(&a->sides);
}

/* --- segments come and go --------------------------------------------------------------------- */

/* An append names the term of the entry before it, so that entry is needed, too. Where nothing comes
 * after it yet, later segments will tell its term as the start of the group's log. */
static bool is_needed(const struct archive *a, const struct segment *s)
{
    for (size_t i = 0; i < a->index.n_groups; i++) {
        const struct log_group *g = &a->index.groups[i];
        size_t n;
        const struct log_span *spans = log_group_in_segment(g, s->seq, &n);
        uint64_t needed = spans ? a->needed(a->ctx, g->gid) : UINT64_MAX;
        if (spans && spans[n - 1].last + 1 >= needed && log_index_from(&a->index, g->gid, needed))
            return true;
    }
    return false;
}

int archive_trim(struct archive *a, bool full)
{
    const struct side_file *side = full ? oldest_is_side(a) : NULL;
    if (side) {
        remove_side(a, side_archive_pop(&a->sides, side), true);
        return 1;
    }
    if (a->needed)
        trim_sides(a);
    struct segment *s = g_queue_peek_head(&a->segments);
    if (!s || !(full || (a->needed && (archive_bytes(a) > a->limit || !is_needed(a, s)))))
        return 0;
    g_queue_pop_head(&a->segments);
    a->bytes -= s->size;
    log_index_drop(&a->index, s->seq);
    if (a->segments.length == 0)
        toc_remove(a);
    /* A reader can go on in a file that was removed, but not in one that is written again. What a
     * start has found may hold anything. */
    if (is_being_read(a, s) || s->seq < a->trusted_from) {
        segment_pool_discard(a->pool, s);
        return 1;
    }
    int err = segment_pool_recycle(a->pool, s);
    return err < 0 ? err : 1;
}

static int add_segment(struct archive *a, bool full)
{
    struct segment *s = g_queue_pop_head(&a->pool->closed);
    g_queue_push_tail(&a->segments, s);
    a->bytes += s->size;
    toc_update(a);
    int err = segment_pool_archive(a->pool, s);
    if (err == 0)
        err = archive_trim(a, full);
    return err < 0 ? err : 1;
}

int archive_retire(struct archive *a, bool full)
{
    struct segment *s = g_queue_peek_head(&a->pool->closed);
    if (a->segments.length > 0) /* the row must have no hole */
        return add_segment(a, full);
    if (!full && a->limit >= s->size && is_needed(a, s))
        return a->pool->closed.length > CLOSED_PATIENCE ? add_segment(a, full) : 0;
    if (is_being_read(a, s))
        return 0;
    g_queue_pop_head(&a->pool->closed);
    log_index_drop(&a->index, s->seq);
    int err = segment_pool_recycle(a->pool, s);
    return err < 0 ? err : 1;
}
