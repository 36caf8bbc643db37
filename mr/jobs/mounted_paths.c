/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/mounted_paths.h"

#include <errno.h>
#include <fnmatch.h>
#include <libmount.h>
#include <string.h>
#include "mr/location.h"

#define LINKS_MAX 40 /* as Linux; a job that names more counts as closed */

/* What `path` may name in the mount, as a path from its top; g_free. NULL: nothing. */
static char *place_in(struct libmnt_fs *mount, const char *path)
{
    g_autofree char *plain = g_canonicalize_filename(path, "/");
    g_auto(GStrv) point = g_strsplit(mnt_fs_get_target(mount) + 1, "/", 0);
    g_auto(GStrv) names = g_strsplit(plain + 1, "/", 0);
    size_t i = 0;
    /* Commands name these two all the time, as a separator and for their own files. */
    if (strcmp(plain, "/") == 0 || strcmp(plain, "/tmp") == 0)
        return NULL;
    /* A pattern right below the root is more likely a regular expression. */
    for (; point[i] && names[i]; i++)
        if (strcmp(names[i], point[i]) != 0 && (i == 0 || fnmatch(names[i], point[i], 0) != 0))
            return NULL;
    g_autofree char *rest = g_strjoinv("/", names + i);
    return g_strconcat("/", rest, NULL);
}

/* Where a link with an absolute target leads from this path of the cluster, as a path of the machine; g_free.
 * NULL: there is no such link. */
static char *leave_by_link(struct volume *v, const struct volume_caller *who, const char *start)
{
    g_autofree char *path = g_strdup(start);
    for (size_t end = 0, links = 0; path[end] && links < LINKS_MAX;) {
        char target[FS_SYMLINK_MAX + 1];
        struct volume_location at;
        end += 1 + strcspn(path + end + 1, "/");
        g_autofree char *head = g_strndup(path, end);
        if (location_find(v, who, head, true, &at) < 0)
            break;
        if (!S_ISLNK(at.attr.mode))
            continue;
        if (location_readlink(v, &at, target) < 0)
            break;
        if (*target == '/')
            return g_strconcat(target, path + end, NULL);
        g_autofree char *dir = g_path_get_dirname(head), *before = TAKE(path);
        path = g_build_filename(dir, target, before + end, NULL);
        end = 0;
        links++;
    }
    return NULL;
}

/* The table does not name a mount's cluster, so the mounts of another one count, too. */
static void judge(struct input_privacy *p, const struct volume_caller *who, const char *path,
                  struct libmnt_table *table, struct libmnt_iter *iter, GPtrArray *later)
{
    mnt_reset_iter(iter, MNT_ITER_FORWARD);
    for (struct libmnt_fs *mount; mnt_table_next_fs(table, iter, &mount) == 0;) {
        g_autofree char *place =
            mnt_fs_match_fstype(mount, "fuse.raftfs") ? place_in(mount, path) : NULL;
        if (!place)
            continue;
        /* The coordinator could not judge a file in a bind mount again, should it be closed later. */
        p->closed |= strcmp(mnt_fs_get_root(mount), "/") != 0;
        if (input_privacy_add_exact(p, who, place))
            continue;
        char *target = leave_by_link(p->volume, who, place);
        if (target)
            g_ptr_array_add(later, target);
    }
}

void mounted_paths_judge(struct input_privacy *p, const struct volume_caller *who,
                         const GPtrArray *paths)
{
    if (!paths->len || p->closed)
        return;
    g_autoptr(GPtrArray) targets = g_ptr_array_new_with_free_func(g_free);
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    if (!table || !iter)
        p->error = -EIO;
    for (guint i = 0; i < paths->len + targets->len && !p->closed && !p->error; i++) {
        judge(p, who, i < paths->len ? paths->pdata[i] : targets->pdata[i - paths->len], table,
              iter, targets);
        p->closed |= targets->len > LINKS_MAX;
    }
    mnt_free_iter(iter);
    mnt_unref_table(table);
}
