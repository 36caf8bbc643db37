/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/replan.h"

#define SPARE_TASKS   32      /* beyond those of a fresh plan, at least */
#define SPARE_UPDATES 8       /* or the new tasks of so many updates like this one */
#define CUT_MIN       KIB(64) /* a smaller split is cheaper to read again than to cut */
#define CUTS_MAX      256     /* of one plan: each reads the end of a file */
#define MERGE_TASKS   1024    /* of items: so many are examined for merging, at least */
#define MERGE_BELOW   32      /* splits */
#define CHANGED_MAX   4       /* files of a task; more are spread over the slots */

/* A file of the listing. */
struct input {
    const struct glob_file *file;
    bool named;                 /* an old split has its path */
    bool shared;                /* the listing has its inode under another path, too */
    bool retained;              /* a retained task has a split of it */
    uint64_t planned;           /* its size in the newest old split */
    uint64_t covered;           /* the retained tasks have the bytes before this offset */
    uint64_t asked, record_end; /* the last question to replan.record_end, and the answer */
    uint32_t first, n;          /* its splits in the fresh plan */
};

struct planner {
    const struct replan *r;
    const struct plan *fresh;
    bool names_matter;
    struct input *inputs;
    GHashTable *by_path, *by_ino; /* of struct input */
    uint32_t *task_of;            /* the fresh task of each fresh split */
    struct plan out;
    uint32_t retained, fragments; /* tasks of `out` */
};

static const struct split_record *split_at(const struct plan *p, uint32_t i)
{
    return &g_array_index(p->splits, struct split_record, i);
}

static const struct plan_task *task_at(const struct plan *p, uint32_t i)
{
    return &g_array_index(p->tasks, struct plan_task, i);
}

/* --- files ------------------------------------------------------------------------------------ */

/* True if the output of a map task may depend on the names of its files. */
static bool names_matter(const struct spec *s)
{
    return s->each || s->map.library || s->map.number || s->skip_bad ||
           s->reduce.builtin == BUILTIN_JOIN ||
           (spec_runs(&s->map) && !pipeline_only_filters(s->map.text));
}

/* True if the result is the same wherever this file is cut. */
static bool cuts_anywhere(const struct planner *p, const struct input *in)
{
    const struct spec *s = p->r->spec;
    return s->split && s->map.builtin != BUILTIN_NONE && !plan_is_compressed(in->file);
}

static struct input *input_named(const struct planner *p, const struct split_record *s)
{
    struct input *in = g_hash_table_lookup(p->by_path, &s->path);
    return in && in->file->ino == s->ino && in->file->snapshot == s->snapshot ? in : NULL;
}

/* The file of an old split, under whatever name; NULL: it is gone. */
static struct input *input_of(const struct planner *p, const struct split_record *s)
{
    struct input *in = input_named(p, s);
    if (in || p->names_matter)
        return in;
    in = g_hash_table_lookup(p->by_ino, &s->ino);
    if (!in || in->named || in->shared || in->file->snapshot != s->snapshot)
        return NULL;
    return compression_of(s->path) == compression_of(bytes_str(in->file->path)) ? in : NULL;
}

static void index_files(struct planner *p)
{
    const struct replan *r = p->r;
    for (size_t i = 0; i < r->n_files; i++) {
        struct input *in = &p->inputs[i];
        struct bytes path = bytes_str(r->files[i].path);
        in->file = &r->files[i];
        in->shared = g_hash_table_contains(p->by_ino, &in->file->ino);
        g_hash_table_insert(p->by_ino, (gpointer)&in->file->ino, in);
        g_hash_table_insert(p->by_path, g_memdup2(&path, sizeof path), in);
    }
    for (uint32_t t = 0; t < p->fresh->tasks->len; t++) {
        const struct plan_task *task = task_at(p->fresh, t);
        for (uint32_t i = task->first; i < task->first + task->n; i++) {
            struct input *in = input_named(p, split_at(p->fresh, i));
            in->first = in->n++ ? in->first : i;
            p->task_of[i] = t;
        }
    }
}

static void index_old_splits(struct planner *p)
{
    const struct replan *r = p->r;
    for (int pass = 0; pass < 2; pass++) { /* a renamed file is one that no split names */
        for (uint32_t t = 0; t < r->n_old; t++) {
            for (uint32_t i = 0; i < r->old[t].n; i++) {
                const struct split_record *s = &r->old[t].splits[i];
                struct input *in = pass ? input_of(p, s) : input_named(p, s);
                if (!in)
                    continue;
                in->named |= !pass;
                in->planned = MAX(in->planned, s->size);
            }
        }
    }
}

/* --- old tasks -------------------------------------------------------------------------------- */

/* The index of the fresh split with the same range, or REPLAN_NONE. */
static uint32_t fresh_twin(const struct planner *p, const struct input *in,
                           const struct split_record *s)
{
    uint64_t step = in->n ? split_at(p->fresh, in->first)->end : 0;
    if (!step || s->start / step >= in->n)
        return REPLAN_NONE;
    uint32_t i = in->first + (uint32_t)(s->start / step);
    const struct split_record *twin = split_at(p->fresh, i);
    return twin->start == s->start && twin->end == s->end ? i : REPLAN_NONE;
}

static uint64_t record_end(const struct planner *p, struct input *in, uint64_t size)
{
    if (in->asked != size)
        in->record_end = p->r->record_end(p->r->ctx, in->file, size);
    in->asked = size;
    return in->record_end;
}

/* True if mapping the split again would give the same output. */
static bool is_current(const struct planner *p, struct input *in, const struct split_record *s)
{
    const struct glob_file *f = in->file;
    bool same = s->data_version == f->data_version && s->size == f->size;
    bool prefix = f->appended_since <= s->data_version && s->data_version < f->data_version &&
                  s->size <= f->size;
    if (p->r->spec->each == EACH_FILE)
        return same && !in->retained;
    bool fits = p->r->spec->each || cuts_anywhere(p, in) || fresh_twin(p, in, s) != REPLAN_NONE;
    if (!(same || prefix) || !fits)
        return false;
    if (s->size == f->size)
        return true;
    /* Its last record must have been complete. A later plan that retained it has checked that. */
    return !plan_is_compressed(f) &&
           ((p->r->complete && s->size < in->planned) || s->end <= record_end(p, in, s->size));
}

/* True for a task that a fresh plan would not have. The two ends of a large file that add_task has
 * cut apart do not count. */
static bool is_fragment(const struct planner *p, const struct replan_task *old)
{
    const struct input *in = input_of(p, &old->splits[0]);
    if (old->n == 1 && old->splits[0].size == in->file->size &&
        in->file->size > p->r->spec->pack / 2)
        return false;
    uint32_t first = fresh_twin(p, in, &old->splits[0]);
    if (first == REPLAN_NONE || task_at(p->fresh, p->task_of[first])->first != first ||
        task_at(p->fresh, p->task_of[first])->n != old->n)
        return true;
    for (uint32_t i = 1; i < old->n; i++)
        if (fresh_twin(p, input_of(p, &old->splits[i]), &old->splits[i]) != first + i)
            return true;
    return false;
}

static bool can_retain(const struct planner *p, const struct replan_task *old)
{
    for (uint32_t i = 0; i < old->n; i++) {
        const struct split_record *s = &old->splits[i];
        struct input *in = input_of(p, s);
        if (!in || s->start != in->covered || !is_current(p, in, s))
            return false;
        for (uint32_t k = 0; k < i; k++) /* two links to one file, of which one is left */
            if (old->splits[k].ino == s->ino && input_of(p, &old->splits[k]) == in)
                return false;
    }
    return old->n > 0;
}

/* --- the new plan ----------------------------------------------------------------------------- */

/* Makes a task of the splits from `first` on. */
static void end_task(struct plan *out, uint32_t first, uint32_t retained)
{
    struct plan_task t = {.first = first, .n = out->splits->len - first, .retained = retained};
    for (uint32_t i = first; i < out->splits->len; i++)
        t.bytes += split_at(out, i)->end - split_at(out, i)->start;
    if (t.n)
        g_array_append_val(out->tasks, t);
}

static void retain(struct planner *p, uint32_t t)
{
    const struct replan_task *old = &p->r->old[t];
    uint32_t first = p->out.splits->len;
    for (uint32_t i = 0; i < old->n; i++) {
        struct split_record s = old->splits[i];
        struct input *in = input_of(p, &s);
        s.path = bytes_str(in->file->path);
        in->covered = s.end;
        in->retained = true;
        g_array_append_val(p->out.splits, s);
    }
    end_task(&p->out, first, t + 1);
    p->retained++;
}

/* Adds what is not covered of a fresh task. An unfinished last record gets a task of its own, so that
 * nothing else is read again when the file grows. */
static void add_task(struct planner *p, const struct plan_task *fresh, unsigned *cuts)
{
    uint32_t first = p->out.splits->len;
    struct input *in = NULL;
    struct split_record last = {0};
    for (uint32_t i = fresh->first; i < fresh->first + fresh->n; i++) {
        struct split_record s = *split_at(p->fresh, i);
        struct input *of = input_named(p, &s);
        if (s.items && s.start < of->covered &&
            of->covered < s.end) /* an estimate, for `progress` */
            s.items = (uint32_t)MAX(s.items * (s.end - of->covered) / (s.end - s.start), 1);
        s.start = MAX(s.start, of->covered);
        if (s.start >= s.end)
            continue;
        g_array_append_val(p->out.splits, s);
        in = of;
        last = s;
    }
    bool cut = in && p->out.splits->len == first + 1 && last.end == last.size &&
               last.end - last.start >= CUT_MIN && cuts_anywhere(p, in) &&
               (last.start > 0 || last.size > p->r->spec->pack / 2) && (*cuts)++ < CUTS_MAX;
    uint64_t at = cut ? record_end(p, in, last.size) : 0;
    if (at > last.start && at < last.end) {
        g_array_index(p->out.splits, struct split_record, first).end = last.start = at;
        end_task(&p->out, first++, 0);
        g_array_append_val(p->out.splits, last);
    }
    end_task(&p->out, first, 0);
}

static void begin_plan(struct planner *p)
{
    plan_finish(&p->out);
    p->out = (struct plan){.splits = g_array_new(FALSE, FALSE, sizeof(struct split_record)),
                           .tasks = g_array_new(FALSE, FALSE, sizeof(struct plan_task)),
                           .bytes = p->fresh->bytes,
                           .text = p->fresh->text};
    p->retained = p->fragments = 0;
    for (size_t i = 0; i < p->r->n_files; i++) {
        p->inputs[i].covered = 0;
        p->inputs[i].retained = false;
    }
}

static void add_uncovered(struct planner *p)
{
    unsigned cuts = 0;
    for (uint32_t t = 0; t < p->fresh->tasks->len; t++)
        add_task(p, task_at(p->fresh, t), &cuts);
}

static void build(struct planner *p, bool fragments)
{
    begin_plan(p);
    for (uint32_t t = 0; t < p->r->n_old; t++) {
        if (!can_retain(p, &p->r->old[t]))
            continue;
        bool fragment = is_fragment(p, &p->r->old[t]);
        p->fragments += fragment;
        if (fragments || !fragment)
            retain(p, t);
    }
    add_uncovered(p);
}

static void replan_splits(struct planner *p)
{
    build(p, true);
    uint32_t tasks = p->out.tasks->len,
             spare = SPARE_TASKS + SPARE_UPDATES * (tasks - p->retained) + p->fresh->tasks->len / 8;
    if ((p->fragments > spare && tasks > p->fresh->tasks->len + spare) || tasks > PLAN_MAPS_MAX)
        build(p, false);
}

/* --- items ------------------------------------------------------------------------------------ */

static void append_tasks(struct plan *to, const struct plan *from)
{
    for (uint32_t t = 0; t < from->tasks->len; t++) {
        const uint32_t first = to->splits->len;
        g_array_append_vals(to->splits, split_at(from, task_at(from, t)->first),
                            task_at(from, t)->n);
        end_task(to, first, 0);
    }
}

/* They are planned by themselves, so that a few new files still use all slots. */
static int add_new_files(struct planner *p)
{
    g_autoptr(GArray) files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    struct plan more;
    for (size_t i = 0; i < p->r->n_files; i++)
        if (!p->inputs[i].retained)
            g_array_append_vals(files, p->inputs[i].file, 1);
    int rc =
        plan_items(p->r->spec, (const struct glob_file *)(void *)files->data, files->len, 0, &more);
    if (rc < 0)
        return rc;
    append_tasks(&p->out, &more);
    plan_finish(&more);
    return 0;
}

/* Retains a task of `each: file` with the present versions of its remaining files. */
static void renew(struct planner *p, uint32_t t)
{
    const struct replan_task *old = &p->r->old[t];
    const uint32_t first = p->out.splits->len;
    uint32_t changed = 0;
    for (const struct split_record *s = old->splits; s < old->splits + old->n; s++) {
        struct input *in = g_hash_table_lookup(p->by_path, &s->path);
        changed += in && !(input_named(p, s) && is_current(p, in, s));
    }
    for (uint32_t i = 0; i < old->n && changed <= CHANGED_MAX; i++) {
        struct input *in = g_hash_table_lookup(p->by_path, &old->splits[i].path);
        if (!in || in->retained)
            continue;
        in->retained = true;
        g_array_append_vals(p->out.splits, split_at(p->fresh, in->first), 1);
    }
    end_task(&p->out, first, t + 1);
}

/* Gives up the small tasks among the last `merged`. False: the plan has too many tasks. */
static bool build_items(struct planner *p, uint32_t merged)
{
    const struct replan *r = p->r;
    begin_plan(p);
    for (uint32_t t = 0; t < r->n_old; t++) {
        if (!r->old[t].n || (t + merged >= r->n_old && r->old[t].n < MERGE_BELOW))
            continue;
        if (r->takes_over && r->spec->each == EACH_FILE)
            renew(p, t);
        else if (can_retain(p, &r->old[t]))
            retain(p, t);
    }
    if (r->spec->each == EACH_LINE)
        add_uncovered(p);
    else if (add_new_files(p) < 0)
        return false;
    return p->out.tasks->len <= PLAN_MAPS_MAX;
}

static void replan_items(struct planner *p)
{
    for (uint32_t merged = 0; merged < 2 * p->r->n_old; merged = MAX(2 * merged, MERGE_TASKS))
        if (build_items(p, merged))
            return;
    begin_plan(p);
    append_tasks(&p->out, p->fresh);
}

void replan(const struct replan *r, const struct plan *fresh, struct plan *ret)
{
    struct planner p = {
        .r = r,
        .fresh = fresh,
        .names_matter = names_matter(r->spec),
        .inputs = g_new0(struct input, r->n_files + 1),
        .by_path = g_hash_table_new_full(bytes_key_hash, bytes_key_equal, g_free, NULL),
        .by_ino = g_hash_table_new(ino_hash, g_int64_equal),
        .task_of = g_new0(uint32_t, fresh->splits->len + 1),
    };
    index_files(&p);
    index_old_splits(&p);
    if (r->spec->each)
        replan_items(&p);
    else
        replan_splits(&p);
    *ret = p.out;
    g_free(p.inputs);
    g_free(p.task_of);
    g_hash_table_unref(p.by_path);
    g_hash_table_unref(p.by_ino);
}

/* --- task numbers ----------------------------------------------------------------------------- */

bool replan_is_in_order(const struct plan *p, const uint32_t *numbers,
                        const struct glob_file *files, size_t n_files)
{
    g_autoptr(GArray) tasks = g_array_new(FALSE, TRUE, sizeof(struct plan_task));
    size_t file = 0;
    for (uint32_t t = 0; t < p->tasks->len; t++) {
        g_array_set_size(tasks, MAX(tasks->len, numbers[t] + 1));
        g_array_index(tasks, struct plan_task, numbers[t]) = *task_at(p, t);
    }
    for (guint t = 0; t < tasks->len; t++) {
        const struct plan_task *task = &g_array_index(tasks, struct plan_task, t);
        for (uint32_t i = task->first; i < task->first + task->n; i++)
            while (file < n_files && !bytes_eq(split_at(p, i)->path, bytes_str(files[file].path)))
                file++;
    }
    return file < n_files;
}

void replan_number(const struct plan *p, uint32_t n_old, uint32_t *numbers)
{
    /* For each path, the number after that of its last task so far. */
    g_autoptr(GHashTable) after = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    bool *taken = g_new0(bool, n_old + p->tasks->len + 1);
    uint32_t lowest_free = 0;
    for (uint32_t t = 0; t < p->tasks->len; t++)
        if (numbers[t] != REPLAN_NONE)
            taken[numbers[t]] = true;
    for (uint32_t t = 0; t < p->tasks->len; t++) {
        const struct plan_task *task = task_at(p, t);
        const struct split_record *s = split_at(p, task->first);
        uint32_t least = 0;
        for (uint32_t i = 0; i < task->n; i++)
            least = MAX(least, GPOINTER_TO_UINT(g_hash_table_lookup(after, &s[i].path)));
        while (taken[lowest_free])
            lowest_free++;
        if (numbers[t] == REPLAN_NONE || numbers[t] < least) {
            for (numbers[t] = MAX(least, lowest_free); taken[numbers[t]];)
                numbers[t]++;
            taken[numbers[t]] = true;
        }
        for (uint32_t i = 0; i < task->n; i++)
            g_hash_table_insert(after, (gpointer)&s[i].path, GUINT_TO_POINTER(numbers[t] + 1));
    }
    g_free(taken);
}
