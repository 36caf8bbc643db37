/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/node/mount.h"

void mount_listen(struct test_mount *m, enum listen_want want)
{
    const struct msg_listen listen = {
        .client = m->client,
        .gid = m->gid,
        .term = m->term,
        .done = m->done,
        .n_late = m->late != 0,
        .late = &(struct recall_number){m->late},
        .want = (uint8_t)want,
    };
    m->parked = CLIENT_ASK(m->k, listen, &listen);
}

bool mount_is_told(struct test_mount *m)
{
    return client_has(m->k, m->parked);
}

struct msg_recalls mount_hear(struct test_mount *m)
{
    struct msg_recalls recalls;
    struct frame f = client_wait(m->k, m->parked);
    assert_int_equal(f.type, MSG_recalls);
    T_OK(dec_recalls(f.body, &client_cluster(m->k)->arena, &recalls));
    assert_int_equal(recalls.status, 0);
    assert_int_equal(recalls.gid, m->gid);
    m->term = recalls.term;
    m->done = recalls.last;
    return recalls;
}

struct test_mount mount_join(struct test_client *k, uint32_t gid, uint64_t client)
{
    struct test_mount m = {.k = k, .gid = gid, .client = client};
    mount_listen(&m, LISTEN_LEASE);
    assert_true(mount_hear(&m).all);
    mount_listen(&m, LISTEN_LEASE);
    assert_false(mount_hear(&m).all);
    return m;
}

bool mount_takes(struct test_mount *m, uint64_t id, struct msg_txn_reply *ret)
{
    struct arena *a = &client_cluster(m->k)->arena;
    struct msg_promised promised;
    struct frame f = client_wait(m->k, id);
    bool is_promised = false;
    if (f.type == MSG_promised) {
        T_OK(dec_promised(f.body, a, &promised));
        is_promised = promised.term != 0;
        assert_int_equal(promised.gid, m->gid);
        assert_int_equal(promised.term, m->term);
        f.body = promised.reply;
    }
    T_OK(dec_txn_reply(f.body, a, ret));
    assert_int_equal(ret->status, 0);
    return is_promised;
}

bool mount_reads(struct test_mount *m, struct bytes key, const char **ret)
{
    struct arena *a = &client_cluster(m->k)->arena;
    struct kv_read read = {.op = KV_GET, .key = key};
    const struct msg_txn t = {
        .client = m->client, .seq = LISTENER_SEQ, .n_reads = 1, .reads = &read};
    struct msg_txn_reply reply;
    bool is_promised = mount_takes(m, CLIENT_ASK(m->k, txn, &t), &reply);
    if (ret)
        *ret = arena_printf(a, "%.*s", (int)reply.reads[0].value.n,
                            (const char *)reply.reads[0].value.p);
    return is_promised;
}

uint64_t mount_asks_leased(struct test_mount *m, struct bytes key)
{
    struct kv_read read = {.op = KV_GET, .key = key};
    const struct msg_txn t = {
        .client = m->client, .seq = LISTENER_SEQ, .n_reads = 1, .reads = &read};
    struct enc e CLEANUP(enc_finish) = {0};
    enc_txn(&e, &t);
    const struct msg_leased_read leased = {m->gid, m->term, enc_view(&e)};
    return CLIENT_ASK(m->k, leased_read, &leased);
}
