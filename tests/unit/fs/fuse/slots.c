/* SPDX-License-Identifier: Apache-2.0 */
/* What becomes of the requests that a process had read when it died. A socket stands in for the kernel, which
 * therefore waits for all of them. */
#include "fs/fuse/base/slots.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/log.h"
#include "fs/saved/saved.h"
#include "tests/lib/t.h"

#define UNIQUE 2
#define NODE   7

static int kernel, device, state_fd;
static struct saved *records;
static struct slots *slots;

static void start(void)
{
    T_OK(saved_open(state_fd, &records, NULL));
    slots = slots_create(records, device);
}

static int set_up(void **state UNUSED)
{
    int ends[2];
    T_OK(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends));
    kernel = ends[0];
    device = ends[1];
    state_fd = memfd_create("state", 0);
    return 0;
}

static int tear_down(void **state UNUSED)
{
    slots_destroy(TAKE(slots));
    saved_close(TAKE(records));
    return close(kernel) | close(device) | close(state_fd);
}

static void request(uint32_t opcode, size_t size)
{
    g_autofree struct fuse_in_header *h = g_malloc0(size);
    *h = (struct fuse_in_header){
        .len = (uint32_t)size, .opcode = opcode, .unique = UNIQUE, .nodeid = NODE};
    assert_int_equal(write(kernel, h, size), size);
}

static void read_and_die(bool starts, int by_signal)
{
    const pid_t pid = fork();
    struct slot *slot = NULL;
    int status;
    if (pid == 0) {
        (void)prctl(PR_SET_DUMPABLE, 0);
        (void)signal(SIGABRT, SIG_DFL);
        slots_catch_crashes();
        start();
        if (slots_read(slots, &slot) == 0 && starts)
            slot_start(slot)->nodeid++; /* as handlers do */
        (void)raise(by_signal);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(WTERMSIG(status), by_signal);
}

enum fate { DROPPED, SERVED, FAILED };

static enum fate fate_in_next_process(void)
{
    struct fuse_out_header out = {0};
    struct slot *slot = NULL;
    start();
    if (slots_read(slots, &slot) == -EAGAIN)
        return DROPPED;
    const struct fuse_in_header *h = slot_start(slot);
    const enum fate fate = h ? SERVED : FAILED;
    assert_true(!h || h->nodeid == NODE);
    slot_end(slot);
    while (read(kernel, &out, sizeof(out)) > 0)
        ;
    assert_int_equal(out.unique == UNIQUE && out.error == -EIO, fate == FAILED);
    assert_int_equal(slots_read(slots, &slot), -EAGAIN);
    return fate;
}

TEST_WITH(a_change_that_was_only_read_is_served, set_up, tear_down)
{
    request(FUSE_WRITE, KIB(64));
    read_and_die(false, SIGKILL);
    assert_int_equal(fate_in_next_process(), SERVED);
}

TEST_WITH(a_change_that_was_started_gets_eio, set_up, tear_down)
{
    request(FUSE_MKDIR, 100);
    read_and_die(true, SIGKILL);
    assert_int_equal(fate_in_next_process(), FAILED);
}

static void interrupt_long_wait(void)
{
    const struct {
        struct fuse_in_header h;
        struct fuse_interrupt_in in;
    } interrupt = {{.len = sizeof(interrupt), .opcode = FUSE_INTERRUPT}, {UNIQUE}};
    assert_int_equal(write(kernel, &interrupt, sizeof(interrupt)), sizeof(interrupt));
    slots_stand_by(slots, UINT64_MAX);
}

/* After EINTR, a program would make it again. */
TEST_WITH(a_change_that_was_started_gets_eio_if_a_signal_ends_its_wait, set_up, tear_down)
{
    struct fuse_out_header out = {0};
    request(FUSE_MKDIR, 100);
    read_and_die(true, SIGKILL);
    start();
    interrupt_long_wait();
    while (out.unique != UNIQUE)
        assert_int_equal(read(kernel, &out, sizeof(out)), sizeof(out));
    assert_int_equal(out.error, -EIO);
}

TEST_WITH(a_flush_that_is_given_up_during_a_restart_logs_its_file, set_up, tear_down)
{
    const int log = memfd_create("log", 0);
    char text[256] = "";
    request(FUSE_FLUSH, 100);
    start();
    log_to(log);
    interrupt_long_wait();
    log_to(STDERR_FILENO);
    assert_true(pread(log, text, sizeof(text) - 1, 0) > 0);
    assert_non_null(strstr(text, "-inum " G_STRINGIFY(NODE) ")"));
    T_OK(close(log));
}

TEST_WITH(a_forget_is_not_repeated, set_up, tear_down)
{
    request(FUSE_FORGET, 48);
    read_and_die(true, SIGKILL);
    assert_int_equal(fate_in_next_process(), DROPPED);
}

TEST_WITH(a_wait_for_a_lock_is_repeated_unchanged_after_any_number_of_kills, set_up, tear_down)
{
    request(FUSE_SETLKW, 100);
    for (int i = 0; i < 5; i++)
        read_and_die(true, SIGKILL);
    assert_int_equal(fate_in_next_process(), SERVED);
}

TEST_WITH(a_request_whose_thread_has_crashed_twice_gets_eio, set_up, tear_down)
{
    request(FUSE_LOOKUP, 100);
    read_and_die(true, SIGABRT);
    read_and_die(true, SIGABRT);
    assert_int_equal(fate_in_next_process(), FAILED);
}

static struct slot *start_request(uint32_t opcode)
{
    struct slot *slot = NULL;
    request(opcode, 100);
    T_OK(slots_read(slots, &slot));
    assert_non_null(slot_start(slot));
    return slot;
}

static bool pauses_during(uint32_t opcode)
{
    struct slot *slot = start_request(opcode);
    const bool paused = slots_pause(slots, clock_deadline(opcode == FUSE_SETLKW ? 20000 : 200));
    slots_resume(slots);
    slot_end(slot);
    return paused;
}

TEST_WITH(a_pause_waits_for_a_change_but_not_for_a_lock, set_up, tear_down)
{
    start();
    assert_false(pauses_during(FUSE_MKDIR));
    assert_true(pauses_during(FUSE_SETLKW));
}

TEST_WITH(a_pause_waits_for_a_close_which_may_submit_a_job, set_up, tear_down)
{
    start();
    assert_false(pauses_during(FUSE_FLUSH));
}

TEST_WITH(a_pause_does_not_wait_for_a_request_that_needs_further_ones, set_up, tear_down)
{
    start();
    struct slot *slot = start_request(FUSE_FLUSH);
    slot_park(true);
    assert_true(slots_pause(slots, clock_deadline(20000)));
    slots_resume(slots);
    slot_park(false);
    assert_false(slots_pause(slots, clock_deadline(200)));
    slot_end(slot);
}

TEST_WITH(a_pause_waits_for_a_parked_write_that_defers_it, set_up, tear_down)
{
    start();
    struct slot *slot = start_request(FUSE_WRITE);
    slot_defer_pause();
    slot_park(true);
    assert_false(slots_pause(slots, clock_deadline(200)));
    slots_resume(slots);
    slot_park(false);
    slot_end(slot);
    assert_true(slots_pause(slots, 0));
}

TEST_WITH(other_requests_start_while_a_pause_is_deferred, set_up, tear_down)
{
    start();
    struct slot *slot = start_request(FUSE_WRITE);
    slot_defer_pause();
    assert_false(slots_pause(slots, 0));
    slot_end(start_request(FUSE_READ));
    slot_end(slot);
}

/* Starts a write that comes too late to defer a pause. `fn` runs when it begins to wait, and when it goes on. */
static struct slot *hold_back_write(void (*fn)(void *ctx, bool on))
{
    start();
    slots_on_park(slots, fn, NULL);
    struct slot *slot = start_request(FUSE_WRITE);
    assert_false(slots_pause(slots, 0));
    slot_defer_pause();
    return slot;
}

static void exit_if_paused(void *ctx UNUSED, bool on UNUSED)
{
    _exit(!slots_pause(slots, 0));
}

static void refuse_pause(void *ctx UNUSED, bool on)
{
    if (on)
        slots_resume(slots);
}

static enum fate fate_of_held_write(void (*fn)(void *ctx, bool on))
{
    const pid_t pid = fork();
    int status;
    if (pid == 0) {
        (void)hold_back_write(fn);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_int_equal(status, 0);
    return fate_in_next_process();
}

TEST_WITH(a_write_that_a_pause_holds_back_is_served_by_the_next_process, set_up, tear_down)
{
    assert_int_equal(fate_of_held_write(exit_if_paused), SERVED);
}

TEST_WITH(a_write_that_went_on_after_a_refused_pause_is_not_repeated, set_up, tear_down)
{
    assert_int_equal(fate_of_held_write(refuse_pause), FAILED);
}

TEST_WITH(a_write_that_went_on_after_a_refused_pause_defers_the_next, set_up, tear_down)
{
    struct slot *slot = hold_back_write(refuse_pause);
    slots_on_park(slots, NULL, NULL);
    slot_park(true);
    assert_false(slots_pause(slots, clock_deadline(200)));
    slot_end(slot);
}

TEST_WITH(an_unknown_request_gets_enosys_and_reaches_no_handler, set_up, tear_down)
{
    const uint32_t copy_file_range_64 = 53;
    struct fuse_out_header out;
    struct slot *slot = NULL;
    start();
    request(copy_file_range_64, 100);
    T_OK(slots_read(slots, &slot));
    const bool is_served = slot_start(slot);
    slot_end(slot);
    assert_false(is_served);
    assert_int_equal(read(kernel, &out, sizeof(out)), sizeof(out));
    assert_int_equal(out.error, -ENOSYS);
}

T_MAIN()
