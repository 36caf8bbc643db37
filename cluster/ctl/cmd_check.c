/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl check: do all replicas hold the same? */
#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/refusal.h"
#include "cluster/client/await.h"
#include "cluster/ctl/shard_meter.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/compare.h"
#include "cluster/ctl/compare_text.h"
#include "cluster/survey/members.h"

#define ATTEMPTS      3
#define PAUSE_MS      100
#define ASK_TIMEOUT_S 5 /* for one answer of one node; none of them takes long to make */

/* What a node that is still hashing has said. */
struct progress_report {
    bool exists;
    bool is_search; /* for the keys that differ */
    unsigned shard;
    uint64_t rows, bytes;
};

struct check {
    struct client *client;
    unsigned ask_ms, timeout_s;
    bool as_json;
    struct shard_meter meter;
    struct progress_report slowest; /* since the last pause */
};

/* --- progress --------------------------------------------------------------------------------- */

static void note_progress(struct check *k, const struct msg_check_ask *question,
                          const struct msg_check_pieces *answer)
{
    if (answer->status != ERR_BUSY || (k->slowest.exists && k->slowest.rows <= answer->hashed))
        return;
    k->slowest = (struct progress_report){
        .exists = true,
        .is_search = question->lo.n > 0,
        .rows = answer->hashed,
    };
    if (answer->n_pieces == 1 && answer->pieces[0].at.n == 2) {
        k->slowest.shard = get_be16(answer->pieces[0].at.p);
        k->slowest.bytes = answer->pieces[0].bytes;
    }
}

static void show_progress(struct check *k)
{
    const struct progress_report *p = &k->slowest;
    const unsigned shards = client_shards(k->client);
    if (p->is_search)
        shard_meter_show(&k->meter, shards, shards, 0, "searching for the keys that differ");
    else
        shard_meter_show(&k->meter, MIN(p->shard, shards), shards, p->bytes, NULL);
}

/* --- asking ----------------------------------------------------------------------------------- */

/* One message to one node. 0: an answer of type `want`, in *ret; else told in msg. */
static int ask_node(const struct check *k, uint32_t node, unsigned type, const struct enc *e,
                    unsigned want, struct buf **ret, uint32_t *ret_leader, struct errmsg *msg)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_status refusal;
    struct buf *CLEANUP(buf_unref) body = NULL;
    unsigned got = 0;
    int err = client_ask_node_msg(k->client, node, type, enc_view(e), k->ask_ms, &got, &body, msg);
    if (err < 0)
        return err;
    if (got == want) {
        *ret = TAKE(body);
        return 0;
    }
    if (got != MSG_status || dec_status(buf_bytes(body), &a, &refusal) < 0)
        return errmsg_set(msg, -ERR_INVALID, "its reply is invalid");
    *ret_leader = refusal.leader;
    return refusal_set(msg, refusal.status, node, refusal.detail);
}

static int ask_pieces(void *ctx, uint32_t node, const struct msg_check_ask *m, struct arena *a,
                      struct msg_check_pieces *ret, struct errmsg *msg)
{
    struct enc CLEANUP(enc_finish) e = {0};
    struct buf *CLEANUP(buf_unref) body = NULL;
    uint32_t leader;
    enc_check_ask(&e, m);
    int err = ask_node(ctx, node, MSG_check_ask, &e, MSG_check_pieces, &body, &leader, msg);
    if (err < 0)
        return err;
    struct bytes copy = arena_copy(a, buf_bytes(body));
    if (dec_check_pieces(copy, a, ret) < 0)
        return errmsg_set(msg, -ERR_INVALID, "its reply is invalid");
    note_progress(ctx, m, ret);
    return 0;
}

static void let_time_pass(void *ctx)
{
    struct check *k = ctx;
    if (k->slowest.exists)
        show_progress(k);
    k->slowest.exists = false;
    g_usleep(PAUSE_MS * 1000);
}

/* Has the leader log the entry. Errors are told in msg. */
static int check_start_once(const struct check *k, uint32_t gid, const uint32_t *nodes, unsigned n,
                            uint64_t *ret, struct errmsg *msg)
{
    int err = -ERR_UNREACHABLE;
    uint32_t leader = 0;
    for (unsigned i = 0; i <= n; i++) {
        struct arena CLEANUP(arena_finish) a = {0};
        struct enc CLEANUP(enc_finish) e = {0};
        struct buf *CLEANUP(buf_unref) body = NULL;
        const struct msg_check m = {gid};
        struct msg_check_started reply;
        uint32_t node = leader ? leader : nodes[i % n], hint = 0;
        leader = 0;
        enc_check(&e, &m);
        err = ask_node(k, node, MSG_check, &e, MSG_check_started, &body, &hint, msg);
        if (err == 0 && dec_check_started(buf_bytes(body), &a, &reply) < 0)
            err = errmsg_set(msg, -ERR_INVALID, "n%u: its reply is invalid", node);
        if (err == 0) {
            *ret = reply.index;
            return 0;
        }
        if (err == -ERR_DENIED)
            return errmsg_set(msg, err, "only an administrator may check: use admin.conf");
        leader = hint;
    }
    return err;
}

static int check_start(const struct check *k, uint32_t gid, const uint32_t *nodes, unsigned n,
                       uint64_t *ret, struct errmsg *msg)
{
    uint64_t until_ns = clock_mono_ns() + k->timeout_s * UINT64_C(1000000000);
    for (;;) {
        int err = check_start_once(k, gid, nodes, n, ret, msg);
        if (err == 0 || err == -ERR_DENIED || err == -ERR_INVALID || err == -ERR_TLS ||
            !await_again(until_ns, PAUSE_MS * 1000))
            return err;
    }
}

/* --- the command ------------------------------------------------------------------------------ */

/* The members by ascending id; returns their number. The configuration file may be out of date. */
static int ask_member_ids(const struct check *k, uint32_t ret[NODES_MAX], struct errmsg *msg)
{
    struct members CLEANUP(members_finish) now = {0};
    const uint64_t limit_ns = (k->timeout_s + ASK_TIMEOUT_S) * UINT64_C(1000000000);
    int n = 0, err = members_ask(k->client, clock_mono_ns() + limit_ns, &now, msg);
    if (err < 0)
        return err;
    /* If this fails, a member with an unknown address is reported as not checked. */
    (void)!client_learn_nodes(k->client, now.reply.leader, NULL);
    for (uint32_t i = 0; i < now.reply.n_members && n < NODES_MAX; i++) {
        const struct member *m = &now.reply.members[i];
        if (m->roles == 0)
            continue;
        int at = n++;
        for (; at > 0 && ret[at - 1] > m->node; at--)
            ret[at] = ret[at - 1];
        ret[at] = m->node;
    }
    return n > 0 ? n : errmsg_set(msg, -ERR_INVALID, "the leader reports no members");
}

/* The groups besides group 0, from the first node that answers. */
static int ask_groups(const struct check *k, const uint32_t *nodes, unsigned n, struct arena *a,
                      struct msg_groups_reply *ret, struct errmsg *msg)
{
    int err = -ERR_UNREACHABLE;
    for (unsigned i = 0; i < n; i++) {
        struct enc CLEANUP(enc_finish) e = {0};
        struct buf *CLEANUP(buf_unref) body = NULL;
        const struct msg_groups m = {0};
        uint32_t leader;
        enc_groups(&e, &m);
        err = ask_node(k, nodes[i], MSG_groups, &e, MSG_groups_reply, &body, &leader, msg);
        if (err == 0 && dec_groups_reply(arena_copy(a, buf_bytes(body)), a, ret) == 0)
            return 0;
    }
    return err < 0 ? err : errmsg_set(msg, -ERR_INVALID, "its reply is invalid");
}

/* Compares the replicas of one group, and prints the outcome. */
static int check_group(struct check *k, uint32_t gid, const uint32_t *nodes, unsigned n)
{
    struct errmsg msg = {""};
    uint64_t index = 0;
    if (check_start(k, gid, nodes, n, &index, &msg) < 0)
        return gid ? ctl_error("check: group %u: %s", gid, msg.text)
                   : ctl_error("check: %s", msg.text);
    const struct compare_io io = {
        .ask = ask_pieces,
        .pause = let_time_pass,
        .patience = k->timeout_s * 1000 / PAUSE_MS,
        .ctx = k,
    };
    struct compare *c = g_new(struct compare, 1);
    shard_meter_begin(&k->meter);
    compare_init(c, nodes, n);
    compare_run(c, &io, gid, index);
    for (unsigned i = 1; i < ATTEMPTS && c->is_outdated; i++) {
        if (check_start(k, gid, nodes, n, &index, &msg) < 0)
            break;
        compare_finish(c);
        compare_init(c, nodes, n);
        compare_run(c, &io, gid, index);
    }
    shard_meter_end(&k->meter);
    bool good = c->differences->len == 0 && compare_checked(c) == c->n;
    g_autofree char *text = k->as_json ? compare_json(c, gid, index) : compare_text(c, index);
    if (gid && !k->as_json)
        printf("group %u:%c", gid, good ? ' ' : '\n');
    fputs(text, stdout);
    fflush(stdout);
    compare_finish(c);
    g_free(c);
    return good ? CTL_OK : CTL_FAILED;
}

static int check_all(struct check *k, const uint32_t *nodes, unsigned n)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct msg_groups_reply groups;
    struct errmsg msg = {""};
    int status = check_group(k, 0, nodes, n);
    if (ask_groups(k, nodes, n, &a, &groups, &msg) < 0)
        return ctl_error("check: cannot list the groups: %s", msg.text);
    for (uint32_t i = 0; i < groups.n_groups; i++) {
        const struct group_place *g = &groups.groups[i];
        uint32_t held[VOTERS_MAX];
        for (uint32_t m = 0; m < g->n_held; m++)
            held[m] = g->held[m].node;
        if (g->n_home > 0 && check_group(k, g->gid, held, g->n_held) != CTL_OK)
            status = CTL_FAILED;
    }
    return status;
}

static gboolean json_given;

static int run_check(struct ctl *ctl, char **args)
{
    uint32_t nodes[NODES_MAX];
    struct check k = {ctl->client, MIN(ctl->timeout_s, ASK_TIMEOUT_S) * 1000, ctl->timeout_s,
                      json_given};
    struct errmsg msg = {""};
    const int n = ask_member_ids(&k, nodes, &msg);
    return n > 0 ? check_all(&k, nodes, (unsigned)n) : ctl_error("check: %s", msg.text);
}

const struct ctl_command cmd_check = {
    "check", "compare the replicas of a running cluster",
    "Each replica hashes its state as of one log entry. The report names replicas and keys.\n"
    "The exit status is 0 only if all replicas were checked and are identical.",
    CTL_OPTIONS(CTL_FLAG("json", 'j', &json_given, "Print one JSON object per group")),
    CTL_VERBS({.run = run_check, .connection = CTL_LEADER}),
};
