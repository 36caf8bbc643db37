/* SPDX-License-Identifier: Apache-2.0 */
/* When a signal or an exit ends a request. The test stands in for /proc; sh/263 and sh/264 have real processes. */
#include "fs/fuse/base/interrupt.h"

#include "cluster/base/progress.h"
#include "cluster/client/withdrawal.h"
#include "fs/fuse/base/caller.h"
#include "tests/lib/t.h"

#define PID       42
#define SECOND_NS UINT64_C(1000000000)
#define HOUR      3600

static enum caller_state caller;
static bool is_daemon;

bool caller_is_in_foreground(pid_t pid UNUSED)
{
    return !is_daemon;
}

enum caller_state caller_state(pid_t pid UNUSED)
{
    return caller;
}

static void new_caller(enum caller_state is)
{
    caller = CALLER_GONE;
    assert_false(interrupt_sweep());
    caller = is;
    is_daemon = false;
}

static enum verdict after(enum request_kind kind, unsigned seconds, unsigned stalled_seconds)
{
    return interrupt_judge(&(struct caller_wait){.pid = PID,
                                                 .kind = kind,
                                                 .ns = seconds * SECOND_NS + SECOND_NS / 2,
                                                 .stalled_ns = stalled_seconds * SECOND_NS,
                                                 .interrupted = true});
}

TEST(a_handled_sigint_ends_only_what_has_no_effect)
{
    new_caller(CALLER_HAS_SIGINT);
    assert_int_equal(after(REQUEST_READS, 0, 0), VERDICT_WAIT);
    assert_int_equal(after(REQUEST_READS, 1, 1), VERDICT_ABORT);
    assert_int_equal(after(REQUEST_CHANGES, HOUR, HOUR), VERDICT_WITHDRAW);
    assert_int_equal(after(REQUEST_COMPLETES, HOUR, HOUR), VERDICT_WAIT);
    assert_int_equal(after(REQUEST_FLUSHES, HOUR, HOUR), VERDICT_WAIT);
}

TEST(an_exit_waits_while_its_flush_advances)
{
    new_caller(CALLER_EXITS);
    assert_int_equal(after(REQUEST_FLUSHES, HOUR, 29), VERDICT_WAIT);
}

TEST(an_exit_without_progress_waits_once)
{
    new_caller(CALLER_EXITS);
    assert_int_equal(after(REQUEST_FLUSHES, 30, 30), VERDICT_ABORT);
    assert_true(interrupt_sweep());
    assert_int_equal(after(REQUEST_FLUSHES, 0, 0), VERDICT_LEAVE);
}

TEST(a_thread_that_a_normal_exit_has_killed_waits_for_the_files)
{
    new_caller(CALLER_KILLED);
    assert_int_equal(after(REQUEST_READS, 1, 1), VERDICT_ABORT);
    caller = CALLER_EXITS;
    assert_int_equal(after(REQUEST_FLUSHES, 5, 5), VERDICT_WAIT);
}

TEST(the_next_process_with_the_same_number_waits_again)
{
    new_caller(CALLER_EXITS);
    assert_int_equal(after(REQUEST_FLUSHES, 30, 30), VERDICT_ABORT);
    new_caller(CALLER_EXITS);
    assert_int_equal(after(REQUEST_FLUSHES, 5, 5), VERDICT_WAIT);
}

TEST(any_signal_of_a_hidden_caller_counts_after_ten_seconds)
{
    new_caller(CALLER_HIDDEN);
    assert_int_equal(after(REQUEST_CHANGES, 9, 9), VERDICT_WAIT);
    assert_int_equal(after(REQUEST_CHANGES, 10, 10), VERDICT_ABORT);
}

static enum verdict lock_after(uint64_t ms, bool attempts)
{
    return interrupt_judge(&(struct caller_wait){.pid = PID,
                                                 .kind = REQUEST_CHANGES,
                                                 .ns = ms * (SECOND_NS / 1000),
                                                 .unbounded = true,
                                                 .attempts = attempts,
                                                 .interrupted = true});
}

TEST(no_signal_ends_a_lock_request_in_its_first_200_ms)
{
    new_caller(CALLER_LIVES);
    assert_int_equal(lock_after(199, false), VERDICT_WAIT);
    assert_int_equal(lock_after(200, false), VERDICT_ABORT);
}

TEST(one_that_waits_for_the_cluster_gets_three_seconds_unless_it_is_killed)
{
    new_caller(CALLER_LIVES);
    assert_int_equal(lock_after(2999, true), VERDICT_WAIT);
    assert_int_equal(lock_after(3000, true), VERDICT_ABORT);
    new_caller(CALLER_KILLED);
    assert_int_equal(lock_after(1000, true), VERDICT_ABORT);
}

static enum request_kind kind_of(uint32_t opcode)
{
    return interrupt_classify(&(struct fuse_in_header){.opcode = opcode, .pid = PID});
}

TEST(the_getattr_after_a_create_belongs_to_that_change)
{
    assert_int_equal(kind_of(FUSE_CREATE), REQUEST_CHANGES);
    assert_int_equal(kind_of(FUSE_GETATTR), REQUEST_COMPLETES);
    assert_int_equal(kind_of(FUSE_GETATTR), REQUEST_READS);
}

/* Of a thread that is gone, while all workers are busy. */
static enum verdict orphan(uint32_t opcode, uint32_t write_flags, bool unmounting)
{
    const struct {
        struct fuse_in_header h;
        struct fuse_write_in in;
    } request = {{.opcode = opcode, .pid = PID}, {.write_flags = write_flags}};

    new_caller(CALLER_GONE);
    return interrupt_judge(
        &(struct caller_wait){.pid = PID,
                              .kind = interrupt_classify(&request.h),
                              .ns = HOUR * SECOND_NS,
                              .is_kernels_own = interrupt_is_kernels_own(&request.h),
                              .unread = true,
                              .unmounting = unmounting});
}

TEST(only_an_unmount_ends_a_release)
{
    assert_int_equal(orphan(FUSE_RELEASE, 0, false), VERDICT_WAIT);
    assert_int_equal(orphan(FUSE_RELEASEDIR, 0, false), VERDICT_WAIT);
    assert_int_equal(orphan(FUSE_RELEASE, 0, true), VERDICT_ABORT);
}

TEST(the_write_of_mapped_pages_outlasts_the_thread_that_it_names)
{
    assert_int_equal(orphan(FUSE_WRITE, FUSE_WRITE_CACHE, false), VERDICT_WAIT);
    assert_int_equal(orphan(FUSE_WRITE, 0, false), VERDICT_ABORT);
}

static void change(struct withdrawal *w UNUSED)
{
    progress_begin_change();
}

static bool is_cancelled_after(void (*first)(struct withdrawal *),
                               void (*second)(struct withdrawal *))
{
    struct client_cancel cancel;
    struct withdrawal w;

    T_OK(client_cancel_init(&cancel));
    withdrawal_init(&w, &cancel);
    first(&w);
    second(&w);
    const bool fired = cancel.fired;
    withdrawal_finish(&w);
    client_cancel_finish(&cancel);
    return fired;
}

TEST(a_change_overrules_a_withdrawal_in_either_order)
{
    assert_true(is_cancelled_after(withdrawal_try, withdrawal_try));
    assert_false(is_cancelled_after(change, withdrawal_try));
    assert_false(is_cancelled_after(withdrawal_try, change));
}

TEST(an_abort_overrules_a_change_in_either_order)
{
    assert_true(is_cancelled_after(change, withdrawal_force));
    assert_true(is_cancelled_after(withdrawal_force, change));
}

TEST(a_sigint_that_a_daemon_handles_ends_nothing)
{
    new_caller(CALLER_HAS_SIGINT);
    is_daemon = true;
    assert_int_equal(after(REQUEST_READS, HOUR, HOUR), VERDICT_WAIT);
    assert_int_equal(after(REQUEST_CHANGES, HOUR, HOUR), VERDICT_WAIT);
}

T_MAIN()
