/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/remote_join.h"

#include <stdio.h>
#include "cluster/ctl/join/join.h"
#include "cluster/ctl/remote/installation.h"
#include "cluster/ctl/remote/ssh.h"

#define CTL_IN_PATH "raftfsctl"

struct remote_join {
    const char *destination;
    bool replace;                 /* --install was given */
    GPtrArray *archives;          /* at most one for each architecture */
    const struct archive *staged; /* one of them, or NULL */
    const char *program;          /* raftfsctl there, once it is installed */
    GString *errors;              /* of the last attempt to run it; shown unless another follows */
};

/* --- archives --------------------------------------------------------------------------------- */

int remote_join_create(const char *destination, char *const *archives,
                       struct remote_join **ret_join, struct errmsg *msg)
{
    struct remote_join *CLEANUP(remote_join_destroy) r = g_new(struct remote_join, 1);
    *r = (struct remote_join){.destination = destination,
                              .replace = archives != NULL,
                              .archives = archives_create(),
                              .program = CTL_IN_PATH,
                              .errors = g_string_new(NULL)};
    for (char *const *path = archives; path && *path; path++) {
        const int err = archives_add(r->archives, *path, msg);
        if (err < 0)
            /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): CLEANUP frees r */
            return errmsg_prefix(msg, err, "--install%s",
                                 err == -ERR_NOT_FOUND ? " needs =ARCHIVE" : "");
    }
    *ret_join = TAKE(r);
    return 0;
}

void remote_join_destroy(struct remote_join *r)
{
    if (!r)
        return;
    if (r->staged)
        installation_discard(r->destination);
    g_ptr_array_unref(r->archives);
    g_string_free(r->errors, TRUE);
    g_free(r);
}

/* --- running join ----------------------------------------------------------------------------- */

/* -ERR_NOT_FOUND: join has not run. The status cannot tell, for sudo and csh also exit with 1. */
static int run(struct remote_join *r, const struct bundle *b, enum join_mode mode, GString *report,
               struct errmsg *msg)
{
    const bool is_check = mode == JOIN_CHECK;
    g_autofree char *program = r->staged ? installation_staged_ctl() : g_strdup(r->program);
    g_autofree char *text = bundle_encode(b);
    g_autoptr(GString) output = g_string_new(NULL);
    const char *command[] = {program, "join", is_check ? "--check" : NULL, NULL};
    /* "Command not found" names the program in every language. What ssh says before may need an answer. */
    const struct subprocess_io io = {.input = bytes_str(text),
                                     .output = output,
                                     .errors = is_check ? r->errors : NULL,
                                     .hold_from = CTL_IN_PATH};
    g_string_truncate(r->errors, 0);
    const int status = ssh_run_command(r->destination, command, &io, msg);
    if (status > 0 && is_check && !strstr(r->errors->str, "raftfsctl: join: ")) {
        g_string_append(r->errors, output->str);
        return errmsg_set(msg, -ERR_NOT_FOUND, "`raftfsctl join` does not run there; see above");
    }
    g_string_append(report, output->str);
    if (status > 0)
        return errmsg_set(msg, -ERR_CONFIG, "it %s; see above",
                          is_check ? "cannot join" : "has not finished joining");
    if (status == 0 && !strstr(output->str, is_check ? JOIN_READY : JOIN_JOINED))
        return errmsg_set(msg, -ERR_CONFIG, "ssh has not run raftfsctl there: try --ssh=USER@");
    return status;
}

/* --- the check -------------------------------------------------------------------------------- */

static bool is_bare(const struct installation *found)
{
    return found->kind == INSTALLATION_NONE ||
           (found->kind == INSTALLATION_PARTIAL && !found->has_ctl);
}

static int stage(struct remote_join *r, const struct installation *found, struct errmsg *msg)
{
    struct errmsg why;
    g_string_truncate(r->errors, 0);
    if (r->archives->len == 0 && archives_add(r->archives, "", &why) < 0)
        return errmsg_set(msg, -ERR_CONFIG,
                          "it has no raftfs, and there is no archive to send (%s): install raftfs "
                          "there, or add --install=raftfs-VERSION-%s.tar.gz",
                          why.text, found->arch);
    const struct archive *first = r->archives->pdata[0],
                         *a = archives_find(r->archives, found->arch);
    if (!a)
        return errmsg_set(msg, -ERR_CONFIG,
                          "it needs an archive for %s, not %s: add --install=raftfs-%s-%s.tar.gz%s",
                          found->arch, first->arch, first->version, found->arch,
                          r->replace ? "" : ", and a plain --install if other machines need ours");
    if (g_str_equal(found->build, a->build))
        return 0;
    printf("%s: will install raftfs %s in " ARCHIVE_PREFIX, r->destination, a->build);
    if (!is_bare(found))
        printf(", replacing %s; running nodes and mounts are not restarted",
               found->build[0] ? found->build : "the programs there");
    putchar('\n');
    const int err = installation_stage(r->destination, found, a, r->replace, &why);
    if (err < 0)
        return errmsg_set(msg, err, "%s; nothing was installed%s", why.text,
                          err == -ERR_UNREACHABLE ? ", so run the same command again" : "");
    r->staged = a;
    return 0;
}

static int check_probed(struct remote_join *r, const struct installation *found,
                        const struct bundle *plan, GString *report, struct errmsg *msg)
{
    const bool is_package = found->kind == INSTALLATION_PACKAGE;
    int err = 0;
    if (is_package && r->replace)
        printf("%s: keeps its package of raftfs, which --install never replaces\n", r->destination);
    else if (is_bare(found) || r->replace)
        err = stage(r, found, msg);
    if (err < 0)
        return err;
    if (r->staged || (found->has_ctl && !is_package))
        r->program = INSTALLATION_CTL; /* On RHEL, sudo does not look there. */
    err = run(r, plan, JOIN_CHECK, report, msg);
    if (err == -ERR_NOT_FOUND && is_package)
        return errmsg_set(msg, err,
                          "its package of raftfs cannot run `raftfsctl join`: install this version "
                          "of the package there");
    if (err == -ERR_NOT_FOUND && !r->replace && !r->staged)
        return errmsg_set(msg, err,
                          "its raftfs cannot run `raftfsctl join`: install this version there, or "
                          "add --install to replace it");
    return err;
}

/* For a login that may not run sh as root. A rule of sudoers may still name the full path. */
static int check_restricted(struct remote_join *r, const struct bundle *plan, GString *report,
                            struct errmsg *msg)
{
    r->program = INSTALLATION_CTL;
    const int err = run(r, plan, JOIN_CHECK, report, msg);
    if (err != -ERR_NOT_FOUND)
        return err;
    /* "Command not found" names the program; the demand for a password does not. */
    if (strstr(r->errors->str, INSTALLATION_CTL))
        return errmsg_set(msg, err,
                          "it has no `raftfsctl join`: install this version of raftfs there, or "
                          "else " SSH_LOGIN_ADVICE);
    return errmsg_set(msg, -ERR_DENIED,
                      "this login can run neither raftfsctl nor sh as root: " SSH_LOGIN_ADVICE
                      ". Or leave --ssh out, and give the output of `raftfsctl bundle` to "
                      "`sudo raftfsctl join` there");
}

/* The plain command goes first, because sudoers may allow nothing else. */
static int check(struct remote_join *r, const struct bundle *plan, GString *report,
                 struct errmsg *msg)
{
    struct installation found;
    int err = r->replace ? -ERR_NOT_FOUND : run(r, plan, JOIN_CHECK, report, msg);
    if (err != -ERR_NOT_FOUND)
        return err;
    err = installation_probe(r->destination, &found, msg);
    if (err == -ERR_DENIED && !r->replace)
        return check_restricted(r, plan, report, msg);
    return err < 0 ? err : check_probed(r, &found, plan, report, msg);
}

int remote_join_check(struct remote_join *r, const struct bundle *plan, GString *report,
                      struct errmsg *msg)
{
    const int err = check(r, plan, report, msg);
    (void)fputs(r->errors->str, stderr);
    return err;
}

int remote_join_start(struct remote_join *r, const struct bundle *b, GString *report,
                      struct errmsg *msg)
{
    const struct archive *a = TAKE(r->staged);
    if (a) {
        const int err = installation_commit(r->destination, a, r->replace, msg);
        if (err < 0)
            return err;
        printf("%s: installed raftfs %s in " ARCHIVE_PREFIX "\n", r->destination, a->build);
    }
    return run(r, b, JOIN_START, report, msg);
}
