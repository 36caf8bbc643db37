/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "mr/base/hash.h"
#include "mr/job_acl.h"

#define LIST_CHUNK KIB(256)
#define DEPTH_MAX  2048
#define NAMES_MAX  (3 * EXTRA_MAX) /* of files and directories */

/* True if the path is at fault, and not the cluster. */
static bool is_path_error(int no)
{
    return no == -ENOENT || no == -ENOTDIR || no == -EACCES || no == -ELOOP || no == -ENAMETOOLONG;
}

/* Whether the path leads through a .snap that is not a real file. */
static bool is_in_snapdir(struct volume *v, const struct volume_caller *who, const char *path,
                          struct arena *a)
{
    const char *at = strstr(path, "/" FS_SNAPDIR "/");
    struct volume_attr attr;
    if (!at)
        return false;
    const char *snapdir = arena_printf(a, "%.*s/" FS_SNAPDIR, (int)(at - path), path);
    return volume_resolve(v, who, snapdir, false, &attr) == -ENOENT;
}

int destination_find(struct volume *v, const struct volume_caller *who, const char *path,
                     struct arena *a, struct destination *ret, struct errmsg *msg)
{
    const char *slash = strrchr(path, '/');
    const char *parent = slash == path ? "/" : arena_printf(a, "%.*s", (int)(slash - path), path);
    struct destination p = {.path = path, .name = slash + 1};
    struct volume_attr dir;
    int no = volume_resolve(v, who, parent, false, &dir);
    if (no == 0 && !S_ISDIR(dir.mode))
        no = -ENOTDIR;
    if (no == 0)
        no = volume_access(v, &dir, who, W_OK | X_OK);
    if (no == -ENOENT && is_in_snapdir(v, who, path, a))
        return errmsg_set(msg, -ERR_CONFIG,
                          "output: %s: snapshots are read-only (choose a path outside of %s)", path,
                          FS_SNAPDIR);
    if (no == -ENOENT)
        return errmsg_set(msg, -ERR_CONFIG,
                          "output: there is no directory %s (create it first; paths are relative "
                          "to the mount point)",
                          parent);
    if (no == 0) {
        p.dir = dir.ino;
        p.sticky =
            (dir.mode & S_ISVTX) && who->uid != dir.uid && !capable_on_mount(who, CAP_FOWNER);
        no = volume_lookup(v, dir.ino, p.name, &p.existing);
        if (no == -ENOENT) {
            p.existing = (struct volume_attr){0};
            no = 0;
        }
    }
    if (no == -EACCES)
        return errmsg_set(msg, -ERR_CONFIG, "output: uid %u may not write to %s", who->uid, parent);
    if (no < 0)
        return errmsg_set(msg, is_path_error(no) ? -ERR_CONFIG : err_from_errno(-no),
                          "output: %s: %s", path, strerror(-no));
    *ret = p;
    return 0;
}

int destination_is_closed(struct volume *v, const struct destination *p, uint32_t umask)
{
    fs_ino dir = p->existing.ino ? p->existing.ino : p->dir;
    struct acl acl;
    int no = job_acl_read(v, dir, ACL_XATTR_DEFAULT, &acl);
    if (no == 0)
        no = acl.n ? job_acl_denies_some(&acl, R_OK | X_OK) : (umask & (S_IRGRP | S_IROTH)) != 0;
    for (unsigned depth = 0; no == 0 && dir != FS_ROOT; depth++) {
        struct volume_attr a = {0};
        no = job_acl_effective(v, dir, &a, &acl);
        if (no == 0)
            no = depth == DEPTH_MAX ||
                 job_acl_denies_some(&acl, dir == p->existing.ino ? R_OK | X_OK : X_OK);
        dir = a.parent;
    }
    return no;
}

struct scan {
    struct volume *v;
    GArray *extra; /* sorted 64-bit hashes of the paths of the extra files and their parents */
    GString *path; /* of the entry being checked */
    unsigned depth;
    bool foreign; /* `path` is not part of the result */
    int error;
};

static int compare_hashes(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Whether any release has given this name to a part. A job has at most 100,000 tasks. */
static bool is_part(const char *name)
{
    if (!g_str_has_prefix(name, "part-") || strspn(name + strlen("part-"), "0123456789") != 5)
        return false;
    const char *suffix = name + strlen("part-00000");
    return !*suffix || strcmp(suffix, ".gz") == 0 || strcmp(suffix, ".zst") == 0;
}

static bool check_entry(void *arg, const char *name, fs_ino ino, uint32_t type,
                        uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct scan *l = arg;
    const size_t parent = l->path->len;
    if (!l->depth && S_ISREG(type) && (is_part(name) || strcmp(name, EXTRA_NEW_LIST) == 0))
        return true;
    g_string_append(l->path, name);
    const uint64_t hash = mr_hash((const uint8_t *)l->path->str, l->path->len);
    l->foreign =
        l->depth > EXTRA_DEPTH_MAX || !g_array_binary_search(l->extra, &hash, compare_hashes, NULL);
    if (!l->foreign && S_ISDIR(type)) {
        g_string_append_c(l->path, '/');
        l->depth++;
        int no = volume_readdir(l->v, ino, 0, false, check_entry, l);
        l->error = no < 0 ? no : l->error;
        l->depth--;
    }
    if (!l->foreign)
        g_string_truncate(l->path, parent);
    return !l->foreign && !l->error;
}

/* Adds the path, and those of its parents that the previous one does not have. */
static void add_path(GArray *to, const char *path, const char *previous)
{
    const size_t n = strlen(path);
    for (size_t i = 1; i <= n; i++) {
        if (i < n && (path[i] != '/' || strncmp(path, previous, i + 1) == 0))
            continue;
        const uint64_t hash = mr_hash((const uint8_t *)path, i);
        g_array_append_val(to, hash);
    }
}

/* Returns the bytes of the paths that it has added. It stops at one that is incomplete or invalid. */
static size_t add_paths(GArray *to, const char *text, size_t n)
{
    const char *previous = "";
    size_t at = 0;
    while (at < n && text[at] && memchr(text + at, '\0', MIN(n - at, PATH_MAX))) {
        add_path(to, text + at, previous);
        previous = text + at;
        at += strlen(previous) + 1;
    }
    return at;
}

/* Adds the paths in EXTRA_LIST, if that file exists. */
static int read_extra(struct volume *v, const struct volume_caller *who, fs_ino dir, GArray *to)
{
    struct volume_attr list;
    struct volume_file *f = NULL;
    int no = volume_lookup(v, dir, EXTRA_LIST, &list);
    if (no == -ENOENT || (no == 0 && !S_ISREG(list.mode)))
        return 0;
    if (no == 0)
        no = volume_file_open(v, list.ino, O_RDONLY, who, &f);
    if (no < 0)
        return no;
    g_autofree char *text = g_malloc(LIST_CHUNK);
    int64_t n = 0;
    add_path(to, EXTRA_LIST, "");
    for (uint64_t at = 0, used = 1; used && at < list.size && to->len < NAMES_MAX; at += used) {
        n = volume_read(f, text, LIST_CHUNK, at);
        used = add_paths(to, text, (size_t)MAX(n, 0));
    }
    volume_file_close(f);
    g_array_sort(to, compare_hashes);
    return (int)MIN(n, 0);
}

int destination_check(struct volume *v, const struct volume_caller *who,
                      const struct destination *p, bool overwrite, struct errmsg *msg)
{
    if (!p->existing.ino)
        return 0;
    if (!overwrite)
        return errmsg_set(msg, -ERR_CONFIG,
                          "output: %s exists (write overwrite: yes to replace it, or move it away)",
                          p->path);
    if (!S_ISDIR(p->existing.mode))
        return errmsg_set(msg, -ERR_CONFIG, "output: %s is not a directory (move it away)",
                          p->path);
    int rc = 0, no = volume_access(v, &p->existing, who, R_OK | W_OK | X_OK);
    if (no == -EACCES || (p->sticky && p->existing.uid != who->uid))
        return errmsg_set(msg, -ERR_CONFIG, "output: %s belongs to another user", p->path);
    if (no == 0 && p->is_result)
        return 0;
    g_autoptr(GArray) extra = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    g_autoptr(GString) path = g_string_new(NULL);
    struct scan l = {v, extra, path};
    if (no == 0)
        no = read_extra(v, who, p->existing.ino, extra);
    if (no == 0)
        no = volume_readdir(v, p->existing.ino, 0, false, check_entry, &l);
    if (no == 0)
        no = l.error;
    if (no < 0)
        rc = errmsg_set(msg, err_from_errno(-no), "output: %s: %s", p->path, strerror(-no));
    else if (l.foreign)
        rc = errmsg_set(msg, -ERR_CONFIG,
                        "output: %s is not the result of a job: it contains %s (move it away)",
                        p->path, path->str);
    return rc;
}
