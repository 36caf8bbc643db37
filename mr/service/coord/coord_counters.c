/* SPDX-License-Identifier: Apache-2.0 */
/* The counters in a job's record: what the listing has skipped, and the sums over the winners. */
#include "mr/service/coord/incremental.h"
#include "mr/base/escape.h"
#include "mr/base/expansion.h"
#include "mr/base/remarks.h"
#include "mr/finished_files.h"
#include "mr/stage.h"

#define OWN_MIN 30 /* counters of the group raftfs that each stage may have in any case */

#define OWN_OUTPUT_REMARK                                                                          \
    READ_OUTPUT_PREFIX "the input includes the earlier result (if that is not meant, choose "      \
                       "an output outside of the input)"

static const char *const listing_names[GLOB_SKIPS] = {
    [GLOB_SKIP_HIDDEN] = SKIPPED_PREFIX "hidden",
    [GLOB_SKIP_DIRECTORY] = SKIPPED_PREFIX "directories",
    [GLOB_SKIP_LINK] = SKIPPED_PREFIX "broken-links",
    [GLOB_SKIP_SPECIAL] = SKIPPED_PREFIX "special-files",
    [GLOB_SKIP_PATTERN] = SKIPPED_PREFIX "empty-patterns",
    [GLOB_SKIP_EMPTY] = SKIPPED_PREFIX "empty-files",
    [GLOB_SKIP_ALIAS] = SKIPPED_PREFIX "repeated-links",
    [GLOB_SKIP_OUTPUT] = SKIPPED_PREFIX "own-output",
    [GLOB_REPEATED] = "raftfs\trepeated-files",
    [GLOB_DELETED] = DELETED_COUNTER,
    [GLOB_DROPPED] = DROPPED_FILES_COUNTER,
    [GLOB_OWN_OUTPUT] = OWN_OUTPUT_REMARK,
};

static bool is_of_listing(const struct counter *x)
{
    for (unsigned i = 0; i < GLOB_SKIPS; i++)
        if (bytes_eq(x->name, bytes_str(listing_names[i])))
            return true;
    return false;
}

static void set_counters(struct coord *c, struct coord_job *j, const GArray *all)
{
    j->rec.n_counters = all->len;
    j->rec.counters = arena_array(&c->arena, all->len, sizeof(struct counter));
    if (all->len)
        memcpy(j->rec.counters, all->data, all->len * sizeof(struct counter));
}

bool coord_count_listing(struct coord *c, struct coord_job *j, const uint64_t skipped[GLOB_SKIPS])
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct counter));
    const bool misses_empty = spec_runs(&j->spec->map) && !j->spec->each;
    for (unsigned i = 0; i < GLOB_SKIPS; i++)
        if (skipped[i] && (i != GLOB_SKIP_EMPTY || misses_empty))
            g_array_append_vals(all, &(struct counter){bytes_str(listing_names[i]), skipped[i]}, 1);
    for (uint32_t i = 0; i < j->rec.n_counters; i++)
        if (!is_of_listing(&j->rec.counters[i]))
            g_array_append_val(all, j->rec.counters[i]);
    bool changed = all->len != j->rec.n_counters;
    for (guint i = 0; i < all->len && !changed; i++) {
        const struct counter *x = &g_array_index(all, struct counter, i),
                             *old = &j->rec.counters[i];
        changed = x->value != old->value || !bytes_eq(x->name, old->name);
    }
    set_counters(c, j, all);
    return changed;
}

/* The counters of one stage. Names are borrowed from the records. */
struct sums {
    GArray *all;
    size_t most; /* users' counters are dropped when there are so many */
};

static void add_counter(struct sums *s, struct counter x, bool own)
{
    for (guint k = 0; k < s->all->len; k++) {
        struct counter *sum = &g_array_index(s->all, struct counter, k);
        if (bytes_eq(sum->name, x.name)) {
            sum->value += x.value;
            return;
        }
    }
    if (s->all->len < (own ? MAX(s->most, OWN_MIN) : s->most) ||
        bytes_eq(x.name, bytes_str(DROPPED_COUNTER)))
        g_array_append_val(s->all, x);
    else
        add_counter(s, (struct counter){bytes_str(DROPPED_COUNTER), 1}, true);
}

static void merge_remarks(struct remarks *all, const struct state_task *tasks, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        for (uint32_t k = 0; k < tasks[i].rec.n_counters; k++)
            (void)remarks_merge(all, tasks[i].rec.counters[k].name);
}

const char *coord_find_doubt(struct coord *c, const struct coord_job *j)
{
    struct remarks all CLEANUP(remarks_finish) = {0};
    /* Without the flag, finished tasks may have cleared no doubts, so these are only warnings. */
    if (j->rec.exact_tables)
        merge_remarks(&all, j->maps, j->rec.maps);
    const char *doubt = remarks_find_doubt(&all);
    if (!doubt)
        return NULL;
    g_autoptr(GString) shown = g_string_new(NULL);
    escape_line(shown, bytes_str(doubt));
    return arena_strdup(&c->arena, shown->str);
}

const char *coord_find_expansion(struct coord *c, const struct coord_job *j)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < j->rec.maps; i++) {
        const struct task_record *t = &j->maps[i].rec;
        bytes += t->winner ? counters_get(t->counters, t->n_counters, EXPANSION_COUNTER, 0) : 0;
        if (bytes <= EXPANSION_FREE_BYTES)
            continue;
        g_autoptr(GString) input = g_string_new(NULL);
        escape_line(input, t->input);
        return arena_printf(&c->arena, "%s: " EXPANSION_SPLITS_ERROR, input->str);
    }
    return NULL;
}

/* Ours come first, so that those of users do not displace them. */
static void add_tasks(struct sums *s, const struct coord_job *j, bool own)
{
    for (uint32_t i = 0; i < j->rec.maps + j->rec.reduces; i++) {
        const struct task_record *t =
            i < j->rec.maps ? &j->maps[i].rec : &j->reduces[i - j->rec.maps].rec;
        for (uint32_t k = 0; k < t->n_counters; k++)
            if (bytes_has_prefix(t->counters[k].name, bytes_str("raftfs\t")) == own &&
                !remark_parse(t->counters[k].name, &(struct remark){0}))
                add_counter(s, t->counters[k], own);
    }
}

void coord_count_tasks(struct coord *c, struct coord_job *j)
{
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct counter));
    g_autoptr(GArray) stage = g_array_new(FALSE, FALSE, sizeof(struct counter));
    char mark[STAGE_MARK_MAX];
    for (uint32_t i = 0; i < j->rec.n_counters; i++) /* earlier stages count, earlier updates not */
        if (!incremental_replaces(j) || is_of_listing(&j->rec.counters[i]))
            g_array_append_val(all, j->rec.counters[i]);
    struct sums s = {stage, COUNTERS_MAX - MIN(all->len, COUNTERS_MAX)};
    add_tasks(&s, j, true);
    struct remarks remarks CLEANUP(remarks_finish) = {0};
    merge_remarks(&remarks, j->maps, j->rec.maps);
    merge_remarks(&remarks, j->reduces, j->rec.reduces);
    for (unsigned i = 0; i < remarks.n; i++)
        if (remarks_stands(&remarks, i))
            add_counter(&s, (struct counter){bytes_str(remarks.counters[i]), 1}, true);
    add_tasks(&s, j, false);
    stage_mark(mark, j->rec.epoch);
    for (guint i = 0; i < stage->len; i++) {
        struct counter x = g_array_index(stage, struct counter, i);
        x.name = bytes_str(
            arena_printf(&c->arena, "%s%.*s", mark, (int)x.name.n, (const char *)x.name.p));
        g_array_append_val(all, x);
    }
    set_counters(c, j, all);
}
