/* SPDX-License-Identifier: Apache-2.0 */
/* Dates, which entry times are not once a clock has led them astray. */
#include "tests/unit/kv/fixture.h"

#define YEAR_NS (UINT64_C(365) * 86400 * 1000000000)

/* A file is written: its date. */
static uint64_t touch(struct kvt *f)
{
    struct msg_txn_reply *r = EXEC(
        f, WRITE(put(A, "12345678"), (struct kv_write){.op = KV_TIME64, .key = A, .value = {0}}));
    assert_int_equal(r->status, 0);
    r = ASK(f, READ(get(A)));
    assert_int_equal(r->time, kv_date(f->kv));
    return get_le64(r->reads[0].value.p);
}

static void set_ahead(struct kvt *f, uint64_t ahead)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_clock_ahead m = {ahead};
    enc_clock_ahead(&e, &m);
    assert_int_equal(kvt_command(f, KV_CMD_CLOCK, enc_view(&e)), 0);
}

TEST(dates_come_back_from_the_future_and_entry_times_do_not)
{
    struct kvt *f = kvt_create();
    uint64_t index, term, time, right = touch(f);
    f->time += YEAR_NS;
    assert_true(touch(f) > right + YEAR_NS);
    set_ahead(f, YEAR_NS);
    uint64_t now = touch(f);
    assert_in_range(now, right + 1, right + 1000000);
    assert_true(touch(f) > now);
    kv_applied(f->kv, &index, &term, &time);
    assert_int_equal(time, f->time);
    assert_int_equal(kv_date(f->kv), f->time - YEAR_NS);
    kvt_destroy(f);
}

TEST(dates_stay_right_after_a_restart)
{
    struct kvt *f = kvt_create();
    uint64_t right = touch(f);
    f->time += YEAR_NS;
    set_ahead(f, YEAR_NS);
    kvt_reopen(f);
    assert_int_equal(kv_ahead(f->kv), YEAR_NS);
    assert_in_range(touch(f), right + 1, right + 1000000);
    kvt_destroy(f);
}

TEST(more_than_the_time_itself_is_no_correction)
{
    struct kvt *f = kvt_create();
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_clock_ahead m = {UINT64_MAX};
    enc_clock_ahead(&e, &m);
    assert_int_equal(kvt_command(f, KV_CMD_CLOCK, enc_view(&e)), ERR_INVALID);
    assert_int_equal(kv_ahead(f->kv), 0);
    kvt_destroy(f);
}

T_MAIN()
