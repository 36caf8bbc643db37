/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/boot_mounts.h"

#include <libmount/libmount.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <unistd.h>
#include "cluster/base/proc.h"
#include "cluster/base/text/shorten.h"
#include "cluster/ctl/join/fstab.h"
#include "cluster/ctl/join/mount_point.h"
#include "cluster/ctl/join/subprocess.h"
#include "cluster/ctl/join/units.h"
#include "cluster/setup/mount_table.h"

typedef struct selection {
    GPtrArray *fstab;
    GPtrArray *lines; /* borrowed from it, in its order */
} selection;

static bool is_selected(const GPtrArray *fstab, const struct mount_line *line, const char *point)
{
    const struct mount_line *cluster = mount_table_cluster(fstab, line);
    if (!cluster || line->target[0] != '/')
        return false;
    for (; point && !g_str_equal(line->target, point); line = mount_table_bound(fstab, line))
        if (line == cluster)
            return false;
    return true;
}

static int selection_init(struct selection *s, const char *point, struct errmsg *msg)
{
    int err = mount_table_read(MOUNT_FSTAB, &s->fstab, msg);
    s->lines = g_ptr_array_new();
    for (guint i = 0; err == 0 && i < s->fstab->len; i++)
        if (is_selected(s->fstab, s->fstab->pdata[i], point))
            g_ptr_array_add(s->lines, s->fstab->pdata[i]);
    return err;
}

static void selection_finish(struct selection *s)
{
    g_ptr_array_unref(s->lines);
    if (s->fstab)
        g_ptr_array_unref(s->fstab);
}

G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(selection, selection_finish)

static int save(const struct selection *s, struct errmsg *msg)
{
    g_autofree char *text = mount_table_format(s->fstab);
    return fstab_write(bytes_str(text), msg);
}

static bool is_mounted(pid_t process, const char *point)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/mounts", (int)proc_number(process));
    g_autoptr(GPtrArray) mounts = NULL;
    return mount_table_read(path, &mounts, NULL) == 0 && mount_table_has_raftfs(mounts, point);
}

/* Appends the paths of the bind mounts that `process` sees of a cluster's line, and that fstab lacks. */
static void find_unlisted_binds(pid_t process, const GPtrArray *fstab,
                                const struct mount_line *line, GPtrArray *paths)
{
    if (mount_table_cluster(fstab, line) != line || !is_mounted(process, line->target))
        return;
    g_autofree char *file = g_strdup_printf("/proc/%d/mountinfo", (int)proc_number(process));
    struct libmnt_table *table = mnt_new_table_from_file(file);
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_fs *origin = mnt_table_find_target(table, line->target, MNT_ITER_BACKWARD), *fs;
    while (origin && mnt_table_next_fs(table, iter, &fs) == 0) {
        const char *path = mnt_fs_get_target(fs);
        if (mnt_fs_get_devno(fs) == mnt_fs_get_devno(origin) &&
            mnt_table_find_target(table, path, MNT_ITER_BACKWARD) == fs &&
            !mount_table_cluster(fstab, mount_table_find(fstab, path)))
            g_ptr_array_add(paths, g_strdup(path));
    }
    mnt_free_iter(iter);
    mnt_unref_table(table);
}

/* The kernel and systemd know a mount only by its real path. This sends no request to a cluster. */
static int check_real_path(const GPtrArray *fstab, const struct mount_line *line,
                           struct errmsg *msg)
{
    for (const char *end = line->target; *end;) {
        end = strchrnul(end + 1, '/');
        g_autofree char *path = g_strndup(line->target, (size_t)(end - line->target));
        char byte;
        if (readlink(path, &byte, 1) > 0)
            return errmsg_set(msg, -ERR_CONFIG,
                              "%s is a symbolic link: write the real path in " MOUNT_FSTAB
                              ", and repeat the command",
                              SHORT_PATH(path));
        if (mount_table_cluster(fstab, mount_table_find(fstab, path)))
            break;
    }
    return 0;
}

/* --- securing --- */

static int restrict_for(pid_t process, const GPtrArray *fstab, const struct mount_line *line,
                        struct errmsg *msg)
{
    const uint64_t flags = (mount_table_allows(fstab, line, "suid") ? 0U : MOUNT_ATTR_NOSUID) |
                           (mount_table_allows(fstab, line, "dev") ? 0U : MOUNT_ATTR_NODEV);
    g_autoptr(GPtrArray) binds = g_ptr_array_new_with_free_func(g_free);
    find_unlisted_binds(process, fstab, line, binds);
    int err = mount_point_add_flags(process, line->target, flags, msg);
    for (guint i = 0; i < binds->len; i++)
        if (mount_point_add_flags(process, binds->pdata[i], flags, msg) < 0)
            err = errmsg_prefix(msg, -ERR_IO, "its bind mount %s", (char *)binds->pdata[i]);
    return err;
}

/* A node's unit has a mount namespace of its own, in which jobs run, and flags do not propagate. */
static int restrict_running(const GPtrArray *fstab, const struct mount_line *line,
                            struct errmsg *msg)
{
    if (!is_mounted(getpid(), line->target))
        return check_real_path(fstab, line, msg);
    int err = restrict_for(getpid(), fstab, line, msg);
    g_auto(GStrv) nodes = units_show("raftfsd@n*", "MainPID");
    for (char **node = nodes; *node && err == 0; node++) {
        const pid_t process = (pid_t)strtol(*node, NULL, 10);
        if (is_mounted(process, line->target))
            err = restrict_for(process, fstab, line, msg);
    }
    return err;
}

int boot_mounts_secure(const char *point, GString *report, struct errmsg *msg)
{
    g_auto(selection) s = {0};
    int err = selection_init(&s, point, msg);
    for (guint i = 0; i < s.lines->len; i++) {
        struct mount_line *line = s.lines->pdata[i];
        struct errmsg why;
        if (mount_line_is_for_users(line))
            continue;
        /* systemd mounts even a malformed line. But what looks like its options may be a comment. */
        if (line->options->str[0] != '#' && mount_table_restrict(s.fstab, line)) {
            err = save(&s, msg);
            if (err < 0)
                return err;
            g_string_append_printf(report, "%s now has the options %s\n", line->target,
                                   line->options->str);
        }
        if (restrict_running(s.fstab, line, &why) < 0)
            g_string_append_printf(report,
                                   "warning: %s keeps its options until it is mounted again: %s\n",
                                   line->target, why.text);
        /* fusermount3 demands that a user who mounts may write to the mount point. */
        if (!mount_line_has(line, "setuid") && mount_point_protect(line->target, &why) < 0 &&
            check_real_path(s.fstab, line, &why) == 0) /* a link was reported above */
            g_string_append_printf(
                report, "warning: while %s is not mounted, writes reach the local disk: %s\n",
                line->target, why.text);
    }
    return err;
}

static int check_line(const GPtrArray *fstab, const struct mount_line *line, struct errmsg *msg)
{
    if (mount_table_is_doubtful(fstab, line, is_mounted(getpid(), line->target)))
        return errmsg_set(msg, -ERR_CONFIG,
                          "cannot tell whether it mounts a cluster: add nosuid,nodev to its "
                          "options, and mount it again");
    if (mount_table_cluster(fstab, line) && mount_line_is_malformed(line))
        return errmsg_set(msg, -ERR_CONFIG,
                          "mount(8) ignores it, since only numbers may follow the options: remove "
                          "any comment or stray blank, and repeat the command");
    if (!mount_table_cluster(fstab, line) || mount_line_is_for_users(line))
        return 0;
    if (line->target[0] != '/')
        return errmsg_set(msg, -ERR_CONFIG,
                          "write the mount point as an absolute path, and repeat the command");
    return check_real_path(fstab, line, msg);
}

int boot_mounts_check(GPtrArray *problems, struct errmsg *msg)
{
    g_autoptr(GPtrArray) fstab = NULL;
    int err = mount_table_read(MOUNT_FSTAB, &fstab, msg);
    for (guint i = 0; err == 0 && i < fstab->len; i++) {
        const struct mount_line *line = fstab->pdata[i];
        struct errmsg why;
        if (check_line(fstab, line, &why) < 0) {
            /* Without the options, which may have secrets. */
            g_autofree char *head = g_strndup(line->text->str, line->type_end);
            g_ptr_array_add(problems, g_strdup_printf(MOUNT_FSTAB ", line %u (%s): %s", i + 1,
                                                      SHORT_PATH(head), why.text));
        }
    }
    return err;
}

/* --- starting and removing --- */

int boot_mounts_start(const char *point, bool at_once, GString *report, struct errmsg *msg)
{
    g_auto(selection) s = {0};
    int err = selection_init(&s, point, msg);
    if (err == 0)
        err = units_run("daemon-reload", NULL, msg);
    for (guint i = 0; i < s.lines->len && err == 0; i++) {
        const struct mount_line *line = s.lines->pdata[i];
        const char *path = line->target;
        struct errmsg why;
        if (mount_table_cluster(s.fstab, line) != line ||
            (!at_once && mount_line_is_malformed(line)))
            continue;
        const bool was_mounted = is_mounted(getpid(), path);
        if (!was_mounted && mount_line_has(line, "x-systemd.automount") &&
            units_start_automount(path, &why) < 0)
            g_string_append_printf(report, "warning: %s\n", why.text);
        if (!was_mounted && at_once)
            err = units_mount(path, msg);
        if (err < 0)
            return err;
        /* They also start the bind mounts and services that an earlier failure has left out. */
        const bool retries = mount_line_is_retried(line) && units_start_retries(path, &why) == 0;
        if (was_mounted || at_once || retries)
            g_string_append_printf(report, "%s is mounted%s\n", path,
                                   was_mounted || at_once ? "" : " as soon as the cluster serves");
        if (mount_line_has_retries(line) && !mount_line_is_retried(line))
            g_string_append_printf(report, "%s is retried when a unit that its line names starts\n",
                                   path);
        else if (!retries && !mount_line_has(line, "noauto"))
            g_string_append_printf(report, "warning: %s is not retried at boot: %s\n", path,
                                   mount_line_is_retried(line) ? why.text
                                                               : "add _netdev,nofail to its line");
    }
    return err;
}

static int unmount(const char *path, struct errmsg *msg)
{
    int err = units_exist() ? units_unmount(path, msg) : 0;
    if (err == 0 && is_mounted(getpid(), path) &&
        subprocess_run((const char *[]){"umount", path, NULL}, "", NULL, msg) != 0)
        return errmsg_set(msg, -ERR_BUSY, "cannot unmount %s: `fuser -vm` names its users",
                          SHORT_PATH(path));
    return err;
}

int boot_mounts_remove(const char *point, GString *report, struct errmsg *msg)
{
    g_auto(selection) s = {0};
    int err = selection_init(&s, point, msg);
    if (err == 0 && s.lines->len == 0)
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          MOUNT_FSTAB " mounts no cluster on %s; if you have deleted the line, "
                                      "unmount it and run `chattr -i` on it",
                          SHORT_PATH(point));
    for (guint i = 0; i < s.lines->len && err == 0; i++)
        err = check_real_path(s.fstab, s.lines->pdata[i], msg);
    if (err == 0 && units_exist()) /* it cannot stop the unit of a line that it has not read */
        err = units_run("daemon-reload", NULL, msg);
    g_autoptr(GPtrArray) binds = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < s.lines->len; i++)
        find_unlisted_binds(getpid(), s.fstab, s.lines->pdata[i], binds);
    for (guint i = s.lines->len; i-- > 0 && err == 0;)
        err = unmount(((struct mount_line *)s.lines->pdata[i])->target, msg);
    for (guint i = 0; i < binds->len; i++)
        if (is_mounted(getpid(), binds->pdata[i]))
            g_string_append_printf(report,
                                   "warning: the bind mount %s is not in " MOUNT_FSTAB
                                   ", and keeps raftfs running until you unmount it\n",
                                   (char *)binds->pdata[i]);
    g_autoptr(GString) removed = g_string_new(NULL);
    for (guint i = 0; i < s.lines->len && err == 0; i++) {
        struct mount_line *line = s.lines->pdata[i];
        if (mount_point_unprotect(line->target, msg) < 0)
            return errmsg_prefix(msg, -ERR_IO, "make %s writable", SHORT_PATH(line->target));
        g_string_append_printf(removed, "removed %s from " MOUNT_FSTAB "\n", line->target);
        g_ptr_array_remove(s.fstab, line);
    }
    if (err == 0)
        err = save(&s, msg);
    if (err == 0)
        g_string_append(report, removed->str);
    return err == 0 && units_exist() ? units_run("daemon-reload", NULL, msg) : err;
}
