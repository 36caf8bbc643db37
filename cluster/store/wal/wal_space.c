/* SPDX-License-Identifier: Apache-2.0 */
/* The space of the log: freeing segments and side files, and making room for the next ones. */
#include "cluster/store/wal/wal_private.h"

/* --- freeing segments ------------------------------------------------------------------------- */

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
void wal_free_segment(struct wal *w)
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

/* The side files that the last batch has freed go only after another one. On an idle node, this
 * record makes one. It changes nothing. */
static void ask_for_batch(struct wal *w)
{
    if (w->busy || wal_queued_bytes(w) > 0 || w->queued.n == 0 ||
        !side_files_await_batch(&w->sides, &w->written))
        return;
    const struct wal_state *any = &w->queued.all[0];
    wal_hard(w, any->gid, any->term, any->vote);
}

void wal_trim(struct wal *w)
{
    if (w->failed < 0)
        return;
    int trimmed = archive_trim(w->archive, false);
    if (trimmed < 0)
        w->failed = trimmed;
    else if (trimmed == 0 && w->retire_later && !w->busy)
        wal_free_segment(w);
    wal_tend_sides(w);
    if (w->failed == 0)
        ask_for_batch(w);
}

struct archive *wal_archive(const struct wal *w)
{
    return w->archive;
}

/* --- room for the next segment ---------------------------------------------------------------- */

int wal_make_ready(struct wal *w, uint64_t bytes)
{
    int err = segment_pool_make(&w->pool, bytes);
    while (err == -ERR_NO_SPACE && archive_bytes(w->archive) > 0) {
        err = archive_trim(w->archive, true);
        if (err >= 0)
            err = w->pool.ready.length > 0 ? 0 : segment_pool_make(&w->pool, bytes);
    }
    return err;
}

/* Returns the index up to which the records in `rest` leave the group's written entries in
 * place. */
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
    struct bytes sealed = wal_sealed_rest(w);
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
    uint64_t waiting =
        wal_group_records_bytes(w) + wal_sealed_rest(w).n + w->queue.n + w->pending.page_bytes;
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
           bytes + archive_free_bytes(w->archive) < w->pool.segment_bytes;
}

int wal_reserve(struct wal *w)
{
    if (w->failed < 0)
        return w->failed;
    if (w->pool.ready.length > 0)
        return 0;
    int err = is_hopeless(w) ? -ERR_NO_SPACE : wal_make_ready(w, 0);
    w->full = err == -ERR_NO_SPACE;
    wal_tend_sides(w); /* on a full disk they give their room back */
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

int wal_roll(struct wal *w, uint64_t bytes)
{
    int err = 0;
    if (w->pool.ready.length == 0)
        err = is_hopeless(w) ? -ERR_NO_SPACE : wal_make_ready(w, bytes);
    if (err == 0)
        err = segment_pool_roll(&w->pool, bytes);
    /* The spare segment would get none of the records that were queued since this submit began. So
     * if there are any, leave it to the next submit. */
    if (err != -ERR_NO_SPACE || w->queue.n > 0 || !spare_helps(w))
        return err;
    err = segment_pool_use_spare(&w->pool);
    return err < 0 ? err : segment_pool_roll(&w->pool, bytes);
}

/* --- what is kept ----------------------------------------------------------------------------- */

uint64_t wal_segment_bytes(const struct wal *w)
{
    const struct segment_pool *p = &w->pool;
    return (p->closed.length + p->ready.length + !!p->current + !!p->spare) * p->segment_bytes;
}

uint64_t wal_bytes(const struct wal *w)
{
    uint64_t n = w->pool.current ? w->pool.current->size : 0;
    for (GList *l = w->pool.closed.head; l; l = l->next)
        n += ((const struct segment *)l->data)->size;
    return n + side_files_bytes(&w->sides);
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
    const struct side_file *side = side_files_oldest_needed(&w->sides, &w->queued);
    const uint32_t gid = m ? m->gid : side ? side->gid : 0;
    *ret_bytes = side_files_pinned(&w->sides, &w->queued, gid);
    for (GList *l = w->pool.closed.head; l && pinning_mark(w, l->data, &gid); l = l->next)
        *ret_bytes += ((const struct segment *)l->data)->size;
    return gid;
}

/* --- side files ------------------------------------------------------------------------------- */

void wal_tend_sides(struct wal *w)
{
    if (w->failed < 0)
        return;
    w->sides.use = w->use_side && !w->full;
    side_files_tend(&w->sides);
    for (struct side_file *f; (f = side_files_pop_free(&w->sides)) != NULL;)
        archive_retire_side(w->archive, f, &w->written, w->full);
    background_jobs_run(&w->jobs);
    w->failed = w->jobs.failed;
}

void wal_use_side_files(struct wal *w, bool use)
{
    w->use_side = use && w->options.rng;
    wal_tend_sides(w);
}

void wal_end_side_file(struct wal *w, uint32_t gid)
{
    side_files_end(&w->sides, gid);
}

void wal_house(struct wal *w)
{
    side_files_house(&w->sides);
    archive_house(w->archive);
    wal_tend_sides(w);
}

char *wal_side_path(const struct wal *w, uint64_t file)
{
    return side_path(w->pool.dir, file, false);
}

uint64_t wal_side_reserved(const struct wal *w)
{
    return side_files_reserved(&w->sides);
}

void wal_side_leave(struct wal *w, uint64_t free_bytes)
{
    w->sides.leave = free_bytes;
}
