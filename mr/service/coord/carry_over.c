/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/carry_over.h"

#define DELETES_PER_TXN 1000

static struct bytes key_of(struct coord *c, const struct coord_job *j, uint32_t try, uint32_t n)
{
    return key_carried(&c->arena, c->state.shards, j->name, j->rec.epoch, try, n);
}

static struct batch_run run_of_job(struct coord *c, const struct coord_job *j)
{
    return (struct batch_run){&c->state, &c->arena, j->name, j->rec.epoch};
}

/* --- loading ---------------------------------------------------------------------------------- */

struct copy {
    uint64_t started_ns; /* 0: there is none */
    struct bytes inodes;
    struct dec items; /* If the try was interrupted, they break off; it has changed no task then. */
};

static int load_copy(struct coord *c, const struct coord_job *j, uint32_t try, struct copy *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc joined CLEANUP(enc_finish) = {0};
    struct state_pair *rows;
    size_t n;
    int rc = state_scan(&c->state, &a, key_of(c, j, try, 0), key_of(c, j, try + 1, 0), &rows, &n);
    if (rc < 0)
        return rc;
    for (size_t i = 0; i < n; i++)
        enc_raw(&joined, rows[i].value.p, rows[i].value.n);
    ret->items = dec_of(arena_copy(&c->arena, enc_view(&joined)));
    ret->started_ns = dec_u64(&ret->items);
    ret->inodes = dec_bytes(&ret->items);
    return 0;
}

static int load_earlier_tries(struct carry_over *x)
{
    for (;; x->try++) {
        struct copy copy;
        int rc = load_copy(x->c, x->j, x->try, &copy);
        if (rc < 0 || copy.started_ns != x->j->rec.started_ns)
            return rc;
        struct split_record *input;
        struct journal_entry entry;
        uint32_t n;
        while (dec_splits(dec_bytes(&copy.items), &x->c->arena, &input, &n) == 0 && n == 1 &&
               dec_journal_entry(&copy.items, &entry))
            g_array_append_vals(x->items, &(struct finished_file){*input, entry}, 1);
        x->stored = x->items->len;
    }
}

int carry_over_load_inodes(struct coord *c, const struct coord_job *j, struct bytes *ret)
{
    struct bytes last = BYTES_NONE;
    struct copy copy;
    int rc;
    for (uint32_t try = 0; (rc = load_copy(c, j, try, &copy)) == 0 && copy.started_ns; try++)
        last = copy.inodes;
    if (rc == 0)
        *ret = last;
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
                    const GArray *listing, struct errmsg *msg)
{
    const struct batch_run run = run_of_job(c, j);
    *x = (struct carry_over){.files = g_array_new(FALSE, FALSE, sizeof(struct glob_file)),
                             .deleted = g_array_new(FALSE, FALSE, sizeof(struct finished_file)),
                             .items = g_array_new(FALSE, FALSE, sizeof(struct finished_file)),
                             .c = c,
                             .j = j};
    int rc = load_earlier_tries(x);
    if (rc == 0)
        rc = finished_files_deleted(&run, listing, x->items, x->deleted, &x->dropped, msg);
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
}

/* --- storing ---------------------------------------------------------------------------------- */

int carry_over_add(struct carry_over *x, const struct task_record *t, struct bytes splits)
{
    const struct batch_run run = run_of_job(x->c, x->j);
    return finished_files_of_task(&run, t, splits, x->items);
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
        txn_delete_range(&t, key_of(x->c, x->j, x->try, 0), key_of(x->c, x->j, UINT32_MAX, 0),
                         DELETES_PER_TXN);
        int rc = commit(x, &t);
        if (rc < 0 || !t.reply.n_deleted || t.reply.deleted[0].value < DELETES_PER_TXN)
            return rc;
    }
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
        if (!f->entry.id || !g_hash_table_add(ids, &f->entry.id) || i < x->stored)
            continue;
        enc_reset(&field);
        enc_splits(&field, &f->input, 1);
        enc_bytes(e, enc_view(&field));
        enc_journal_entry(e, &f->entry);
    }
}

int carry_over_store(struct carry_over *x)
{
    struct enc copy CLEANUP(enc_finish) = {0};
    enc_copy(&copy, x);
    int rc = delete_outdated(x);
    for (size_t at = 0; at < copy.n && rc == 0; at += JOURNAL_ROW_BYTES) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_put(&t, key_of(x->c, x->j, x->try, (uint32_t)(at / JOURNAL_ROW_BYTES)),
                bytes_of(copy.p + at, MIN(copy.n - at, JOURNAL_ROW_BYTES)));
        rc = commit(x, &t);
    }
    return rc;
}
