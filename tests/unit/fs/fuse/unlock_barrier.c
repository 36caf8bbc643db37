/* SPDX-License-Identifier: Apache-2.0 */
/* Which unlock waits for which writes. The test stands in for /proc, the clock and the volume; sh/266 has real ones. */
#include "fs/fuse/base/unlock_barrier.h"

#include <errno.h>
#include <fcntl.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "tests/lib/t.h"

enum { HOLDER = 1, WRITER, PROCESSES }; /* each is its own lock owner */
enum { LOCK_FILE = 2, OUTPUT };         /* each is its own handle */

#define LONG_NS UINT64_C(1000000000)

static struct world {
    struct unlock_barrier *barrier;
    enum caller_state states[PROCESSES];
    uint64_t hidden_abort_ns;
    uint64_t teardown_ns; /* passes with each look at one */
    unsigned proc_reads;
    bool hangs;      /* each flush does */
    unsigned stored; /* a bit for each inode */
} w;
static uint64_t now_ns = LONG_NS;

uint64_t __wrap_clock_mono_ns(void); /* NOLINT: the linker's name */
uint64_t __wrap_clock_mono_ns(void)  /* NOLINT */
{
    return ++now_ns;
}

enum caller_state caller_state(pid_t pid)
{
    w.proc_reads++;
    return w.states[pid];
}

bool caller_exists(pid_t process)
{
    return w.states[process] != CALLER_GONE;
}

enum caller_teardown caller_teardown(pid_t process)
{
    now_ns += w.teardown_ns;
    return w.states[process] == CALLER_KILLED ? TEARDOWN_WAITS_FOR_IO : TEARDOWN_NONE;
}

pid_t caller_thread_group(pid_t pid)
{
    return pid;
}

uint64_t interrupt_hidden_abort_ns(void)
{
    return w.hidden_abort_ns;
}

static bool is_stored(void *mount UNUSED, uint64_t ino UNUSED)
{
    return false;
}

static int store(void *caller UNUSED, uint64_t ino, uint64_t handle UNUSED)
{
    if (w.hangs)
        return -EINTR;
    w.stored |= 1U << ino;
    return 0;
}

/* So a request that would wait for another one returns -EINTR. */
static bool is_cancelled(void *caller UNUSED)
{
    return true;
}

struct call {
    struct fuse_in_header h;
    union {
        struct fuse_lk_in lock;
        struct fuse_flush_in flush;
        struct fuse_write_in write;
        struct fuse_open_in open;
    };
    struct barrier_request request;
};

static struct call call_of(uint32_t opcode, uint32_t pid, uint64_t file)
{
    struct call c = {.h = {.opcode = opcode, .pid = pid, .nodeid = file}, .lock.fh = file};

    if (opcode == FUSE_FLUSH)
        c.flush.lock_owner = pid;
    return c;
}

static int start(struct call *c)
{
    const bool closes = c->h.opcode == FUSE_FLUSH || c->h.opcode == FUSE_RELEASE;

    barrier_begin(w.barrier, &c->request, &c->h, closes ? REQUEST_FLUSHES : REQUEST_CHANGES);
    return barrier_wait(&c->request, NULL);
}

static int run(struct call c)
{
    const int r = start(&c);

    if (r == 0)
        barrier_note_grant(&c.request);
    barrier_end(&c.request, r < 0);
    return r;
}

static struct call lock_call(uint32_t type, uint64_t start, uint64_t end)
{
    struct call c = call_of(FUSE_SETLK, HOLDER, LOCK_FILE);

    c.lock.owner = HOLDER;
    c.lock.lk = (struct fuse_file_lock){.type = type, .start = start, .end = end, .pid = HOLDER};
    return c;
}

static int lock(uint32_t type)
{
    return run(lock_call(type, 0, INT64_MAX));
}

static void begin(void)
{
    static const struct barrier_ops ops = {is_stored, store, is_cancelled};

    barrier_destroy(w.barrier);
    w = (struct world){.barrier = barrier_create(&ops, NULL)};
}

static void write_under_lock(uint32_t pid, enum caller_state becomes, uint64_t after_ns)
{
    begin();
    T_OK(lock(F_WRLCK));
    T_OK(run(call_of(FUSE_WRITE, pid, OUTPUT)));
    w.states[pid] = becomes;
    now_ns += after_ns;
}

/* r: the result of a request. */
static bool stores_output(int r)
{
    T_OK(r);
    return w.stored & 1U << OUTPUT;
}

TEST(an_unlock_waits_only_for_writers_that_have_ended)
{
    for (enum caller_state is = CALLER_LIVES; is <= CALLER_HIDDEN; is++) {
        write_under_lock(WRITER, is, LONG_NS);
        T_OK(run(call_of(FUSE_WRITE, WRITER, OUTPUT))); /* it was alive a moment ago */
        assert_int_equal(stores_output(lock(F_UNLCK)),
                         is == CALLER_KILLED || is == CALLER_EXITS || is == CALLER_GONE);
    }
}

TEST(so_do_a_downgrade_and_the_unlock_of_a_part)
{
    write_under_lock(WRITER, CALLER_GONE, LONG_NS);
    assert_true(stores_output(lock(F_RDLCK)));
    write_under_lock(WRITER, CALLER_GONE, LONG_NS);
    assert_true(stores_output(run(lock_call(F_UNLCK, 0, 9))));
}

TEST(so_does_the_release_of_the_locked_handle)
{
    write_under_lock(HOLDER, CALLER_EXITS, LONG_NS / 50);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(a_close_waits_for_its_own_process_unless_that_is_seen_to_live)
{
    for (enum caller_state is = CALLER_LIVES; is <= CALLER_HIDDEN; is++) {
        write_under_lock(HOLDER, is, 0);
        assert_int_equal(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))),
                         is != CALLER_LIVES && is != CALLER_HAS_SIGINT);
    }
}

TEST(a_hidden_writer_counts_as_ended_after_an_abort)
{
    write_under_lock(WRITER, CALLER_HIDDEN, LONG_NS);
    w.hidden_abort_ns = now_ns;
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_close_by_a_process_without_the_lock_waits_for_nothing)
{
    write_under_lock(WRITER, CALLER_KILLED, LONG_NS);
    assert_false(stores_output(run(call_of(FUSE_FLUSH, WRITER, LOCK_FILE))));
}

TEST(a_writer_that_has_closed_its_file_is_forgotten)
{
    write_under_lock(WRITER, CALLER_GONE, LONG_NS);
    T_OK(run(call_of(FUSE_FLUSH, WRITER, OUTPUT)));
    assert_false(stores_output(lock(F_UNLCK)));
}

TEST(a_brief_lock_reads_nothing_from_proc)
{
    write_under_lock(WRITER, CALLER_LIVES, 0);
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.proc_reads, 0);
}

TEST(unlocks_of_parts_in_quick_succession_read_it_once)
{
    write_under_lock(WRITER, CALLER_LIVES, LONG_NS);
    for (unsigned i = 0; i < 10; i++)
        T_OK(run(lock_call(F_UNLCK, 0, i)));
    assert_int_equal(w.proc_reads, 1);
}

TEST(an_unlock_waits_for_a_change_that_has_outlived_its_process_and_for_its_transaction)
{
    struct call rename = call_of(FUSE_RENAME, WRITER, FUSE_ROOT_ID);

    write_under_lock(WRITER, CALLER_GONE, 0);
    T_OK(start(&rename));
    now_ns += LONG_NS;
    assert_int_equal(lock(F_UNLCK), -EINTR);
    barrier_end(&rename.request, true);
    T_OK(lock(F_UNLCK));
    assert_true(w.stored & 1U << BARRIER_TRANSACTIONS);
}

TEST(a_lock_waits_for_the_close_of_an_owner_with_the_same_id)
{
    struct call close = call_of(FUSE_FLUSH, HOLDER, LOCK_FILE);

    write_under_lock(HOLDER, CALLER_KILLED, 0);
    T_OK(start(&close));
    assert_int_equal(lock(F_WRLCK), -EINTR);
    barrier_end(&close.request, true);
    T_OK(lock(F_WRLCK));
}

TEST(after_a_restart_inherited_locks_wait_for_inherited_writes)
{
    begin();
    barrier_inherit_locks(w.barrier, LOCK_FILE, LOCK_FILE);
    barrier_inherit_writes(w.barrier, OUTPUT, OUTPUT);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_process_that_inherits_that_id_is_refused_only_what_conflicts_and_unlocks_nothing)
{
    struct call close = call_of(FUSE_FLUSH, HOLDER, LOCK_FILE), next_close = close;
    struct call next_lock = lock_call(F_WRLCK, 0, 0);

    write_under_lock(HOLDER, CALLER_KILLED, 0);
    T_OK(lock(F_RDLCK));
    w.hangs = true;
    assert_int_equal(start(&close), -EINTR);
    next_close.h.pid = next_lock.lock.lk.pid = WRITER;
    assert_int_equal(run(next_lock), -EAGAIN);
    assert_int_equal(run(next_close), -EAGAIN);
    next_lock.lock.lk.type = F_RDLCK;
    assert_int_equal(run(next_lock), -EINTR);
    barrier_end(&close.request, true);
}

/* SQLite in WAL mode holds byte 128 for as long as it runs. */
TEST(a_later_lock_of_the_same_owner_on_other_bytes_waits_for_nothing)
{
    begin();
    T_OK(run(lock_call(F_RDLCK, 128, 128)));
    T_OK(run(call_of(FUSE_WRITE, WRITER, OUTPUT)));
    w.states[WRITER] = CALLER_GONE;
    now_ns += LONG_NS;
    assert_false(stores_output(run(lock_call(F_RDLCK, 124, 124))));
    assert_false(stores_output(run(lock_call(F_UNLCK, 124, 124))));
    assert_true(stores_output(run(lock_call(F_UNLCK, 128, 128))));
}

TEST(a_process_with_many_files_is_looked_up_once)
{
    write_under_lock(WRITER, CALLER_LIVES, LONG_NS);
    for (unsigned i = 1; i < 10; i++)
        T_OK(run(call_of(FUSE_WRITE, WRITER, OUTPUT + i)));
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.proc_reads, 1);
}

TEST(an_unlock_waits_for_a_long_teardown_only_while_pages_are_written)
{
    struct call open = call_of(FUSE_OPEN, WRITER, OUTPUT), page = call_of(FUSE_WRITE, 0, OUTPUT);

    open.open.flags = O_RDWR;
    page.write.write_flags = FUSE_WRITE_CACHE;
    write_under_lock(WRITER, CALLER_KILLED, LONG_NS);
    T_OK(run(open));
    assert_int_equal(lock(F_UNLCK), -EINTR);
    w.teardown_ns = 60 * LONG_NS;
    T_OK(start(&page));
    assert_int_equal(lock(F_UNLCK), -EINTR);
    barrier_end(&page.request, false);
    T_OK(lock(F_UNLCK));
}

T_MAIN()
