/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/destination.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>
#include "fs/acl/acl.h"

#define LIST_MAX MIB(32)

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

struct scan {
    GHashTable *extra; /* paths of the extra files and their parents */
    const char *below; /* the directory being scanned: "" or "a/b/" */
    GArray *dirs;      /* of struct found_dir: still to be scanned */
    char *other;       /* a path that is not part of the result; or NULL */
};

struct found_dir {
    char *path; /* with a slash at its end */
    fs_ino ino;
};

static void free_found(void *dir)
{
    g_free(((struct found_dir *)dir)->path);
}

static bool check_entry(void *arg, const char *name, fs_ino ino, uint32_t type,
                        uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct scan *l = arg;
    char *path = g_strconcat(l->below, name, NULL);
    bool part = !*l->below && S_ISREG(type) && g_str_has_prefix(name, "part-");
    if (!part && !g_hash_table_contains(l->extra, path)) {
        l->other = path;
        return false;
    }
    if (S_ISDIR(type)) {
        const struct found_dir d = {g_strconcat(path, "/", NULL), ino};
        g_array_append_val(l->dirs, d);
    }
    g_free(path);
    return true;
}

/* Scans the tree for an entry that is not part of the result. */
static int scan(struct volume *v, fs_ino top, struct scan *l)
{
    l->dirs = g_array_new(FALSE, FALSE, sizeof(struct found_dir));
    g_array_set_clear_func(l->dirs, free_found);
    l->below = "";
    int no = volume_readdir(v, top, 0, false, check_entry, l);
    for (guint i = 0; i < l->dirs->len && no == 0 && !l->other; i++) {
        const struct found_dir d = g_array_index(l->dirs, struct found_dir, i);
        l->below = d.path;
        no = volume_readdir(v, d.ino, 0, false, check_entry, l);
    }
    g_array_unref(l->dirs);
    return no;
}

static void add_path(GHashTable *to, const char *path)
{
    for (const char *p = path; (p = strchr(p, '/')); p++)
        g_hash_table_add(to, g_strndup(path, (gsize)(p - path)));
    g_hash_table_add(to, g_strdup(path));
}

/* Adds the paths in EXTRA_LIST, if that file exists. */
static int read_extra(struct volume *v, const struct volume_caller *who, fs_ino dir, GHashTable *to)
{
    struct volume_attr list;
    struct volume_file *f = NULL;
    int no = volume_lookup(v, dir, EXTRA_LIST, &list);
    if (no == -ENOENT || (no == 0 && (!S_ISREG(list.mode) || list.size > LIST_MAX)))
        return 0;
    if (no == 0)
        no = volume_file_open(v, list.ino, O_RDONLY, who, &f);
    if (no < 0)
        return no;
    char *text = g_malloc(list.size + 1);
    int64_t n = volume_read(f, text, list.size, 0);
    volume_file_close(f);
    text[MAX(n, 0)] = '\0';
    g_hash_table_add(to, g_strdup(EXTRA_LIST));
    for (char *p = text; p < text + n; p += strlen(p) + 1)
        add_path(to, p);
    g_free(text);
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
    struct scan l = {.extra = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL)};
    if (no == 0)
        no = read_extra(v, who, p->existing.ino, l.extra);
    if (no == 0)
        no = scan(v, p->existing.ino, &l);
    if (no < 0)
        rc = errmsg_set(msg, err_from_errno(-no), "output: %s: %s", p->path, strerror(-no));
    else if (l.other)
        rc = errmsg_set(msg, -ERR_CONFIG,
                        "output: %s is not the result of a job: it contains %s (move it away)",
                        p->path, l.other);
    g_hash_table_unref(l.extra);
    g_free(l.other);
    return rc;
}
