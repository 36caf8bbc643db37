/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/carry_over.h"

#include "mr/service/coord/copies.h"

#define DELETES_PER_TXN 1000

static struct bytes key_of(const struct batch_run *r, uint32_t try, uint32_t n)
{
    return key_carried(r->arena, r->state->shards, r->name, r->epoch, try, n);
}

/* --- loading ---------------------------------------------------------------------------------- */

struct copy {
    uint64_t started_ns; /* 0: there is none */
    struct bytes inodes;
    struct dec items; /* If the try was interrupted, they break off; it has changed no task then. */
};

static int load_copy(const struct batch_run *r, uint32_t try, struct copy *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc joined CLEANUP(enc_finish) = {0};
    struct state_pair *rows;
    size_t n;
    int rc = state_scan(r->state, &a, key_of(r, try, 0), key_of(r, try + 1, 0), &rows, &n);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n; i++)
        enc_raw(&joined, rows[i].value.p, rows[i].value.n);
    ret->items = dec_of(arena_copy(r->arena, enc_view(&joined)));
    ret->started_ns = dec_u64(&ret->items);
    ret->inodes = dec_bytes(&ret->items);
    return 0;
}

static int load_earlier_tries(struct carry_over *x, uint64_t started_ns)
{
    for (;; x->try++) {
        struct copy copy;
        int rc = load_copy(&x->run, x->try, &copy);
        if (rc < 0 || copy.started_ns != started_ns)
            return rc;
        struct split_record *input;
        struct journal_entry entry;
        uint32_t n;
        while (dec_splits(dec_bytes(&copy.items), x->run.arena, &input, &n) == 0 && n == 1 &&
               dec_journal_entry(&copy.items, &entry)) {
            if (entry.state == ITEM_DONE)
                g_array_append_vals(x->items, &(struct finished_file){*input, entry}, 1);
            else
                g_array_append_vals(x->unfinished, &(struct unfinished_file){*input}, 1);
        }
        x->stored_finished = x->items->len;
        x->stored_unfinished = x->unfinished->len;
    }
}

int carry_over_load_inodes(struct coord *c, const struct coord_job *j, struct bytes *ret)
{
    const struct batch_run run = carry_over_run(c, j);
    struct bytes last = BYTES_NONE;
    struct copy copy;
    int rc;
    for (uint32_t try = 0; (rc = load_copy(&run, try, &copy)) == 0 && copy.started_ns; try++)
        last = copy.inodes;
    if (rc == 0)
        *ret = last;
    return rc;
}

/* Call carry_over_finish in any case. */
static int load(struct carry_over *x, const struct batch_run *r, uint64_t started_ns,
                const GArray *listing, struct errmsg *msg)
{
    *x =
        (struct carry_over){.files = g_array_new(FALSE, FALSE, sizeof(struct glob_file)),
                            .deleted = g_array_new(FALSE, FALSE, sizeof(struct finished_file)),
                            .items = g_array_new(FALSE, FALSE, sizeof(struct finished_file)),
                            .run = *r,
                            .unfinished = g_array_new(FALSE, FALSE, sizeof(struct unfinished_file)),
                            .unpaired = g_ptr_array_new()};
    successors_init(&x->stored_pairs);
    successors_init(&x->pairs);
    int rc = load_earlier_tries(x, started_ns);
    if (rc == 0)
        rc = successors_load(r, &x->stored_pairs);
    if (rc < 0)
        return rc == -ERR_CORRUPT ? errmsg_set(msg, -ERR_CONFIG, RESUME_INCOMPLETE) : rc;
    const struct moved_items moved = {x->items, x->unfinished,
                                      .only_finished = x->items->len && !x->stored_pairs.rows};
    g_autoptr(GHashTable) watched = successors_paths(&x->stored_pairs);
    return input_survey_init(&x->survey, r, listing, &moved, watched, msg);
}

/* --- what has become of the inputs that are gone ----------------------------------------------- */

static int keep(struct carry_over *x, const struct finished_file *f, struct errmsg *msg)
{
    if (!f->entry.id)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%.*s was deleted, and its results would be lost because the job has no "
                          "list of them (restore the file, or give the rest to another job)",
                          (int)f->input.path.n, (const char *)f->input.path.p);
    g_array_append_vals(x->deleted, f, 1);
    return 0;
}

/* The old rules. */
static int judge_by_names(struct carry_over *x, struct errmsg *msg)
{
    int rc = 0;
    for (guint i = 0; i < x->survey.gone->len && rc == 0; i++) {
        const struct finished_file *f = x->survey.gone->pdata[i];
        if (!input_survey_find(&x->survey, &f->input) &&
            !input_survey_has_new_stem(&x->survey, f->input.path))
            rc = keep(x, f, msg);
    }
    return rc;
}

static bool has_succeeded(const struct carry_over *x, const struct split_record *input)
{
    const struct finished_file *f = input_survey_finished(&x->survey, input->path);
    return f && split_same_version(&f->input, input);
}

/* The file itself under another name, or else the copy that an earlier plan has found; or NULL. */
static const struct listed_file *find_listed(const struct carry_over *x,
                                             const struct split_record *old,
                                             const struct split_record *copy)
{
    const struct listed_file *f = input_survey_find(&x->survey, old);
    if (f || !copy)
        return f;
    f = input_survey_find(&x->survey, copy);
    return f && split_same_version(&f->input, copy) ? f : NULL;
}

/* A pair whose successor has succeeded stays stored, since this plan may be interrupted before it has dropped the old
 * name. */
static int pair_without_reading(struct carry_over *x, struct errmsg *msg)
{
    int rc = 0;
    for (guint i = 0; i < x->survey.gone->len && rc == 0; i++) {
        struct finished_file *f = x->survey.gone->pdata[i];
        const struct split_record *successor;
        if (successors_get(&x->stored_pairs, &f->input, &successor) &&
            has_succeeded(x, successor)) {
            successors_set(&x->pairs, x->run.arena, &f->input, successor);
            continue;
        }
        const struct listed_file *listed = find_listed(x, &f->input, successor);
        if (listed && !f->entry.id)
            continue;
        if (listed)
            successors_set(&x->pairs, x->run.arena, &f->input, &listed->input);
        else
            g_ptr_array_add(x->unpaired, f);
        rc = keep(x, f, msg);
    }
    return rc;
}

static int judge_by_contents(struct carry_over *x, const struct successors *copies,
                             struct errmsg *msg)
{
    const int rc = pair_without_reading(x, msg);
    for (guint i = 0; i < x->unpaired->len && rc == 0; i++) {
        const struct finished_file *f = x->unpaired->pdata[i];
        const struct split_record *copy;
        if (!successors_get(copies, &f->input, &copy))
            return -ERR_BUSY;
        successors_set(&x->pairs, x->run.arena, &f->input, copy);
    }
    return rc;
}

static int compare_contents(const struct carry_over *x, const struct digest_reader *reader,
                            struct successors *to, struct errmsg *msg)
{
    const struct input_survey *s = &x->survey;
    g_autoptr(GHashTable) paired = successors_paths(&x->pairs);
    g_autoptr(GPtrArray) fresh = g_ptr_array_new();
    for (struct listed_file *f = s->listed; f < s->listed + s->n_listed; f++)
        if (!f->known_version && !g_hash_table_contains(paired, &f->input.path))
            g_ptr_array_add(fresh, f);
    const struct listed_file **copies =
        (const struct listed_file **)arena_array(x->run.arena, x->unpaired->len, sizeof(void *));
    const int rc = copies_find(reader, s, x->unpaired, fresh, copies, msg);
    for (guint i = 0; i < x->unpaired->len && rc == 0; i++) {
        const struct finished_file *f = x->unpaired->pdata[i];
        successors_set(to, x->run.arena, &f->input, copies[i] ? &copies[i]->input : NULL);
    }
    return rc;
}

int carry_over_find_copies(const struct batch_run *r, uint64_t started_ns,
                           const struct digest_reader *reader, const GArray *listing,
                           struct successors *to, struct errmsg *msg)
{
    struct carry_over x;
    int rc = load(&x, r, started_ns, listing, msg);
    if (rc == 0)
        rc = pair_without_reading(&x, msg);
    if (rc == 0 && x.unpaired->len)
        rc = compare_contents(&x, reader, to, msg);
    carry_over_finish(&x);
    return rc;
}

/* --- the listing ------------------------------------------------------------------------------ */

struct ranked_file {
    guint pattern; /* the first that matches it */
    struct glob_file file;
};

static struct ranked_file rank(const struct spec *s, struct glob_file f)
{
    guint i = 0;
    while (i + 1 < s->inputs->len && !spec_input_matches(s->inputs->pdata[i], f.path))
        i++;
    return (struct ranked_file){i, f};
}

/* The order of mr/glob.h. */
static int compare_ranked(const void *first, const void *second)
{
    const struct ranked_file *x = first, *y = second;
    const char *a = x->file.path, *b = y->file.path;
    if (x->pattern != y->pattern)
        return x->pattern < y->pattern ? -1 : 1;
    for (; *a && *a == *b; a++)
        b++;
    const bool a_is_below = strchr(a, '/'), b_is_below = strchr(b, '/');
    if (a_is_below != b_is_below)
        return a_is_below ? 1 : -1;
    return bytes_cmp(bytes_of(a, strcspn(a, "/")), bytes_of(b, strcspn(b, "/")));
}

static void merge_listing(struct carry_over *x, const GArray *listing)
{
    const guint n = x->deleted->len;
    struct ranked_file *deleted = arena_array(&x->c->arena, n + 1, sizeof *deleted);
    for (guint i = 0; i < n; i++) {
        const struct split_record *s = &g_array_index(x->deleted, struct finished_file, i).input;
        const char *path =
            arena_printf(&x->c->arena, "%.*s", (int)s->path.n, (const char *)s->path.p);
        deleted[i] = rank(x->j->spec, (struct glob_file){path, s->ino, s->data_version, s->size,
                                                         .snapshot = s->snapshot});
    }
    qsort(deleted, n, sizeof *deleted, compare_ranked);
    guint next = 0;
    for (guint i = 0; i < listing->len; i++) {
        const struct ranked_file listed =
            rank(x->j->spec, g_array_index(listing, struct glob_file, i));
        for (; next < n && compare_ranked(&deleted[next], &listed) < 0; next++)
            g_array_append_val(x->files, deleted[next].file);
        g_array_append_val(x->files, listed.file);
    }
    for (; next < n; next++)
        g_array_append_val(x->files, deleted[next].file);
}

static int check_earlier_output(const struct carry_over *x, struct errmsg *msg)
{
    const struct coord_job *j = x->j;
    const struct volume_caller who = coord_submitter(&j->rec);
    struct volume *v = x->c->door->volume;
    struct destination to;
    int rc = destination_find(v, &who, j->spec->output, &x->c->arena, &to, msg);
    if (rc < 0 || !to.existing.entries)
        return rc;
    rc = resume_owns_output(&x->c->state, v, j->name, &j->rec, &to, msg);
    if (rc != 0)
        return MIN(rc, 0);
    return errmsg_set(
        msg, -ERR_CONFIG,
        "output: a partial result would replace %s, because no input is left (put the input back "
        "or move the output away, and resume)",
        to.path);
}

/* The input may only have been moved, and a partial result must not pass for the whole. */
static int check_empty_listing(const struct carry_over *x, struct errmsg *msg)
{
    const char *pattern = x->j->spec->inputs->pdata[0];
    const unsigned needed = MIN(x->dropped.untried, SPEC_SKIP_MAX);
    if (!x->deleted->len)
        return errmsg_set(msg, -ERR_CONFIG, "input: %s matches no file", pattern);
    if (needed <= x->j->spec->skip_bad)
        return x->dropped.all && x->j->spec->output ? check_earlier_output(x, msg) : 0;
    return errmsg_set(
        msg, -ERR_CONFIG,
        "input: %s matches no file, but not all items are finished (put the input back "
        "and resume, or end without them: echo 'resume skip-bad: %u' >jobs/%.*s/ctl)",
        pattern, needed, (int)x->j->name.n, (const char *)x->j->name.p);
}

int carry_over_init(struct carry_over *x, struct coord *c, const struct coord_job *j,
                    const GArray *listing, const struct successors *copies, struct errmsg *msg)
{
    const struct batch_run run = carry_over_run(c, j);
    int rc = load(x, &run, j->rec.started_ns, listing, msg);
    x->c = c;
    x->j = j;
    x->dropped = x->survey.dropped;
    if (rc == 0)
        rc = j->spec->old_rules ? judge_by_names(x, msg) : judge_by_contents(x, copies, msg);
    if (rc < 0)
        return rc;
    merge_listing(x, listing);
    return listing->len ? 0 : check_empty_listing(x, msg);
}

void carry_over_finish(struct carry_over *x)
{
    if (!x->files)
        return;
    g_array_unref(x->files);
    g_array_unref(x->deleted);
    g_array_unref(x->items);
    g_array_unref(x->unfinished);
    g_ptr_array_unref(x->unpaired);
    successors_finish(&x->stored_pairs);
    successors_finish(&x->pairs);
    input_survey_finish(&x->survey);
}

/* --- storing ---------------------------------------------------------------------------------- */

int carry_over_add(struct carry_over *x, const struct task_record *t, struct bytes splits)
{
    return finished_files_of_task(&x->run, t, splits, x->items, x->unfinished);
}

static int commit(const struct carry_over *x, struct txn *t)
{
    const struct state *s = &x->c->state;
    txn_version(t, key_job(&x->c->arena, s->shards, x->j->name), x->j->version);
    return txn_run(s->client, t, s->patience_ms, s->cancel);
}

static int delete_outdated(const struct carry_over *x)
{
    for (;;) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_delete_range(&t, key_of(&x->run, x->try, 0), key_of(&x->run, SUCCESSORS_TRY, 0),
                         DELETES_PER_TXN);
        int rc = commit(x, &t);
        if (rc < 0 || !t.reply.n_deleted || t.reply.deleted[0].value < DELETES_PER_TXN)
            return rc;
    }
}

static void enc_item(struct enc *e, const struct split_record *input,
                     const struct journal_entry *entry)
{
    struct enc field CLEANUP(enc_finish) = {0};
    enc_splits(&field, input, 1);
    enc_bytes(e, enc_view(&field));
    enc_journal_entry(e, entry);
}

static void enc_unfinished(struct enc *e, const struct carry_over *x)
{
    for (guint i = x->stored_unfinished; i < x->unfinished->len; i++)
        enc_item(e, &g_array_index(x->unfinished, struct unfinished_file, i).input,
                 &(struct journal_entry){.state = ITEM_FAILED});
}

static void enc_copy(struct enc *e, const struct carry_over *x)
{
    struct enc field CLEANUP(enc_finish) = {0};
    g_autoptr(GHashTable) ids = g_hash_table_new(g_int64_hash, g_int64_equal);
    for (guint i = 0; i < x->deleted->len; i++) {
        struct dec d = dec_of(g_array_index(x->deleted, struct finished_file, i).entry.files);
        for (struct journal_file f; dec_journal_file(&d, &f);)
            enc_u64(&field, f.ino);
    }
    enc_u64(e, x->j->rec.started_ns);
    enc_bytes(e, enc_view(&field));
    for (guint i = 0; i < x->items->len; i++) {
        struct finished_file *f = &g_array_index(x->items, struct finished_file, i);
        if (f->entry.id && g_hash_table_add(ids, &f->entry.id) && i >= x->stored_finished)
            enc_item(e, &f->input, &f->entry);
    }
}

int carry_over_store(struct carry_over *x)
{
    struct enc copy CLEANUP(enc_finish) = {0};
    int rc = 0;
    enc_copy(&copy, x);
    if (!x->j->spec->old_rules) {
        enc_unfinished(&copy, x);
        rc = successors_store(x->c, x->j, &x->stored_pairs, &x->pairs);
    }
    if (rc == 0)
        rc = delete_outdated(x);
    for (size_t at = 0; at < copy.n && rc == 0; at += JOURNAL_ROW_BYTES) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_put(&t, key_of(&x->run, x->try, (uint32_t)(at / JOURNAL_ROW_BYTES)),
                bytes_of(copy.p + at, MIN(copy.n - at, JOURNAL_ROW_BYTES)));
        rc = commit(x, &t);
    }
    return rc;
}
