/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Confines a guest to its directory. Each request checks that its inode lies below it, because
 * other mounts can move things. The volume's cache answers most of the checks.
 *
 * A directory records its parent. A file does not, so it is checked by the name under which it was
 * last seen. If that name now leads elsewhere, the file is searched for: it may have been renamed
 * within the subtree, as logs are. A file that the search does not find within its budget counts as
 * outside.
 */
#include <unistd.h>
#include "fs/guest/impl.h"

#define DEPTH_MAX      4096
#define SEARCH_ENTRIES 500000 /* for one request */
#define DIRECTORY_COST 10     /* in entries: reading one is a request to the cluster */
#define SEARCHES_MAX   3      /* for a file that keeps changing */

static const char *const hidden[] = {"jobs", ".raftfs"};

bool name_hidden(fs_ino dir, const char *name)
{
    for (size_t i = 0; dir == FS_ROOT && i < ARRAY_LEN(hidden); i++)
        if (strcmp(name, hidden[i]) == 0)
            return true;
    return false;
}

static bool is_missing(int rc)
{
    return rc == -ENOENT || rc == -ENOTDIR || rc == -ESTALE;
}

int subtree_root(struct op *r, fs_ino *ret)
{
    if (!r->root) {
        g_auto(GStrv) names = g_strsplit(r->rights->directory, "/", -1);
        struct volume_attr a = {.ino = FS_ROOT};

        for (unsigned i = 0; names[i]; i++) {
            if (names[i][0] == '\0')
                continue;
            int rc = name_hidden(a.ino, names[i]) ? -ENOENT
                                                  : volume_lookup(r->volume, a.ino, names[i], &a);
            if (rc || !S_ISDIR(a.mode))
                return rc ? rc : -ENOTDIR;
        }
        r->root = a.ino;
    }
    *ret = r->root;
    return 0;
}

/* --- directories -------------------------------------------------------------------------------- */

/* INSIDE; OUTSIDE: no user of the guest may; or an errno. It does not matter who asks, since a working directory or a
 * descriptor can be inherited from the user who has reached it. */
static int check_permission(const struct op *r, bool seen, const struct volume_attr *dir, int mask)
{
    int rc = seen || !r->rights->one_user ? 0 : op_anybody_may(r, dir, mask);

    return rc == 0 ? INSIDE : rc == -EACCES || is_missing(rc) ? OUTSIDE : rc;
}

/* Returns OUTSIDE if `ino`, a directory right below the guest's root, is hidden from guests. */
static int check_hidden(struct op *r, fs_ino ino)
{
    struct volume_attr a;

    for (size_t i = 0; r->root == FS_ROOT && i < ARRAY_LEN(hidden); i++) {
        int rc = volume_lookup(r->volume, FS_ROOT, hidden[i], &a);
        if (rc == 0 && a.ino == ino)
            return OUTSIDE;
        if (rc && rc != -ENOENT)
            return rc;
    }
    return INSIDE;
}

static int check_directory(struct op *r, const struct volume_attr *dir, bool seen)
{
    struct volume_attr a = *dir;
    fs_ino root;
    int rc = subtree_root(r, &root);

    if (rc == 0 && a.ino == root)
        return INSIDE;
    for (unsigned depth = 0; rc == 0 && depth < DEPTH_MAX; depth++) {
        const fs_ino below = a.ino;
        if (below == FS_ROOT || a.parent == 0)
            return OUTSIDE;
        rc = volume_getattr(r->volume, a.parent, &a);
        int permitted = rc == 0 ? check_permission(r, seen, &a, X_OK) : INSIDE;
        if (permitted != INSIDE)
            return permitted;
        if (rc == 0 && a.ino == root)
            return check_hidden(r, below);
    }
    return rc == 0 || is_missing(rc) ? OUTSIDE : rc;
}

/* The same for an entry of the directory `dir`. */
static int check_parent(struct op *r, fs_ino dir, bool seen)
{
    struct volume_attr a;
    int rc = volume_getattr(r->volume, dir, &a);

    if (rc)
        return is_missing(rc) ? OUTSIDE : rc;
    rc = S_ISDIR(a.mode) ? check_permission(r, seen, &a, X_OK) : OUTSIDE;
    return rc == INSIDE ? check_directory(r, &a, seen) : rc;
}

/* --- files -------------------------------------------------------------------------------------- */

struct search {
    fs_ino wanted;
    GArray *dirs;   /* fs_ino: breadth first */
    fs_ino reading; /* of these */
    long budget;
    struct location found;
};

static bool search_entry(void *arg, const char *name, fs_ino ino, uint32_t type,
                         uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct search *s = arg;

    if (name_hidden(s->reading, name))
        return true;
    if (ino == s->wanted)
        s->found = location_of(s->reading, name);
    else if (S_ISDIR(type))
        g_array_append_val(s->dirs, ino);
    return !s->found.dir && --s->budget > 0;
}

static int search_below(struct op *r, fs_ino top, fs_ino ino, bool seen, struct location *ret)
{
    g_autoptr(GArray) dirs = g_array_new(FALSE, FALSE, sizeof(fs_ino));
    struct search s = {.wanted = ino, .dirs = dirs, .budget = SEARCH_ENTRIES - r->searched};
    struct volume_attr a;

    g_array_append_val(dirs, top);
    for (guint i = 0; i < dirs->len && s.budget > 0 && !s.found.dir; i++) {
        s.reading = g_array_index(dirs, fs_ino, i);
        s.budget -= DIRECTORY_COST;
        int rc = volume_getattr(r->volume, s.reading, &a);
        if (rc == 0)
            rc = check_permission(r, seen, &a, R_OK | X_OK);
        if (rc == INSIDE)
            rc = volume_readdir(r->volume, s.reading, 0, false, search_entry, &s);
        if (rc < 0 && !is_missing(rc))
            return rc;
    }
    r->searched = SEARCH_ENTRIES - s.budget;
    if (!s.found.dir)
        return OUTSIDE;
    *ret = s.found;
    return INSIDE;
}

/* Searches below the last known directory first. */
static int search(struct op *r, fs_ino ino, bool seen, struct location *at)
{
    fs_ino root;
    int rc = subtree_root(r, &root);

    if (rc)
        return is_missing(rc) ? OUTSIDE : rc;
    rc = at->dir && at->dir != root ? check_parent(r, at->dir, seen) : OUTSIDE;
    if (rc == INSIDE)
        rc = search_below(r, at->dir, ino, seen, at);
    return rc == OUTSIDE ? search_below(r, root, ino, seen, at) : rc;
}

/* -ENOENT: this name does not decide it. */
static int check_name(struct op *r, fs_ino ino, bool seen, const struct location *at,
                      struct volume_attr *ret)
{
    if (!at->dir || name_hidden(at->dir, at->name))
        return -ENOENT;
    int rc = volume_lookup(r->volume, at->dir, at->name, ret);
    if (rc || ret->ino != ino)
        return rc && !is_missing(rc) ? rc : -ENOENT;
    rc = check_parent(r, at->dir, seen);
    return rc == OUTSIDE && ret->nlink > 1 ? -ENOENT : rc;
}

int subtree_check_name(struct op *r, fs_ino ino, const struct location *at, struct volume_attr *ret)
{
    return check_name(r, ino, true, at, ret);
}

void subtree_limit_search(struct op *r, long entries)
{
    r->searched = MAX(r->searched, SEARCH_ENTRIES - entries);
}

int subtree_check(struct op *r, fs_ino ino, bool seen, struct location *at, struct volume_attr *ret)
{
    uint64_t changed_ns = 0;
    int rc = check_name(r, ino, seen, at, ret);

    if (rc != -ENOENT)
        return rc;
    for (unsigned searches = 0;; searches++) {
        rc = volume_getattr(r->volume, ino, ret);
        if (rc)
            return rc;
        if (ret->nlink == 0)
            return seen ? INSIDE : OUTSIDE;
        if (S_ISDIR(ret->mode))
            return check_directory(r, ret, seen);
        /* A rename during the search may have hidden it; that changes its ctime. */
        if (searches == SEARCHES_MAX || (searches > 0 && ret->ctime_ns == changed_ns))
            return OUTSIDE;
        changed_ns = ret->ctime_ns;
        rc = search(r, ino, seen, at);
        if (rc != OUTSIDE)
            return rc;
    }
}
