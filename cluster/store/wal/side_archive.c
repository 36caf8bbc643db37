/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/store/wal/side_archive.h"

/* With a call each second, 4 GiB of files. */
#define LOOKS_AT_A_TIME 64

static void destroy_queue(gpointer q)
{
    g_queue_free_full(q, g_free);
}

void side_archive_init(struct side_archive *a, struct background_jobs *jobs)
{
    *a = (struct side_archive){.jobs = jobs,
                               .groups = g_ptr_array_new_with_free_func(destroy_queue)};
}

void side_archive_finish(struct side_archive *a)
{
    g_ptr_array_free(a->groups, TRUE);
}

const struct side_file *side_archive_head(const struct side_archive *a, guint i)
{
    return i < a->groups->len ? g_queue_peek_head(g_ptr_array_index(a->groups, i)) : NULL;
}

static GQueue *find_queue(const struct side_archive *a, uint32_t gid)
{
    for (guint i = 0; i < a->groups->len; i++)
        if (side_archive_head(a, i)->gid == gid)
            return g_ptr_array_index(a->groups, i);
    return NULL;
}

static void on_looked(void *ctx, struct background_job *job, int err)
{
    struct side_archive *a = ctx;
    const GQueue *q = find_queue(a, job->gid);
    for (const GList *l = q ? q->tail : NULL; l; l = l->prev) {
        struct side_file *f = l->data;
        if (f->id != job->id)
            continue;
        a->sole_bytes -= f->sole ? f->bytes : 0;
        f->sole = job->sole;
        a->sole_bytes += f->sole ? f->bytes : 0;
        return;
    }
}

static void add_job(struct side_archive *a, enum background_job_kind kind,
                    const struct side_file *f)
{
    const struct background_job job = {
        .kind = kind, .id = f->id, .gid = f->gid, .done = on_looked, .ctx = a};
    background_jobs_add(a->jobs, &job);
}

void side_archive_add(struct side_archive *a, struct side_file *f)
{
    GQueue *q = find_queue(a, f->gid);
    if (!q) {
        q = g_queue_new();
        g_ptr_array_add(a->groups, q);
    }
    g_queue_push_tail(q, f);
    if (!f->archived) {
        f->sole = false;
        add_job(a, BACKGROUND_ARCHIVE, f);
    }
    f->archived = true;
    a->bytes += f->bytes;
    a->sole_bytes += f->sole ? f->bytes : 0;
}

const struct side_file *side_archive_oldest(const struct side_archive *a)
{
    const struct side_file *oldest = NULL, *f;
    for (guint i = 0; (f = side_archive_head(a, i)) != NULL; i++)
        if (!oldest || f->seq < oldest->seq ||
            (f->seq == oldest->seq && f->freed_in < oldest->freed_in))
            oldest = f;
    return oldest;
}

struct side_file *side_archive_pop(struct side_archive *a, const struct side_file *head)
{
    GQueue *q = find_queue(a, head->gid);
    struct side_file *f = g_queue_pop_head(q);
    ASSERT(f == head);
    if (q->length == 0)
        g_ptr_array_remove(a->groups, q);
    a->bytes -= f->bytes;
    a->sole_bytes -= f->sole ? f->bytes : 0;
    return f;
}

void side_archive_look(struct side_archive *a)
{
    guint n = 0;
    for (guint i = 0; i < a->groups->len; i++) {
        const GQueue *q = g_ptr_array_index(a->groups, i);
        for (const GList *l = q->head; l; l = l->next, n++)
            if (n >= a->look_from && n - a->look_from < LOOKS_AT_A_TIME)
                add_job(a, BACKGROUND_LOOK, l->data);
    }
    a->look_from = a->look_from + LOOKS_AT_A_TIME < n ? a->look_from + LOOKS_AT_A_TIME : 0;
}
