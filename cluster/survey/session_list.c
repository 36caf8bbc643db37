/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/session_list.h"

#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/query.h"
#include "cluster/survey/each.h"
#include "cluster/survey/leader_query.h"

#define SECONDS_TEXT 19   /* of a time, "2026-11-22T07:47:15" */
#define MOUNTS_MS    2000 /* a node that hangs has been waited for once already */

static int list(struct client *c, uint64_t deadline_ns, struct session_list *s, struct errmsg *msg)
{
    struct msg_session_reply reply;
    const int err = LEADER_QUERY(c, deadline_ns, session_list, &(struct msg_session_list){0},
                                 session_reply, &s->arena, &reply, msg);
    if (err < 0)
        return err;
    s->n = reply.n_live;
    s->all = arena_array(&s->arena, s->n + 1, sizeof(*s->all));
    for (size_t i = 0; i < s->n; i++)
        s->all[i] = (struct session_seen){
            .id = reply.live[i].value,
            .name = printable_text(&s->arena, reply.live[i].name),
            .from = "",
        };
    return 0;
}

/* What one node knows: the leader of group 0 where they are, each leader who listens to its group. */
static void add_states(struct session_list *s, const struct msg_session_states_reply *m)
{
    for (uint32_t i = 0; i < m->n_all; i++) {
        const struct session_state *is = &m->all[i];
        struct session_seen *to = (struct session_seen *)session_list_find(s, is->client);
        if (!to)
            continue;
        to->since_ns = is->opened;
        to->listens += is->listens;
        to->slow |= is->slow;
        if (is->from.n)
            to->from = printable_text(&s->arena, is->from);
    }
}

static void ask_states(struct client *c, unsigned timeout_ms, struct session_list *s)
{
    struct enc e CLEANUP(enc_finish) = {0};
    const struct msg_session_states m = {0};
    struct msg_session_states_reply reply;
    struct each all[NODES_MAX];
    enc_session_states(&e, &m);
    unsigned n =
        each_ask(c, MSG_session_states, enc_view(&e), MSG_session_states_reply, timeout_ms, all);
    for (unsigned i = 0; i < n; i++) {
        struct arena a CLEANUP(arena_finish) = {0};
        if (all[i].error == 0 && dec_session_states_reply(buf_bytes(all[i].body), &a, &reply) == 0)
            add_states(s, &reply);
        if (all[i].error == 0)
            delegation_list_ask(&s->delegations, c, all[i].node, MIN(timeout_ms, MOUNTS_MS));
        buf_unref(all[i].body);
    }
}

/* One entry for each node that lists it: a guest that has left a node which hung still has its locks there. */
static void ask_mounts(struct client *c, unsigned timeout_ms, struct session_list *s)
{
    struct enc e CLEANUP(enc_finish) = {0};
    const struct msg_mount_list m = {0};
    g_autoptr(GArray) found = g_array_new(FALSE, FALSE, sizeof(struct mount_seen));
    struct each all[NODES_MAX];
    enc_mount_list(&e, &m);
    unsigned n = each_ask(c, MSG_mount_list, enc_view(&e), MSG_mount_list_reply, timeout_ms, all);
    for (unsigned i = 0; i < n; i++) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct msg_mount_list_reply reply;
        bool answers =
            all[i].error == 0 && dec_mount_list_reply(buf_bytes(all[i].body), &a, &reply) == 0;
        for (uint32_t k = 0; answers && k < reply.n_all; k++) {
            const struct mount_state *is = &reply.all[k];
            const struct mount_seen seen = {.name = printable_text(&s->arena, is->name),
                                            .since_ns = is->since,
                                            .from = printable_text(&s->arena, is->from),
                                            .directory = printable_text(&s->arena, is->directory),
                                            .node = all[i].node};
            g_array_append_val(found, seen);
        }
        buf_unref(all[i].body);
    }
    s->n_mounts = found->len;
    s->mounts = arena_array(&s->arena, s->n_mounts + 1, sizeof(*s->mounts));
    for (guint i = 0; i < found->len; i++)
        s->mounts[i] = g_array_index(found, struct mount_seen, i);
}

int session_list_guests(struct client *c, uint32_t node, unsigned timeout_ms)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_mount_list_reply reply = {0};
    int guests = 0;
    const int err = CLIENT_QUERY(c, node, timeout_ms, mount_list, &(struct msg_mount_list){0},
                                 mount_list_reply, &a, &reply, NULL);
    if (err < 0)
        return err;
    for (uint32_t i = 0; i < reply.n_all; i++)
        guests += reply.all[i].directory.n > 0;
    return guests;
}

static int by_id(const void *a, const void *b)
{
    const struct session_seen *x = a, *y = b;
    return (x->id > y->id) - (x->id < y->id);
}

int session_list_ask(struct client *c, unsigned timeout_ms, struct session_list *ret,
                     struct errmsg *msg)
{
    struct session_list s = {0};
    int err = list(c, clock_mono_ns() + timeout_ms * UINT64_C(1000000), &s, msg);
    if (err) {
        session_list_finish(&s);
        return err;
    }
    qsort(s.all, s.n, sizeof(*s.all), by_id);
    ask_states(c, timeout_ms, &s);
    ask_mounts(c, MIN(timeout_ms, MOUNTS_MS), &s);
    *ret = s;
    return 0;
}

int session_list_ask_timed_out(struct client *c, unsigned timeout_ms, struct session_list *s,
                               struct errmsg *msg)
{
    const struct msg_timed_out_list m = {0};
    struct msg_timed_out_list_reply reply;
    const int err = LEADER_QUERY(c, clock_deadline(timeout_ms), timed_out_list, &m,
                                 timed_out_list_reply, &s->arena, &reply, msg);
    if (err < 0)
        return err;
    s->n_timed_out = reply.n_all;
    s->timed_out = arena_array(&s->arena, s->n_timed_out + 1, sizeof(*s->timed_out));
    for (size_t i = 0; i < s->n_timed_out; i++)
        s->timed_out[i] = (struct session_seen){
            .id = reply.all[i].client,
            .name = printable_text(&s->arena, reply.all[i].name),
            .since_ns = reply.all[i].time,
            .from = "",
        };
    return 0;
}

void session_list_finish(struct session_list *s)
{
    delegation_list_finish(&s->delegations);
    arena_finish(&s->arena);
    *s = (struct session_list){0};
}

const struct session_seen *session_list_find(const struct session_list *s, uint64_t id)
{
    const struct session_seen key = {.id = id};
    return s->n ? bsearch(&key, s->all, s->n, sizeof(*s->all), by_id) : NULL;
}

static void append_since(GString *out, uint64_t ns)
{
    size_t at = out->len;
    append_time(out, ns);
    g_string_truncate(out, at + SECONDS_TEXT);
    g_string_append_c(out, 'Z');
}

static void mount_text(const struct mount_seen *is, GString *out)
{
    g_autoptr(GString) since = g_string_new(NULL);
    append_since(since, is->since_ns);
    g_string_append_printf(out, "%-10s %-20s %-28s %s", "-", since->str, is->from,
                           is->name[0] ? is->name : "raftfs");
    if (is->directory[0])
        g_string_append_printf(out, "  (guest of %s, served by n%u)\n", is->directory, is->node);
    else
        g_string_append(out, "  (read-only)\n");
}

static void mount_json(const struct mount_seen *is, struct json *j)
{
    g_autoptr(GString) since = g_string_new(NULL);
    append_since(since, is->since_ns);
    json_open(j, NULL, '{');
    json_null(j, "session");
    json_string(j, "name", is->name);
    json_string(j, "since", since->str);
    json_string(j, "from", is->from);
    json_number(j, "listens", 0);
    json_bool(j, "slow", false);
    delegation_holder_json(&(struct delegation_holder){0}, j);
    json_string(j, "kind", is->directory[0] ? "guest" : "read-only");
    if (is->directory[0]) {
        json_string(j, "directory", is->directory);
        json_number(j, "node", is->node);
    }
    json_close(j, '}');
}

void session_list_text(const struct session_list *s, GString *out)
{
    g_string_append_printf(out, "%-10s %-20s %-28s %s\n", "SESSION", "SINCE", "FROM", "NAME");
    for (size_t i = 0; i < s->n; i++) {
        const struct session_seen *is = &s->all[i];
        g_autoptr(GString) since = g_string_new(NULL);
        if (is->since_ns)
            append_since(since, is->since_ns);
        g_string_append_printf(out, "%-10" PRIu64 " %-20s %-28s %s%s", is->id,
                               since->len ? since->str : "-", is->from[0] ? is->from : "-",
                               is->name[0] ? is->name : "(has ended)",
                               is->slow ? "  (slow: changes wait for it)" : "");
        const struct delegation_holder held = delegation_list_find(&s->delegations, is->id);
        if (held.delegations > 0) {
            g_string_append(out, "  (");
            delegation_holder_text(&held, out);
            g_string_append_c(out, ')');
        }
        g_string_append_c(out, '\n');
    }
    for (size_t i = 0; i < s->n_mounts; i++)
        mount_text(&s->mounts[i], out);
}

void session_list_json(const struct session_list *s, struct json *j)
{
    json_open(j, NULL, '[');
    for (size_t i = 0; i < s->n; i++) {
        const struct session_seen *is = &s->all[i];
        g_autoptr(GString) since = g_string_new(NULL);
        json_open(j, NULL, '{');
        json_number(j, "session", is->id);
        json_string(j, "name", is->name);
        if (is->since_ns)
            append_since(since, is->since_ns);
        if (since->len)
            json_string(j, "since", since->str);
        else
            json_null(j, "since");
        if (is->from[0])
            json_string(j, "from", is->from);
        else
            json_null(j, "from");
        json_number(j, "listens", is->listens);
        json_bool(j, "slow", is->slow);
        json_string(j, "kind", "session");
        const struct delegation_holder held = delegation_list_find(&s->delegations, is->id);
        delegation_holder_json(&held, j);
        json_close(j, '}');
    }
    for (size_t i = 0; i < s->n_mounts; i++)
        mount_json(&s->mounts[i], j);
    json_close(j, ']');
}

void session_list_timed_out_text(const struct session_list *s, GString *out)
{
    g_string_append_printf(out, "%-10s %-20s %s\n", "SESSION", "ENDED", "NAME");
    for (size_t i = 0; i < s->n_timed_out; i++) {
        g_string_append_printf(out, "%-10" PRIu64 " ", s->timed_out[i].id);
        append_since(out, s->timed_out[i].since_ns);
        g_string_append_printf(out, " %s\n", s->timed_out[i].name);
    }
}

void session_list_timed_out_json(const struct session_list *s, struct json *j)
{
    json_open(j, NULL, '[');
    for (size_t i = 0; i < s->n_timed_out; i++) {
        g_autoptr(GString) ended = g_string_new(NULL);
        append_since(ended, s->timed_out[i].since_ns);
        json_open(j, NULL, '{');
        json_number(j, "session", s->timed_out[i].id);
        json_string(j, "name", s->timed_out[i].name);
        json_string(j, "ended", ended->str);
        json_close(j, '}');
    }
    json_close(j, ']');
}
