/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl fstab: the mounts that this machine makes at boot. */
#include <stdio.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/join/boot_mounts.h"
#include "cluster/ctl/join/fstab.h"
#include "cluster/ctl/join/units.h"

static int update(GString *report, GPtrArray *problems, struct errmsg *msg)
{
    int err = boot_mounts_secure(NULL, report, msg);
    if (err == 0)
        err = boot_mounts_check(problems, msg);
    if (err == 0 && units_exist())
        err = boot_mounts_start(NULL, false, report, msg);
    return err;
}

/* point: the one to remove, or NULL to update. */
static int change(const char *verb, const char *point)
{
    if (geteuid() != 0)
        return ctl_error("fstab %s: this requires root", verb);
    g_autoptr(GString) report = g_string_new(NULL);
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg;
    int lock = fstab_lock();
    int err = point ? boot_mounts_remove(point, report, &msg) : update(report, problems, &msg);
    close_fd(&lock);
    (void)fputs(report->str, stdout);
    (void)fflush(stdout);
    if (err < 0)
        g_ptr_array_add(problems, g_strdup(msg.text));
    for (guint i = 0; i < problems->len; i++)
        (void)ctl_error("fstab %s: %s", verb, (char *)problems->pdata[i]);
    return problems->len > 0 ? CTL_FAILED : CTL_OK;
}

static int run_update(struct ctl *ctl, char **args)
{
    return change("update", NULL);
}

static int run_remove(struct ctl *ctl, char **args)
{
    if (!args[0][0])
        return ctl_usage("fstab remove: the name of the directory is empty");
    g_autofree char *point = g_canonicalize_filename(args[0], NULL);
    return change("remove", point);
}

const struct ctl_command cmd_fstab = {
    "fstab",
    "secure or remove this machine's mounts in /etc/fstab",
    .verbs =
        CTL_VERBS({"update", NULL, 0, 0, run_update,
                   .help = "add nosuid,nodev, protect the mount points, and start what is missing"},
                  {"remove", "DIR", 1, 1, run_remove,
                   .help = "unmount it and its bind mounts, and undo their lines and protection"}),
};
