/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/access_advice.h"

#include <stdlib.h>
#include <string.h>
#include "cluster/base/job_access.h"
#include "mr/base/exit_advice.h"
#include "mr/base/path_within.h"
#include "mr/base/remarks.h"
#include "mr/service/remedy.h"
#include "mr/service/worker/attempt_impl.h"
#include "mr/service/worker/confinement.h"
#include "mr/service/worker/wanted_paths.h"
#include "mr/side_inputs.h"

#define PATHS_MAX  4   /* that one advice adds */
#define NAME_BYTES 100 /* of the path that it names */
/* So that a command is never cut off: an attempt's text also has the reason, and a remark is shorter. */
#define ERROR_BYTES  800
#define REMARK_BYTES 380

/* The namespace does not count what fails before a packet is sent. */
#define SAYS_NO_NETWORK                                                                            \
    "connection refused|network is unreachable|(not|unable to) resolve|name resolution|name or "   \
    "service not known"
#define NO_NETWORK      "a command tried to use the network, but had none"
#define SAYS_NO_LIBRARY "cannot open shared object file: No such file"

struct advice {
    GString *facts;
    struct job_access added;
    bool has_path;
    bool is_reported; /* the command has complained of that path */
};

static bool says(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW | G_REGEX_CASELESS, 0);
}

/* Only the root directory is read: a lookup could hang in a dead mount, and would tell the user what is in
 * directories that are closed to jobs. */
static bool node_has_top_of(const char *path)
{
    g_autofree char *top = g_strndup(path + 1, strcspn(path + 1, "/"));
    g_autoptr(GDir) root = g_dir_open("/", 0, NULL);
    for (const char *name; root && (name = g_dir_read_name(root));)
        if (g_str_equal(name, top))
            return true;
    return false;
}

static bool is_in_own_dir(const struct attempt *a, const char *path)
{
    g_autofree char *real = realpath(a->scratch, NULL);
    return path_is_within(path, real ? real : a->scratch);
}

/* Listing a path below the node's data or keys would show it. */
static bool is_secret(const struct attempt *a, const char *path)
{
    for (const char *const *secret = a->s->o.secrets; secret && *secret; secret++)
        if (path_is_within(path, *secret))
            return true;
    return false;
}

bool attempt_may_be_allowed(const struct attempt *a, const char *path)
{
    return node_has_top_of(path) && !is_secret(a, path) && !wanted_path_is_too_wide(path);
}

static bool is_withheld(struct attempt *a, const struct wanted_path *w, const char *errors)
{
    if (!w->has_evidence || is_in_own_dir(a, w->path) || is_secret(a, w->path))
        return false;
    const enum shown shown = attempt_shows(a, w->path);
    if (shown != SHOWN_NOT)
        return shown == SHOWN_READ_ONLY && w->is_written && w->is_reported &&
               strstr(errors, "Read-only file system");
    /* Commands make their own files there, and a failure may have come before that. */
    if (w->from == WANTED_BY_COMMAND && wanted_path_is_temporary(w) && !w->is_reported &&
        (*errors || w->is_written))
        return false;
    if (node_has_top_of(w->path))
        return true;
    /* Other nodes may have it. But a file of raftfs has got its advice from attempt_hint. */
    return w->from == WANTED_BY_COMMAND && w->is_reported &&
           !side_input_path(a->door->volume, &a->who.reads, w->path);
}

static void name_path(struct advice *d, const struct wanted_path *w)
{
    g_autofree char *cut = g_strndup(w->path, NAME_BYTES);
    g_autofree char *name = g_utf8_make_valid(cut, -1);
    g_string_printf(
        d->facts,
        w->is_written
            ? "commands cannot write to the node's %s%s: use the working directory or $MR_OUT"
            : "commands do not see the node's %s%s: put it into raftfs, and list it in \"files\"",
        name, strlen(w->path) > NAME_BYTES ? "..." : "");
    d->has_path = true;
    d->is_reported = w->is_reported;
}

static void add_paths(struct attempt *a, const GArray *all, bool reported, const char *errors,
                      struct advice *d)
{
    for (guint i = 0; i < all->len && d->added.n_paths < PATHS_MAX; i++) {
        const struct wanted_path *w = &g_array_index(all, struct wanted_path, i);
        if (w->is_reported != reported || !is_withheld(a, w, errors))
            continue;
        g_autofree char *home = shown_paths_expand_home("~", a->who.reads.uid);
        g_autofree char *scope = wanted_path_scope(w, home);
        const bool is_added = scope && job_access_add(&d->added, scope, w->is_written);
        if (!d->has_path && (is_added || reported))
            name_path(d, w);
    }
}

static void advise_paths(struct attempt *a, const char *errors, struct advice *d)
{
    const char *command = a->kind == TASK_MAP ? a->spec->map.text : a->spec->reduce.text;
    g_autoptr(GArray) all =
        wanted_paths_find(&(struct failed_command){.text = command ? command : "",
                                                   .missing = a->missing,
                                                   .hidden = a->hidden,
                                                   .env = a->spec->env,
                                                   .errors = errors});
    add_paths(a, all, true, errors, d); /* The first one is named. */
    add_paths(a, all, false, errors, d);
    if (!d->has_path && (strstr(errors, SAYS_NO_LIBRARY) || strstr(a->msg.text, SAYS_NO_LIBRARY)))
        g_string_assign(
            d->facts, "commands see only the system's libraries: list others in \"files\", or have "
                      "an administrator add their directory with raftfsctl set job-access");
}

static char *command_with(const struct job_access *present, const struct job_access *added)
{
    struct job_access all CLEANUP(job_access_finish) = {0};
    const struct job_access *const lists[] = {present, added};
    for (size_t k = 0; k < ARRAY_LEN(lists); k++) {
        all.network |= lists[k]->network;
        for (unsigned i = 0; i < lists[k]->n_paths; i++)
            (void)job_access_add(&all, lists[k]->paths[i].path, lists[k]->paths[i].writable);
    }
    return job_access_command(&all);
}

/* The first of three forms that has at most `room` bytes. */
static char *with_setting(const struct advice *d, const struct job_access *present, size_t room)
{
    const char *who = d->added.network ? "; an administrator can" : ", or an administrator can";
    g_autofree char *command = command_with(present, &d->added);
    g_autofree char *added = job_access_text(&d->added);
    g_autofree char *whole = g_strdup_printf("%s%s run: %s", d->facts->str, who, command);
    if (strlen(whole) <= room)
        return TAKE(whole);
    g_autofree char *brief = g_strdup_printf(
        "%s%s add this to the list of raftfsctl set job-access: %s", d->facts->str, who, added);
    if (strlen(brief) <= room)
        return TAKE(brief);
    return g_strdup_printf("%s%s allow it with raftfsctl set job-access", d->facts->str, who);
}

/* errors is NULL if no command has failed. NULL: confinement is not to blame. *ret_is_sure: it is more than a guess. */
static char *advise(struct attempt *a, const char *errors, size_t room, bool *ret_is_sure)
{
    *ret_is_sure = false;
    if (!attempt_is_confined(a))
        return NULL;
    g_autoptr(GString) facts = g_string_new(NULL);
    struct advice d = {.facts = facts};
    if (errors)
        advise_paths(a, errors, &d);
    d.added.network = !attempt_has_network(a) &&
                      (attempt_tried_network(a) || (errors && says(SAYS_NO_NETWORK, errors)));
    if (d.added.network)
        g_string_append(facts, facts->len ? "; also, " NO_NETWORK : NO_NETWORK);
    char *text = d.added.network || d.added.n_paths ? with_setting(&d, attempt_access(a), room)
                 : facts->len                       ? g_strdup(facts->str)
                                                    : NULL;
    *ret_is_sure = d.is_reported || d.added.network;
    job_access_finish(&d.added);
    return text;
}

void attempt_advise_access(struct attempt *a, const char *errors, GString *reason)
{
    bool is_sure;
    g_autofree char *advice = advise(a, errors, ERROR_BYTES, &is_sure);
    if (is_sure) {
        exit_advice_remove(reason->str);
        g_string_truncate(reason, strlen(reason->str));
    }
    if (advice)
        g_string_append_printf(reason, REMEDY_MARK "%s", advice);
}

void attempt_warn_of_access(struct attempt *a, const char *errors)
{
    struct remarks r CLEANUP(remarks_finish) = {0};
    g_autofree char *advice = advise(a, a->skipped->len ? errors : NULL, REMARK_BYTES, &(bool){0});
    if (!advice)
        return;
    remarks_add(&r, REMARK_WARNING, REMEDY_TOPIC, "%s", advice);
    attempt_count(a, bytes_str(r.counters[0]), 1, false);
}
