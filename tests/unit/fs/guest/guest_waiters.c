/* SPDX-License-Identifier: Apache-2.0 */
/* How many requests of guests may wait for locks. The waiters here have no threads. */
#include <sys/resource.h>
#include "fs/guest/impl.h"
#include "tests/unit/fs/guest/guest_t.h"

static struct node node;
static struct guest mounts[16]; /* each has its own certificate at first */
static struct rlimit usual;

static void limit_descriptors(rlim_t n)
{
    if (n > usual.rlim_max)
        skip();
    T_OK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){n, usual.rlim_max}));
}

static int set_up(void **state UNUSED)
{
    node = node_begin();
    for (size_t i = 0; i < ARRAY_LEN(mounts); i++)
        mounts[i] = (struct guest){.all = node.guests, .key = 100 + i};
    return getrlimit(RLIMIT_NOFILE, &usual);
}

static void end_waits(void)
{
    while (node.guests->running->len > 0) {
        g_autofree struct op *r = g_ptr_array_steal_index_fast(node.guests->running, 0);
        waiter_leave(r);
    }
}

static int tear_down(void **state UNUSED)
{
    end_waits();
    node_end(&node);
    return setrlimit(RLIMIT_NOFILE, &usual);
}

/* Adds waiters until one is refused, and returns their number. */
static unsigned fill(size_t mount, uint32_t uid)
{
    for (unsigned n = 0;; n++) {
        struct op r = {.guest = &mounts[mount], .head.uid = uid, .cancels = true};
        if (!waiter_admit(&r))
            return n;
        g_ptr_array_add(node.guests->running, g_memdup2(&r, sizeof(r)));
    }
}

static unsigned fill_mounts(size_t from, size_t to)
{
    unsigned n = 0;
    for (size_t i = from; i < to; i++)
        n += fill(i, 0);
    return n;
}

TEST_WITH(one_user_gets_500_of_a_mounts_600_places, set_up, tear_down)
{
    limit_descriptors(4096);
    assert_int_equal(fill(0, 1000), 500);
    assert_int_equal(fill(0, 1001), 100);
}

TEST_WITH(the_last_256_places_are_for_each_mounts_first_64, set_up, tear_down)
{
    limit_descriptors(10000);
    assert_int_equal(fill_mounts(0, 4) + fill(0, 1000), 2048);
    assert_int_equal(fill(4, 0), 64);
    assert_int_equal(fill_mounts(5, 16), 192);
}

TEST_WITH(one_certificate_leaves_places_to_others, set_up, tear_down)
{
    limit_descriptors(1024);
    for (size_t i = 0; i < 15; i++)
        mounts[i].key = 100;
    fill_mounts(0, 15);
    assert_true(fill(15, 0) > 0);
}

TEST_WITH(waiters_get_a_quarter_of_the_descriptors, set_up, tear_down)
{
    limit_descriptors(1024);
    assert_int_equal(fill_mounts(0, 16), 256);
    end_waits();
    assert_int_equal(fill_mounts(0, 16), 256);
}

TEST_WITH(a_free_lock_needs_no_place, set_up, tear_down)
{
    uint64_t fh;
    const uint64_t f = (uint64_t)T_COUNT(k_create(&node.ann, FUSE_ROOT_ID, "f", 0644, &fh));
    limit_descriptors(1024);
    fill_mounts(0, 16);
    T_OK(k_lock(&node.ann, FUSE_SETLKW, f, fh, 1, F_WRLCK));
    T_ERRNO(ENOLCK, k_lock(&node.ann, FUSE_SETLKW, f, fh, 2, F_WRLCK));
}

T_MAIN()
