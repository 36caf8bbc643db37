/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl health: one look tells whether all is well. For people, cron and monitoring systems. */
#include <stdio.h>
#include <time.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/duration.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/lost_files.h"
#include "cluster/setup/cluster_cert.h"
#include "cluster/survey/health/health_certs.h"

#define WAIT_S     600
#define WAIT_S_MAX (UINT64_C(365) * 86400)
#define RETRY_US   200000

/* --wait; a callback of GOption has no other place for it. */
static bool wait_given;
static uint64_t wait_s;        /* 0: no limit was named */
static bool accepts_two_nodes; /* such a cluster never becomes well by waiting */

static gboolean parse_wait(const char *name, const char *value, void *data, GError **error)
{
    guint64 plain = 0;
    wait_given = true;
    if (!value)
        return TRUE;
    if (g_ascii_string_to_unsigned(value, 10, 1, WAIT_S_MAX, &plain, NULL))
        wait_s = plain;
    else if (duration_parse(value, &wait_s) < 0 || wait_s > WAIT_S_MAX)
        wait_s = 0;
    if (wait_s == 0)
        g_set_error(error, G_OPTION_ERROR, G_OPTION_ERROR_BAD_VALUE,
                    "--wait=%s: expected a time such as 90s, 30m or 12h", value);
    return wait_s > 0;
}

/* An administrator answers for the certificates of all clients, which lie beside his configuration.
 * Nodes report those that they really use; the files of removed ones may still be here. */
static void judge_issued(const struct ctl *ctl, struct client *c, GArray *findings)
{
    struct tls_ctx *tls = client_tls(c);
    g_autofree char *dir = g_path_get_dirname(ctl->conf);
    g_autoptr(GArray) all = NULL;
    struct errmsg msg;
    if (!tls || tls_ctx_self(tls)->role != ROLE_ADMIN || cluster_certs(dir, &all, &msg) < 0)
        return;
    for (guint i = 0; i < all->len; i++) {
        const struct cluster_cert *cert = &g_array_index(all, struct cluster_cert, i);
        const struct tls_peer *who = &cert->is.who;
        if (!cert->is.authority && who->role != ROLE_NODE && who->cluster == client_cluster(c) &&
            who->key != tls_ctx_self(tls)->key)
            health_client_cert(cert->name, cert->is.ends, (uint64_t)time(NULL), findings);
    }
}

static GArray *examine(const struct ctl *ctl, struct client *c)
{
    GArray *findings = findings_new();
    struct survey s;
    judge_issued(ctl, c, findings);
    survey_take(c, ctl_survey_ms(ctl), &s);
    survey_judge(&s, findings);
    survey_finish(&s);
    for (guint i = 0; accepts_two_nodes && i < findings->len; i++) {
        struct finding *f = &g_array_index(findings, struct finding, i);
        f->awaited &= !g_str_equal(f->kind, "few-nodes");
    }
    return findings;
}

/* The findings as of the moment when redundancy was back, or when the time was over. */
static GArray *await_redundancy(const struct ctl *ctl, struct client *c)
{
    uint64_t limit_s = wait_s ? wait_s : ctl->timeout_given ? ctl->timeout_s : WAIT_S;
    uint64_t deadline_ns = clock_mono_ns() + limit_s * UINT64_C(1000000000);
    struct wait_report report = {0};
    for (;; g_usleep(RETRY_US)) {
        g_autoptr(GArray) findings = examine(ctl, c);
        if (!findings_awaited(findings) || findings_hopeless(findings))
            return g_steal_pointer(&findings);
        if (clock_mono_ns() >= deadline_ns) {
            (void)ctl_error("health: redundancy is not back after %" G_GUINT64_FORMAT " s",
                            limit_s);
            return g_steal_pointer(&findings);
        }
        wait_report_show(&report, findings, stderr);
    }
}

static int report_health(struct ctl *ctl, bool as_json)
{
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, false);
    if (!c)
        return HEALTH_DOWN;
    g_autoptr(GArray) findings = wait_given ? await_redundancy(ctl, c) : examine(ctl, c);
    lost_files_explain(ctl, c, findings);
    struct json j;
    json_init(&j);
    if (as_json)
        findings_json(findings, &j);
    else
        findings_text(findings, j.text);
    printf(as_json ? "%s\n" : "%s", j.text->str);
    json_finish(&j);
    return wait_given && !findings_awaited(findings) ? CTL_OK : (int)findings_worst(findings);
}

int cmd_health_wait(struct ctl *ctl, unsigned limit_s)
{
    (void)puts("Waiting until the cluster is well:");
    (void)fflush(stdout);
    wait_given = accepts_two_nodes = true;
    wait_s = limit_s;
    return report_health(ctl, false) == CTL_OK ? CTL_OK : CTL_FAILED;
}

static gboolean json_given;

static int run_health(struct ctl *ctl, char **args)
{
    return report_health(ctl, json_given);
}

const struct ctl_command cmd_health = {
    "health",
    "report problems and what to do about them",
    "Exit status: 0 well, 1 degraded (something needs attention), 2 not serving.\n"
    "Well means that any one node may fail now. With --wait the status is 0 as soon as that\n"
    "holds, even if something else needs attention.",
    CTL_OPTIONS(CTL_JSON(&json_given),
                {"wait", 'w', G_OPTION_FLAG_OPTIONAL_ARG | G_OPTION_FLAG_FILENAME,
                 G_OPTION_ARG_CALLBACK, __extension__(void *) parse_wait,
                 "Wait until redundancy is restored (default limit: 10m)", "LIMIT"}),
    CTL_VERBS({NULL, "[--wait[=LIMIT]]", 0, 0, run_health}),
};
