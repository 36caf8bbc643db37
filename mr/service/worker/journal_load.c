/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Gives a task of `each` what earlier attempts have made of its items (TASK_JOURNAL_FILE). An item is left out, and so
 * runs again, if a user has written to the part with what it printed, or has removed or resized one of its files.
 * An item of a resumed batch whose input is gone cannot run again. It keeps resized files, or else the attempt fails.
 */
#include "mr/service/worker/attempt_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "fs/parallel.h"
#include "mr/finished_files.h"
#include "mr/service/worker/compress.h"
#include "mr/task/taskio.h"

#define CHUNK         MIB(1)
#define DEFERRALS_MAX (ATTEMPTS_KEPT / 2) /* The task's record must remember all of them. */

/* The range of an earlier attempt's output that the entries need. */
struct excerpt {
    uint64_t part, part_version;
    uint64_t from, to;
    uint64_t local; /* where it begins in TASK_PRINTED_FILE */
    bool copied, intact;
};

enum output_state { OUTPUT_INTACT, OUTPUT_RESIZED, OUTPUT_LOST };

struct loader {
    struct attempt *a;
    const GPtrArray *entries;
    enum output_state *files; /* of each */
    GHashTable *excerpts;     /* by part */
    int printed;              /* TASK_PRINTED_FILE */
    uint64_t written;
    int write_error;             /* a negative errno */
    struct split_record *inputs; /* of the task, if it must keep their results */
    uint32_t n_inputs;
    const struct split_record *lost; /* one that is gone, like its result */
    /* While an excerpt is copied: */
    const struct excerpt *excerpt;
    uint64_t position;
};

/* --- the output of finished items ------------------------------------------------------------- */

/* 1, 0 or a negative errno. */
static int exists(const struct attempt *a, fs_ino ino, struct volume_attr *ret)
{
    int no = volume_getattr(a->door->volume, ino, ret);
    if (no < 0)
        return no == -ENOENT || no == -ESTALE ? 0 : no;
    return ret->nlink > 0;
}

static int check_files(void *loader, size_t i)
{
    const struct loader *l = loader;
    const struct journal_entry *x = l->entries->pdata[i];
    struct journal_file f;
    struct volume_attr attr;
    int no = 1;
    for (struct dec d = dec_of(x->files); no > 0 && dec_journal_file(&d, &f);)
        if ((no = exists(l->a, f.ino, &attr)) > 0 && attr.size != f.size)
            l->files[i] = OUTPUT_RESIZED;
    if (no <= 0)
        l->files[i] = OUTPUT_LOST;
    return MIN(no, 0);
}

static void widen_excerpt(struct loader *l, const struct journal_entry *x)
{
    struct excerpt *e = g_hash_table_lookup(l->excerpts, &x->part);
    if (!e) {
        e = arena_array(&l->a->arena, 1, sizeof *e);
        *e = (struct excerpt){x->part, x->part_version, x->offset};
        g_hash_table_insert(l->excerpts, &e->part, e);
    }
    e->from = MIN(e->from, x->offset);
    e->to = MAX(e->to, x->offset + x->printed);
}

static void take_bytes(void *loader, const uint8_t *p, size_t n)
{
    struct loader *l = loader;
    const uint64_t from = MAX(l->position, l->excerpt->from),
                   to = MIN(l->position + n, l->excerpt->to);
    if (from < to && !l->write_error) {
        l->write_error = fd_write_all(l->printed, bytes_of(p + (from - l->position), to - from));
        l->written += to - from;
    }
    l->position += n;
}

/* 0 or a negative errno. */
static int read_excerpt(struct loader *l, struct excerpt *e, struct volume_file *part,
                        uint64_t size)
{
    const enum compression how = l->a->spec->out_compression;
    struct expander *expander = how ? expander_create(how, take_bytes, l) : NULL;
    g_autofree uint8_t *buf = g_malloc(CHUNK);
    const uint64_t end = how ? size : e->to;
    int64_t n = 0;
    int ended = 0;
    l->excerpt = e;
    l->position = how ? 0 : e->from;
    for (uint64_t at = l->position; at < end && !ended && !l->write_error; at += (uint64_t)n) {
        n = volume_read(part, buf, MIN(end - at, CHUNK), at);
        if (n <= 0)
            break;
        if (expander)
            ended = expander_write(expander, buf, (size_t)n);
        else
            take_bytes(l, buf, (size_t)n);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): g_autofree frees it */
    expander_destroy(expander);
    e->intact = l->position >= e->to && (!how || ended > 0 || e->part_version == JOURNAL_PART_OPEN);
    return (int)MIN(n, 0);
}

/* Without space for the copy, its items run again. */
static int copy_excerpt(struct loader *l, struct excerpt *e)
{
    struct volume_file *part;
    struct volume_attr attr;
    e->copied = true;
    e->local = l->written;
    int no = attempt_has_space(l->a, e->to - e->from) ? exists(l->a, e->part, &attr) : 0;
    if (no <= 0 || (attr.data_version != e->part_version && e->part_version != JOURNAL_PART_OPEN))
        return MIN(no, 0);
    no = volume_file_open(l->a->door->volume, e->part, O_RDONLY, &l->a->who.owner, &part);
    if (no < 0)
        return no;
    no = read_excerpt(l, e, part, attr.size);
    volume_file_close(part);
    return no;
}

/* Sets *ret if the item's input is gone. 0 or a negative errno. */
static int find_deleted_input(const struct loader *l, const struct journal_entry *x,
                              const struct split_record **ret)
{
    for (uint32_t i = 0; i < l->n_inputs; i++) {
        const struct split_record *s = &l->inputs[i];
        const struct item_key key = item_key_of_file(s);
        if (memcmp(&key, &x->key, sizeof key) != 0)
            continue;
        struct source from CLEANUP(source_close) = {0};
        struct volume_attr attr = {0};
        int no = source_open(l->a->door->volume, attempt_snapshot_of(l->a, s, false), &from);
        if (no == 0)
            no = volume_getattr(from.v, s->ino, &attr);
        if (no < 0 && no != -ENOENT && no != -ESTALE)
            return no;
        if (no < 0 || !attr.nlink || attr.data_version != s->data_version)
            *ret = s;
        break;
    }
    return 0;
}

/* Adds the usable entries to the attempt's journal and to `out`. 0 or a negative errno. */
static int select_entries(struct loader *l, struct enc *out)
{
    int no = parallel_each(l->entries->len, check_files, l);
    for (guint i = 0; i < l->entries->len; i++)
        if (((const struct journal_entry *)l->entries->pdata[i])->printed)
            widen_excerpt(l, l->entries->pdata[i]);
    for (guint i = 0; i < l->entries->len && no == 0 && out->n < 2 * JOURNAL_BYTES_MAX; i++) {
        struct journal_entry x = *(const struct journal_entry *)l->entries->pdata[i];
        struct excerpt *e = x.printed ? g_hash_table_lookup(l->excerpts, &x.part) : NULL;
        if (e && !e->copied)
            no = copy_excerpt(l, e);
        const enum output_state output = e && !e->intact ? OUTPUT_LOST : l->files[i];
        const struct split_record *deleted = NULL;
        if (no == 0 && output != OUTPUT_INTACT)
            no = find_deleted_input(l, &x, &deleted);
        if (deleted && output == OUTPUT_LOST)
            l->lost = deleted;
        if (output == OUTPUT_LOST || (output == OUTPUT_RESIZED && !deleted))
            continue;
        x.offset = e ? e->local + x.offset - e->from : 0;
        journal_add(l->a->journal.earlier, &x);
        enc_journal_entry(out, &x);
    }
    return no;
}

/* --- the task's files ------------------------------------------------------------------------- */

/* The task runs as another user, and the scratch directory keeps all others out. */
static int create(struct loader *l, const char *name)
{
    g_autofree char *path = g_build_filename(l->a->scratch, name, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || fchmod(fd, 0644) < 0)
        l->write_error = -errno;
    return fd;
}

static int write_files(struct attempt *a, const struct journal *saved, uint32_t other_nodes)
{
    struct enc out CLEANUP(enc_finish) = {0};
    g_autoptr(GHashTable) excerpts = g_hash_table_new(g_int64_hash, g_int64_equal);
    struct loader l = {a, saved->entries,
                       arena_array(&a->arena, saved->entries->len, sizeof(enum output_state)),
                       excerpts};
    if (a->rec.resumed && spec_keeps_results(a->spec) && saved->entries->len) {
        int rc = attempt_splits(a, a->task, &l.inputs, &l.n_inputs);
        if (rc < 0)
            return rc;
    }
    int fd = create(&l, TASK_JOURNAL_FILE);
    l.printed = create(&l, TASK_PRINTED_FILE);
    enc_u32(&out, other_nodes);
    int no = select_entries(&l, &out);
    if (!l.write_error)
        l.write_error = fd_write_all(fd, enc_view(&out));
    close_fd(&l.printed);
    close_fd(&fd);
    attempt_touch(a);
    if (l.write_error)
        return attempt_failed(a, -ERR_IO, "copying the saved items to the local disk: %s",
                              strerror(-l.write_error));
    if (no == 0 && l.lost)
        return attempt_failed(
            a, -ERR_FAILED,
            "%.*s was deleted, and its saved output was modified or does not fit on the node's "
            "disk (restore the file, or give the rest to another job)",
            (int)l.lost->path.n, (const char *)l.lost->path.p);
    return no < 0 ? errmsg_set(&a->msg, err_from_errno(-no), "reading the saved items: %s",
                               strerror(-no))
                  : 0;
}

/* The nodes that have not tried the task's failed items, or an error. Only the coordinator knows which of them are
 * alive. If none can take the task, it comes back to a node that has deferred it, which then uses up the tries. */
static int count_other_nodes(struct attempt *a, const struct task_record *t)
{
    struct state_pair *rows;
    struct bytes lo, hi;
    size_t n = 0;
    int others = 0;
    if (!a->spec->skip_bad || task_deferrals(t, a->s->o.node) ||
        task_deferrals(t, 0) >= DEFERRALS_MAX)
        return 0;
    key_registry_range(&a->arena, 'h', &lo, &hi);
    int rc = state_scan(&a->state, &a->arena, lo, hi, &rows, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        const uint32_t node = get_be32(rows[i].key.p + KEY_REGISTRY_HEAD);
        struct worker_record w;
        others += node != a->s->o.node && !task_deferrals(t, node) &&
                  dec_worker_record(rows[i].value, &a->arena, &w) == 0 && !w.stopped;
    }
    return rc < 0 ? rc : others;
}

int attempt_load_journal(struct attempt *a)
{
    if (!attempt_runs_items(a) || a->sampling)
        return 0;
    struct journal *saved CLEANUP(journal_destroy) = journal_create();
    struct state_task t;
    int rc = state_task(&a->state, &a->arena, attempt_job(a), a->epoch, TASK_MAP, a->task, &t);
    if (rc == 0)
        rc = journal_rows_load(&a->state, &a->arena, attempt_job(a), a->epoch, &t.rec, saved);
    const int others = rc < 0 ? rc : count_other_nodes(a, &t.rec);
    if (others < 0)
        return others;
    a->journal.first_id = (uint64_t)g_random_int() << 32 | g_random_int();
    a->journal.planned = t.rec.items;
    a->journal.earlier = journal_create();
    a->journal.stored = g_hash_table_new(bytes_key_hash, bytes_key_equal);
    return write_files(a, saved, (uint32_t)others);
}

void attempt_forget_journal(struct attempt *a)
{
    journal_destroy(a->journal.earlier);
    if (a->journal.stored)
        g_hash_table_unref(a->journal.stored);
    enc_finish(&a->journal.report);
    a->journal = (struct attempt_journal){0};
}
