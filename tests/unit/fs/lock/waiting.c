/* SPDX-License-Identifier: Apache-2.0 */
/* What a mount remembers between lock requests (fs/lock/waiting.h). */
#include "fs/lock/waiting.h"
#include "tests/unit/fs/volume_t.h"

TEST(a_kept_ticket_goes_only_to_an_equal_request)
{
    const struct range want = {.session = 1, .end = 9};
    const struct range others[] = {{.session = 2, .end = 9},
                                   {.session = 1, .end = 8},
                                   {.session = 1, .end = 9, .start = 1},
                                   {.session = 1, .end = 9, .owner = 1},
                                   {.session = 1, .end = 9, .write = true},
                                   {.session = 1, .end = 9, .flock = true}};
    struct pair w = pair_with_file(O_RDWR);
    const uint32_t ticket = waiting_take_ticket(w.b.v);
    waiting_withdraw(w.b.v, w.ino, &want, ticket, UINT_MAX);
    for (unsigned i = 0; i < ARRAY_LEN(others); i++)
        assert_int_equal(waiting_resume(w.b.v, w.ino, &others[i]), 0);
    assert_int_equal(waiting_resume(w.b.v, w.ino + 1, &want), 0);
    assert_int_equal(waiting_resume(w.b.v, w.ino, &want), ticket);
    pair_end(&w);
}

TEST(a_mount_whose_wakeups_are_outdated_tries_few_until_one_holds)
{
    unsigned tried = 0;
    struct pair w = pair_with_file(O_RDWR);
    for (unsigned i = 0; i < 100; i++)
        tried += waiting_trusts_wakeup(w.b.v);
    assert_int_equal(tried, 10);
    waiting_wakeup_held(w.b.v);
    assert_true(waiting_trusts_wakeup(w.b.v));
    pair_end(&w);
}

T_MAIN()
