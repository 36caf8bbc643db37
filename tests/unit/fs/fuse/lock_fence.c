/* SPDX-License-Identifier: Apache-2.0 */
/* The fence, with real processes. The lost file is a memory file, whose mount nobody lists. sh/291 has the rest. */
#include "fs/fuse/base/lock_fence.h"

#include <semaphore.h>
#include <stdatomic.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/process_view.h"
#include "tests/lib/t.h"

static struct lock_fence *fence;
static struct saved *saved;
static int state_fd, lost_fd, life[2];
static struct lost_lock the_lock;
static enum { HELD, IN_DOUBT, LOST } fate, fate_after_wait;
static unsigned waits, listings;
static bool is_settled;
static _Atomic unsigned reads;
static _Atomic bool stat_blocks;
static sem_t exec_ends;

/* Counts the reads of /proc, or waits as for a process in execve(2). */
gboolean __real_g_file_get_contents(const char *, char **, gsize *,
                                    GError **); /* NOLINT: the linker's name */
gboolean __wrap_g_file_get_contents(const char *, char **, gsize *, GError **); /* NOLINT */
gboolean __wrap_g_file_get_contents(const char *path, char **text, gsize *n,
                                    GError **e) /* NOLINT */
{
    reads++;
    if (g_str_has_suffix(path, "/stat") && atomic_exchange(&stat_blocks, false)) {
        (void)sem_wait(&exec_ends);
        return false;
    }
    return __real_g_file_get_contents(path, text, n, e);
}

static void list(void *mount UNUSED, GArray *ret)
{
    listings++;
    the_lock.is_in_doubt = fate == IN_DOUBT;
    if (fate != HELD)
        g_array_append_val(ret, the_lock);
}

static bool is_unchanged(void *mount UNUSED)
{
    return is_settled;
}

static int await(void *mount UNUSED, void *request UNUSED, uint64_t ino UNUSED)
{
    waits++;
    fate = fate_after_wait;
    return fate == IN_DOUBT ? -EINTR : 0;
}

static void start_server(void)
{
    static const struct lock_fence_ops ops = {list, await};

    T_OK(saved_open(state_fd, &saved, NULL));
    fence = lock_fence_create(&ops, NULL, saved, SAVED_VOLUME_DEPENDANT);
    lock_fence_reuse_list(fence, is_unchanged);
}

static int set_up(void **unused UNUSED)
{
    struct stat st;

    state_fd = memfd_create("saved", MFD_CLOEXEC);
    lost_fd = memfd_create("lost", MFD_CLOEXEC);
    T_OK(fstat(lost_fd, &st));
    T_OK(pipe2(life, O_CLOEXEC));
    the_lock = (struct lost_lock){.ino = st.st_ino, .handle = 1, .locker = INT32_MAX};
    fate = HELD;
    waits = listings = 0;
    is_settled = false;
    reads = 0;
    start_server();
    return 0;
}

static int tear_down(void **unused UNUSED)
{
    (void)close(life[0]);
    (void)close(life[1]);
    while (wait(NULL) > 0)
        ;
    lock_fence_destroy(fence);
    saved_close(saved);
    (void)close(state_fd);
    return 0;
}

struct family {
    pid_t parent, child;
};

/* Only the parent has the file open, if anybody has. They live until the end of the test. */
static struct family start_family(bool holds)
{
    struct family f;
    int told[2];
    char byte;

    T_OK(pipe2(told, O_CLOEXEC));
    if (!holds)
        (void)close(lost_fd);
    if (fork() == 0) {
        f.parent = getpid();
        (void)close(life[1]);
        if (fork() == 0) {
            f.child = getpid();
            (void)close(lost_fd);
            (void)!write(told[1], &f, sizeof(f));
        }
        _exit((int)read(life[0], &byte, 1));
    }
    if (holds)
        (void)close(lost_fd);
    assert_int_equal(read(told[0], &f, sizeof(f)), sizeof(f));
    (void)close(told[0]);
    (void)close(told[1]);
    return f;
}

static void end_process(pid_t pid)
{
    T_OK(kill(pid, SIGKILL));
    assert_int_equal(waitpid(pid, NULL, 0), pid);
}

static int change(pid_t pid)
{
    const struct fuse_in_header h = {.opcode = FUSE_UNLINK, .pid = (uint32_t)pid};

    return lock_fence_check(fence, &h, NULL, NULL);
}

static void close_lost_file(pid_t pid)
{
    const struct fuse_in_header h = {
        .opcode = FUSE_FLUSH, .nodeid = the_lock.ino, .pid = (uint32_t)pid};

    lock_fence_observe(fence, &h, &(struct fuse_flush_in){.fh = the_lock.handle}, 0);
}

TEST_WITH(proc_is_read_only_after_a_loss_and_once_for_each_process, set_up, tear_down)
{
    const struct family f = start_family(true);

    T_OK(change(f.child));
    close_lost_file(f.child);
    assert_int_equal(reads, 0);
    fate = LOST;
    T_OK(change(getpid()));
    reads = 0;
    T_OK(change(getpid()));
    assert_int_equal(reads, 0);
}

TEST_WITH(lost_locks_that_are_unchanged_fence_without_being_listed_again, set_up, tear_down)
{
    const struct family f = start_family(true);

    fate = LOST;
    T_OK(change(getpid()));
    is_settled = true;
    assert_int_equal(change(f.child), -EIO);
    close_lost_file(f.child);
    assert_int_equal(listings, 1);
}

TEST_WITH(a_dependant_waits_for_the_recovery_and_shares_its_result, set_up, tear_down)
{
    const struct family f = start_family(true);

    fate = fate_after_wait = IN_DOUBT;
    T_OK(change(getpid()));
    assert_int_equal(change(f.child), -EINTR);
    fate_after_wait = HELD;
    T_OK(change(f.child));
    fate = IN_DOUBT;
    fate_after_wait = LOST;
    assert_int_equal(change(f.child), -EIO);
    assert_int_equal(waits, 3);
}

TEST_WITH(the_locker_counts_without_a_descriptor_but_a_later_process_with_its_id_does_not, set_up,
          tear_down)
{
    const struct family f = start_family(false);

    the_lock.locker = (uint32_t)f.parent;
    the_lock.locked_ns = 1;
    fate = LOST;
    T_OK(change(f.parent));
    T_OK(change(f.child));
    the_lock.handle++;
    the_lock.locked_ns = clock_boot_ns();
    assert_int_equal(change(f.parent), -EIO);
}

/* A scheduler takes a lock for each job, and leaves the descriptor to the job. */
TEST_WITH(the_other_children_of_a_locker_that_has_passed_the_descriptor_on_are_spared, set_up,
          tear_down)
{
    const struct family f = start_family(false);

    the_lock.locker = (uint32_t)f.parent;
    the_lock.locked_ns = clock_boot_ns();
    fate = LOST;
    T_OK(change(f.child));
}

TEST_WITH(a_locker_in_execve_does_not_hold_up_the_judgement, set_up, tear_down)
{
    const struct family f = start_family(false);

    the_lock.locker = (uint32_t)f.parent;
    fate = LOST;
    T_OK(sem_init(&exec_ends, 0, 0));
    stat_blocks = true;
    assert_int_equal(change(f.parent), -EIO);
    T_OK(sem_post(&exec_ends));
}

TEST_WITH(a_hidden_caller_is_fenced_only_if_a_hidden_one_has_taken_the_lock, set_up, tear_down)
{
    (void)start_family(true);
    fate = LOST;
    T_OK(change(0));
    the_lock.handle++;
    the_lock.locker = 0;
    assert_int_equal(change(0), -EIO);
    T_OK(change(getpid()));
}

/* The exit has removed the descriptor before its FLUSH arrives. */
TEST_WITH(the_child_of_a_holder_that_exits_stays_fenced_until_its_own_exit, set_up, tear_down)
{
    T_OK(prctl(PR_SET_CHILD_SUBREAPER, 1)); /* to wait for the orphan */
    const struct family f = start_family(false);

    fate = LOST;
    close_lost_file(f.parent);
    end_process(f.parent);
    fate = HELD;
    assert_int_equal(change(f.child), -EIO);
    end_process(f.child);
    T_EVENTUALLY(change(getpid()) == 0 && lock_fence_is_idle(fence));
}

TEST_WITH(a_saved_dependant_is_not_mistaken_for_a_later_process_with_its_id, set_up, tear_down)
{
    const struct family f = start_family(false);
    const struct saved_dependant records[] = {
        {.ino = 7, .seen_ns = 1, .pid = f.parent, .session = getsid(0)},
        {.ino = 7, .seen_ns = clock_boot_ns(), .pid = f.child, .session = getsid(0)}};

    lock_fence_destroy(fence);
    for (size_t i = 0; i < G_N_ELEMENTS(records); i++)
        (void)saved_add(saved, SAVED_VOLUME_DEPENDANT, &records[i], sizeof(records[i]));
    saved_close(saved);
    start_server();
    T_OK(change(f.parent));
    assert_int_equal(change(f.child), -EIO);
}

static bool shows_system_call(pid_t pid)
{
    g_autofree char *path = g_strdup_printf("/proc/%d/syscall", pid), *text = NULL;
    return g_file_get_contents(path, &text, NULL, NULL);
}

/* A search would take the highest descriptor, and their offsets differ. */
TEST(the_descriptor_of_a_waiting_call_is_duplicated_without_a_search)
{
    const int file = memfd_create("locked", MFD_CLOEXEC);
    g_autofree char *path = g_strdup_printf("/proc/self/fd/%d", file);
    const int low = open(path, O_RDWR | O_CLOEXEC), high = open(path, O_RDWR | O_CLOEXEC);
    struct stat st;

    T_OK(fstat(file, &st));
    T_OK(flock(high, LOCK_EX));
    assert_int_equal(lseek(low, 1, SEEK_SET), 1);
    const pid_t waiter = fork();
    if (waiter == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        _exit(flock(low, LOCK_EX));
    }
    if (!shows_system_call(waiter)) {
        end_process(waiter);
        skip();
    }
    T_EVENTUALLY(caller_descriptor(waiter) == low);
    const int duplicate = process_duplicate_fd(waiter, waiter, st.st_ino, false);
    end_process(waiter);
    if (duplicate == -EPERM) /* as in a container */
        skip();
    assert_int_equal(lseek(duplicate, 0, SEEK_CUR), 1);
    (void)close(duplicate);
    (void)close(high);
    (void)close(low);
    (void)close(file);
}

T_MAIN()
