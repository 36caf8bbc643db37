/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/io/item_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/task/io/spool.h"

#define FETCHED ".mr-next"

static int copy_error(const struct item_file *f, struct task *t)
{
    return errmsg_set(&t->msg, -ERR_IO, "copying %s to the local disk: %s", f->path,
                      strerror(errno));
}

static int create(const struct item_file *f, const char *path)
{
    return open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, f->mode & 0111 ? 0700 : 0600);
}

int item_file_fetch(struct item_file *f, struct input *in)
{
    int to __attribute__((cleanup(close_fd))) = create(f, FETCHED);
    f->path = g_strdup(in->path);
    /* A program that is open for writing cannot be executed. */
    f->fd = to < 0 ? -1 : open(FETCHED, O_RDONLY | O_CLOEXEC);
    if (f->fd < 0)
        return copy_error(f, in->t);
    struct bytes b;
    int rc;
    while ((rc = input_next(in, &b)) > 0) {
        f->size += b.n;
        content_digest_add(&f->digest, b);
        if (f->size <= in->t->spec->disk && fd_write_all(to, b) < 0)
            return copy_error(f, in->t);
    }
    return rc;
}

static int write_piece(void *fd, struct bytes b)
{
    return fd_write_all(*(const int *)fd, b);
}

static int copy_again(const struct item_file *f, struct task *t, const char *path)
{
    int to __attribute__((cleanup(close_fd))) = create(f, path);
    return to < 0 ? -ERR_IO : spool_replay_file(f->fd, f->size, write_piece, &to, &t->msg);
}

int item_file_place(struct item_file *f, struct task *t, const char *path)
{
    const struct timespec mtime = {(time_t)(f->mtime_ns / 1000000000),
                                   (long)(f->mtime_ns % 1000000000)};
    if ((f->placed ? copy_again(f, t, path) : rename(FETCHED, path)) < 0 ||
        utimensat(AT_FDCWD, path, (struct timespec[]){mtime, mtime}, 0) < 0)
        return copy_error(f, t);
    f->placed = true;
    return 0;
}

static int add_to_digest(void *digest, struct bytes b)
{
    content_digest_add(digest, b);
    return 0;
}

bool item_file_is_intact(const struct item_file *f)
{
    struct errmsg ignored;
    struct content_digest now = {0};
    return spool_replay_file(f->fd, f->size, add_to_digest, &now, &ignored) == 0 &&
           content_digest_equal(&now, &f->digest);
}

void item_file_finish(struct item_file *f)
{
    if (f->path)
        close_fd(&f->fd);
    g_free(f->path);
    *f = (struct item_file){0};
}
