/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The files that commands have left in $MR_OUT. They are stored in the work directory of the job, a batch at a
 * time and in parallel, so that they share syncs of the log. A row lists the names of each batch, from which the
 * coordinator builds the result (coord/result_files.h).
 */
#include "mr/service/worker/attempt_impl.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "fs/link.h"
#include "fs/parallel.h"
#include "mr/destination.h"
#include "mr/finished_files.h"
#include "mr/task/taskio.h"

#define CHUNK          MIB(1)
#define PATH_BYTES     4000 /* with BATCH within one value */
#define BATCH          64   /* files that are open at a time */
#define REMOVE_MS      2000
#define REMEMBERED_MAX 1000000 /* files; the items with further ones are not saved */

struct extra {
    struct attempt *a;
    uint64_t bytes;
    unsigned n;
    struct pending_file {
        int fd; /* -1: an earlier attempt has stored it, as `ino` */
        char *path;
        bool executable;
        uint64_t size;
        fs_ino ino;
        int error;
    } batch[BATCH];
};

/* --- the directory ---------------------------------------------------------------------------- */

static bool runs_command(const struct attempt *a)
{
    const struct spec *s = a->spec;
    if (a->kind == TASK_REDUCE)
        return s->reduce.builtin == BUILTIN_NONE;
    return s->map.builtin == BUILTIN_NONE || s->combiner;
}

int attempt_extra_dir(struct attempt *a)
{
    if (!runs_command(a) || !spec_has_out_dir(a->spec))
        return 0;
    const int no = -attempt_create_subdir(a, TASK_OUT_DIR, 0700);
    a->has_extra_dir = !no;
    return no ? attempt_failed(a, -ERR_IO, "directory for MR_OUT: %s", strerror(no)) : 0;
}

/* --- storing ---------------------------------------------------------------------------------- */

static char *stored_name(const struct attempt *a, guint i)
{
    return g_strdup_printf("%s.%u+%u", a->name, a->number, i);
}

/* 0 or a negative errno. */
static int copy(struct attempt *a, const struct pending_file *from, struct volume_file *to)
{
    g_autofree uint8_t *buf = g_malloc(MIN(from->size, CHUNK));
    for (uint64_t at = 0; at < from->size;) {
        ssize_t n = pread(from->fd, buf, MIN(from->size - at, CHUNK), (off_t)at);
        if (n <= 0)
            return n < 0 ? -errno : -ENODATA;
        int64_t k = volume_write(to, buf, (size_t)n, at, &a->who.owner);
        if (k <= 0)
            return k < 0 ? (int)k : -EIO;
        at += (uint64_t)k;
        attempt_count_io(a, 0, (uint64_t)k);
        attempt_touch(a);
        if (attempt_stopped(a))
            return -EINTR;
    }
    return volume_flush(to);
}

/* As with the other output, others may read it. */
static int store_file(void *extra, size_t i)
{
    struct extra *x = extra;
    struct attempt *a = x->a;
    struct pending_file *f = &x->batch[i];
    struct volume_attr attr;
    struct volume_file *to;
    g_autofree char *name = stored_name(a, a->n_extra + (guint)i);
    if (f->fd < 0) {
        f->error = volume_link_within_quota(a->door->volume, f->ino, a->rec.work_dir, name,
                                            &a->who.owner, &attr);
        return f->error;
    }
    f->error = volume_create(a->door->volume, a->rec.work_dir, name, &a->who.owner,
                             f->executable ? 0755 : 0644, O_WRONLY, &to, &attr);
    if (f->error < 0)
        return f->error;
    f->ino = attr.ino;
    f->error = copy(a, f, to);
    volume_file_close(to);
    attempt_touch(a);
    return f->error;
}

static int list_batch(const struct extra *x)
{
    struct attempt *a = x->a;
    struct arena arena CLEANUP(arena_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct split_record files[BATCH];
    for (unsigned i = 0; i < x->n; i++) {
        const struct pending_file *f = &x->batch[i];
        files[i] = (struct split_record){bytes_str(f->path), f->ino, .size = f->size};
    }
    enc_splits(&e, files, x->n);
    attempt_count(a, bytes_str(EXTRA_COUNTER), x->n, false);
    struct bytes key = key_extra(&arena, a->state.shards, attempt_job(a), a->epoch, a->kind,
                                 a->task, a->number, a->n_extra_rows++);
    return state_put_once(&a->state, attempt_job(a), &a->rec, key, enc_view(&e));
}

static void drop_batch(struct extra *x)
{
    for (unsigned i = 0; i < x->n; i++) {
        close_fd(&x->batch[i].fd);
        g_free(x->batch[i].path);
    }
    x->n = 0;
}

/* The journal finds files by their names, so a clash cannot wait until the result is published. */
static int remember(struct attempt *a, const struct pending_file *f)
{
    struct journal_file *stored = arena_array(&a->arena, 1, sizeof *stored);
    *stored = (struct journal_file){arena_copy(&a->arena, bytes_str(f->path)), f->ino, f->size};
    if (g_hash_table_insert(a->journal.stored, &stored->name, stored))
        return 0;
    a->end.fatal = true;
    return attempt_failed(a, -ERR_EXISTS, "MR_OUT/%s " TASK_WRITTEN_TWICE, f->path);
}

/* The coordinator settles a clash with a file of a deleted input (coord/superseded_files.h). */
static bool may_clash(const struct attempt *a, const struct pending_file *f)
{
    return f->fd < 0 && counters_get(a->rec.counters, a->rec.n_counters, DELETED_COUNTER, 0);
}

static int store_batch(struct extra *x)
{
    struct attempt *a = x->a;
    int no = parallel_each(x->n, store_file, x);
    a->n_extra += x->n;
    int rc = no < 0 ? -ERR_CANCELED : list_batch(x);
    for (unsigned i = 0; i < x->n && no < 0 && !attempt_stopped(a); i++)
        if (x->batch[i].error == no)
            rc = attempt_failed(a, -ERR_FAILED, "storing MR_OUT/%s: %s", x->batch[i].path,
                                strerror(-no));
    for (unsigned i = 0; i < x->n && rc == 0 && a->journal.stored && a->n_extra <= REMEMBERED_MAX;
         i++)
        rc = may_clash(a, &x->batch[i]) ? 0 : remember(a, &x->batch[i]);
    drop_batch(x);
    return rc;
}

static int store(struct extra *x, int fd, const struct stat *st, const char *path)
{
    int own = fcntl(fd, F_DUPFD_CLOEXEC, 0);
    if (own < 0)
        return attempt_failed(x->a, -ERR_FAILED, "storing MR_OUT/%s: %s", path, strerror(errno));
    x->batch[x->n++] = (struct pending_file){own, g_strdup(path), (st->st_mode & 0111) != 0,
                                             (uint64_t)st->st_size};
    return x->n == BATCH ? store_batch(x) : 0;
}

/* --- looking ---------------------------------------------------------------------------------- */

static int refuse(struct extra *x, const char *path, const char *why)
{
    return attempt_failed(x->a, -ERR_FAILED, "MR_OUT/%s %s", path, why);
}

/* Items do not choose their names, so they may have those of parts that do not exist. */
static bool is_reserved(const struct attempt *a, const char *path)
{
    g_autofree char *top = g_strndup(path, strcspn(path, "/"));
    return strcmp(top, EXTRA_LIST) == 0 || strcmp(top, EXTRA_NEW_LIST) == 0 ||
           (!a->spec->each && g_str_has_prefix(top, "part-"));
}

static int take_file(struct extra *x, int fd, const struct stat *st, const char *path)
{
    const struct attempt *a = x->a;
    /* A task may have a file of others, but not publish what it cannot read. */
    if (st->st_uid != (a->who.change ? a->who.reads.uid : a->s->own_uid) &&
        !(st->st_mode & S_IROTH))
        return refuse(x, path, "belongs to another user");
    if (is_reserved(a, path))
        return refuse(x, path, "has a name that is reserved for the job's own output");
    if (strlen(path) > PATH_BYTES)
        return refuse(x, path, "has too long a name");
    if (a->n_extra + x->n >= EXTRA_MAX)
        return attempt_failed(x->a, -ERR_TOO_BIG, "there are more than %d files in MR_OUT",
                              EXTRA_MAX);
    x->bytes += (uint64_t)st->st_size;
    /* raftfs-task applies the limit to each item. */
    if (x->bytes > a->spec->disk && !(a->spec->each && a->kind == TASK_MAP))
        return attempt_failed(x->a, -ERR_TOO_BIG,
                              "the files in MR_OUT exceed %" PRIu64
                              " MiB together (the disk limit is reached)",
                              a->spec->disk >> 20);
    return store(x, fd, st, path);
}

static int take_dir(struct extra *x, int fd, const char *path, unsigned depth);

static int take_entry(struct extra *x, int dir, const char *name, const char *path, unsigned depth)
{
    struct stat st;
    int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0 && errno != ELOOP && errno != ENXIO)
        return refuse(x, path, strerror(errno));
    int rc;
    if (fd < 0 || fstat(fd, &st) < 0 || (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
        rc = refuse(x, path, "is neither a file nor a directory");
    else if (S_ISDIR(st.st_mode))
        rc = take_dir(x, fd, path, depth + 1);
    else
        rc = take_file(x, fd, &st, path);
    if (fd >= 0)
        close(fd);
    return rc;
}

static int take_dir(struct extra *x, int fd, const char *path, unsigned depth)
{
    int own = fcntl(fd, F_DUPFD_CLOEXEC, 0), rc = 0;
    DIR *d = own >= 0 ? fdopendir(own) : NULL;
    struct dirent *e;
    if (!d || depth > EXTRA_DEPTH_MAX) {
        rc = refuse(x, path, d ? "is nested too deeply" : strerror(errno));
        if (own >= 0 && !d)
            close(own);
    }
    while (rc == 0 && d && (errno = 0, e = readdir(d))) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        char *at = g_strconcat(path, *path ? "/" : "", e->d_name, NULL);
        rc = take_entry(x, fd, e->d_name, at, depth);
        g_free(at);
    }
    if (rc == 0 && errno)
        rc = refuse(x, path, strerror(errno));
    if (d)
        closedir(d);
    return rc;
}

/* --- the attempt ------------------------------------------------------------------------------ */

int attempt_extra_from(struct attempt *a, const char *name)
{
    g_autofree char *dir = g_strdup_printf("%s/%s", a->scratch, name);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT) /* the command may have removed it */
        return 0;
    if (fd < 0)
        return attempt_failed(a, -ERR_FAILED, "MR_OUT cannot be read: %s", strerror(errno));
    struct extra x = {.a = a};
    int rc = a->sampling ? 0 : take_dir(&x, fd, "", 0);
    if (rc == 0 && x.n)
        rc = store_batch(&x);
    drop_batch(&x);
    close(fd);
    if (strcmp(name, TASK_OUT_DIR) != 0) /* That goes with the scratch directory. */
        remove_tree_in(a->scratch, name);
    a->journal.complete &= rc == 0;
    return rc;
}

int attempt_extra(struct attempt *a)
{
    return a->has_extra_dir && !a->sampling ? attempt_extra_from(a, TASK_OUT_DIR) : 0;
}

int attempt_extra_adopt(struct attempt *a, const struct journal_file *files, size_t n)
{
    struct extra x = {.a = a};
    int rc = 0;
    for (size_t i = 0; i < n && rc == 0; i++) {
        char *path = g_strndup((const char *)files[i].name.p, files[i].name.n);
        x.batch[x.n++] =
            (struct pending_file){-1, path, .size = files[i].size, .ino = files[i].ino};
        if (x.n == BATCH || i + 1 == n)
            rc = store_batch(&x);
    }
    return rc;
}

struct removal {
    const struct attempt *a;
    uint64_t until_ms;
};

static int remove_file(void *removal, size_t i)
{
    const struct removal *r = removal;
    g_autofree char *name = stored_name(r->a, (guint)i);
    (void)!volume_unlink(r->a->door->volume, r->a->rec.work_dir, name, &r->a->who.owner);
    return r->a->s->stopping && clock_mono_ms() > r->until_ms ? -ETIMEDOUT : 0;
}

/* A node that is stopping leaves the rest to the coordinator. */
void attempt_remove_extra(struct attempt *a)
{
    (void)!parallel_each(a->n_extra, remove_file,
                         &(struct removal){a, clock_mono_ms() + REMOVE_MS});
}
