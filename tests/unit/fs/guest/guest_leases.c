/* SPDX-License-Identifier: Apache-2.0 */
/* A guest answers for directories under a lease: it sees each change at once, and delays others only a little. */
#include <stdio.h>
#include "fs/guest/lease_table.h"
#include "tests/unit/fs/guest/failover_t.h"
#include "tests/unit/fs/guest/lease_clock.h"

#define ACCESS_ACL "system.posix_acl_access"

static struct volume *elsewhere;
static fs_ino a, b, c; /* /home/a/b/c */

/* As the kernel does if it checks permissions. */
static int64_t enter(int64_t dir, const char *name)
{
    struct fuse_attr attr;
    const int rc = dir < 0 ? (int)dir : k_getattr(&program, (uint64_t)dir, &attr);

    return rc ? rc : k_lookup(&program, (uint64_t)dir, name);
}

static int64_t walk(void)
{
    return enter(enter(enter(TOP, "a"), "b"), "c");
}

static uint64_t messages_of_walk(void)
{
    const uint64_t before = messages;

    assert_int_equal(walk(), c);
    return messages - before;
}

static struct fuse_attr seen(fs_ino dir)
{
    struct fuse_attr attr;

    T_OK(k_getattr(&program, dir, &attr));
    return attr;
}

static int get_xattr(fs_ino dir, const char *name)
{
    const struct fuse_getxattr_in in = {.size = 4096};

    return ASK(&program, FUSE_GETXATTR, dir, &in, name);
}

static void chmod_elsewhere(fs_ino ino, uint32_t mode)
{
    struct volume_attr now;

    T_OK(volume_setattr(elsewhere, ino, &root, VOLUME_MODE, &(struct volume_attr){.mode = mode},
                        &now));
}

static void lease_path(void)
{
    (void)messages_of_walk(); /* learns the names */
    (void)messages_of_walk();
    assert_int_equal(messages_of_walk(), 0);
    (void)take_slept_ns();
}

static void make_path(void)
{
    elsewhere = observer.m.v;
    a = make_dir(elsewhere, observer.home, "a");
    b = make_dir(elsewhere, a, "b");
    c = make_dir(elsewhere, b, "c");
}

static int set_up_path(void **state)
{
    (void)set_up(state);
    make_path();
    lease_path();
    return 0;
}

static int set_up_uncached_path(void **state)
{
    const enum promises usual = mounts_promises;

    mounts_promises = PROMISE_NONE;
    (void)set_up(state);
    mounts_promises = usual;
    make_path();
    return 0;
}

#define LEASED(name) TEST_WITH(name, set_up_path, tear_down)

/* --- what it saves --- */

LEASED(one_message_renews_a_whole_path)
{
    pass_time(GUEST_LEASE_NS);
    assert_int_equal(messages_of_walk(), 1);
}

LEASED(the_mount_knows_that_a_directory_has_no_acl)
{
    const uint64_t before = messages;

    T_ERRNO(ENODATA, get_xattr(b, ACCESS_ACL));
    assert_int_equal(messages, before);
}

LEASED(it_asks_for_other_extended_attributes)
{
    T_OK(volume_setxattr(elsewhere, b, "user.x", "1", 1, 0, &root));
    pass_time(LEASE_BAR_NS);
    lease_path();
    T_OK(get_xattr(b, "user.x"));
}

LEASED(without_leases_a_walk_takes_one_message_for_each_request)
{
    chmod_elsewhere(b, 0700);
    assert_int_equal(messages_of_walk(), 6);
}

static unsigned reads_of_walks(unsigned n)
{
    const unsigned before = fake_reads(servers[1].m.client);

    while (n--)
        assert_int_equal(walk(), c);
    return fake_reads(servers[1].m.client) - before;
}

/* A node that cannot cache a directory, as while another mount keeps changing it, reads it for each check. */
TEST_WITH(refused_leases_cost_the_node_hardly_more_reads_than_plain_requests, set_up_uncached_path,
          tear_down)
{
    const unsigned reads = reads_of_walks(200);

    program.relay = NULL; /* past the mount's cache */
    program.guests = servers[1].guests;
    assert_in_range(reads, 1, reads_of_walks(200) * 11 / 10);
}

/* --- changes show at once --- */

LEASED(another_mounts_chmod_shows_at_once)
{
    chmod_elsewhere(b, 0700);
    assert_int_equal(seen(b).mode & 0777, 0700);
}

LEASED(its_mkdir_shows_in_the_parents_attributes)
{
    const uint32_t before = seen(b).nlink;

    (void)make_dir(elsewhere, b, "new");
    assert_int_equal(seen(b).nlink, before + 1);
}

LEASED(its_rmdir_shows_at_once)
{
    T_OK(volume_rmdir(elsewhere, b, "c", &root));
    assert_int_equal(walk(), -ENOENT);
}

LEASED(a_directory_that_it_replaces_is_the_new_one_at_once)
{
    T_OK(volume_rename(elsewhere, b, "c", b, "old", 0, &root));
    const fs_ino fresh = make_dir(elsewhere, b, "c");
    assert_int_equal(walk(), fresh);
}

LEASED(its_acl_shows_at_once)
{
    /* u::rwx, u:1000:r-x, g::r-x, m::r-x, o::r-x */
    const uint32_t acl[] = {2,   0x70001, ~0U, 0x50002, 1000, 0x50004,
                            ~0U, 0x50010, ~0U, 0x50020, ~0U};

    T_OK(volume_setxattr(elsewhere, b, ACCESS_ACL, acl, sizeof(acl), 0, &root));
    T_OK(get_xattr(b, ACCESS_ACL));
    pass_time(LEASE_BAR_NS);
    lease_path();
    T_OK(get_xattr(b, ACCESS_ACL));
}

LEASED(the_change_of_another_guest_of_the_node_shows_at_once)
{
    struct kernel neighbour = kernel_of(&observer, "/home", 12);

    neighbour.guests = servers[1].guests;
    T_OK(ASK_OF(&neighbour, FUSE_RMDIR, b, "c"));
    assert_int_equal(walk(), -ENOENT);
    kernel_end(&neighbour);
}

LEASED(a_change_under_a_new_leader_shows_at_once)
{
    fake_elect(observer.cluster);
    chmod_elsewhere(b, 0700);
    assert_int_equal(seen(b).mode & 0777, 0700);
}

LEASED(a_node_waits_for_its_leases_before_it_closes_its_volume)
{
    guests_destroy(servers[1].guests);
    assert_true(take_slept_ns() >= GUEST_LEASE_NS);
    T_OK(guests_create(servers[1].m.v, &servers[1].guests));
}

LEASED(a_lease_ends_before_the_nodes_own)
{
    cache_lease(servers[1].m.cache, (struct promise){1, 1}, clock_boot_ns() + 100 * MS);
    cache_lease(servers[1].m.cache, (struct promise){2, 1}, clock_boot_ns() + 100 * MS);
    pass_time(GUEST_LEASE_NS);
    assert_int_equal(messages_of_walk(), 6);
}

LEASED(a_stale_inode_ends_all_leases)
{
    const fs_ino outside = make_dir(elsewhere, FS_ROOT, "outside");
    struct fuse_attr attr;

    pass_time(LEASE_BAR_NS);
    lease_path();
    T_ERRNO(ESTALE, k_getattr(&program, outside, &attr));
    assert_true(messages_of_walk() > 0);
}

/* --- the mount's own changes --- */

LEASED(the_mounts_own_change_shows_at_once)
{
    T_OK(k_chmod(&program, b, 0700));
    assert_int_equal(seen(b).mode & 0777, 0700);
}

LEASED(it_does_not_wait)
{
    T_OK(k_chmod(&program, b, 0700));
    T_OK(ASK_OF(&program, FUSE_RMDIR, b, "c"));
    assert_int_equal(take_slept_ns(), 0);
}

/* Another thread of the guest's kernel. */
static struct kernel second_thread(void)
{
    struct kernel k = program;

    k.out = (struct enc){0};
    k.unique += 1000;
    return k;
}

static void chmod_on_second_thread(void)
{
    struct kernel k = second_thread();

    T_OK(k_chmod(&k, b, 0700));
    kernel_end(&k);
}

static void getattr_on_second_thread(void)
{
    struct kernel k = second_thread();
    struct fuse_attr attr;

    T_OK(k_getattr(&k, b, &attr));
    kernel_end(&k);
}

LEASED(a_lease_that_its_change_has_overtaken_is_not_used)
{
    pass_time(GUEST_LEASE_NS);
    before_reply = chmod_on_second_thread;
    (void)seen(b);
    assert_int_equal(seen(b).mode & 0777, 0700);
}

LEASED(nor_is_one_that_has_overtaken_its_change)
{
    before_request = getattr_on_second_thread;
    T_OK(k_chmod(&program, b, 0700));
    assert_int_equal(seen(b).mode & 0777, 0700);
}

LEASED(a_change_that_it_has_abandoned_does_not_end_its_newer_leases_on_the_node)
{
    uint64_t writer;

    delays = true; /* an OPEN has no effect that would call for a new generation */
    (void)k_open(&program, f, O_WRONLY, &writer);
    lease_path();
    deliver_delayed();
    chmod_elsewhere(b, 0700);
    assert_int_equal(seen(b).mode & 0777, 0700);
}

/* --- what it costs others --- */

LEASED(whatever_the_guest_does_others_wait_60_ms_in_3_s_at_most)
{
    uint64_t slept_ns = 0;
    unsigned waits = 0;
    const uint64_t began_ns = clock_boot_ns();

    for (unsigned i = 0; i < 200; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "%u", i);
        const fs_ino dir = make_dir(elsewhere, observer.bob_ino, name);
        (void)seen(dir);
        (void)seen(dir);
        chmod_elsewhere(dir, 0700);
        const uint64_t ns = take_slept_ns();
        slept_ns += ns;
        waits += ns > 0;
        pass_time(100 * MS);
    }
    assert_true(waits > 1);
    assert_true(slept_ns <= ((clock_boot_ns() - began_ns) / (3000 * MS) + 1) * 60 * MS);
}

LEASED(a_directory_that_has_delayed_a_change_delays_none_for_a_minute)
{
    chmod_elsewhere(b, 0700);
    assert_true(take_slept_ns() > 0);
    pass_time(59000 * MS);
    (void)walk();
    chmod_elsewhere(b, 0755);
    assert_int_equal(take_slept_ns(), 0);
}

LEASED(a_change_of_another_inode_does_not_wait)
{
    (void)make_file(elsewhere, observer.bob_ino, "f");
    assert_int_equal(take_slept_ns(), 0);
}

static void take_a_lease_long(void)
{
    pass_time(GUEST_LEASE_NS);
}

LEASED(a_guest_that_is_too_far_away_to_use_a_lease_takes_none)
{
    pass_time(GUEST_LEASE_NS);
    before_reply = take_a_lease_long;
    (void)seen(b);
    pass_time(LEASE_HOLD_NS);
    (void)seen(b);
    chmod_elsewhere(b, 0700);
    assert_int_equal(take_slept_ns(), 0);
}

LEASED(the_node_is_told_to_forget_only_the_lookups_that_it_has_counted)
{
    const fs_ino dir = make_dir(elsewhere, observer.bob_ino, "d");

    for (unsigned i = 0; i < 5; i++)
        assert_int_equal(k_lookup(&program, observer.bob_ino, "d"), dir);
    assert_int_equal(relay_cache_forget(relay_cache, dir, 5), 1);
}

/* --- what a guest may learn --- */

static uint32_t subject = GUEST_DIRECTORY;

static struct guest_lease_out lease_of(struct kernel *k, bool renews, uint64_t nodeid,
                                       uint64_t parent, const char *name)
{
    const struct guest_lease_in in = {.wants_leases = true, .subject = subject};
    const struct guest_lease_item top = {.nodeid = TOP}, item = {nodeid, parent};
    struct enc items CLEANUP(enc_finish) = {0};
    struct guest_lease_out out;

    if (renews) {
        enc_raw(&items, &top, sizeof(top));
        enc_u8(&items, 0);
    }
    enc_raw(&items, &item, sizeof(item));
    enc_raw(&items, name, strlen(name) + 1);
    T_OK(ASK(k, GUEST_LEASE, renews ? TOP : nodeid, &in, .data = enc_view(&items)));
    memcpy(&out, answer_of(k).p + answer_of(k).n - sizeof(out), sizeof(out));
    return out;
}

static void assert_tells_nothing(struct kernel *k, uint64_t nodeid, uint64_t parent,
                                 const char *name)
{
    const struct guest_lease_out nothing = {0};

    for (int renews = 0; renews <= 1; renews++) {
        const struct guest_lease_out out = lease_of(k, renews, nodeid, parent, name);
        assert_memory_equal(&out, &nothing, sizeof(out));
    }
}

TEST(it_learns_nothing_of_a_directory_outside_its_own)
{
    struct node n = node_begin();

    assert_tells_nothing(&n.ann, n.bob_ino, n.home, "bob");
    node_end(&n);
}

TEST(nor_of_a_file_that_it_has_not_opened)
{
    struct node n = node_begin();
    const fs_ino file = make_file(n.m.v, n.ann_ino, "f");

    assert_int_equal(k_lookup(&n.ann, TOP, "f"), file);
    subject = GUEST_FILE;
    assert_tells_nothing(&n.ann, file, 0, "");
    subject = GUEST_DIRECTORY;
    assert_tells_nothing(&n.ann, file, 0, "");
    node_end(&n);
}

TEST(nor_what_its_own_directory_is_called)
{
    struct node n = node_begin();

    assert_false(lease_of(&n.ann, false, TOP, n.home, "ann").flags & GUEST_NAME_FOUND);
    node_end(&n);
}

TEST(nor_a_name_in_a_directory_that_its_user_may_not_search)
{
    struct node n = node_begin();
    const uint64_t closed = (uint64_t)T_COUNT(k_mkdir(&n.ann, TOP, "closed", 0700));
    const uint64_t inner = (uint64_t)T_COUNT(k_mkdir(&n.ann, closed, "inner", 0700));

    assert_true(lease_of(&n.ann, false, inner, closed, "inner").flags & GUEST_NAME_FOUND);
    T_OK(k_chmod(&n.ann, closed, 0600));
    assert_false(lease_of(&n.ann, false, inner, closed, "inner").flags & GUEST_NAME_FOUND);
    node_end(&n);
}

/* So many items that name the root, the last of which lacks `cut` bytes. */
static int ask_items(struct kernel *k, uint64_t nodeid, unsigned n, const char *name, size_t cut)
{
    const struct guest_lease_in in = {.subject = subject};
    const struct guest_lease_item item = {.nodeid = TOP, .parent = TOP};
    struct enc items CLEANUP(enc_finish) = {0};

    for (unsigned i = 0; i < n; i++) {
        enc_raw(&items, &item, sizeof(item));
        enc_raw(&items, name, strlen(name) + 1);
    }
    return ASK(k, GUEST_LEASE, nodeid, &in, .data = bytes_of(items.p, items.n - cut));
}

TEST(a_malformed_request_is_refused)
{
    struct node n = node_begin();

    T_OK(ask_items(&n.ann, TOP, GUEST_LEASES_MAX, "d", 0));
    T_ERRNO(EINVAL, ask_items(&n.ann, TOP, GUEST_LEASES_MAX + 1, "d", 0));
    T_ERRNO(EINVAL, ask_items(&n.ann, TOP, 0, "d", 0));
    T_ERRNO(EINVAL, ask_items(&n.ann, TOP, 1, "d", 1));
    T_ERRNO(EINVAL, ask_items(&n.ann, TOP, 1, "..", 0));
    T_ERRNO(EINVAL, ask_items(&n.ann, n.ann_ino, 1, "d", 0));
    subject = GUEST_FILE_IF_LEASED + 1;
    T_ERRNO(EINVAL, ask_items(&n.ann, TOP, 1, "d", 0));
    subject = GUEST_DIRECTORY;
    node_end(&n);
}

T_MAIN()
