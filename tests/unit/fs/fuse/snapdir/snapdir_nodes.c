/* SPDX-License-Identifier: Apache-2.0 */
/* The kernel's node IDs below .snap. */
#include "fs/fuse/snapdir/snapdir_nodes.h"

#include <errno.h>
#include "tests/lib/t.h"

#define MOST 1000

static void offer(void *offered, const fs_ino *ids, size_t n)
{
    g_array_append_vals(offered, ids, (guint)n);
}

TEST(a_node_is_one_inode_of_one_snapshot_below_one_snapdir)
{
    struct snapdir_nodes *t = snapdir_nodes_create(NULL, MOST, NULL, NULL);
    uint64_t id = snapdir_nodes_enter(t, (struct snapdir_key){1, 2, 3});
    assert_true(snapdir_is(id));
    assert_int_equal(snapdir_nodes_enter(t, (struct snapdir_key){1, 2, 3}), id);
    assert_int_not_equal(snapdir_nodes_enter(t, (struct snapdir_key){9, 2, 3}), id);
    assert_int_not_equal(snapdir_nodes_enter(t, (struct snapdir_key){1, 9, 3}), id);
    assert_int_not_equal(snapdir_nodes_enter(t, (struct snapdir_key){1, 2, 9}), id);
    snapdir_nodes_destroy(t);
}

TEST(it_ends_with_its_last_lookup_and_its_id_is_not_used_again)
{
    struct snapdir_nodes *t = snapdir_nodes_create(NULL, MOST, NULL, NULL);
    struct snapdir_key key = {1, 2, 3}, found;
    uint64_t id = snapdir_nodes_enter(t, key);
    (void)snapdir_nodes_enter(t, key);
    snapdir_nodes_forget(t, id, 1);
    T_OK(snapdir_nodes_find(t, id, &found));
    assert_memory_equal(&found, &key, sizeof(key));
    snapdir_nodes_forget(t, id, 1);
    assert_int_equal(snapdir_nodes_find(t, id, &found), -ESTALE);
    assert_int_not_equal(snapdir_nodes_enter(t, key), id);
    snapdir_nodes_destroy(t);
}

TEST(no_id_of_a_live_or_synthetic_inode_is_taken_for_one)
{
    assert_false(snapdir_is(0));
    assert_false(snapdir_is(FS_ROOT));
    assert_false(snapdir_is(ino_make(0, 0, INO_COUNTERS - 1)));
    assert_false(snapdir_is(ino_make(1, 1, 1)));
    assert_false(snapdir_is(UINT64_C(1) << 63 | ino_make(1, 1, 1)));
}

TEST(the_table_stays_bounded_if_the_kernel_evicts_what_it_is_offered)
{
    enum { IN_USE = MOST / 4 };
    g_autoptr(GArray) offered = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    struct snapdir_nodes *t = snapdir_nodes_create(NULL, MOST, offer, offered);
    unsigned nodes = 0;
    for (fs_ino ino = 0; ino < 20 * MOST; ino++) {
        (void)snapdir_nodes_enter(t, (struct snapdir_key){1, 1, ino});
        nodes++;
        for (guint i = 0; i < offered->len; i++) {
            struct snapdir_key key;
            uint64_t id = g_array_index(offered, uint64_t, i);
            T_OK(snapdir_nodes_find(t, id, &key));
            if (key.ino < IN_USE)
                continue;
            snapdir_nodes_forget(t, id, 1);
            nodes--;
        }
        g_array_set_size(offered, 0);
        assert_in_range(nodes, 1, MOST * 3 / 2);
    }
    snapdir_nodes_destroy(t);
}

T_MAIN()
