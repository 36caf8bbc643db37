/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl session: who mounts the cluster; ends the session of one that does not answer;
 * dismisses reports of lost changes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/key_text.h"
#include "cluster/base/text/refusal.h"
#include "cluster/ctl/commands.h"
#include "cluster/survey/members.h"
#include "cluster/survey/records.h"
#include "cluster/survey/session_list.h"

#define PAUSE_US 50000

static int list(const struct session_list *s, bool timed_out, bool as_json)
{
    struct json j;
    json_init(&j);
    if (as_json)
        (timed_out ? session_list_timed_out_json : session_list_json)(s, &j);
    else
        (timed_out ? session_list_timed_out_text : session_list_text)(s, j.text);
    printf(as_json ? "%s\n" : "%s", j.text->str);
    json_finish(&j);
    return CTL_OK;
}

static const char *name_of(const struct session_seen *s)
{
    return s->name[0] ? s->name : "a client without a name";
}

static bool is_called(const char *full, const char *name)
{
    return strcmp(full, name) == 0 ||
           (g_str_has_prefix(full, "raftfs ") && strcmp(full + strlen("raftfs "), name) == 0);
}

static bool is_sessionless(const struct session_list *s, const char *name)
{
    for (size_t i = 0; i < s->n_mounts; i++)
        if (is_called(s->mounts[i].name, name))
            return true;
    return false;
}

/* The newest with this id or, unless that is NULL, this name. NULL: there is none. */
static const struct session_seen *find_timed_out(const struct session_list *s, uint64_t id,
                                                 const char *name)
{
    for (size_t i = s->n_timed_out; i-- > 0;)
        if (name ? is_called(s->timed_out[i].name, name) : s->timed_out[i].id == id)
            return &s->timed_out[i];
    return NULL;
}

/* By its number or its name, for which a live session comes first. NULL: the error was printed. */
static const struct session_seen *find(const struct session_list *s, const char *which)
{
    const struct session_seen *found = NULL;
    guint64 id;
    if (g_ascii_string_to_unsigned(which, 10, 1, UINT64_MAX, &id, NULL)) {
        found = find_timed_out(s, id, NULL) ?: session_list_find(s, id);
        if (!found)
            (void)ctl_error("session evict: there is no session %s; it may have ended", which);
        return found;
    }
    for (size_t i = 0; i < s->n; i++) {
        if (!is_called(s->all[i].name, which))
            continue;
        if (found) {
            (void)ctl_error("session evict: several sessions are called %s: give the id of one, "
                            "from raftfsctl session list",
                            which);
            return NULL;
        }
        found = &s->all[i];
    }
    if (!found && !is_sessionless(s, which))
        found = find_timed_out(s, 0, which);
    if (!found && is_sessionless(s, which))
        (void)ctl_error("session evict: %s is a guest or a read-only mount, and has no session; "
                        "lock it out with raftfsctl cert revoke",
                        which);
    else if (!found)
        (void)ctl_error(
            "session evict: no session is called %s; raftfsctl session list shows the names",
            which);
    return found;
}

static int end(struct client *c, uint64_t id, uint64_t deadline_ns, struct errmsg *msg)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct arena a CLEANUP(arena_finish) = {0};
    const struct msg_session_evict m = {id};
    struct msg_session_reply reply;
    struct buf *b = NULL;
    enc_session_evict(&e, &m);
    int err =
        members_get(c, MSG_session_evict, enc_view(&e), MSG_session_reply, deadline_ns, &b, msg);
    if (err == 0 && dec_session_reply(buf_bytes(b), &a, &reply) < 0)
        err = errmsg_set(msg, -ERR_INVALID, "unexpected reply from the leader");
    /* A missing session is no error. It may have timed out, or an earlier copy of this request may
     * have ended it, whose answer was lost. */
    if (err == 0 && reply.status && reply.status != ERR_NO_SESSION)
        err = refusal_set(msg, reply.status, 0, BYTES_NONE);
    buf_unref(b);
    return err;
}

/* Waits until the session is no longer listed. Only then has every group heard of its end and
 * released its locks. */
static int await_end(struct client *c, uint64_t id, uint64_t deadline_ns, struct errmsg *msg)
{
    bool listed = true;
    while (listed && clock_mono_ns() < deadline_ns) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct counter *live;
        size_t n;
        int err = client_sessions(c, &a, &live, &n);
        if (err)
            return errmsg_set(msg, err, "it has ended; %s", err_text(err));
        listed = false;
        for (size_t i = 0; i < n; i++)
            listed |= live[i].value == id;
        if (listed)
            g_usleep(PAUSE_US);
    }
    return listed ? errmsg_set(msg, -ERR_TIMEOUT,
                               "it has ended, but a group has not learned that yet, so its locks "
                               "are still held; see raftfsctl status")
                  : 0;
}

/* A mount that timed out repeatedly may have locks and buffers from any of those sessions. */
static int fence_timed_out(const struct ctl *ctl, struct client *c, const struct session_list *s,
                           const char *name, struct errmsg *msg)
{
    int err = 0;
    for (size_t i = 0; i < s->n_timed_out && err == 0; i++)
        if (strcmp(s->timed_out[i].name, name) == 0)
            err = end(c, s->timed_out[i].id, clock_deadline(ctl->timeout_s * UINT64_C(1000)), msg);
    return err;
}

/* The fence of a session that timed out is too late if its mount has gone on with a new one. */
static int report_fence(struct client *c, const struct session_seen *s)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct counter *live;
    size_t n;
    int err = client_sessions(c, &a, &live, &n);
    if (err)
        return ctl_error("session evict: it is fenced, but may have a new session: %s; see "
                         "raftfsctl session list",
                         err_text(err));
    for (size_t i = 0; i < n; i++)
        if (live[i].value > s->id && strcmp(printable_text(&a, live[i].name), s->name) == 0)
            return ctl_error("session evict: %s is back with a new session, which may have taken "
                             "over its locks; "
                             "to end that one, run: raftfsctl session evict %" PRIu64,
                             s->name, live[i].value);
    printf("fenced session %" PRIu64
           " of %s, which had timed out: its locks and unflushed writes are lost\n",
           s->id, name_of(s));
    return CTL_OK;
}

static int evict(struct ctl *ctl, struct client *c, const struct session_list *all,
                 const char *which)
{
    const struct session_seen *s = find(all, which);
    struct errmsg msg = {""};
    if (!s)
        return CTL_FAILED;
    int err = fence_timed_out(ctl, c, all, s->name, &msg);
    uint64_t deadline_ns = clock_mono_ns() + ctl->timeout_s * UINT64_C(1000000000);
    if (err == 0)
        err = end(c, s->id, deadline_ns, &msg);
    if (err == 0)
        err = await_end(c, s->id, deadline_ns, &msg);
    if (err)
        return ctl_error("session evict: %s", msg.text);
    if (find_timed_out(all, s->id, NULL))
        return report_fence(c, s);
    printf("ended session %" PRIu64
           " of %s: its locks are free; its unflushed writes, a second's worth at most, are lost\n",
           s->id, name_of(s));
    return CTL_OK;
}

/* By the time of the newest loss, not by this machine's clock: a later one is reported again. */
static int dismiss(const struct ctl *ctl, struct client *c, const struct delegation_list *l)
{
    uint64_t deadline_ns = clock_mono_ns() + ctl->timeout_s * UINT64_C(1000000000), newest = 0;
    struct errmsg msg = {""};
    uint8_t value[8];
    for (size_t i = 0; i < l->n_losses; i++)
        newest = MAX(newest, l->losses[i].time);
    put_le64(value, newest);
    if (newest > 0 &&
        record_put(c, LOSS_DISMISSED_RECORD, bytes_of(value, sizeof(value)), deadline_ns, &msg) < 0)
        return ctl_error("session dismiss: %s", msg.text);
    puts(newest > 0 ? "dismissed the reports of possible losses" : "no loss is reported");
    return CTL_OK;
}

int cmd_session(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    gboolean as_json = FALSE, timed_out = FALSE;
    const GOptionEntry entries[] = {
        {"json", 'j', 0, G_OPTION_ARG_NONE, &as_json, "list: print a JSON array", NULL},
        {"timed-out", 0, 0, G_OPTION_ARG_NONE, &timed_out,
         "list: show the sessions that have timed out instead", NULL},
        {NULL},
    };
    if (!ctl_parse(ctl, self, entries, &argc, &argv, 1, 2))
        return CTL_USAGE;
    bool lists = strcmp(argv[1], "list") == 0 && argc == 2;
    bool dismisses = strcmp(argv[1], "dismiss") == 0 && argc == 2;
    if (!lists && !dismisses && !(strcmp(argv[1], "evict") == 0 && argc == 3))
        return ctl_usage(
            "session: expected list, or evict and a session's number or name, or dismiss");
    if (timed_out && !lists)
        return ctl_usage("session: --timed-out is an option of list");
    struct client *CLEANUP(client_destroy) c = ctl_connect(ctl, true);
    struct session_list s CLEANUP(session_list_finish) = {0};
    struct errmsg msg = {""};
    if (!c)
        return CTL_FAILED;
    if (session_list_ask(c, ctl->timeout_s * 1000, &s, &msg) < 0)
        return ctl_error("session: %s", msg.text);
    if (dismisses)
        return dismiss(ctl, c, &s.delegations);
    if ((timed_out || !lists) && session_list_ask_timed_out(c, ctl->timeout_s * 1000, &s, &msg) < 0)
        return ctl_error("session: %s", msg.text);
    return lists ? list(&s, timed_out, as_json) : evict(ctl, c, &s, argv[2]);
}
