/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl session: who mounts the cluster; evicts one that does not answer;
 * dismisses reports of lost changes. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/level.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/await.h"
#include "cluster/ctl/commands.h"
#include "cluster/survey/health/health_evicted.h"
#include "cluster/survey/leader_query.h"
#include "cluster/survey/records.h"
#include "cluster/survey/session_list.h"

#define PAUSE_US     50000
#define MOUNT_PREFIX "raftfs " /* then HOST:DIRECTORY */
#define LOCK_OUT     "raftfsctl cert revoke"
/* Of the sessions of one name that have timed out, so many are recorded as evicted. A laptop may have thousands,
 * which would push other mounts' records out, and only its last one counts. */
#define NAMESAKES_MAX 64

static struct {
    gboolean json, timed_out, continues;
} given;

/* False: the error was printed. */
static bool ask_sessions(const struct ctl *ctl, bool with_timed_out, struct session_list *ret)
{
    const unsigned timeout_ms = ctl->timeout_s * 1000;
    struct errmsg msg = {""};
    if (session_list_ask(ctl->client, timeout_ms, ret, &msg) < 0 ||
        (with_timed_out && session_list_ask_timed_out(ctl->client, timeout_ms, ret, &msg) < 0))
        return ctl_error("session: %s", msg.text), false;
    return true;
}

static int run_list(struct ctl *ctl, char **args)
{
    struct session_list s CLEANUP(session_list_finish) = {0};
    struct json j;
    if (!ask_sessions(ctl, given.timed_out, &s))
        return CTL_FAILED;
    json_init(&j);
    if (given.json)
        (given.timed_out ? session_list_timed_out_json : session_list_json)(&s, &j);
    else
        (given.timed_out ? session_list_timed_out_text : session_list_text)(&s, j.text);
    printf(given.json ? "%s\n" : "%s", j.text->str);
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
           (g_str_has_prefix(full, MOUNT_PREFIX) && strcmp(full + strlen(MOUNT_PREFIX), name) == 0);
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
                        "lock it out with " LOCK_OUT ". A guest's locks belong to the session that "
                        "its node has for all its guests; raftfsctl session list shows its id",
                        which);
    else if (!found)
        (void)ctl_error("session evict: no session is called %s; raftfsctl session list shows the "
                        "names. It may be evicted already; " LOCK_OUT " locks any machine out",
                        which);
    return found;
}

static int end(struct client *c, uint64_t id, uint64_t deadline_ns, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_session_reply reply;
    const int err = LEADER_QUERY(c, deadline_ns, session_evict, &(struct msg_session_evict){id},
                                 session_reply, &a, &reply, msg);
    /* A missing session is no error. It may have timed out, or an earlier copy of this request may
     * have ended it, whose answer was lost. */
    return err == -ERR_NO_SESSION ? 0 : err;
}

/* Waits until the session is no longer listed. Only then has every group heard of its end and
 * released its locks. */
static int await_end(struct client *c, uint64_t id, uint64_t deadline_ns, struct errmsg *msg)
{
    do {
        struct arena a CLEANUP(arena_finish) = {0};
        struct counter *live;
        size_t n;
        int err = client_sessions(c, &a, &live, &n);
        if (err)
            return errmsg_set(msg, err, "it has ended; %s", err_text(err));
        bool listed = false;
        for (size_t i = 0; i < n; i++)
            listed |= live[i].value == id;
        if (!listed)
            return 0;
    } while (await_again(deadline_ns, PAUSE_US));
    return errmsg_set(msg, -ERR_TIMEOUT,
                      "it has ended, but a group has not learned that yet, so its locks are still "
                      "held; see raftfsctl status");
}

struct eviction {
    const struct ctl *ctl;
    struct client *client;
    const struct session_seen *session;
    bool by_name;
    bool fences;   /* the mount is to refuse changes */
    bool was_live; /* result: the last session that was ended had not ended before */
    struct errmsg msg;
};

/* -ERR_NOT_FOUND: the cluster does not know the session any more. */
static int end_and_record(struct eviction *e, uint64_t id)
{
    const struct msg_eviction m = {.op = EVICTION_RECORD, .client = id};
    int err = LEADER_TELL(e->client, ctl_deadline(e->ctl), eviction, &m, &e->msg);
    e->was_live = err == 0;
    return err == -ERR_NO_SESSION ? 0 : err;
}

static int evict_session(struct eviction *e, uint64_t id)
{
    int err = e->fences ? end_and_record(e, id) : end(e->client, id, ctl_deadline(e->ctl), &e->msg);
    if (err == -ERR_NOT_FOUND)
        return errmsg_set(&e->msg, err,
                          "session %" PRIu64 " has ended meanwhile, and nothing is fenced; see "
                          "raftfsctl session list",
                          id);
    return err ? err : await_end(e->client, id, ctl_deadline(e->ctl), &e->msg);
}

/* A mount that timed out repeatedly may have locks and buffers from any of those sessions. */
static int evict_timed_out(struct eviction *e, const struct session_list *all)
{
    unsigned found = 0;
    int err = 0;
    for (size_t i = all->n_timed_out; i-- > 0 && (err == 0 || err == -ERR_NOT_FOUND);) {
        const struct session_seen *s = &all->timed_out[i];
        if (s->id != e->session->id && strcmp(s->name, e->session->name) == 0)
            err = e->fences && found++ < NAMESAKES_MAX
                      ? end_and_record(e, s->id)
                      : end(e->client, s->id, ctl_deadline(e->ctl), &e->msg);
    }
    return err == -ERR_NOT_FOUND ? 0 : err;
}

/* The eviction of a session that had ended is too late if its mount has gone on with a new one. But that may also be
 * another mount in the same place, so it is evicted only if the administrator has given the name. */
static int evict_successor(struct eviction *e)
{
    const struct session_seen *s = e->session;
    struct arena a CLEANUP(arena_finish) = {0};
    struct counter *live;
    size_t n;
    int err = client_sessions(e->client, &a, &live, &n);
    if (err)
        return errmsg_set(&e->msg, err,
                          "it has ended, but its mount may go on with a new session: %s; see "
                          "raftfsctl session list",
                          err_text(err));
    for (size_t i = 0; i < n && err == 0; i++) {
        if (live[i].value <= s->id || strcmp(printable_text(&a, live[i].name), s->name) != 0)
            continue;
        err = e->by_name ? evict_session(e, live[i].value)
                         : errmsg_set(&e->msg, -ERR_FAILED,
                                      "%s is back with a new session, which may change files and "
                                      "have its locks; to evict that one, run: raftfsctl session "
                                      "evict %s%" PRIu64,
                                      s->name, e->fences ? "" : "--continue ", live[i].value);
    }
    return err;
}

static bool is_mount(const struct session_seen *s)
{
    return g_str_has_prefix(s->name, MOUNT_PREFIX);
}

static void warn_of_no_fence(const struct session_seen *s)
{
    if (is_mount(s))
        (void)ctl_error("session evict: warning: the mount is not fenced, and can change files "
                        "again when it returns. A fence needs feature level %d, which this mount "
                        "or the cluster lacks (see raftfsctl upgrade). Before you start its "
                        "programs elsewhere, power it off or lock it out with " LOCK_OUT,
                        LEVEL_11);
    else
        (void)ctl_error("session evict: warning: only mounts are fenced. A node's guests and jobs "
                        "go on with a new session; lock a guest out with " LOCK_OUT
                        ", or a node with raftfsctl node remove");
}

static int run_evict(struct ctl *ctl, char **args)
{
    struct session_list all CLEANUP(session_list_finish) = {0};
    const struct session_seen *s = ask_sessions(ctl, true, &all) ? find(&all, args[0]) : NULL;
    if (!s)
        return CTL_FAILED;
    const bool timed_out = find_timed_out(&all, s->id, NULL);
    struct eviction e = {.ctl = ctl,
                         .client = ctl->client,
                         .session = s,
                         .by_name = is_called(s->name, args[0]),
                         .fences = !given.continues && is_mount(s) &&
                                   client_level(ctl->client) >= LEVEL_11,
                         .was_live = !timed_out};
    if (!given.continues && !e.fences)
        warn_of_no_fence(s);
    int err = evict_timed_out(&e, &all);
    if (err == 0)
        err = evict_session(&e, s->id);
    if (err == 0 && !e.was_live)
        err = evict_successor(&e);
    if (err)
        return ctl_error("session evict: %s", e.msg.text);
    printf("%s session %" PRIu64 " of %s%s: its locks are free; its unflushed writes, a second's "
           "worth at most, are lost\n",
           e.fences ? "fenced" : "ended", s->id, name_of(s),
           timed_out ? ", which had timed out" : "");
    if (e.fences)
        puts("That mount now refuses all changes. To end that, " EVICTION_REMEDY);
    return CTL_OK;
}

/* By the time of the newest loss, not by this machine's clock: a later one is reported again. */
static int run_dismiss(struct ctl *ctl, char **args)
{
    struct session_list s CLEANUP(session_list_finish) = {0};
    if (!ask_sessions(ctl, false, &s))
        return CTL_FAILED;
    const struct delegation_list *l = &s.delegations;
    uint64_t deadline_ns = ctl_deadline(ctl), newest = 0;
    struct errmsg msg = {""};
    uint8_t value[8];
    for (size_t i = 0; i < l->n_losses; i++)
        newest = MAX(newest, l->losses[i].time);
    put_le64(value, newest);
    if (newest > 0 && record_put(ctl->client, LOSS_DISMISSED_RECORD, bytes_of(value, sizeof(value)),
                                 deadline_ns, &msg) < 0)
        return ctl_error("session dismiss: %s", msg.text);
    puts(newest > 0 ? "dismissed the reports of possible losses" : "no loss is reported");
    return CTL_OK;
}

const struct ctl_command cmd_session = {
    "session",
    "list mounts, or end the session of one",
    .options = CTL_OPTIONS(
        CTL_FLAG("json", 'j', &given.json, "Print a JSON array"),
        CTL_FLAG("timed-out", 0, &given.timed_out,
                 "Show those that have timed out, which evict can still fence"),
        CTL_FLAG("continue", 0, &given.continues, "Let the mount go on changing files")),
    .verbs =
        CTL_VERBS({"list", NULL, 0, 0, run_list, CTL_LEADER, "--json --timed-out",
                   "show each session's start, address and name, and if it is slow"},
                  {"evict", "ID|NAME", 1, 1, run_evict, CTL_LEADER, "--continue",
                   "fence a mount: it loses its locks and unflushed writes,\n"
                   "and refuses changes until it is resumed"},
                  {"dismiss", NULL, 0, 0, run_dismiss, CTL_LEADER,
                   .help = "end health's reports that a write-back mount may have lost changes"}),
};
