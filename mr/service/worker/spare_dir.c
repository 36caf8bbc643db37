/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A slot passes the directories of a task on to its next one, which has the same job, stage and user.
 * Creating and removing them takes as long as a short command. They are passed on only if that is
 * cheap, and if they end up like new ones.
 */
#include "mr/service/worker/attempt_impl.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>
#include "mr/service/worker/confinement.h"

/* A directory that has grown stays large and slow. */
static bool is_like_new(const char *path, uid_t owner)
{
    struct stat st;
    return lstat(path, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == owner &&
           st.st_size <= st.st_blksize && lgetxattr(path, "system.posix_acl_default", NULL, 0) < 0;
}

static bool is_own_dir(const struct attempt *a, const char *name)
{
    return (a->has_extra_dir && g_str_equal(name, TASK_OUT_DIR)) ||
           (attempt_is_confined(a) && g_str_equal(name, TASK_TMP_DIR));
}

/* Enters only the task's own directories, which nobody can replace while the scratch directory is ours. */
static bool clear(const struct attempt *a, const char *path, uid_t user)
{
    g_autoptr(GDir) dir = g_dir_open(path, 0, NULL);
    bool ok = dir && chmod(path, 0700) == 0;
    for (const char *name; ok && (name = g_dir_read_name(dir));) {
        g_autofree char *entry = g_build_filename(path, name, NULL);
        if (path == a->scratch && is_own_dir(a, name))
            ok = is_like_new(entry, user) && clear(a, entry, user);
        else
            ok = remove(entry) == 0;
    }
    return ok;
}

void attempt_keep_scratch(struct attempt *a)
{
    const uid_t user = a->who.change ? a->who.reads.uid : geteuid();
    if (!a->scratch || !is_like_new(a->scratch, user) ||
        chown(a->scratch, geteuid(), getegid()) < 0)
        return;
    if (chmod(a->scratch, 0700) == 0 && clear(a, a->scratch, user))
        a->spare_dir = TAKE(a->scratch);
    else
        (void)!chown(a->scratch, user, (gid_t)-1); /* remove_tree goes by the owner */
}

void attempt_drop_spare_dir(struct attempt *a)
{
    if (a->spare_dir)
        remove_tree(a->spare_dir);
    g_free(TAKE(a->spare_dir));
}

int attempt_create_scratch(struct attempt *a)
{
    if (a->spare_dir && rename(a->spare_dir, a->scratch) == 0) {
        g_free(TAKE(a->spare_dir));
        return 0;
    }
    attempt_drop_spare_dir(a);
    return mkdir(a->scratch, 0700) < 0 ? -errno : 0;
}

int attempt_create_subdir(const struct attempt *a, const char *name, mode_t mode)
{
    /* With the slash, chmod fails if a side input has that name. */
    g_autofree char *dir = g_strdup_printf("%s/%s/", a->scratch, name);
    if ((mkdir(dir, 0700) < 0 && errno != EEXIST) || chmod(dir, mode) < 0 ||
        (a->who.change && chown(dir, a->who.reads.uid, a->who.reads.gid) < 0))
        return -errno;
    return 0;
}
