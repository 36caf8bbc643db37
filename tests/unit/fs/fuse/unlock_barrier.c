/* SPDX-License-Identifier: Apache-2.0 */
/* Which unlock waits for which writes. The test stands in for /proc, the clock and the volume; sh/266 has real ones. */
#include "fs/fuse/base/unlock_barrier.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/base/caller_privilege.h"
#include "fs/fuse/base/lock_names.h"
#include "tests/lib/t.h"

/* Each is its own lock owner. SHELL is the parent of HOLDER and STRANGER. */
enum { HIDDEN, SHELL, HOLDER, CHILD, OTHER_CHILD, GRANDCHILD, STRANGER, PROCESSES };
enum { LOCK_FILE = 2, OUTPUT, OTHER_OUTPUT, FILES }; /* each is its own handle */

#define LONG_NS UINT64_C(2000000000)
#define UPLOAD  (BARRIER_UPLOAD_BYTES + 1)

static struct world {
    struct unlock_barrier *barrier;
    uint32_t parents[PROCESSES];
    bool is_torn_down[PROCESSES];
    uint64_t teardown_ns; /* passes with each look at one */
    unsigned proc_reads;
    uint64_t buffered[FILES];
    bool hangs; /* each flush does */
    sem_t started_ahead;
    enum barrier_store how; /* of the last flush */
    bool is_delegated, was_large;
    struct lock_debt deferred;
} w;
static uint64_t now_ns = LONG_NS;

uint64_t __wrap_clock_mono_ns(void); /* NOLINT: the linker's name */
uint64_t __wrap_clock_mono_ns(void)  /* NOLINT */
{
    return ++now_ns;
}

char *caller_status(pid_t pid)
{
    w.proc_reads++;
    return pid == HIDDEN ? NULL : g_strdup_printf("Name:\tx\nPPid:\t%u\n", w.parents[pid]);
}

enum caller_state caller_state(pid_t pid)
{
    w.proc_reads++;
    return w.is_torn_down[pid] ? CALLER_KILLED : CALLER_LIVES;
}

bool caller_exists(pid_t process UNUSED)
{
    return true;
}

enum caller_teardown caller_teardown(pid_t process)
{
    w.proc_reads++;
    now_ns += w.teardown_ns;
    return w.is_torn_down[process] ? TEARDOWN_WAITS_FOR_IO : TEARDOWN_NONE;
}

pid_t caller_thread_group(pid_t pid)
{
    return pid;
}

static uint64_t unstored(void *mount UNUSED, uint64_t ino, uint64_t written_ns UNUSED)
{
    return w.buffered[ino];
}

static int store(void *mount UNUSED, void *caller UNUSED, uint64_t ino, uint64_t handle UNUSED,
                 enum barrier_store how)
{
    if (how == STORE_AHEAD)
        return sem_post(&w.started_ahead);
    if (w.hangs)
        return -EINTR;
    w.buffered[ino] = 0;
    w.how = how;
    return 0;
}

static bool defer(void *mount UNUSED, uint64_t ino UNUSED, const struct lock_debt *debt,
                  bool is_large)
{
    w.was_large = is_large;
    if (w.is_delegated)
        lock_debt_add(&w.deferred, debt);
    return w.is_delegated;
}

static struct lock_debt deferred(void *mount UNUSED, uint64_t ino)
{
    return ino == LOCK_FILE ? w.deferred : (struct lock_debt){0};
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
        struct fuse_rename_in rename;
        char bytes[128];
    };
    uint64_t file; /* that it finds or opens */
    struct barrier_request request;
};

static struct call call_of(uint32_t opcode, uint32_t pid, uint64_t file)
{
    struct call c = {.h = {.opcode = opcode, .pid = pid, .nodeid = file}, .file = file};

    if (opcode != FUSE_OPEN)
        c.lock.fh = file;
    if (opcode == FUSE_FLUSH)
        c.flush.lock_owner = pid;
    return c;
}

static enum request_kind kind_of(const struct call *c)
{
    switch (c->h.opcode) {
    case FUSE_FLUSH:
        return REQUEST_FLUSHES;
    case FUSE_LOOKUP:
    case FUSE_OPEN:
    case FUSE_RELEASE:
        return REQUEST_READS;
    default:
        return REQUEST_CHANGES;
    }
}

static int start(struct call *c)
{
    barrier_begin(w.barrier, &c->request, &c->h, kind_of(c));
    return barrier_wait(&c->request, NULL);
}

static int run(struct call c)
{
    const int r = start(&c);

    if (r == 0 && (c.h.opcode == FUSE_OPEN || c.h.opcode == FUSE_CREATE))
        barrier_note_open(&c.request, c.file, c.file);
    else if (r == 0)
        barrier_note_entry(&c.request, c.file);
    barrier_end(&c.request, false);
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

static int flock_by(uint32_t pid, uint32_t type)
{
    struct call c = lock_call(type, 0, INT64_MAX);

    c.h.pid = pid;
    c.lock.lk_flags = FUSE_LK_FLOCK;
    return run(c);
}

static void open_file(uint32_t pid, uint64_t file, uint32_t flags)
{
    struct call c = call_of(FUSE_OPEN, pid, file);

    c.open.flags = flags;
    T_OK(run(c));
}

static void write_to(uint64_t file, uint32_t pid, uint64_t bytes)
{
    struct call c = call_of(FUSE_WRITE, pid, file);

    T_OK(start(&c));
    w.buffered[file] += bytes;
    barrier_end(&c.request, false);
}

static void begin_after_restart(void)
{
    static const struct barrier_ops ops = {unstored, store, defer, deferred, is_cancelled};

    barrier_destroy(w.barrier);
    now_ns += LONG_NS;
    w = (struct world){.barrier = barrier_create(&ops, NULL, 1),
                       .parents = {[HOLDER] = SHELL,
                                   [CHILD] = HOLDER,
                                   [OTHER_CHILD] = HOLDER,
                                   [GRANDCHILD] = CHILD,
                                   [STRANGER] = SHELL}};
    T_OK(sem_init(&w.started_ahead, 0, 0));
}

static void begin(void)
{
    begin_after_restart();
    open_file(HOLDER, LOCK_FILE, O_WRONLY);
    open_file(SHELL, OUTPUT, O_WRONLY);
}

static void write_under_lock(uint32_t pid)
{
    begin();
    T_OK(lock(F_WRLCK));
    write_to(OUTPUT, pid, 1);
}

/* r: the result of a request. */
static bool stores_output(int r)
{
    T_OK(r);
    return w.buffered[OUTPUT] == 0;
}

/* --- whose writes --- */

TEST(an_unlock_stores_what_its_process_the_descendants_and_hidden_processes_have_written)
{
    for (uint32_t pid = HIDDEN; pid < PROCESSES; pid++) {
        write_under_lock(pid);
        assert_int_equal(stores_output(lock(F_UNLCK)), pid != SHELL && pid != STRANGER);
    }
}

TEST(so_do_a_downgrade_the_unlock_of_a_part_a_close_and_a_release)
{
    write_under_lock(HOLDER);
    assert_true(stores_output(lock(F_RDLCK)));
    write_under_lock(HOLDER);
    assert_true(stores_output(run(lock_call(F_UNLCK, 0, 9))));
    write_under_lock(HOLDER);
    assert_true(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))));
    write_under_lock(HOLDER);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(a_command_that_unlocks_the_descriptor_of_its_shell_stores_what_that_has_written)
{
    begin();
    T_OK(flock_by(CHILD, F_WRLCK));
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(flock_by(OTHER_CHILD, F_UNLCK)));
}

TEST(a_release_stores_what_the_process_has_written_that_closed_the_file_last)
{
    begin();
    T_OK(flock_by(HOLDER, F_WRLCK));
    write_to(OUTPUT, STRANGER, 1);
    assert_false(stores_output(run(call_of(FUSE_FLUSH, STRANGER, LOCK_FILE))));
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(a_writer_stays_a_descendant_when_its_parent_ends)
{
    write_under_lock(GRANDCHILD);
    w.parents[GRANDCHILD] = SHELL;
    now_ns += LONG_NS;
    write_to(OUTPUT, GRANDCHILD, 1);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_stranger_counts_after_an_early_reply)
{
    write_under_lock(STRANGER);
    barrier_note_abandoned(w.barrier, STRANGER);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_stranger_counts_if_it_is_killed_together_with_the_holder)
{
    for (unsigned killed = 0; killed < 4; killed++) {
        write_under_lock(STRANGER);
        w.is_torn_down[HOLDER] = killed & 1;
        w.is_torn_down[STRANGER] = killed & 2;
        assert_int_equal(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))), killed == 3);
    }
}

TEST(a_stranger_counts_if_it_writes_through_a_descriptor_that_the_holder_has_opened)
{
    begin();
    open_file(HOLDER, OUTPUT, O_WRONLY);
    T_OK(lock(F_WRLCK));
    write_to(OUTPUT, STRANGER, 1);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(a_release_stores_what_the_holders_parent_has_written)
{
    write_under_lock(SHELL);
    assert_true(stores_output(run(call_of(FUSE_RELEASE, 0, LOCK_FILE))));
}

TEST(the_close_of_an_flock_pays_before_its_release_unless_it_is_part_of_an_exit)
{
    for (unsigned exits = 0; exits <= 1; exits++) {
        begin();
        T_OK(flock_by(HOLDER, F_WRLCK));
        write_to(OUTPUT, HOLDER, 1);
        w.is_torn_down[HOLDER] = exits;
        assert_int_equal(stores_output(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE))), !exits);
    }
}

TEST(only_the_rewrite_of_a_process_that_ends_counts_as_complete)
{
    for (unsigned exits = 0; exits <= 1; exits++) {
        write_under_lock(HOLDER);
        w.is_torn_down[HOLDER] = exits;
        T_OK(run(call_of(FUSE_FLUSH, HOLDER, LOCK_FILE)));
        assert_int_equal(w.how, exits ? STORE_FINAL : STORE_PARTIAL);
    }
}

TEST(writes_before_the_grant_are_not_owed)
{
    begin();
    write_to(OUTPUT, HOLDER, 1);
    T_OK(lock(F_WRLCK));
    assert_false(stores_output(lock(F_UNLCK)));
}

TEST(a_close_by_a_process_without_the_lock_waits_for_nothing)
{
    write_under_lock(CHILD);
    assert_false(stores_output(run(call_of(FUSE_FLUSH, CHILD, LOCK_FILE))));
}

TEST(a_writer_that_has_closed_its_file_is_forgotten)
{
    write_under_lock(CHILD);
    T_OK(run(call_of(FUSE_FLUSH, CHILD, OUTPUT)));
    assert_false(stores_output(lock(F_UNLCK)));
}

TEST(an_unlock_reads_nothing_from_proc)
{
    write_under_lock(CHILD);
    now_ns += LONG_NS;
    w.proc_reads = 0;
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.proc_reads, 0);
}

TEST(further_flushes_start_while_the_first_one_hangs)
{
    write_under_lock(HOLDER);
    write_to(OTHER_OUTPUT, HOLDER, 1);
    w.hangs = true;
    assert_int_equal(lock(F_UNLCK), -EINTR);
    T_OK(sem_wait(&w.started_ahead));
}

TEST(of_sqlites_locks_in_wal_mode_only_the_lasting_one_owes)
{
    begin();
    T_OK(run(lock_call(F_RDLCK, 128, 128)));
    T_OK(run(lock_call(F_WRLCK, 120, 120)));
    write_to(OUTPUT, HOLDER, 1);
    assert_false(stores_output(run(lock_call(F_UNLCK, 120, 120))));
    assert_true(stores_output(run(lock_call(F_UNLCK, 128, 128))));
}

TEST(the_same_byte_without_the_lasting_lock_owes)
{
    begin();
    T_OK(run(lock_call(F_WRLCK, 120, 120)));
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(run(lock_call(F_UNLCK, 120, 120))));
}

TEST(a_later_lock_of_the_same_owner_on_other_bytes_waits_for_nothing)
{
    begin();
    T_OK(run(lock_call(F_RDLCK, 8, 8)));
    write_to(OUTPUT, HOLDER, 1);
    T_OK(run(lock_call(F_RDLCK, 4, 4)));
    assert_false(stores_output(run(lock_call(F_UNLCK, 4, 4))));
    assert_true(stores_output(run(lock_call(F_UNLCK, 8, 8))));
}

TEST(after_a_restart_inherited_locks_wait_for_inherited_writes)
{
    begin_after_restart();
    w.buffered[OUTPUT] = 1;
    barrier_inherit_locks(w.barrier, LOCK_FILE, LOCK_FILE);
    barrier_inherit_writes(w.barrier, OUTPUT, OUTPUT);
    assert_true(stores_output(lock(F_UNLCK)));
}

TEST(after_a_restart_anybody_may_have_opened_the_file_of_an_flock)
{
    begin_after_restart();
    T_OK(flock_by(CHILD, F_WRLCK));
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(flock_by(OTHER_CHILD, F_UNLCK)));
}

/* --- running requests and mappings --- */

TEST(an_unlock_waits_for_a_running_change_of_a_descendant_but_not_of_its_own_process)
{
    for (uint32_t pid = SHELL; pid < PROCESSES; pid++) {
        struct call change = call_of(FUSE_SETATTR, pid, OUTPUT);
        begin();
        T_OK(lock(F_WRLCK));
        T_OK(start(&change));
        assert_int_equal(lock(F_UNLCK), pid >= CHILD && pid <= GRANDCHILD ? -EINTR : 0);
        barrier_end(&change.request, false);
    }
}

TEST(even_a_delegated_unlock_waits_for_an_abandoned_change_and_for_its_transaction)
{
    struct call change = call_of(FUSE_SETATTR, STRANGER, OUTPUT);

    begin();
    w.is_delegated = true;
    T_OK(lock(F_WRLCK));
    T_OK(start(&change));
    barrier_note_abandoned(w.barrier, STRANGER);
    assert_int_equal(lock(F_UNLCK), -EINTR);
    w.buffered[BARRIER_TRANSACTIONS] = 1;
    barrier_end(&change.request, true);
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.buffered[BARRIER_TRANSACTIONS], 0);
}

TEST(a_lock_waits_for_the_close_of_an_owner_with_the_same_id)
{
    struct call close = call_of(FUSE_FLUSH, HOLDER, LOCK_FILE);

    write_under_lock(HOLDER);
    T_OK(start(&close));
    assert_int_equal(lock(F_WRLCK), -EINTR);
    barrier_end(&close.request, true);
    T_OK(lock(F_WRLCK));
}

TEST(a_process_that_inherits_that_id_is_refused_only_what_conflicts_and_unlocks_nothing)
{
    struct call close = call_of(FUSE_FLUSH, HOLDER, LOCK_FILE), next_close = close;
    struct call next_lock = lock_call(F_WRLCK, 0, 0);

    begin();
    T_OK(lock(F_RDLCK));
    write_to(OUTPUT, HOLDER, 1);
    w.hangs = true;
    assert_int_equal(start(&close), -EINTR);
    next_close.h.pid = next_lock.lock.lk.pid = STRANGER;
    assert_int_equal(run(next_lock), -EAGAIN);
    assert_int_equal(run(next_close), -EAGAIN);
    next_lock.lock.lk.type = F_RDLCK;
    assert_int_equal(run(next_lock), -EINTR);
    barrier_end(&close.request, true);
}

static void tear_down_mapper(uint32_t pid)
{
    begin();
    T_OK(lock(F_WRLCK));
    open_file(pid, OUTPUT, O_RDWR);
    w.is_torn_down[pid] = true;
}

TEST(an_unlock_waits_for_the_teardown_of_a_descendant_but_not_of_a_stranger)
{
    tear_down_mapper(CHILD);
    assert_int_equal(lock(F_UNLCK), -EINTR);
    tear_down_mapper(STRANGER);
    T_OK(lock(F_UNLCK));
}

TEST(it_waits_for_a_long_teardown_only_while_pages_of_that_processs_files_are_written)
{
    for (uint64_t file = OUTPUT; file <= OTHER_OUTPUT; file++) {
        struct call page = call_of(FUSE_WRITE, 0, file);
        page.write.write_flags = FUSE_WRITE_CACHE;
        tear_down_mapper(CHILD);
        w.teardown_ns = 60 * LONG_NS;
        T_OK(start(&page));
        assert_int_equal(lock(F_UNLCK), file == OUTPUT ? -EINTR : 0);
        barrier_end(&page.request, false);
    }
}

/* --- delegations --- */

TEST(a_delegated_unlock_only_notes_its_debt)
{
    write_under_lock(CHILD);
    w.is_delegated = true;
    assert_false(stores_output(lock(F_UNLCK)));
    assert_false(barrier_is_paid(w.barrier, &w.deferred));
    assert_true(stores_output(barrier_pay(w.barrier, &w.deferred)));
    assert_true(barrier_is_paid(w.barrier, &w.deferred));
}

TEST(an_unlock_that_owes_nothing_notes_nothing)
{
    write_under_lock(STRANGER);
    w.is_delegated = true;
    T_OK(lock(F_UNLCK));
    assert_int_equal(w.deferred.scope, DEBT_NONE);
}

TEST(a_deferred_debt_leaves_out_an_upload_that_begins_later)
{
    write_under_lock(HOLDER);
    w.is_delegated = true;
    T_OK(lock(F_UNLCK));
    write_to(OTHER_OUTPUT, HOLDER, UPLOAD);
    T_OK(barrier_pay(w.barrier, &w.deferred));
    assert_int_equal(w.buffered[OTHER_OUTPUT], UPLOAD);
}

TEST(a_deferred_debt_includes_a_write_that_was_running)
{
    struct call write = call_of(FUSE_WRITE, CHILD, OUTPUT);

    begin();
    w.is_delegated = true;
    T_OK(lock(F_WRLCK));
    T_OK(start(&write));
    T_OK(lock(F_UNLCK));
    assert_int_equal(barrier_pay(w.barrier, &w.deferred), -EINTR);
    w.buffered[OUTPUT] = 1;
    barrier_end(&write.request, false);
    assert_true(stores_output(barrier_pay(w.barrier, &w.deferred)));
}

TEST(only_a_large_debt_is_worth_a_new_delegation)
{
    for (uint64_t more = 0; more <= UPLOAD; more += UPLOAD) {
        write_under_lock(HOLDER);
        write_to(OUTPUT, HOLDER, more);
        T_OK(lock(F_UNLCK));
        assert_int_equal(w.was_large, more > 0);
    }
}

TEST(the_sum_of_the_debts_of_very_many_processes_covers_everyone)
{
    struct lock_debt sum = {0};

    for (uint32_t pid = 1; pid <= DEBT_PROCESSES_MAX + 1; pid++) {
        assert_int_not_equal(sum.scope, DEBT_EVERYONE);
        lock_debt_add(
            &sum, &(struct lock_debt){.scope = DEBT_HOLDERS, .n_processes = 1, .processes = {pid}});
    }
    assert_int_equal(sum.scope, DEBT_EVERYONE);
}

/* --- names --- */

/* new_name: of a rename. */
static int name_call(uint32_t opcode, uint32_t pid, const char *name, const char *new_name)
{
    static const size_t fixed[] = {[FUSE_MKNOD] = sizeof(struct fuse_mknod_in),
                                   [FUSE_MKDIR] = sizeof(struct fuse_mkdir_in),
                                   [FUSE_RENAME] = sizeof(struct fuse_rename_in),
                                   [FUSE_LINK] = sizeof(struct fuse_link_in),
                                   [FUSE_CREATE] = sizeof(struct fuse_create_in)};
    struct call c = {.h = {.opcode = opcode, .pid = pid, .nodeid = FUSE_ROOT_ID},
                     .file = opcode == FUSE_LOOKUP ? LOCK_FILE : OTHER_OUTPUT};

    if (opcode == FUSE_RENAME)
        c.rename.newdir = FUSE_ROOT_ID;
    if (opcode == FUSE_CREATE)
        c.open.flags = O_WRONLY | O_EXCL;
    (void)g_stpcpy(g_stpcpy(c.bytes + fixed[opcode], name) + 1, new_name);
    return run(c);
}

static void make_name(uint32_t opcode, uint32_t pid)
{
    T_OK(opcode == FUSE_RENAME ? name_call(opcode, pid, "free", "lock")
                               : name_call(opcode, pid, "lock", ""));
}

static int remove_name(uint32_t pid)
{
    return name_call(FUSE_UNLINK, pid, "lock", "");
}

TEST(the_removal_of_a_name_stores_what_its_maker_has_written_since)
{
    static const uint32_t opcodes[] = {FUSE_MKDIR, FUSE_SYMLINK, FUSE_LINK,
                                       FUSE_MKNOD, FUSE_RENAME,  FUSE_CREATE};

    for (size_t i = 0; i < ARRAY_LEN(opcodes); i++) {
        begin();
        make_name(opcodes[i], HOLDER);
        write_to(OUTPUT, HOLDER, 1);
        assert_true(stores_output(remove_name(HOLDER)));
    }
}

TEST(so_does_its_rename_unless_it_was_made_with_o_excl)
{
    for (unsigned saves = 0; saves <= 1; saves++) {
        begin();
        make_name(saves ? FUSE_CREATE : FUSE_MKDIR, HOLDER);
        write_to(OUTPUT, HOLDER, 1);
        assert_int_equal(stores_output(name_call(FUSE_RENAME, HOLDER, "lock", "free")), !saves);
    }
}

TEST(the_holder_may_make_and_remove_the_name_by_commands)
{
    for (unsigned by = 0; by < 4; by++) {
        begin();
        make_name(FUSE_MKDIR, by & 1 ? CHILD : HOLDER);
        write_to(OUTPUT, HOLDER, 1);
        assert_true(stores_output(remove_name(by & 2 ? OTHER_CHILD : HOLDER)));
    }
}

TEST(only_the_holders_own_writes_are_owed)
{
    for (uint32_t pid = HIDDEN; pid < PROCESSES; pid++) {
        begin();
        make_name(FUSE_MKDIR, HOLDER);
        write_to(OUTPUT, pid, 1);
        assert_int_equal(stores_output(remove_name(HOLDER)), pid == HOLDER);
    }
}

TEST(the_removal_of_a_name_that_was_made_elsewhere_owes_nothing)
{
    begin();
    write_to(OUTPUT, HOLDER, 1);
    assert_false(stores_output(remove_name(HOLDER)));
}

TEST(a_temporary_file_is_not_stored_for_its_own_removal)
{
    begin();
    make_name(FUSE_CREATE, HOLDER);
    write_to(OTHER_OUTPUT, HOLDER, 1);
    T_OK(remove_name(HOLDER));
    assert_int_equal(w.buffered[OTHER_OUTPUT], 1);
}

TEST(a_large_buffer_is_owed_only_if_its_file_was_open_and_idle)
{
    enum { IDLE, WRITTEN_BEFORE, OPENED_LATER };

    for (unsigned was = IDLE; was <= OPENED_LATER; was++) {
        begin();
        if (was == WRITTEN_BEFORE)
            write_to(OUTPUT, HOLDER, 1);
        make_name(FUSE_MKDIR, HOLDER);
        if (was == OPENED_LATER)
            open_file(HOLDER, OUTPUT, O_WRONLY);
        write_to(OUTPUT, HOLDER, UPLOAD);
        assert_int_equal(stores_output(remove_name(HOLDER)), was == IDLE);
    }
}

TEST(a_removal_that_owes_nothing_reads_nothing_from_proc)
{
    begin();
    make_name(FUSE_MKDIR, CHILD);
    w.proc_reads = 0;
    T_OK(remove_name(OTHER_CHILD));
    assert_int_equal(w.proc_reads, 0);
}

TEST(a_name_stays_a_lock_however_many_are_made_after_it)
{
    begin();
    make_name(FUSE_MKDIR, CHILD);
    for (unsigned i = 0; i < LOCK_NAMES_MAX; i++) {
        g_autofree char *name = g_strdup_printf("%u", i);
        T_OK(name_call(FUSE_MKDIR, STRANGER, name, ""));
    }
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(remove_name(OTHER_CHILD)));
}

TEST(a_name_stays_a_lock_through_a_restart)
{
    begin_after_restart();
    write_to(OUTPUT, HOLDER, 1);
    assert_true(stores_output(remove_name(HOLDER)));
}

TEST(the_removal_of_a_locked_file_pays_at_once_what_its_unlock_would_owe)
{
    write_under_lock(CHILD);
    w.is_delegated = true;
    T_OK(name_call(FUSE_LOOKUP, HOLDER, "lock", ""));
    assert_false(stores_output(name_call(FUSE_UNLINK, HOLDER, "other", "")));
    assert_true(stores_output(remove_name(HOLDER)));
}

TEST(so_does_the_removal_of_a_file_with_a_deferred_debt)
{
    write_under_lock(CHILD);
    w.is_delegated = true;
    T_OK(lock(F_UNLCK));
    T_OK(name_call(FUSE_LOOKUP, STRANGER, "lock", ""));
    assert_true(stores_output(remove_name(STRANGER)));
}

TEST(so_does_a_rename_over_a_locked_file)
{
    write_under_lock(CHILD);
    T_OK(name_call(FUSE_LOOKUP, HOLDER, "lock", ""));
    assert_true(stores_output(name_call(FUSE_RENAME, HOLDER, "new", "lock")));
}

T_MAIN()
