/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/kv/paged.h"

struct kvt *kvt_on_disk(struct store_mem_disk *disk)
{
    struct store *store;

    T_OK(store_mem_open(disk, PAGED_DIR, &store));
    struct kvt *f = kvt_on(store);
    f->client = kvt_session(f, "fixture");
    kvt_bodies(f);
    return f;
}

static void on_flushed(void *arg UNUSED, int err)
{
    T_OK(err);
}

void store_flush_now(struct store *s)
{
    s->ops->flush(s, on_flushed, NULL);
}

struct bytes noise(struct arena *a, uint64_t seed, size_t n)
{
    uint8_t *p = arena_alloc(a, n + 8);
    struct rng rng;

    rng_seed(&rng, seed);
    for (size_t i = 0; i < n; i += 8)
        put_le64(p + i, rng_next(&rng));
    return bytes_of(p, n);
}

struct bytes body_key_of(struct store *s, struct bytes key, struct arena *a)
{
    struct bytes row;
    struct value v;

    T_OK(s->ops->get(s, NULL, layout_data_key(a, key), a, &row));
    T_OK(value_decode(row, &v));
    assert_true(v.apart);
    return layout_body_key(a, layout_shard(key), value_body_name(&v));
}
