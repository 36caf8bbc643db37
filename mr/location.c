/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/location.h"

#include <errno.h>
#include <glib.h>
#include "cluster/base/proto/snapshot.h"

#define JOBS_DIR "jobs"

static int locate(struct volume *base, const struct volume_caller *who, const char *path,
                  bool nofollow, path_visit_fn *visit, void *ctx, struct volume_location *ret)
{
    int no = volume_locate_visiting(base, who, path, nofollow, visit, ctx, ret);
    return no == -EACCES && who->for_root
               ? volume_locate_root_owned(base, who, JOBS_DIR, path, nofollow, ret)
               : no;
}

int location_find(struct volume *base, const struct volume_caller *who, const char *path,
                  bool nofollow, struct volume_location *ret)
{
    return locate(base, who, path, nofollow, NULL, NULL, ret);
}

int location_follow(struct volume *base, const struct volume_caller *who, const char *path,
                    path_visit_fn *visit, void *ctx, struct volume_location *ret)
{
    return locate(base, who, path, false, visit, ctx, ret);
}

/* The path may lead elsewhere by now. */
static int access_for_root(struct volume *base, fs_ino ino, struct bytes path,
                           const struct volume_caller *who)
{
    g_autofree char *text = g_strndup((const char *)path.p, path.n);
    struct volume_location now;
    int no = volume_locate_root_owned(base, who, JOBS_DIR, text, false, &now);
    const bool moved = no ? no == -ENOENT || no == -ENOTDIR || no == -ELOOP : now.attr.ino != ino;
    return moved ? -EACCES : no;
}

int location_access(struct volume *base, const struct volume_location *at, struct bytes path,
                    const struct volume_caller *who, int mask)
{
    struct source from CLEANUP(source_close) = {0};
    int no = source_open(base, at->snapshot, &from);
    if (no == 0 && !at->snapdir)
        no = volume_access(from.v, &at->attr, who, mask);
    return no == -EACCES && who->for_root ? access_for_root(base, at->attr.ino, path, who) : no;
}

int location_readlink(struct volume *base, const struct volume_location *at, char *buf)
{
    struct source from CLEANUP(source_close) = {0};
    int no = source_open(base, at->snapshot, &from);
    return no < 0 ? no : volume_readlink(from.v, at->attr.ino, buf);
}

/* A snapshot that is removed meanwhile is left out. */
static int list_snapshots(struct volume *base, fs_ino dir, const struct volume_caller *who,
                          location_entry_fn *each, void *ctx)
{
    g_autofree struct snapshot_info *all = NULL;
    size_t n = 0;
    int no = volume_list_snapshots(volume_live(base), dir, 0, &all, &n);
    for (size_t i = 0; i < n && (no == 0 || no == -ESTALE); i++) {
        struct source from CLEANUP(source_close) = {0};
        struct volume_location at = {.snapshot = all[i].number};
        no = source_open(base, at.snapshot, &from);
        if (no == 0)
            no = volume_getattr(from.v, dir, &at.attr);
        if (no == 0 && who)
            no = volume_ancestors_access(from.v, dir, who, true);
        if (no == -EACCES)
            no = 0;
        else if (no == 0 && !each(ctx, all[i].name, &at))
            break;
    }
    return no == -ESTALE ? 0 : no;
}

struct entries {
    uint64_t snapshot;
    location_entry_fn *each;
    void *ctx;
};

static bool take_entry(void *entries, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                       uint64_t cookie UNUSED, const struct volume_attr *attr)
{
    const struct entries *e = entries;
    return e->each(e->ctx, name, &(struct volume_location){*attr, e->snapshot});
}

int location_list(struct volume *base, const struct volume_location *dir,
                  const struct volume_caller *who, location_entry_fn *each, void *ctx)
{
    struct source from CLEANUP(source_close) = {0};
    struct entries e = {dir->snapshot, each, ctx};
    if (dir->snapdir)
        return list_snapshots(base, dir->attr.ino, who, each, ctx);
    int no = source_open(base, dir->snapshot, &from);
    return no < 0 ? no : volume_readdir(from.v, dir->attr.ino, 0, true, take_entry, &e);
}
