/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/finished_files.h"

#include "mr/base/compression.h"

int finished_files_of_task(const struct batch_run *r, const struct task_record *t,
                           struct bytes splits, GArray *finished, GArray *unfinished)
{
    struct journal *saved CLEANUP(journal_destroy) = journal_create();
    struct split_record *inputs;
    uint32_t n = 0;
    int rc = dec_splits(splits, r->arena, &inputs, &n);
    if (rc == 0)
        rc = journal_rows_load_current(r->state, r->arena, r->name, r->epoch, t, saved);
    for (uint32_t i = 0; i < n && rc == 0; i++) {
        const struct item_key key = item_key_of_file(&inputs[i]);
        const struct journal_entry *x = journal_claim(saved, &key);
        const bool recorded = x;
        while (x && x->state != ITEM_DONE)
            x = journal_claim(saved, &key);
        if (x)
            g_array_append_vals(finished, &(struct finished_file){inputs[i], *x}, 1);
        else if (!recorded && t->winner)
            g_array_append_vals(finished, &(struct finished_file){inputs[i]}, 1);
        else
            g_array_append_vals(unfinished, &(struct unfinished_file){inputs[i], recorded}, 1);
    }
    return rc;
}

int finished_files_load_splits(const struct batch_run *r, struct state_pair **ret, size_t *ret_n)
{
    return state_scan(
        r->state, r->arena, key_splits(r->arena, r->state->shards, r->name, r->epoch, 0),
        key_splits(r->arena, r->state->shards, r->name, r->epoch, UINT32_MAX), ret, ret_n);
}

struct bytes path_stem(struct bytes path)
{
    return bytes_of(path.p, path.n - strlen(compression_suffix(compression_of(path))));
}

/* --- looking up ------------------------------------------------------------------------------- */

/* All names of a file give the same element. */
static struct listed_file *find_by_inode(const struct input_survey *s,
                                         const struct split_record *input)
{
    const struct glob_file file = {.ino = input->ino, .snapshot = input->snapshot};
    return g_hash_table_lookup(s->by_inode, &file);
}

const struct listed_file *input_survey_find(const struct input_survey *s,
                                            const struct split_record *input)
{
    const struct listed_file *f = g_hash_table_lookup(s->by_path, &input->path);
    return f && split_same_file(&f->input, input) ? f : find_by_inode(s, input);
}

const struct finished_file *input_survey_finished(const struct input_survey *s, struct bytes path)
{
    return g_hash_table_lookup(s->finished, &path);
}

bool input_survey_has_new_stem(const struct input_survey *s, struct bytes path)
{
    const struct bytes stem = path_stem(path);
    return g_hash_table_contains(s->new_stems, &stem);
}

/* --- the survey ------------------------------------------------------------------------------- */

struct surveyor {
    struct input_survey *s;
    const struct batch_run *run;
    GHashTable *watched;
    bool trusts_splits;
    GArray *unfinished; /* of the tasks whose journals were read */
};

static void index_listing(struct input_survey *s, struct arena *a, const GArray *listing)
{
    s->n_listed = listing->len;
    s->listed = arena_array(a, listing->len + 1, sizeof *s->listed);
    for (guint i = 0; i < listing->len; i++) {
        struct glob_file *f = &g_array_index(listing, struct glob_file, i);
        s->listed[i] = (struct listed_file){f, split_of_listed(f)};
        g_hash_table_insert(s->by_path, &s->listed[i].input.path, &s->listed[i]);
        g_hash_table_insert(s->by_inode, f, &s->listed[i]);
    }
}

static void add_known(const struct input_survey *s, const struct split_record *input)
{
    struct listed_file *f = g_hash_table_lookup(s->by_path, &input->path);
    if (f)
        f->known_path = true;
    if (!(f = find_by_inode(s, input)))
        return;
    f->known_inode = true;
    f->known_version |= split_same_version(&f->input, input);
}

/* After an interrupted plan an item may come twice. */
static void add_finished(const struct surveyor *x, const GArray *finished)
{
    for (guint i = 0; i < finished->len; i++) {
        const struct finished_file *f = &g_array_index(finished, struct finished_file, i);
        add_known(x->s, &f->input);
        if (input_survey_finished(x->s, f->input.path))
            continue;
        struct finished_file *own = arena_array(x->run->arena, 1, sizeof *own);
        *own = *f;
        g_hash_table_insert(x->s->finished, &own->input.path, own);
        if (!g_hash_table_contains(x->s->by_path, &own->input.path))
            g_ptr_array_add(x->s->gone, own);
    }
}

static void add_unfinished(const struct input_survey *s, const GArray *unfinished, bool only_failed)
{
    for (guint i = 0; i < unfinished->len; i++) {
        const struct unfinished_file *f = &g_array_index(unfinished, struct unfinished_file, i);
        if (f->failed || !only_failed)
            add_known(s, &f->input);
    }
}

/* Most tasks have only unchanged files, and their journals are not read. */
static int add_task(const struct surveyor *x, const struct task_record *t, struct bytes splits)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct split_record *inputs;
    uint32_t n = 0;
    const bool trusted = x->trusts_splits || t->winner;
    bool unchanged = trusted;
    int rc = dec_splits(splits, &a, &inputs, &n);
    for (uint32_t i = 0; i < n && trusted; i++) {
        const struct listed_file *f = g_hash_table_lookup(x->s->by_path, &inputs[i].path);
        add_known(x->s, &inputs[i]);
        unchanged &= f && split_same_version(&f->input, &inputs[i]) &&
                     !g_hash_table_contains(x->watched, &inputs[i].path);
    }
    if (rc < 0 || unchanged)
        return rc;
    g_autoptr(GArray) finished = g_array_new(FALSE, FALSE, sizeof(struct finished_file));
    rc = finished_files_of_task(x->run, t, splits, finished, x->unfinished);
    add_finished(x, finished);
    return rc;
}

static void find_new_files(struct input_survey *s, struct arena *a)
{
    for (struct listed_file *f = s->listed; f < s->listed + s->n_listed; f++) {
        const struct listed_file *marked = find_by_inode(s, &f->input);
        f->known_inode = marked->known_inode;
        f->known_version = marked->known_version;
        if (f->known_inode)
            continue;
        struct bytes *stem = arena_array(a, 1, sizeof *stem);
        *stem = path_stem(f->input.path);
        g_hash_table_add(s->new_stems, stem);
    }
}

/* This comes last, because after an interrupted plan another task may have the result of an item. */
static void count_dropped(struct input_survey *s, const GArray *unfinished)
{
    for (guint i = 0; i < unfinished->len; i++) {
        const struct unfinished_file *f = &g_array_index(unfinished, struct unfinished_file, i);
        if (g_hash_table_contains(s->by_path, &f->input.path) || find_by_inode(s, &f->input) ||
            input_survey_finished(s, f->input.path) || input_survey_has_new_stem(s, f->input.path))
            continue;
        s->dropped.all++;
        s->dropped.untried += !f->failed;
    }
}

int input_survey_init(struct input_survey *s, const struct batch_run *r, const GArray *listing,
                      const struct moved_items *moved, GHashTable *watched, struct errmsg *msg)
{
    *s = (struct input_survey){.gone = g_ptr_array_new(),
                               .by_path = g_hash_table_new(bytes_key_hash, bytes_key_equal),
                               .by_inode = glob_file_set_create(),
                               .new_stems = g_hash_table_new(bytes_key_hash, bytes_key_equal),
                               .finished = g_hash_table_new(bytes_key_hash, bytes_key_equal)};
    g_autoptr(GArray) unfinished = g_array_new(FALSE, FALSE, sizeof(struct unfinished_file));
    const struct surveyor x = {s, r, watched, !moved->only_finished, unfinished};
    struct state_task *tasks = NULL;
    struct state_pair *splits = NULL;
    size_t n_tasks = 0, n_splits = 0;
    index_listing(s, r->arena, listing);
    add_finished(&x, moved->finished);
    int rc = state_some_tasks(r->state, r->arena, r->name, r->epoch, TASK_MAP, 0, UINT32_MAX,
                              &tasks, &n_tasks);
    if (rc == 0)
        rc = finished_files_load_splits(r, &splits, &n_splits);
    if (rc == 0 && n_tasks != n_splits)
        rc = -ERR_CORRUPT;
    for (size_t i = 0; i < n_tasks && rc == 0; i++)
        rc = add_task(&x, &tasks[i].rec, splits[i].value);
    if (rc < 0)
        return rc == -ERR_CORRUPT ? errmsg_set(msg, -ERR_CONFIG, RESUME_INCOMPLETE) : rc;
    add_unfinished(s, moved->unfinished, false);
    add_unfinished(s, unfinished, true);
    find_new_files(s, r->arena);
    count_dropped(s, unfinished);
    return 0;
}

void input_survey_finish(struct input_survey *s)
{
    if (!s->gone)
        return;
    g_ptr_array_unref(s->gone);
    g_hash_table_unref(s->by_path);
    g_hash_table_unref(s->by_inode);
    g_hash_table_unref(s->new_stems);
    g_hash_table_unref(s->finished);
}
