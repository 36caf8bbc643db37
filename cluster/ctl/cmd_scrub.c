/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl scrub: starts a scrub, waits for it and shows its result. The nodes do the work. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/client/await.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/lost_files.h"
#include "cluster/survey/health/health_pages.h"
#include "cluster/survey/health/health_scrub.h"
#include "cluster/survey/members.h"
#include "cluster/survey/records.h"

#define SECOND_NS   UINT64_C(1000000000)
#define ASK_MS      3000
#define POLL_US     200000
#define PROGRESS_NS (5 * SECOND_NS)
#define STALLED_NS  (60 * SECOND_NS)

/* The scrub's records, as the leader of group 0 has them. */
struct look {
    struct arena arena;
    struct scrub_summary summary;
    uint64_t request; /* index of SCRUB_REQUEST_RECORD; 0: it is absent */
    unsigned shards;
};

static void look_finish_p(struct look *l)
{
    arena_finish(&l->arena);
}

static int look_once(struct client *c, uint64_t deadline_ns, struct look *l, struct errmsg *msg)
{
    struct members CLEANUP(members_finish) members = {0};
    struct msg_record_list_reply list;
    arena_reset(&l->arena);
    int err = members_ask(c, deadline_ns, &members, msg);
    if (err == 0)
        err = record_list_ask(c, members.reply.leader, ASK_MS, &l->arena, &list, msg);
    if (err < 0)
        return err;
    const struct kv_record *request = record_list_find(&list, SCRUB_REQUEST_RECORD);
    scrub_summarize(list.records, list.n_records, &l->arena, &l->summary);
    l->request = request ? request->index : 0;
    l->shards = members.reply.shards;
    return 0;
}

/* The leader may change at any time during the days that a scrub takes. */
static int look_again(const struct ctl *ctl, struct client *c, struct look *l, struct errmsg *msg)
{
    const uint64_t deadline_ns = ctl_deadline(ctl);
    int err;
    do
        err = look_once(c, deadline_ns, l, msg);
    while (err < 0 && await_again(deadline_ns, POLL_US));
    return err;
}

/* --- showing ---------------------------------------------------------------------------------- */

static void print_json(const struct look *l, const GArray *findings)
{
    const struct scrub_summary *s = &l->summary;
    struct json j;
    json_init(&j);
    json_open(&j, NULL, '{');
    if (s->state.last_ended > 0) {
        json_open(&j, "last", '{');
        json_string(&j, "result", scrub_result_name(scrub_result_of(&s->state)));
        json_number(&j, "started", s->state.last_started);
        json_number(&j, "ended", s->state.last_ended);
        json_number(&j, "bytes", s->state.last_bytes);
        json_close(&j, '}');
    } else {
        json_null(&j, "last");
    }
    if (s->state.running) {
        json_open(&j, "running", '{');
        json_number(&j, "started", s->state.started);
        json_number(&j, "shards_done", s->shards_done);
        json_number(&j, "shards", l->shards);
        json_number(&j, "bytes", s->bytes);
        json_close(&j, '}');
    } else {
        json_null(&j, "running");
    }
    json_open(&j, "issues", '[');
    for (guint i = 0; i < findings->len; i++) {
        const struct finding *f = &g_array_index(findings, struct finding, i);
        json_open(&j, NULL, '{');
        json_string(&j, "kind", f->kind);
        json_number_or_null(&j, "node", f->node != 0, f->node);
        json_string(&j, "text", f->text);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    json_close(&j, '}');
    printf("%s\n", j.text->str);
    json_finish(&j);
}

static int show(const struct ctl *ctl, struct client *c, struct look *l, bool as_json)
{
    g_autoptr(GArray) findings = findings_new();
    struct scrub_issue *issues;
    g_autofree struct answers *answers = g_new0(struct answers, 1);
    struct status_node nodes[NODES_MAX];
    answers_ask(c, MIN(ctl_survey_ms(ctl), ASK_MS), answers);
    const unsigned n_nodes = answers_nodes(answers, nodes);
    const bool has_lost = pages_are_lost(nodes, n_nodes);
    bool good = !has_lost;
    if (!as_json)
        scrub_passes_judge(&l->summary, l->shards, clock_wall_ns() / SECOND_NS, has_lost, findings);
    if (has_lost)
        health_pages(nodes, n_nodes, findings);
    answers_finish(answers);
    lost_files_explain(ctl, c, findings);
    unsigned n = scrub_issues_now(&l->summary, &l->arena, &issues);
    for (unsigned i = 0; i < n; i++) {
        scrub_issue_judge(&issues[i], findings);
        good &= !scrub_issue_is_open(&issues[i]) && !issues[i].absent;
    }
    if (as_json)
        print_json(l, findings);
    else if (findings->len == 0)
        printf("no scrub has run yet\n");
    for (guint i = 0; i < findings->len && !as_json; i++)
        printf("%s\n", g_array_index(findings, struct finding, i).text);
    return good ? CTL_OK : CTL_FAILED;
}

/* --- starting and waiting --------------------------------------------------------------------- */

/* Returns once the leader of group 0 has taken the request up. */
static int start(const struct ctl *ctl, struct client *c, struct look *l, struct errmsg *msg)
{
    const uint64_t before = l->request;
    uint8_t unique[8];
    put_le64(unique, clock_wall_ns());
    int err = record_put(c, SCRUB_REQUEST_RECORD, bytes_of(unique, sizeof(unique)),
                         ctl_deadline(ctl), msg);
    if (err == -ERR_DENIED)
        return errmsg_set(msg, err, "only an administrator may start a scrub: use admin.conf");
    const uint64_t deadline_ns = ctl_deadline(ctl);
    while (err == 0 && l->summary.state.request <= before) {
        if (!await_again(deadline_ns, POLL_US))
            return errmsg_set(msg, -ERR_TIMEOUT, "the scrub has not started; see raftfsctl health");
        err = look_again(ctl, c, l, msg);
    }
    return err;
}

static int wait_for_end(const struct ctl *ctl, struct client *c, struct look *l, bool silent,
                        struct errmsg *msg)
{
    const struct scrub_summary *s = &l->summary;
    const uint64_t pass = s->state.pass;
    uint64_t shown_bytes = 0, shown_ns = clock_mono_ns();
    while (s->state.running && s->state.pass == pass) {
        const bool stalled = s->bytes == shown_bytes;
        if (!silent && clock_mono_ns() - shown_ns >= (stalled ? STALLED_NS : PROGRESS_NS)) {
            printf("%u of %u shards, %" PRIu64 " MiB%s\n", s->shards_done, l->shards,
                   s->bytes >> 20, stalled ? "; raftfsctl health shows what it waits for" : "");
            fflush(stdout);
            shown_bytes = s->bytes;
            shown_ns = clock_mono_ns();
        }
        g_usleep(POLL_US);
        int err = look_again(ctl, c, l, msg);
        if (err < 0)
            return errmsg_prefix(msg, err,
                                 "the scrub continues when the cluster is available again");
    }
    return 0;
}

static struct {
    gboolean json, no_wait;
} given;

static int run_scrub(struct ctl *ctl, char **args)
{
    struct look CLEANUP(look_finish) l = {0};
    struct errmsg msg = {""};
    int err = look_again(ctl, ctl->client, &l, &msg);
    if (err == 0 && !given.json && l.summary.state.running)
        printf("a scrub is running already; it is not started again\n");
    if (err == 0)
        err = start(ctl, ctl->client, &l, &msg);
    if (err == 0 && !given.no_wait)
        err = wait_for_end(ctl, ctl->client, &l, given.json, &msg);
    if (err < 0)
        return ctl_error("scrub: %s", msg.text);
    int status = show(ctl, ctl->client, &l, given.json);
    return given.no_wait ? CTL_OK : status;
}

static int run_status(struct ctl *ctl, char **args)
{
    struct look CLEANUP(look_finish) l = {0};
    struct errmsg msg = {""};
    if (look_again(ctl, ctl->client, &l, &msg) < 0)
        return ctl_error("scrub: %s", msg.text);
    return show(ctl, ctl->client, &l, given.json);
}

const struct ctl_command cmd_scrub = {
    "scrub",
    "read all stored data now, and repair a damaged replica",
    "The nodes scrub automatically every scrub-period. This starts a scrub, unless one is\n"
    "running, and waits for it. The exit status is 0 if all replicas are intact or repaired.",
    CTL_OPTIONS(CTL_JSON(&given.json),
                CTL_FLAG("no-wait", 0, &given.no_wait, "Return once it has started")),
    CTL_VERBS({NULL, NULL, 0, 0, run_scrub, CTL_LEADER, "--json --no-wait"},
              {"status", NULL, 0, 0, run_status, CTL_LEADER, "--json",
               "only show the last result, and the progress of a running scrub"}),
};
