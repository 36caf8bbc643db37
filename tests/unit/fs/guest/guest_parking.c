/* SPDX-License-Identifier: Apache-2.0 */
/* A guest's locks and unlinked files pass from one node to the next (parking.c, resume.c). */
#include "cluster/base/level.h"
#include "fs/guest/impl.h"
#include "tests/unit/fs/guest/parking_t.h"

#define MOVE_TEST(name) TEST_WITH(name, set_up, tear_down)

static void unlink_file(void)
{
    T_OK(ASK_OF(&ann, FUSE_UNLINK, TOP, "f"));
}

static struct move_request request_of(struct luggage l)
{
    g_bytes_unref(l.list);
    return (struct move_request){l.parking.ticket, ann.key};
}

/* --- locks --- */

MOVE_TEST(a_lock_moves_with_its_file_and_its_owner_can_end_it)
{
    lock_file();
    const struct luggage l = park(&ann);
    assert_false(is_free(f, 0));
    assert_int_equal(resume(&ann, l, 2), 1);
    tick_after(1, 0);
    assert_int_equal(guests_count_parked(servers[1].guests), 0);
    assert_false(is_free(f, 0));
    assert_string_equal(k_read(&ann, f, fh), "text");
    T_ERRNO(EAGAIN, k_lock(&ann, FUSE_SETLK, f, fh, OWNER + 1, F_RDLCK));
    T_OK(k_lock(&ann, FUSE_SETLK, f, fh, OWNER, F_UNLCK));
    assert_true(is_free(f, 0));
}

MOVE_TEST(the_reply_has_the_state_of_the_file_on_both_nodes)
{
    const struct fuse_getattr_in in = {.getattr_flags = GUEST_WANTS_STATES};
    const struct {
        struct fuse_in_header head;
        struct fuse_getattr_in in;
    } request = {{.len = sizeof(request), .opcode = FUSE_GETATTR, .nodeid = f}, in};
    struct enc answer CLEANUP(enc_finish) = {0};
    struct guest_file_state before;
    struct guest_resumed out;
    lock_file();
    guests_serve(ann.guests, ann.key, ann.mount, &ann.rights, bytes_of(&request, sizeof(request)),
                 &answer);
    memcpy(&before, answer.p + answer.n - sizeof(before), sizeof(before));
    assert_int_equal(move(&ann, 2), 1);
    memcpy(&out, answer_of(&ann).p, sizeof(out));
    assert_int_equal(out.handle, fh);
    assert_int_equal(out.left_opening, before.opening);
    assert_true(out.state.opening && out.state.locked && !out.state.lock_lost);
}

MOVE_TEST(each_moved_lock_ends_with_its_own_process_or_open_file)
{
    uint64_t second;
    T_OK(k_open(&ann, f, O_RDWR, &second));
    T_OK(lock_range(&ann, f, fh, 1, F_WRLCK, 0, 0));
    T_OK(lock_range(&ann, f, fh, 2, F_RDLCK, 1, 1));
    T_OK(lock_range(&ann, f, second, 3, F_WRLCK, 2, 2));
    assert_int_equal(move(&ann, 2), 2);
    T_OK(k_flush(&ann, f, fh, 1));
    assert_true(is_free(f, 0) && !is_free(f, 1) && !is_free(f, 2));
    T_OK(k_release(&ann, f, second));
    assert_true(!is_free(f, 1) && is_free(f, 2));
}

MOVE_TEST(an_flock_moves_too)
{
    struct fuse_lk_in in = {.fh = fh, .lk.type = F_WRLCK, .lk_flags = FUSE_LK_FLOCK};
    const struct volume_lock lock = {.flock = true, .owner = 1, .end = UINT64_MAX, .type = F_RDLCK};
    T_OK(ASK(&ann, FUSE_SETLK, f, &in, NULL));
    assert_int_equal(move(&ann, 2), 1);
    T_ERRNO(EAGAIN, volume_setlk(rival.m.v, f, &lock, false));
    in.lk.type = F_UNLCK;
    T_OK(ASK(&ann, FUSE_SETLK, f, &in, NULL));
    T_OK(volume_setlk(rival.m.v, f, &lock, false));
}

MOVE_TEST(files_move_on_and_back_and_to_the_same_node)
{
    const uint32_t way[] = {2, 3, 1, 1, 2, 1};
    lock_file();
    unlink_file();
    for (unsigned i = 0; i < ARRAY_LEN(way); i++) {
        assert_int_equal(move(&ann, way[i]), 1);
        assert_false(is_free(f, 0));
    }
    finish_questions();
    assert_string_equal(k_read(&ann, f, fh), "text");
    T_OK(k_lock(&ann, FUSE_SETLK, f, fh, OWNER, F_UNLCK));
    assert_true(is_free(f, 0));
}

MOVE_TEST(a_workstations_file_is_checked_as_its_opener)
{
    const struct id_ranges team = {.n = 1, .at = {{1000, 1999}}};
    struct kernel desk = other_mount(2);
    uint64_t handle;
    T_OK(k_chmod(&ann, f, 0600));
    desk.rights.uid = desk.rights.gid = ID_NOBODY;
    desk.rights.uids = desk.rights.gids = team;
    desk.uid = desk.gid = 1000;
    T_OK(k_open(&desk, f, O_RDWR, &handle));
    T_OK(k_lock(&desk, FUSE_SETLK, f, handle, OWNER, F_WRLCK));
    desk.uid = desk.gid = 0; /* as in the mount's own requests */
    assert_int_equal(move(&desk, 2), 1);
    assert_int_equal(move(&desk, 3), 1);
    kernel_end(&desk);
}

MOVE_TEST(a_lock_moves_while_the_old_node_has_the_delegation)
{
    for (unsigned i = 0; i < 20; i++)
        T_OK(k_lock(&ann, FUSE_SETLK, f, fh, OWNER, i % 2 ? F_WRLCK : F_UNLCK));
    assert_int_equal(move(&ann, 2), 1);
    assert_false(is_free(f, 0));
}

MOVE_TEST(two_guests_that_share_a_lock_move_apart_and_together)
{
    struct kernel bea = other_mount(2);
    uint64_t hers;
    T_OK(k_open(&bea, f, O_RDWR, &hers));
    T_OK(k_lock(&ann, FUSE_SETLK, f, fh, OWNER, F_RDLCK));
    T_OK(k_lock(&bea, FUSE_SETLK, f, hers, OWNER, F_RDLCK));
    unlink_file();
    assert_int_equal(move(&ann, 2), 1);
    T_OK(k_write(&bea, f, hers, "hers"));
    assert_int_equal(move(&bea, 3), 1);
    T_ERRNO(EAGAIN, k_lock(&ann, FUSE_SETLK, f, fh, OWNER, F_WRLCK));
    assert_int_equal(move(&ann, 3), 1);
    T_ERRNO(EAGAIN, k_lock(&bea, FUSE_SETLK, f, hers, OWNER, F_WRLCK));
    T_OK(k_release(&bea, f, hers));
    finish_questions();
    assert_false(is_free(f, 0));
    assert_string_equal(k_read(&ann, f, fh), "hers");
    lock_file();
    kernel_end(&bea);
}

MOVE_TEST(the_state_is_withheld_while_an_aborted_change_may_land)
{
    lock_file();
    T_OK(k_flush(&ann, f, fh, 1));
    fake_fail_write(servers[1].m.client, 1, -ERR_CANCELED);
    T_ERRNO(EINTR, k_chmod(&ann, f, 0600));
    const struct move_request in = request_of(park(&ann));
    T_ERRNO(EAGAIN, ask_as_node(1, GUEST_FETCH, in, NULL));
    fake_finish_write(servers[1].m.client);
    T_OK(ask_as_node(1, GUEST_FETCH, in, NULL));
}

static void park_and_fetch(void *kernel)
{
    T_OK(ask_as_node(1, GUEST_FETCH, request_of(park(kernel)), NULL));
}

/* A sweep may search for seconds. */
MOVE_TEST(it_is_given_out_during_the_sweep_of_another_mount)
{
    struct kernel bea = other_mount(2);
    uint64_t gh, g = (uint64_t)T_COUNT(k_create(&bea, TOP, "g", 0644, &gh));
    T_OK(k_lock(&bea, FUSE_SETLK, g, gh, OWNER, F_WRLCK));
    T_OK(volume_rename(rival.m.v, rival.ann_ino, "f", rival.ann_ino, "renamed", 0, &root));
    fake_after_read(servers[1].m.client, park_and_fetch, &bea);
    tick_after(1, 5000);
    assert_int_equal(guests_count_parked(ann.guests), 1);
    kernel_end(&bea);
}

/* Node 2 has not noticed that the mount left it for node 1. */
MOVE_TEST(a_handle_of_an_earlier_stay_is_replaced)
{
    const struct luggage l = park(&ann);
    g_bytes_ref(l.list);
    (void)resume(&ann, l, 2);
    (void)resume(&ann, l, 1);
    lock_file();
    assert_int_equal(move(&ann, 2), 1);
    assert_false(is_free(f, 0));
}

/* --- unlinked files --- */

MOVE_TEST(a_file_that_another_mount_has_unlinked_lasts_until_its_close_on_the_next_node)
{
    const uint64_t forget = 9;
    T_OK(volume_unlink(rival.m.v, rival.ann_ino, "f", &root));
    assert_int_equal(move(&ann, 2), 1);
    finish_questions();
    assert_string_equal(k_read(&ann, f, fh), "text");
    T_OK(k_release(&ann, f, fh));
    T_OK(ASK(&ann, FUSE_FORGET, f, &forget, NULL));
    T_EVENTUALLY(!exists(f));
}

MOVE_TEST(a_locked_file_may_lose_its_name_during_the_move)
{
    lock_file();
    const struct luggage l = park(&ann);
    T_OK(volume_unlink(rival.m.v, rival.ann_ino, "f", &root));
    assert_int_equal(resume(&ann, l, 2), 1);
    assert_string_equal(k_read(&ann, f, fh), "text");
}

MOVE_TEST(a_temporary_file_can_get_its_name_on_the_next_node)
{
    const struct fuse_create_in in = {.flags = O_RDWR, .mode = S_IFREG | 0600};
    T_OK(ASK(&ann, FUSE_TMPFILE, TOP, &in, "/"));
    const struct fuse_link_in link = {.oldnodeid = get_le64(answer_of(&ann).p)};
    assert_int_equal(move(&ann, 2), 1);
    T_OK(ASK(&ann, FUSE_LINK, TOP, &link, "named"));
}

/* --- what stays behind --- */

MOVE_TEST(without_locks_or_unlinked_files_nothing_is_parked)
{
    const struct luggage l = park(&ann);
    assert_int_equal(l.parking.ticket, 0);
    assert_int_equal(guests_count_parked(servers[1].guests), 0);
    assert_int_equal(resume(&ann, l, 2), 0);
    assert_string_equal(k_read(&ann, f, fh), "text");
}

static void move_out(void)
{
    T_OK(volume_rename(rival.m.v, rival.ann_ino, "f", rival.bob_ino, "f", 0, &root));
}

static void check_lost(void)
{
    uint64_t again;
    T_ERRNO(EIO, k_write(&ann, f, fh, "x"));
    T_ERRNO(ESTALE, k_open(&ann, f, O_RDONLY, &again));
}

MOVE_TEST(a_file_that_has_left_the_subtree_stays_behind)
{
    lock_file();
    move_out();
    assert_int_equal(move(&ann, 2), 0);
    check_lost();
    assert_true(is_free(f, 0));
}

MOVE_TEST(so_does_one_that_leaves_it_during_the_move)
{
    lock_file();
    const struct luggage l = park(&ann);
    move_out();
    assert_int_equal(resume(&ann, l, 2), 0);
    check_lost();
    tick_after(1, 0);
    assert_true(is_free(f, 0));
}

MOVE_TEST(and_one_that_was_seen_outside_before_it_was_unlinked)
{
    move_out();
    T_ERRNO(EIO, k_write(&ann, f, fh, "x"));
    T_OK(volume_unlink(rival.m.v, rival.bob_ino, "f", &root));
    assert_int_equal(move(&ann, 2), 0);
    check_lost();
}

MOVE_TEST(and_a_detached_link)
{
    struct volume_attr a;
    T_OK(volume_link(rival.m.v, f, rival.bob_ino, "f", &root, &a));
    lock_file();
    unlink_file();
    guests_note_parking(ann.guests, ann.key, ann.mount, true);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 1);
    assert_int_equal(move(&ann, 2), 0);
    check_lost();
}

MOVE_TEST(one_handle_with_a_loss_keeps_its_whole_file_behind_and_no_other)
{
    const struct fuse_fsync_in in = {.fh = fh};
    uint64_t second, g, gh;
    fake_full(rival.cluster, true);
    T_OK(k_write(&ann, f, fh, "a text that is lost"));
    T_ERRNO(ENOSPC, ASK(&ann, FUSE_FSYNC, f, &in, NULL));
    fake_full(rival.cluster, false);
    T_OK(k_open(&ann, f, O_RDWR, &second));
    T_OK(k_lock(&ann, FUSE_SETLK, f, second, OWNER, F_WRLCK));
    g = (uint64_t)T_COUNT(k_create(&ann, TOP, "g", 0644, &gh));
    T_OK(k_lock(&ann, FUSE_SETLK, g, gh, OWNER, F_WRLCK));
    assert_int_equal(move(&ann, 2), 1);
    T_ERRNO(EIO, k_write(&ann, f, second, "x"));
    assert_true(is_free(f, 0) && !is_free(g, 0));
}

MOVE_TEST(so_does_one_handle_that_the_next_node_may_not_open)
{
    const struct volume_attr to = {.uid = 1001};
    struct volume_attr a;
    uint64_t readers[8]; /* some come before the writer */
    for (unsigned i = 0; i < ARRAY_LEN(readers); i++)
        T_OK(k_open(&ann, f, O_RDONLY, &readers[i]));
    lock_file();
    T_OK(volume_setattr(rival.m.v, f, &root, VOLUME_UID, &to, &a));
    assert_int_equal(move(&ann, 2), 0);
    for (unsigned i = 0; i < ARRAY_LEN(readers); i++)
        T_ERRNO(EIO, k_flush(&ann, f, readers[i], 1));
    assert_true(is_free(f, 0));
}

MOVE_TEST(a_lock_that_has_ended_with_the_session_does_not_come_back)
{
    lock_file();
    T_OK(k_flush(&ann, f, fh, 1));
    fake_expire(servers[1].m.client);
    assert_int_equal(move(&ann, 2), 0);
    T_ERRNO(EIO, k_write(&ann, f, fh, "x"));
}

static int lose_confirmation(uint32_t opcode, bool is_reply)
{
    return opcode == GUEST_CONFIRM && is_reply ? -EHOSTUNREACH : 0;
}

MOVE_TEST(without_the_confirmation_nothing_has_moved)
{
    lock_file();
    unlink_file();
    on_network = lose_confirmation;
    const struct luggage l = park(&ann);
    assert_int_equal(resume(&ann, l, 2), 0);
    check_lost();
    assert_true(is_free(f, 0));
}

static int end_old_session(uint32_t opcode, bool is_reply)
{
    if (opcode == GUEST_FETCH && is_reply)
        fake_expire(servers[1].m.client);
    return 0;
}

MOVE_TEST(nor_after_the_end_of_the_old_session)
{
    lock_file();
    unlink_file();
    on_network = end_old_session;
    assert_int_equal(move(&ann, 2), 0);
    check_lost();
}

/* --- tickets --- */

MOVE_TEST(a_wrong_ticket_or_that_of_another_certificate_moves_and_drops_nothing)
{
    struct kernel thief = other_mount(ann.mount);
    lock_file();
    struct luggage l = park(&ann), wrong = l;
    wrong.parking.ticket ^= 2;
    thief.key++;
    for (unsigned i = 0; i < 4; i++)
        g_bytes_ref(l.list);
    unpark(&thief, l);
    unpark(&ann, wrong);
    assert_int_equal(resume(&thief, l, 2), 0);
    assert_int_equal(resume(&ann, wrong, 2), 0);
    T_ERRNO(EIO, k_write(&thief, f, fh, "x"));
    assert_int_equal(resume(&ann, l, 2), 1);
    kernel_end(&thief);
}

MOVE_TEST(the_state_is_given_out_once_and_confirmed_once_after_that)
{
    lock_file();
    const struct move_request in = request_of(park(&ann));
    T_ERRNO(ENOENT, ask_as_node(1, GUEST_CONFIRM, in, NULL));
    T_OK(ask_as_node(1, GUEST_FETCH, in, NULL));
    T_ERRNO(ENOENT, ask_as_node(1, GUEST_FETCH, in, NULL));
    T_OK(ask_as_node(1, GUEST_CONFIRM, in, NULL));
    T_ERRNO(ENOENT, ask_as_node(1, GUEST_CONFIRM, in, NULL));
}

MOVE_TEST(a_used_ticket_gives_no_second_holder)
{
    struct kernel twin = other_mount(ann.mount);
    unlink_file();
    const struct luggage l = park(&ann);
    g_bytes_ref(l.list);
    assert_int_equal(resume(&ann, l, 2), 1);
    assert_int_equal(resume(&twin, l, 3), 0);
    T_ERRNO(EIO, k_write(&twin, f, fh, "x"));
    T_OK(k_write(&ann, f, fh, "x"));
    kernel_end(&twin);
}

MOVE_TEST(a_guest_cannot_ask_what_nodes_ask)
{
    lock_file();
    const struct move_request in = request_of(park(&ann));
    T_ERRNO(ENOSYS, ASK(&ann, GUEST_FETCH, TOP, &in, NULL));
    T_OK(ask_as_node(1, GUEST_FETCH, in, NULL));
    T_ERRNO(ENOSYS, ASK(&ann, GUEST_CONFIRM, TOP, &in, NULL));
}

/* --- the parked state --- */

MOVE_TEST(later_requests_find_an_empty_mount)
{
    lock_file();
    const struct luggage l = park(&ann);
    T_ERRNO(EIO, k_lock(&ann, FUSE_SETLK, f, fh, OWNER, F_UNLCK));
    T_OK(ASK_OF(&ann, FUSE_DESTROY, TOP, NULL));
    assert_int_equal(resume(&ann, l, 2), 1);
}

MOVE_TEST(the_guest_can_drop_it)
{
    lock_file();
    unpark(&ann, park(&ann));
    assert_true(is_free(f, 0));
}

MOVE_TEST(it_expires)
{
    const uint64_t before_ns = clock_deadline(GUEST_PARKED_MS);
    lock_file();
    const struct luggage l = park(&ann);
    guests_tick(ann.guests, before_ns);
    assert_false(is_free(f, 0));
    tick_after(1, GUEST_PARKED_MS);
    assert_true(is_free(f, 0));
    assert_int_equal(resume(&ann, l, 2), 0);
}

MOVE_TEST(a_mount_has_only_one)
{
    uint64_t g, gh;
    lock_file();
    (void)request_of(park(&ann));
    g = (uint64_t)T_COUNT(k_create(&ann, TOP, "g", 0644, &gh));
    T_OK(k_lock(&ann, FUSE_SETLK, g, gh, OWNER, F_WRLCK));
    (void)request_of(park(&ann));
    assert_true(is_free(f, 0) && !is_free(g, 0));
}

MOVE_TEST(below_level_11_a_mount_cannot_park)
{
    const struct guest_leave_in in = {.force = true};
    lock_file();
    fake_level(rival.cluster, LEVEL_OLDEST);
    T_ERRNO(ENOSYS, ASK(&ann, GUEST_PARK, TOP, &in, NULL));
    T_OK(k_write(&ann, f, fh, "x"));
}

MOVE_TEST(a_mount_counts_as_locking_unless_its_locks_would_move)
{
    lock_file();
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 1);
    guests_note_parking(ann.guests, ann.key, ann.mount, true);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 0);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, false), 1);
    fake_level(rival.cluster, LEVEL_OLDEST);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 1);
}

/* --- limits --- */

struct traveller {
    struct kernel k;
    uint64_t handle;
    struct luggage luggage;
    uint32_t to;
    unsigned moved;
    pthread_t thread;
};

/* Each locks one byte of "f". They take all places of the certificate. */
static void park_all(struct traveller *all)
{
    T_OK(ASK_OF(&ann, FUSE_DESTROY, TOP, NULL));
    for (unsigned i = 0; i < GUESTS_MAX_OF_KEY; i++) {
        all[i] = (struct traveller){.k = other_mount(100 + i)};
        T_OK(k_open(&all[i].k, f, O_RDWR, &all[i].handle));
        T_OK(lock_range(&all[i].k, f, all[i].handle, OWNER, F_WRLCK, i, i));
    }
    for (unsigned i = 0; i < GUESTS_MAX_OF_KEY; i++)
        all[i].luggage = park(&all[i].k);
}

static void *travel(void *arg)
{
    struct traveller *t = arg;
    t->moved = resume(&t->k, t->luggage, t->to);
    return NULL;
}

MOVE_TEST(all_mounts_of_a_certificate_keep_their_places_and_move_at_once)
{
    struct traveller all[GUESTS_MAX_OF_KEY];
    park_all(all);
    T_ERRNO(EUSERS, (int)k_lookup(&ann, TOP, "f"));
    for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
        all[i].to = 1 + i % NODES;
        T_OK(pthread_create(&all[i].thread, NULL, travel, &all[i]));
    }
    for (unsigned i = 0; i < ARRAY_LEN(all); i++)
        T_OK(pthread_join(all[i].thread, NULL));
    tick_after(1, 0);
    for (unsigned i = 0; i < ARRAY_LEN(all); i++) {
        assert_int_equal(all[i].moved, 1);
        assert_false(is_free(f, i));
        T_OK(k_release(&all[i].k, f, all[i].handle));
        assert_true(is_free(f, i));
        kernel_end(&all[i].k);
    }
}

MOVE_TEST(parked_handles_count_for_their_certificate)
{
    uint64_t handle;
    T_OK(ASK_OF(&ann, FUSE_DESTROY, TOP, NULL));
    for (uint64_t mount = 0; mount < HANDLES_OF_KEY / HANDLES_MAX; mount++) {
        struct kernel k = other_mount(100 + mount);
        for (unsigned i = 0; i < HANDLES_MAX; i++)
            T_OK(k_open(&k, f, O_RDONLY, &handle));
        T_OK(k_lock(&k, FUSE_SETLK, f, handle, OWNER, F_RDLCK));
        (void)request_of(park(&k));
        kernel_end(&k);
    }
    T_ERRNO(ENFILE, k_open(&ann, f, O_RDONLY, &handle));
}

/* Parks Ann's mount, and counts what the next node would get. */
static struct moved_file sum_of_state(unsigned *ret_files)
{
    struct enc state CLEANUP(enc_finish) = {0};
    struct moved_file sum = {0}, file;
    T_OK(ask_as_node(1, GUEST_FETCH, request_of(park(&ann)), &state));
    *ret_files = 0;
    for (size_t at = sizeof(struct fuse_out_header) + sizeof(struct moved_mount); at < state.n;) {
        memcpy(&file, state.p + at, sizeof(file));
        at += sizeof(file) + file.n_handles * sizeof(struct moved_handle) +
              file.n_owners * sizeof(struct moved_owner) + (size_t)file.n_ranges * LOCK_RECORD;
        sum.n_ranges += file.n_ranges;
        ++*ret_files;
    }
    return sum;
}

/* Creates a file, and locks so many bytes that are apart. */
static void add_file(unsigned ranges)
{
    static unsigned number;
    g_autofree char *name = g_strdup_printf("%u", number++);
    uint64_t handle, ino = (uint64_t)T_COUNT(k_create(&ann, TOP, name, 0644, &handle));
    for (uint64_t i = 0; i < ranges; i++)
        T_OK(lock_range(&ann, ino, handle, OWNER, F_WRLCK, 2 * i, 2 * i));
}

MOVE_TEST(of_too_many_files_the_locked_ones_move_first)
{
    unsigned files;
    unlink_file();
    for (unsigned i = 0; i < PARKED_FILES_MAX; i++)
        add_file(1);
    guests_note_parking(ann.guests, ann.key, ann.mount, true);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 0);
    add_file(1);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 1);
    assert_int_equal(sum_of_state(&files).n_ranges, PARKED_FILES_MAX);
    assert_int_equal(files, PARKED_FILES_MAX);
}

MOVE_TEST(a_file_whose_ranges_do_not_all_fit_stays_behind)
{
    const unsigned each = 100, fit = PARKED_RANGES_MAX / each;
    unsigned files;
    for (unsigned i = 0; i <= fit; i++)
        add_file(each);
    guests_note_parking(ann.guests, ann.key, ann.mount, true);
    assert_int_equal(guests_count_locking(ann.guests, UINT64_MAX, true), 1);
    assert_int_equal(sum_of_state(&files).n_ranges, fit * each);
}

/* --- slow disks: a move has no time for a write after each other --- */

static void await_another_claim(void *arg UNUSED)
{
    T_EVENTUALLY(guests_count_locking(servers[2].guests, UINT64_MAX, false) == 1);
}

MOVE_TEST(a_claim_does_not_wait_for_that_of_another_file)
{
    lock_file();
    add_file(1);
    const struct luggage l = park(&ann);
    fake_before_write(servers[2].m.v->client, 1, await_another_claim, NULL);
    assert_int_equal(resume(&ann, l, 2), 2);
}

MOVE_TEST(the_old_node_sends_no_unlock_for_what_has_moved)
{
    lock_file();
    assert_int_equal(resume(&ann, park(&ann), 2), 1);
    const unsigned writes = fake_writes(servers[1].m.v->client);
    tick_after(1, 0);
    assert_int_equal(guests_count_parked(servers[1].guests), 0);
    assert_int_equal(fake_writes(servers[1].m.v->client), writes);
    assert_false(volume_is_open(servers[1].m.v, f));
}

MOVE_TEST(the_search_takes_no_time_from_the_claims)
{
    lock_file();
    const struct move_request in = request_of(park(&ann));
    const uint64_t first_due_ns = clock_deadline(GUEST_PARKED_MS);
    T_OK(ask_as_node(1, GUEST_FETCH, in, NULL));
    guests_tick(ann.guests, first_due_ns);
    assert_false(is_free(f, 0));
    tick_after(1, GUEST_PARKED_MS);
    assert_true(is_free(f, 0));
}

MOVE_TEST(a_stopping_node_promises_no_time_beyond_its_end)
{
    struct enc reply CLEANUP(enc_finish) = {0};

    lock_file();
    const struct move_request in = request_of(park(&ann));
    guests_note_end(ann.guests, clock_deadline(3000));
    T_OK(ask_as_node(1, GUEST_FETCH, in, &reply));
    const size_t at = sizeof(struct fuse_out_header) + offsetof(struct moved_mount, left_ms);
    assert_in_range(get_le32(reply.p + at), 0, 3000);
}

MOVE_TEST(the_next_node_needs_no_recall)
{
    for (unsigned i = 0; i < 20; i++)
        T_OK(k_lock(&ann, FUSE_SETLK, f, fh, OWNER, i % 2 ? F_WRLCK : F_UNLCK));
    const struct luggage l = park(&ann);
    const unsigned writes = fake_writes(servers[2].m.v->client);
    assert_int_equal(resume(&ann, l, 2), 1);
    assert_int_equal(fake_writes(servers[2].m.v->client), writes + 1);
}

T_MAIN()
