/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl backup prune. */
#include <stdio.h>
#include "cluster/backup/retention.h"
#include "cluster/backup/settings_file.h"
#include "cluster/base/clock.h"
#include "cluster/ctl/backup_verbs.h"

#define FEW_BASES 20 /* tiered nightly backups have shorter chains */

static int fail(const struct errmsg *msg)
{
    return ctl_error("backup prune: %s", msg->text);
}

static bool counts_periods(const struct backup_args *g)
{
    return g->keep_periods[PERIOD_DAY] || g->keep_periods[PERIOD_WEEK] ||
           g->keep_periods[PERIOD_MONTH];
}

static int read_rules(const struct backup_args *g, struct retention_rules *ret)
{
    bool is_negative = g->keep < 0;
    *ret =
        (struct retention_rules){.newest = (unsigned)MAX(g->keep, 1), .within_s = g->keep_within_s};
    for (enum snapshot_period p = PERIOD_DAY; p < PERIODS; p++) {
        is_negative |= g->keep_periods[p] < 0;
        ret->periods[p] = (unsigned)g->keep_periods[p];
    }
    if (is_negative)
        return ctl_usage("backup prune: a number to keep is negative");
    if (g->keep == 0 && !counts_periods(g))
        return ctl_usage("backup prune: give --keep N, the number of backups to keep (at least 1), "
                         "or --keep-daily, --keep-weekly or --keep-monthly");
    return CTL_OK;
}

/* On standard output, because cron would mail it each night. */
static void suggest_tiers(const struct backup_dir *s, GHashTable *kept)
{
    unsigned n_bases = 0;
    for (guint i = 0; i < s->files->len; i++)
        n_bases += g_hash_table_lookup(kept, s->files->pdata[i]) == retention_as_base;
    if (n_bases > FEW_BASES && 2 * n_bases > g_hash_table_size(kept))
        printf("%u of the %u backups that stay do so only because others build on them; with "
               "backup --tiered, few do\n",
               n_bases, g_hash_table_size(kept));
}

static void print_plan(const struct backup_dir *s, GHashTable *kept)
{
    for (guint i = 0; i < s->files->len; i++) {
        const struct backup_file *f = s->files->pdata[i];
        const char *reason = g_hash_table_lookup(kept, f);
        if (reason)
            printf("would keep   %s: %s\n", f->name, reason);
        else
            printf("would remove %s\n", f->name);
    }
}

static int verify_kept(const struct backup_dir *s, GHashTable *kept)
{
    for (guint i = s->files->len; i-- > 0;) {
        struct backup_file *f = s->files->pdata[i];
        if (!f->has_gaps && g_hash_table_contains(kept, f))
            (void)backup_verify_first(s, f);
    }
    if (backup_report_damage("prune", s) != CTL_OK)
        return ctl_error("backup prune: nothing was removed, because some of the backups to keep "
                         "cannot be restored: take a new one with backup --full, then remove the "
                         "damaged files and those that build on them (raftfsctl backup list %s)",
                         s->dir);
    if (backup_verify_settings("prune", s, kept) != CTL_OK)
        return ctl_error("backup prune: nothing was removed: take a new backup, then remove these "
                         ".settings files; their backups can be restored without them");
    return CTL_OK;
}

static int remove_others(struct backup_dir *s, GHashTable *kept)
{
    g_autoptr(GPtrArray) expired = retention_expired(s, kept);
    struct errmsg msg = {""};
    if (expired->len == 0)
        return CTL_OK;
    if (verify_kept(s, kept) != CTL_OK)
        return CTL_FAILED;
    for (guint i = 0; i < expired->len; i++) {
        const struct backup_file *f = expired->pdata[i];
        if (backup_dir_remove(s, f, &msg) < 0)
            return fail(&msg);
        printf("removed %s\n", f->name);
    }
    return settings_file_prune(s->dir, &msg) < 0 ? fail(&msg) : CTL_OK;
}

int backup_prune(const struct backup_args *g, const char *dir)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    struct retention_rules rules;
    struct errmsg msg = {""};
    if (read_rules(g, &rules) != CTL_OK)
        return CTL_USAGE;
    if (backup_dir_open(dir, g->key, bad, &s, &msg) < 0)
        return fail(&msg);
    int status = backup_report_unreadable("prune", bad);
    if ((g->dry_run ? backup_dir_check_key(s, &msg) : backup_dir_lock(s, &msg)) < 0)
        return fail(&msg);
    g_autoptr(GHashTable) kept = retention_keep(s, &rules, clock_wall_ns());
    if (g->dry_run)
        print_plan(s, kept);
    else if (remove_others(s, kept) != CTL_OK)
        status = CTL_FAILED;
    if (counts_periods(g))
        suggest_tiers(s, kept);
    return status;
}
