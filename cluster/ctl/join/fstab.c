/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/fstab.h"

#include <errno.h>
#include <fcntl.h>
#include <libmount/libmount.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include "cluster/base/text/shorten.h"
#include "cluster/setup/cluster_files.h"
#include "cluster/setup/mount_table.h"

#define AUTOMOUNT "x-systemd.automount"
#define OPTIONS   "_netdev,nofail," AUTOMOUNT ",nosuid,nodev"

static int check_unused(const char *mount_point, struct errmsg *msg)
{
    /* systemd names its units after the resolved path, which may also have another line. */
    g_autofree char *path = g_strdup(mount_point);
    for (char *slash; (slash = strrchr(path, '/')); *slash = '\0')
        if (g_file_test(path, G_FILE_TEST_IS_SYMLINK))
            return errmsg_set(msg, -ERR_CONFIG, "%s is a symbolic link: give --mount the real path",
                              SHORT_PATH(path));
    int err = files_check_writable("/etc", msg);
    if (err == 0 && !files_exist("%s", mount_point)) /* an earlier join has made it immutable */
        err = files_check_writable(mount_point, msg);
    if (err == 0 && files_exist("%s", mount_point) &&
        !files_only(mount_point, (const char *const[]){NULL}))
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s has files, which a mount would hide: choose an empty directory",
                          SHORT_PATH(mount_point));
    return err;
}

int fstab_check(const char *conf, const char *mount_point, struct fstab_state *ret,
                struct errmsg *msg)
{
    g_autoptr(GPtrArray) lines = NULL;
    g_autoptr(GPtrArray) mounts = NULL;
    if (mount_table_read(MOUNT_FSTAB, &lines, msg) < 0 ||
        mount_table_read("/proc/self/mounts", &mounts, msg) < 0)
        return -ERR_IO;
    const struct mount_line *line = mount_table_find(lines, mount_point);
    const struct mount_line *mount = mount_table_find(mounts, mount_point);
    g_autofree char *listed = line ? mount_line_conf(line) : NULL;
    g_autofree char *wanted = g_canonicalize_filename(conf, NULL);
    if (line && g_strcmp0(listed, wanted) != 0)
        return errmsg_set(msg, -ERR_CONFIG,
                          MOUNT_FSTAB
                          " has another line for %s: remove it, or choose another directory",
                          SHORT_PATH(mount_point));
    if (mount && !line)
        return errmsg_set(msg, -ERR_CONFIG,
                          "%s is mounted already: unmount it, or choose another directory",
                          SHORT_PATH(mount_point));
    int err = mount ? 0 : check_unused(mount_point, msg);
    if (err == 0)
        *ret = (struct fstab_state){.has_line = line != NULL,
                                    .automounts = !line || mount_line_has(line, AUTOMOUNT),
                                    .is_mounted = mount && mount_line_is_raftfs(mount)};
    return err;
}

int fstab_add(const char *conf, const char *mount_point, struct errmsg *msg)
{
    g_autofree char *old = NULL;
    g_autofree char *source = mnt_mangle(conf), *target = mnt_mangle(mount_point);
    g_autoptr(GError) error = NULL;
    gsize n = 0;
    if (!g_file_get_contents(MOUNT_FSTAB, &old, &n, &error) && error->code != G_FILE_ERROR_NOENT)
        return errmsg_set(msg, -ERR_IO, "%s", error->message);
    g_autoptr(GString) text = g_string_new_len(old, (gssize)n);
    if (n > 0 && old[n - 1] != '\n')
        g_string_append_c(text, '\n');
    g_string_append_printf(text, "%s %s " MOUNT_TYPE " " OPTIONS " 0 0\n", source, target);
    int err = files_make_dir(mount_point, 0755, msg);
    return err < 0 ? err : fstab_write(bytes_of(text->str, text->len), msg);
}

int fstab_write(struct bytes text, struct errmsg *msg)
{
    g_autofree char *real = realpath(MOUNT_FSTAB, NULL);
    struct stat st;
    const mode_t mode = stat(MOUNT_FSTAB, &st) == 0 ? st.st_mode & 0777 : 0644;
    return files_put(real ? real : MOUNT_FSTAB, text, mode, msg);
}

int fstab_lock(void)
{
    int lock = open("/run/raftfs-join.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    while (lock >= 0 && flock(lock, LOCK_EX) < 0 && errno == EINTR)
        ;
    return lock;
}
