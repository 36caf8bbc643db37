/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/jobs/mounted_paths.h"

#include <errno.h>
#include <fnmatch.h>
#include <libmount.h>
#include <string.h>
#include "mr/base/path_within.h"
#include "mr/location.h"

#define LINKS_MAX 40        /* as Linux */
#define TOP       "/ mount" /* stands for the mount point, to notice a way through its parent */

/* What `path` may name in the mount, as a path from its top; g_free. NULL: nothing. */
static char *place_in(struct libmnt_fs *mount, const char *path)
{
    g_autofree char *plain =
        g_canonicalize_filename(path + strspn(path, "/"), "/"); /* or it keeps "//" */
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

/* Replaces the first symbolic link in a path of the cluster by its target; g_free. The result is absolute if the target
 * is, and else relative to the cluster's root. NULL: there is no link. */
static char *replace_link(struct input_privacy *p, const struct volume_caller *who,
                          const char *path)
{
    for (size_t end = 0; path[end];) {
        char target[FS_SYMLINK_MAX + 1];
        struct volume_location at;
        const size_t start = end;
        end += 1 + strcspn(path + end + 1, "/");
        g_autofree char *head = g_strndup(path, end);
        int no = location_find(p->volume, who, head, true, &at);
        if (no == 0 && !S_ISLNK(at.attr.mode))
            continue;
        if (no == 0)
            no = location_readlink(p->volume, &at, target);
        if (no == 0)
            return *target == '/'
                       ? g_strconcat(target, path + end, NULL)
                       : g_strdup_printf(".%.*s/%s%s", (int)start, path, target, path + end);
        if (!input_privacy_finds_nothing(no))
            p->error = no;
        break;
    }
    return NULL;
}

/* The path of the machine to which links lead from this place in the mount; g_free. NULL: none leaves the mount. */
static char *leave_by_links(struct input_privacy *p, const struct volume_caller *who,
                            struct libmnt_fs *mount, const char *place)
{
    g_autofree char *path = g_strdup(place);
    for (unsigned links = 0; links < LINKS_MAX; links++) {
        g_autofree char *next = replace_link(p, who, path);
        if (!next)
            break;
        g_autofree char *plain = g_canonicalize_filename(next, TOP);
        if (!path_is_within(plain, TOP))
            return g_canonicalize_filename(next, mnt_fs_get_target(mount));
        g_free(path);
        path = g_strdup(plain + strlen(TOP));
    }
    return NULL;
}

static bool reaches_any(const GPtrArray *mounts, const char *path)
{
    for (guint i = 0; i < mounts->len; i++) {
        g_autofree char *place = place_in(mounts->pdata[i], path);
        if (place)
            return true;
    }
    return false;
}

/* The coordinator knows no mounts. It could not judge a file in a bind mount or behind such a link again, should that
 * be created or closed later. So these count as closed. */
static void judge(struct input_privacy *p, const struct volume_caller *who, const GPtrArray *mounts,
                  const char *path)
{
    for (guint i = 0; i < mounts->len; i++) {
        struct libmnt_fs *mount = mounts->pdata[i];
        g_autofree char *place = place_in(mount, path);
        if (!place)
            continue;
        p->closed |= strcmp(mnt_fs_get_root(mount), "/") != 0;
        if (input_privacy_add_exact(p, who, place))
            continue;
        g_autofree char *outside = leave_by_links(p, who, mount, place);
        p->closed |= outside && reaches_any(mounts, outside);
    }
}

/* The table does not name a mount's cluster, so the mounts of another one count, too. */
void mounted_paths_judge(struct input_privacy *p, const struct volume_caller *who,
                         const struct spec *s)
{
    g_autoptr(GPtrArray) paths = input_privacy_command_paths(s);
    if (!paths->len || p->closed)
        return;
    g_autoptr(GPtrArray) mounts = g_ptr_array_new();
    struct libmnt_table *table = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_iter *iter = mnt_new_iter(MNT_ITER_FORWARD);
    if (!table || !iter)
        p->error = -EIO;
    for (struct libmnt_fs *mount; !p->error && mnt_table_next_fs(table, iter, &mount) == 0;)
        if (mnt_fs_match_fstype(mount, "fuse.raftfs"))
            g_ptr_array_add(mounts, mount);
    for (guint i = 0; i < paths->len && !p->closed && !p->error; i++)
        judge(p, who, mounts, paths->pdata[i]);
    mnt_free_iter(iter);
    mnt_unref_table(table);
}
