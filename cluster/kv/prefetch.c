/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/prefetch.h"

#include <stdatomic.h>

struct fetch {
    /* These fields, except `canceled`, do not change while the fetch runs. */
    struct store_job job;
    struct prefetcher *by;
    struct store *store;
    struct fetch_range range; /* of a key: `lo`, and no rows */
    bool bulk;                /* it reads only what is cached */
    bool follows;             /* it runs in the job of an earlier fetch from the same source */
    struct fetch *next;       /* in the same job */

    _Atomic bool canceled;

    /* These fields belong to the reader thread while the fetch runs. */
    struct arena memory;
    bool has_result;
    int err; /* with a result: 0, -ERR_NOT_FOUND, or that the value is damaged */
    struct bytes value;

    /* Only the owner's thread uses these fields. */
    enum { FETCH_COLLECTED, FETCH_RUNNING, FETCH_FINISHED } state;
    bool stale;                /* the key was written since it was collected */
    struct prefetch *owner;    /* NULL: it was let go while it ran, and is freed when it ends */
    struct fetch_source *from; /* NULL: the store was closed */
    GList link;                /* in from->fetches */
    uint8_t bounds[];          /* lo and hi */
};

/* --- the reader thread ------------------------------------------------------------------------ */

static void read_key(struct fetch *f)
{
    const struct fetch_range *r = &f->range;
    struct bytes value = BYTES_NONE;

    f->err = store_read(f->store, r->view, r->lo, r->has_part ? &r->part : NULL, f->bulk,
                        &f->memory, &value);
    if (f->err < 0 && f->err != -ERR_NOT_FOUND && !store_is_value_damage(f->err))
        return;
    if (atomic_fetch_add(&f->by->bytes_kept, value.n) + value.n > PREFETCH_BYTES_MAX) {
        f->by->bytes_kept -= value.n;
        arena_finish(&f->memory);
        return;
    }
    f->value = value;
    f->has_result = true;
}

/* Closes the iterator. `canceled` may be NULL. */
static int walk(struct store *s, struct store_iter *it, const struct fetch_range *range,
                const _Atomic bool *canceled)
{
    struct bytes key, value;
    size_t bytes = 0;

    for (size_t rows = 0; rows < range->rows && !(canceled && *canceled); rows++) {
        if (!s->ops->iter_next(it, &key, &value) || bytes >= range->bytes)
            break;
        bytes += value.n;
    }
    return s->ops->iter_close(it);
}

static void read_range(struct fetch *f)
{
    const struct fetch_range *r = &f->range;
    struct store_iter *it = r->names ? store_names_open(f->store, r->lo, r->hi)
                                     : f->store->ops->iter_open(f->store, r->view, r->lo, r->hi);

    f->err = walk(f->store, it, r, &f->canceled);
}

static void fetch_work(struct store_job *j)
{
    for (struct fetch *f = container_of(j, struct fetch, job); f; f = f->next)
        if (!f->canceled)
            (f->range.rows == 0 ? read_key : read_range)(f);
}

/* --- the life of a fetch ---------------------------------------------------------------------- */

static void fetch_destroy(struct fetch *f)
{
    if (f->from)
        g_queue_unlink(&f->from->fetches, &f->link);
    f->by->bytes_kept -= f->value.n;
    arena_finish(&f->memory);
    g_free(f);
}

/* No thread has it any more. Returns its owner if that waits for nothing else, or NULL. */
static struct prefetch *fetch_end(struct fetch *f)
{
    struct prefetch *p = f->owner;

    if (f->state == FETCH_RUNNING && !f->follows)
        f->by->n_running--;
    f->state = FETCH_FINISHED;
    if (!p)
        fetch_destroy(f);
    return p && --p->n_pending == 0 ? p : NULL;
}

static void fetch_done(struct store_job *j)
{
    struct prefetch *p = NULL;

    for (struct fetch *f = container_of(j, struct fetch, job), *next; f; f = next) {
        next = f->next;
        p = fetch_end(f);
    }
    if (p)
        p->ready(p);
}

static struct bytes copy_to(uint8_t *to, struct bytes b)
{
    if (b.n > 0)
        memcpy(to, b.p, b.n);
    return bytes_of(to, b.n);
}

static struct fetch *collect(struct prefetch *p, struct fetch_source *from,
                             const struct fetch_range *range)
{
    struct fetch *f = g_malloc0(sizeof(*f) + range->lo.n + range->hi.n);

    f->job = (struct store_job){.work = fetch_work, .done = fetch_done};
    f->by = p->by;
    f->store = from->store;
    f->range = *range;
    f->range.lo = copy_to(f->bounds, range->lo);
    f->range.hi = copy_to(f->bounds + range->lo.n, range->hi);
    f->owner = p;
    f->from = from;
    f->link.data = f;
    g_queue_push_tail_link(&from->fetches, &f->link);
    if (!p->fetches)
        p->fetches = g_ptr_array_new();
    g_ptr_array_add(p->fetches, f);
    p->n_pending++;
    return f;
}

/* --- a prefetch ------------------------------------------------------------------------------- */

/* A search is good enough: one transaction reads some hundred keys at most. */
static struct fetch *find(const struct prefetch *p, const struct fetch_source *from,
                          const struct fetch_range *range)
{
    for (guint i = 0; p->fetches && i < p->fetches->len; i++) {
        struct fetch *f = g_ptr_array_index(p->fetches, i);
        const struct fetch_range *r = &f->range;

        if (f->from == from && r->view == range->view && r->rows == range->rows &&
            r->has_part == range->has_part && r->part.off == range->part.off &&
            r->part.len == range->part.len && r->names == range->names &&
            bytes_eq(r->lo, range->lo) && bytes_eq(r->hi, range->hi))
            return f;
    }
    return NULL;
}

int prefetch_get(struct prefetch *p, struct fetch_source *from, struct store_view *view,
                 struct bytes key, const struct store_part *part, bool no_wait, struct arena *a,
                 struct bytes *ret)
{
    const struct fetch_range range = {
        .view = view, .lo = key, .has_part = part, .part = part ? *part : (struct store_part){0}};
    struct fetch *f = find(p, from, &range);
    struct store *s = from->store;

    if (f && f->state != FETCH_FINISHED) {
        ASSERT(no_wait);
        return STORE_MISS;
    }
    if (f && f->has_result && !f->stale) {
        if (f->err == 0)
            *ret = f->bulk ? f->value : arena_copy(a, f->value);
        return f->err;
    }
    if (f && f->bulk) { /* it has not filled the caches, so it permits no read that waits */
        g_ptr_array_remove(p->fetches, f);
        fetch_destroy(TAKE(f));
    } else if (p->bulk && no_wait && !f && !view && s->ops->try_get && store_is_editable(key)) {
        collect(p, from, &range)->bulk = true;
        return STORE_MISS;
    }
    int err = store_read(s, view, key, part, no_wait && !f && s->ops->try_get, a, ret);
    if (err == STORE_MISS)
        collect(p, from, &range);
    return err;
}

int prefetch_range(struct prefetch *p, struct fetch_source *from, const struct fetch_range *range)
{
    struct store *s = from->store;

    ASSERT(range->rows > 0);
    if (!s->ops->try_open || bytes_cmp(range->lo, range->hi) >= 0)
        return 0;
    const struct fetch *f = find(p, from, range);
    if (f)
        return f->state == FETCH_FINISHED ? f->err : STORE_MISS;
    struct store_iter *it = s->ops->try_open(s, range->view, range->lo, range->hi, range->names);
    int err = walk(s, it, range, NULL);
    if (err == STORE_MISS)
        collect(p, from, range);
    return err;
}

static void join_bulk_fetches(struct prefetch *p)
{
    struct fetch *last = NULL;

    for (guint i = 0; i < p->fetches->len; i++) {
        struct fetch *f = g_ptr_array_index(p->fetches, i);

        if (f->state != FETCH_COLLECTED || !f->bulk)
            continue;
        if (last && last->from == f->from) {
            last->next = f;
            f->follows = true;
        }
        last = f;
    }
}

void prefetch_start(struct prefetch *p, bool urgent)
{
    ASSERT(p->n_pending > 0);
    join_bulk_fetches(p);
    for (guint i = 0; i < p->fetches->len; i++) {
        struct fetch *f = g_ptr_array_index(p->fetches, i);

        if (f->state != FETCH_COLLECTED)
            continue;
        f->state = FETCH_RUNNING;
        if (f->follows)
            continue;
        p->by->n_started += !f->bulk;
        p->by->n_bulk_started += f->bulk;
        p->by->n_running++;
        p->by->stores->submit_read(p->by->stores, &f->job, urgent);
    }
}

void prefetch_drop_finished(struct prefetch *p)
{
    for (guint i = p->fetches ? p->fetches->len : 0; i-- > 0;) {
        const struct fetch *f = g_ptr_array_index(p->fetches, i);

        if (f->state == FETCH_FINISHED)
            fetch_destroy(g_ptr_array_remove_index(p->fetches, i));
    }
}

void prefetch_clear(struct prefetch *p)
{
    if (!p->fetches)
        return;
    for (guint i = 0; i < p->fetches->len; i++) {
        struct fetch *f = g_ptr_array_index(p->fetches, i);

        f->owner = NULL;
        f->canceled = true;
        if (f->state != FETCH_RUNNING)
            fetch_destroy(f);
    }
    g_ptr_array_free(TAKE(p->fetches), true);
    p->n_pending = 0;
}

/* --- a source --------------------------------------------------------------------------------- */

void fetch_source_invalidate(struct fetch_source *from,
                             bool (*written)(void *arg, struct bytes key), void *arg)
{
    for (GList *l = from->fetches.head; l; l = l->next) {
        struct fetch *f = l->data;

        if (written(arg, f->range.lo))
            f->stale = true;
    }
}

void fetch_source_close_view(struct fetch_source *from, const struct store_view *view)
{
    for (GList *l = from->fetches.head; l; l = l->next) {
        struct fetch *f = l->data;
        struct store_maker *stores = f->by->stores;

        if (f->range.view != view)
            continue;
        f->canceled = f->stale = true;
        if (f->state != FETCH_RUNNING)
            continue;
        stores->forget_read(stores, &f->job);
        stores->submit_read(stores, &f->job, true); /* does nothing now, but ends from a poll */
    }
}

void fetch_source_close(struct fetch_source *from)
{
    GList *l;

    /* All first: no thread shall begin another one while the first is waited for. */
    for (l = from->fetches.head; l; l = l->next)
        ((struct fetch *)l->data)->canceled = true;
    while ((l = g_queue_pop_head_link(&from->fetches)) != NULL) {
        struct fetch *f = l->data;

        f->from = NULL;
        if (f->state == FETCH_RUNNING && !f->follows)
            f->by->stores->forget_read(f->by->stores, &f->job);
        if (f->state != FETCH_FINISHED)
            (void)fetch_end(f);
    }
}
