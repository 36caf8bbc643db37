/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/work_dir.h"

#include <errno.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/parallel.h"
#include "mr/destination.h"
#include "mr/job_acl.h"
#include "mr/own_snapshot.h"
#include "mr/stage.h"

#define DEPTH_MAX 50
#define BATCH     1024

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
    const struct file_removal *how;
    fs_ino dir;
    unsigned levels;  /* of subdirectories that are removed, too */
    GPtrArray *names; /* the next batch */
    int error;
};

static int remove_file(void *removal, size_t i)
{
    const struct removal *r = removal;
    if (clock_mono_ns() >= r->how->until_ns)
        return -ETIMEDOUT;
    int no = volume_unlink(r->how->volume, r->dir, r->names->pdata[i], r->how->who);
    return no == -ENOENT || no == -ESTALE || no == -EPERM || no == -EISDIR ? 0 : no;
}

static void remove_batch(struct removal *r)
{
    r->error = parallel_each(r->names->len, remove_file, r);
    g_ptr_array_set_size(r->names, 0);
}

static int remove_below(const struct file_removal *how, fs_ino parent, const char *name,
                        unsigned levels);

static bool remove_entry(void *removal, const char *name, fs_ino ino UNUSED, uint32_t type,
                         uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    struct removal *r = removal;
    if (S_ISDIR(type))
        r->error = r->levels ? remove_below(r->how, r->dir, name, r->levels - 1) : 0;
    else if (!r->how->selects || r->how->selects(r->how->ctx, name))
        g_ptr_array_add(r->names, g_strdup(name));
    if (r->names->len == BATCH)
        remove_batch(r);
    return r->error == 0;
}

static int remove_entries(const struct file_removal *how, fs_ino dir, unsigned levels)
{
    g_autoptr(GPtrArray) names = g_ptr_array_new_with_free_func(g_free);
    struct removal r = {how, dir, levels, names};
    int no = volume_readdir(how->volume, dir, 0, false, remove_entry, &r);
    if (no == 0 && r.error == 0)
        remove_batch(&r);
    return no < 0 ? no : r.error;
}

int remove_files(const struct file_removal *r, fs_ino dir)
{
    return remove_entries(r, dir, 0);
}

static bool is_no_list(const void *ctx UNUSED, const char *name)
{
    return strcmp(name, EXTRA_LIST) != 0;
}

/* The list goes last, so that what an interruption leaves of a result is still known as one. */
static int remove_below(const struct file_removal *how, fs_ino parent, const char *name,
                        unsigned levels)
{
    struct volume *v = how->volume;
    struct volume_attr dir;
    int no = clock_mono_ns() < how->until_ns ? volume_lookup(v, parent, name, &dir) : -ETIMEDOUT;
    if (no == 0)
        no = volume_access(v, &dir, how->who, R_OK | W_OK | X_OK);
    if (no == 0)
        no = remove_entries(how, dir.ino, levels);
    if (no < 0)
        return no == -ENOENT || no == -EACCES ? 0 : no;
    (void)!volume_unlink(v, dir.ino, EXTRA_LIST, how->who);
    (void)!volume_rmdir(v, parent, name, how->who);
    return 0;
}

void remove_dir_as(struct volume *v, fs_ino parent, const char *name,
                   const struct volume_caller *who, uint64_t until_ns)
{
    const struct file_removal how = {v, who, until_ns, is_no_list};
    (void)remove_below(&how, parent, name, DEPTH_MAX - 1);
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
    no = remove_files(&(struct file_removal){v, &who, UINT64_MAX}, attr.ino);
    if (no == 0 && attr.nlink <= 2) /* it has no subdirectories */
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
        const int closed = job_acl_is_private(v, parent);
        rc = closed < 0 ? closed : volume_mkdir(v, parent, name, who, closed ? 0700 : 0755, &attr);
        if (rc == -EEXIST)
            rc = volume_lookup(v, parent, name, &attr);
    }
    if (rc == 0 && !S_ISDIR(attr.mode))
        rc = -ENOTDIR;
    /* An earlier try may have ended after its mkdir. */
    if (rc == 0 && (attr.mode & 0777) == 0700 && !attr.entries && attr.uid == who->uid)
        rc = job_acl_pass_on(v, parent, attr.ino, false, who);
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
