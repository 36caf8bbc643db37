/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/retention.h"

#include "cluster/base/proto/period.h"

#define MONTHS_BETWEEN_FULL 6
#define SECOND_NS           UINT64_C(1000000000)

const char retention_as_base[] = "base";

static bool lies_in(const struct backup_file *f, enum snapshot_period period, uint64_t time_ns)
{
    return period_of(period, f->head.time_ns) == period_of(period, time_ns);
}

/* --- the base --------------------------------------------------------------------------------- */

struct backup_file *retention_tiered_base(const struct backup_dir *s, struct backup_file *previous,
                                          uint64_t time_ns)
{
    enum snapshot_period ended = PERIOD_MONTH;
    while (ended >= PERIOD_DAY && lies_in(previous, ended, time_ns))
        ended--;
    if (ended < PERIOD_DAY || backup_dir_depth(s, previous) == 0)
        return previous;

    struct backup_file *base = previous, *full = previous;
    for (struct backup_file *f = previous; f; f = backup_dir_base(s, f)) {
        full = f;
        if (lies_in(f, ended, previous->head.time_ns))
            base = f;
    }
    const uint64_t due = period_of(PERIOD_MONTH, full->head.time_ns) + MONTHS_BETWEEN_FULL;
    return ended == PERIOD_MONTH && period_of(PERIOD_MONTH, time_ns) >= due ? NULL : base;
}

/* --- what stays ------------------------------------------------------------------------------- */

static void keep(GHashTable *kept, struct backup_file *f, const char *reason)
{
    if (!g_hash_table_contains(kept, f))
        g_hash_table_insert(kept, f, (char *)reason);
}

/* Those of a cluster without gaps, oldest first. */
static GPtrArray *list_cluster(const struct backup_dir *s, uint64_t cluster)
{
    GPtrArray *files = g_ptr_array_new();
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        if (f->head.cluster == cluster && !f->has_gaps)
            g_ptr_array_add(files, f);
    }
    return files;
}

/* Of the n backups of a period, the first that can be restored. A clock that was behind may have put a later state
 * there, so the earliest state stays, too. If none can be restored one stays all the same, and fails verification:
 * its base may only be mislaid, or cut. */
static void keep_first(const struct backup_dir *s, struct backup_file **files, guint n,
                       const char *reason, GHashTable *kept)
{
    struct backup_file *earliest = NULL;
    for (guint i = 0; i < n; i++) {
        if ((earliest && backup_writes(files[i]) >= backup_writes(earliest)) ||
            backup_dir_depth(s, files[i]) == 0)
            continue;
        if (!earliest)
            keep(kept, files[i], reason);
        earliest = files[i];
    }
    keep(kept, earliest ? earliest : files[0], reason);
}

static void keep_periods(const struct backup_dir *s, const GPtrArray *of_cluster,
                         enum snapshot_period period, unsigned n, uint64_t until_ns,
                         GHashTable *kept)
{
    struct backup_file **files = (struct backup_file **)of_cluster->pdata;
    guint end = of_cluster->len;
    while (end > 0 && files[end - 1]->head.time_ns > until_ns)
        end--;
    for (; end > 0 && n > 0; n--) {
        guint begin = end - 1;
        while (begin > 0 && lies_in(files[begin - 1], period, files[begin]->head.time_ns))
            begin--;
        keep_first(s, files + begin, end - begin, snapshot_period_name(period), kept);
        end = begin;
    }
}

static void keep_latest_state(const struct backup_dir *s, const GPtrArray *of_cluster,
                              GHashTable *kept)
{
    struct backup_file *latest = NULL;
    for (guint i = of_cluster->len; i-- > 0;) {
        struct backup_file *f = of_cluster->pdata[i];
        if ((!latest || backup_writes(f) > backup_writes(latest)) && backup_dir_depth(s, f) > 0)
            latest = f;
    }
    if (latest)
        keep(kept, latest, "latest state");
}

/* Backups in the future would take the places of all others, for years. So what the rules count is counted with and
 * without them: either clock may be the wrong one. */
static void keep_of_cluster(const struct backup_dir *s, uint64_t cluster,
                            const struct retention_rules *rules, uint64_t now_ns, GHashTable *kept)
{
    g_autoptr(GPtrArray) files = list_cluster(s, cluster);
    const uint64_t horizon = backup_horizon(now_ns);
    for (enum snapshot_period p = PERIOD_MONTH; p >= PERIOD_DAY; p--) {
        keep_periods(s, files, p, rules->periods[p], UINT64_MAX, kept);
        keep_periods(s, files, p, rules->periods[p], horizon, kept);
    }
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        const uint64_t age_s = now_ns / SECOND_NS - MIN(now_ns, f->head.time_ns) / SECOND_NS;
        if (f->head.cluster != cluster)
            continue;
        if (backup_dir_is_recent(s, f, rules->newest, UINT64_MAX) ||
            backup_dir_is_recent(s, f, rules->newest, horizon) ||
            (!f->has_gaps && age_s < rules->within_s))
            keep(kept, f, "recent");
    }
    keep_latest_state(s, files, kept);
}

GHashTable *retention_keep(const struct backup_dir *s, const struct retention_rules *rules,
                           uint64_t now_ns)
{
    g_autoptr(GHashTable) clusters = g_hash_table_new(g_int64_hash, g_int64_equal);
    GHashTable *kept = g_hash_table_new(NULL, NULL);
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        if (g_hash_table_add(clusters, &f->head.cluster))
            keep_of_cluster(s, f->head.cluster, rules, now_ns, kept);
    }
    for (guint i = 0; i < s->files->len; i++) {
        struct backup_file *f = s->files->pdata[i];
        if (!g_hash_table_contains(kept, f))
            continue;
        while ((f = backup_dir_base(s, f)) && !g_hash_table_contains(kept, f))
            keep(kept, f, retention_as_base);
    }
    return kept;
}

/* --- what goes -------------------------------------------------------------------------------- */

/* Of the files below this one, the number that is there. */
static unsigned count_bases(const struct backup_dir *s, const struct backup_file *f)
{
    unsigned n = 0;
    while (n < CHAIN_MAX && (f = backup_dir_base(s, f)))
        n++;
    return n;
}

/* Not by time: a base may have a later one. */
GPtrArray *retention_expired(const struct backup_dir *s, GHashTable *kept)
{
    g_autofree unsigned *bases = g_new(unsigned, s->files->len);
    GPtrArray *expired = g_ptr_array_new();
    for (guint i = 0; i < s->files->len; i++)
        bases[i] = count_bases(s, s->files->pdata[i]);
    for (unsigned n = CHAIN_MAX + 1; n-- > 0;)
        for (guint i = s->files->len; i-- > 0;)
            if (bases[i] == n && !g_hash_table_contains(kept, s->files->pdata[i]))
                g_ptr_array_add(expired, s->files->pdata[i]);
    return expired;
}
