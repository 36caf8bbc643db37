/* SPDX-License-Identifier: Apache-2.0 */
/* Why a search for input has failed, and what the user can do. */
#include "mr/glob_impl.h"

#include <errno.h>

int glob_fail(struct walk *w, int no, const char *path)
{
    if (no == EACCES && g_str_has_suffix(path, "/" FS_SNAPDIR))
        return errmsg_set(
            w->msg, -ERR_CONFIG,
            "input: %s: uid %u has no access (only who may change a directory may see its past)",
            path, w->who->uid);
    if (no == EACCES && w->who->for_root)
        return errmsg_set(w->msg, -ERR_CONFIG,
                          "input: %s: uid %u has no access (" LOCATION_ROOT_ADVICE ")", path,
                          w->who->uid);
    if (no == EACCES)
        return errmsg_set(w->msg, -ERR_CONFIG,
                          "input: %s: uid %u has no access, and a result without it would be wrong "
                          "(get access, or write patterns that leave it out)",
                          path, w->who->uid);
    bool named = no == ENOENT || no == ELOOP || no == ENAMETOOLONG; /* not the cluster's fault */
    return errmsg_set(w->msg, named ? -ERR_CONFIG : err_from_errno(no), "input: %s: %s", path,
                      strerror(no));
}

int glob_too_late(struct walk *w)
{
    return errmsg_set(w->msg, -ERR_TOO_BIG,
                      "input: %s: searching takes too long (name the directories)", w->pattern);
}

/* What follows the mount point that a pattern begins with: /mnt/kv/logs/x -> /logs/x. NULL: it
 * begins with none. */
static const char *below_mount(const struct walk *w)
{
    struct volume_attr attr;
    for (const char *p = w->pattern; p && p[1]; p = strchr(p + 1, '/')) {
        char *first = g_strndup(p, 1 + strcspn(p + 1, "/"));
        bool there = !is_wild(first) && volume_resolve(w->v, w->who, first, false, &attr) == 0;
        g_free(first);
        if (there)
            return p == w->pattern ? NULL : p;
    }
    return NULL;
}

int glob_matches_none(struct walk *w)
{
    const char *below = below_mount(w);
    if (below)
        return errmsg_set(
            w->msg, -ERR_CONFIG,
            "input: %s matches no file (paths are relative to the mount point: write %s)",
            w->pattern, below);
    if (w->skipped_own && !w->q->skips_own)
        return errmsg_set(w->msg, -ERR_CONFIG,
                          "input: %s matches no file but the job's own output (to read that, name "
                          "it without wildcards)",
                          w->pattern);
    if (w->skipped_own)
        return errmsg_set(
            w->msg, -ERR_CONFIG,
            "input: %s matches no file (an incremental job leaves out its own output)", w->pattern);
    if (w->deeper)
        return errmsg_set(
            w->msg, -ERR_CONFIG, "input: %s %s (for the files in them write %s/**)", w->pattern,
            w->stars ? "matches no file but directories" : "has only directories", w->pattern);
    return errmsg_set(w->msg, -ERR_CONFIG, "input: %s matches no file%s%s%s", w->pattern,
                      w->hint ? " (there is " : "", w->hint ? w->hint : "", w->hint ? ")" : "");
}

/* Spark and Hive write a table as directories, with an empty file _SUCCESS beside them. */
int glob_matches_markers(struct walk *w)
{
    return errmsg_set(w->msg, -ERR_CONFIG,
                      "input: %s %s only empty files, and directories such as %s (for the files in "
                      "them write %s/**)",
                      w->pattern, w->stars ? "matches" : "has", w->deeper, w->pattern);
}
