/* SPDX-License-Identifier: Apache-2.0 */
/* Which node IDs the kernel gets; the test is the kernel, /proc, the volume and the clock. */
#include "cluster/base/clock.h"
#include "fs/fuse/base/caller.h"
#include "fs/fuse/kcache/kcache_impl.h"
#include "fs/schema/schema.h"
#include "tests/lib/t.h"

#define THREAD 77
#define INO(n) (UINT64_C(1) << INO_COUNTER_BITS | (n))
#define OLD    INO(1)
#define NEW    INO(2)
#define MOVED  INO(3)
#define OTHER  INO(4)
#define F      INO(5)
#define G      INO(6)

static uint64_t now_ns = 1000000000;
static struct caller_call call;
static fs_ino unreferenced;
static bool keeps;
static bool stalled; /* threads have not taken their answers */

uint64_t clock_mono_ns(void)
{
    return now_ns;
}

struct caller_call caller_call(pid_t pid UNUSED)
{
    return call;
}

bool caller_may_await_answer(pid_t pid UNUSED)
{
    return stalled;
}

void volume_unref(struct volume *v UNUSED, fs_ino ino, uint64_t count UNUSED)
{
    unreferenced = ino;
}

bool volume_is_referenced(struct volume *v UNUSED, fs_ino ino)
{
    return ino != unreferenced;
}

static uint64_t look_by(struct node_ids *n, uint32_t pid, uint64_t parent, const char *name,
                        fs_ino ino)
{
    const struct node_entry e = {
        .pid = pid, .parent = parent, .name = name, .ino = ino, .is_dir = ino < F};
    (void)node_ids_resolve(n, pid, parent);
    return node_ids_enter(n, &e, &keeps);
}

static uint64_t look(struct node_ids *n, uint64_t parent, const char *name, fs_ino ino)
{
    return look_by(n, THREAD, parent, name, ino);
}

static void next_call(unsigned kind)
{
    call.kind = kind;
    call.id = kind == CALL_UNKNOWN ? 0 : call.id + 1;
}

/* The kernel has /old, /new and /old/d. */
static struct node_ids *tree(void)
{
    struct node_ids *n =
        node_ids_create((struct volume *)&unreferenced /* only the two above see it */);
    unreferenced = 0;
    stalled = false;
    assert_int_equal(look(n, FS_ROOT, "old", OLD), OLD);
    assert_int_equal(look(n, FS_ROOT, "new", NEW), NEW);
    assert_int_equal(look(n, OLD, "d", MOVED), MOVED);
    assert_true(keeps);
    next_call(CALL_OTHER);
    return n;
}

static void assert_alias(struct node_ids *n, uint64_t id, fs_ino ino)
{
    assert_int_not_equal(id, ino);
    assert_int_equal(node_ids_resolve(n, 0, id), ino);
    assert_false(keeps);
}

TEST(a_moved_directory_keeps_its_node_if_the_kernel_takes_the_offer)
{
    struct node_ids *n = tree();
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    (void)node_ids_resolve(n, THREAD, MOVED);
    next_call(CALL_RENAMES);
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    assert_true(keeps);
    node_ids_destroy(n);
}

TEST(a_call_that_is_tried_again_gets_an_alias_which_stays)
{
    struct node_ids *n = tree();
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    uint64_t id = look(n, NEW, "d", MOVED);
    assert_alias(n, id, MOVED);
    next_call(CALL_OTHER);
    assert_int_equal(look(n, NEW, "d", MOVED), id);
    node_ids_destroy(n);
}

TEST(a_call_that_is_not_known_to_be_tried_again_gets_an_alias_at_once)
{
    const unsigned kinds[] = {CALL_UNKNOWN, CALL_RENAMES, CALL_CREATES};
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct node_ids *n = tree();
        next_call(kinds[i]);
        assert_alias(n, look(n, NEW, "d", MOVED), MOVED);
        node_ids_destroy(n);
    }
}

TEST(the_alias_for_a_rename_gives_way_to_the_old_node)
{
    struct node_ids *n = tree();
    next_call(CALL_RENAMES);
    assert_alias(n, look(n, NEW, "d", MOVED), MOVED);
    node_ids_renamed(n, NEW, "d", FS_ROOT, "e", false);
    next_call(CALL_OTHER);
    assert_alias(n, look(n, FS_ROOT, "e", MOVED), MOVED); /* the kernel drops both aliases */
    assert_int_equal(look(n, FS_ROOT, "e", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(a_directory_that_this_mount_moves_needs_no_alias)
{
    struct node_ids *n = tree();
    node_ids_renamed(n, OLD, "d", NEW, "d", false);
    next_call(CALL_RENAMES);
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(a_directory_that_the_kernel_has_forgotten_needs_no_alias)
{
    struct node_ids *n = tree();
    assert_int_equal(node_ids_forget(n, MOVED, 1), MOVED);
    next_call(CALL_RENAMES);
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

/* Between the LOOKUP and the RMDIR another mount moved it away, and made another one. */
TEST(a_directory_that_the_kernel_takes_for_removed_gets_an_alias)
{
    struct node_ids *n = tree();
    node_ids_removed(n, OLD, "d");
    assert_alias(n, look(n, OLD, "e", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(a_node_is_not_offered_below_itself)
{
    struct node_ids *n = tree();
    assert_alias(n, look(n, MOVED, "old", OLD), OLD);
    node_ids_destroy(n);
}

TEST(a_node_is_not_offered_while_an_answer_with_its_old_place_may_be_on_its_way)
{
    struct node_ids *n = tree();
    stalled = true;
    now_ns += UINT64_C(2000000000);
    assert_alias(n, look_by(n, THREAD + 1, NEW, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(an_answer_that_changed_nothing_may_be_on_its_way_too)
{
    struct node_ids *n = tree();
    assert_int_equal(look_by(n, THREAD + 1, OLD, "d", MOVED), MOVED);
    stalled = true;
    assert_alias(n, look(n, NEW, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(a_node_is_offered_once_all_threads_have_gone_on)
{
    struct node_ids *n = tree();
    assert_int_equal(look_by(n, THREAD + 1, NEW, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

/* The kernel may have dropped the entry that the name had, so each answer may be a move that fails. */
TEST(a_call_gets_one_offer_though_the_name_had_another_directory)
{
    struct node_ids *n = tree();
    unsigned offers = 0;
    assert_int_equal(look(n, NEW, "d", OTHER), OTHER);
    for (unsigned i = 0; i < 4; i++)
        offers += look(n, NEW, "d", MOVED) == MOVED;
    assert_int_equal(offers, 1);
    node_ids_destroy(n);
}

TEST(the_alias_that_displaces_another_directory_stays_if_the_kernel_takes_it)
{
    struct node_ids *n = tree();
    assert_int_equal(look(n, NEW, "d", OTHER), OTHER);
    uint64_t id = look(n, NEW, "d", MOVED);
    (void)node_ids_resolve(n, THREAD, id);
    next_call(CALL_OTHER);
    assert_int_equal(look(n, NEW, "d", MOVED), id);
    node_ids_destroy(n);
}

/* The kernel moves the entry that the rename looked up, and not the one that was answered meanwhile. */
TEST(a_rename_that_crosses_a_revalidation_leaves_both_directories_in_doubt)
{
    struct node_ids *n = tree();
    assert_int_equal(look_by(n, THREAD + 1, OLD, "d", OTHER), OTHER);
    stalled = true;
    node_ids_renamed(n, OLD, "d", NEW, "d", false);
    next_call(CALL_RENAMES);
    assert_alias(n, look(n, NEW, "d", OTHER), OTHER);
    assert_alias(n, look(n, OLD, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(a_removal_that_crosses_a_revalidation_ends_the_directory_that_it_looked_up)
{
    struct node_ids *n = tree();
    (void)node_ids_resolve(n, THREAD + 1, OLD);
    node_ids_absent(n, THREAD + 1, OLD, "d");
    stalled = true;
    node_ids_removed(n, OLD, "d");
    assert_alias(n, look(n, OLD, "e", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(an_offer_that_was_taken_says_nothing_of_a_later_one)
{
    struct node_ids *n = tree();
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    node_ids_renamed(n, NEW, "d", OLD, "d", false);
    assert_int_equal(look_by(n, THREAD + 1, NEW, "d", MOVED), MOVED); /* this one fails */
    (void)node_ids_resolve(n, THREAD, MOVED);
    next_call(CALL_RENAMES);
    assert_alias(n, look(n, NEW, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

/* The directory has gone to /new and come back. Another thread has just used it under /old, after a LOOKUP that may
 * have revalidated the dentry from before it left. */
static struct node_ids *tree_after_a_return(void)
{
    struct node_ids *n = tree();
    assert_int_equal(look(n, NEW, "d", MOVED), MOVED);
    (void)node_ids_resolve(n, THREAD, MOVED);
    now_ns++;
    assert_int_equal(look_by(n, THREAD + 1, OLD, "d", MOVED), MOVED);
    (void)node_ids_resolve(n, THREAD + 1, MOVED);
    return n;
}

TEST(a_lookup_that_may_be_older_than_a_move_does_not_show_that_the_directory_is_back)
{
    struct node_ids *n = tree_after_a_return();
    next_call(CALL_RENAMES);
    assert_alias(n, look(n, OLD, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(a_later_lookup_shows_that_the_directory_is_back)
{
    struct node_ids *n = tree_after_a_return();
    next_call(CALL_OTHER);
    assert_int_equal(look_by(n, THREAD + 1, OLD, "d", MOVED), MOVED);
    (void)node_ids_resolve(n, THREAD + 1, MOVED);
    next_call(CALL_RENAMES);
    assert_int_equal(look(n, OLD, "d", MOVED), MOVED);
    node_ids_destroy(n);
}

TEST(each_alias_drops_references_to_its_inode)
{
    struct node_ids *n = tree();
    next_call(CALL_UNKNOWN);
    uint64_t first = look(n, NEW, "d", MOVED), second = look(n, FS_ROOT, "d", MOVED);
    assert_int_not_equal(first, second);
    assert_int_equal(node_ids_forget(n, second, 1), MOVED);
    assert_int_equal(unreferenced, MOVED);
    assert_int_equal(node_ids_forget(n, first, 1), MOVED);
    assert_int_equal(node_ids_resolve(n, 0, first), MOVED); /* for a file handle */
    node_ids_destroy(n);
}

static void add_name(void *text, uint64_t id UNUSED, uint64_t parent, const char *name)
{
    if (name)
        g_string_append_printf(text, "%s/%s ", parent == OLD ? "old" : "new", name);
}

static void assert_names(struct node_ids *n, fs_ino ino, const char *names)
{
    GString *text = g_string_new(NULL);
    node_ids_names(n, ino, add_name, text);
    assert_string_equal(text->str, names);
    g_string_free(text, TRUE);
}

TEST(the_names_of_a_file_are_those_that_the_kernel_has)
{
    struct node_ids *n = tree();
    node_ids_keep_file_names(n);
    (void)look(n, OLD, "f", F);
    (void)look(n, OLD, "link", F);
    (void)look(n, NEW, "g", G);
    assert_names(n, F, "old/link old/f ");
    node_ids_renamed(n, OLD, "f", NEW, "g", true);
    assert_names(n, F, "new/g old/link ");
    assert_names(n, G, "old/f ");
    (void)look(n, NEW, "g", G);
    assert_names(n, F, "old/link ");
    node_ids_removed(n, OLD, "link");
    assert_names(n, F, "");
    (void)node_ids_forget(n, G, 2);
    assert_names(n, G, "");
    node_ids_destroy(n);
}

T_MAIN()
