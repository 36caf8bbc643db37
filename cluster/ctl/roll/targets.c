/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/targets.h"

#include <stdio.h>
#include <unistd.h>
#include "cluster/base/net/own_address.h"
#include "cluster/ctl/remote/ssh.h"
#include "cluster/ctl/roll/node_unit.h"

/* --- archives --------------------------------------------------------------------------------- */

static int add_archive(struct targets *ts, const char *path, struct errmsg *msg)
{
    const int err = archives_add(ts->archives, path, msg);
    if (err == -ERR_NOT_FOUND && !path[0])
        return errmsg_set(
            msg, err,
            "this raftfs was not installed from an archive, or has changed since: give "
            "--install=ARCHIVE, or upgrade packages by hand, as in raftfs-upgrade(7)");
    if (err < 0)
        return err;
    const struct archive *first = ts->archives->pdata[0];
    const struct archive *a = ts->archives->pdata[ts->archives->len - 1];
    if (!g_str_equal(a->version, first->version) || a->level != first->level)
        return errmsg_set(msg, -ERR_CONFIG, "%s and %s are not of the same version", first->path,
                          a->path);
    return 0;
}

static void destroy_target(void *p)
{
    struct target *t = p;
    if (t->is_staged)
        installation_discard(t->destination);
    g_free(t->name);
    g_free(t->destination);
    g_free(t);
}

int targets_init(struct targets *ts, char *const *install, struct errmsg *msg)
{
    *ts = (struct targets){.archives = archives_create(),
                           .all = g_ptr_array_new_with_free_func(destroy_target),
                           .replace = install != NULL};
    int err = install ? 0 : add_archive(ts, "", msg);
    for (; install && *install && err == 0; install++)
        err = add_archive(ts, *install, msg);
    return err;
}

void targets_finish(struct targets *ts)
{
    g_ptr_array_unref(ts->all);
    g_ptr_array_unref(ts->archives);
}

/* --- machines --------------------------------------------------------------------------------- */

bool target_is_installed(const struct target *t)
{
    return t->found.kind == INSTALLATION_ARCHIVE && g_str_equal(t->found.build, t->archive->build);
}

int target_error(const struct target *t, int err, struct errmsg *msg)
{
    return err < 0 ? errmsg_prefix(msg, err, "%s", t->name) : err;
}

static struct target *find_or_add(struct targets *ts, const char *destination, const char *name)
{
    for (guint i = 0; i < ts->all->len; i++) {
        struct target *t = ts->all->pdata[i];
        if (g_strcmp0(t->destination, destination) == 0)
            return t;
    }
    struct target *t = g_new0(struct target, 1);
    t->name = g_strdup(name);
    t->destination = g_strdup(destination);
    g_ptr_array_insert(ts->all, destination ? -1 : 0, t);
    return t;
}

static int find_machines(struct targets *ts, const struct members *m, const char *user,
                         struct errmsg *msg)
{
    const bool is_root = geteuid() == 0;
    bool has_node_here = false;
    for (uint32_t i = 0; i < m->reply.n_members; i++) {
        const uint32_t node = m->reply.members[i].node;
        const char *address = members_address(m, node);
        struct addr a;
        if (addr_parse(address, NULL, &a) < 0 || a.local)
            return errmsg_set(msg, -ERR_CONFIG,
                              "n%u has no network address; see raftfsctl node list", node);
        const bool is_here = own_address(address);
        g_autofree char *login = is_here && is_root ? NULL : g_strconcat(user, a.host, NULL);
        struct target *t = find_or_add(ts, login, a.host);
        t->nodes[t->n_nodes++] = node;
        has_node_here |= is_here;
    }
    if (is_root)
        (void)find_or_add(ts, NULL, "this machine");
    else if (!has_node_here)
        (void)puts("this machine: left as it is: only root can upgrade it");
    return 0;
}

static bool has_later_build(const struct target *t)
{
    const int order = strverscmp(t->found.version, t->archive->version);
    return !target_is_installed(t) && (order ? order > 0 : t->found.packed > t->archive->packed);
}

static int choose_archive(const struct targets *ts, struct target *t, struct errmsg *msg)
{
    const int err = installation_probe(t->destination, &t->found, msg);
    if (err < 0)
        return err;
    if (t->found.kind == INSTALLATION_PACKAGE)
        return errmsg_set(msg, -ERR_CONFIG,
                          "raftfs is installed as a package: upgrade that and restart by hand, as "
                          "in raftfs-upgrade(7)");
    if (t->found.kind == INSTALLATION_OTHER && !ts->replace)
        return errmsg_set(msg, -ERR_CONFIG,
                          "its raftfs is not from an archive: add --install to replace it");
    t->archive = archives_find(ts->archives, t->found.arch);
    if (!t->archive)
        return errmsg_set(
            msg, -ERR_CONFIG,
            "it needs an archive for %s: give --install=ARCHIVE once for each architecture",
            t->found.arch);
    if (!ts->replace && has_later_build(t))
        return errmsg_set(
            msg, -ERR_CONFIG,
            "its build %s is later than this machine's %s: choose with --install=ARCHIVE",
            t->found.build, t->archive->build);
    return 0;
}

static int check_units(struct targets *ts, struct target *t, const struct survey *s,
                       uint32_t claimed, struct errmsg *msg)
{
    for (unsigned i = 0; i < t->n_nodes; i++) {
        const uint32_t node = t->nodes[i];
        const struct status_node *seen = status_node(&s->groups, node);
        enum node_unit_state state;
        const int err =
            node_unit_probe(t->destination, client_cluster(s->client), node, &state, msg);
        if (err < 0)
            return err;
        if (state == NODE_UNIT_INACTIVE && node != claimed && seen && seen->reply)
            return errmsg_set(msg, -ERR_CONFIG,
                              "n%u is not run by its unit: stop its raftfsd, and run: systemctl "
                              "enable --now raftfsd@n%u",
                              node, node);
        t->runs_build[i] = state == NODE_UNIT_CURRENT && target_is_installed(t);
        ts->has_work |= !t->runs_build[i];
    }
    return 0;
}

int targets_probe(struct targets *ts, const struct survey *s, const char *user, uint32_t claimed,
                  struct errmsg *msg)
{
    int err = find_machines(ts, &s->members, user, msg);
    for (guint i = 0; i < ts->all->len && err == 0;) {
        struct target *t = ts->all->pdata[i];
        err = choose_archive(ts, t, msg);
        if (err == -ERR_CONFIG && t->n_nodes == 0) { /* A workstation need not be like the nodes. */
            printf("%s: left as it is: %s\n", t->name, msg->text);
            g_ptr_array_remove_index(ts->all, i);
            err = 0;
            continue;
        }
        if (err == 0)
            err = check_units(ts, t, s, claimed, msg);
        err = target_error(t, err, msg);
        i++;
    }
    return err;
}

/* --- installing ------------------------------------------------------------------------------- */

int targets_stage(struct targets *ts, struct errmsg *msg)
{
    for (guint i = 0; i < ts->all->len; i++) {
        struct target *t = ts->all->pdata[i];
        if (target_is_installed(t))
            continue;
        const bool has_build = t->found.kind == INSTALLATION_ARCHIVE;
        printf("%s: will install %s in /usr/local%s%s\n", t->name, t->archive->build,
               has_build ? ", in place of " : "", has_build ? t->found.build : "");
        const int err = installation_stage(t->destination, &t->found, t->archive, ts->replace, msg);
        if (err < 0)
            return target_error(t, err, msg);
        t->is_staged = true;
    }
    return 0;
}

int targets_install(const struct targets *ts, struct target *t, struct errmsg *msg)
{
    if (!t->is_staged)
        return 0;
    /* A machine with two addresses is two targets. */
    int err = installation_probe(t->destination, &t->found, msg);
    if (err < 0 || target_is_installed(t))
        return target_error(t, err, msg);
    err = installation_commit(t->destination, t->archive, ts->replace, msg);
    if (err < 0)
        return target_error(t, err, msg);
    t->is_staged = false;
    t->found.kind = INSTALLATION_ARCHIVE;
    g_strlcpy(t->found.build, t->archive->build, sizeof(t->found.build));
    printf("%s: installed\n", t->name);
    return 0;
}

int target_prune(const struct target *t, struct errmsg *msg)
{
    static const char script[] = "[ \"$(raftfs-install --status)\" = \"archive $1\" ] || exit 80\n"
                                 "raftfs-install --prune >/dev/null\n";
    enum { OTHER_BUILD = 80 };
    const int status = ssh_run_script(t->destination, script,
                                      (const char *[]){t->archive->build, NULL}, NULL, msg);
    if (status == OTHER_BUILD)
        return errmsg_set(msg, -ERR_CONFIG, "%s is no longer installed", t->archive->build);
    return status > 0 ? errmsg_set(msg, -ERR_IO, "cannot delete old builds; see above") : status;
}
