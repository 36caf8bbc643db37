/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/file_digest.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "cluster/base/spawn.h"
#include "cluster/client/client.h"
#include "mr/base/compression.h"
#include "mr/location.h"
#include "mr/user_process.h"

/* --- reading ---------------------------------------------------------------------------------- */

/* 1: go on, 0: stop, or an error. */
typedef int take_fn(void *ctx, struct bytes b);

static int open_listed(const struct digest_reader *r, const struct glob_file *f, struct volume *v,
                       struct volume_file **ret)
{
    struct volume_location at = {0};
    int no = volume_getattr(v, f->ino, &at.attr);
    if (no == 0)
        no = location_access(v, &at, bytes_str(f->path), r->who, R_OK);
    return no < 0 ? no : volume_file_open(v, f->ino, O_RDONLY, r->who, ret);
}

static int error_unless_gone(int no)
{
    return no == -ENOENT || no == -ESTALE ? 0 : err_from_errno(-no);
}

/* 1: all was taken. The pin is not checked: if the file has changed since the listing, its item fails, and so replaces
 * nothing. The next resume compares the new version. */
static int read_listed(const struct digest_reader *r, const struct glob_file *f, take_fn *take,
                       void *ctx)
{
    struct source from CLEANUP(source_close) = {0};
    struct volume_file *file;
    int no = source_open(r->base, f->snapshot, &from);
    if (no < 0 || (no = open_listed(r, f, from.v, &file)) < 0)
        return error_unless_gone(no);
    uint8_t *buf = g_malloc(MIN(f->size, MIB(1)));
    int rc = 1;
    for (uint64_t at = 0; at < f->size && rc > 0;) {
        if (clock_mono_ms() >= r->until_ms) {
            rc = -ERR_TOO_BIG;
            break;
        }
        const uint64_t piece = at ? MIB(1) - at % MIB(1) : CONTENT_HEAD_BYTES;
        const int64_t n = volume_read_pinned(file, buf, MIN(piece, f->size - at), at);
        if (n > 0) {
            rc = take(ctx, bytes_of(buf, (size_t)n));
            at += (uint64_t)n;
        } else {
            rc = n ? error_unless_gone((int)n) : 0;
        }
    }
    g_free(buf);
    volume_file_close(file);
    return rc;
}

/* --- as it is stored -------------------------------------------------------------------------- */

static guint hash_head(const void *digest)
{
    return g_int64_hash(&((const struct content_digest *)digest)->head);
}

static gboolean equal_heads(const void *first, const void *second)
{
    const struct content_digest *a = first, *b = second;
    return a->size == b->size && a->head == b->head;
}

GHashTable *file_digest_heads_create(void)
{
    return g_hash_table_new(hash_head, equal_heads);
}

struct plain_file {
    uint64_t size;
    GHashTable *heads;
    struct content_digest digest;
};

static int take_plain(void *plain_file, struct bytes b)
{
    struct plain_file *x = plain_file;
    content_digest_add(&x->digest, b);
    return x->digest.size < CONTENT_HEAD_BYTES ||
           g_hash_table_contains(x->heads, &(struct content_digest){x->size, x->digest.head});
}

int file_digest_plain(const struct digest_reader *r, const struct glob_file *f, GHashTable *heads,
                      struct content_digest *ret)
{
    struct plain_file x = {f->size, heads};
    const int rc = read_listed(r, f, take_plain, &x);
    if (rc > 0)
        *ret = x.digest;
    return rc;
}

/* --- decompressed ----------------------------------------------------------------------------- */

struct process {
    pid_t pid;
    int socket; /* its standard input and output */
    uint64_t until_ms;
    bool has_closed;
};

static bool start(const struct digest_reader *r, struct process *p)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair) < 0)
        return false;
    const int fds[] = {pair[1], pair[1], SPAWN_DEV_NULL, SPAWN_DEV_NULL};
    const bool started = user_process_start(r->program, "digest", NULL, r->who, fds, &p->pid);
    close_fd(&pair[1]);
    p->socket = pair[0];
    if (!started)
        close_fd(&p->socket);
    return started;
}

static void stop(struct process *p)
{
    kill(-p->pid, SIGKILL);
    (void)spawn_wait(p->pid);
    close_fd(&p->socket);
}

/* The user can stop the process. */
static int await(struct process *p, short event)
{
    const struct client_cancel *cancel = volume_cancel();
    struct pollfd fds[] = {{p->socket, event, 0}, {cancel ? cancel->fd : -1, POLLIN, 0}};
    for (uint64_t now; (now = clock_mono_ms()) < p->until_ms;)
        if (poll(fds, ARRAY_LEN(fds), (int)MIN(p->until_ms - now, INT_MAX)) > 0)
            return fds[1].revents ? -ERR_CANCELED : 0;
    return -ERR_TOO_BIG;
}

static int send_all(void *process, struct bytes b)
{
    struct process *p = process;
    while (b.n) {
        const int rc = await(p, POLLOUT);
        if (rc < 0)
            return rc;
        const ssize_t n = send(p->socket, b.p, b.n, MSG_DONTWAIT | MSG_NOSIGNAL);
        p->has_closed = n < 0 && errno != EAGAIN && errno != EINTR;
        if (p->has_closed)
            return 0;
        if (n > 0)
            b = bytes_of(b.p + n, b.n - (size_t)n);
    }
    return 1;
}

static int receive_answer(struct process *p, struct content_digest *ret)
{
    struct digest_answer answer;
    shutdown(p->socket, SHUT_WR);
    const int rc = await(p, POLLIN);
    if (rc < 0)
        return rc;
    if (recv(p->socket, &answer, sizeof answer, MSG_DONTWAIT) != sizeof answer)
        return -ERR_FAILED;
    *ret = answer.digest;
    return answer.valid != 0;
}

int file_digest_expanded(const struct digest_reader *r, const struct glob_file *f,
                         uint64_t size_max, struct content_digest *ret)
{
    const struct digest_request q = {compression_of(bytes_str(f->path)), size_max};
    struct process p = {.until_ms = r->until_ms};
    if (!start(r, &p))
        return -ERR_FAILED;
    int rc = send_all(&p, bytes_of(&q, sizeof q));
    if (rc > 0)
        rc = read_listed(r, f, send_all, &p);
    if (rc > 0 || p.has_closed)
        rc = receive_answer(&p, ret);
    stop(&p);
    return rc;
}
