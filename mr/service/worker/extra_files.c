/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The files that commands have left in $MR_OUT. Once the task's processes have ended, each is stored in
 * the work directory of the job, and a record lists their names. publish_extra.c brings those of the
 * winners to the result.
 */
#include "mr/service/worker/attempt_impl.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "mr/destination.h"
#include "mr/task/taskio.h"

#define CHUNK      MIB(1)
#define DEPTH_MAX  20
#define PATH_BYTES 1000 /* with LISTED_MAX within one value */
#define LISTED_MAX 500  /* files in a record */

struct extra {
    struct attempt *a;
    GArray *files; /* of struct split_record */
    uint64_t bytes;
    uint8_t *buf;
};

/* --- the directory ---------------------------------------------------------------------------- */

static bool runs_command(const struct attempt *a)
{
    const struct spec *s = a->spec;
    if (a->kind == TASK_REDUCE)
        return s->reduce.builtin == BUILTIN_NONE;
    return s->map.builtin == BUILTIN_NONE || s->combiner;
}

static bool names_it(const char *command)
{
    return command && strstr(command, "MR_OUT");
}

int attempt_extra_dir(struct attempt *a)
{
    int no = 0;
    if (!runs_command(a) || !spec_has_out_dir(a->spec) || client_level(a->door->client) < LEVEL_5)
        return 0;
    char *dir = g_strdup_printf("%s/%s", a->scratch, TASK_OUT_DIR);
    if (mkdir(dir, 0700) < 0 ||
        (a->who.change && chown(dir, a->who.reads.uid, a->who.reads.gid) < 0))
        no = errno;
    a->has_extra_dir = !no;
    a->has_side |= names_it(a->spec->map.text) || names_it(a->spec->reduce.text);
    g_free(dir);
    return no ? attempt_failed(a, -ERR_IO, "directory for MR_OUT: %s", strerror(no)) : 0;
}

/* --- storing ---------------------------------------------------------------------------------- */

static char *stored_name(const struct attempt *a, guint i)
{
    return g_strdup_printf("%s.%u+%u", a->name, a->number, i);
}

/* 0 or a negative errno. */
static int copy(struct extra *x, int from, struct volume_file *to, uint64_t *ret_size)
{
    const struct volume_caller *who = &x->a->who.owner;
    uint64_t at = 0;
    ssize_t n;
    while ((n = read(from, x->buf, CHUNK)) > 0) {
        for (ssize_t done = 0; done < n;) {
            int64_t k = volume_write(to, x->buf + done, (size_t)(n - done), at, who);
            if (k <= 0)
                return k < 0 ? (int)k : -EIO;
            done += (ssize_t)k;
            at += (uint64_t)k;
            attempt_count_io(x->a, 0, (uint64_t)k);
        }
        attempt_touch(x->a);
        if (attempt_stopped(x->a))
            return -EINTR;
    }
    *ret_size = at;
    return n < 0 ? -errno : volume_flush(to);
}

static int store(struct extra *x, int fd, const struct stat *st, const char *path)
{
    struct attempt *a = x->a;
    struct volume_attr attr;
    struct volume_file *to;
    struct split_record s = {.path = arena_copy(&a->arena, bytes_str(path))};
    char *name = stored_name(a, x->files->len);
    /* As with the other output, others may read it. */
    int no = volume_create(a->door->volume, a->rec.work_dir, name, &a->who.owner,
                           st->st_mode & 0111 ? 0755 : 0644, O_WRONLY, &to, &attr);
    g_free(name);
    if (no == 0) {
        a->n_extra++;
        s.ino = attr.ino;
        no = copy(x, fd, to, &s.size);
        volume_file_close(to);
        g_array_append_val(x->files, s);
    }
    if (no < 0 && !attempt_stopped(a))
        return attempt_failed(a, -ERR_FAILED, "storing MR_OUT/%s: %s", path, strerror(-no));
    return no < 0 ? -ERR_CANCELED : 0;
}

/* --- looking ---------------------------------------------------------------------------------- */

static int refuse(struct extra *x, const char *path, const char *why)
{
    return attempt_failed(x->a, -ERR_FAILED, "MR_OUT/%s %s", path, why);
}

static int take_file(struct extra *x, int fd, const struct stat *st, const char *path)
{
    const struct attempt *a = x->a;
    /* A task may have a file of others, but not publish what it cannot read. */
    if (st->st_uid != (a->who.change ? a->who.reads.uid : a->s->own_uid) &&
        !(st->st_mode & S_IROTH))
        return refuse(x, path, "belongs to another user");
    if (g_str_has_prefix(path, "part-") || strcmp(path, EXTRA_LIST) == 0)
        return refuse(x, path, "has a name that is reserved for the job's own output");
    if (strlen(path) > PATH_BYTES)
        return refuse(x, path, "has too long a name");
    if (x->files->len == EXTRA_FILES_MAX)
        return attempt_failed(x->a, -ERR_TOO_BIG, "there are more than %d files in MR_OUT",
                              EXTRA_FILES_MAX);
    x->bytes += (uint64_t)st->st_size;
    if (x->bytes > a->spec->disk)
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
    if (!d || depth > DEPTH_MAX) {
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

/* --- telling ---------------------------------------------------------------------------------- */

static int list(struct extra *x)
{
    struct attempt *a = x->a;
    int rc = 0;
    for (guint i = 0; i < x->files->len && rc == 0; i += LISTED_MAX) {
        struct enc e CLEANUP(enc_finish) = {0};
        struct bytes key = key_extra(&a->arena, a->state.shards, attempt_job(a), a->epoch, a->kind,
                                     a->task, a->number, i / LISTED_MAX);
        enc_splits(&e, &g_array_index(x->files, struct split_record, i),
                   MIN(LISTED_MAX, x->files->len - i));
        rc = state_put_once(&a->state, attempt_job(a), &a->rec, key, enc_view(&e));
    }
    if (x->files->len)
        attempt_count(a, bytes_str(EXTRA_COUNTER), x->files->len, false);
    return rc;
}

int attempt_extra(struct attempt *a)
{
    if (!a->has_extra_dir || a->sampling)
        return 0;
    char *dir = g_strdup_printf("%s/%s", a->scratch, TASK_OUT_DIR);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int rc = 0;
    if (fd < 0 && errno != ENOENT) /* the command may have removed it */
        rc = attempt_failed(a, -ERR_FAILED, "MR_OUT cannot be read: %s", strerror(errno));
    if (fd >= 0) {
        struct extra x = {.a = a, .buf = g_malloc(CHUNK)};
        x.files = g_array_new(FALSE, TRUE, sizeof(struct split_record));
        rc = take_dir(&x, fd, "", 0);
        if (rc == 0)
            rc = list(&x);
        g_array_unref(x.files);
        g_free(x.buf);
        close(fd);
    }
    g_free(dir);
    return rc;
}

void attempt_remove_extra(struct attempt *a)
{
    for (guint i = 0; i < a->n_extra; i++) {
        char *name = stored_name(a, i);
        (void)!volume_unlink(a->door->volume, a->rec.work_dir, name, &a->who.owner);
        g_free(name);
    }
}
