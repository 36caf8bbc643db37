/* SPDX-License-Identifier: Apache-2.0 */
/* Which certificates open nothing any more, as group 0's state machine keeps it. */
#include "tests/unit/kv/fixture.h"
#include "cluster/kv/layout.h"

static unsigned revoke_key(struct kvt *f, uint64_t key)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_cert_revoke m = {key, bytes_str("laptop")};
    struct msg_status reply;
    enc_cert_revoke(&e, &m);
    struct buf *b = kv_command(KV_CMD_REVOKE, enc_view(&e));
    T_OK(kvt_apply(f, buf_bytes(b)));
    buf_unref(b);
    T_OK(dec_status(f->reply_body, &f->arena, &reply));
    return reply.status;
}

TEST(a_revoked_certificate_stays_so_after_a_restart_too)
{
    struct kvt *f = kvt_create();
    assert_int_equal(revoke_key(f, 7), 0);
    uint64_t index = f->index;
    assert_int_equal(revoke_key(f, 7), 0);
    kvt_reopen(f);
    assert_true(revoked_has(kv_revoked(f->kv), 7));
    assert_false(revoked_has(kv_revoked(f->kv), 6));
    assert_int_equal(kv_revoked(f->kv)->index, index);
    kvt_destroy(f);
}

TEST(without_a_key_nothing_is_revoked)
{
    struct kvt *f = kvt_create();
    assert_int_equal(revoke_key(f, 0), ERR_INVALID);
    assert_false(revoked_has(kv_revoked(f->kv), 0));
    kvt_destroy(f);
}

TEST(a_damaged_row_of_a_revoked_certificate_is_refused)
{
    struct kvt *f = kvt_create();
    kvt_damage(f, layout_revoked_key(&f->arena, 7), "short", "revoked certificates");
    kvt_destroy(f);
}

T_MAIN()
