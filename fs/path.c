/* SPDX-License-Identifier: Apache-2.0 */
/* Paths for callers without a kernel: components, "..", symlinks (at most 40, as Linux), and .snap. */
#include <errno.h>
#include <limits.h>
#include <unistd.h>
#include "cluster/base/proto/snapshot.h"
#include "fs/path.h"

#define LINKS_MAX 40

struct walk {
    struct volume *base, *v; /* they differ below DIR/.snap/NAME */
    const struct volume_caller *who;
    struct volume_attr at;
    GString *rest; /* what is left to resolve */
    unsigned links;
    bool snapshots;  /* .snap can be entered */
    bool in_snapdir; /* `at` is DIR/.snap */
    fs_ino entered;  /* that DIR */
    path_visit_fn *visit; /* or NULL */
    void *ctx;
    /* For volume_locate_root_owned: */
    fs_ino top;      /* 0: none, or another user's link was followed */
    bool root_owned; /* `at` is one of the files that it may find */
};

/* --- snapshots -------------------------------------------------------------------------------- */

static void leave_snapshot(struct walk *w)
{
    if (w->v != w->base)
        volume_release(w->v);
    w->v = w->base;
}

/* The permissions that DIR has now decide. Root has not named what another user's link leads to. */
static int enter_snapdir(struct walk *w, fs_ino ino)
{
    struct volume *live = volume_live(w->base);
    struct volume_attr dir;
    int rc = volume_getattr(live, ino, &dir);
    if (rc == 0 && w->who && !(w->who->for_root && w->links == 0))
        rc = volume_snapdir_access(live, &dir, w->who);
    if (rc)
        return rc == -ESTALE ? -ENOENT : rc;
    leave_snapshot(w);
    volume_snapdir_attr(&dir, &w->at);
    w->in_snapdir = true;
    w->entered = ino;
    return 0;
}

static int step_in_snapdir(struct walk *w, const char *name)
{
    struct snapshot_info info;
    struct volume *snapshot = NULL;
    if (strcmp(name, ".") == 0)
        return 0;
    w->in_snapdir = false;
    bool up = strcmp(name, "..") == 0;
    int rc = up ? 0 : volume_find_snapshot(volume_live(w->base), name, &info);
    if (rc == 0 && !up && (rc = volume_at(w->base, info.number, &snapshot)) == 0)
        w->v = snapshot;
    if (rc == 0)
        rc = volume_getattr(w->v, w->entered, &w->at);
    if (rc == 0 && !up && w->who)
        rc = volume_ancestors_access(w->v, w->entered, w->who, true);
    return rc == -ESTALE || (rc == 0 && w->at.nlink == 0) ? -ENOENT : rc;
}

/* --- paths ------------------------------------------------------------------------------------ */

/* Puts a symlink's target in front of the rest. */
static int follow(struct walk *w, const struct volume_attr *link)
{
    char target[FS_SYMLINK_MAX + 1];
    if (++w->links > LINKS_MAX)
        return -ELOOP;
    int rc = volume_readlink(w->v, link->ino, target);
    if (rc)
        return rc;
    g_string_prepend(w->rest, target); /* the rest is empty or begins with '/' */
    w->top = link->uid == 0 ? w->top : 0;
    w->root_owned &= w->top && target[0] != '/';
    if (target[0] != '/')
        return 0;
    leave_snapshot(w);
    return volume_getattr(w->v, FS_ROOT, &w->at);
}

/* Users can move root's files into a directory that they may write to, but not root's closed directories. */
static bool is_root_owned(const struct walk *w, const struct volume_attr *next)
{
    return (w->root_owned || w->at.ino == w->top) && next->uid == 0 &&
           (S_ISDIR(next->mode) || !(w->at.mode & (S_IWGRP | S_IWOTH)));
}

static struct volume_location location_of(const struct walk *w)
{
    return (struct volume_location){w->at, w->v == w->base ? 0 : volume_snapshot(w->v),
                                    w->in_snapdir};
}

static int step(struct walk *w, const char *name, bool last, bool nofollow)
{
    if (!S_ISDIR(w->at.mode))
        return -ENOTDIR;
    if (w->visit) {
        const struct volume_location dir = location_of(w);
        w->visit(w->ctx, &dir);
    }
    if (w->in_snapdir)
        return step_in_snapdir(w, name);
    int rc = w->who && !w->root_owned ? volume_access(w->v, &w->at, w->who, X_OK) : 0;
    if (rc || strcmp(name, ".") == 0)
        return rc;
    w->root_owned &= strcmp(name, "..") != 0;
    if (strcmp(name, "..") == 0) /* the past of DIR's parent may be closed to `who` */
        return w->v != w->base && w->at.ino == w->entered
                   ? enter_snapdir(w, w->entered)
                   : volume_getattr(w->v, w->at.parent, &w->at);
    struct volume_attr next;
    rc = volume_lookup(w->v, w->at.ino, name, &next);
    if (rc == -ENOENT && w->snapshots && w->v == w->base && strcmp(name, FS_SNAPDIR) == 0)
        return enter_snapdir(w, w->at.ino);
    if (rc)
        return rc;
    if (S_ISLNK(next.mode) && !(last && nofollow))
        return follow(w, &next);
    w->root_owned = is_root_owned(w, &next);
    w->at = next;
    return 0;
}

static int walk(struct walk *w, bool nofollow)
{
    int rc = volume_getattr(w->v, FS_ROOT, &w->at);
    while (rc == 0) {
        size_t start = strspn(w->rest->str, "/");
        size_t n = strcspn(w->rest->str + start, "/");
        if (n == 0)
            return start && !S_ISDIR(w->at.mode) ? -ENOTDIR : 0;
        if (n > FS_NAME_MAX)
            return -ENAMETOOLONG;
        char name[FS_NAME_MAX + 1];
        memcpy(name, w->rest->str + start, n);
        name[n] = '\0';
        bool last = w->rest->str[start + n] == '\0';
        g_string_erase(w->rest, 0, (gssize)(start + n));
        rc = step(w, name, last, nofollow);
    }
    return rc;
}

static int resolve(struct walk *w, const char *path, bool nofollow, struct volume_location *ret)
{
    if (strlen(path) >= PATH_MAX)
        return -ENAMETOOLONG;
    w->v = w->base;
    w->rest = g_string_new(path);
    int rc = walk(w, nofollow);
    g_string_free(w->rest, TRUE);
    if (rc == 0)
        *ret = location_of(w);
    leave_snapshot(w);
    return rc;
}

int volume_resolve(struct volume *v, const struct volume_caller *who, const char *path,
                   bool nofollow, struct volume_attr *ret)
{
    struct volume_location found;
    int rc = resolve(&(struct walk){.base = v, .who = who}, path, nofollow, &found);
    if (rc == 0)
        *ret = found.attr;
    return rc;
}

int volume_locate(struct volume *v, const struct volume_caller *who, const char *path,
                  bool nofollow, struct volume_location *ret)
{
    return volume_locate_visiting(v, who, path, nofollow, NULL, NULL, ret);
}

int volume_locate_visiting(struct volume *v, const struct volume_caller *who, const char *path,
                           bool nofollow, path_visit_fn *visit, void *ctx,
                           struct volume_location *ret)
{
    struct walk w = {.base = v, .who = who, .snapshots = true, .visit = visit, .ctx = ctx};
    return resolve(&w, path, nofollow, ret);
}

int volume_locate_root_owned(struct volume *v, const struct volume_caller *who, const char *top,
                             const char *path, bool nofollow, struct volume_location *ret)
{
    struct volume_attr dir;
    struct volume_location found;
    int rc = volume_lookup(v, FS_ROOT, top, &dir);
    if (rc)
        return rc == -ENOENT ? -EACCES : rc;
    struct walk w = {.base = v, .who = who, .snapshots = true, .top = dir.ino};
    rc = resolve(&w, path, nofollow, &found);
    if (rc || !w.root_owned)
        return rc ? rc : -EACCES;
    *ret = found;
    return 0;
}
