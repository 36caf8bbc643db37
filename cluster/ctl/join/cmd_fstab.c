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

int cmd_fstab(struct ctl *ctl, const struct ctl_command *self, int argc, char **argv)
{
    if (!ctl_parse(ctl, self, NULL, &argc, &argv, 1, 2))
        return CTL_USAGE;
    const bool removes = argc == 3;
    if (!g_str_equal(argv[1], removes ? "remove" : "update") || (removes && !*argv[2]))
        return ctl_usage("fstab: expected `update`, or `remove DIR`");
    if (geteuid() != 0)
        return ctl_error("fstab %s: this requires root", argv[1]);
    g_autofree char *point = removes ? g_canonicalize_filename(argv[2], NULL) : NULL;
    g_autoptr(GString) report = g_string_new(NULL);
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    struct errmsg msg;
    int lock = fstab_lock();
    int err = removes ? boot_mounts_remove(point, report, &msg) : update(report, problems, &msg);
    close_fd(&lock);
    (void)fputs(report->str, stdout);
    (void)fflush(stdout);
    if (err < 0)
        g_ptr_array_add(problems, g_strdup(msg.text));
    for (guint i = 0; i < problems->len; i++)
        (void)ctl_error("fstab %s: %s", argv[1], (char *)problems->pdata[i]);
    return problems->len > 0 ? CTL_FAILED : CTL_OK;
}
