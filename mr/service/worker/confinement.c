/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/confinement.h"

#include <poll.h>
#include <string.h>
#include "mr/service/worker/attempt_impl.h"
#include "mr/service/worker/confiner.h"
#include "mr/service/worker/named_paths.h"

#define MOUNT_PAUSE_MS 100

struct attempt_confinement {
    struct job_access access;
    struct shown_paths paths;
    struct job_network *network; /* NULL: it has the node's */
};

/* --- deciding --------------------------------------------------------------------------------- */

bool attempt_runs_user_code(const struct attempt *a)
{
    const struct spec *s = a->spec;
    if (a->kind == TASK_REDUCE)
        return s->reduce.builtin == BUILTIN_NONE;
    return s->map.builtin == BUILTIN_NONE || s->combiner || s->reduce.library;
}

char *attempt_scratch_parent(const struct attempt *a)
{
    const char *open_dir = a->s->confiner->open_dir;
    return open_dir && attempt_runs_user_code(a) ? g_strdup(open_dir)
                                                 : g_build_filename(a->s->o.data, "tmp", NULL);
}

/* The owner of a private store can do all that its jobs could. */
static bool is_own_job(const struct attempt *a)
{
    const struct mr_service *s = a->s;
    return s->o.private_store &&
           (s->own_uid == 0 ? job_is_privileged(&a->rec) : a->rec.uid == s->own_uid);
}

static bool needs_confinement(const struct attempt *a)
{
    return !a->spec->old_rules && attempt_runs_user_code(a) && !is_own_job(a) &&
           a->s->confiner->state != MR_IN_CONTAINER;
}

static int make_tmp(struct attempt *a)
{
    const int no = attempt_create_subdir(a, TASK_TMP_DIR, 01777);
    return no < 0 ? errmsg_set(&a->msg, -ERR_IO, "directory for /tmp: %s", strerror(-no)) : 0;
}

/* Its commands and `env`; g_free. */
static char *text_with_paths(const struct attempt *a)
{
    const struct spec *s = a->spec;
    const char *command = a->kind == TASK_MAP ? s->map.text : s->reduce.text;
    GString *text = g_string_new(command);
    if (s->combiner)
        g_string_append_printf(text, "\n%s", s->combiner);
    for (guint i = 0; i < s->env->len; i++)
        g_string_append_printf(text, "\n%s", (const char *)s->env->pdata[i]);
    return g_string_free(text, FALSE);
}

static int show_mounts(struct attempt *a, GPtrArray *paths)
{
    g_autofree char *text = text_with_paths(a);
    for (unsigned round = 0; !attempt_stopped(a); round++) {
        g_autofree char *late =
            cluster_mounts_list(a->s->confiner->mounts, a->fork_server, text, paths);
        if (!late)
            return 0;
        if (round == 0)
            service_log(a->s, LOG_INFO, "task waits job=%s reason=\"%s is not ready\"", a->job,
                        late);
        poll(&(struct pollfd){a->cancel.fd, POLLIN, 0}, 1, MOUNT_PAUSE_MS);
    }
    return -ERR_CANCELED;
}

static int prepare(struct attempt *a, struct attempt_confinement *c)
{
    struct confiner *confiner = a->s->confiner;
    int rc = make_tmp(a);
    if (rc == 0 && confiner->state == MR_CANNOT_CONFINE) {
        rc = confiner_try_again(a->s, a->fork_server, !c->access.network, &a->msg);
        a->end.fatal = rc < 0 && rc != -ERR_UNREACHABLE;
    }
    if (rc == 0 && !c->access.network)
        rc = job_networks_get(confiner->networks, a->fork_server, a->job, &a->rec, &c->network,
                              &a->msg);
    return rc < 0 ? rc : show_mounts(a, c->paths.writable);
}

int attempt_confine(struct attempt *a)
{
    struct job_access access = {0};
    if (!needs_confinement(a))
        return 0;
    service_job_access(a->s, &access);
    if (access.all) {
        job_access_finish(&access);
        return 0;
    }
    struct attempt_confinement *c = a->confinement = g_new0(struct attempt_confinement, 1);
    c->access = access;
    shown_paths_init(&c->paths, &a->s->o, &access, a->who.reads.uid);
    const int rc = prepare(a, c);
    /* The command is not to blame for a slow mount, nor for the end of the fork server. */
    attempt_touch(a);
    if (rc == 0 || rc == -ERR_UNREACHABLE || rc == -ERR_CANCELED)
        return rc;
    return attempt_failed(a, -ERR_FAILED, "%s", a->msg.text);
}

void attempt_forget_confinement(struct attempt *a)
{
    struct attempt_confinement *c = TAKE(a->confinement);
    if (!c)
        return;
    job_access_finish(&c->access);
    shown_paths_finish(&c->paths);
    job_network_unref(c->network);
    g_free(c);
}

/* --- what was decided ------------------------------------------------------------------------- */

bool attempt_is_confined(const struct attempt *a)
{
    return a->confinement != NULL;
}

bool attempt_has_network(const struct attempt *a)
{
    return !a->confinement || !a->confinement->network;
}

bool attempt_tried_network(const struct attempt *a)
{
    return !attempt_has_network(a) && job_network_was_missed(a->confinement->network);
}

enum shown attempt_shows(const struct attempt *a, const char *path)
{
    return a->confinement ? shown_paths_find(&a->confinement->paths, path) : SHOWN_WRITABLE;
}

const struct job_access *attempt_access(const struct attempt *a)
{
    return &a->confinement->access;
}

void attempt_pass_confinement(const struct attempt *a, GPtrArray *argv, int *fds, unsigned *n)
{
    const struct attempt_confinement *c = a->confinement;
    if (!c)
        return;
    confiner_add_arguments(argv, &c->paths, c->network ? (int)*n : 0, a->spec->memory);
    attempt_pass_named_paths(a, argv);
    if (c->network)
        fds[(*n)++] = job_network_fd(c->network);
}
