/* SPDX-License-Identifier: Apache-2.0 */
/* raftfsctl fstab: the mounts that this machine makes at boot. */
#include <stdio.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "cluster/ctl/commands.h"
#include "cluster/ctl/join/boot_mounts.h"
#include "cluster/ctl/join/fstab.h"
#include "cluster/ctl/join/units.h"

static int update(GString *report, struct errmsg *msg)
{
    int err = boot_mounts_secure(NULL, report, msg);
    if (err == 0 && units_exist())
        err = boot_mounts_start(NULL, false, report, msg);
    return err < 0 ? err : boot_mounts_check(msg);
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
    struct errmsg msg;
    int lock = fstab_lock();
    int err = removes ? boot_mounts_remove(point, report, &msg) : update(report, &msg);
    close_fd(&lock);
    (void)fputs(report->str, stdout);
    (void)fflush(stdout);
    return err < 0 ? ctl_error("fstab %s: %s", argv[1], msg.text) : CTL_OK;
}
