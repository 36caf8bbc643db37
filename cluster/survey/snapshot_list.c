/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/snapshot_list.h"

#include <string.h>
#include "cluster/base/proto/counters.h"
#include "cluster/base/text/key_text.h"
#include "cluster/survey/health/age.h"
#include "cluster/survey/health/finding.h"

#define SECOND_NS UINT64_C(1000000000)

uint64_t snapshots_held_bytes(const struct status_groups *groups)
{
    uint64_t sum = 0;
    for (guint i = 0; i < groups->all->len; i++) {
        const struct group_view *g = &g_array_index(groups->all, struct group_view, i);
        if (!g->quorum && status_group_in_use(groups, g->gid))
            return HELD_UNKNOWN;
    }
    for (unsigned i = 0; i < groups->n_nodes; i++)
        if (groups->nodes[i].reply)
            sum += counter_value(groups->nodes[i].reply, COUNTER_history_led_bytes, 0);
    return groups->all->len > 0 ? sum : HELD_UNKNOWN;
}

void snapshot_list_make(const struct msg_record_list_reply *records,
                        const struct status_groups *groups, struct snapshot_list *ret)
{
    snapshot_catalog_read(records ? records->records : NULL, records ? records->n_records : 0,
                          &ret->catalog);
    ret->held_bytes = snapshots_held_bytes(groups);
}

static bool holds_some(const struct snapshot_list *l)
{
    return l->held_bytes > 0 && l->held_bytes != HELD_UNKNOWN;
}

/* --- text ------------------------------------------------------------------------------------- */

void schedule_text(const struct snapshot_schedule *s, GString *out)
{
    const char *separator = "";
    for (enum snapshot_period p = PERIOD_HOUR; p < PERIODS; p++)
        if (s->keep[p] > 0) {
            g_string_append_printf(out, "%s%s=%u", separator, snapshot_period_name(p), s->keep[p]);
            separator = " ";
        }
    if (!separator[0])
        g_string_append(out, "off");
}

static void held_text(const struct snapshot_list *l, GString *out)
{
    char size[SIZE_TEXT];
    unsigned n = l->catalog.n;
    size_text(l->held_bytes, size);
    if (n > 0)
        g_string_append_printf(out, "%u snapshot%s %s of removed or overwritten data", n,
                               n == 1 ? " holds" : "s hold",
                               l->held_bytes == HELD_UNKNOWN ? "an unknown amount" : size);
    else if (holds_some(l))
        g_string_append_printf(out, "no snapshots; %s of removed ones are being freed", size);
    else
        g_string_append(out, "no snapshots");
}

static void summary_text(const struct snapshot_list *l, GString *out)
{
    held_text(l, out);
    g_string_append(out, "; schedule: ");
    schedule_text(&l->catalog.schedule, out);
    g_string_append_c(out, '\n');
}

void snapshot_list_summary(const struct snapshot_list *l, GString *out)
{
    if (l->catalog.n > 0 || holds_some(l) || snapshot_schedule_sum(&l->catalog.schedule) > 0)
        summary_text(l, out);
}

void snapshot_list_text(const struct snapshot_list *l, GString *out)
{
    const struct snapshot_catalog *c = &l->catalog;
    if (c->n > 0)
        g_string_append_printf(out, "%-20s %-10s NAME\n", "TAKEN", "KIND");
    for (unsigned i = 0; i < c->n; i++) {
        const struct snapshot_info *s = &c->all[i];
        g_autoptr(GDateTime) time = g_date_time_new_from_unix_local((gint64)(s->time / SECOND_NS));
        g_autofree char *taken = g_date_time_format(time, "%F %T");
        g_string_append_printf(out, "%-20s %-10s %s\n", taken, snapshot_kind_name(s->kind),
                               s->name);
    }
    summary_text(l, out);
    if (c->failing_since_s > 0)
        g_string_append_printf(out, "the schedule fails: %s\n", c->failure);
}

/* --- JSON ------------------------------------------------------------------------------------- */

void snapshot_json(const struct snapshot_info *s, const char *key, struct json *j)
{
    json_open(j, key, '{');
    json_string(j, "name", s->name);
    json_number(j, "number", s->number);
    json_string(j, "kind", snapshot_kind_name(s->kind));
    json_number(j, "time", s->time / SECOND_NS);
    json_close(j, '}');
}

void schedule_json(const struct snapshot_schedule *s, const char *key, struct json *j)
{
    json_open(j, key, '{');
    for (enum snapshot_period p = PERIOD_HOUR; p < PERIODS; p++)
        json_number(j, snapshot_period_name(p), s->keep[p]);
    json_close(j, '}');
}

void snapshot_list_json(const struct snapshot_list *l, const char *key, struct json *j)
{
    const struct snapshot_catalog *c = &l->catalog;
    json_open(j, key, '{');
    json_number_or_null(j, "held_bytes", l->held_bytes != HELD_UNKNOWN, l->held_bytes);
    schedule_json(&c->schedule, "schedule", j);
    if (c->failing_since_s > 0)
        json_string(j, "schedule_error", c->failure);
    else
        json_null(j, "schedule_error");
    json_open(j, "snapshots", '[');
    for (unsigned i = 0; i < c->n; i++)
        snapshot_json(&c->all[i], NULL, j);
    json_close(j, ']');
    json_close(j, '}');
}

/* --- health ----------------------------------------------------------------------------------- */

void health_snapshots(const struct health_view *v, bool disk_is_short, GArray *ret)
{
    g_autofree struct snapshot_list *l = g_new(struct snapshot_list, 1);
    g_autoptr(GString) held = g_string_new(NULL);
    const struct snapshot_catalog *c = &l->catalog;
    char age[AGE_TEXT_MAX];

    snapshot_list_make(v->records, v->groups, l);
    held_text(l, held);
    if (c->n > 0 && disk_is_short)
        findings_add(ret, HEALTH_DEGRADED, "snapshots-hold-space", 0,
                     "%s, and removing a file frees no space while a snapshot has it; see "
                     "raftfsctl snapshot usage, and snapshot remove --dry-run NAME",
                     held->str);
    else if (c->n > 0 || holds_some(l))
        findings_add(ret, HEALTH_WELL, "snapshots", 0, "%s", held->str);
    if (c->failing_since_s > 0)
        findings_add(ret, HEALTH_DEGRADED, "snapshot-schedule", 0,
                     "scheduled snapshots have been failing for %s: %s",
                     age_text(age_of(c->failing_since_s, v->now_s), age), c->failure);
}
