/* SPDX-License-Identifier: Apache-2.0 */
/* Moves the files that tasks have kept to the user's directory, which may be on another filesystem. */
#include "mr/local/local.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/remove_tree.h"
#include "mr/base/walk_files.h"
#include "mr/task/taskio.h"

struct move {
    const char *out;
    GHashTable *names;
    struct errmsg *msg;
};

/* 0 or an errno. The old file is unlinked, because it may be another name of an input. */
static int copy(const struct walked_file *f, const char *path)
{
    (void)unlink(path);
    int to =
        open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, f->stat->st_mode & 0111 ? 0755 : 0644);
    if (to < 0)
        return errno;
    int from = open(f->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    ssize_t k = from < 0 ? -1 : 1;
    while (k > 0)
        k = sendfile(to, from, NULL, GIB(1));
    int no = k < 0 ? errno : 0;
    close_fd(&from);
    return close(to) < 0 ? errno : no;
}

static int move_file(void *move, const struct walked_file *f)
{
    const struct move *m = move;
    if (!g_hash_table_add(m->names, g_strdup(f->name)))
        return errmsg_set(m->msg, -ERR_EXISTS, "MR_OUT/%s " TASK_WRITTEN_TWICE, f->name);
    g_autofree char *path = g_build_filename(m->out, f->name, NULL);
    g_autofree char *parent = g_path_get_dirname(path);
    int no = g_mkdir_with_parents(parent, 0777) < 0 ? errno : copy(f, path);
    return no ? errmsg_set(m->msg, -ERR_IO, "%s: %s", path, strerror(no)) : 0;
}

int local_move_files(const char *from, const char *out, GHashTable *names, struct errmsg *msg)
{
    int rc = walk_files(from, move_file, &(struct move){out, names, msg}, msg);
    remove_tree(from);
    return rc;
}
