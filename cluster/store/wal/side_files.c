/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/side_files.h"

#include "cluster/base/rng.h"

/* The next file is made when the current one has filled such a part of its room. */
#define NEXT_FROM_PART 4

struct side_group {
    uint32_t gid;
    struct side_file *current; /* in `used`; or NULL */
    struct side_file *next;    /* owned, empty; or NULL */
    bool making;               /* a background job makes the next one */
    bool ending;               /* the current one takes no more */
    unsigned idle;             /* calls of side_files_house since its last large entry */
};

static struct side_group *group_at(const struct side_files *s, guint i)
{
    return g_ptr_array_index(s->groups, i);
}

static struct side_group *find_group(const struct side_files *s, uint32_t gid)
{
    for (guint i = 0; i < s->groups->len; i++)
        if (group_at(s, i)->gid == gid)
            return group_at(s, i);
    return NULL;
}

/* --- life ------------------------------------------------------------------------------------- */

void side_files_init(struct side_files *s, struct background_jobs *jobs, struct rng *rng,
                     uint64_t file_bytes)
{
    *s = (struct side_files){
        .jobs = jobs,
        .rng = rng,
        .file_bytes = file_bytes / WAL_PAGE * WAL_PAGE,
        .groups = g_ptr_array_new_with_free_func(g_free),
    };
    g_queue_init(&s->used);
}

static void close_file(struct side_files *s, struct side_file *f)
{
    background_jobs_add(s->jobs,
                        &(struct background_job){.kind = BACKGROUND_CLOSE, .file = TAKE(f->file)});
}

static void close_group(struct side_files *s, struct side_group *g)
{
    if (g->current)
        close_file(s, TAKE(g->current));
    if (!g->next)
        return;
    close_file(s, g->next);
    background_jobs_add(s->jobs,
                        &(struct background_job){.kind = BACKGROUND_REMOVE, .id = g->next->id});
    g_free(TAKE(g->next));
}

void side_files_finish(struct side_files *s)
{
    for (guint i = 0; i < s->groups->len; i++)
        close_group(s, group_at(s, i));
    g_ptr_array_free(s->groups, TRUE);
    g_queue_clear_full(&s->used, g_free);
}

void side_files_adopt(struct side_files *s, struct side_file *f)
{
    g_queue_push_tail(&s->used, f);
}

/* --- making and closing ----------------------------------------------------------------------- */

void side_files_want(struct side_files *s, uint32_t gid)
{
    struct side_group *g = find_group(s, gid);
    if (!g) {
        g = g_new0(struct side_group, 1);
        g->gid = gid;
        g_ptr_array_add(s->groups, g);
    }
    g->idle = 0;
}

static void on_made(void *ctx, struct background_job *job, int err)
{
    struct side_files *s = ctx;
    struct side_group *g = find_group(s, job->gid);
    g->making = false;
    s->resting |= err < 0;
    if (err == 0) {
        g->next = g_new(struct side_file, 1);
        *g->next = (struct side_file){.id = job->id, .gid = job->gid, .file = TAKE(job->file)};
    }
    side_files_tend(s);
}

static void make_next(struct side_files *s, struct side_group *g)
{
    if (g->next || g->making || s->resting ||
        (g->current && g->current->bytes < s->file_bytes / NEXT_FROM_PART))
        return;
    const struct background_job job = {
        .kind = BACKGROUND_MAKE,
        .id = rng_next(s->rng) | WAL_SIDE_ID_BIT,
        .gid = g->gid,
        .bytes = s->file_bytes,
        .leave = s->leave,
        .done = on_made,
        .ctx = s,
    };
    g->making = true;
    background_jobs_add(s->jobs, &job);
}

void side_files_tend(struct side_files *s)
{
    for (guint i = s->groups->len; i-- > 0;) {
        struct side_group *g = group_at(s, i);
        if (s->use && g->idle < SIDE_IDLE_CALLS) {
            make_next(s, g);
        } else if (!s->writing) {
            close_group(s, g);
            if (!g->making)
                g_ptr_array_remove_index(s->groups, i);
        }
    }
}

void side_files_house(struct side_files *s)
{
    s->resting = false;
    for (guint i = 0; i < s->groups->len; i++)
        group_at(s, i)->idle++;
}

void side_files_end(struct side_files *s, uint32_t gid)
{
    struct side_group *g = find_group(s, gid);
    if (g)
        g->ending = true;
}

struct side_file *side_files_take(struct side_files *s, uint32_t gid, uint64_t bytes)
{
    struct side_group *g = s->use ? find_group(s, gid) : NULL;
    if (!g)
        return NULL;
    if (TAKE(g->ending) && g->current)
        close_file(s, TAKE(g->current));
    if (g->next && (!g->current || g->current->bytes + bytes > s->file_bytes)) {
        if (g->current)
            close_file(s, g->current);
        g->current = TAKE(g->next);
        g_queue_push_tail(&s->used, g->current);
    }
    return g->current;
}

/* --- freeing ---------------------------------------------------------------------------------- */

void side_files_follow(struct side_files *s, const struct record *r, uint64_t seq)
{
    const uint64_t left = record_leaves(r);
    if (!r->split && left == UINT64_MAX)
        return;
    for (GList *l = s->used.head; l; l = l->next) {
        struct side_file *f = l->data;
        if (f->gid == r->gid)
            f->kept = left < f->first ? 0 : MIN(f->kept, left);
        if (f->id != r->place.file)
            continue;
        f->first = f->first > 0 ? MIN(f->first, r->index) : r->index;
        f->last = MAX(f->last, r->index);
        f->kept = MAX(f->kept, r->index);
        f->seq = seq;
        f->freed_in = 0;
    }
}

bool side_file_needed(const struct side_file *f, const struct wal_states *states)
{
    const struct wal_state *g = states_find(states, f->gid);
    return f->kept > (g ? g->start_index : 0);
}

void side_files_durable(struct side_files *s, uint64_t number, const struct wal_states *states)
{
    s->durable = number;
    for (GList *l = s->used.head; l; l = l->next) {
        struct side_file *f = l->data;
        if (f->freed_in == 0 && !side_file_needed(f, states))
            f->freed_in = number;
    }
}

struct side_file *side_files_pop_free(struct side_files *s)
{
    for (GList *l = s->used.head; l; l = l->next) {
        struct side_file *f = l->data;
        if (!f->file && f->freed_in > 0 && f->freed_in < s->durable) {
            g_queue_delete_link(&s->used, l);
            return f;
        }
    }
    return NULL;
}

bool side_files_await_batch(const struct side_files *s, const struct wal_states *states)
{
    for (const GList *l = s->used.head; l; l = l->next) {
        const struct side_file *f = l->data;
        if (!f->file && !side_file_needed(f, states))
            return true;
    }
    return false;
}

/* --- sizes ------------------------------------------------------------------------------------ */

uint64_t side_files_bytes(const struct side_files *s)
{
    uint64_t sum = 0;
    for (const GList *l = s->used.head; l; l = l->next)
        sum += ((const struct side_file *)l->data)->bytes;
    return sum;
}

uint64_t side_files_reserved(const struct side_files *s)
{
    uint64_t sum = 0;
    for (guint i = 0; i < s->groups->len; i++) {
        const struct side_group *g = group_at(s, i);
        sum += g->current ? s->file_bytes - g->current->bytes : 0;
        sum += g->next ? s->file_bytes : 0;
    }
    return sum;
}

const struct side_file *side_files_oldest_needed(const struct side_files *s,
                                                 const struct wal_states *states)
{
    for (const GList *l = s->used.head; l; l = l->next) {
        const struct side_file *f = l->data;
        if (!f->file && side_file_needed(f, states))
            return f;
    }
    return NULL;
}

uint64_t side_files_pinned(const struct side_files *s, const struct wal_states *states,
                           uint32_t gid)
{
    uint64_t sum = 0;
    for (const GList *l = s->used.head; l; l = l->next) {
        const struct side_file *f = l->data;
        if (f->gid == gid && !f->file && side_file_needed(f, states))
            sum += f->bytes;
    }
    return sum;
}
