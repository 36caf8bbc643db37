/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/backup_settings.h"

#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/settings.h"
#include "cluster/client/await.h"
#include "cluster/client/snapshots.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/leader_query.h"
#include "cluster/survey/records.h"
#include "cluster/survey/snapshot_list.h"

#define RETRY_US 100000

static bool is_schedule(const struct kv_record *r)
{
    return bytes_eq(r->name, bytes_str(SNAPSHOT_SCHEDULE_RECORD));
}

static bool is_carried(const struct kv_record *r)
{
    return r->value.n > 0 &&
           (is_schedule(r) || bytes_has_prefix(r->name, bytes_str(SETTING_RECORDS)));
}

/* A leader lists what it has applied. The list of snapshots is linearizable, so after it a new one lacks nothing. */
int backup_settings_fetch(struct client *c, unsigned timeout_ms, struct arena *a,
                          struct saved_settings *ret, struct errmsg *msg)
{
    struct snapshot_catalog *unused = arena_array(a, 1, sizeof(*unused));
    struct msg_record_list_reply all = {0};
    int err = snapshots_list(c, timeout_ms, NULL, unused, msg);
    if (err == 0)
        err = record_list_ask_leader(c, clock_deadline(timeout_ms), a, &all, msg);
    if (err < 0)
        return err;
    *ret = (struct saved_settings){.records = all.records};
    for (uint32_t i = 0; i < all.n_records; i++)
        if (is_carried(&all.records[i]))
            ret->records[ret->n++] = all.records[i];
    return 0;
}

static char *shell_word(struct bytes value)
{
    g_autofree char *text = g_strndup((const char *)value.p, value.n);
    return text[strspn(text, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS ",@")] ? g_shell_quote(text)
                                                                            : TAKE(text);
}

/* The arguments of raftfsctl that would set it. */
static char *command_of(const struct kv_record *r)
{
    const size_t skip = strlen(SETTING_RECORDS);
    if (!is_schedule(r)) {
        g_autofree char *value = shell_word(r->value);
        return g_strdup_printf("set %.*s %s", (int)(r->name.n - skip),
                               (const char *)r->name.p + skip, value);
    }
    g_autofree struct snapshot_catalog *catalog = g_new(struct snapshot_catalog, 1);
    GString *text = g_string_new("snapshot schedule ");
    snapshot_catalog_read(r, 1, catalog);
    schedule_text(&catalog->schedule, text);
    return g_string_free(text, FALSE);
}

static bool is_due(const struct kv_record *r, enum restore_phase phase)
{
    const bool binds_jobs = bytes_eq(r->name, bytes_str(setting_record(SETTING_JOBS))) ||
                            bytes_eq(r->name, bytes_str(setting_record(SETTING_JOB_ACCESS)));
    return is_carried(r) && binds_jobs == (phase == BEFORE_DATA);
}

/* -ERR_FAILED: the record has another value. */
static int put_if_absent(struct client *c, const struct kv_record *r, unsigned timeout_ms,
                         struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(timeout_ms);
    const struct msg_record_set m = {.name = r->name, .expect = 0, .value = r->value};
    int err;
    do
        err = LEADER_TELL(c, deadline_ns, record_set, &m, msg);
    while (err == -ERR_BUSY && await_again(deadline_ns, RETRY_US));
    return err;
}

int backup_settings_apply(struct client *c, struct saved_settings saved, enum restore_phase phase,
                          unsigned timeout_ms, struct errmsg *msg)
{
    int err = 0;
    for (uint32_t i = 0; i < saved.n; i++) {
        if (!is_due(&saved.records[i], phase))
            continue;
        g_autofree char *command = command_of(&saved.records[i]);
        if (err == 0)
            err = put_if_absent(c, &saved.records[i], timeout_ms, msg);
        if (err == -ERR_FAILED) {
            (void)ctl_error("restore: skipped, as this cluster has its own value: %s", command);
            err = 0;
        } else {
            (void)ctl_error("restore: %s: %s", err < 0 ? "not applied" : "applied", command);
        }
    }
    return err < 0 ? errmsg_set(msg, err, "cannot apply the settings: %s", msg->text) : 0;
}
