/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/kv/marking.h"

#include "cluster/kv/layout.h"
#include "cluster/store/pages/damage.h"
#include "tests/lib/pages_audit.h"

void kvt_bodies(struct kvt *f)
{
    assert_int_equal(kvt_command(f, KV_CMD_BODIES, BYTES_NONE), 0);
}

void kvt_pages(struct kvt *f)
{
    assert_int_equal(kvt_command(f, KV_CMD_PAGES, BYTES_NONE), 0);
}

struct msg_marked kvt_mark(struct kvt *f, uint64_t snapshot)
{
    CLEANUP(enc_finish) struct enc e = {0};
    struct msg_marked marked;

    enc_u8(&e, KV_CMD_MARK);
    enc_mark_set(&e, &(struct msg_mark_set){snapshot, f->index});
    T_OK(kvt_apply(f, enc_view(&e)));
    assert_int_equal(f->reply_type, MSG_marked);
    T_OK(dec_marked(f->reply_body, &f->arena, &marked));
    return marked;
}

void kvt_drop(struct kvt *f, uint64_t snapshot)
{
    CLEANUP(enc_finish) struct enc e = {0};

    enc_mark_drop(&e, &(struct msg_mark_drop){1, &(struct mark_id){snapshot}});
    assert_int_equal(kvt_command(f, KV_CMD_MARK_DROP, enc_view(&e)), 0);
}

unsigned kvt_sweep_step(struct kvt *f, unsigned shard)
{
    CLEANUP(enc_finish) struct enc e = {0};

    enc_sweep(&e, &(struct msg_sweep){(uint16_t)shard});
    return kvt_command(f, KV_CMD_SWEEP, enc_view(&e));
}

void kvt_sweep(struct kvt *f, unsigned shard)
{
    unsigned status;

    while ((status = kvt_sweep_step(f, shard)) == ERR_BUSY)
        ;
    assert_int_equal(status, 0);
}

void kvt_audit(struct kv *kv, unsigned shard)
{
    struct errmsg msg = {""};

    T_OK_MSG(kv_audit(kv, shard, &msg), &msg);
}

void pages_check_sound(struct store *s)
{
    struct errmsg msg = {""};

    T_OK_MSG(pages_audit(s->pages, &msg), &msg);
    assert_int_equal(pages_count_damage(s->pages).found, 0);
}

struct msg_txn_reply *kvt_read_at(struct kvt *f, uint64_t snapshot, struct msg_txn t)
{
    struct msg_txn_reply *r = arena_zalloc(&f->arena, sizeof(*r));

    T_OK(kv_read_at(f->kv, NULL, snapshot, &t, &f->arena, r));
    return r;
}

unsigned rows_in(struct store *s, unsigned shard, unsigned table)
{
    struct arena CLEANUP(arena_finish) a = {0};
    struct bytes lo, hi, key, value;
    unsigned n = 0;

    layout_shard_bounds(&a, shard, table, &lo);
    layout_shard_bounds(&a, shard, table + 1, &hi);
    struct store_iter *it = store_names_open(s, lo, hi);
    while (s->ops->iter_next(it, &key, &value))
        n++;
    T_OK(s->ops->iter_close(it));
    return n;
}
