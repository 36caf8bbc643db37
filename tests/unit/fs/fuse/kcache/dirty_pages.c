/* SPDX-License-Identifier: Apache-2.0 */
/* When a file's pages are owed, and which way writes them back. The functions below stand in for the kernel. */
#include "fs/fuse/kcache/dirty_pages.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/process_view.h"
#include "fs/fuse/base/slots.h"
#include "fs/fuse/kcache/kcache_impl.h"
#include "tests/lib/t.h"

#define LOCKER 100
#define OTHER  101

static uint64_t file; /* a new one for each test */
static bool is_possible;
static enum { CLOSE_FLUSHES, CLOSE_IS_OF_ANOTHER_FILE, DUPLICATE_IS_REFUSED } closing;
static _Atomic unsigned duplicates, invalidations;
static _Atomic bool was_buffered, has_served_own_flush;
static _Thread_local bool is_attempt;

/* False: the module has answered it. */
static bool begin(struct dirty_pages_request *r, uint32_t opcode, uint32_t thread)
{
    const struct {
        struct fuse_in_header h;
        struct fuse_write_in in;
    } m = {{.opcode = opcode, .nodeid = file, .pid = thread}, {.write_flags = FUSE_WRITE_CACHE}};
    return dirty_pages_begin(r, &m.h);
}

static bool serve(uint32_t opcode, uint32_t thread)
{
    struct dirty_pages_request r;
    if (!begin(&r, opcode, thread))
        return false;
    dirty_pages_end(&r);
    return true;
}

int process_duplicate_fd(pid_t process UNUSED, pid_t waiter UNUSED, uint64_t ino UNUSED,
                         bool may_reopen UNUSED)
{
    duplicates++;
    is_attempt = true;
    return closing == DUPLICATE_IS_REFUSED ? -EPERM : open("/dev/null", O_RDONLY | O_CLOEXEC);
}

int __real_close(int fd);
int __wrap_close(int fd);
int __wrap_close(int fd)
{
    if (is_attempt && closing == CLOSE_FLUSHES)
        has_served_own_flush = serve(FUSE_FLUSH, (uint32_t)gettid());
    return __real_close(fd);
}

void inval_process_launder(uint64_t ino)
{
    was_buffered = dirty_pages_may_buffer(ino);
    invalidations++;
}

bool inval_process_isolate(void)
{
    return true;
}

pid_t caller_thread_group(pid_t pid)
{
    return pid;
}

void slot_park(bool on UNUSED)
{
}

int fuse_session_fd(struct fuse_session *s);
int fuse_session_fd(struct fuse_session *s UNUSED)
{
    return -1;
}

int fuse_session_exited(struct fuse_session *s);
int fuse_session_exited(struct fuse_session *s UNUSED)
{
    return 0;
}

static bool are_possible(void *mount UNUSED, uint64_t ino UNUSED)
{
    return is_possible;
}

static int set_up(void **state UNUSED)
{
    file++;
    is_possible = true;
    closing = CLOSE_FLUSHES;
    duplicates = invalidations = 0;
    was_buffered = has_served_own_flush = false;
    dirty_pages_attach(NULL, are_possible, NULL, false);
    return 0;
}

static void unlock_and_pay(uint32_t thread)
{
    assert_true(dirty_pages_owe(file, thread));
    T_OK(dirty_pages_write_back(file, NULL, NULL));
    assert_false(dirty_pages_are_owed(file));
}

TEST_WITH(a_file_that_cannot_have_dirty_pages_owes_none, set_up, NULL)
{
    is_possible = false;
    assert_false(dirty_pages_owe(file, LOCKER));
    T_OK(dirty_pages_write_back(file, NULL, NULL));
    assert_int_equal(duplicates + invalidations, 0);
}

TEST_WITH(the_close_of_a_duplicate_pays_and_reaches_no_handler, set_up, NULL)
{
    unlock_and_pay(LOCKER);
    assert_int_equal(invalidations, 0);
    assert_false(has_served_own_flush);
}

TEST_WITH(a_close_without_a_flush_of_the_file_does_not_pay, set_up, NULL)
{
    closing = CLOSE_IS_OF_ANOTHER_FILE;
    unlock_and_pay(LOCKER);
    assert_int_equal(invalidations, 1);
}

TEST_WITH(pages_are_buffered_only_during_an_invalidation, set_up, NULL)
{
    closing = DUPLICATE_IS_REFUSED;
    unlock_and_pay(LOCKER);
    assert_true(was_buffered);
    assert_true(dirty_pages_owe(file, LOCKER));
    assert_false(dirty_pages_may_buffer(file));
}

TEST_WITH(a_close_by_the_last_unlocker_pays_but_not_that_of_another_thread, set_up, NULL)
{
    assert_true(dirty_pages_owe(file, OTHER));
    assert_true(dirty_pages_owe(file, LOCKER));
    assert_true(serve(FUSE_FLUSH, OTHER));
    assert_true(dirty_pages_are_owed(file));
    assert_true(serve(FUSE_FLUSH, LOCKER));
    assert_false(dirty_pages_are_owed(file));
}

TEST_WITH(the_debt_ends_with_the_last_handle, set_up, NULL)
{
    dirty_pages_inherit(file);
    assert_true(serve(FUSE_RELEASE, 0));
    assert_true(dirty_pages_are_owed(file));
    is_possible = false;
    assert_true(serve(FUSE_RELEASE, 0));
    assert_false(dirty_pages_are_owed(file));
}

static bool has_invalidated(void *caller UNUSED)
{
    return invalidations > 0;
}

TEST_WITH(an_invalidation_waits_for_pages_that_were_on_their_way, set_up, NULL)
{
    struct dirty_pages_request page;
    assert_true(begin(&page, FUSE_WRITE, 0));
    assert_true(dirty_pages_owe(file, 0));
    assert_int_equal(dirty_pages_write_back(file, has_invalidated, NULL), -EINTR);
    assert_false(dirty_pages_prove_clean(file));
    dirty_pages_end(&page);
    T_OK(dirty_pages_write_back(file, NULL, NULL));
    assert_true(dirty_pages_prove_clean(file));
}

T_MAIN()
