/* SPDX-License-Identifier: Apache-2.0 */
/* The process of an attempt: what passes between it and its node, and what it leaves. */
#include "tests/unit/mr/rig.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* --- input ------------------------------------------------------------------------------------ */

/* Some are shorter than what the worker hands over at a time, and one is longer than all that can be on its
 * way. */
TEST(lines_of_any_length_reach_a_built_in_map)
{
    struct rig g;
    GString *s = g_string_new(NULL);
    for (unsigned n = 1; n <= MIB(6); n *= 7) {
        for (unsigned i = 0; i < MIB(1) / 2 / n + 1; i++) {
            g_string_append_printf(s, "%u.%u", n, i);
            size_t from = s->len;
            g_string_set_size(s, from + n);
            memset(s->str + from, 'a' + (int)(i % 26), n);
            g_string_append_c(s, '\n');
        }
    }
    rig_begin(&g, 1);
    rig_write(&g, "/in", s->str, s->len);
    T_OK(rig_submit(&g, "all", "input: /in\nmap: @identity\nsplit: 3M\n"));
    assert_string_equal(rig_wait(&g, "all"), "done");
    assert_true(strcmp(rig_output(&g, "all"), s->str) == 0);
    g_string_free(s, TRUE);
    rig_end(&g);
}

/* Small ones are read in batches, which a larger file, their number and their bytes all end. */
TEST(files_of_any_size_reach_a_built_in_map_in_their_order)
{
    static const unsigned sizes[] = {KIB(1), KIB(64), KIB(64) + 1, KIB(128), KIB(128) + 1};
    struct rig g;
    struct rng rng = t_rng();
    g_autoptr(GString) all = g_string_new(NULL);
    rig_begin(&g, 1);
    rig_mkdir(&g, "/in");
    for (unsigned i = 0; i < 300; i++) {
        const unsigned size = i < 200 ? i % 50 : sizes[rng_below(&rng, ARRAY_LEN(sizes))];
        g_autofree char *path = g_strdup_printf("/in/%03u", i);
        g_autofree char *text = g_strnfill(size, (char)('a' + i % 26));
        rig_write(&g, path, text, size);
        g_string_append_printf(all, size ? "%s\n" : "%s", text);
    }
    T_OK(rig_submit(&g, "all", "input: /in\nmap: @identity\n"));
    assert_string_equal(rig_wait(&g, "all"), "done");
    assert_true(strcmp(rig_output(&g, "all"), all->str) == 0);
    rig_end(&g);
}

/* A match is looked for with a NUL behind the record, where the memory of the input may end. */
TEST(records_of_a_fixed_length_are_searched_up_to_the_end_of_the_input)
{
    struct rig g;
    GString *s = g_string_new(NULL), *want = g_string_new(NULL);
    for (unsigned i = 0; i < MIB(4) / 64; i++) {
        g_string_append_printf(s, "%064u", i);
        if (i % 10 == 7)
            g_string_append_printf(want, "%064u", i);
    }
    rig_begin(&g, 1);
    rig_write(&g, "/in", s->str, s->len);
    T_OK(rig_submit(&g, "sevens", "input: /in\nformat: fixed 64\nmap: @grep '[7]$'\nsplit: 16M\n"));
    assert_string_equal(rig_wait(&g, "sevens"), "done");
    assert_true(strcmp(rig_output(&g, "sevens"), want->str) == 0);
    g_string_free(s, TRUE);
    g_string_free(want, TRUE);
    rig_end(&g);
}

/* --- signals ---------------------------------------------------------------------------------- */

static int heard[2]; /* as libuv does it: the handler writes to a pipe that the loop reads */

static void on_term(int sig UNUSED)
{
    (void)!write(heard[1], "!", 1);
}

/* Sends it to every child that there is. */
static void shoot_once(int sig)
{
    pid_t self = getpid();
    for (pid_t t = self + 1; t < self + 100; t++) {
        char path[60];
        long pid;
        g_snprintf(path, sizeof path, "/proc/%d/task/%d/children", self, t);
        FILE *f = fopen(path, "r");
        while (f && fscanf(f, "%ld", &pid) == 1)
            kill((pid_t)pid, sig);
        if (f)
            fclose(f);
    }
}

static void *shoot(void *stop)
{
    while (!*(_Atomic bool *)stop)
        shoot_once(SIGTERM);
    return NULL;
}

TEST(a_signal_for_a_task_never_reaches_its_node)
{
    struct rig g;
    pthread_t thread;
    _Atomic bool stop = false;
    struct sigaction on = {.sa_handler = on_term}, was;
    char byte;
    T_OK(pipe2(heard, O_NONBLOCK | O_CLOEXEC));
    T_OK(sigaction(SIGTERM, &on, &was));
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(pthread_create(&thread, NULL, shoot, (void *)&stop));
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat\ntries: 100\n"));
    (void)rig_wait(&g, "x");
    stop = true;
    T_OK(pthread_join(thread, NULL));
    rig_end(&g);
    T_OK(sigaction(SIGTERM, &was, NULL));
    assert_int_equal(read(heard[0], &byte, 1), -1);
    close(heard[0]);
    close(heard[1]);
}

/* Between jobs it is the only child. */
TEST(jobs_run_though_the_process_that_starts_their_tasks_was_killed)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "first", "input: /in\nmap: cat\n"));
    assert_string_equal(rig_wait(&g, "first"), "done");
    shoot_once(SIGKILL);
    T_OK(rig_submit(&g, "second", "input: /in\nmap: cat\ntries: 1\n"));
    assert_string_equal(rig_wait(&g, "second"), "done");
    rig_end(&g);
}

/* Lasts for this thread and those that it starts. */
static void forbid_call(unsigned number)
{
    struct sock_filter f[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog all = {ARRAY_LEN(f), f};
    T_OK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
    T_OK(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &all));
}

static void *run_in_container(void *forbidden)
{
    struct rig g;
    forbid_call(GPOINTER_TO_UINT(forbidden));
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x", "input: /in\nmap: cat; cd /usr/../.. && ! ls home\ntries: 1\n"));
    const char *end = rig_wait(&g, "x");
    rig_end(&g);
    return (void *)(uintptr_t)end;
}

static void need_confinement(void)
{
    struct rig g;
    rig_begin(&g, 1);
    const bool confines = mr_service_confinement(g.node[1], &(const char *){0}) == MR_CONFINES;
    rig_end(&g);
    if (!confines)
        skip();
}

static void expect_without(unsigned call, const char *state)
{
    pthread_t thread;
    void *end;
    need_confinement();
    T_OK(pthread_create(&thread, NULL, run_in_container, GUINT_TO_POINTER(call)));
    T_OK(pthread_join(thread, &end));
    assert_string_equal(end, state);
}

/* Containers cannot look at what it is asked for. */
TEST(jobs_run_in_a_container_that_forbids_clone3)
{
    expect_without(SYS_clone3, "done");
}

TEST(jobs_are_confined_in_a_container_that_forbids_pivot_root)
{
    expect_without(SYS_pivot_root, "done");
}

TEST(commands_fail_on_a_kernel_that_cannot_confine_them)
{
    expect_without(SYS_mount_setattr, "failed");
}

/* --- what is left ----------------------------------------------------------------------------- */

/* The kernel ends the processes of a confined task, and the reaper those of another. */
static const char *const settings[] = {"none", "all"};

/* The command leaves a process behind in a session of its own. Returns the file that this has locked. */
static const char *submit_leaver(struct rig *g, const char *setting, const char *then)
{
    const char *dir = t_tmpdir(), *began = t_path(dir, "began");
    T_OK(chmod(dir, 0777));
    rig_begin(g, 1);
    g->job_access = setting;
    if (strcmp(setting, "all") != 0)
        rig_allow(g, dir);
    rig_put(g, "/in", "one\n");
    g_autofree char *spec = g_strdup_printf(
        "input: /in\ntries: 1\nmap:\n"
        "  setsid flock %s/lock sh -c ': >%s; exec tail -f /dev/null' >/dev/null 2>&1 &\n"
        "  while [ ! -e %s ]; do sleep 0.01; done; %s\n",
        dir, began, began, then);
    T_OK(rig_submit(g, "x", spec));
    T_EVENTUALLY(access(began, F_OK) == 0);
    return t_path(dir, "lock");
}

TEST(what_leaves_the_session_ends_with_its_command)
{
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        struct rig g;
        const char *lock = submit_leaver(&g, settings[i], "cat");
        assert_string_equal(rig_wait(&g, "x"), "done");
        T_EVENTUALLY(!rig_is_locked(lock));
        rig_end(&g);
    }
}

TEST(what_leaves_the_session_ends_with_a_job_that_is_killed)
{
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        struct rig g;
        const char *lock = submit_leaver(&g, settings[i], "exec tail -f /dev/null");
        assert_true(rig_is_locked(lock));
        T_OK(rig_ctl(&g, "x", "kill"));
        T_EVENTUALLY(!rig_is_locked(lock));
        rig_end(&g);
    }
}

TEST(what_leaves_the_session_ends_though_the_command_kills_its_task)
{
    for (size_t i = 0; i < ARRAY_LEN(settings); i++) {
        struct rig g;
        const char *lock = submit_leaver(&g, settings[i], "kill -9 $PPID");
        T_EVENTUALLY(!rig_is_locked(lock));
        rig_end(&g);
    }
}

/* Each would take one of the machine's process numbers for as long as the command runs. */
TEST(what_a_command_left_is_no_zombie_when_it_has_ended)
{
    struct rig g;
    rig_begin(&g, 1);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x",
                    "input: /in\ntimeout: 5s\ntries: 1\n"
                    "map:\n"
                    "  for i in $(seq 20); do (true &) done\n"
                    "  while cat /proc/[0-9]*/stat 2>/dev/null | grep -q \") Z $PPID \"; do\n"
                    "      sleep 0.1\n"
                    "  done\n"
                    "  cat\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    rig_end(&g);
}

TEST(a_command_has_all_groups_of_its_user)
{
    struct rig g;
    uint32_t groups[3000];
    if (geteuid() != 0)
        skip(); /* then it has ours */
    rig_begin(&g, 1);
    for (unsigned i = 0; i < ARRAY_LEN(groups); i++)
        groups[i] = 100000 + i;
    g.who.groups = groups;
    g.who.n_groups = ARRAY_LEN(groups);
    rig_put(&g, "/in", "one\n");
    T_OK(rig_submit(&g, "x",
                    "input: /in\nmap: cat >/dev/null; id -G | tr ' ' '\\n' | grep -c '^10'\n"));
    assert_string_equal(rig_wait(&g, "x"), "done");
    assert_string_equal(rig_output(&g, "x"), "3001\n"); /* and 1000, his own */
    rig_end(&g);
}

T_MAIN()
