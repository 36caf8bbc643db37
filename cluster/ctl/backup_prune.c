/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup prune. */
#include <stdio.h>
#include "cluster/backup/settings_file.h"
#include "cluster/base/clock.h"
#include "cluster/ctl/backup_verbs.h"
#include "cluster/survey/health/age.h"

static int fail(const struct errmsg *msg)
{
    return ctl_error("backup prune: %s", msg->text);
}

/* Adds the recent files, and what they build on. */
static void mark_kept(const struct backup_dir *s, const struct backup_args *g, GHashTable *kept)
{
    const uint64_t now_s = clock_wall_ns() / 1000000000;
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        const bool is_young =
            !f->has_gaps && age_of(f->head.time_ns / 1000000000, now_s) < g->keep_within_s;
        if (!is_young && !backup_dir_is_recent(s, f, (unsigned)g->keep))
            continue;
        while (f && g_hash_table_add(kept, f))
            f = backup_dir_base(s, f);
    }
}

int backup_prune(const struct backup_args *g, const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg = {""};
    if (g->keep < 1)
        return ctl_usage("backup prune: give --keep N, the number of backups to keep (at least 1)");
    if (backup_dir_open(dir, g->key, bad, &s, &msg) < 0)
        return fail(&msg);
    const int status = backup_report_unreadable("prune", bad);
    if (backup_dir_lock(s, &msg) < 0)
        return fail(&msg);
    g_autoptr(GHashTable) kept = g_hash_table_new(NULL, NULL);
    mark_kept(s, g, kept);
    if (g_hash_table_size(kept) == s->files->len)
        return status;
    for (guint i = s->files->len; i-- > 0;) {
        struct backup_file *f = s->files->pdata[i];
        if (!f->has_gaps && g_hash_table_contains(kept, f))
            (void)backup_verify_first(s, f);
    }
    if (backup_report_damage("prune", s) != CTL_OK)
        return ctl_error("backup prune: nothing was removed, because some of the backups to keep "
                         "cannot be restored: take a new one with backup --full, then remove the "
                         "damaged files and those that build on them (raftfsctl backup list %s)",
                         dir);
    if (backup_verify_settings("prune", s, kept) != CTL_OK)
        return ctl_error("backup prune: nothing was removed: take a new backup, then remove these "
                         ".settings files; their backups can be restored without them");
    /* The newest first: what is left after a crash has all that it builds on. */
    for (guint i = s->files->len; i-- > 0;) {
        const struct backup_file *f = s->files->pdata[i];
        if (g_hash_table_contains(kept, f))
            continue;
        if (backup_dir_remove(s, f, &msg) < 0)
            return fail(&msg);
        printf("removed %s\n", f->name);
    }
    return settings_file_prune(dir, &msg) < 0 ? fail(&msg) : status;
}
