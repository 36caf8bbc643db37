/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_backup.h"
#include "cluster/base/proto/backup_outcome.h"
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/duration.h"
#include "cluster/survey/health/age.h"
#include "cluster/survey/health/finding.h"
#include "cluster/survey/records.h"

#define REASON_MAX 300

/* Returns the reason as one line of valid UTF-8, whatever bytes the record holds. */
static char *printable(struct bytes reason)
{
    if (reason.n == 0)
        return g_strdup("no reason given");
    char *text = g_utf8_make_valid((const char *)reason.p, (gssize)MIN(reason.n, REASON_MAX));
    for (char *p = text; *p; p++)
        if (g_ascii_iscntrl(*p))
            *p = ' ';
    return text;
}

/* What follows the news of a failure. */
static char *last_good_text(const struct health_view *v, struct backup_outcome good)
{
    char age[AGE_TEXT_MAX];
    if (good.ended_s == 0)
        return g_strdup("none has succeeded");
    return g_strdup_printf("the last good one was %s ago",
                           age_text(age_of(good.ended_s, v->now_s), age));
}

static void judge_last(const struct health_view *v, struct backup_outcome last,
                       struct backup_outcome good, GArray *ret)
{
    char age[AGE_TEXT_MAX];
    g_autofree char *reason = printable(last.reason), *last_good = last_good_text(v, good);
    age_text(age_of(last.ended_s, v->now_s), age);
    if (last.failed)
        findings_add(ret, HEALTH_WELL, "backup", 0, "the last backup failed %s ago (%s); %s", age,
                     reason, last_good);
    else if (last.reason.n > 0)
        findings_add(ret, HEALTH_WELL, "backup", 0,
                     "the last backup succeeded %s ago, with a warning: %s", age, reason);
    else
        findings_add(ret, HEALTH_WELL, "backup", 0, "the last backup succeeded %s ago", age);
    findings_set_result(ret, last.failed ? "failed" : "ok", age_of(last.ended_s, v->now_s));
}

/* The nodes know which sessions are alive. Without a leader, any that answers has to do. */
static bool was_interrupted(const struct health_view *v)
{
    const struct msg_node_status_reply *best = NULL;
    for (unsigned i = 0; i < v->n; i++)
        if (v->nodes[i].reply && (!best || v->nodes[i].node == v->members->leader))
            best = v->nodes[i].reply;
    return counter_value(best, COUNTER_backup_interrupted, 0);
}

static void judge_interrupted(const struct health_view *v, struct backup_start start,
                              struct backup_outcome good, GArray *ret)
{
    char age[AGE_TEXT_MAX];
    g_autofree char *last_good = last_good_text(v, good);
    findings_add(ret, HEALTH_WELL, "backup", 0,
                 "the last backup was interrupted (it began %s ago); %s",
                 age_text(age_of(start.began_s, v->now_s), age), last_good);
    findings_set_result(ret, "failed", age_of(start.began_s, v->now_s));
}

void health_backup(const struct health_view *v, GArray *ret)
{
    if (!v->records)
        return;
    const struct backup_outcome last =
        backup_outcome_of(record_list_find(v->records, BACKUP_LAST_RECORD));
    const struct backup_outcome good =
        backup_outcome_of(record_list_find(v->records, BACKUP_GOOD_RECORD));
    const struct backup_start start =
        backup_start_of(record_list_find(v->records, BACKUP_BEGUN_RECORD));
    const uint64_t limit = age_limit(v, COUNTER_backup_max_age);
    char text[DURATION_TEXT_MAX], age[AGE_TEXT_MAX];
    if (backup_is_overdue(good, limit, v->now_s))
        findings_add(
            ret, HEALTH_DEGRADED, "backup-overdue", 0,
            "no backup has succeeded within backup-max-age (%s); run: raftfsctl backup DIR",
            duration_text(limit, text));
    if (start.began_s > 0 && was_interrupted(v)) {
        judge_interrupted(v, start, good, ret);
        return;
    }
    if (last.ended_s > 0)
        judge_last(v, last, good, ret);
    if (start.began_s > 0)
        findings_add(ret, HEALTH_WELL, "backup-running", 0, "a backup has been running for %s",
                     age_text(age_of(start.began_s, v->now_s), age));
}
