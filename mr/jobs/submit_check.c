/* SPDX-License-Identifier: Apache-2.0 */
/* What is wrong with a spec comes out when its file is closed, as far as that can be seen then. */
#include "mr/after.h"
#include "mr/input_privacy.h"
#include "mr/jobs/mounted_paths.h"
#include "mr/jobs/submit_impl.h"
#include "mr/destination.h"
#include "mr/preview.h"
#include "mr/side_inputs.h"
#include "mr/rules.h"

#include <errno.h>
#include <string.h>

#define LOOK_MS 2000 /* to look for the inputs: close(2) waits for that */

/* That the place of the result is taken must not come out when the work is done. */
static int check_output(struct submit *s, const struct spec *spec)
{
    struct errmsg why = {0};
    struct destination dest;
    if (!spec->output)
        return 0;
    int rc = destination_find(s->o->v, s->who, spec->output, &s->arena, &dest, &why);
    if (rc == 0)
        rc = destination_check(s->o->v, s->who, &dest, spec->overwrite, &why);
    const int closed = rc ? 0 : destination_is_closed(s->o->v, &dest, s->umask & s->readers);
    s->is_private |= closed > 0;
    if (closed < 0)
        rc = errmsg_set(&why, err_from_errno(-closed), "output: %s: %s", spec->output,
                        strerror(-closed));
    if (rc < 0)
        errmsg_set(&s->msg, rc, "%s:%u: %s", s->file, spec->output_line, why.text);
    return rc;
}

/* When a job is submitted again, the directory of its earlier run moves into .history. So that run is no
 * input of the new one. */
static int check_own(const struct submit *s, const char *path, struct errmsg *why)
{
    char *own = g_strdup_printf("/jobs/%s/", (const char *)s->name.p);
    int rc = !g_str_has_prefix(path, own)
                 ? 0
                 : errmsg_set(why, -ERR_CONFIG,
                              "%s belongs to this job's previous run, which is about to move to "
                              ".history (rename the job, or set output and read from there)",
                              path);
    g_free(own);
    return rc;
}

/* A file may have a name that, taken as a pattern, matches others: a[1].txt matches a1.txt. */
static void explain_brackets(struct submit *s, const struct spec *spec, struct errmsg *why)
{
    for (guint i = 0; i < spec->inputs->len; i++) {
        GPtrArray one = {.pdata = &spec->inputs->pdata[i], .len = 1};
        const char *name = one.pdata[0];
        struct volume_attr a;
        if (!strchr(name, '[') || volume_resolve(s->o->v, s->who, name, false, &a) < 0)
            continue;
        GArray *files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
        const struct glob_request q = {s->o->v, s->who, &one, LOOK_MS,
                                       .rules = glob_rules_of(spec, true)};
        if (glob_inputs(&q, &s->arena, files, NULL) == -ERR_CONFIG)
            errmsg_set(why, -ERR_CONFIG,
                       "input: %s is a file, but as a pattern it matches no file (write [[] for [)",
                       name);
        g_array_unref(files);
    }
}

static int check_columns(struct submit *s, const struct spec *spec, GArray *files,
                         struct errmsg *why)
{
    const struct preview p = {s->o->v, s->who, s->o->task_path, spec, bytes_of(s->text, s->n),
                              files};
    g_autoptr(GString) shown = g_string_new(NULL);
    int rc = preview_input(&p, shown, why);
    if (!spec->check)
        return rc;
    g_autofree char *error = preview_error(shown->str);
    s->preview = arena_copy(&s->arena, bytes_of(shown->str, shown->len));
    s->preview_error = error ? arena_strdup(&s->arena, error) : NULL;
    return rc;
}

/* Refuses inputs if it takes no more than LOOK_MS to see that they are wrong. The coordinator looks
 * again, with the rights of the run. */
static int check_inputs(struct submit *s, const struct spec *spec, struct glob_observer observer)
{
    struct errmsg why = {0};
    GArray *files = g_array_new(FALSE, FALSE, sizeof(struct glob_file));
    const struct glob_request q = {s->o->v,
                                   s->who,
                                   spec->inputs,
                                   LOOK_MS,
                                   .output = spec->output,
                                   .skips_own = spec->incremental,
                                   .rules = glob_rules_of(spec, false),
                                   .observer = observer};
    int rc = glob_inputs(&q, &s->arena, files, &why);
    for (guint i = 0; i < files->len && rc == 0; i++)
        rc = check_own(s, g_array_index(files, struct glob_file, i).path, &why);
    if (rc == 0)
        rc = check_columns(s, spec, files, &why);
    g_array_unref(files);
    if (rc == -ERR_TOO_BIG)
        return 0;
    if (rc == -ERR_CONFIG)
        explain_brackets(s, spec, &why);
    if (rc < 0)
        errmsg_set(&s->msg, rc, "%s:%u: %s", s->file, spec->input_line, why.text);
    return rc;
}

static int check_side(struct submit *s, const struct spec *spec, bool waits,
                      struct input_privacy *privacy)
{
    /* The coordinator does not know this machine's mounts. */
    mounted_paths_judge(privacy, s->who, spec);
    if (waits)
        return 0;
    g_autoptr(GPtrArray) paths = input_privacy_paths(spec);
    input_privacy_add_paths(privacy, s->who, paths);
    struct errmsg why = {0};
    struct split_record *found;
    int rc = side_inputs_find(s->o->v, s->who, spec->files, &s->arena, &found, &why);
    for (guint i = 0; i < spec->files->len && rc == 0; i++)
        rc = check_own(s, ((const struct spec_file *)spec->files->pdata[i])->path, &why);
    if (rc < 0)
        errmsg_set(&s->msg, rc, "%s:%u: %s", s->file, spec->files_line, why.text);
    return rc;
}

int submit_check_circle(struct submit *s)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    const char *name = (const char *)s->name.p;
    bool circle = false;
    int rc = spec_parse(s->file, s->text, s->n, &spec, &s->msg);
    if (rc == 0)
        rc = after_in_circle(&s->st, spec, name, &circle);
    if (rc < 0 || !circle)
        return rc;
    return errmsg_set(&s->msg, -ERR_CONFIG, "%s:%u: after: %s would wait for itself", s->file,
                      spec->after_line, name);
}

/* *ret_waits: other jobs come first. */
static int check_after(struct submit *s, const struct spec *spec, bool *ret_waits)
{
    struct after x = {0};
    int rc = submit_check_circle(s);
    if (rc < 0)
        return rc;
    rc = after_look(&s->st, &s->arena, spec, s->who->uid, &x);
    if (rc < 0)
        return errmsg_set(&s->msg, rc, "%s:%u: after: %s", s->file, spec->after_line, err_text(rc));
    if (x.name && !x.state)
        return errmsg_set(&s->msg, -ERR_CONFIG,
                          "%s:%u: after: you have no job %s (submit it first)", s->file,
                          spec->after_line, x.name);
    if (job_ended(x.state))
        return errmsg_set(&s->msg, -ERR_CONFIG, "%s:%u: after: %s has %s (submit it again first)",
                          s->file, spec->after_line, x.name,
                          x.state == JOB_KILLED ? "been killed" : "failed");
    *ret_waits = x.name;
    return 0;
}

/* Those of later stages must not be missed when the first ones are done. */
static int check_all_side(struct submit *s, const struct spec *first, bool waits,
                          struct input_privacy *privacy)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    int rc = check_side(s, first, waits, privacy);
    for (unsigned i = 1; i < first->stages && rc == 0; i++) {
        struct spec *before CLEANUP(spec_destroy) = TAKE(spec);
        rc = spec_parse_next(s->file, s->text, s->n, before ? before : first, &spec, &s->msg);
        if (rc == 0)
            rc = check_side(s, spec, waits, privacy);
    }
    return rc;
}

/* What other jobs make first cannot be looked for yet. */
static int check_awaited_inputs(struct submit *s, const struct spec *spec)
{
    struct errmsg why = {0};
    int rc = 0;
    for (guint i = 0; i < spec->inputs->len && rc == 0; i++)
        rc = check_own(s, spec->inputs->pdata[i], &why);
    return rc == 0 ? 0 : errmsg_set(&s->msg, rc, "%s:%u: %s", s->file, spec->input_line, why.text);
}

static int check_files(struct submit *s, const struct spec *spec, bool waits)
{
    struct input_privacy privacy CLEANUP(input_privacy_finish) = {s->o->v};
    int rc = waits ? check_awaited_inputs(s, spec)
                   : check_inputs(s, spec, input_privacy_observer(&privacy));
    if (rc == 0)
        rc = check_all_side(s, spec, waits, &privacy);
    /* The preview must not wait for the coordinator to find out. */
    s->is_private = !s->old_rules && (privacy.closed || privacy.error);
    return rc;
}

int submit_check_level(struct submit *s, const char *file, const struct spec *spec)
{
    const unsigned level = client_level(s->st.client);
    if (level >= spec->level)
        return 0;
    return errmsg_set(&s->msg, -ERR_CONFIG,
                      "%s: this needs feature level %u, and the cluster is at %u (%s; or finish "
                      "the upgrade, see raftfs-upgrade(7))",
                      file, spec->level, level, spec->below_level);
}

int submit_check_text(struct submit *s)
{
    struct spec *spec CLEANUP(spec_destroy) = NULL;
    bool waits = false;
    if (!job_name_ok((const char *)s->name.p, s->name.n))
        return errmsg_set(
            &s->msg, -ERR_CONFIG,
            "%s: not a valid job name (ASCII letters, digits, ._+@- and at most %d of them)",
            s->file, JOB_NAME_MAX);
    int rc = spec_parse(s->file, s->text, s->n, &spec, &s->msg);
    if (rc == 0)
        rc = spec_check_encodings(s->file, s->text, s->n, &s->msg);
    if (rc < 0)
        return rc;
    s->old_rules = !level_has_new_rules(client_level(s->st.client));
    spec_use_old_rules(spec, s->old_rules);
    rc = submit_check_level(s, s->file, spec);
    if (rc == 0 && spec->after->len)
        rc = check_after(s, spec, &waits);
    if (rc == 0)
        rc = check_files(s, spec, waits);
    return rc < 0 ? rc : check_output(s, spec);
}

/* Counts this user's entries in the list of active jobs. Submissions at the same time may make a few
 * too many, which does no harm. */
int submit_check_count(struct submit *s, uint32_t user)
{
    struct bytes lo, hi;
    struct state_pair *listed;
    size_t n, his = 0;
    key_registry_range(&s->arena, 'l', &lo, &hi);
    int rc = state_scan(&s->st, &s->arena, lo, hi, &listed, &n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        uint32_t uid;
        his += active_uid(listed[i].value, &uid) && uid == user;
    }
    if (rc < 0 || his < JOBS_OF_USER_MAX)
        return jobs_errno(rc);
    errmsg_set(&s->msg, -ERR_BUSY,
               "%s: you have %zu jobs that have not ended; the limit is %d (wait for one: cat "
               "/jobs/NAME/wait; or end it: echo kill > /jobs/NAME/ctl)",
               s->file, his, JOBS_OF_USER_MAX);
    return -EAGAIN;
}
