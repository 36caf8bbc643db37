/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Removes the output files and logs of an incremental job's superseded attempts. Those of each
 * task's last winner stay, and so does the saved work of unfinished tasks. Attempt numbers only
 * grow, so this is safe even in a deposed coordinator.
 */
#include "mr/work_dir.h"
#include "mr/destination.h"
#include "mr/service/coord/incremental.h"
#include "mr/service/coord/spares.h"
#include "mr/journal_rows.h"
#include "mr/service/task_state.h"

#include <stdio.h>

#define LISTS_PER_SCAN 1000
#define ROWS_PER_TXN   32

struct cleanup {
    struct volume *v;
    const struct coord_job *j;
    struct volume_caller who;
    GHashTable *saved; /* the inodes that the journals of unfinished tasks name */
};

/* As task_first_current; 0: there is no such task. */
static uint32_t first_current(const struct cleanup *t, char kind, uint32_t task)
{
    const struct coord_job *j = t->j;
    if (kind == TASK_MAP)
        return task < j->rec.maps ? task_first_current(&j->maps[task].rec) : 0;
    if (kind == TASK_REDUCE && task >= j->rec.reduces && spec_runs(&j->spec->reduce))
        return UINT32_MAX; /* dropped by adopt_rules; a command never gets more partitions */
    return kind == TASK_REDUCE && task < j->rec.reduces ? task_first_current(&j->reduces[task].rec)
                                                        : 0;
}

static void add_inode(GHashTable *to, fs_ino ino)
{
    g_hash_table_add(to, g_memdup2(&ino, sizeof ino));
}

static int find_saved(struct coord *c, struct cleanup *t, const struct task_record *task)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct journal *saved CLEANUP(journal_destroy) = journal_create();
    int rc = journal_rows_load(&c->state, &a, t->j->name, t->j->rec.epoch, task, saved);
    for (guint i = 0; i < saved->entries->len; i++) {
        const struct journal_entry *x = saved->entries->pdata[i];
        struct journal_file f;
        if (x->printed)
            add_inode(t->saved, x->part);
        for (struct dec d = dec_of(x->files); dec_journal_file(&d, &f);)
            add_inode(t->saved, f.ino);
    }
    return rc;
}

/* r-00003.2 */
static bool is_superseded(const void *cleanup, const char *name)
{
    const struct cleanup *t = cleanup;
    struct volume_attr attr;
    uint32_t task, attempt;
    char kind;
    if (sscanf(name, "%c-%u.%u", &kind, &task, &attempt) != 3 ||
        attempt >= first_current(t, kind, task))
        return false;
    return !g_hash_table_size(t->saved) ||
           (volume_lookup(t->v, t->j->rec.work_dir, name, &attr) == 0 &&
            !g_hash_table_contains(t->saved, &attr.ino));
}

/* tasks/r-00003/2/stderr */
static void remove_task_logs(struct cleanup *t, fs_ino task_dir, uint32_t first)
{
    GArray *names = dir_entries(t->v, task_dir);
    for (guint i = 0; i < names->len; i++) {
        const char *name = g_array_index(names, struct dir_entry, i).name;
        struct volume_attr dir;
        if (!g_ascii_isdigit(*name) || g_ascii_strtoull(name, NULL, 10) >= first ||
            volume_lookup(t->v, task_dir, name, &dir) < 0)
            continue;
        (void)!volume_unlink(t->v, dir.ino, "stderr", &t->who);
        (void)!volume_rmdir(t->v, task_dir, name, &t->who);
    }
    g_array_unref(names);
}

static void remove_logs(struct cleanup *t)
{
    struct volume_attr all, dir;
    if (volume_lookup(t->v, t->j->rec.dir, "tasks", &all) < 0)
        return;
    GArray *names = dir_entries(t->v, all.ino);
    for (guint i = 0; i < names->len; i++) {
        const char *name = g_array_index(names, struct dir_entry, i).name;
        uint32_t task;
        char kind;
        if (sscanf(name, "%c-%u", &kind, &task) == 2 && first_current(t, kind, task) > 1 &&
            volume_lookup(t->v, all.ino, name, &dir) == 0)
            remove_task_logs(t, dir.ino, first_current(t, kind, task));
    }
    g_array_unref(names);
}

/* number: the attempt of a list of files, or the generation of a journal. */
typedef bool is_obsolete_fn(const struct cleanup *t, enum task_kind kind, uint32_t task,
                            uint32_t number);

static void remove_rows(struct coord *c, const struct cleanup *t, enum task_kind kind,
                        struct bytes lo, struct bytes hi, is_obsolete_fn *is_obsolete)
{
    struct scanner s CLEANUP(scanner_finish) = state_scanner(&c->state);
    txn_scan(&s.request, lo, hi, LISTS_PER_SCAN, true);
    for (const struct kv_result *page; (page = scanner_next_page(&s));) {
        struct txn removal CLEANUP(txn_finish) = {0};
        for (uint32_t i = 0, n = 0; i < page->n_pairs; i++) {
            uint32_t task, number;
            key_extra_of(page->pairs[i].key, &task, &number);
            if (is_obsolete(t, kind, task, number)) {
                txn_delete(&removal, page->pairs[i].key);
                n++;
            }
            if (!n || (n < ROWS_PER_TXN && i + 1 < page->n_pairs))
                continue;
            if (txn_run(c->state.client, &removal, c->state.patience_ms, c->state.cancel) < 0)
                return;
            txn_reset(&removal);
            n = 0;
        }
    }
}

static bool is_obsolete_list(const struct cleanup *t, enum task_kind kind, uint32_t task,
                             uint32_t attempt)
{
    return attempt < first_current(t, (char)kind, task) && !spares_hold(t->j, kind, task, attempt);
}

/* The lists of files in $MR_OUT. */
static void remove_extra_lists(struct coord *c, const struct cleanup *t, enum task_kind kind)
{
    struct bytes lo, hi;
    key_extra_range(&c->arena, c->state.shards, t->j->name, t->j->rec.epoch, kind, &lo, &hi);
    remove_rows(c, t, kind, lo, hi, is_obsolete_list);
}

static bool is_obsolete_journal(const struct cleanup *t, enum task_kind kind UNUSED, uint32_t task,
                                uint32_t generation)
{
    return generation < journal_first_generation(&t->j->maps[task].rec);
}

static void remove_journals(struct coord *c, const struct cleanup *t)
{
    const struct coord_job *j = t->j;
    remove_rows(c, t, TASK_MAP,
                key_journal(&c->arena, c->state.shards, j->name, j->rec.epoch, 0, 0, 0),
                key_journal(&c->arena, c->state.shards, j->name, j->rec.epoch, j->rec.maps, 0, 0),
                is_obsolete_journal);
}

static uint64_t count_superseded(const struct state_task *t, uint32_t n)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < n; i++)
        sum += task_first_current(&t[i].rec) - 1;
    return sum;
}

/* An update that has only added tasks leaves nothing to remove, so it lists no directory. */
void incremental_cleanup(struct coord *c, const struct coord_job *j)
{
    g_autoptr(GHashTable) saved = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
    struct cleanup t = {.v = c->door->volume, .j = j, .saved = saved};
    t.who = (struct volume_caller){
        .uid = j->rec.uid, .gid = j->rec.gid, .capable = job_is_privileged(&j->rec)};
    const uint64_t superseded =
        count_superseded(j->maps, j->rec.maps) + count_superseded(j->reduces, j->rec.reduces);
    if (j->spares && j->spares->cleaned_attempts == superseded)
        return;
    for (uint32_t i = 0; j->spec->each && i < j->rec.maps; i++)
        if (!j->maps[i].rec.winner && find_saved(c, &t, &j->maps[i].rec) < 0)
            return;
    const struct file_removal r = {t.v, &t.who, UINT64_MAX, is_superseded, &t};
    if (remove_files(&r, j->rec.work_dir) == 0 && j->spares && !g_hash_table_size(saved))
        j->spares->cleaned_attempts = superseded;
    if (j->spec->incremental)
        remove_logs(&t);
    if (j->spec->each)
        remove_journals(c, &t);
    remove_extra_lists(c, &t, TASK_MAP);
    remove_extra_lists(c, &t, TASK_REDUCE);
}

/* --- results ---------------------------------------------------------------------------------- */

void incremental_remove_result(struct volume *v, fs_ino parent, const char *name,
                               const struct volume_caller *who)
{
    struct destination p = {.path = name, .dir = parent, .name = name};
    if (volume_lookup(v, parent, name, &p.existing) == 0 &&
        destination_check(v, who, &p, true, NULL) == 0)
        remove_dir_as(v, parent, name, who, UINT64_MAX);
}
