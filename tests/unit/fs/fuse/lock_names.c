/* SPDX-License-Identifier: Apache-2.0 */
/* Which removal of a name waits for which writes. sh/256 and 257 have real processes. */
#include "fs/fuse/base/lock_names.h"

#include "tests/unit/fs/fuse/barrier_t.h"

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
