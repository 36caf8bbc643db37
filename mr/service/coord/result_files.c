/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/result_files.h"

#include <errno.h>
#include <string.h>

#define BATCH 256 /* parts, or rows of extra files */

struct result_files *result_files_of(const struct coord_job *j)
{
    const uint32_t maps = j->rec.maps, n = maps + j->rec.reduces;
    uint32_t first_part = j->rec.reduces ? maps : 0;
    if (job_has_ranking(j->spec, &j->rec))
        first_part += job_partitions(j->spec, &j->rec);
    struct result_files *f = g_malloc0(sizeof *f + n * sizeof *f->tasks);
    f->maps = maps;
    f->reduces = j->rec.reduces;
    for (uint32_t i = 0; i < n; i++) {
        const struct task_record *r = i < maps ? &j->maps[i].rec : &j->reduces[i - maps].rec;
        struct task_files *t = &f->tasks[i];
        t->attempt = r->winner;
        t->extra = counters_get(r->counters, r->n_counters, EXTRA_COUNTER, 0);
        f->extra += t->extra;
        if (i < first_part || coord_omits_part(j, r))
            continue;
        t->part_number = i - first_part;
        t->part = r->out_ino;
        t->part_bytes = r->out_bytes;
        f->parts++;
    }
    return f;
}

static uint32_t count_tasks(const struct result_files *files, enum task_kind kind)
{
    return !files ? 0 : kind == TASK_MAP ? files->maps : files->reduces;
}

const struct task_files *result_files_task(const struct result_files *files, enum task_kind kind,
                                           uint32_t task)
{
    if (task >= count_tasks(files, kind))
        return NULL;
    return &files->tasks[kind == TASK_MAP ? task : files->maps + task];
}

/* The task's files if they belong to the difference; else NULL. */
static const struct task_files *selected(const struct result_difference *d, enum task_kind kind,
                                         uint32_t task)
{
    const struct task_files *t = result_files_task(d->in, kind, task),
                            *other = result_files_task(d->not_in, kind, task);
    return t && other && t->attempt == other->attempt && t->part == other->part ? NULL : t;
}

/* --- parts ------------------------------------------------------------------------------------ */

int result_each_part(const struct result_difference *d, result_files_fn *fn, void *ctx)
{
    const enum task_kind kind = d->j->rec.reduces ? TASK_REDUCE : TASK_MAP;
    const char *suffix = compression_suffix(d->j->spec->out_compression);
    struct arena a CLEANUP(arena_finish) = {0};
    struct result_file batch[BATCH];
    size_t n = 0, limit = 1;
    for (uint32_t i = 0; i < count_tasks(d->in, kind); i++) {
        const struct task_files *t = selected(d, kind, i);
        if (!t || !t->part)
            continue;
        const char *name = arena_printf(&a, "part-%05u%s", t->part_number, suffix);
        batch[n++] = (struct result_file){name, t->part, t->part_bytes, kind, i};
        if (n < limit)
            continue;
        int no = fn(ctx, batch, n);
        if (no)
            return no;
        arena_reset(&a);
        n = 0;
        limit = BATCH;
    }
    return n ? fn(ctx, batch, n) : 0;
}

/* --- extra files ------------------------------------------------------------------------------ */

struct reader {
    const struct result_difference *d;
    enum task_kind kind;
    result_files_fn *fn;
    void *ctx;
    uint64_t files; /* read so far */
};

static int damaged(const struct reader *r)
{
    r->d->j->defect = "the list of files in MR_OUT is damaged";
    return -EBADMSG;
}

static int read_page(struct reader *r, const struct kv_result *page)
{
    struct arena a CLEANUP(arena_finish) = {0};
    g_autoptr(GArray) all = g_array_new(FALSE, FALSE, sizeof(struct result_file));
    for (uint32_t i = 0; i < page->n_pairs; i++) {
        struct split_record *s;
        uint32_t task, attempt, n;
        key_extra_of(page->pairs[i].key, &task, &attempt);
        const struct task_files *t = selected(r->d, r->kind, task);
        if (!t || t->attempt != attempt)
            continue;
        if (dec_splits(page->pairs[i].value, &a, &s, &n) < 0)
            return damaged(r);
        for (uint32_t k = 0; k < n; k++) {
            const char *path =
                arena_printf(&a, "%.*s", (int)s[k].path.n, (const char *)s[k].path.p);
            const struct result_file f = {path, s[k].ino, s[k].size, r->kind, task};
            g_array_append_val(all, f);
        }
    }
    r->files += all->len;
    return all->len ? r->fn(r->ctx, &g_array_index(all, struct result_file, 0), all->len) : 0;
}

/* Reads the rows of the tasks [first, end). The first page is short, because some callers want only one file. */
static int read_tasks(struct reader *r, uint32_t first, uint32_t end)
{
    struct state *s = &r->d->c->state;
    const struct coord_job *j = r->d->j;
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes lo = key_extra(&a, s->shards, j->name, j->rec.epoch, r->kind, first, 0, 0),
                 hi = key_extra(&a, s->shards, j->name, j->rec.epoch, r->kind, end, 0, 0);
    struct scanner rows CLEANUP(scanner_finish) = state_scanner(s);
    int no = 0;
    txn_scan(&rows.request, lo, hi, 2, false);
    for (const struct kv_result *page; no == 0 && (page = scanner_next_page(&rows));) {
        no = read_page(r, page);
        rows.request.m.reads[0].len = BATCH;
    }
    if (rows.err == 0)
        return no;
    return rows.err == -ERR_CANCELED ? -EINTR : rows.err == -ERR_TIMEOUT ? -ETIMEDOUT : -EIO;
}

/* Neighboring tasks share a scan. */
static int read_kind(struct reader r)
{
    uint64_t expected = 0;
    for (uint32_t i = 0; i < count_tasks(r.d->in, r.kind); i++) {
        const uint32_t first = i;
        for (const struct task_files *t; (t = selected(r.d, r.kind, i)); i++)
            expected += t->extra;
        int no = expected > r.files ? read_tasks(&r, first, i) : 0;
        if (no || r.files != expected)
            return no ? no : damaged(&r);
    }
    return 0;
}

int result_each_extra(const struct result_difference *d, result_files_fn *fn, void *ctx)
{
    int no = read_kind((struct reader){d, TASK_MAP, fn, ctx});
    return no ? no : read_kind((struct reader){d, TASK_REDUCE, fn, ctx});
}

/* --- clashes ---------------------------------------------------------------------------------- */

struct clash {
    const struct result_difference *d;
    const struct result_file *file;
    bool among_parts; /* `file` is being compared with the parts */
    bool is_part;     /* it is one of them */
};

static int report_clash(void *clash, const struct result_file *files, size_t n)
{
    struct clash *x = clash;
    for (size_t i = 0; i < n; i++) {
        x->is_part |= x->among_parts && files[i].ino == x->file->ino;
        const bool shorter = strlen(files[i].path) <= strlen(x->file->path);
        const struct result_file *f = shorter ? &files[i] : x->file,
                                 *g = shorter ? x->file : &files[i];
        const char next = g->path[strlen(f->path)];
        if (f->ino == g->ino || !g_str_has_prefix(g->path, f->path) || (next && next != '/'))
            continue;
        if (x->d->j->spec->each && (x->among_parts || x->is_part)) {
            x->d->j->defect = arena_printf(&x->d->c->arena,
                                           "MR_OUT/%s has the name of a part, which holds what "
                                           "commands print (add a suffix to $2, or print nothing)",
                                           f->path);
            return -EBADMSG;
        }
        const char *advice =
            !x->d->j->spec->each
                ? "use unique names, for example with $MR_TASK in them"
                : "two items have the same output; write one pattern for their common "
                  "directory, or keep the suffix";
        x->d->j->defect =
            arena_printf(&x->d->c->arena, "MR_OUT/%s was written by %c-%05u and by %c-%05u (%s)",
                         f->path, (char)f->kind, f->task, (char)g->kind, g->task, advice);
        return -EBADMSG;
    }
    return 0;
}

int result_find_clash(const struct result_difference *d, const struct result_file *f)
{
    struct clash x = {d, f, .among_parts = true};
    int no = result_each_part(d, report_clash, &x);
    x.among_parts = false;
    if (no == 0)
        no = result_each_extra(d, report_clash, &x);
    return no ? no : -ESTALE;
}
