/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl removed: who removed or renamed a path, from the records of all nodes. */
#include <inttypes.h>
#include <limits.h>
#include "cluster/activity/search.h"
#include "cluster/base/text/duration.h"
#include "cluster/base/text/key_text.h"
#include "cluster/ctl/activity_view.h"
#include "cluster/ctl/commands.h"
#include "fs/salvage/path_inodes.h"

#define LIMIT_DEFAULT 50
#define LOOKUP_MS     5000
#define SECONDS_TEXT  19 /* of a time, "2026-11-22T07:47:15" */

/* The answers of all nodes together. */
struct findings {
    GArray *matches; /* struct removed_match, oldest first */
    uint64_t keep_s, since, dropped, damaged;
    bool more;
};

static const struct removed_match *match_at(const GArray *matches, guint i)
{
    return &g_array_index(matches, struct removed_match, i);
}

static int compare(uint64_t x, uint64_t y)
{
    return (x > y) - (x < y);
}

static int by_identity(const void *a, const void *b)
{
    const struct removed_match *x = a, *y = b;
    return compare(x->reporter, y->reporter) ?: compare(x->what->serial, y->what->serial);
}

static int by_time(const void *a, const void *b)
{
    const struct removed_match *x = a, *y = b;
    return compare(x->what->time, y->what->time) ?: by_identity(a, b);
}

/* Leaves the newest of each kind, as each node has done, and of a record that was sent twice one copy. */
static void select_matches(struct findings *f, uint32_t limit)
{
    uint32_t exact = 0, folded = 0;

    g_array_sort(f->matches, by_identity);
    for (guint i = f->matches->len; i-- > 1;)
        if (by_identity(match_at(f->matches, i - 1), match_at(f->matches, i)) == 0)
            g_array_remove_index(f->matches, i);
    g_array_sort(f->matches, by_time);
    for (guint i = f->matches->len; i-- > 0;) {
        uint32_t *seen = match_at(f->matches, i)->what->kind == REMOVED_FOLDED ? &folded : &exact;
        if (++*seen > limit) {
            g_array_remove_index(f->matches, i);
            f->more = true;
        }
    }
}

/* A full ring has lost its older records, even if another node has some of that time. */
static void merge_answers(struct activity_view *v, struct findings *f)
{
    uint64_t complete_since = 0;

    for (struct each *e = v->nodes; e < v->nodes + v->n_nodes; e++) {
        struct msg_removed_found m;
        if (e->error)
            continue;
        if (dec_removed_found(buf_bytes(e->body), &v->arena, &m) < 0 ||
            !removed_found_is_valid(&m)) {
            e->error = errmsg_set(&e->msg, -ERR_INVALID, "malformed reply");
            continue;
        }
        g_array_append_vals(f->matches, m.all, m.n_all);
        f->keep_s = MAX(f->keep_s, m.keep_s);
        f->dropped += m.dropped;
        f->damaged += m.damaged;
        f->more |= m.more != 0;
        if (m.since && (!f->since || m.since < f->since))
            f->since = m.since;
        if (m.full)
            complete_since = MAX(complete_since, m.since);
    }
    f->since = MAX(f->since, complete_since);
}

/* --- output ----------------------------------------------------------------------------------- */

static const char *time_text(struct arena *a, uint64_t ns)
{
    g_autoptr(GString) text = g_string_new(NULL);
    append_time(text, ns);
    return arena_printf(a, "%.*sZ", SECONDS_TEXT, text->str);
}

static struct actor actor_of(const struct removed_match *m)
{
    return (struct actor){m->name, m->from, m->guest, m->what->uid, m->what->pid, m->what->command};
}

static void match_json(struct arena *a, const struct removed_match *m, struct json *j)
{
    static const char *const kinds[] = {
        [REMOVED_FILE] = "unlink",    [REMOVED_DIRECTORY] = "rmdir",
        [REMOVED_RENAMED] = "rename", [REMOVED_EXCHANGED] = "exchange",
        [REMOVED_FOLDED] = "folded",
    };
    const struct actor who = actor_of(m);

    json_open(j, NULL, '{');
    json_string(j, "time", time_text(a, m->what->time));
    actor_json(a, &who, j);
    json_string(j, "kind", kinds[m->what->kind]);
    json_string(j, "path", escaped_name(a, m->what->path));
    if (m->what->to.n)
        json_string(j, "to", escaped_name(a, m->what->to));
    else
        json_null(j, "to");
    json_number(j, "below", m->what->count);
    json_close(j, '}');
}

static void print_json(struct activity_view *v, const struct findings *f)
{
    struct json j;

    json_init(&j);
    json_open(&j, NULL, '{');
    json_open(&j, "records", '[');
    for (guint i = 0; i < f->matches->len; i++)
        match_json(&v->arena, match_at(f->matches, i), &j);
    json_close(&j, ']');
    json_bool(&j, "more", f->more);
    if (f->since)
        json_string(&j, "since", time_text(&v->arena, f->since));
    else
        json_null(&j, "since");
    json_number(&j, "keep_s", f->keep_s);
    json_number(&j, "dropped", f->dropped);
    json_number(&j, "damaged", f->damaged);
    activity_view_json(v, &j);
    json_close(&j, '}');
    puts(j.text->str);
    json_finish(&j);
}

static const char *action_text(struct arena *a, const struct removed_name *r)
{
    const char *path = escaped_name(a, r->path), *to = escaped_name(a, r->to);

    if (r->kind == REMOVED_RENAMED)
        return arena_printf(a, "renamed %s to %s", path, to);
    if (r->kind == REMOVED_EXCHANGED)
        return arena_printf(a, "exchanged %s with %s", path, to);
    if (r->kind == REMOVED_FOLDED)
        return arena_printf(a, "perhaps: removed or renamed %" PRIu64 " names below %s", r->count,
                            path);
    if (r->count)
        return arena_printf(a, "removed %s (with %" PRIu64 " below it)", path, r->count);
    return arena_printf(a, "removed %s", path);
}

static void print_match(struct arena *a, const struct removed_match *m)
{
    const struct actor who = actor_of(m);
    const char *uid = who.uid == ACTIVITY_NO_UID ? "?" : arena_printf(a, "%u", who.uid);
    const char *user = actor_user(a, &who);

    printf("%s  %s  %s  %s%s  %s\n", time_text(a, m->what->time), actor_machine(a, &who),
           user ? arena_printf(a, "%s(%s)", user, uid) : uid,
           who.command.n ? escaped_name(a, who.command) : "?",
           who.pid ? arena_printf(a, "[%u]", who.pid) : "", action_text(a, m->what));
}

static void print_text(struct activity_view *v, const struct findings *f)
{
    for (guint i = 0; i < f->matches->len; i++)
        print_match(&v->arena, match_at(f->matches, i));
    activity_view_warn(v);
    if (f->keep_s == 0) {
        (void)ctl_error("removed: nothing is recorded, because the setting removed-keep is 0, or "
                        "this is a private store");
        return;
    }
    if (f->matches->len == 0)
        (void)ctl_error("removed: no record matches. Give the path without the mount point, and "
                        "--below for what was in a directory; a "
                        "removal takes some seconds to appear");
    if (f->more)
        (void)ctl_error("removed: there are older matches; use --limit or --older-than");
    if (f->dropped)
        (void)ctl_error("removed: records dropped for a full or failing disk: %" PRIu64,
                        f->dropped);
    if (f->damaged)
        (void)ctl_error("removed: damaged files of records: %" PRIu64, f->damaged);
    if (f->since)
        (void)ctl_error("removed: the records go back to %s", time_text(&v->arena, f->since));
}

/* --- the command ------------------------------------------------------------------------------ */

static bool ask_nodes(struct activity_view *v, const char *path, struct msg_removed_find q)
{
    struct enc inodes CLEANUP(enc_finish) = {0};
    struct enc body CLEANUP(enc_finish) = {0};
    const int err = path_inodes(v->client, path, MIN(v->timeout_ms, LOOKUP_MS), &inodes);

    q.path = bytes_str(path);
    q.inodes = enc_view(&inodes);
    enc_removed_find(&body, &q);
    if (!activity_view_ask(v, MSG_removed_find, enc_view(&body), MSG_removed_found))
        return false;
    if (err < 0)
        (void)ctl_error(
            "removed: cannot look the path up, so renamed directories may hide records: %s",
            err_text(err));
    return true;
}

static struct {
    gboolean json, below;
    char *older;
    int limit;
} given = {.limit = LIMIT_DEFAULT};

static int run_removed(struct ctl *ctl, char **args)
{
    struct msg_removed_find q = {.below = given.below != FALSE, .limit = (uint32_t)given.limit};
    if (args[0][0] != '/' || strlen(args[0]) >= PATH_MAX)
        return ctl_usage(
            "removed: expected a path from the filesystem's root, such as /home/ann/a.c");
    if (given.limit < 1 || given.limit > SEARCH_LIMIT_MAX)
        return ctl_usage("removed: --limit must be 1 to %d", SEARCH_LIMIT_MAX);
    if (given.older && duration_parse(given.older, &q.older_s) < 0)
        return ctl_usage("removed: --older-than needs a time such as 30m, 12h or 7d");
    g_autofree char *path = g_canonicalize_filename(args[0] + strspn(args[0], "/"), "/");
    struct activity_view *v CLEANUP(activity_view_destroy) = activity_view_create(ctl, "removed");
    if (!v || !ask_nodes(v, path, q))
        return CTL_FAILED;
    g_autoptr(GArray) matches = g_array_new(FALSE, FALSE, sizeof(struct removed_match));
    struct findings f = {.matches = matches};
    merge_answers(v, &f);
    select_matches(&f, q.limit);
    (given.json ? print_json : print_text)(v, &f);
    return matches->len ? CTL_OK : CTL_FAILED;
}

const struct ctl_command cmd_removed = {
    "removed",
    "show who removed or renamed a file or directory",
    "PATH starts at the filesystem's root, without the mount point. Its parents are found too.\n"
    "The exit status is 0 only if a record was found.",
    CTL_OPTIONS(CTL_FLAG("below", 0, &given.below, "Also show what was removed below PATH"),
                CTL_NUMBER("limit", 0, &given.limit, "N", "Show the newest N records (default 50)"),
                CTL_TEXT("older-than", 0, &given.older, "TIME", "Leave out newer records; e.g. 2d"),
                CTL_JSON(&given.json)),
    CTL_VERBS({NULL, "PATH", 1, 1, run_removed}),
};
