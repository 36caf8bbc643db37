/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/side_inputs.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>
#include "mr/location.h"

static int resolve_file(struct volume *v, const struct volume_caller *who, const char *path,
                        struct volume_location *ret)
{
    int no = location_find(v, who, path, false, ret);
    if (no < 0)
        return no;
    if (!S_ISREG(ret->attr.mode))
        return S_ISDIR(ret->attr.mode) ? -EISDIR : -EINVAL;
    return location_access(v, ret, bytes_str(path), who, R_OK);
}

/* True if the path is at fault, and not the cluster. */
static bool is_path_error(int no)
{
    return no == -ENOENT || no == -ENOTDIR || no == -EACCES || no == -EISDIR || no == -EINVAL ||
           no == -ELOOP || no == -ENAMETOOLONG;
}

static int fail(struct volume *v, const struct volume_caller *who, const char *path, int no,
                struct errmsg *msg)
{
    const char *below = no == -ENOENT ? side_input_path(v, who, path) : NULL;
    if (!is_path_error(no))
        return errmsg_set(msg, err_from_errno(-no), "files: %s: %s", path, strerror(-no));
    if (below)
        return errmsg_set(
            msg, -ERR_CONFIG,
            "files: %s: no such file (paths are relative to the mount point: write %s)", path,
            below);
    if (no == -EACCES)
        return errmsg_set(msg, -ERR_CONFIG, "files: %s: uid %u may not read it (%s)", path,
                          who->uid, who->for_root ? LOCATION_ROOT_ADVICE : "chmod a+r, or copy it");
    if (no == -EISDIR)
        return errmsg_set(msg, -ERR_CONFIG, "files: %s is a directory (name the files in it)",
                          path);
    return errmsg_set(msg, -ERR_CONFIG, "files: %s: %s (copy it into this file system first)", path,
                      no == -ENOENT ? "no such file" : strerror(-no));
}

int side_inputs_find(struct volume *v, const struct volume_caller *who, const GPtrArray *files,
                     struct arena *a, struct split_record **ret, struct errmsg *msg)
{
    struct split_record *all = arena_array(a, files->len, sizeof *all);
    uint64_t left = SIDE_INPUT_BYTES_MAX;
    for (guint i = 0; i < files->len; i++) {
        const struct spec_file *f = files->pdata[i];
        struct volume_location at = {0};
        int no = resolve_file(v, who, f->path, &at);
        const struct volume_attr attr = at.attr;
        all[i].path = bytes_str(arena_strdup(a, f->path));
        if (f->in_command && (is_path_error(no) || (no == 0 && attr.size > left)))
            continue;
        if (no < 0)
            return fail(v, who, f->path, no, msg);
        if (attr.size > left)
            return errmsg_set(msg, -ERR_CONFIG,
                              "files: more than %d MiB with %s (pass large files as input)",
                              (int)(SIDE_INPUT_BYTES_MAX >> 20), f->path);
        left -= attr.size;
        all[i].snapshot = at.snapshot;
        all[i].ino = attr.ino;
        all[i].data_version = attr.data_version;
        all[i].size = all[i].end = attr.size;
    }
    *ret = all;
    return 0;
}

/* Finds the longest ending of the path that names a file. 0, -ENOENT, or an error of the cluster. */
static int resolve_ending(struct volume *v, const struct volume_caller *who, const char *path,
                          const char **ret, struct volume_location *ret_at)
{
    for (const char *p = path; p; p = strchr(p + 1, '/')) {
        int no = resolve_file(v, who, p, ret_at);
        if (no == 0)
            *ret = p;
        if (!is_path_error(no))
            return no;
    }
    return -ENOENT;
}

static bool is_listed(const GPtrArray *files, const char *path)
{
    for (guint i = 0; i < files->len; i++)
        if (strcmp(((const struct spec_file *)files->pdata[i])->path, path) == 0)
            return true;
    return false;
}

/* The ctime also shows a file that was moved here, or copied with its old mtime. */
int side_inputs_find_unpinned_change(struct volume *v, const struct volume_caller *who,
                                     const struct spec *spec, uint64_t since_ns, struct arena *a,
                                     const char **ret)
{
    g_autoptr(GPtrArray) paths = spec_command_paths(spec->map.text);
    for (guint i = 0; i < paths->len; i++) {
        struct volume_location at = {0};
        const char *path = NULL;
        int no = resolve_ending(v, who, paths->pdata[i], &path, &at);
        if (no < 0 && no != -ENOENT)
            return err_from_errno(-no);
        if (no == 0 && at.attr.ctime_ns > since_ns && !is_listed(spec->files, path)) {
            *ret = arena_strdup(a, path);
            return 1;
        }
    }
    return 0;
}

const char *side_input_path(struct volume *v, const struct volume_caller *who, const char *path)
{
    struct volume_location at;
    const char *ending = NULL;
    return resolve_ending(v, who, path, &ending, &at) == 0 ? ending : NULL;
}
