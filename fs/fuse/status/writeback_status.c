/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/status/writeback_status.h"

#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/client/eviction.h"
#include "cluster/survey/health/health.h"
#include "fs/data/data.h"
#include "fs/fuse/base/caller_privilege.h"
#include "fs/saved/resume.h"
#include "fs/writeback/writeback.h"

#define MARKS_NAMED    20
#define MARKS_CHECK_MS 1000

#define FIELD(name) offsetof(struct writeback_stats, name)

static const struct figure {
    const char *name, *metric;
    size_t offset;
    const char *help;
} figures[] = {
    {"delegations", "raftfs_writeback_delegations", FIELD(delegations),
     "Shards in which this mount has a write delegation."},
    {"dirty", "raftfs_writeback_dirty_delegations", FIELD(dirty),
     "Delegations under which changes may be logged."},
    {"inodes", "raftfs_writeback_inodes", FIELD(inodes),
     "Files and directories that are delegated."},
    {"log_changes", "raftfs_writeback_log_changes", FIELD(log_changes),
     "Changes that have returned and are not durable yet."},
    {"log_bytes", "raftfs_writeback_log_bytes", FIELD(log_bytes), "Their size."},
    {"logged", "raftfs_writeback_logged_total", FIELD(logged), "Changes that were logged."},
    {"batches", "raftfs_writeback_batches_total", FIELD(batches), "Batches that were stored."},
    {"takes", "raftfs_writeback_takes_total", FIELD(takes), "Requests for delegations."},
    {"refused_takes", "raftfs_writeback_refused_takes_total", FIELD(refused_takes),
     "Requests for delegations that were refused."},
    {"recalls", "raftfs_writeback_recalls_total", FIELD(recalls),
     "Delegations that were recalled."},
    {"returns", "raftfs_writeback_returns_total", FIELD(returns),
     "Delegations that were returned."},
    {"lost_changes", "raftfs_writeback_lost_changes", FIELD(lost_changes),
     "Changes that may be lost. Unless it is 0, the mount refuses all changes."},
};

static uint64_t value_of(const struct writeback_stats *s, const struct figure *f)
{
    uint64_t value;
    memcpy(&value, (const char *)s + f->offset, sizeof(value));
    return value;
}

void writeback_status_text(struct volume *v, bool with_names, GString *out)
{
    struct writeback_stats s;
    if (!volume_get_writeback(v, &s)) {
        g_string_append(out, "state off\n");
        return;
    }
    g_string_append_printf(out, "state %s\n", s.lost_changes ? "lost" : "on");
    g_string_append_printf(out, "log_age_ms %" PRIu64 "\n", s.log_age_ns / 1000000);
    for (size_t i = 0; i < ARRAY_LEN(figures); i++)
        g_string_append_printf(out, "%s %" PRIu64 "\n", figures[i].name, value_of(&s, &figures[i]));
    for (enum direct_reason r = 0; r < DIRECT_REASONS; r++)
        g_string_append_printf(out, "direct_%s %" PRIu64 "\n", direct_reason_name(r), s.direct[r]);
    if (with_names && s.lost_names[0])
        g_string_append_printf(out, "lost_names %s\n", s.lost_names);
}

void writeback_status_metrics(struct volume *v, struct exposition *e)
{
    struct writeback_stats s;
    if (!volume_get_writeback(v, &s))
        return;
    for (const struct figure *f = figures; f < figures + ARRAY_LEN(figures); f++) {
        expose(e, f->metric, g_str_has_suffix(f->metric, "_total") ? COUNTER : GAUGE, f->help);
        expose_value(e, (double)value_of(&s, f), NULL);
    }
    expose(e, "raftfs_writeback_log_age_seconds", GAUGE,
           "Age of the oldest change that is not durable yet.");
    expose_value(e, (double)s.log_age_ns / 1e9, NULL);
    expose(e, "raftfs_writeback_direct_writes_total", COUNTER, "Writes that bypassed the log.");
    for (enum direct_reason r = 0; r < DIRECT_REASONS; r++)
        expose_value(e, (double)s.direct[r], "reason", direct_reason_name(r), NULL);
}

static int unreadable_first(const void *a, const void *b, void *marks)
{
    return (marks_size(marks, *(const fs_ino *)b) > 0) -
           (marks_size(marks, *(const fs_ino *)a) > 0);
}

static void judge_marks(struct volume *v, const char *quoted, GArray *findings)
{
    const struct patience before = patience_begin(MARKS_CHECK_MS);
    g_autoptr(GArray) inos = data_list_marks(v, clock_deadline(MARKS_CHECK_MS));
    struct finding f = {.kind = "writes-lost"};
    patience_end(before);
    g_array_sort_with_data(inos, unreadable_first, volume_marks(v));
    for (guint i = 0; i < MIN(inos->len, MARKS_NAMED); i++) {
        const fs_ino ino = g_array_index(inos, fs_ino, i);
        const bool readable = marks_size(volume_marks(v), ino) == 0;
        f.how = readable ? HEALTH_WELL : HEALTH_DEGRADED;
        f.text = g_strdup_printf("a file has lost writes, and %s on this mount (find %s -inum "
                                 "%" PRIu64 "); to use what is left of it, " MARK_REMEDY,
                                 readable ? "cannot replace another" : "gives EIO", quoted, ino);
        g_array_append_val(findings, f);
    }
    if (inos->len <= 1)
        return;
    f.text = g_strdup_printf("%u files have lost writes; for all of them at once, stop their "
                             "programs and run: " WRITEBACK_RESUME_COMMAND " %s",
                             inos->len, quoted);
    g_array_append_val(findings, f);
}

void writeback_status_judge(struct volume *v, const char *mount_point, GArray *findings)
{
    g_autofree char *quoted = g_shell_quote(mount_point);
    struct writeback_stats s;
    if (client_is_evicted(volume_client(v))) {
        const struct finding evicted = {
            .how = HEALTH_DOWN,
            .kind = "evicted",
            .text = g_strdup_printf("this mount was evicted, and all changes return EIO: stop the "
                                    "programs that now run elsewhere, then "
                                    "run: " WRITEBACK_RESUME_COMMAND " %s",
                                    quoted)};
        g_array_prepend_val(findings, evicted);
    }
    /* With a lost log every fsync fails, and its remedy is that of the marks, too. */
    if (!volume_get_writeback(v, &s) || s.lost_changes == 0) {
        judge_marks(v, quoted, findings);
        return;
    }
    const struct finding f = {
        .how = HEALTH_DOWN,
        .kind = "writeback-lost",
        .text = g_strdup_printf(
            "this mount has lost up to %" PRIu64 " of its last changes%s%s; all "
            "changes and fsync return EIO: check what programs wrote last, then "
            "run: " WRITEBACK_RESUME_COMMAND " %s",
            s.lost_changes, s.lost_names[0] ? ", first names: " : "", s.lost_names, quoted)};
    g_array_prepend_val(findings, f);
}

bool writeback_status_is_xattr(const char *name)
{
    return strcmp(name, WRITEBACK_XATTR) == 0;
}

int writeback_status_command(struct volume *v, const struct volume_caller *who, struct bytes value)
{
    if (!caller_may_administer(who))
        return -EPERM;
    return bytes_eq(value, bytes_str(WRITEBACK_RESUME)) ? data_resume(v) : -EINVAL;
}
