/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/client/scanner.h"

#include "tests/lib/t.h"

#define MORE true

/* A request that is expected, and its reply. */
struct exchange {
    const char *from; /* a final '+' stands for a zero byte; NULL ends a script */
    const char *keys; /* one letter each; NULL: the request times out */
    bool more;
    const char *resume;
};

static int answer(void *ctx, struct txn *t)
{
    const struct exchange **next = ctx, *x = (*next)++;
    assert_non_null(x->from);
    const char from[2] = {x->from[0]};
    assert_true(bytes_eq(t->m.reads[0].key, bytes_of(from, strlen(x->from))));
    assert_true(t->snapshot == 7 && t->leased && t->m.reads[0].len == 2);
    if (!x->keys)
        return -ERR_TIMEOUT;
    struct kv_result *r = arena_zalloc(&t->arena, sizeof(*r));
    r->more = x->more;
    r->value = x->resume ? bytes_str(x->resume) : BYTES_NONE;
    r->pairs = arena_array(&t->arena, 2, sizeof(*r->pairs));
    for (const char *key = x->keys; *key; key++)
        r->pairs[r->n_pairs++] = (struct kv_pair){.key = bytes_of(key, 1)};
    t->reply = (struct msg_txn_reply){.reads = r, .n_reads = 1};
    return 0;
}

static void expect_scan(const struct exchange *script, const char *keys, int err)
{
    struct scanner s CLEANUP(scanner_finish) = {answer, &script, -ERR_INVALID};
    txn_scan(&s.request, bytes_str("a"), bytes_str("z"), 2, false);
    s.request.snapshot = 7;
    s.request.leased = true;
    for (const struct kv_pair *p; (p = scanner_next(&s));)
        assert_int_equal(p->key.p[0], *keys++);
    assert_string_equal(keys, "");
    assert_int_equal(s.err, err);
    assert_null(scanner_next(&s));
    assert_null(script->from);
}

TEST(a_scan_continues_right_after_the_last_key)
{
    const struct exchange script[] = {{"a", "ab", MORE}, {"b+", "c"}, {0}};
    expect_scan(script, "abc", 0);
}

TEST(an_empty_range_takes_one_request)
{
    const struct exchange script[] = {{"a", ""}, {0}};
    expect_scan(script, "", 0);
}

TEST(a_reply_with_more_and_no_pairs_is_not_the_end)
{
    const struct exchange script[] = {{"a", "a", MORE}, {"a+", "", MORE}, {"a+", "b"}, {0}};
    expect_scan(script, "ab", 0);
}

TEST(any_number_of_empty_replies_may_name_where_to_continue)
{
    const struct exchange script[] = {{"a", "", MORE, "b"}, {"b", "", MORE, "c"},
                                      {"c", "", MORE, "d"}, {"d", "", MORE, "e"},
                                      {"e", "f"},           {0}};
    expect_scan(script, "f", 0);
}

TEST(a_scan_ends_if_it_would_continue_at_its_upper_bound)
{
    const struct exchange script[] = {{"a", "", MORE, "z"}, {0}};
    expect_scan(script, "", 0);
}

TEST(three_replies_without_progress_are_an_error)
{
    const struct exchange script[] = {
        {"a", "b", MORE}, {"b+", "", MORE}, {"b+", "", MORE, "a"}, {"b+", "b", MORE}, {0}};
    expect_scan(script, "b", -ERR_INVALID);
}

TEST(a_failed_request_ends_the_scan)
{
    const struct exchange script[] = {{"a", "a", MORE}, {"a+", NULL}, {0}};
    expect_scan(script, "a", -ERR_TIMEOUT);
}

T_MAIN()
