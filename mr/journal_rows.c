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

static uint32_t generation_of_row(const struct state_pair *row)
{
    uint32_t task, generation;
    key_extra_of(row->key, &task, &generation);
    return generation;
}

/* end: the first generation that is left out. */
static int load(struct state *s, struct arena *a, struct bytes name, uint64_t epoch,
                const struct task_record *t, uint32_t end, struct journal *to)
{
    struct arena own CLEANUP(arena_finish) = {0};
    struct enc joined CLEANUP(enc_finish) = {0};
    struct state_pair *rows;
    size_t n = 0;
    int rc = state_scan(
        s, &own,
        key_journal(&own, s->shards, name, epoch, t->index, journal_first_generation(t), 0),
        key_journal(&own, s->shards, name, epoch, t->index, end, 0), &rows, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const uint32_t generation = generation_of_row(&rows[i]);
        enc_raw(&joined, rows[i].value.p, rows[i].value.n);
        if (i + 1 < n && generation_of_row(&rows[i + 1]) == generation)
            continue;
        const bool final = is_final(t, generation);
        struct dec d = dec_of(arena_copy(a, enc_view(&joined)));
        for (struct journal_entry x; dec_journal_entry(&d, &x);)
            if (final || (!t->winner && x.part_version == JOURNAL_PART_OPEN))
                journal_add(to, &x);
        enc_reset(&joined);
    }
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
