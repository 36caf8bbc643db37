/* SPDX-License-Identifier: Apache-2.0 */
/* Reports from a mount's activity through a collector, and what searches find of them. */
#include "cluster/activity/collector.h"
#include "cluster/activity/activity.h"
#include "tests/lib/t.h"

#define SECOND UINT64_C(1000000000)
#define KEEP_S 100000

static struct collector *collector;
static struct arena arena;
static struct bytes answer;
static _Atomic bool answered;
static unsigned sent;
static int send_error;

static void begin(void)
{
    T_OK(collector_create(t_tmpdir(), &collector));
    collector_set_keep(collector, KEEP_S, true);
    sent = 0;
}

static int add_aged(struct removed_name r, uint64_t age_s)
{
    const struct msg_activity_report m = {.now = age_s * SECOND, .n_removed = 1, .removed = &r};
    return collector_add(collector, &m, "here", false);
}

static struct removed_name record(uint8_t kind, uint64_t dir, const char *path, const char *to)
{
    return (struct removed_name){
        .kind = kind, .dir = dir, .path = bytes_str(path), .to = bytes_str(to)};
}

static void on_found(void *ctx UNUSED, struct bytes body)
{
    answer = arena_copy(&arena, body);
    answered = true;
}

/* Asks for /a/b/c, where the root, a, b and c have the inode numbers 1 to 4. */
static struct msg_removed_found find(bool below, uint64_t older_s)
{
    struct enc inodes CLEANUP(enc_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct msg_removed_found m;
    for (uint64_t ino = 1; ino <= 4; ino++)
        enc_u64(&inodes, ino);
    const struct msg_removed_find q = {bytes_str("/a/b/c"), enc_view(&inodes), below, older_s,
                                       .limit = 3};
    enc_removed_find(&e, &q);
    answered = false;
    T_OK(collector_find(collector, enc_view(&e), on_found, NULL));
    T_EVENTUALLY(answered);
    T_OK(dec_removed_found(answer, &arena, &m));
    return m;
}

TEST(a_record_matches_by_its_paths_or_its_directory)
{
    enum { NEVER, ONLY_BELOW, ALWAYS };
    const struct {
        struct removed_name r;
        unsigned matches;
    } cases[] = {
        {record(REMOVED_FILE, 9, "/a/b/c", ""), ALWAYS},
        {record(REMOVED_DIRECTORY, 9, "/a", ""), ALWAYS},
        {record(REMOVED_FILE, 3, "/a/b/cc", ""), NEVER},
        {record(REMOVED_FILE, 9, "/a/b/c/d/e", ""), ONLY_BELOW},
        {record(REMOVED_FILE, 3, "/stale/c", ""), ALWAYS},
        {record(REMOVED_FILE, 2, "?/c", ""), NEVER},
        {record(REMOVED_FILE, 4, "?/d", ""), ONLY_BELOW},
        {record(REMOVED_RENAMED, 9, "/a/b", "/x"), ALWAYS},
        {record(REMOVED_RENAMED, 9, "/x", "/a/b/c"), ALWAYS},
        {record(REMOVED_FOLDED, 0, "/", ""), ALWAYS},
        {record(REMOVED_FOLDED, 2, "/stale", ""), ALWAYS},
        {record(REMOVED_FOLDED, 4, "/a/b/c", ""), ONLY_BELOW},
        {record(REMOVED_FOLDED, 0, "/a/x", ""), NEVER},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        begin();
        T_OK(add_aged(cases[i].r, 0));
        if (find(false, 0).n_all + find(true, 0).n_all != cases[i].matches)
            fail_msg("case %zu", i);
        collector_destroy(collector);
    }
}

TEST(folded_matches_displace_no_exact_one)
{
    begin();
    T_OK(add_aged(record(REMOVED_FILE, 0, "/a", ""), 0));
    for (unsigned i = 0; i < 10; i++)
        T_OK(add_aged(record(REMOVED_FOLDED, 0, "/", ""), 0));
    const struct msg_removed_found m = find(false, 0);
    assert_true(m.more && m.n_all == 4 && m.all[0].what->kind == REMOVED_FILE);
    collector_destroy(collector);
}

TEST(records_are_dated_by_their_age)
{
    static const uint64_t ages_s[] = {KEEP_S + 1000, KEEP_S / 2, 0};
    begin();
    for (size_t i = 0; i < ARRAY_LEN(ages_s); i++)
        T_OK(add_aged(record(REMOVED_FILE, 0, "/a", ""), ages_s[i]));
    assert_int_equal(find(false, 0).n_all, 2);
    assert_int_equal(find(false, KEEP_S / 4).n_all, 1);
    collector_destroy(collector);
}

TEST(only_a_certain_setting_erases)
{
    begin();
    T_OK(add_aged(record(REMOVED_FILE, 0, "/a", ""), 1000));
    assert_int_equal(find(false, 0).n_all, 1);
    for (int certain = 0; certain <= 1; certain++) {
        collector_set_keep(collector, 0, certain);
        assert_int_equal(find(false, 0).n_all, 0);
        collector_set_keep(collector, KEEP_S, true);
        assert_int_equal(find(false, 0).n_all, !certain);
    }
    collector_destroy(collector);
}

TEST(a_malformed_record_is_refused)
{
    g_autofree char *too_long = g_strnfill(REMOVED_PATH_MAX + 1, '/');
    begin();
    T_ERR(ERR_INVALID, add_aged(record(REMOVED_FOLDED + 1, 0, "/a", ""), 0));
    T_ERR(ERR_INVALID, add_aged(record(REMOVED_FILE, 0, "", ""), 0));
    T_ERR(ERR_INVALID, add_aged(record(REMOVED_FILE, 0, too_long, ""), 0));
    T_ERR(ERR_INVALID, add_aged(record(REMOVED_RENAMED, 0, "/a", ""), 0));
    collector_destroy(collector);
}

static int deliver(void *ctx UNUSED, const struct msg_activity_report *m)
{
    sent++;
    return send_error ?: collector_add(collector, m, "here", false);
}

TEST(an_idle_mount_sends_nothing)
{
    struct activity *a = activity_create(deliver, NULL);
    begin();
    activity_count(a, (struct activity_row){.calls = 1});
    activity_record(a, record(REMOVED_FILE, 0, "/a", ""));
    for (unsigned i = 0; i < 3; i++)
        activity_report(a, "mount");
    activity_flush(a, "mount");
    assert_int_equal(sent, 1);
    activity_destroy(a);
    collector_destroy(collector);
}

TEST(records_outlast_an_outage)
{
    struct activity *a = activity_create(deliver, NULL);
    begin();
    send_error = -ERR_TIMEOUT;
    for (unsigned i = 0; i < 2; i++) {
        activity_record(a, record(REMOVED_FILE, 0, "/a", ""));
        activity_report(a, "mount");
    }
    send_error = 0;
    activity_flush(a, "mount");
    assert_int_equal(find(false, 0).n_all, 2);
    activity_destroy(a);
    collector_destroy(collector);
}

T_MAIN()
