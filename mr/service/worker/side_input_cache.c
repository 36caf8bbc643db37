/* SPDX-License-Identifier: Apache-2.0 */
/*
 * This node's cache of a job's side inputs (mr/side_inputs.h). They are fetched once into the
 * directory of the job's map output, and linked from there into the directory of each task. They
 * are read-only and owned by the node, so no task can change what others read.
 */
#include "mr/service/worker/attempt_impl.h"
#include "mr/side_inputs.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/location.h"

#define CHUNK   MIB(1)
#define LOCK_MS 50

/* --- fetching --------------------------------------------------------------------------------- */

static int snapshot_gone(struct attempt *a, const struct split_record *s)
{
    a->end.fatal = true;
    return attempt_failed(a, attempt_snapshot_gone(s, &a->msg), "files: %s", a->msg.text);
}

/* Is the file still what the job has pinned? 0 or an error; an error of the cluster does not count
 * as a failure. */
static int check_side(struct attempt *a, struct volume *v, const struct split_record *s,
                      struct volume_attr *ret)
{
    int no = volume_getattr(v, s->ino, ret), n = (int)s->path.n;
    const char *path = (const char *)s->path.p;
    if (no == -ESTALE && volume_snapshot(v))
        return snapshot_gone(a, s);
    if (no == -ENOENT || no == -ESTALE || (no == 0 && !attempt_has_pinned(s, ret))) {
        a->end.fatal = true;
        return attempt_failed(a, -ERR_FAILED, "files: %.*s is not what it was when the job began",
                              n, path);
    }
    if (no == 0)
        no = location_access(v, &(struct volume_location){*ret}, s->path, &a->who.reads, R_OK);
    if (no == -EACCES)
        return attempt_failed(a, -ERR_FAILED, "files: %.*s: %s", n, path, strerror(EACCES));
    return no < 0 ? err_from_errno(-no) : 0;
}

/* Copies `size` bytes, but only if there is room for all: on a disk that is nearly full the tasks
 * of all jobs end. */
static int copy_bytes(struct attempt *a, struct volume_file *from, int to, uint64_t size)
{
    uint8_t *buf = g_malloc(CHUNK);
    int64_t k = 1;
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && k > 0 && at < size; at += (uint64_t)k) {
        k = attempt_stopped(a) ? -EINTR : volume_read_pinned(from, buf, MIN(CHUNK, size - at), at);
        attempt_count_io(a, (uint64_t)MAX(k, 0), 0);
        if (k < 0)
            rc = err_from_errno((int)-k);
        else if (!attempt_has_space(a, size - at))
            rc = attempt_failed(a, -ERR_NO_SPACE, "the node's disk is nearly full");
        else if (k > 0 && pwrite(to, buf, (size_t)k, (off_t)at) != k)
            rc = attempt_failed(a, -ERR_IO, "files: writing to the node's disk failed");
    }
    g_free(buf);
    return rc;
}

/* Fetches a file. It gets its name only when it is whole. */
static int fetch_side(struct attempt *a, const struct split_record *s, const char *path)
{
    struct source source CLEANUP(source_close) = {0};
    struct volume_attr attr;
    struct volume_file *from;
    if (source_open(a->door->volume, attempt_snapshot_of(a, s, true), &source) < 0)
        return snapshot_gone(a, s);
    int rc = check_side(a, source.v, s, &attr);
    int no = rc < 0 ? 0 : volume_file_open(source.v, s->ino, O_RDONLY, &a->who.reads, &from);
    if (rc < 0 || no < 0)
        return rc < 0 ? rc : err_from_errno(-no);
    char *new = g_strdup_printf("%s.new", path);
    int to = open(new, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (to < 0)
        rc = attempt_failed(a, -ERR_IO, "files: %s: %s", new, strerror(errno));
    if (rc == 0)
        rc = copy_bytes(a, from, to, s->size);
    volume_file_close(from);
    if (rc == 0) /* nothing else may have been read in between */
        rc = check_side(a, source.v, s, &attr);
    if (rc == 0 && (fchmod(to, attr.mode & 0111 ? 0555 : 0444) < 0 || rename(new, path) < 0))
        rc = attempt_failed(a, -ERR_IO, "files: %s: %s", path, strerror(errno));
    if (to >= 0)
        close(to);
    if (rc < 0)
        (void)unlink(new);
    g_free(new);
    return rc;
}

/* Locks the directory: one attempt fetches the files, the others wait for it. */
static int lock_dir(struct attempt *a, const char *dir, int *ret)
{
    (void)mkdir(dir, 0700);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return attempt_failed(a, -ERR_IO, "files: %s: %s", dir, strerror(errno));
    while (flock(fd, LOCK_EX | LOCK_NB) < 0) {
        struct pollfd p = {a->cancel.fd, POLLIN, 0};
        if (attempt_stopped(a)) {
            close(fd);
            return -ERR_CANCELED;
        }
        poll(&p, 1, LOCK_MS);
    }
    *ret = fd;
    return 0;
}

/* --- the task's directory --------------------------------------------------------------------- */

/* Makes the directories above the file. They belong to the task, like the directory that they are
 * in. */
static int make_parents(const struct attempt *a, const char *path)
{
    for (const char *p = path + strlen(a->scratch) + 1; (p = strchr(p, '/')); p++) {
        char *dir = g_strndup(path, (gsize)(p - path));
        bool made = mkdir(dir, 0700) == 0;
        int no = made || errno == EEXIST ? 0 : errno;
        if (made && a->who.change && chown(dir, a->who.reads.uid, a->who.reads.gid) < 0)
            no = errno;
        g_free(dir);
        if (no)
            return -no;
    }
    return 0;
}

/* The task's directory may be on another file system (open_dir.h). 0 or a negative errno. */
static int link_or_copy(const char *have, const char *path)
{
    struct stat st;
    if (link(have, path) == 0)
        return 0;
    int from = errno == EXDEV ? open(have, O_RDONLY | O_CLOEXEC) : -1;
    int to = from < 0 ? -1 : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t sent = to < 0 || fstat(from, &st) < 0 || fchmod(to, st.st_mode) < 0 ? -1 : 1;
    while (sent > 0)
        sent = sendfile(to, from, NULL, CHUNK);
    const int no = sent < 0 ? -errno : 0;
    close_fd(&from);
    close_fd(&to);
    return no;
}

static int put_side(struct attempt *a, const struct split_record *s, const struct spec_file *f,
                    const char *dir, guint i)
{
    /* A node that was away may still have the files of a removed job with this name and epoch. */
    char *have = g_strdup_printf("%s/f-%03u-%llx", dir, i, (unsigned long long)a->rec.submitted_ns);
    char *path = g_strdup_printf("%s/%s", a->scratch, f->name);
    int rc = access(have, F_OK) == 0 ? 0 : fetch_side(a, s, have);
    int no = rc == 0 ? make_parents(a, path) : 0;
    if (rc == 0 && no == 0)
        no = link_or_copy(have, path);
    if (no < 0)
        rc = attempt_failed(a, -ERR_IO, "files: %s: %s", f->name, strerror(-no));
    g_free(have);
    g_free(path);
    return rc;
}

static struct spec_command *command_of(const struct attempt *a)
{
    return a->kind == TASK_MAP ? &a->spec->map : &a->spec->reduce;
}

/* Does the task's command begin with the path of a file that is there? In other commands a path may
 * mean anything. */
static bool runs_side_file(const struct attempt *a, const struct split_record *s)
{
    GPtrArray *words = spec_files_create();
    const char *text = command_of(a)->text;
    bool runs = false;
    if (text)
        spec_add_command_files(words, text);
    const struct spec_file *first = words->len ? words->pdata[0] : NULL;
    for (guint i = 0; first && i < a->spec->files->len && !runs; i++) {
        const struct spec_file *f = a->spec->files->pdata[i];
        runs = s[i].ino && strcmp(f->path, first->path) == 0;
    }
    g_ptr_array_unref(words);
    return runs;
}

static int put_all(struct attempt *a, const struct split_record *s, const char *dir)
{
    bool runs = runs_side_file(a, s);
    int rc = 0;
    for (guint i = 0; i < a->spec->files->len && rc == 0; i++) {
        const struct spec_file *f = a->spec->files->pdata[i];
        if (!s[i].ino || (f->in_command && !runs))
            continue;
        rc = put_side(a, &s[i], f, dir, i);
        a->has_side = true;
    }
    return rc;
}

int attempt_side_inputs(struct attempt *a)
{
    struct bytes v;
    uint64_t version;
    struct split_record *s;
    uint32_t n;
    int lock = -1;
    if (!a->spec->files->len)
        return 0;
    struct bytes key = key_side(&a->arena, a->state.shards, attempt_job(a), a->epoch);
    int rc = state_get(&a->state, &a->arena, key, &v, &version);
    if (rc < 0 || !version) /* stored runs may lack the record; then only commands name files */
        return rc;
    rc = dec_splits(v, &a->arena, &s, &n);
    if (rc < 0 || n != a->spec->files->len)
        return rc < 0 ? rc : -ERR_CORRUPT;
    char *dir = spill_dir_path(a->s, attempt_job(a), a->epoch);
    rc = lock_dir(a, dir, &lock);
    if (rc == 0) {
        rc = put_all(a, s, dir);
        close(lock);
    }
    g_free(dir);
    return rc;
}
