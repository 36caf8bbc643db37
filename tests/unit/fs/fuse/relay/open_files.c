/* SPDX-License-Identifier: Apache-2.0 */
/* When a guest drops pages, and the size that its kernel knows afterwards. The clock moves only when told to. */
#include "fs/fuse/relay/open_files.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "fs/fuse/relay/kernel.h"
#include "fs/saved/marks.h"
#include "tests/lib/t.h"

#define INO        7
#define OLD_SIZE   1000
#define NEW_SIZE   10
#define POLL_US    200
#define TIMEOUT_NS (2 * EOF_PAGE_WAIT_NS)

/* Where a notification can be held up. */
enum stage { NOWHERE, IN_DROP, BEFORE_RAISE, AT_LAST_PAGE };

static struct relay_files *files;
static _Atomic uint64_t now_ns = 1, node_size, kernel_size;
static _Atomic enum stage held, reached;
static _Atomic unsigned locker_waits, full_drops, partial_drops;
static bool is_direct;
static _Thread_local void (*on_wait)(void);
static void (*on_stamp)(void);
static pthread_t locker;

/* --- stand-ins --- */

uint64_t __wrap_clock_mono_ns(void);
uint64_t __wrap_clock_mono_ns(void)
{
    return now_ns++;
}

bool __wrap_cond_wait_until(pthread_cond_t *cond, pthread_mutex_t *lock, uint64_t until_ns);
bool __wrap_cond_wait_until(pthread_cond_t *cond UNUSED, pthread_mutex_t *lock, uint64_t until_ns)
{
    pthread_mutex_unlock(lock);
    if (on_wait)
        on_wait();
    g_usleep(POLL_US);
    pthread_mutex_lock(lock);
    return now_ns < until_ns;
}

static void pass(enum stage stage)
{
    while (held == stage) {
        reached = stage;
        g_usleep(POLL_US);
    }
}

int notify_inval_pages(int device UNUSED, uint64_t id UNUSED, uint64_t from, uint64_t n)
{
    full_drops += n == 0;
    partial_drops += n > 0 && from < node_size;
    pass(IN_DROP);
    return 0;
}

void notify_grow(int device UNUSED, uint64_t id UNUSED, uint64_t size)
{
    if (!size)
        return;
    pass(BEFORE_RAISE);
    kernel_size = MAX(kernel_size, size);
    pass(AT_LAST_PAGE);
}

int fuse_session_exited(struct fuse_session *s);
int fuse_session_exited(struct fuse_session *s UNUSED)
{
    return 0;
}

void slot_park(bool on);
void slot_park(bool on UNUSED)
{
}

uint64_t marks_size(struct marks *m UNUSED, uint64_t ino UNUSED)
{
    return 0;
}

int relay_nodes_query(struct relay_nodes *n UNUSED, unsigned opcode UNUSED, struct bytes in UNUSED,
                      struct client_cancel *cancel UNUSED, struct enc *ret)
{
    const struct guest_stamp now = {.stamp = node_size, .size = node_size};

    enc_raw(ret, &(struct guest_stamp){0}, sizeof(now));
    enc_raw(ret, &now, sizeof(now));
    if (on_stamp)
        TAKE(on_stamp)();
    return 0;
}

/* --- requests --- */

/* Gets no answer. */
static void serve(struct fuse_in_header *h)
{
    struct relay_io io;

    T_OK(relay_files_io_begin(files, &io, h, is_direct, NULL));
    relay_files_io_end(files, &io, h, BYTES_NONE);
}

static void read_page(void)
{
    struct {
        struct fuse_in_header h;
        struct fuse_read_in in;
    } m = {{.opcode = FUSE_READ, .nodeid = INO}, {.size = NEW_SIZE}};

    serve(&m.h);
}

static void write_byte(uint64_t offset, uint32_t write_flags)
{
    struct {
        struct fuse_in_header h;
        struct fuse_write_in in;
        char byte;
    } m = {{.opcode = FUSE_WRITE, .nodeid = INO},
           {.offset = offset, .size = 1, .write_flags = write_flags},
           'x'};
    const struct {
        struct fuse_out_header h;
        struct fuse_write_out out;
    } a = {{.len = sizeof(a)}, {.size = 1}};
    struct relay_io io;

    T_OK(relay_files_io_begin(files, &io, &m.h, is_direct, NULL));
    relay_files_io_end(files, &io, &m.h, bytes_of(&a, sizeof(a)));
}

static void truncate_file(void)
{
    struct {
        struct fuse_in_header h;
        struct fuse_setattr_in in;
    } m = {{.opcode = FUSE_SETATTR, .nodeid = INO}, {.valid = FATTR_SIZE, .size = NEW_SIZE}};

    serve(&m.h);
    kernel_size = NEW_SIZE;
}

static void lock_file(void)
{
    relay_files_locked(files, INO, NULL);
}

/* Write-only, so that the poll leaves it alone; with a page, so that a lock asks the node. */
static void open_with(uint32_t stamp)
{
    T_OK(relay_files_create(NULL, NULL, NULL, NULL, &files));
    relay_files_opened(files, INO, O_WRONLY, stamp);
    node_size = OLD_SIZE;
    kernel_size = 0;
    full_drops = partial_drops = 0;
    is_direct = true;
    read_page();
}

static int open_file(void **state UNUSED)
{
    open_with(0);
    return 0;
}

static int open_current(void **state UNUSED)
{
    open_with(OLD_SIZE);
    return 0;
}

static int close_file(void **state UNUSED)
{
    relay_files_destroy(files);
    return 0;
}

static void count_wait(void)
{
    locker_waits++;
}

static void *locker_main(void *arg UNUSED)
{
    on_wait = count_wait;
    lock_file();
    return NULL;
}

static void begin_drop(enum stage until)
{
    reached = NOWHERE;
    held = until;
    T_OK(pthread_create(&locker, NULL, locker_main, NULL));
    T_EVENTUALLY(reached == until);
}

static void outlast_timeouts(void)
{
    now_ns += TIMEOUT_NS;
}

static void begin_slow_drop(void)
{
    begin_drop(IN_DROP);
    outlast_timeouts();
    const unsigned before = locker_waits;
    T_EVENTUALLY(locker_waits >= before + 2);
}

static void let_go(void)
{
    held = NOWHERE;
}

static void end_drop(void)
{
    on_wait = NULL;
    let_go();
    T_OK(pthread_join(locker, NULL));
}

/* --- tests --- */

TEST_WITH(an_unchanged_file_gets_its_size_and_keeps_its_pages, open_current, close_file)
{
    lock_file();
    assert_int_equal(kernel_size, OLD_SIZE);
    assert_int_equal(full_drops + partial_drops, 0);
}

TEST_WITH(own_writes_drop_no_other_pages, open_current, close_file)
{
    write_byte(1, FUSE_WRITE_LOCKOWNER);
    write_byte(1, FUSE_WRITE_CACHE);
    lock_file();
    assert_int_equal(full_drops, 0);
}

TEST_WITH(a_change_without_an_answer_drops_the_pages, open_current, close_file)
{
    truncate_file();
    lock_file();
    assert_int_not_equal(full_drops, 0);
}

TEST_WITH(a_write_on_an_old_kernel_drops_the_pages, open_current, close_file)
{
    is_direct = false;
    write_byte(1, 0);
    lock_file();
    assert_int_not_equal(full_drops, 0);
}

TEST_WITH(a_write_back_on_an_old_kernel_does_not, open_current, close_file)
{
    is_direct = false;
    write_byte(1, FUSE_WRITE_CACHE);
    lock_file();
    assert_int_equal(full_drops, 0);
}

TEST_WITH(a_slow_drop_raises_the_size, open_file, close_file)
{
    begin_slow_drop();
    end_drop();
    assert_int_equal(kernel_size, OLD_SIZE);
}

TEST_WITH(a_slow_drop_does_not_undo_a_truncation, open_file, close_file)
{
    begin_slow_drop();
    truncate_file();
    end_drop();
    assert_int_equal(kernel_size, NEW_SIZE);
}

TEST_WITH(a_slow_drop_does_not_undo_the_truncation_of_a_closed_file, open_file, close_file)
{
    begin_slow_drop();
    relay_files_closed(files, INO);
    truncate_file();
    relay_files_opened(files, INO, O_WRONLY, 0);
    end_drop();
    assert_int_equal(kernel_size, NEW_SIZE);
}

TEST_WITH(a_size_that_was_asked_for_before_a_truncation_is_ignored, open_file, close_file)
{
    on_stamp = truncate_file;
    lock_file();
    assert_int_equal(kernel_size, NEW_SIZE);
}

/* Another mount has appended between the truncation and its answer. */
TEST_WITH(an_ignored_size_is_raised_the_next_time, open_file, close_file)
{
    on_stamp = truncate_file;
    lock_file();
    lock_file();
    assert_int_equal(kernel_size, OLD_SIZE);
}

TEST_WITH(a_truncation_waits_for_a_size_that_is_on_its_way, open_file, close_file)
{
    begin_drop(BEFORE_RAISE);
    on_wait = let_go;
    truncate_file();
    end_drop();
    assert_int_equal(kernel_size, NEW_SIZE);
}

/* Its write-back may be waiting for the truncation. */
TEST_WITH(a_truncation_does_not_wait_forever_for_the_last_page, open_file, close_file)
{
    begin_drop(AT_LAST_PAGE);
    on_wait = outlast_timeouts;
    truncate_file();
    end_drop();
    assert_int_equal(kernel_size, NEW_SIZE);
}

int main(int argc, char **argv)
{
    const int device = open("/dev/null", O_WRONLY | O_CLOEXEC);

    inval_process_attach(device, device, dup(device));
    return t_run(argc, argv, NULL, 0);
}
