/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/task.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"
#include "mr/base/exit_advice.h"
#include "mr/task/confine/confine.h"
#include "mr/task/confine/tripwires.h"
#include "mr/task/process/missing_paths.h"
#include "mr/task/process/pipe_guard.h"

#define PROGRESS_MS 200

extern char **environ;

/* --- frames ----------------------------------------------------------------------------------- */

/* Small frames are read together. In a raw task, text follows the frames and must stay in the pipe. */
static int read_full(struct task *t, void *p, size_t n, size_t *ret_got)
{
    size_t got = 0;
    while (got < n) {
        uint8_t *to = (uint8_t *)p + got;
        if (t->unread.n) {
            const size_t k = MIN(t->unread.n, n - got);
            memcpy(to, t->unread.p, k);
            t->unread = bytes_of(t->unread.p + k, t->unread.n - k);
            got += k;
            continue;
        }
        const bool is_direct = t->raw || n - got >= sizeof t->frames;
        ssize_t k = is_direct ? read(t->in, to, n - got) : read(t->in, t->frames, sizeof t->frames);
        if (k < 0 && errno == EINTR)
            continue;
        if (k < 0)
            return -ERR_IO;
        if (k == 0)
            break;
        if (is_direct)
            got += (size_t)k;
        else
            t->unread = bytes_of(t->frames, (size_t)k);
    }
    *ret_got = got;
    return 0;
}

int task_read_head(struct task *t, enum task_frame *ret_type, size_t *ret_len)
{
    uint8_t head[TASK_FRAME_HEAD];
    size_t got;
    int rc = read_full(t, head, sizeof head, &got);
    if (rc < 0 || got < sizeof head)
        return errmsg_set(&t->msg, -ERR_CLOSED, "the worker went away");
    uint32_t n = get_le32(head + 1);
    if (n > TASK_FRAME_MAX)
        return errmsg_set(&t->msg, -ERR_INVALID, "a frame of %u bytes", n);
    *ret_type = (enum task_frame)head[0];
    *ret_len = n;
    return 0;
}

int task_read_body(struct task *t, void *p, size_t n)
{
    size_t got;
    int rc = read_full(t, p, n, &got);
    if (rc < 0 || got < n)
        return errmsg_set(&t->msg, -ERR_CLOSED, "the worker went away");
    return 0;
}

void task_send(enum task_frame type, struct bytes payload)
{
    size_t n = TASK_FRAME_HEAD + payload.n;
    uint8_t *p = g_malloc(n);
    task_frame_head(p, type, payload.n);
    if (payload.n)
        memcpy(p + TASK_FRAME_HEAD, payload.p, payload.n);
    /* It fails if the task is run by hand, or the worker is gone: nobody to tell. */
    (void)!fd_write_all(TASK_STATUS, bytes_of(p, n));
    g_free(p);
}

void task_send_pieces(enum task_frame type, struct bytes all)
{
    const size_t piece = KIB(2); /* frames to the worker are small */
    for (size_t at = 0; at < all.n; at += piece)
        task_send(type, bytes_of(all.p + at, MIN(piece, all.n - at)));
}

void task_progress(struct task *t, bool force)
{
    uint64_t now = clock_mono_ms();
    if (!force && now - t->told_ms < PROGRESS_MS)
        return;
    t->told_ms = now;
    uint8_t p[16];
    put_le64(p, t->records_in);
    put_le64(p + 8, t->records_out);
    task_send(TASK_PROGRESS, bytes_of(p, sizeof p));
}

void task_counter(const char *name, uint64_t value)
{
    struct enc e CLEANUP(enc_finish) = {0};
    enc_u64(&e, value);
    enc_raw(&e, name, strlen(name));
    task_send(TASK_COUNTER, enc_view(&e));
}

void task_report(struct task *t, int rc)
{
    if (rc == 0) {
        uint8_t d[8];
        for (unsigned i = 0; i < t->remarks.n; i++)
            task_counter(t->remarks.counters[i], 1);
        task_progress(t, true);
        put_le64(d, t->digest);
        task_send(TASK_DONE, bytes_of(d, sizeof d));
        return;
    }
    struct enc e = {0};
    enc_u32(&e, (uint32_t)t->exit_code);
    enc_u32(&e, (uint32_t)t->signal);
    enc_u8(&e, t->fatal);
    enc_raw(&e, t->msg.text, strlen(t->msg.text));
    task_send(TASK_FAILED, enc_view(&e));
    enc_finish(&e);
}

/* --- commands --------------------------------------------------------------------------------- */

/* Tells which paths in a command are neither on this machine nor brought to it. */
static void tell_missing(const struct task *t, const char *command)
{
    g_auto(GStrv) env = task_env(t, NULL);
    const char *search_path = "";
    for (char **e = env; *e; e++) /* The last one counts. */
        search_path = g_str_has_prefix(*e, "PATH=") ? *e + strlen("PATH=") : search_path;
    g_autoptr(GPtrArray) paths =
        missing_paths(command, t->spec->old_rules ? NULL : search_path, TASK_MISSING_MAX);
    for (guint i = 0; i < paths->len; i++)
        task_send(TASK_MISSING, bytes_str(paths->pdata[i]));
}

static void tell_hidden(const GPtrArray *paths)
{
    for (guint i = 0; paths && i < paths->len; i++)
        task_send(TASK_HIDDEN, bytes_str(paths->pdata[i]));
}

static bool tell_tripped(void)
{
    g_autoptr(GPtrArray) paths = tripwires_find_tripped();
    for (guint i = 0; paths && i < paths->len; i++)
        task_send(TASK_MISSING, bytes_str(paths->pdata[i]));
    tell_hidden(paths);
    return paths != NULL;
}

int task_check_tripwires(struct task *t)
{
    if (t->sample || !tell_tripped())
        return 0;
    t->fatal = true;
    return errmsg_set(&t->msg, -ERR_FAILED,
                      "a command went on without a path that is hidden from jobs, so its result "
                      "may be wrong");
}

static const char *exit_hint(const char *command, int code)
{
    if (code > 128 && task_limit(code - 128)) /* as shells tell of it */
        return task_limit(code - 128);
    return code == 127   ? " (command not found)"
           : code == 126 ? " (not executable)"
           : code > 128  ? " (a part of the command was killed by a signal)"
           : code == 1 && strstr(command, "grep") ? " (if grep found nothing, write ok-exit: 0 1)"
                                                  : "";
}

int task_judge(struct task *t, const char *command, const char *input, int status)
{
    if (t->sample || pipe_guard_succeeded(t->spec, status))
        return task_check_tripwires(t); /* a sample may break off anywhere */
    const bool has_tripped = tell_tripped();
    tell_hidden(tripwires_unwatched());
    tell_missing(t, command);
    tripwires_reset(); /* for the next item */
    const char *at = input ? " at " : "", *file = input ? input : "";
    if (WIFSIGNALED(status)) {
        t->signal = WTERMSIG(status);
        const char *name = sigabbrev_np(t->signal), *why = task_limit(t->signal);
        return errmsg_set(&t->msg, -ERR_FAILED, "the command was killed by SIG%s%s%s%s",
                          name ? name : "?", why ? why : "", at, file);
    }
    t->exit_code = WEXITSTATUS(status);
    t->fatal = t->exit_code == 126 || t->exit_code == 127;
    g_autofree char *part = pipe_guard_explain(t->spec, command, status);
    const char *cause = confine_network_hint();
    errmsg_set(&t->msg, -ERR_FAILED, "exit status %d%s%s%s%s%s", t->exit_code, part,
               exit_hint(*part ? "" : command, t->exit_code), cause, at, file);
    if (*cause || has_tripped)
        exit_advice_remove(t->msg.text);
    return -ERR_FAILED;
}

/* A name must not occur twice: programs take the first, and shells the last. */
static char **set_variable(char **env, const char *assignment)
{
    g_auto(GStrv) pair = g_strsplit(assignment, "=", 2);
    return g_environ_setenv(env, pair[0], pair[1], TRUE);
}

char **task_env(const struct task *t, char *const *more)
{
    char **env = g_get_environ();
    for (guint i = 0; i < t->spec->env->len; i++)
        env = set_variable(env, t->spec->env->pdata[i]);
    for (; more && *more; more++)
        env = set_variable(env, *more);
    return env;
}
