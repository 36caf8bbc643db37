/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Plans the map tasks of `each` by guided self-scheduling: a task gets a fixed fraction of the work
 * that is left. Nobody knows how long an item takes. The large tasks at the start save overhead if
 * items are short, and the single items at the end let all slots finish together if they are long.
 */
#include "mr/service/coord/plan.h"

#include "mr/service/line_index.h"

#define TASKS_PER_SLOT 4        /* among which the remaining work is divided */
#define SLOTS_MIN      4        /* Nodes that have just started have not reported theirs yet. */
#define SLOTS_MAX      256      /* More would make too many small tasks. */
#define TASK_BYTES     MIB(256) /* bounds the work that a lost attempt wastes */
#define FULL_TASKS_MAX 10000    /* Beyond so many, the limits of a task grow. */
/* The plan of an incremental job must not change with the slots, and a changed item makes its task
 * copy the output of the others, or with a reduce run them again. */
#define INCREMENTAL_SLOTS 8
#define INCREMENTAL_ITEMS 64

struct work {
    uint64_t items, bytes;
};

struct planner {
    struct plan plan;
    struct work left; /* including the open task */
    struct work task, most;
    uint32_t first;     /* split of the open task */
    uint64_t shares;    /* of the work that is left */
    uint64_t mean_size; /* A file of this size counts as two items; 0: sizes do not count. */
};

static uint64_t cost(const struct planner *p, struct work w)
{
    return w.items + (p->mean_size ? w.bytes / p->mean_size : 0);
}

static void end_task(struct planner *p)
{
    const struct plan_task t = {p->first, p->plan.splits->len - p->first, p->task.bytes};
    if (t.n)
        g_array_append_val(p->plan.tasks, t);
    p->first += t.n;
    p->left.items -= p->task.items;
    p->left.bytes -= p->task.bytes;
    p->task = (struct work){0};
}

static void add_items(struct planner *p, const struct glob_file *f, uint64_t start, uint64_t end,
                      uint32_t items)
{
    GArray *splits = p->plan.splits;
    const struct work with = {p->task.items + items, p->task.bytes + end - start};
    if (cost(p, with) > cost(p, p->left) / p->shares || with.items > p->most.items ||
        with.bytes > p->most.bytes || splits->len - p->first == PLAN_PACK_MAX)
        end_task(p);
    if (!start || splits->len == p->first) {
        const struct split_record s = {
            bytes_str(f->path), f->ino, f->data_version, f->size, start, .snapshot = f->snapshot};
        g_array_append_val(splits, s);
    }
    struct split_record *last = &g_array_index(splits, struct split_record, splits->len - 1);
    last->end = end;
    last->items += items;
    p->task.items += items;
    p->task.bytes += end - start;
}

/* A file whose lines are not known counts as one item. */
static void add_file(struct planner *p, const struct glob_file *f)
{
    uint64_t at = 0;
    if (!f->groups)
        add_items(p, f, 0, f->size, 1);
    for (const struct line_group *g = f->groups; g && at < f->size; at = g++->end)
        add_items(p, f, at, g->end, g->lines);
}

static uint64_t count_items(const struct spec *s, const struct glob_file *f)
{
    uint64_t n = 0, at = 0;
    if (!f->groups)
        return f->size || s->each == EACH_FILE;
    for (const struct line_group *g = f->groups; at < f->size; at = g++->end)
        n += g->lines;
    return n;
}

int plan_items(const struct spec *s, const struct glob_file *files, size_t n, unsigned slots,
               struct plan *ret)
{
    struct planner p = {.plan = {.splits = g_array_new(FALSE, FALSE, sizeof(struct split_record)),
                                 .tasks = g_array_new(FALSE, FALSE, sizeof(struct plan_task))}};
    for (size_t i = 0; i < n; i++) {
        p.left.items += count_items(s, &files[i]);
        p.left.bytes += files[i].size;
    }
    p.plan.bytes = p.plan.text = p.left.bytes;
    p.shares = TASKS_PER_SLOT *
               (uint64_t)(s->incremental ? INCREMENTAL_SLOTS : CLAMP(slots, SLOTS_MIN, SLOTS_MAX));
    p.mean_size = s->each == EACH_FILE && n ? p.left.bytes / n : 0;
    p.most.items =
        MAX(s->incremental ? INCREMENTAL_ITEMS : PLAN_PACK_MAX, p.left.items / FULL_TASKS_MAX);
    p.most.bytes = MAX(TASK_BYTES, p.left.bytes / FULL_TASKS_MAX);
    for (size_t i = 0; i < n; i++)
        if (count_items(s, &files[i]))
            add_file(&p, &files[i]);
    end_task(&p);
    if (p.plan.tasks->len > PLAN_MAPS_MAX) {
        plan_finish(&p.plan);
        return -ERR_TOO_BIG;
    }
    *ret = p.plan;
    return 0;
}
