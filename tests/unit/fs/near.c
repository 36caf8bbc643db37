/* SPDX-License-Identifier: Apache-2.0 */
/* A volume that reads large files from the node in its own process; another client plays that node. */
#include "cluster/base/near.h"
#include "tests/unit/fs/volume_t.h"

#define SIZE (FS_STRIPE + MIB(1))

struct node {
    struct near near;
    struct client *client;
    unsigned serves; /* so many more times */
};

static bool read_near(struct near *near, struct near_read *reads, unsigned n)
{
    struct node *node = container_of(near, struct node, near);
    struct txn t CLEANUP(txn_finish) = {0};

    for (unsigned i = 0; i < n; i++) {
        assert_int_equal(get_be16(reads[i].key.p), get_be16(reads[0].key.p));
        memset(reads[i].to, '?', reads[i].len);
        txn_get_part(&t, reads[i].key, reads[i].off, reads[i].len);
    }
    if (node->serves == 0)
        return false;
    node->serves--;
    T_OK(txn_run(node->client, &t, 0, NULL));
    for (unsigned i = 0; i < n; i++)
        if ((reads[i].got = t.reply.reads[i].value.n) > 0)
            memcpy(reads[i].to, t.reply.reads[i].value.p, reads[i].got);
    return true;
}

/* Reads 3 MiB with holes that lie in two stripes. Returns how many bytes came from the node. */
static uint64_t read_with(unsigned serves)
{
    const uint64_t from = SIZE - MIB(3) + 7, n = SIZE - from;
    struct pair p = pair_with_file(O_RDWR);
    struct node node = {{read_near}, p.a.client, serves};
    g_autofree uint8_t *want = g_malloc(n), *got = g_malloc(n);

    put_many(p.f, 'a', KIB(100), from + 11);
    put_many(p.f, 'b', KIB(200), FS_STRIPE - KIB(70));
    put(p.f, "c", SIZE - 1);
    T_OK(volume_flush(p.f));
    assert_int_equal(volume_read(p.f, want, n, from), n);
    p.b.v->near = &node.near;
    struct volume_file *f = open_file(p.b.v, p.ino, O_RDONLY);
    assert_int_equal(volume_read(f, got, n, from), n);
    assert_int_equal(memcmp(got, want, n), 0);
    uint64_t near = volume_file_read_near(f);
    volume_file_close(f);
    pair_end(&p);
    return near;
}

TEST(a_large_read_comes_from_the_node_with_its_holes)
{
    assert_int_equal(read_with(UINT_MAX), MIB(3) - 7);
}

TEST(transactions_read_the_rest_where_the_node_stops_serving)
{
    assert_int_equal(read_with(1), MIB(1) - 7);
    assert_int_equal(read_with(0), 0);
}

T_MAIN(T(a_large_read_comes_from_the_node_with_its_holes),
       T(transactions_read_the_rest_where_the_node_stops_serving))
