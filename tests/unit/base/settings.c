/* SPDX-License-Identifier: Apache-2.0 */
/* The values of settings, as typed and in a node's file; who may run jobs. */
#include "cluster/base/settings.h"

#include "tests/lib/t.h"

#define REFUSED UINT64_MAX

static struct errmsg msg;

static uint64_t typed(enum setting key, const char *text)
{
    uint64_t value = 0;
    return setting_parse(key, bytes_str(text), &value, &msg) < 0 ? REFUSED : value;
}

static uint64_t in_file(enum setting key, const char *text)
{
    struct conf *conf CLEANUP(conf_free) = NULL;
    uint64_t value = 0;
    T_OK(conf_parse(text, strlen(text), "n1.conf", &msg, &conf));
    return conf_setting(conf, key, &msg, &value) < 0 ? REFUSED : value;
}

static bool allows(const char *text, uint32_t uid, uint32_t gid, uint32_t other_gid)
{
    struct job_policy p;
    T_OK(job_policy_parse(bytes_str(text), &p, &msg));
    return job_policy_allows(&p, uid, gid, &other_gid, 1);
}

TEST(each_default_is_read_back_from_its_text)
{
    char text[SETTING_TEXT_MAX];
    for (enum setting key = 0; key < SETTINGS; key++)
        assert_int_equal(typed(key, setting_text(key, setting_default(key), text)),
                         setting_default(key));
}

TEST(a_duration_is_within_its_limit_or_never)
{
    assert_int_equal(in_file(SETTING_SCRUB_PERIOD, "other 1"), 30 * 86400);
    assert_int_equal(in_file(SETTING_HEAL_AFTER, "heal-after 2h"), 7200);
    assert_int_equal(in_file(SETTING_HEAL_AFTER, "heal-after never"), 0);
    assert_int_equal(in_file(SETTING_HEAL_AFTER, "heal-after 0s"), REFUSED);
    assert_int_equal(in_file(SETTING_HEAL_AFTER, "heal-after 31d"), REFUSED);
    T_CONTAINS(msg.text, "n1.conf:1: heal-after: expected never, or a number with a unit");
}

TEST(never_does_not_erase_the_record_of_removals)
{
    assert_int_equal(typed(SETTING_REMOVED_KEEP, "never"), REFUSED);
    assert_int_equal(typed(SETTING_REMOVED_KEEP, "0"), 0);
}

TEST(a_rate_is_whole_mib_with_or_without_a_unit)
{
    assert_int_equal(typed(SETTING_SCRUB_RATE, "50"), MIB(50));
    assert_int_equal(typed(SETTING_SCRUB_RATE, "50M"), MIB(50));
    assert_int_equal(in_file(SETTING_SCRUB_RATE, "scrub-rate 1G"), MIB(1024));
    assert_int_equal(typed(SETTING_SCRUB_RATE, "2K"), REFUSED);
    assert_int_equal(typed(SETTING_SCRUB_RATE, "0"), REFUSED);
    assert_int_equal(typed(SETTING_SCRUB_RATE, "1T"), REFUSED);
}

TEST(a_released_file_keeps_the_meaning_of_its_suffix)
{
    assert_int_equal(in_file(SETTING_SCRUB_RATE, "scrub-rate 2K"), MIB(2048));
}

TEST(a_long_unit_in_a_file_does_not_multiply_mib)
{
    assert_int_equal(in_file(SETTING_SCRUB_RATE, "scrub-rate 2048KiB"), MIB(2));
    assert_int_equal(in_file(SETTING_SCRUB_RATE, "scrub-rate 2KiB"), REFUSED);
}

TEST(a_list_allows_its_users_and_the_members_of_its_groups)
{
    assert_true(allows("1500,@2000", 1500, 1, 1));
    assert_true(allows("1500,@2000", 1501, 2000, 1));
    assert_true(allows("1500,@2000", 1501, 1, 2000));
    assert_false(allows("1500,@2000", 2000, 1500, 1500));
}

TEST(only_off_binds_root)
{
    assert_true(allows("1500", 0, 0, 0));
    assert_false(allows("off", 0, 0, 0));
}

TEST(a_malformed_or_overlong_list_is_refused)
{
    static const char *const wrong[] = {"", ",", "1,", "@", "-1", "1 2", "off,1", "4294967296"};
    for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
        assert_int_equal(typed(SETTING_JOBS, wrong[i]), REFUSED);
    g_autoptr(GString) list = g_string_new("1");
    for (unsigned i = 0; i < JOB_POLICY_IDS_MAX; i++) {
        assert_int_equal(typed(SETTING_JOBS, list->str), JOBS_LISTED);
        g_string_append(list, ",1");
    }
    assert_int_equal(typed(SETTING_JOBS, list->str), REFUSED);
}

T_MAIN()
