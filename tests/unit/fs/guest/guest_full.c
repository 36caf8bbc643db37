/* SPDX-License-Identifier: Apache-2.0 */
/* A mount meets the limits of a node: on mounts, and on open files. */
#include "tests/unit/fs/guest/failover_t.h"

#include "cluster/base/clock.h"

#define OTHERS 100 /* the first number of the other mounts */

/* Another mount with the program's certificate. */
static struct kernel other_at(uint32_t node, uint64_t number)
{
    struct kernel k = kernel_of(&observer, "/home", number);

    k.guests = servers[node].guests;
    return k;
}

/* Adds mounts that send this request, until the node refuses one. Returns how many it has taken. */
static unsigned add_mounts(uint32_t node, uint64_t key, uint32_t opcode)
{
    static uint64_t number = OTHERS;
    const struct fuse_getattr_in in = {0};

    for (unsigned taken = 0;; taken++) {
        struct kernel k = other_at(node, number++);
        k.key = key;
        const int rc =
            ask(&k, opcode, TOP, &in, opcode == FUSE_GETATTR ? sizeof(in) : 0, (struct texts){0});
        kernel_end(&k);
        if (rc == -EUSERS)
            return taken;
        T_OK(rc);
    }
}

static void fill(uint32_t node)
{
    (void)add_mounts(node, program.key, FUSE_STATFS);
}

/* --- the node --- */

TEST_WITH(a_full_node_settles_for_a_mount_that_has_left_it, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "old"));
    for (uint64_t key = 1; add_mounts(1, key, FUSE_STATFS) > 0; key++)
        ;
    servers[1].state = HIDDEN;
    T_COUNT(k_mkdir(&program, TOP, "d", 0755));
}

TEST_WITH(a_forwarded_request_cannot_reach_files, set_up, tear_down)
{
    const struct fuse_in_header h = {.len = sizeof(h), .opcode = FUSE_READLINK, .nodeid = TOP};
    struct enc answer CLEANUP(enc_finish) = {0};

    guests_serve_forwarded(servers[1].guests, bytes_of(&h, sizeof(h)), &answer);
    assert_int_equal(relay_error_of(enc_view(&answer)), ENOSYS);
}

static void let_half_a_minute_pass(uint32_t node)
{
    guests_tick(servers[node].guests, clock_mono_ns() + GUEST_SILENCE_MS * UINT64_C(500000));
}

TEST_WITH(a_full_node_soon_frees_the_place_of_a_mount_that_has_only_checked_it, set_up, tear_down)
{
    assert_int_equal(add_mounts(2, program.key, FUSE_GETATTR), GUESTS_MAX_OF_KEY);
    let_half_a_minute_pass(2);
    assert_true(add_mounts(2, program.key, FUSE_GETATTR) > 0);
}

TEST_WITH(a_full_node_keeps_the_places_of_mounts_that_use_it, set_up, tear_down)
{
    fill(1);
    let_half_a_minute_pass(1);
    assert_int_equal(add_mounts(1, program.key, FUSE_GETATTR), 0);
}

/* --- the search --- */

TEST_WITH(a_failover_passes_over_a_full_node, set_up, tear_down)
{
    fill(2);
    servers[1].state = STOPPED;
    T_COUNT(k_lookup(&program, TOP, "f"));
    assert_int_equal(relay_nodes_current(nodes), 3);
}

static void lose_place(void)
{
    guests_tick(servers[1].guests, UINT64_MAX);
    fill(1);
}

TEST_WITH(a_change_that_a_full_node_refuses_is_made_by_another, set_up, tear_down)
{
    lose_place();
    T_COUNT(k_mkdir(&program, TOP, "d", 0755));
    assert_int_equal(relay_nodes_current(nodes), 2);
}

static unsigned requests_until_room;

static void make_room_later(void)
{
    if (requests_until_room-- > 0)
        before_request = make_room_later;
    else
        guests_tick(servers[3].guests, UINT64_MAX);
}

TEST_WITH(a_mount_waits_while_all_nodes_are_full, set_up, tear_down)
{
    lose_place();
    fill(2);
    fill(3);
    requests_until_room = 1 + NODES;
    before_request = make_room_later;
    T_COUNT(k_lookup(&program, TOP, "f"));
    assert_int_equal(relay_nodes_current(nodes), 3);
}

TEST_WITH(a_new_mount_names_the_limit_if_all_nodes_are_full, set_up, tear_down)
{
    struct relay_nodes *late = relay_nodes_create(NULL, NULL);
    struct errmsg msg = {0};
    int error;

    for (uint32_t node = 1; node <= NODES; node++)
        fill(node);
    assert_int_equal(relay_nodes_find(late, 0, &error, &msg), -ERR_TOO_BIG);
    assert_non_null(strstr(msg.text, "at most 32 guests of one certificate"));
    relay_nodes_destroy(late);
}

/* Counts where new mounts go instead of node 1. only_named: the one node of their configuration; or 0. */
static void count_choices(uint32_t only_named, unsigned ret[NODES + 1])
{
    for (unsigned i = 0; i < 64; i++) {
        struct relay_nodes *n = relay_nodes_create(NULL, NULL);
        struct relay_choice choice = {0};
        if (only_named) {
            n->named[0] = only_named;
            n->n_named = 1;
        }
        n->last = 1;
        T_OK(relay_search(n, 1, NULL, &choice, NULL));
        ret[choice.node]++;
        n->node = choice.node; /* so that it gives the place back */
        relay_nodes_destroy(n);
    }
}

TEST_WITH(the_guests_of_a_node_spread_over_the_others, set_up, tear_down)
{
    unsigned guests[NODES + 1] = {0};

    count_choices(0, guests);
    assert_true(guests[2] > 0 && guests[3] > 0);
}

TEST_WITH(they_also_spread_over_nodes_that_they_have_learned, set_up, tear_down)
{
    unsigned guests[NODES + 1] = {0};

    count_choices(1, guests);
    assert_true(guests[2] > 0 && guests[3] > 0);
}

TEST_WITH(a_node_of_the_configuration_comes_before_a_learned_one, set_up, tear_down)
{
    unsigned guests[NODES + 1] = {0};

    count_choices(3, guests);
    assert_int_equal(guests[2], 0);
}

/* --- open files --- */

static void open_all(struct kernel *k)
{
    const struct fuse_open_in in = {0};
    int rc;

    while ((rc = ASK(k, FUSE_OPENDIR, TOP, &in, NULL)) == 0)
        ;
    T_ERRNO(ENFILE, rc);
}

TEST_WITH(an_open_beyond_the_limit_truncates_nothing, set_up, tear_down)
{
    uint64_t more;

    T_OK(k_write(&program, f, fh, "text"));
    open_all(&program);
    T_ERRNO(ENFILE, k_open(&program, f, O_WRONLY | O_TRUNC, &more));
    assert_string_equal(k_read(&program, f, fh), "text");
}

TEST_WITH(an_open_beyond_the_limit_creates_nothing, set_up, tear_down)
{
    uint64_t more;

    open_all(&program);
    T_ERRNO(ENFILE, (int)k_create(&program, TOP, "g", 0644, &more));
    T_ERRNO(ENOENT, (int)k_lookup(&program, TOP, "g"));
}

TEST_WITH(an_open_file_is_reopened_where_its_certificate_may_open_no_more, set_up, tear_down)
{
    T_OK(k_write(&program, f, fh, "text"));
    T_OK(k_flush(&program, f, fh, 1));
    T_OK(k_release(&program, f, fh));
    T_OK(k_open(&program, f, O_RDONLY, &fh));
    for (unsigned i = 0; i < HANDLES_OF_KEY / HANDLES_MAX; i++) {
        struct kernel k = other_at(2, i);
        open_all(&k);
        kernel_end(&k);
    }
    servers[1].state = STOPPED;
    assert_string_equal(k_read(&program, f, fh), "text");
}

T_MAIN()
