/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/finished_files.h"

#include "mr/base/compression.h"
#include "mr/glob.h"

struct unfinished_file {
    struct split_record input;
    bool failed;
};

/* unfinished: of struct unfinished_file; or NULL. */
static int classify_files(const struct batch_run *r, const struct task_record *t,
                          struct bytes splits, GArray *to, GArray *unfinished)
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
            g_array_append_vals(to, &(struct finished_file){inputs[i], *x}, 1);
        else if (!recorded && t->winner)
            g_array_append_vals(to, &(struct finished_file){inputs[i]}, 1);
        else if (unfinished)
            g_array_append_vals(unfinished, &(struct unfinished_file){inputs[i], recorded}, 1);
    }
    return rc;
}

int finished_files_of_task(const struct batch_run *r, const struct task_record *t,
                           struct bytes splits, GArray *to)
{
    return classify_files(r, t, splits, to, NULL);
}

/* --- deleted inputs --------------------------------------------------------------------------- */

struct search {
    const struct batch_run *run;
    GHashTable *paths; /* of the listing, and of what was found so far */
    GHashTable *files; /* of the listing, by inode */
    GHashTable *stems; /* of the listing's files that were no items so far */
    GArray *found, *unfinished;
    struct errmsg *msg;
};

static struct glob_file *find_by_inode(const struct search *s, const struct split_record *input)
{
    const struct glob_file file = {.ino = input->ino, .snapshot = input->snapshot};
    return g_hash_table_lookup(s->files, &file);
}

/* The path without the suffix of a compressed file; g_free. */
static char *stem_of(struct bytes path)
{
    return g_strndup((const char *)path.p,
                     path.n - strlen(compression_suffix(compression_of(path))));
}

/* A file that was compressed or decompressed, as by logrotate, is still there, and must not count twice. */
static bool is_missing(const struct search *s, const struct split_record *input)
{
    g_autofree char *path = g_strndup((const char *)input->path.p, input->path.n);
    if (g_hash_table_contains(s->paths, path) || find_by_inode(s, input))
        return false;
    g_autofree char *stem = stem_of(input->path);
    return !g_hash_table_contains(s->stems, stem);
}

static void add_known(const struct search *s, const struct split_record *input, GHashTable *known)
{
    struct glob_file *listed = find_by_inode(s, input);
    if (listed)
        g_hash_table_add(known, listed);
}

/* For a task that an interrupted plan may have given new files: only those that have run were items before. */
static int add_known_by_journal(const struct search *s, const struct task_record *t,
                                struct bytes splits, GHashTable *known)
{
    g_autoptr(GArray) done = g_array_new(FALSE, FALSE, sizeof(struct finished_file));
    g_autoptr(GArray) rest = g_array_new(FALSE, FALSE, sizeof(struct unfinished_file));
    const int rc = classify_files(s->run, t, splits, done, rest);
    for (guint i = 0; i < done->len; i++)
        add_known(s, &g_array_index(done, struct finished_file, i).input, known);
    for (guint i = 0; i < rest->len; i++)
        if (g_array_index(rest, struct unfinished_file, i).failed)
            add_known(s, &g_array_index(rest, struct unfinished_file, i).input, known);
    return rc;
}

static int add_known_by_splits(const struct search *s, struct bytes splits, GHashTable *known)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct split_record *inputs;
    uint32_t n = 0;
    const int rc = dec_splits(splits, &a, &inputs, &n);
    for (uint32_t i = 0; i < n && rc == 0; i++)
        add_known(s, &inputs[i], known);
    return rc;
}

/* Fills `stems`. earlier: the finished items that an interrupted plan has saved; or NULL. */
static int find_new_files(struct search *s, const GArray *listing, const GArray *earlier,
                          const struct state_task *tasks, const struct state_pair *splits, size_t n)
{
    g_autoptr(GHashTable) known = glob_file_set_create();
    const guint n_earlier = earlier ? earlier->len : 0;
    int rc = 0;
    for (guint i = 0; i < n_earlier; i++)
        add_known(s, &g_array_index(earlier, struct finished_file, i).input, known);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = n_earlier && !tasks[i].rec.winner
                 ? add_known_by_journal(s, &tasks[i].rec, splits[i].value, known)
                 : add_known_by_splits(s, splits[i].value, known);
    for (guint i = 0; i < listing->len; i++) {
        const struct glob_file *f = &g_array_index(listing, struct glob_file, i);
        if (!g_hash_table_contains(known, f))
            g_hash_table_add(s->stems, stem_of(bytes_str(f->path)));
    }
    return rc;
}

static int add_missing(struct search *s, const GArray *finished)
{
    for (guint i = 0; i < finished->len; i++) {
        const struct finished_file *f = &g_array_index(finished, struct finished_file, i);
        if (!is_missing(s, &f->input))
            continue;
        const char *path = arena_printf(s->run->arena, "%.*s", (int)f->input.path.n,
                                        (const char *)f->input.path.p);
        if (!f->entry.id)
            return errmsg_set(
                s->msg, -ERR_CONFIG,
                "%s was deleted, and its results would be lost because the job has no "
                "list of them (restore the file, or give the rest to another job)",
                path);
        g_hash_table_add(s->paths, (void *)(uintptr_t)path);
        g_array_append_vals(s->found, f, 1);
    }
    return 0;
}

/* Most tasks miss nothing, and their journals are not read. */
static int search_task(struct search *s, const struct task_record *t, struct bytes splits)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct split_record *inputs;
    uint32_t n = 0, i = 0;
    int rc = dec_splits(splits, &a, &inputs, &n);
    while (i < n && !is_missing(s, &inputs[i]))
        i++;
    if (i == n)
        return rc;
    g_autoptr(GArray) finished = g_array_new(FALSE, FALSE, sizeof(struct finished_file));
    rc = classify_files(s->run, t, splits, finished, s->unfinished);
    return rc < 0 ? rc : add_missing(s, finished);
}

/* This comes last, because after an interrupted plan another task may have the result of an item. */
static struct dropped_files count_dropped(const struct search *s)
{
    struct dropped_files n = {0};
    for (guint i = 0; i < s->unfinished->len; i++) {
        const struct unfinished_file *f = &g_array_index(s->unfinished, struct unfinished_file, i);
        if (is_missing(s, &f->input)) {
            n.all++;
            n.untried += !f->failed;
        }
    }
    return n;
}

int finished_files_deleted(const struct batch_run *r, const GArray *listing, const GArray *more,
                           GArray *to, struct dropped_files *ret_dropped, struct errmsg *msg)
{
    g_autoptr(GHashTable) paths = g_hash_table_new(g_str_hash, g_str_equal);
    g_autoptr(GHashTable) files = glob_file_set_create();
    g_autoptr(GArray) unfinished = g_array_new(FALSE, FALSE, sizeof(struct unfinished_file));
    g_autoptr(GHashTable) stems = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    struct search s = {r, paths, files, stems, to, unfinished, msg};
    for (guint i = 0; i < listing->len; i++) {
        struct glob_file *f = &g_array_index(listing, struct glob_file, i);
        g_hash_table_add(paths, (void *)(uintptr_t)f->path);
        g_hash_table_add(files, f);
    }
    struct state_task *tasks = NULL;
    struct state_pair *splits = NULL;
    size_t n_tasks = 0, n_splits = 0;
    int rc = state_some_tasks(r->state, r->arena, r->name, r->epoch, TASK_MAP, 0, UINT32_MAX,
                              &tasks, &n_tasks);
    if (rc == 0)
        rc = state_scan(r->state, r->arena,
                        key_splits(r->arena, r->state->shards, r->name, r->epoch, 0),
                        key_splits(r->arena, r->state->shards, r->name, r->epoch, UINT32_MAX),
                        &splits, &n_splits);
    if (rc == 0 && n_tasks != n_splits)
        rc = -ERR_CORRUPT;
    if (rc == 0)
        rc = find_new_files(&s, listing, more, tasks, splits, n_tasks);
    if (rc == 0 && more)
        rc = add_missing(&s, more);
    for (size_t i = 0; i < n_tasks && rc == 0; i++)
        rc = search_task(&s, &tasks[i].rec, splits[i].value);
    if (rc == 0)
        *ret_dropped = count_dropped(&s);
    return rc == -ERR_CORRUPT ? errmsg_set(msg, -ERR_CONFIG, RESUME_INCOMPLETE) : rc;
}
