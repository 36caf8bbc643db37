/* SPDX-License-Identifier: Apache-2.0 */
/*
 * server_backup.c - the mount of a backup: an immutable volume whose client reads files in place of a cluster.
 *
 * The holder knows the backup's id as the mount's cluster, so a later server opens the same backup or fails.
 */
#include <stdio.h>
#include <stdlib.h>
#include "cluster/backup/directory.h"
#include "cluster/backup/lookup.h"
#include "cluster/base/level.h"
#include "cluster/base/log.h"
#include "cluster/client/source.h"
#include "fs/fuse/server_impl.h"

struct mounted_backup {
    char *path; /* of its newest file */
    struct backup_lookup *lookup;
    struct client_source source;
};

/* Why this thread's last read failed: a volume passes on only an errno. */
static _Thread_local struct errmsg read_error;
static uint64_t file_bytes; /* for statfs; constant once it serves */

/* --- which backup --- */

static void warn(const struct server *s, const char *problem, const char *consequence)
{
    log_event(LOG_WARN, "%s; %s", problem, consequence);
    if (!s->options.foreground)
        (void)fprintf(stderr, "raftfs: %s; %s\n", problem, consequence);
}

/* Otherwise an older backup would be mounted without a word. Returns whether it has warned. */
static bool warn_of_unusable(const struct server *s, const struct backup_dir *dir,
                             const struct backup_file *chosen, const GPtrArray *bad)
{
    bool warned = bad->len > 0 || dir->misfits->len > 0;
    struct errmsg misfit;

    if (chosen && backup_dir_check_key(dir, &misfit) < 0)
        warn(s, misfit.text, "it is skipped");
    for (guint i = 0; i < bad->len; i++)
        warn(s, bad->pdata[i], "it cannot be used");
    for (guint i = dir->files->len; i-- > 0 && dir->files->pdata[i] != chosen;) {
        const struct backup_file *f = dir->files->pdata[i];
        if (s->options.at && !g_str_has_prefix(f->name, s->options.at))
            continue;
        g_autofree char *problem =
            g_strdup_printf("%s/%s %s", dir->dir, f->name,
                            f->cut        ? "is truncated"
                            : f->has_gaps ? "has gaps"
                                          : "is dated in the future but has an earlier state");
        warn(s, problem, "only its whole name in at= mounts it");
        warned = true;
    }
    return warned;
}

/* Whoever can write to the directory can rename an old backup, but cannot change its head. */
static void warn_of_other_name(const struct server *s, const struct backup_file *f)
{
    g_autofree char *own = backup_dir_name(&f->head);

    if (!f->head.is_encrypted || s->takes_over || strcmp(own, f->name) == 0)
        return;
    g_autofree char *problem = g_strdup_printf("%s was renamed", f->name);
    g_autofree char *truth = g_strdup_printf("it was written as %s", own);
    warn(s, problem, truth);
}

static const struct backup_file *find_by_name(const struct backup_dir *dir, const char *name)
{
    for (guint i = 0; name && i < dir->files->len; i++) {
        const struct backup_file *f = dir->files->pdata[i];
        if (strcmp(f->name, name) == 0)
            return f;
    }
    return NULL;
}

/* Of several copies the longest, because others may be truncated. */
static const struct backup_file *find_by_id(const struct backup_dir *dir, uint64_t id)
{
    const struct backup_file *found = NULL;

    for (guint i = 0; i < dir->files->len; i++) {
        const struct backup_file *f = dir->files->pdata[i];
        if (f->head.id == id && (!found || f->bytes > found->bytes))
            found = f;
    }
    return found;
}

/* --- the client --- */

static int read_backup(void *lookup, const struct kv_read *read, struct arena *a,
                       struct kv_result *ret)
{
    int r = backup_lookup_read(lookup, read, a, ret, &read_error);

    if (r < 0)
        log_limited(LOG_ERROR, "backup read",
                    "a read fails: %s; run raftfsctl backup verify on its directory",
                    read_error.text);
    return r;
}

static int open_file(struct server *s, const struct backup_dir *dir, const struct backup_file *f,
                     struct errmsg *msg)
{
    struct mounted_backup *b = s->backup = g_new0(struct mounted_backup, 1);
    struct chain *chain;

    b->path = g_build_filename(dir->dir, f->name, NULL);
    if (f->head.level > LEVEL_NEWEST)
        return errmsg_set(msg, -ERR_FORMAT, "%s has feature level %u: use a newer raftfs", b->path,
                          f->head.level);
    int r = backup_dir_chain(dir, f, &chain, msg);
    if (r < 0)
        return errmsg_set(msg, r, "%s; see raftfsctl backup list, and choose with at=NAME",
                          msg->text);
    const struct backup_head *head = chain_head(chain);
    warn_of_other_name(s, f);
    b->lookup = backup_lookup_create(chain, BACKUP_LOOKUP_LIMITS);
    b->source = (struct client_source){.id = head->id,
                                       .shards = (uint16_t)head->shards,
                                       .level = head->level,
                                       .read = read_backup,
                                       .ctx = b->lookup};
    file_bytes = backup_lookup_file_bytes(b->lookup);
    return client_create_for_source(&b->source, &s->daemon.client);
}

static int open_newest(struct server *s, const struct backup_dir *dir, const GPtrArray *bad,
                       struct errmsg *msg)
{
    const char *at = s->options.at;
    const struct backup_file *f = backup_dir_newest(dir, at, 0);
    const bool has_skipped = warn_of_unusable(s, dir, f, bad);

    if (!f && dir->misfits->len > 0)
        return backup_dir_check_key(dir, msg);
    if (!f)
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "%s has no complete backup%s%s; see raftfsctl backup list", dir->dir,
                          at ? " that begins with " : "", at ? at : "");
    g_autofree char *choice = g_strdup_printf("mounting %s", f->name);
    if (backup_dir_has_several_clusters(dir))
        warn(s, "the directory has backups of several clusters (see raftfsctl backup list)",
             choice);
    else if (has_skipped)
        warn(s, "a backup was skipped", choice);
    int r = open_file(s, dir, f, msg);
    if (r == 0 && backup_lookup_check_ends(s->backup->lookup, msg) < 0)
        return errmsg_set(msg, -ERR_CORRUPT, "%s; at=%s mounts what is left", msg->text, f->name);
    return r;
}

static int open_even_if_incomplete(struct server *s, struct backup_dir *dir,
                                   const struct backup_file *f, struct errmsg *msg)
{
    struct errmsg problem;

    if (backup_dir_depth(dir, f) == 0)
        backup_dir_accept_cut(dir);
    int r = open_file(s, dir, f, msg);
    if (r == 0 && !s->takes_over && backup_lookup_check_ends(s->backup->lookup, &problem) < 0)
        warn(s, problem.text, "what is missing gives EIO");
    return r;
}

int mounted_backup_open(struct server *s, struct errmsg *msg)
{
    const char *key_path = getenv(OPTIONS_KEY_PATH) ? getenv(OPTIONS_KEY_PATH) : s->options.key;
    struct backup_key *key CLEANUP(backup_key_destroy) = NULL;
    struct backup_dir *dir CLEANUP(backup_dir_close) = NULL;
    g_autoptr(GPtrArray) bad = g_ptr_array_new_with_free_func(g_free);
    int r = s->options.key ? backup_key_load(key_path, &key, msg) : 0;

    if (r == 0)
        r = backup_dir_open(s->told.store, key, bad, &dir, msg);
    if (r < 0)
        return r;
    const struct backup_file *f =
        s->takes_over ? find_by_id(dir, s->told.cluster) : find_by_name(dir, s->options.at);
    if (f)
        return open_even_if_incomplete(s, dir, f, msg);
    if (s->takes_over && dir->misfits->len > 0)
        return backup_dir_check_key(dir, msg);
    if (s->takes_over)
        return errmsg_set(msg, -ERR_NOT_FOUND,
                          "the mounted backup is no longer in %s; unmount, and mount another one",
                          dir->dir);
    return open_newest(s, dir, bad, msg);
}

const char *mounted_backup_path(const struct mounted_backup *b)
{
    return b->path;
}

void mounted_backup_close(struct mounted_backup *b)
{
    if (!b)
        return;
    backup_lookup_destroy(b->lookup);
    g_free(b->path);
    g_free(b);
}

/* --- the volume --- */

static int open_volume(struct server *s, unsigned ms UNUSED, struct errmsg *msg)
{
    struct daemon *d = &s->daemon;
    const struct volume_options o = {.client = d->client,
                                     .cache = d->cache,
                                     .saved = d->saved,
                                     .read_only = true,
                                     .immutable = true};
    struct volume_attr root;
    int r = err_from_errno(-volume_open(&o, &d->volume, msg));

    if (r == -ERR_NOT_FOUND)
        return errmsg_set(msg, r, "%s has no files: its cluster had never been mounted",
                          s->backup->path);
    if (r == 0 && volume_getattr(d->volume, FS_ROOT, &root) < 0)
        r = errmsg_set(msg, -ERR_IO, "its root directory cannot be read");
    if (r < 0 && read_error.text[0])
        return errmsg_set(msg, r,
                          "the backup's root directory is lost: %s; choose another with at=NAME, "
                          "or get the rest with raftfsctl restore --skip-damaged",
                          read_error.text);
    return r < 0 ? errmsg_prefix(msg, r, "cannot mount %s", s->backup->path) : 0;
}

static int connect_backup(struct server *s, struct errmsg *msg)
{
    int r = open_volume(s, 0, msg);

    return r < 0 ? r : server_create_tables(s);
}

/* The usual handler would look for a quota's usage in every shard. */
static void op_statfs(fuse_req_t req, fuse_ino_t ino UNUSED)
{
    const struct statvfs st = {.f_bsize = FS_BLOCK,
                               .f_frsize = KIB(4),
                               .f_blocks = (file_bytes + KIB(4) - 1) / KIB(4),
                               .f_namemax = FS_NAME_MAX};

    (void)fuse_reply_statfs(req, &st);
}

/* Without handlers the kernel keeps locks itself. Programs such as SQLite need them even to read. */
static const struct fuse_lowlevel_ops *backup_ops(void)
{
    static struct fuse_lowlevel_ops ops;

    ops = *daemon_ops();
    ops.statfs = op_statfs;
    ops.getlk = NULL;
    ops.setlk = NULL;
    ops.flock = NULL;
    return &ops;
}

const struct server_kind *server_of_backup(void)
{
    static struct server_kind kind;

    kind = server_of_volume;
    kind.fuse_ops = backup_ops;
    kind.probe = open_volume;
    kind.contact = NULL;
    kind.connect = connect_backup;
    return &kind;
}
