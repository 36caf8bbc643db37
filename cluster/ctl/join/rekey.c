/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/rekey.h"

#include <libmount/libmount.h>
#include "cluster/ctl/join/subprocess.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/mount_table.h"

/* On RHEL, the PATH of sudo lacks /usr/local. */
static char *find_raftfs(void)
{
    g_autofree char *own = g_file_read_link("/proc/self/exe", NULL);
    g_autofree char *beside = own ? g_canonicalize_filename("../../bin/raftfs", own) : NULL;
    return beside && files_exist("%s", beside) ? TAKE(beside) : g_strdup("raftfs");
}

/* With conf= or fsname=, only fstab tells the file. */
static bool mounts_with(const struct mount_line *line, const char *conf)
{
    g_autofree char *used = line ? mount_line_conf(line) : NULL;
    return g_strcmp0(used, conf) == 0;
}

static void restart_mount(const char *point, bool only_tell, GString *report)
{
    g_autofree char *raftfs = find_raftfs(), *quoted = g_shell_quote(point);
    if (only_tell)
        g_string_append_printf(report, "its mount follows after: raftfs --restart %s\n", quoted);
    else if (subprocess_run((const char *[]){raftfs, "--restart", point, NULL}, "", NULL, NULL) ==
             0)
        g_string_append_printf(report, "restarted the mount %s with that key\n", point);
    else
        g_string_append_printf(report,
                               "warning: a mount keeps the old key: repeat `raftfs --restart %s`, "
                               "or see \"Revoked mounts\" in raftfsctl(8)\n",
                               quoted);
}

void rekey_mounts(const char *dir, bool only_tell, GString *report)
{
    g_autofree char *conf = g_canonicalize_filename("client.conf", dir);
    g_autoptr(GPtrArray) fstab = NULL;
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    if (mount_table_read(MOUNT_FSTAB, &fstab, NULL) < 0)
        fstab = mount_table_parse("");
    for (struct libmnt_fs *fs; mnt_table_next_fs(table, iter, &fs) == 0;) {
        const char *point = mnt_fs_get_target(fs);
        /* Bind mounts share the process of the first mount of their device. */
        if (g_strcmp0(mnt_fs_get_fstype(fs), MOUNT_TYPE) == 0 &&
            mnt_table_find_devno(table, mnt_fs_get_devno(fs), MNT_ITER_FORWARD) == fs &&
            (g_strcmp0(mnt_fs_get_source(fs), conf) == 0 ||
             mounts_with(mount_table_find(fstab, point), conf)))
            restart_mount(point, only_tell, report);
    }
    mnt_free_iter(iter);
    mnt_unref_table(table);
}
