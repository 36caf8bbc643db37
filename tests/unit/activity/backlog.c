/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/activity/backlog.h"
#include "tests/lib/t.h"

#define SECOND UINT64_C(1000000000)

static struct backlog *backlog;
static struct arena arena;
static uint64_t now;

static void begin(void)
{
    if (backlog)
        backlog_destroy(backlog);
    backlog = backlog_create();
    arena_reset(&arena);
    now = 0;
}

static void add(uint32_t uid, uint32_t pid, uint8_t kind, const char *path, const char *to)
{
    static const char *const commands[] = {"sh", "rm", "git", "cc", "ld", "mv"};
    const struct removed_name r = {.time = now,
                                   .kind = kind,
                                   .uid = uid,
                                   .pid = pid,
                                   .command = bytes_str(commands[pid % ARRAY_LEN(commands)]),
                                   .path = bytes_str(path),
                                   .to = bytes_str(to)};
    backlog_add(backlog, &r);
}

static void unlink_many(uint32_t uid, uint32_t pid, const char *path, unsigned n)
{
    while (n--)
        add(uid, pid, REMOVED_FILE, path, "");
}

static struct msg_activity_report take(bool flush)
{
    struct msg_activity_report m = {0};
    backlog_take(backlog, now, flush, &arena, &m);
    assert_true(activity_report_is_valid(&m));
    return m;
}

static bool has(const struct msg_activity_report *m, uint8_t kind, const char *path)
{
    for (uint32_t i = 0; i < m->n_removed; i++)
        if (m->removed[i].kind == kind && bytes_eq(m->removed[i].path, bytes_str(path)))
            return true;
    return false;
}

TEST(one_unlink_is_exact_beside_a_million_of_another_user)
{
    begin();
    unlink_many(1, 1, "/tmp/a/x", 500000);
    unlink_many(2, 2, "/home/ann/thesis", 1);
    unlink_many(2, 2, "/home/ann/notes", 1); /* A shared queue would fold these two. */
    unlink_many(1, 1, "/tmp/ab/x", 500000);
    const struct msg_activity_report m = take(false);
    assert_true(has(&m, REMOVED_FILE, "/home/ann/thesis"));
    assert_true(has(&m, REMOVED_FOLDED, "/tmp"));
}

TEST(one_unlink_is_exact_beside_those_of_another_command)
{
    begin();
    unlink_many(1, 2, "/src/.git/index.lock", 1000);
    unlink_many(1, 1, "/home/ann/thesis", 1);
    const struct msg_activity_report m = take(false);
    assert_true(has(&m, REMOVED_FILE, "/home/ann/thesis"));
}

TEST(a_removed_tree_is_one_record)
{
    begin();
    unlink_many(1, 1, "/src/lib/x", 800);
    add(1, 1, REMOVED_DIRECTORY, "/src/lib", "");
    unlink_many(1, 1, "/src/y", 11);
    add(1, 1, REMOVED_DIRECTORY, "/src", "");
    const struct msg_activity_report m = take(true);
    assert_int_equal(m.n_removed, 1);
    assert_int_equal(m.removed[0].count, 812);
}

TEST(a_directory_hides_no_rename_no_neighbor_and_no_other_process)
{
    begin();
    add(1, 1, REMOVED_RENAMED, "/src/a", "/saved");
    unlink_many(1, 1, "/src2", 1);
    unlink_many(1, 2, "/src/b", 1);
    add(1, 1, REMOVED_DIRECTORY, "/src", "");
    assert_int_equal(take(true).n_removed, 4);
}

TEST(a_user_who_never_stops_sends_the_allowance_and_one_folded_record_a_minute)
{
    size_t exact_bytes = 0, folded = 0;
    begin();
    for (; now < 3600 * SECOND; now += 5 * SECOND) {
        unlink_many(1, 1, "/tmp/x", 400);
        const struct msg_activity_report m = take(false);
        for (uint32_t i = 0; i < m.n_removed; i++) {
            folded += m.removed[i].kind == REMOVED_FOLDED;
            exact_bytes += m.removed[i].kind == REMOVED_FILE ? removed_name_size(&m.removed[i]) : 0;
        }
        arena_reset(&arena);
    }
    assert_int_equal(folded, 60);
    assert_true(exact_bytes > BACKLOG_DAILY_BYTES && exact_bytes <= BACKLOG_DAILY_BYTES * 25 / 24);
}

static const char *random_path(struct rng *rng)
{
    const char *path = rng_below(rng, 200) ? "/top" : "?/x";
    for (uint64_t depth = rng_below(rng, 4); depth < 4; depth++)
        path = arena_printf(&arena, "%s/%.*s", path, (int)rng_below(rng, 3) + 1, "aaa");
    return path;
}

static bool is_covered(const GArray *records, uint32_t uid, struct bytes path)
{
    for (guint i = 0; i < records->len; i++) {
        const struct removed_name *r = &g_array_index(records, struct removed_name, i);
        if ((r->uid == uid || r->uid == ACTIVITY_NO_UID) &&
            (path.p[0] == '?' || path_is_within(path, r->path) || bytes_eq(path, r->to)))
            return true;
    }
    return false;
}

TEST(each_removal_is_counted_once_and_covered_by_a_record_of_its_user)
{
    static struct {
        uint32_t uid;
        const char *path, *to;
    } done[6000];
    g_autoptr(GArray) records = g_array_new(FALSE, FALSE, sizeof(struct removed_name));
    struct rng rng = t_rng();
    uint64_t counted = 0;
    begin();
    for (size_t i = 0; i < ARRAY_LEN(done); i++) {
        const uint8_t kind = (uint8_t)(REMOVED_FILE + rng_below(&rng, 3));
        done[i].uid = (uint32_t)rng_below(&rng, BACKLOG_USERS + 20);
        done[i].path = random_path(&rng);
        done[i].to = kind == REMOVED_RENAMED ? random_path(&rng) : "";
        add(done[i].uid, (uint32_t)rng_below(&rng, 9), kind, done[i].path, done[i].to);
    }
    for (struct msg_activity_report m; (m = take(true)).n_removed;) {
        g_array_append_vals(records, m.removed, m.n_removed);
        for (uint32_t i = 0; i < m.n_removed; i++)
            counted += m.removed[i].count + (m.removed[i].kind != REMOVED_FOLDED);
    }
    assert_int_equal(counted, ARRAY_LEN(done));
    for (size_t i = 0; i < ARRAY_LEN(done); i++) {
        assert_true(is_covered(records, done[i].uid, bytes_str(done[i].path)));
        assert_true(!done[i].to[0] || is_covered(records, done[i].uid, bytes_str(done[i].to)));
    }
}

T_MAIN()
