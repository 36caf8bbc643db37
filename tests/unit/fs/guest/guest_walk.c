/* SPDX-License-Identifier: Apache-2.0 */
/* A guest fetches ahead of a program that goes through a directory: in few messages, and nothing stale or forbidden. */
#include <stdio.h>
#include "cluster/base/rng.h"
#include "fs/fuse/relay/listings.h"
#include "tests/unit/fs/guest/walk_t.h"

#define ANN        1000
#define ACCESS_ACL "system.posix_acl_access"

/* --- what it saves --- */

WALK(a_stat_of_each_listed_file_takes_few_messages)
{
    assert_in_range(messages_of_walk(stat_file), 1, FILES / 30);
}

WALK(so_does_reading_each)
{
    assert_in_range(messages_of_walk(read_file), 1, FILES / 10);
}

static int by_name(const void *one, const void *two)
{
    return strcmp(*(char *const *)one, *(char *const *)two);
}

static int by_inode(const void *one, const void *two)
{
    const fs_ino a = find(elsewhere, dir, *(char *const *)one);
    const fs_ino b = find(elsewhere, dir, *(char *const *)two);

    return (a > b) - (a < b);
}

/* The first names can fit another order by chance, which costs a few messages. */
WALK(the_program_may_sort_by_name)
{
    qsort(listed, FILES, sizeof(*listed), by_name);
    assert_in_range(messages_of_walk(stat_file), 1, FILES / 5);
}

WALK(or_by_inode)
{
    qsort(listed, FILES, sizeof(*listed), by_inode);
    assert_in_range(messages_of_walk(stat_file), 1, FILES / 5);
}

WALK(the_mount_knows_that_a_file_has_no_acl)
{
    const struct fuse_getxattr_in in = {.size = 4096};

    fetch_second();
    const uint64_t before = messages;
    T_ERRNO(ENODATA, ASK(&program, FUSE_GETXATTR, second, &in, ACCESS_ACL));
    assert_int_equal(messages, before);
}

static void read_slowly(const char *name)
{
    read_file(name);
    pass_time(LEASE_HOLD_NS);
}

WALK(a_program_that_is_too_slow_for_the_leases_fetches_little_in_vain)
{
    g_autofree char *text = g_strnfill(KIB(16), 'x');

    for (unsigned i = 0; i < FILES; i++)
        write_elsewhere(find(elsewhere, dir, listed[i]), text);
    age_files();
    const uint64_t before = received;
    for (unsigned i = 0; i < FILES; i++) {
        const fs_ino ino = stat_of(listed[i]).ino;
        struct fuse_read_in in = {.size = KIB(16)};
        T_OK(k_open(&program, ino, O_RDONLY, &in.fh));
        T_OK(ASK(&program, FUSE_READ, ino, &in, NULL));
        T_OK(k_release(&program, ino, in.fh));
        pass_time(LEASE_HOLD_NS);
    }
    assert_in_range(received - before, FILES * KIB(16), FILES * KIB(16) * 5 / 4);
}

WALK(and_takes_one_message_for_each_file)
{
    assert_in_range(messages_of_walk(read_slowly), FILES, FILES + 10);
}

static unsigned late_walks;

static int delay_walk(uint32_t node UNUSED, uint32_t opcode)
{
    if (opcode == GUEST_WALK) {
        late_walks++;
        pass_time(GUEST_LEASE_NS);
    }
    return 0;
}

WALK(a_node_that_is_too_slow_for_the_leases_gets_few_walks)
{
    late_walks = 0;
    intercept = delay_walk;
    (void)messages_of_walk(read_file);
    assert_in_range(late_walks, 1, FILES / 25);
}

WALK(they_resume_once_it_is_fast_again)
{
    intercept = delay_walk;
    (void)messages_of_walk(stat_file);
    intercept = NULL;
    for (unsigned i = 0; i < 2; i++) {
        pass_time(LEASE_HOLD_NS);
        list();
        assert_in_range(messages_of_walk(stat_file), 1, i == 0 ? FILES : FILES / 30);
    }
}

WALK(one_late_reply_costs_few_messages)
{
    intercept = delay_walk;
    stat_file(listed[0]);
    intercept = NULL;
    list();
    assert_in_range(messages_of_walk(stat_file), 1, FILES / 10);
}

/* --- changes show at once --- */

WALK(another_mounts_chmod_shows_at_once)
{
    fetch_second();
    chmod_elsewhere(second, 0600);
    assert_int_equal(stat_of(listed[1]).mode & 0777, 0600);
}

WALK(so_does_its_write)
{
    fetch_second();
    write_elsewhere(second, "new");
    assert_holds(listed[1], "new");
}

WALK(also_through_a_handle_that_was_opened_ahead)
{
    uint64_t handle;

    fetch_second();
    T_OK(k_open(&program, second, O_RDONLY, &handle));
    write_elsewhere(second, "new");
    assert_string_equal(k_read(&program, second, handle), "new");
}

WALK(so_does_its_rename)
{
    fetch_second();
    T_OK(volume_rename(elsewhere, dir, listed[1], dir, listed[2], 0, &root));
    assert_int_equal(k_lookup(&program, dir, listed[1]), -ENOENT);
    assert_holds(listed[2], listed[1]);
}

WALK(so_does_the_buffered_write_of_another_guest_of_the_node)
{
    struct kernel neighbour = kernel_of(&observer, "/home", 12);
    uint64_t writer;

    neighbour.guests = servers[1].guests;
    T_OK(k_open(&neighbour, second, O_WRONLY, &writer));
    fetch_second();
    T_OK(k_write(&neighbour, second, writer, "a new text"));
    assert_holds(listed[1], "a new text");
    kernel_end(&neighbour);
}

WALK(the_mounts_own_write_shows_at_once_and_does_not_wait)
{
    uint64_t writer;

    fetch_second();
    T_OK(k_open(&program, second, O_WRONLY, &writer));
    list();
    read_file(listed[0]);
    T_OK(k_write(&program, second, writer, "a new text"));
    assert_holds(listed[1], "a new text");
    assert_int_equal(take_slept_ns(), 0);
}

WALK(a_walk_reads_what_other_mounts_have_left_whenever_they_write)
{
    g_autoptr(GHashTable) texts = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    struct rng rng;

    rng_seed(&rng, t_seed());
    for (unsigned step = 0, at = 0; step < 10 * FILES; step++, at = (at + 1) % FILES) {
        if (at == 0)
            list();
        const char *victim = listed[(at + rng_below(&rng, 8)) % FILES];
        if (rng_below(&rng, 100) == 0) {
            char *text = g_strdup_printf("%u", step);
            write_elsewhere(find(elsewhere, dir, victim), text);
            g_hash_table_insert(texts, g_strdup(victim), text);
        }
        assert_holds(listed[at], g_hash_table_lookup(texts, listed[at]) ?: listed[at]);
        if (rng_below(&rng, 30) == 0) {
            pass_time(LEASE_BAR_NS);
            age_files();
        }
    }
    return_unused();
    assert_int_equal(handles_on_node(), 0);
}

/* --- directories --- */

#define SUBDIRS 40

static uint64_t handle_of_listing;

/* One READDIR, as large as the kernel's. Returns the number of its bytes. */
static size_t read_listing(fs_ino ino, uint64_t *offset)
{
    const struct fuse_read_in in = {.fh = handle_of_listing, .offset = *offset, .size = KIB(4)};

    T_OK(ASK(&program, FUSE_READDIR, ino, &in, NULL));
    *offset = dirents_end(answer_of(&program)) ?: *offset;
    return answer_of(&program).n;
}

/* Each name here takes 32 bytes. */
static size_t count_names(fs_ino ino)
{
    uint64_t offset = 0;
    size_t bytes = 0;

    T_OK(k_open(&program, ino, O_DIRECTORY, &handle_of_listing));
    for (size_t n; (n = read_listing(ino, &offset)) > 0;)
        bytes += n;
    T_OK(ASK(&program, FUSE_RELEASEDIR, ino, &(struct fuse_release_in){.fh = handle_of_listing},
             NULL));
    return bytes / 32 - 2;
}

static void list_subdirectory(const char *name)
{
    assert_int_equal(count_names(stat_of(name).ino), 1);
}

/* From now on `dir` holds directories with one file each. */
static void make_subdirectories(void)
{
    dir = make_dir(elsewhere, observer.bob_ino, "tree");
    for (unsigned i = 0; i < SUBDIRS; i++) {
        g_autofree char *name = g_strdup_printf("d%u", i);
        (void)make_file(elsewhere, make_dir(elsewhere, dir, name), "f");
    }
    age_files();
    list();
}

WALK(listing_each_subdirectory_takes_less_than_one_message)
{
    make_subdirectories();
    assert_in_range(messages_of_walk(list_subdirectory), 1, SUBDIRS * 2 / 3);
    return_unused();
    assert_int_equal(handles_on_node(), 0);
}

WALK(a_program_that_lists_none_gets_no_listing)
{
    make_subdirectories();
    for (unsigned i = 0; i < SUBDIRS; i++)
        (void)stat_of(listed[i]);
    assert_int_equal(handles_on_node(), 0);
}

/* Afterwards the mount has that directory's handle and listing. */
static fs_ino fetch_listing(const char *name)
{
    for (unsigned i = 0; i < 3; i++)
        if (strcmp(listed[i], name) != 0)
            list_subdirectory(listed[i]);
    pass_time(LEASE_HOLD_NS);
    const fs_ino ino = stat_of(name).ino;
    assert_true(inode_is_open(servers[1].guests->mounts->pdata[0], ino));
    return ino;
}

WALK(another_mounts_new_file_is_listed_at_once)
{
    make_subdirectories();
    const fs_ino ino = fetch_listing(listed[1]);
    (void)make_file(elsewhere, ino, "new");
    assert_int_equal(count_names(ino), 2);
}

WALK(a_long_listing_goes_on_at_the_node)
{
    const fs_ino large = dir;

    make_subdirectories();
    T_OK(volume_rename(elsewhere, observer.home, "d", dir, "large", 0, &root));
    pass_time(LEASE_BAR_NS);
    age_files();
    list();
    assert_int_equal(fetch_listing("large"), large);
    assert_int_equal(count_names(large), FILES);
}

/* --- handles that were opened ahead --- */

WALK(such_a_handle_outlasts_the_files_name)
{
    uint64_t handle;

    fetch_second();
    T_OK(k_open(&program, second, O_RDONLY, &handle));
    T_OK(volume_unlink(elsewhere, dir, listed[1], &root));
    return_unused();
    assert_string_equal(k_read(&program, second, handle), listed[1]);
}

WALK(its_release_ends_its_lock_at_once)
{
    uint64_t handle;

    fetch_second();
    T_OK(k_open(&program, second, O_RDONLY, &handle));
    T_OK(k_lock(&program, FUSE_SETLK, second, handle, 1, F_RDLCK));
    T_OK(k_release(&program, second, handle));
    assert_false(locks_held(servers[1].guests->mounts->pdata[0], second));
}

WALK(the_node_gets_back_the_handles_that_no_program_has)
{
    fetch_second();
    return_unused();
    assert_int_equal(handles_on_node(), 0);
}

WALK(and_forgets_what_the_kernel_has_never_seen_or_has_forgotten)
{
    struct guest *g = servers[1].guests->mounts->pdata[0];
    const unsigned before = g_hash_table_size(g->inodes);
    const fs_ino first = stat_of(listed[0]).ino;

    stat_file(listed[0]);
    assert_int_equal(relay_cache_forget(relay_cache, first, 2), 1);
    return_unused();
    assert_int_equal(g_hash_table_size(g->inodes), before + 1);
}

WALK(after_a_crash_of_the_mount_it_keeps_only_the_handles_that_are_polled)
{
    uint64_t handle;

    fetch_second();
    T_OK(k_open(&program, second, O_RDONLY, &handle));
    restart_process();
    assert_true(handles_on_node() > 1);
    poll_second_for_a_minute();
    assert_int_equal(handles_on_node(), 1);
}

WALK(such_a_file_can_still_be_read_although_it_is_unlinked)
{
    uint64_t handle;

    fetch_second();
    T_OK(k_open(&program, second, O_RDONLY, &handle));
    restart_process();
    T_OK(volume_unlink(elsewhere, dir, listed[1], &root));
    poll_second_for_a_minute();
    assert_string_equal(k_read(&program, second, handle), listed[1]);
}

WALK(a_directory_that_stays_open_can_be_listed_after_a_chmod)
{
    uint64_t offset = 0;

    make_subdirectories();
    program.rights.one_user = true;
    program.rights.uid = program.rights.gid = ANN;
    const fs_ino ino = fetch_listing(listed[1]);
    T_OK(k_open(&program, ino, O_DIRECTORY, &handle_of_listing));
    return_unused();
    tick_in_a_minute();
    chmod_elsewhere(ino, 0700);
    assert_true(read_listing(ino, &offset) > 0);
}

static bool was_open_at_unlink;

static int watch_unlink(uint32_t node, uint32_t opcode)
{
    if (opcode == FUSE_UNLINK)
        was_open_at_unlink = inode_is_open(servers[node].guests->mounts->pdata[0], second);
    return 0;
}

WALK(the_node_does_not_take_a_closed_hard_link_for_open_when_it_is_removed)
{
    struct volume_attr now;

    T_OK(volume_link(elsewhere, second, observer.bob_ino, "link", &root, &now));
    age_files();
    fetch_second();
    read_file(listed[1]);
    intercept = watch_unlink;
    T_OK(ask(&program, FUSE_UNLINK, dir, NULL, 0, (struct texts){listed[1]}));
    assert_false(was_open_at_unlink);
}

WALK(a_mount_with_many_open_files_gets_none_ahead)
{
    uint64_t handle;

    for (unsigned i = 0; i < HANDLES_MAX / 2; i++)
        T_OK(k_open(&program, f, O_RDONLY, &handle));
    for (unsigned i = 0; i < FILES / 2; i++)
        read_file(listed[i]);
    assert_int_equal(handles_on_node(), HANDLES_MAX / 2);
}

/* --- lookups that the mount fails to return --- */

static bool node_keeps(fs_ino ino)
{
    return g_hash_table_contains(mount_on_node()->inodes, &ino);
}

WALK(after_a_crash_of_the_mount_the_node_lets_go_of_its_guesses)
{
    stat_file(listed[0]);
    restart_process();
    stat_file(listed[0]);
    assert_true(node_keeps(second));
    tick_in_a_minute();
    assert_false(node_keeps(second));
}

static int lose_walk(uint32_t node UNUSED, uint32_t opcode)
{
    return opcode == GUEST_WALK ? -ERR_IO : 0;
}

WALK(so_it_does_after_a_lost_return_once_the_kernel_has_forgotten_its_own_lookup)
{
    stat_file(listed[0]);
    intercept = lose_walk;
    return_unused();
    intercept = NULL;
    stat_file(listed[1]);
    return_unused();
    tick_in_a_minute();
    assert_true(node_keeps(second));
    inode_forget(mount_on_node(), second, 1);
    assert_false(node_keeps(second));
}

/* As for a descriptor with O_PATH, which the node never hears of. */
WALK(a_guess_that_the_kernel_has_got_outlasts_its_name)
{
    struct fuse_attr attr;

    stat_file(listed[0]);
    stat_file(listed[1]);
    return_unused();
    T_OK(volume_unlink(elsewhere, dir, listed[1], &root));
    tick_in_a_minute();
    T_OK(k_getattr(&program, second, &attr));
    assert_int_equal(attr.nlink, 0);
}

/* --- a planned move --- */

static int stop_first_node(uint32_t node, uint32_t opcode)
{
    return node == 1 && opcode == FUSE_GETATTR ? -ERR_STOPPED : 0;
}

static struct guests *move(void)
{
    intercept = stop_first_node;
    assert_true(relay_try_to_leave(nodes, 1, LEAVE_STOPPING));
    return mount_on_node()->all;
}

WALK(only_the_handles_that_programs_have_move)
{
    uint64_t handle;

    fetch_second();
    T_OK(k_open(&program, second, O_RDONLY, &handle));
    assert_true(handles_on_node() > 1);
    assert_int_equal(move()->handles, 1);
    tick_in_a_minute();
    assert_string_equal(k_read(&program, second, handle), listed[1]);
}

WALK(the_next_node_closes_those_that_the_mount_has_lost)
{
    fetch_second();
    restart_process();
    stat_file(listed[0]);
    const struct guests *next = move();
    assert_true(next->handles > 0);
    tick_in_a_minute();
    assert_int_equal(next->handles, 0);
}

/* --- a node of 0.7.0 --- */

static unsigned refused_walks;

static int lack_walk(uint32_t node UNUSED, uint32_t opcode)
{
    refused_walks += opcode == GUEST_WALK;
    return opcode == GUEST_WALK ? ENOSYS : 0;
}

WALK(a_node_that_lacks_the_request_gets_it_only_once)
{
    intercept = lack_walk;
    (void)messages_of_walk(read_file);
    assert_int_equal(refused_walks, 1);
}

/* --- what a guest may learn --- */

static int ask_walk(struct kernel *k, uint64_t nodeid, const char *name, const char *guess)
{
    const struct guest_walk_in in = {.first_file = KIB(4), .contents = KIB(4), .directories = 2};

    age_files();
    return ASK(k, GUEST_WALK, nodeid, &in, name, guess);
}

/* Of a reply in which only the last file has contents. */
static struct guest_entry entry_at(const struct kernel *k, unsigned i)
{
    struct guest_entry entry;

    assert_true(answer_of(k).n >= (i + 1) * sizeof(entry));
    memcpy(&entry, answer_of(k).p + i * sizeof(entry), sizeof(entry));
    return entry;
}

TEST(it_learns_nothing_of_a_directory_outside_its_own)
{
    struct node n = node_begin();

    (void)make_file(n.m.v, n.bob_ino, "f");
    T_ERRNO(ESTALE, ask_walk(&n.ann, n.bob_ino, "f", NULL));
    node_end(&n);
}

TEST(nor_of_one_that_its_user_may_not_search)
{
    struct node n = node_begin();
    const uint64_t closed = (uint64_t)T_COUNT(k_mkdir(&n.ann, TOP, "closed", 0600));

    (void)make_file(n.m.v, closed, "f");
    T_ERRNO(EACCES, ask_walk(&n.ann, closed, "f", NULL));
    node_end(&n);
}

TEST(nor_of_a_hidden_name)
{
    struct node n = node_begin();
    struct kernel all = kernel_of(&n, "/", 12);

    (void)make_dir(n.m.v, FS_ROOT, "jobs");
    (void)make_file(n.m.v, FS_ROOT, "f");
    T_OK(k_getattr(&all, TOP, &(struct fuse_attr){0})); /* a lease needs it in the cache */
    T_ERRNO(ENOENT, ask_walk(&all, TOP, "jobs", NULL));
    T_OK(ask_walk(&all, TOP, "f", "jobs"));
    assert_int_equal(entry_at(&all, 1).flags, 0);
    kernel_end(&all);
    node_end(&n);
}

TEST(it_gets_no_contents_that_its_user_may_not_read)
{
    struct node n = node_begin();

    elsewhere = n.m.v;
    (void)make_file(elsewhere, n.ann_ino, "public");
    const fs_ino secret = make_file(elsewhere, n.ann_ino, "secret");
    write_elsewhere(secret, "secret");
    chmod_elsewhere(secret, 0600);
    T_OK(ask_walk(&n.ann, TOP, "public", "secret"));
    assert_true(entry_at(&n.ann, 0).opened.fh);
    assert_false(entry_at(&n.ann, 1).opened.fh);
    assert_int_equal(answer_of(&n.ann).n, 2 * sizeof(struct guest_entry));
    node_end(&n);
}

TEST(nor_a_listing)
{
    struct node n = node_begin();

    elsewhere = n.m.v;
    chmod_elsewhere(make_dir(elsewhere, n.ann_ino, "secret"), 0711);
    T_OK(ask_walk(&n.ann, TOP, "secret", NULL));
    assert_true(entry_at(&n.ann, 0).flags & GUEST_LEASED);
    assert_int_equal(answer_of(&n.ann).n, sizeof(struct guest_entry));
    node_end(&n);
}

WALK(one_user_of_a_workstation_gets_no_name_or_handle_of_another)
{
    struct volume_attr now;
    uint64_t handle;

    T_OK(
        volume_setattr(elsewhere, dir, &root, VOLUME_UID, &(struct volume_attr){.uid = ANN}, &now));
    T_OK(volume_setattr(elsewhere, second, &root, VOLUME_UID, &(struct volume_attr){.uid = ANN},
                        &now));
    chmod_elsewhere(dir, 0700);
    chmod_elsewhere(second, 0600);
    age_files();
    program.rights = (struct guest_rights){.directory = "/home",
                                           .one_user = true,
                                           .uid = ID_NOBODY,
                                           .gid = ID_NOBODY,
                                           .uids = {1, {{ANN, ANN + 1}}},
                                           .gids = {1, {{ANN, ANN + 1}}}};
    program.uid = program.gid = ANN;
    fetch_second();
    program.uid = ANN + 1;
    assert_int_equal(k_lookup(&program, dir, listed[1]), -EACCES);
    T_ERRNO(EACCES, k_open(&program, second, O_RDONLY, &handle));
}

static int ask_names(struct kernel *k, struct guest_walk_in in, unsigned n, const char *name)
{
    struct enc names CLEANUP(enc_finish) = {0};

    for (unsigned i = 0; i < n; i++)
        enc_raw(&names, name, strlen(name) + 1);
    return ASK(k, GUEST_WALK, TOP, &in, .data = enc_view(&names));
}

TEST(a_malformed_request_is_refused)
{
    struct node n = node_begin();
    const struct guest_walk_in plain = {0};

    T_OK(ask_names(&n.lab, plain, GUEST_WALK_NAMES_MAX, "ann"));
    T_ERRNO(EINVAL, ask_names(&n.lab, plain, GUEST_WALK_NAMES_MAX + 1, "ann"));
    T_ERRNO(EINVAL, ask_names(&n.lab, plain, 1, ".."));
    T_ERRNO(EINVAL, ask_names(&n.lab, plain, 1, "ann/f"));
    T_ERRNO(EINVAL, ask_names(&n.lab, (struct guest_walk_in){.n_returns = 1}, 1, "ann"));
    T_ERRNO(EINVAL, ask_names(&n.lab, (struct guest_walk_in){.contents = UINT32_MAX}, 1, "ann"));
    T_ERRNO(EINVAL, ask_names(&n.lab, (struct guest_walk_in){.directories = 17}, 1, "ann"));
    node_end(&n);
}

T_MAIN()
