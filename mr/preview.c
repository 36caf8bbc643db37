/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/preview.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cluster/base/spawn.h"
#include "mr/base/escape.h"
#include "mr/task/taskio.h"
#include "mr/user_process.h"

#define FILES_MAX   16
#define WAIT_MS     10000
#define FAILED_HEAD 9 /* exit code, signal, fatal */

/* --- the request ------------------------------------------------------------------------------ */

static void add_frame(struct enc *e, enum task_frame type, struct bytes payload)
{
    uint8_t head[TASK_FRAME_HEAD];
    task_frame_head(head, type, payload.n);
    enc_raw(e, head, sizeof head);
    if (payload.n)
        enc_raw(e, payload.p, payload.n);
}

static struct bytes read_head(const struct preview *p, const struct glob_file *f, uint8_t *buf)
{
    struct source from CLEANUP(source_close) = {0};
    struct volume_file *file;
    size_t n = 0, wanted = MIN(f->size, TASK_CHECK_BYTES);
    if (source_open(p->v, f->snapshot, &from) < 0 ||
        volume_file_open(from.v, f->ino, O_RDONLY, p->who, &file) < 0)
        return BYTES_NONE;
    for (int64_t k; n < wanted && (k = volume_read_pinned(file, buf + n, wanted - n, n)) > 0;) {
        n += (size_t)k;
        if (compression_detect(bytes_of(buf, n)) == COMPRESSION_BZ2) /* it needs a whole block */
            wanted = MIN(f->size, MIB(1));
    }
    volume_file_close(file);
    return bytes_of(buf, n == wanted ? n : 0);
}

/* Files from all over the list. */
static void add_files(const struct preview *p, struct enc *e)
{
    g_autofree uint8_t *buf = g_malloc(MIB(1));
    guint all = p->files->len, n = MIN(all, FILES_MAX);
    for (guint i = 0; i < n; i++) {
        const struct glob_file *f =
            &g_array_index(p->files, struct glob_file, i ? (uint64_t)i * (all - 1) / (n - 1) : 0);
        struct bytes head = read_head(p, f, buf);
        struct enc segment CLEANUP(enc_finish) = {0};
        uint8_t compression = (uint8_t)compression_detect(head);
        if (!head.n)
            continue;
        if (compression)
            add_frame(e, TASK_COMPRESSION, bytes_of(&compression, 1));
        enc_u64(&segment, 0);
        enc_u64(&segment, f->size);
        enc_raw(&segment, f->path, strlen(f->path));
        add_frame(e, TASK_SEGMENT, enc_view(&segment));
        add_frame(e, TASK_DATA, head);
        add_frame(e, TASK_SEGMENT_END, BYTES_NONE);
    }
}

/* --- the process ------------------------------------------------------------------------------ */

/* The user can stop the process, so the wait is bounded. */
static void await(pid_t pid)
{
    struct pollfd ended = {(int)syscall(SYS_pidfd_open, pid, 0), POLLIN, 0};
    int rc = 0;
    while (ended.fd >= 0 && (rc = poll(&ended, 1, WAIT_MS)) < 0 && errno == EINTR)
        continue;
    if (rc <= 0)
        kill(-pid, SIGKILL);
    (void)spawn_wait(pid);
    if (ended.fd >= 0)
        close(ended.fd);
}

static int open_memory(void)
{
    return memfd_create("raftfs preview", MFD_CLOEXEC);
}

static int take_answer(const int fds[4], GString *out, struct errmsg *msg)
{
    g_autofree uint8_t *buf = g_malloc(PREVIEW_MAX);
    ssize_t n = pread(fds[TASK_OUT], buf, PREVIEW_MAX, 0);
    escape_lines(out, bytes_of(buf, (size_t)MAX(n, 0)));
    n = pread(fds[TASK_STATUS], buf, sizeof msg->text, 0) - TASK_FRAME_HEAD - FAILED_HEAD;
    const uint8_t *text = buf + TASK_FRAME_HEAD + FAILED_HEAD;
    if (n <= 0 || *buf != TASK_FAILED || !text[-1])
        return 0;
    return errmsg_set(msg, -ERR_CONFIG, "%.*s", (int)n, (const char *)text);
}

int preview_sides(const struct spec *s, const GArray *files, struct errmsg *msg)
{
    if (s->reduce.builtin != BUILTIN_JOIN)
        return 0;
    g_autoptr(GPtrArray) paths = g_ptr_array_sized_new(files->len);
    for (guint i = 0; i < files->len; i++)
        g_ptr_array_add(paths, (gpointer)(uintptr_t)g_array_index(files, struct glob_file, i).path);
    g_autofree char *why = spec_check_join_files(s, paths);
    return why ? errmsg_set(msg, -ERR_CONFIG, "input: %s", why) : 0;
}

int preview_input(const struct preview *p, GString *out, struct errmsg *msg)
{
    const struct spec *s = p->spec;
    struct enc request CLEANUP(enc_finish) = {0};
    bool has_columns = s->select.n || s->table.where.n || s->table.same_columns ||
                       (s->table.one_order && !s->old_rules);
    if (preview_sides(s, p->files, msg) < 0)
        return -ERR_CONFIG;
    if (!s->old_rules && spec_check_item_path(s))
        return errmsg_set(msg, -ERR_CONFIG, "map: %s", spec_check_item_path(s));
    if (!p->program ||
        !(s->table.syntax ? s->check || has_columns : s->check && input_is_detected(s)))
        return 0;
    add_frame(&request, TASK_SPEC, p->text);
    add_files(p, &request);
    add_frame(&request, TASK_END, BYTES_NONE);
    const int fds[] = {open_memory(), open_memory(), open_memory(), open_memory()};
    pid_t pid;
    int rc = 0;
    if (MIN(MIN(fds[0], fds[1]), MIN(fds[2], fds[3])) >= 0 &&
        pwrite(fds[TASK_IN], request.p, request.n, 0) == (ssize_t)request.n &&
        user_process_start(p->program, "check", s->old_rules ? NULL : "--new-rules", p->who, fds,
                           &pid)) {
        await(pid);
        rc = take_answer(fds, out, msg);
    }
    for (unsigned i = 0; i < ARRAY_LEN(fds); i++)
        if (fds[i] >= 0)
            close(fds[i]);
    return rc;
}

char *preview_error(const char *description)
{
    const char *line = strstr(description, "\n" TASK_CHECK_ERROR);
    if (!line)
        return NULL;
    line += strlen("\n" TASK_CHECK_ERROR);
    return g_strndup(line, strcspn(line, "\n"));
}
