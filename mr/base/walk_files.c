/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/walk_files.h"

#include <errno.h>
#include <fts.h>
#include <string.h>

int walk_files(const char *dir, int (*visit)(void *ctx, const struct walked_file *f), void *ctx,
               struct errmsg *msg)
{
    FTS *tree =
        fts_open((char *[]){(char *)(uintptr_t)dir, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    if (!tree)
        return errmsg_set(msg, -ERR_IO, "%s: %s", dir, strerror(errno));
    int rc = 0, no = 0;
    while (rc == 0 && !no) {
        errno = 0;
        const FTSENT *e = fts_read(tree);
        if (!e) {
            no = errno;
            break;
        }
        if (e->fts_info == FTS_NS || e->fts_info == FTS_DNR || e->fts_info == FTS_ERR)
            no = !e->fts_level && e->fts_errno == ENOENT ? 0 : e->fts_errno;
        else if (!S_ISDIR(e->fts_statp->st_mode) && !e->fts_level)
            no = ENOTDIR;
        else if (!S_ISDIR(e->fts_statp->st_mode))
            rc = visit(ctx, &(struct walked_file){e->fts_path, e->fts_path + strlen(dir) + 1,
                                                  e->fts_statp});
        else if ((e->fts_statp->st_mode & S_IRWXU) != S_IRWXU)
            (void)chmod(e->fts_path, S_IRWXU);
    }
    fts_close(tree);
    return no ? errmsg_set(msg, -ERR_IO, "%s: %s", dir, strerror(no)) : rc;
}
