/* SPDX-License-Identifier: Apache-2.0 */
/* Group 0's list of clients' certificates. */
#include "tests/unit/kv/fixture.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/meta/certs.h"

static struct client_cert laptop(uint64_t key, uint64_t ends)
{
    return (struct client_cert){key, ends, ROLE_CLIENT, .name = bytes_str("laptop")};
}

static unsigned run(struct kvt *f, enum kv_command command, const struct enc *e)
{
    struct buf *CLEANUP(buf_unref) b = kv_command(command, enc_view(e));
    struct msg_status reply;
    T_OK(kvt_apply(f, buf_bytes(b)));
    T_OK(dec_status(f->reply_body, &f->arena, &reply));
    return reply.status;
}

static unsigned add_all(struct kvt *f, struct client_cert *certs, uint32_t n)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_cert_register(&e, &(struct msg_cert_register){n, certs});
    return run(f, KV_CMD_CERTS, &e);
}

static unsigned add(struct kvt *f, struct client_cert cert)
{
    return add_all(f, &cert, 1);
}

static void revoke_key(struct kvt *f, uint64_t key)
{
    CLEANUP(enc_finish) struct enc e = {0};
    enc_cert_revoke(&e, &(struct msg_cert_revoke){key, bytes_str("laptop")});
    assert_int_equal(run(f, KV_CMD_REVOKE, &e), 0);
}

/* Reads all pages after a restart. */
static unsigned count_stored(struct kvt *f)
{
    unsigned n = 0;
    kvt_reopen(f);
    for (struct msg_cert_register page = certs_page(kv_certs(f->kv), 0); page.n_certs > 0;
         page = certs_page(kv_certs(f->kv), page.certs[page.n_certs - 1].key))
        n += page.n_certs;
    return n;
}

TEST(a_renewed_certificate_is_listed_once_with_its_latest_expiry)
{
    struct kvt *f = kvt_create();
    assert_int_equal(
        add_all(f, (struct client_cert[]){laptop(7, 1), laptop(7, 3), laptop(7, 2)}, 3), 0);
    assert_int_equal(count_stored(f), 1);
    assert_int_equal(certs_page(kv_certs(f->kv), 0).certs->ends, 3);
    kvt_destroy(f);
}

TEST(a_revoked_certificate_leaves_the_list_for_good)
{
    struct kvt *f = kvt_create();
    assert_int_equal(add(f, laptop(7, 1)), 0);
    revoke_key(f, 7);
    assert_int_equal(count_stored(f), 0);
    assert_int_equal(add(f, laptop(7, 2)), 0);
    assert_int_equal(count_stored(f), 0);
    kvt_destroy(f);
}

TEST(a_full_list_takes_only_renewals_until_one_is_revoked)
{
    struct kvt *f = kvt_create();
    struct client_cert page[CERTS_PAGE];
    for (uint64_t key = 0; key < CERTS_MAX;) {
        for (unsigned i = 0; i < CERTS_PAGE; i++)
            page[i] = laptop(++key, 1);
        assert_int_equal(add_all(f, page, CERTS_PAGE), 0);
    }
    assert_int_equal(add(f, laptop(UINT64_MAX, 1)), ERR_TOO_BIG);
    assert_int_equal(add(f, laptop(1, 2)), 0);
    revoke_key(f, 1);
    assert_int_equal(add(f, laptop(UINT64_MAX, 1)), 0);
    assert_int_equal(count_stored(f), CERTS_MAX);
    kvt_destroy(f);
}

TEST(what_no_certificate_of_a_client_can_say_is_refused)
{
    struct kvt *f = kvt_create();
    const struct client_cert bad[] = {
        laptop(0, 1),
        laptop(7, UINT64_MAX),
        {7, 1, ROLE_NODE, .name = bytes_str("n1")},
        {7, 1, ROLE_CLIENT, .name = bytes_str("../admin")},
        {7, 1, ROLE_CLIENT},
    };
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(add(f, bad[i]), ERR_INVALID);
    assert_int_equal(count_stored(f), 0);
    kvt_destroy(f);
}

TEST(a_damaged_row_of_a_listed_certificate_is_refused)
{
    struct kvt *f = kvt_create();
    kvt_damage(f, layout_cert_key(&f->arena, 7), "short", "listed certificates");
    kvt_destroy(f);
}

T_MAIN()
