/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/work_dir.h"

#include <errno.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "mr/own_snapshot.h"
#include "mr/parallel.h"
#include "mr/stage.h"

#define DEPTH_MAX 50

static bool take_entry(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type,
                       uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    const struct dir_entry e = {g_strdup(name), type};
    g_array_append_val((GArray *)arg, e);
    return true;
}

static void free_entry(void *entry)
{
    g_free(((struct dir_entry *)entry)->name);
}

GArray *dir_entries(struct volume *v, fs_ino dir)
{
    GArray *all = g_array_new(FALSE, FALSE, sizeof(struct dir_entry));
    g_array_set_clear_func(all, free_entry);
    (void)!volume_readdir(v, dir, 0, false, take_entry, all);
    return all;
}

struct removal {
    struct volume *volume;
    fs_ino dir;
    const GArray *entries;
    const struct volume_caller *who;
    uint64_t until_ns;
};

static int remove_file(void *removal, size_t i)
{
    const struct removal *r = removal;
    const struct dir_entry *e = &g_array_index(r->entries, struct dir_entry, i);
    if (clock_mono_ns() >= r->until_ns)
        return -ETIMEDOUT;
    if (!S_ISDIR(e->type))
        (void)!volume_unlink(r->volume, r->dir, e->name, r->who);
    return 0;
}

static void remove_below(struct volume *v, fs_ino parent, const char *name,
                         const struct volume_caller *who, uint64_t until_ns, int depth)
{
    struct volume_attr dir;
    if (volume_lookup(v, parent, name, &dir) < 0 || depth == DEPTH_MAX ||
        volume_access(v, &dir, who, R_OK | W_OK | X_OK) < 0)
        return;
    GArray *all = dir_entries(v, dir.ino);
    (void)!parallel_each(all->len, remove_file, &(struct removal){v, dir.ino, all, who, until_ns});
    for (guint i = 0; i < all->len && clock_mono_ns() < until_ns; i++) {
        const struct dir_entry *e = &g_array_index(all, struct dir_entry, i);
        if (S_ISDIR(e->type))
            remove_below(v, dir.ino, e->name, who, until_ns, depth + 1);
    }
    g_array_unref(all);
    (void)!volume_rmdir(v, parent, name, who);
}

void remove_dir_as(struct volume *v, fs_ino parent, const char *name,
                   const struct volume_caller *who, uint64_t until_ns)
{
    remove_below(v, parent, name, who, until_ns, 0);
}

struct listing {
    GPtrArray *files;
    bool has_dirs;
};

static bool take_name(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type,
                      uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct listing *l = arg;
    if (S_ISDIR(type))
        l->has_dirs = true;
    else
        g_ptr_array_add(l->files, g_strdup(name));
    return true;
}

/* A hidden directory of the run, in which we made only files. Its owner can move anything into it,
 * also files that the owner could not remove. So only what the owner could remove goes, and no
 * directories. */
static int remove_hidden(struct volume *v, const struct job_record *j, const char *name)
{
    struct volume_caller who = {.uid = j->uid, .gid = j->gid, .capable = job_is_privileged(j)};
    struct volume_attr attr;
    int no = volume_lookup(v, j->dir, name, &attr);
    if (no < 0 || !S_ISDIR(attr.mode) || attr.uid != j->uid)
        return no == -ENOENT ? 0 : MIN(no, 0);
    struct listing l = {.files = g_ptr_array_new_with_free_func(g_free)};
    no = volume_readdir(v, attr.ino, 0, false, take_name, &l);
    for (guint i = 0; i < l.files->len && no == 0; i++) {
        no = volume_unlink(v, attr.ino, l.files->pdata[i], &who);
        no = no == -ENOENT ? 0 : no;
    }
    g_ptr_array_unref(l.files);
    if (no == 0 && !l.has_dirs)
        no = volume_rmdir(v, j->dir, name, &who);
    return no == -ENOENT ? 0 : no;
}

void hidden_dir_name(char buf[HIDDEN_NAME_MAX], const char *what, uint64_t epoch)
{
    char stage[8] = "";
    if (stage_of(epoch))
        g_snprintf(stage, sizeof stage, ".%u", stage_of(epoch) + 1);
    g_snprintf(buf, HIDDEN_NAME_MAX, ".%s-%llu%s", what, (unsigned long long)run_of(epoch), stage);
}

int ensure_dir(struct volume *v, fs_ino parent, const char *name, const struct volume_caller *who,
               fs_ino *ret)
{
    struct volume_attr attr;
    int rc = volume_lookup(v, parent, name, &attr);
    if (rc == -ENOENT) {
        rc = volume_mkdir(v, parent, name, who, 0755, &attr);
        if (rc == -EEXIST)
            rc = volume_lookup(v, parent, name, &attr);
    }
    if (rc == 0 && !S_ISDIR(attr.mode))
        rc = -ENOTDIR;
    if (rc == 0)
        *ret = attr.ino;
    return rc;
}

int job_clean_stage(struct state *st, struct volume *v, struct bytes name,
                    const struct job_record *j, unsigned stage)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes lo, hi;
    char work[HIDDEN_NAME_MAX], out[HIDDEN_NAME_MAX];
    uint64_t epoch = epoch_at(j->epoch, stage);
    hidden_dir_name(work, "work", epoch);
    hidden_dir_name(out, "out", epoch);
    key_tasks_range(&a, st->shards, 's', name, epoch, &lo, &hi);
    int rc = state_delete_range(st, lo, hi);
    if (rc < 0)
        return rc;
    int no = remove_hidden(v, j, work);
    if (no == 0)
        no = remove_hidden(v, j, out);
    return no < 0 ? err_from_errno(-no) : 0;
}

int job_clean(struct state *st, struct volume *v, struct bytes name, const struct job_record *j)
{
    int rc = 0;
    (void)!own_snapshot_remove(st, j); /* if that fails, it expires */
    for (unsigned i = 0; i <= stage_of(j->epoch) && rc == 0; i++)
        rc = job_clean_stage(st, v, name, j, i);
    return rc;
}
