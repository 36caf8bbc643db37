/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/worker/fork_server.h"

#include <errno.h>
#include <fcntl.h>
#include <glib.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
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
    while (waitpid(s->pid, NULL, 0) < 0 && errno == EINTR)
        ;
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

/* Not fork(2): until its exec a child would run the handlers that raftfsd has installed, and a
 * signal meant for it would reach raftfsd through the pipe that both write to. */
static int spawn(const char *path, int socket, pid_t *ret)
{
    char *argv[] = {(char *)"raftfs-task", (char *)"start", NULL};
    char *env[] = {(char *)"LD_BIND_NOW=1", (char *)MALLOC, NULL}; /* once, and not in each task */
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t all;
    sigfillset(&all);
    posix_spawnattr_init(&attr);
    posix_spawnattr_setsigmask(&attr, &all);
    posix_spawnattr_setsigdefault(&attr, &all);
    posix_spawnattr_setflags(&attr,
                             POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_init(&actions);
    int no = posix_spawn_file_actions_adddup2(&actions, socket, START_SOCKET);
    for (int i = START_SOCKET + 1; i < START_FDS_LOW && no == 0; i++)
        no = posix_spawn_file_actions_addopen(&actions, i, "/dev/null", O_RDWR, 0);
    if (no == 0)
        no = posix_spawn_file_actions_addclosefrom_np(&actions, START_FDS_LOW);
    if (no == 0)
        no = posix_spawn(ret, path, &actions, &attr, argv, env);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    return -no;
}

static int launch(struct fork_server *s, const char *path)
{
    const struct timeval timeout = {.tv_sec = REPLY_TIMEOUT_S};
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0)
        return -errno;
    int theirs = fcntl(ends[1], F_DUPFD_CLOEXEC, START_FDS_LOW), no = theirs < 0 ? -errno : 0;
    close(ends[1]);
    if (no == 0 && (setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) < 0 ||
                    setsockopt(ends[0], SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) < 0))
        no = -errno;
    if (no == 0)
        no = spawn(path, theirs, &s->pid);
    if (theirs >= 0)
        close(theirs);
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
