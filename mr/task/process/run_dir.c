/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/run_dir.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "mr/base/journal.h"
#include "mr/base/remove_tree.h"
#include "mr/base/walk_files.h"
#include "mr/task/confine/confine.h"

#define BATCH_FILES   64
#define BATCH_BYTES   MIB(64)
#define BATCH_POLL_MS 5

static int io_error(const struct run_dir *d, const char *path)
{
    return errmsg_set(&d->t->msg, -ERR_IO, "%s: %s", path, strerror(errno));
}

void run_dir_init(struct run_dir *d, struct task *t)
{
    g_autofree char *here = g_get_current_dir();
    *d = (struct run_dir){.t = t, .base = g_strdup(access(here, X_OK) == 0 ? here : ".")};
    d->permanent = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GDir) dir = g_dir_open(".", 0, NULL);
    for (const char *name; dir && (name = g_dir_read_name(dir));)
        g_hash_table_add(d->permanent, g_strdup(name));
}

void run_dir_finish(struct run_dir *d)
{
    g_hash_table_unref(TAKE(d->permanent));
    g_free(TAKE(d->base));
    enc_finish(&d->kept);
}

static int move_side_inputs(const struct run_dir *d)
{
    g_autoptr(GList) names = g_hash_table_get_keys(d->permanent);
    for (const GList *l = names; l; l = l->next) {
        const char *name = l->data;
        g_autofree char *to = g_build_filename(RUN_DIR_WORK, name, NULL);
        if (!g_str_has_prefix(name, ".mr-") && (rename(name, to) < 0 || symlink(to, name) < 0))
            return io_error(d, name);
    }
    return 0;
}

int run_dir_isolate(struct run_dir *d)
{
    (void)unlink(RUN_DIR_WORK); /* A command may have removed or replaced the directory. */
    if (mkdir(RUN_DIR_WORK, 0700) < 0 && errno != EEXIST)
        return io_error(d, RUN_DIR_WORK);
    if (d->isolated)
        return 0;
    d->isolated = true;
    if (!g_path_is_absolute(d->base)) {
        g_free(d->base);
        d->base = g_strdup("..");
    }
    return move_side_inputs(d);
}

/* A value that is not the task's own comes from the spec, and stays. */
static char **replace_default(char **env, const char *name, const char *value)
{
    return g_environ_setenv(env, name, value,
                            g_strcmp0(g_environ_getenv(env, name), g_getenv(name)) == 0);
}

char **run_dir_environment(const struct run_dir *d, char **env)
{
    if (d->isolated) {
        g_autofree char *work = g_build_filename(d->base, RUN_DIR_WORK, NULL);
        env = replace_default(env, "HOME", work);
        env = replace_default(env, "TMPDIR", work);
    }
    g_autofree char *out = g_build_filename(d->base, RUN_DIR_OUT, NULL);
    return g_environ_getenv(env, "MR_OUT") ? g_environ_setenv(env, "MR_OUT", out, TRUE) : env;
}

void run_dir_sweep(const struct run_dir *d)
{
    const char *work = d->isolated ? RUN_DIR_WORK : ".";
    g_autoptr(GDir) dir = g_dir_open(work, 0, NULL);
    for (const char *name; dir && (name = g_dir_read_name(dir));) {
        g_autofree char *path = g_build_filename(work, name, NULL);
        if (!g_str_has_prefix(name, ".mr-") && !g_hash_table_contains(d->permanent, name))
            remove_tree(path);
    }
    confine_empty_temporary();
}

/* Makes `path` a directory with at most the paths `kept` in it. It is reused, because creating and
 * removing directories takes as long as a short command. */
static int empty_dir(const struct run_dir *d, const char *path, const char *const *kept)
{
    struct stat st;
    bool usable = lstat(path, &st) == 0 && S_ISDIR(st.st_mode) && (st.st_mode & 0777) == 0700;
    g_autoptr(GDir) dir = usable ? g_dir_open(path, 0, NULL) : NULL;
    if (!dir) {
        remove_tree(path);
        return mkdir(path, 0700) < 0 ? io_error(d, path) : 0;
    }
    for (const char *name; (name = g_dir_read_name(dir));) {
        g_autofree char *entry = g_build_filename(path, name, NULL);
        if (g_strv_contains(kept, entry) || unlink(entry) == 0)
            continue;
        remove_tree(entry);
        if (rmdir(entry) < 0 && errno != ENOENT)
            return io_error(d, entry);
    }
    return 0;
}

static int empty_parents(const struct run_dir *d, const char *top, const char *name)
{
    g_autofree char *path = g_strdup(top);
    int rc = 0;
    for (const char *slash; rc == 0 && (slash = strchr(name, '/')); name = slash + 1) {
        g_autofree char *parent = path;
        path = g_strdup_printf("%s/%.*s", parent, (int)(slash - name), name);
        rc = empty_dir(d, parent, (const char *[]){path, NULL});
    }
    return rc < 0 ? rc : empty_dir(d, path, (const char *[]){NULL});
}

int run_dir_reset(const struct run_dir *d, const char *name)
{
    int rc = empty_dir(d, RUN_DIR, (const char *[]){RUN_DIR_IN, RUN_DIR_OUT, NULL});
    if (rc == 0)
        rc = empty_parents(d, RUN_DIR_IN, name);
    return rc < 0 ? rc : empty_parents(d, RUN_DIR_OUT, name);
}

struct check {
    struct task *t;
    uint64_t bytes;
};

static int check_file(void *check, const struct walked_file *f)
{
    struct check *c = check;
    struct task *t = c->t;
    if (!spec_is_last_stage(t->spec)) {
        t->fatal = true;
        return errmsg_set(&t->msg, -ERR_CONFIG,
                          "the command wrote %s, but only the last stage has output files (print "
                          "the data, or write two jobs)",
                          f->name);
    }
    if (!S_ISREG(f->stat->st_mode))
        return errmsg_set(&t->msg, -ERR_FAILED, "MR_OUT/%s is neither a file nor a directory",
                          f->name);
    c->bytes += (uint64_t)f->stat->st_size;
    if (c->bytes <= t->spec->disk)
        return 0;
    return errmsg_set(&t->msg, -ERR_FAILED, "the output files exceed %" PRIu64 " MiB together%s",
                      t->spec->disk >> 20, task_limit(SIGXFSZ));
}

int run_dir_check(const struct run_dir *d)
{
    g_autoptr(GDir) dir = g_dir_open(RUN_DIR, 0, NULL);
    for (const char *name; dir && (name = g_dir_read_name(dir));)
        if (g_str_has_prefix(name, "out") && strcmp(name, strchr(RUN_DIR_OUT, '/') + 1) != 0)
            return errmsg_set(&d->t->msg, -ERR_FAILED,
                              "the command wrote outside the result ($2 has no suffix to remove)");
    return walk_files(RUN_DIR_OUT, check_file, &(struct check){d->t, 0}, &d->t->msg);
}

static int keep_file(void *run_dir, const struct walked_file *f)
{
    struct run_dir *d = run_dir;
    g_autofree char *to = g_build_filename(TASK_OUT_DIR, f->name, NULL);
    g_autofree char *parent = g_path_get_dirname(to);
    if (access(to, F_OK) == 0 || errno == ENOTDIR) {
        d->t->fatal = true;
        return errmsg_set(&d->t->msg, -ERR_EXISTS, "MR_OUT/%s " TASK_WRITTEN_TWICE, f->name);
    }
    enc_journal_file(&d->kept, &(struct journal_file){bytes_str(f->name)});
    d->files++;
    d->bytes += (uint64_t)f->stat->st_size;
    return g_mkdir_with_parents(parent, 0700) < 0 || rename(f->path, to) < 0 ? io_error(d, to) : 0;
}

int run_dir_keep(struct run_dir *d)
{
    enc_reset(&d->kept);
    return walk_files(RUN_DIR_OUT, keep_file, d, &d->t->msg);
}

int run_dir_offer_batch(struct run_dir *d)
{
    if (!d->files)
        return 0;
    if (access(TASK_BATCH_DIR, F_OK) == 0)
        return 1;
    if (rename(TASK_OUT_DIR, TASK_BATCH_DIR) < 0 || mkdir(TASK_OUT_DIR, 0700) < 0)
        return io_error(d, TASK_BATCH_DIR);
    d->files = d->bytes = 0;
    task_send(TASK_BATCH, BYTES_NONE);
    return 0;
}

int run_dir_send_batch(struct run_dir *d)
{
    if (d->files < BATCH_FILES && d->bytes < BATCH_BYTES)
        return 0;
    int rc;
    while ((rc = run_dir_offer_batch(d)) > 0) /* A worker that cannot store it ends the task. */
        poll(NULL, 0, BATCH_POLL_MS);
    return rc;
}
