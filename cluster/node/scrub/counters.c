/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/scrub/counters.h"
#include "cluster/base/proto/backup_outcome.h"
#include "cluster/base/proto/counters.h"
#include "cluster/node/member/clocks.h"
#include "cluster/node/member/membership.h"
#include "cluster/node/member/settings.h"
#include "cluster/node/scrub/pass.h"

/* Does the replica still exist, as far as group 0 knows? */
static bool is_current(struct node *n, const struct scrub_issue *i)
{
    const struct kv_group *row = kv_group(node_group(n, 0)->kv, i->gid);
    return i->node == 0 ||
           (row ? group_home_has(row, i->node) : !membership_was_removed(n, i->node));
}

static struct backup_outcome backup_of(struct node *n, const char *name)
{
    return backup_outcome_of(records_find(kv_record_table(node_group(n, 0)->kv), bytes_str(name)));
}

static bool backup_was_interrupted(struct node *n)
{
    const struct kv *kv = node_group(n, 0)->kv;
    const struct backup_start start =
        backup_start_of(records_find(kv_record_table(kv), bytes_str(BACKUP_BEGUN_RECORD)));
    return start.began_s > 0 && !kv_has_session(kv, start.session);
}

void scrub_counters(struct node *n, struct counter_list *list)
{
    const uint64_t scrub_max_age_s = node_setting(n, SETTING_SCRUB_MAX_AGE);
    const uint64_t backup_max_age_s = node_setting(n, SETTING_BACKUP_MAX_AGE);
    const struct backup_outcome last = backup_of(n, BACKUP_LAST_RECORD),
                                good = backup_of(n, BACKUP_GOOD_RECORD);
    const uint64_t now_s = clocks_now(n) / 1000000000;
    const bool interrupted = backup_was_interrupted(n);
    unsigned damaged = 0, repaired = 0, unverified = 0;
    struct scrub_summary s;
    struct scrub_issue *issues;
    scrub_summary_of(n, &n->scratch, &s);
    for (unsigned i = scrub_issues_now(&s, &n->scratch, &issues); i-- > 0;) {
        if (!is_current(n, &issues[i]))
            continue;
        damaged += scrub_issue_is_open(&issues[i]);
        repaired += issues[i].outcome == SCRUB_REPAIRED;
        unverified += issues[i].absent;
    }
    counter_add(list, COUNTER_scrub_bytes, n->counters.scrub_bytes);
    counter_add(list, COUNTER_scrub_running, s.state.running);
    counter_add(list, COUNTER_scrub_ended, s.state.last_ended);
    counter_add(list, COUNTER_scrub_good_ended, s.state.good_ended);
    counter_add(list, COUNTER_scrub_damaged, damaged);
    counter_add(list, COUNTER_scrub_repaired, repaired);
    counter_add(list, COUNTER_scrub_unverified, unverified);
    counter_add(list, COUNTER_scrub_max_age, scrub_max_age_s);
    counter_add(list, COUNTER_scrub_overdue, scrub_is_overdue(&s.state, scrub_max_age_s, now_s));
    counter_add(list, COUNTER_backup_ended, last.ended_s);
    counter_add(list, COUNTER_backup_good_ended, good.ended_s);
    counter_add(list, COUNTER_backup_failed, last.failed || interrupted);
    counter_add(list, COUNTER_backup_interrupted, interrupted);
    counter_add(list, COUNTER_backup_max_age, backup_max_age_s);
    counter_add(list, COUNTER_backup_overdue, backup_is_overdue(good, backup_max_age_s, now_s));
}
