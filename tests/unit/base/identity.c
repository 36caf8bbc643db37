/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/t.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/base/identity.h"

static const struct identity mine = {.cluster = 0x1234abcd5678ef00u,
                                     .node = 7,
                                     .incarnation = 0x00000000deadbeefu,
                                     .voters = {5, 7, 9},
                                     .n_voters = 3};

static const char *write_mine(void)
{
    struct errmsg msg;
    const char *dir = t_tmpdir();
    T_OK_MSG(identity_write(dir, &mine, &msg), &msg);
    return dir;
}

TEST(an_identity_is_read_back_as_written)
{
    struct errmsg msg;
    struct identity id;
    const char *dir = write_mine();
    T_OK_MSG(identity_read(dir, &id, &msg), &msg);
    assert_true(id.cluster == mine.cluster && id.incarnation == mine.incarnation);
    assert_int_equal(id.node, mine.node);
    struct stat st;
    assert_int_equal(stat(t_path(dir, "identity"), &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_not_equal(access(t_path(dir, "identity.new"), F_OK), 0);
}

TEST(an_identity_is_never_replaced)
{
    struct errmsg msg;
    struct identity other = {.cluster = 1, .node = 2, .incarnation = 3, .n_voters = 1}, id;
    const char *dir = write_mine();
    T_ERR(ERR_EXISTS, identity_write(dir, &other, &msg));
    T_CONTAINS(msg.text, dir);
    T_OK(identity_read(dir, &id, &msg));
    assert_int_equal(id.node, mine.node);
}

TEST(what_a_crash_left_half_written_is_in_nobodys_way)
{
    struct errmsg msg;
    const char *dir = t_tmpdir();
    t_write_file(t_path(dir, "identity.new"), "half of some identity that is longer", 36);
    T_OK_MSG(identity_write(dir, &mine, &msg), &msg);
    struct identity id;
    T_OK_MSG(identity_read(dir, &id, &msg), &msg);
}

TEST(an_identity_is_not_overwritten_through_a_link_that_a_crash_left)
{
    struct errmsg msg;
    struct identity other = mine, id;
    const char *dir = write_mine();
    t_shell("cd %s && ln identity identity.new", dir);
    other.cluster++;
    T_ERR(ERR_EXISTS, identity_write(dir, &other, &msg));
    T_OK_MSG(identity_read(dir, &id, &msg), &msg);
    assert_int_equal(id.cluster, mine.cluster);
}

TEST(an_absent_identity_asks_for_the_disk)
{
    struct errmsg msg;
    struct identity id;
    const char *dir = t_tmpdir();
    T_ERR(ERR_NOT_FOUND, identity_read(dir, &id, &msg));
    T_CONTAINS(msg.text, "holds no identity: is its disk mounted?");
    T_ERR(ERR_NOT_FOUND, identity_read(t_path(dir, "none"), &id, &msg));
    T_CONTAINS(msg.text, "does not exist");
}

static int read_text(const char *text, size_t n)
{
    struct errmsg msg;
    struct identity id = {.node = 99};
    const char *dir = t_tmpdir();
    t_write_file(t_path(dir, "identity"), text, n);
    int r = identity_read(dir, &id, &msg);
    if (r < 0) {
        assert_int_equal(id.node, 99); /* untouched */
        T_CONTAINS(msg.text, dir);
    }
    return r;
}

#define HEAD "raftfs-identity 2\ncluster 1234abcd5678ef00\nnode 7\nincarnation 00000000deadbeef\n"
#define GOOD HEAD "voters 5 7 9\n"

TEST(a_text_that_is_not_exactly_an_identity_is_damaged)
{
    static const char *const damaged[] = {
        "",
        "raftfs-identity 1\n",
        "raftfs-identity 2\n",
        HEAD "voters\n",
        HEAD "voters 5 x\n",
        HEAD "voters 1 2 3 4 5 6 7 8 9 10\n",
        GOOD "x",
        GOOD "\n",
        "raftfs-identity 1\ncluster 1234abcd5678ef0\nnode 7\nincarnation 00000000deadbeef\n",
        "raftfs-identity 1\ncluster 0000000000000000\nnode 7\nincarnation 00000000deadbeef\n",
        "raftfs-identity 1\ncluster 1234abcd5678ef00\nnode 0\nincarnation 00000000deadbeef\n",
        "raftfs-identity 1\ncluster 1234abcd5678ef00\nnode \nincarnation 00000000deadbeef\n",
        "raftfs-identity 1\ncluster 1234abcd5678ef00\nnode 1000001\nincarnation 00000000deadbeef\n",
        "raftfs-identity 1\ncluster 1234abcd5678ef00\nnode -7\nincarnation 00000000deadbeef\n",
    };
    assert_int_equal(read_text(GOOD, strlen(GOOD)), 0);
    for (size_t i = 0; i < ARRAY_LEN(damaged); i++)
        T_ERR(ERR_CORRUPT, read_text(damaged[i], strlen(damaged[i])));
    T_ERR(ERR_CORRUPT, read_text(GOOD "\0", sizeof(GOOD)));
    for (size_t n = 0; n < strlen(GOOD); n++)
        T_ERR(ERR_CORRUPT, read_text(GOOD, n));
}

/* A backup has no identity, and an old copy of the whole directory can lose writes. */
TEST(a_damaged_identity_asks_for_that_file_alone)
{
    struct errmsg msg;
    struct identity id;
    const char *dir = t_tmpdir();
    t_write_file(t_path(dir, "identity"), "x", 1);
    T_ERR(ERR_CORRUPT, identity_read(dir, &id, &msg));
    T_CONTAINS(msg.text, "a copy of this file alone");
}

TEST(a_newer_format_is_told_from_damage)
{
    struct errmsg msg;
    struct identity id;
    const char *dir = t_tmpdir();
    T_ERR(ERR_FORMAT, read_text("raftfs-identity 3\nwhatever", 26));
    t_write_file(t_path(dir, "identity"), "raftfs-identity 3\n", 18);
    T_ERR(ERR_FORMAT, identity_read(dir, &id, &msg));
    T_CONTAINS(msg.text, t_path(dir, "identity"));
    T_CONTAINS(msg.text, "has format 3, this program knows 2");
}

/* The image of this format, as a file of a data directory. */
static const char *put_image(const char *name)
{
    const char *path = t_data(name);
    g_autofree char *text = NULL;
    const char *dir = t_tmpdir();
    assert_true(g_file_get_contents(path, &text, NULL, NULL));
    t_write_file(t_path(dir, "identity"), text, strlen(text));
    return dir;
}

TEST(the_images_of_all_formats_are_read)
{
    static const char *const images[] = {"identity-v1", "identity-v2"};
    for (size_t i = 0; i < ARRAY_LEN(images); i++) {
        struct errmsg msg;
        struct identity id;
        T_OK_MSG(identity_read(put_image(images[i]), &id, &msg), &msg);
        assert_true(id.cluster == mine.cluster && id.incarnation == mine.incarnation);
        assert_int_equal(id.node, mine.node);
        assert_int_equal(id.n_voters, i == 0 ? 0 : mine.n_voters);
    }
}

TEST(an_identity_is_written_as_the_image_says)
{
    g_autofree char *then = NULL, *now = NULL;
    assert_true(g_file_get_contents(t_data("identity-v2"), &then, NULL, NULL));
    assert_true(g_file_get_contents(t_path(write_mine(), "identity"), &now, NULL, NULL));
    assert_string_equal(now, then);
}

TEST(a_part_of_a_cluster_is_no_cluster)
{
    const uint32_t same[] = {9, 5, 7}, part[] = {5, 7}, more[] = {5, 7, 9, 11},
                   other[] = {5, 7, 11}, later[] = {0};
    struct errmsg msg;
    T_OK(identity_check_voters("/d", &mine, same, 3, &msg));
    T_ERR(ERR_WRONG_CLUSTER, identity_check_voters("/d", &mine, part, 2, &msg));
    T_CONTAINS(msg.text, "/d was made with n5, n7, n9, the configuration says n5, n7:");
    T_ERR(ERR_WRONG_CLUSTER, identity_check_voters("/d", &mine, more, 4, &msg));
    T_ERR(ERR_WRONG_CLUSTER, identity_check_voters("/d", &mine, other, 3, &msg));
    T_ERR(ERR_WRONG_CLUSTER, identity_check_voters("/d", &mine, later, 1, &msg));
}

TEST(a_node_that_came_later_does_not_begin_a_cluster)
{
    const struct identity joined = {.cluster = 1, .node = 4, .incarnation = 3, .n_voters = 1};
    const uint32_t later[] = {0}, alone[] = {4};
    struct errmsg msg;
    T_OK(identity_check_voters("/d", &joined, later, 1, &msg));
    T_ERR(ERR_WRONG_CLUSTER, identity_check_voters("/d", &joined, alone, 1, &msg));
    T_CONTAINS(msg.text, "put \"join yes\" back");
}

TEST(anothers_directory_is_refused)
{
    struct errmsg msg;
    T_OK(identity_check("/d", &mine, mine.cluster, 7, &msg));
    T_ERR(ERR_WRONG_CLUSTER, identity_check("/d", &mine, 1, 7, &msg));
    T_CONTAINS(msg.text, "1234abcd5678ef00");
    T_ERR(ERR_WRONG_CLUSTER, identity_check("/d", &mine, mine.cluster, 8, &msg));
    T_CONTAINS(msg.text, "n7");
}

TEST(a_directory_is_locked_until_its_holder_lets_go)
{
    struct errmsg msg;
    const char *dir = t_tmpdir();
    int first, second;
    T_OK_MSG(identity_lock(dir, &first, &msg), &msg);
    T_ERR(ERR_LOCKED, identity_lock(dir, &second, &msg));
    T_CONTAINS(msg.text, "another raftfsd");
    close(first);
    T_OK_MSG(identity_lock(dir, &second, &msg), &msg);
    close(second);
}

static uint64_t start(const char *dir, uint64_t drawn)
{
    struct errmsg msg;
    struct identity id;
    T_OK_MSG(identity_start(dir, drawn, &id, &msg), &msg);
    return id.incarnation;
}

static uint64_t incarnation_in(const char *dir)
{
    struct identity id;
    T_OK(identity_read(dir, &id, NULL));
    return id.incarnation;
}

TEST(the_first_start_draws_an_incarnation_that_both_files_have)
{
    const char *const dirs[] = {put_image("identity-v1"), put_image("identity-v2")};
    for (size_t i = 0; i < ARRAY_LEN(dirs); i++) {
        assert_int_equal(start(dirs[i], 11), 11);
        t_shell("rm %s/incarnation", dirs[i]);
        assert_int_equal(incarnation_in(dirs[i]), 11);
    }
}

TEST(a_directory_with_any_trace_of_use_keeps_its_incarnation)
{
    static const char *const traces[] = {"wal", "groups", "members"};
    for (size_t i = 0; i < ARRAY_LEN(traces); i++) {
        const char *dir = write_mine();
        t_write_file(t_path(dir, traces[i]), "", 0);
        assert_int_equal(start(dir, 11), mine.incarnation);
    }
}

TEST(a_first_start_that_was_interrupted_at_any_step_draws_again)
{
    const char *done = write_mine();
    static const char *const leftovers[] = {
        ": >incarnation.new",
        "cp $finished/incarnation .",
        "cp $finished/incarnation . && : >identity.new",
        "cp $finished/* .",
    };
    start(done, 11);
    for (size_t i = 0; i < ARRAY_LEN(leftovers); i++) {
        const char *dir = write_mine();
        t_shell("finished=%s && cd %s && %s", done, dir, leftovers[i]);
        assert_int_equal(start(dir, 12), 12);
        assert_int_equal(incarnation_in(dir), 12);
    }
}

TEST(an_identity_that_is_copied_again_is_overruled_and_corrected)
{
    const char *dir = write_mine();
    start(dir, 11);
    t_shell("mkdir %s/groups && cp %s/identity %s", dir, write_mine(), dir);
    assert_int_equal(incarnation_in(dir), 11);
    assert_int_equal(start(dir, 12), 11);
    t_shell("rm %s/incarnation", dir);
    assert_int_equal(incarnation_in(dir), 11);
}

TEST(a_used_directory_starts_even_if_its_identity_cannot_be_corrected)
{
    const char *dir = write_mine();
    start(dir, 11);
    t_shell("cd %s && mkdir groups identity.new && cp %s/identity .", dir, write_mine());
    assert_int_equal(start(dir, 12), 11);
}

TEST(a_damaged_incarnation_does_not_count)
{
    const char *dir = write_mine();
    start(dir, 11);
    t_shell("sed -i s/^0/1/ %s/incarnation", dir);
    assert_int_equal(incarnation_in(dir), 11);
}

T_MAIN(T(the_first_start_draws_an_incarnation_that_both_files_have),
       T(a_directory_with_any_trace_of_use_keeps_its_incarnation),
       T(a_first_start_that_was_interrupted_at_any_step_draws_again),
       T(an_identity_that_is_copied_again_is_overruled_and_corrected),
       T(a_used_directory_starts_even_if_its_identity_cannot_be_corrected),
       T(a_damaged_incarnation_does_not_count), T(a_damaged_identity_asks_for_that_file_alone),
       T(an_identity_is_read_back_as_written), T(an_identity_is_never_replaced),
       T(what_a_crash_left_half_written_is_in_nobodys_way),
       T(an_identity_is_not_overwritten_through_a_link_that_a_crash_left), T(an_absent_identity_asks_for_the_disk),
       T(a_text_that_is_not_exactly_an_identity_is_damaged), T(a_newer_format_is_told_from_damage),
       T(the_images_of_all_formats_are_read), T(an_identity_is_written_as_the_image_says),
       T(a_part_of_a_cluster_is_no_cluster), T(a_node_that_came_later_does_not_begin_a_cluster),
       T(anothers_directory_is_refused), T(a_directory_is_locked_until_its_holder_lets_go))
