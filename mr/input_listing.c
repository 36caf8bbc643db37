/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/input_listing.h"

#include <errno.h>
#include <string.h>
#include "cluster/base/clock.h"
#include "mr/location.h"

#define TRIES_MAX      20
#define QUIET_MIN      2   /* comparisons in a row that show no move */
#define ATOMIC_ENTRIES 100 /* so many names are read by one request (fs/tree/dir.c) */

enum change { UNCHANGED, CHANGED, MOVED };

static const struct glob_step *step_at(const struct glob_listing *l, guint i)
{
    return &g_array_index(l->steps, struct glob_step, i);
}

static const struct glob_file *file_at(const struct glob_listing *l, guint i)
{
    return &g_array_index(l->files, struct glob_file, i);
}

static bool is_gone(int no)
{
    return no == -ENOENT || no == -ESTALE || no == -ENOTDIR;
}

/* --- one listing ------------------------------------------------------------------------------ */

/* An enum change, or a negative errno. */
static int check_step(const struct glob_request *q, const struct glob_step *s)
{
    struct volume_location at = {0};
    int no = s->listed ? volume_getattr(q->volume, s->ino, &at.attr)
                       : location_find(q->volume, q->who, s->path, true, &at);
    const struct volume_attr now = at.attr;
    if (no < 0 && !is_gone(no))
        return no;
    if (!s->listed)
        return now.ino == s->ino ? UNCHANGED : MOVED;
    return no == 0 && now.ctime_ns == s->ctime_ns && now.entries == s->entries ? UNCHANGED
                                                                               : CHANGED;
}

/* What has happened since the listing began: an enum change with *ret_path, or a negative errno. */
static int check_steps(const struct glob_request *q, const struct glob_listing *l,
                       const char **ret_path)
{
    unsigned directories = 0;
    int worst = UNCHANGED;
    for (guint i = 0; i < l->steps->len; i++)
        directories += step_at(l, i)->listed;
    for (guint i = 0; i < l->steps->len && worst != MOVED; i++) {
        const struct glob_step *s = step_at(l, i);
        bool atomic = directories == 1 && s->names <= ATOMIC_ENTRIES;
        if (s->listed && (atomic || worst == CHANGED))
            continue;
        int change = check_step(q, s);
        if (change < 0)
            return change;
        if (change > worst) {
            worst = change;
            *ret_path = s->path;
        }
    }
    return worst;
}

/* --- two listings ----------------------------------------------------------------------------- */

/* A directory that has changed and has the same names: something has come and gone unseen. */
static const char *find_unexplained(const struct glob_listing *before,
                                    const struct glob_listing *now)
{
    g_autoptr(GHashTable) steps = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < before->steps->len; i++)
        if (step_at(before, i)->listed)
            g_hash_table_insert(steps, (gpointer)step_at(before, i)->path,
                                (gpointer)step_at(before, i));
    for (guint i = 0; i < now->steps->len; i++) {
        const struct glob_step *s = step_at(now, i), *old = g_hash_table_lookup(steps, s->path);
        if (s->listed && old && old->ctime_ns != s->ctime_ns && old->digest == s->digest)
            return s->path;
    }
    return NULL;
}

static GHashTable *files_by_path(const struct glob_listing *l)
{
    GHashTable *files = g_hash_table_new(g_str_hash, g_str_equal);
    for (guint i = 0; i < l->files->len; i++)
        g_hash_table_insert(files, (gpointer)file_at(l, i)->path, (gpointer)file_at(l, i));
    return files;
}

static bool has_file(GHashTable *files, const struct glob_file *f)
{
    const struct glob_file *same = g_hash_table_lookup(files, f->path);
    return same && same->ino == f->ino;
}

/* A file that was found under a new name, and under another one, too. */
static const char *find_doubled(const struct glob_listing *before, const struct glob_listing *now)
{
    g_autoptr(GHashTable) known = files_by_path(before);
    g_autoptr(GHashTable) inodes = g_hash_table_new(ino_hash, g_int64_equal);
    for (guint i = 0; i < now->files->len; i++) {
        const struct glob_file *f = file_at(now, i), *twin = g_hash_table_lookup(inodes, &f->ino);
        if (f->snapshot)
            continue;
        if (twin && !(has_file(known, f) && has_file(known, twin)))
            return f->path;
        g_hash_table_insert(inodes, (gpointer)&f->ino, (gpointer)f);
    }
    return NULL;
}

/* MOVED with *ret_path, CHANGED if files were only created and deleted, or a negative errno. */
static int compare(const struct glob_request *q, const struct glob_listing *before,
                   const struct glob_listing *now, const char **ret_path)
{
    g_autoptr(GHashTable) found = files_by_path(now);
    const char *path = find_unexplained(before, now);
    if (!path)
        path = find_doubled(before, now);
    for (guint i = 0; i < before->files->len && !path; i++) {
        const struct glob_file *f = file_at(before, i);
        struct volume_attr attr;
        int no =
            f->snapshot || has_file(found, f) ? -ENOENT : volume_getattr(q->volume, f->ino, &attr);
        if (no < 0 && !is_gone(no))
            return no;
        if (no == 0 && attr.nlink > 0)
            path = f->path;
    }
    if (path)
        *ret_path = path;
    return path ? MOVED : CHANGED;
}

/* --- the whole -------------------------------------------------------------------------------- */

int listing_take(const struct glob_request *q, struct glob_listing *ret, struct errmsg *msg)
{
    struct glob_listing before = {0};
    uint64_t until_ms = clock_mono_ms() + q->time_ms;
    for (unsigned tries = 1, quiet = 0;; tries++) {
        struct glob_listing now;
        const char *path = NULL;
        int rc = glob_list(q, &now, msg);
        if (rc < 0) {
            glob_listing_finish(&before);
            return rc;
        }
        int change = check_steps(q, &now, &path);
        if (change == CHANGED && tries > 1)
            change = compare(q, &before, &now, &path);
        g_autofree char *where = g_strdup(path); /* it may be of the listing before */
        quiet = change == CHANGED && tries > 1 ? quiet + 1 : 0;
        glob_listing_finish(&before);
        before = now;
        bool accepted = change == UNCHANGED || quiet == QUIET_MIN;
        if (accepted || (change > 0 && q->inexact && tries > QUIET_MIN)) {
            *ret = now;
            return !accepted;
        }
        if (change < 0)
            rc = errmsg_set(msg, err_from_errno(-change), "input: %s", strerror(-change));
        else if (tries == TRIES_MAX || clock_mono_ms() >= until_ms)
            rc = errmsg_set(msg, -ERR_CONFIG,
                            "input: %s: files keep moving, so some could be read twice or not at "
                            "all (write snapshot: yes, or try again when they rest)",
                            where);
        if (rc < 0) {
            glob_listing_finish(&before);
            return rc;
        }
    }
}
