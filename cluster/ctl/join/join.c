/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/join.h"

#include <stdlib.h>
#include "cluster/base/conf.h"
#include "cluster/base/fd.h"
#include "cluster/base/text/shorten.h"
#include "cluster/ctl/join/boot_mounts.h"
#include "cluster/ctl/join/fstab.h"
#include "cluster/ctl/join/rekey.h"
#include "cluster/ctl/join/units.h"
#include "cluster/setup/bundle_unpack.h"
#include "cluster/setup/cluster_files.h"

/* --- systemd ---------------------------------------------------------------------------------- */

/* Is the unit installed, and is this its DIR, which a drop-in may have changed? */
static bool unit_uses(const char *unit, const char *dir)
{
    g_auto(GStrv) variables = units_show(unit, "Environment");
    const char *value = g_environ_getenv(variables, "DIR");
    g_autofree char *used = value ? realpath(value, NULL) : NULL, *ours = realpath(dir, NULL);
    return used && g_strcmp0(used, ours) == 0;
}

static char *listen_of(const char *dir, const char *file)
{
    g_autofree char *path = g_build_filename(dir, file, NULL);
    struct conf *CLEANUP(conf_free) conf = NULL;
    return conf_load(path, NULL, &conf) == 0 ? g_strdup(conf_get(conf, "listen")) : NULL;
}

/* At the next boot, a node that this running one has replaced could take the port first. */
static int disable_predecessors(const char *dir, uint32_t id, GString *report, struct errmsg *msg)
{
    g_autofree char *own = g_strdup_printf("n%u.conf", id), *address = listen_of(dir, own);
    g_autoptr(GDir) d = address ? g_dir_open(dir, 0, NULL) : NULL;
    int err = 0;
    for (const char *file; d && err == 0 && (file = g_dir_read_name(d));) {
        if (!g_pattern_match_simple("n*.conf", file) || g_str_equal(file, own))
            continue;
        g_autofree char *other = listen_of(dir, file);
        g_autofree char *unit =
            g_strdup_printf("raftfsd@%.*s", (int)(strlen(file) - strlen(".conf")), file);
        if (g_strcmp0(other, address) != 0 || units_run("is-enabled", unit, NULL) < 0 ||
            !unit_uses(unit, dir))
            continue;
        err = units_run("disable", unit, msg);
        if (err == 0)
            g_string_append_printf(report, "disabled %s, which had the same address\n", unit);
    }
    return err;
}

static int start_node(const struct bundle *b, uint32_t id, GString *report, struct errmsg *msg)
{
    g_autofree char *unit = g_strdup_printf("raftfsd@n%u", id);
    if (!unit_uses(unit, b->dir)) {
        g_autofree char *dir = g_shell_quote(b->dir);
        g_string_append_printf(report,
                               "systemd has no unit for %s here, so start n%u yourself:\n"
                               "    setsid raftfsd -c %s/n%u.conf 2>>%s/n%u.log &\n",
                               b->dir, id, dir, id, dir, id);
        return 0;
    }
    int err = units_run("enable", unit, msg);
    if (err == 0)
        err = units_run("start", unit, msg);
    if (err == 0)
        g_string_append_printf(report, JOIN_NODE_RUNS, id);
    return err < 0 ? err : disable_predecessors(b->dir, id, report, msg);
}

/* A client mounts at once, which shows that it reaches the cluster. A node's cluster may still lack a
 * majority. */
static int start_mount(const struct bundle *b, const struct fstab_state *state, GString *report,
                       struct errmsg *msg)
{
    if (units_exist() && state->automounts)
        return boot_mounts_start(b->mount, b->n_nodes == 0, report, msg);
    g_autofree char *path = g_shell_quote(b->mount);
    if (state->is_mounted)
        g_string_append_printf(report, "%s is mounted\n", b->mount);
    else
        g_string_append_printf(report, "when the cluster runs, mount it yourself: mount %s\n",
                               path);
    return 0;
}

/* --- the steps -------------------------------------------------------------------------------- */

static bool overlap(const char *a, const char *b)
{
    g_autofree char *x = g_strconcat(a, "/", NULL), *y = g_strconcat(b, "/", NULL);
    return g_str_has_prefix(x, y) || g_str_has_prefix(y, x);
}

static int check_mount_point(const struct bundle *b, struct errmsg *msg)
{
    for (unsigned i = 0; i <= b->n_nodes; i++) {
        const char *dir = i < b->n_nodes ? b->nodes[i].data : b->dir;
        if (overlap(b->mount, dir))
            return errmsg_set(msg, -ERR_CONFIG,
                              "the mount point %s overlaps %s: choose another, such as /mnt/kv",
                              SHORT_PATH(b->mount), dir);
    }
    return 0;
}

static int run_steps(const struct bundle *b, enum join_mode mode, GString *report,
                     struct errmsg *msg)
{
    g_autofree char *conf = g_build_filename(b->dir, b->mount_conf, NULL);
    struct fstab_state state = {0};
    int err = bundle_check(b, msg);
    if (err == 0 && b->mount)
        err = check_mount_point(b, msg);
    if (err == 0 && b->mount)
        err = fstab_check(conf, b->mount, &state, msg);
    if (err < 0 || mode == JOIN_CHECK)
        return err;
    if (b->mount && !bundle_find(b, b->mount_conf) && !files_exist("%s", conf))
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "there is no %s: leave --mount out, and give it to `cert add NAME --ssh`",
                          conf);
    const int has_new_key = bundle_unpack(b, report, msg);
    if (has_new_key < 0)
        return has_new_key;
    if (has_new_key)
        rekey_mounts(b->dir, mode == JOIN_NO_START, report);
    if (b->mount && !state.has_line) {
        err = fstab_add(conf, b->mount, msg);
        if (err == 0)
            g_string_append_printf(report, "added %s to /etc/fstab\n", b->mount);
    }
    if (err == 0 && b->mount)
        err = boot_mounts_secure(b->mount, report, msg);
    if (mode == JOIN_NO_START)
        return err;
    for (unsigned i = 0; i < b->n_nodes && err == 0; i++)
        err = start_node(b, b->nodes[i].id, report, msg);
    return err == 0 && b->mount ? start_mount(b, &state, report, msg) : err;
}

/* A join goes on when its ssh is interrupted, and may meet its repetition. */
int join_machine(const struct bundle *b, enum join_mode mode, GString *report, struct errmsg *msg)
{
    int lock = mode == JOIN_CHECK ? -1 : fstab_lock();
    int err = run_steps(b, mode, report, msg);
    close_fd(&lock);
    if (err == 0)
        g_string_append(report, mode == JOIN_CHECK ? JOIN_READY : JOIN_JOINED);
    return err;
}
