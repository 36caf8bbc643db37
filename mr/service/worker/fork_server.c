/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/fork_server.h"

#include <errno.h>
#include <glib.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/spawn.h"
#include "mr/task/taskio.h"

#define REPLY_TIMEOUT_S 10
/* Tasks allocate much memory for a short time, so use huge pages and let the heap retain freed
 * memory. Commands do not inherit this. */
#define MALLOC                                                                                     \
    "GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.mmap_threshold=268435456:"                 \
    "glibc.malloc.trim_threshold=1073741824:glibc.malloc.top_pad=8388608"

struct fork_server {
    pthread_mutex_t lock;
    pid_t pid;
    int fd;    /* -1: it does not run */
    int error; /* why: a negative errno */
};

struct fork_server *fork_server_create(void)
{
    struct fork_server *s = g_new0(struct fork_server, 1);
    pthread_mutex_init(&s->lock, NULL);
    s->fd = -1;
    return s;
}

static void stop(struct fork_server *s)
{
    if (s->fd < 0)
        return;
    close(s->fd);
    s->fd = -1;
    kill(s->pid, SIGKILL);
    (void)spawn_wait(s->pid);
}

void fork_server_destroy(struct fork_server *s)
{
    if (!s)
        return;
    stop(s);
    pthread_mutex_destroy(&s->lock);
    g_free(s);
}

/* --- launching -------------------------------------------------------------------------------- */

static int spawn(const char *path, int socket, pid_t *ret)
{
    const char *argv[] = {"raftfs-task", "start", NULL};
    const char *env[] = {"LD_BIND_NOW=1", MALLOC, NULL}; /* once, and not in each task */
    int fds[START_FDS_LOW];
    for (int i = 0; i < START_FDS_LOW; i++)
        fds[i] = i == START_SOCKET ? socket : SPAWN_DEV_NULL;
    const pid_t pid = spawn_start(&(struct spawn){
        path, argv, env, .fds = fds, .n_fds = START_FDS_LOW, .closes_other_fds = true,
        .has_own_session = true, .signals = SPAWN_SIGNALS_BLOCKED});
    if (pid < 0)
        return pid;
    *ret = pid;
    return 0;
}

static int launch(struct fork_server *s, const char *path)
{
    const struct timeval timeout = {.tv_sec = REPLY_TIMEOUT_S};
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    const bool has_timeouts =
        setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
        setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0;
    const int no = has_timeouts ? spawn(path, ends[1], &s->pid) : -errno;
    close(ends[1]);
    if (no == 0)
        s->fd = ends[0];
    else
        close(ends[0]);
    return no;
}

void fork_server_launch(struct fork_server *s, const char *path)
{
    pthread_mutex_lock(&s->lock);
    if (s->fd < 0)
        s->error = launch(s, path);
    pthread_mutex_unlock(&s->lock);
}

/* --- requests --------------------------------------------------------------------------------- */

static uint32_t add_strings(GByteArray *to, char *const *v)
{
    uint32_t n = 0;
    for (; v[n]; n++)
        g_byte_array_append(to, (const guint8 *)v[n], (guint)strlen(v[n]) + 1);
    return n;
}

static bool send_head(int fd, struct start_head *head, const int *fds, unsigned n)
{
    union {
        struct cmsghdr head;
        char bytes[CMSG_SPACE(START_FDS_MAX * sizeof(int))];
    } control = {0};
    struct iovec v = {head, sizeof *head};
    struct msghdr m = {.msg_iov = &v,
                       .msg_iovlen = 1,
                       .msg_control = &control,
                       .msg_controllen = CMSG_SPACE(n * sizeof(int))};
    control.head = (struct cmsghdr){
        .cmsg_len = CMSG_LEN(n * sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS};
    memcpy(CMSG_DATA(&control.head), fds, n * sizeof(int));
    return sendmsg(fd, &m, MSG_NOSIGNAL) == sizeof *head;
}

static bool request(int fd, char *const *argv, char *const *env, const int *fds, unsigned n,
                    int32_t *ret)
{
    GByteArray *text = g_byte_array_new();
    struct start_head head = {.n_args = add_strings(text, argv), .n_env = add_strings(text, env)};
    head.bytes = text->len;
    bool ok = send_head(fd, &head, fds, n);
    for (size_t at = 0; at < text->len && ok;) {
        ssize_t k = send(fd, text->data + at, text->len - at, MSG_NOSIGNAL);
        ok = k > 0;
        at += ok ? (size_t)k : 0;
    }
    g_byte_array_unref(text);
    return ok && recv(fd, ret, sizeof *ret, MSG_WAITALL) == sizeof *ret;
}

int fork_server_spawn(struct fork_server *s, char *const *argv, char *const *env, const int *fds,
                      unsigned n, pid_t *ret)
{
    int32_t pid = 0;
    pthread_mutex_lock(&s->lock);
    if (s->fd >= 0 && !request(s->fd, argv, env, fds, n, &pid)) {
        stop(s);
        s->error = -ESRCH;
    }
    if (s->fd < 0)
        pid = s->error;
    pthread_mutex_unlock(&s->lock);
    if (pid > 0)
        *ret = pid;
    return MIN(pid, 0);
}

static void *collect_main(void *pid)
{
    (void)waitpid(GPOINTER_TO_INT(pid), NULL, 0);
    return NULL;
}

void fork_server_abandon(pid_t pid)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, collect_main, GINT_TO_POINTER(pid)) == 0)
        pthread_detach(thread);
}

/* The stack and buffers of each thread count against `memory`. */
static unsigned count_threads(const struct spec *s, unsigned sharing)
{
    uint64_t share = g_get_num_processors() / MAX(sharing, 1);
    return (unsigned)MAX(MIN(share, s->memory / MIB(256)), 1);
}

char **task_environment(const struct spec *s, const char *job, const char *task, uint32_t attempt,
                        uint32_t reduces, const uint32_t *partition, unsigned sharing)
{
    GPtrArray *v = g_ptr_array_new();
    g_ptr_array_add(v,
                    g_strdup("PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"));
    g_ptr_array_add(v, g_strdup("LC_ALL=C"));
    g_ptr_array_add(v, g_strdup_printf("MR_JOB=%s", job));
    g_ptr_array_add(v, g_strdup_printf("MR_TASK=%s", task));
    g_ptr_array_add(v, g_strdup_printf("MR_ATTEMPT=%u", attempt));
    g_ptr_array_add(v, g_strdup_printf("MR_PHASE=%s", partition ? "reduce" : "map"));
    g_ptr_array_add(v, g_strdup_printf("MR_REDUCES=%u", reduces));
    g_ptr_array_add(v, g_strdup_printf("MR_MEMORY=%" G_GUINT64_FORMAT, s->memory));
    g_ptr_array_add(v, g_strdup_printf("MR_THREADS=%u", count_threads(s, sharing)));
    if (partition)
        g_ptr_array_add(v, g_strdup_printf("MR_PARTITION=%u", *partition));
    g_ptr_array_add(v, NULL);
    return (char **)g_ptr_array_free(v, FALSE);
}
