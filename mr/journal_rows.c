/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/journal_rows.h"

uint32_t journal_first_generation(const struct task_record *t)
{
    const uint32_t first = task_first_current(t);
    return t->winner ? generation_of_attempt(first) : generation_of_restart(first - 1);
}

/* An attempt that could not record its end may have removed its files, unless it has stored a checkpoint. */
static bool is_final(const struct task_record *t, uint32_t generation)
{
    for (const struct attempt_record *a = t->attempts; a < t->attempts + t->n_attempts; a++)
        if (generation_of_attempt(a->number) == generation)
            return a->state == ATTEMPT_WON || a->state == ATTEMPT_FAILED ||
                   a->state == ATTEMPT_DEFERRED;
    return true;
}

struct row_id {
    uint32_t task, generation;
};

static struct row_id id_of(const struct state_pair *row)
{
    struct row_id id;
    key_extra_of(row->key, &id.task, &id.generation);
    return id;
}

/* rows: of this task, in order. */
static void add_rows(struct arena *a, const struct task_record *t, const struct state_pair *rows,
                     size_t n, struct journal *to)
{
    struct enc joined CLEANUP(enc_finish) = {0};
    for (size_t i = 0; i < n; i++) {
        const uint32_t generation = id_of(&rows[i]).generation;
        if (generation < journal_first_generation(t))
            continue;
        enc_raw(&joined, rows[i].value.p, rows[i].value.n);
        if (i + 1 < n && id_of(&rows[i + 1]).generation == generation)
            continue;
        const bool final = is_final(t, generation);
        struct dec d = dec_of(arena_copy(a, enc_view(&joined)));
        for (struct journal_entry x; dec_journal_entry(&d, &x);)
            if (final || (!t->winner && x.part_version == JOURNAL_PART_OPEN))
                journal_add(to, &x);
        enc_reset(&joined);
    }
}

/* end: the first generation that is left out. */
static int load(struct state *s, struct arena *a, struct bytes name, uint64_t epoch,
                const struct task_record *t, uint32_t end, struct journal *to)
{
    struct arena own CLEANUP(arena_finish) = {0};
    struct state_pair *rows;
    size_t n;
    int rc = state_scan(
        s, &own,
        key_journal(&own, s->shards, name, epoch, t->index, journal_first_generation(t), 0),
        key_journal(&own, s->shards, name, epoch, t->index, end, 0), &rows, &n);
    if (rc == 0)
        add_rows(a, t, rows, n, to);
    return rc;
}

int journal_rows_load(struct state *s, struct arena *a, struct bytes name, uint64_t epoch,
                      const struct task_record *t, struct journal *to)
{
    return load(s, a, name, epoch, t, UINT32_MAX, to);
}

int journal_rows_load_current(struct state *s, struct arena *a, struct bytes name, uint64_t epoch,
                              const struct task_record *t, struct journal *to)
{
    return load(s, a, name, epoch, t, t->winner ? generation_of_attempt(t->winner) + 1 : UINT32_MAX,
                to);
}

static uint64_t count_done(const struct task_record *t, const struct state_pair *rows, size_t n)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct journal *saved CLEANUP(journal_destroy) = journal_create();
    uint64_t done = 0;
    add_rows(&a, t, rows, n, saved);
    for (guint i = 0; i < saved->entries->len; i++)
        done += ((const struct journal_entry *)saved->entries->pdata[i])->state == ITEM_DONE;
    return MIN(done, t->items);
}

int journal_rows_count_done(struct state *s, struct bytes name, uint64_t epoch,
                            const struct state_task *tasks, size_t n_tasks, uint64_t *sum)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct state_pair *rows;
    size_t n, end = 0;
    int rc = state_scan(
        s, &a, key_journal(&a, s->shards, name, epoch, tasks[0].rec.index, 0, 0),
        key_journal(&a, s->shards, name, epoch, tasks[n_tasks - 1].rec.index, UINT32_MAX, 0), &rows,
        &n);
    for (size_t i = 0; i < n_tasks && rc == 0; i++) {
        const size_t first = end;
        while (end < n && id_of(&rows[end]).task == tasks[i].rec.index)
            end++;
        *sum += count_done(&tasks[i].rec, rows + first, end - first);
    }
    return rc;
}
