/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/collector.h"

#include "cluster/activity/search.h"
#include "cluster/activity/tally.h"
#include "cluster/base/buf.h"
#include "cluster/base/periodic.h"

#define QUEUED_MAX 256
#define LOAD_MS    (ACTIVITY_INTERVAL_MS * 3 / 2) /* then its mount is taken to be idle */
#define EXPIRY_MS  60000

struct load {
    struct activity_load is; /* points to what follows */
    uint64_t received_ms;
    double weight;
    struct activity_row rows[ACTIVITY_ROWS_MAX];
    uint8_t text[2 * ACTIVITY_NAME_MAX + ACTIVITY_ROWS_MAX * ACTIVITY_COMMAND_MAX];
};

struct task {
    struct buf *body; /* of a REMOVED_FIND; without `found`, of a REMOVED_ENTRY */
    collector_found_fn *found;
    void *ctx;
};

struct collector {
    struct periodic thread;
    struct ring *ring;    /* that thread's */
    pthread_mutex_t lock; /* guards the rest */
    GPtrArray *loads;
    GQueue tasks;
    uint64_t keep_s;
    bool keep_is_certain;
};

/* --- the thread ------------------------------------------------------------------------------- */

static void run_append(struct collector *c, const struct task *t)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_removed_entry e;

    ASSERT(dec_removed_entry(buf_bytes(t->body), &a, &e) == 0);
    ring_append(c->ring, &e);
}

static void run_search(struct collector *c, const struct task *t, uint64_t keep_s)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct msg_removed_find q;

    ASSERT(dec_removed_find(buf_bytes(t->body), &a, &q) == 0);
    struct removed_search *s = removed_search_create(&q, clock_wall_ns(), keep_s);
    removed_search_answer(s, ring_read(c->ring, removed_search_add, s), &answer);
    removed_search_destroy(s);
    t->found(t->ctx, enc_view(&answer));
}

static unsigned run_tasks(void *ctx)
{
    struct collector *c = ctx;

    for (;;) {
        pthread_mutex_lock(&c->lock);
        struct task *t = g_queue_pop_head(&c->tasks);
        const uint64_t keep_s = c->keep_s;
        const bool erases = c->keep_is_certain;
        pthread_mutex_unlock(&c->lock);
        if (erases)
            ring_expire(c->ring, keep_s ? seconds_before(clock_wall_ns(), keep_s) : UINT64_MAX);
        if (!t)
            return EXPIRY_MS;
        if (t->found)
            run_search(c, t, keep_s);
        else if (keep_s)
            run_append(c, t);
        buf_unref(t->body);
        g_free(t);
    }
}

static int enqueue(struct collector *c, struct bytes body, collector_found_fn *found, void *ctx)
{
    pthread_mutex_lock(&c->lock);
    const bool fits = c->tasks.length < QUEUED_MAX;
    if (fits) {
        const struct task t = {buf_copy(body), found, ctx};
        g_queue_push_tail(&c->tasks, g_memdup2(&t, sizeof(t)));
    }
    pthread_mutex_unlock(&c->lock);
    periodic_wake(&c->thread);
    return fits ? 0 : -ERR_BUSY;
}

int collector_create(const char *dir, struct collector **ret)
{
    struct collector *c = g_new0(struct collector, 1);

    c->ring = ring_create(dir, RING_BYTES, RING_FREE_MIN);
    c->loads = g_ptr_array_new_with_free_func(g_free);
    pthread_mutex_init(&c->lock, NULL);
    const int err = periodic_start(&c->thread, run_tasks, c, EXPIRY_MS);
    if (err < 0)
        collector_destroy(c);
    else
        *ret = c;
    return err;
}

void collector_destroy(struct collector *c)
{
    if (!c)
        return;
    periodic_stop(&c->thread);
    (void)run_tasks(c);
    pthread_mutex_destroy(&c->lock);
    g_ptr_array_unref(c->loads);
    ring_destroy(c->ring);
    g_free(c);
}

void collector_set_keep(struct collector *c, uint64_t keep_s, bool certain)
{
    pthread_mutex_lock(&c->lock);
    const bool changes = c->keep_s != keep_s || c->keep_is_certain != certain;
    c->keep_s = keep_s;
    c->keep_is_certain = certain;
    pthread_mutex_unlock(&c->lock);
    if (changes)
        periodic_wake(&c->thread);
}

/* --- load ------------------------------------------------------------------------------------- */

static struct load *load_create(const struct msg_activity_report *m, struct bytes from, bool guest)
{
    struct load *l = g_new0(struct load, 1);

    l->is = (struct activity_load){.reporter = m->reporter,
                                   .name = m->name,
                                   .from = from,
                                   .guest = guest,
                                   .interval_ms = m->interval_ms,
                                   .n_rows = m->n_rows,
                                   .rows = l->rows};
    l->received_ms = clock_mono_ms();
    uint8_t *at = bytes_relocate(&l->is.from, bytes_relocate(&l->is.name, l->text));
    for (uint32_t i = 0; i < m->n_rows; i++) {
        l->rows[i] = m->rows[i];
        l->weight += activity_row_weight(&m->rows[i]);
        at = bytes_relocate(&l->rows[i].command, at);
    }
    return l;
}

/* Takes `fresh` over. A full table loses its lightest load. */
static void add_load(struct collector *c, struct load *fresh)
{
    struct load *lightest = fresh;

    pthread_mutex_lock(&c->lock);
    for (guint i = c->loads->len; i-- > 0;) {
        struct load *l = c->loads->pdata[i];
        if (l->is.reporter == fresh->is.reporter || l->received_ms + LOAD_MS < fresh->received_ms)
            g_ptr_array_remove_index_fast(c->loads, i);
        else if (l->weight < lightest->weight)
            lightest = l;
    }
    g_ptr_array_add(c->loads, fresh);
    if (c->loads->len > ACTIVITY_LOADS_MAX)
        g_ptr_array_remove_fast(c->loads, lightest);
    pthread_mutex_unlock(&c->lock);
}

void collector_top(struct collector *c, struct enc *ret)
{
    struct msg_activity_loads m = {.all = g_new(struct activity_load, ACTIVITY_LOADS_MAX)};

    pthread_mutex_lock(&c->lock);
    const uint64_t now_ms = clock_mono_ms();
    for (guint i = 0; i < c->loads->len; i++) {
        const struct load *l = c->loads->pdata[i];
        if (now_ms - l->received_ms > LOAD_MS)
            continue;
        m.all[m.n_all] = l->is;
        m.all[m.n_all++].age_ms = (uint32_t)(now_ms - l->received_ms);
    }
    enc_activity_loads(ret, &m);
    pthread_mutex_unlock(&c->lock);
    g_free(m.all);
}

/* --- records ---------------------------------------------------------------------------------- */

static int add_records(struct collector *c, const struct msg_activity_report *m, struct bytes from,
                       bool guest)
{
    struct enc body CLEANUP(enc_finish) = {0};
    const struct msg_removed_entry e = {
        .reporter = m->reporter,
        .name = m->name,
        .from = from,
        .guest = guest,
        .time = clock_wall_ns(),
        .n_removed = m->n_removed,
        .removed = g_memdup2(m->removed, m->n_removed * sizeof(*m->removed)),
    };

    for (uint32_t i = 0; i < e.n_removed; i++) {
        const uint64_t age = m->now - MIN(m->now, e.removed[i].time);
        e.removed[i].time = e.time - MIN(e.time, age);
    }
    enc_removed_entry(&body, &e);
    g_free(e.removed);
    return enqueue(c, enc_view(&body), NULL, NULL);
}

int collector_add(struct collector *c, const struct msg_activity_report *m, const char *from,
                  bool guest)
{
    const struct bytes address = bytes_of(from, strnlen(from, ACTIVITY_NAME_MAX));

    if (!activity_report_is_valid(m))
        return -ERR_INVALID;
    if (m->n_rows)
        add_load(c, load_create(m, address, guest));
    return m->n_removed ? add_records(c, m, address, guest) : 0;
}

int collector_find(struct collector *c, struct bytes question, collector_found_fn *found, void *ctx)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_removed_find q;

    if (dec_removed_find(question, &a, &q) < 0 || !removed_find_is_valid(&q))
        return -ERR_INVALID;
    return enqueue(c, question, found, ctx);
}
