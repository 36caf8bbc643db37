/* SPDX-License-Identifier: Apache-2.0 */
/* A volume that reads pinned files from the node in its own process; another client plays that node. */
#include "cluster/base/local_read.h"
#include "tests/unit/fs/volume_t.h"

#define SIZE (FS_STRIPE + MIB(1) + 5)
#define FROM (FS_STRIPE - MIB(2) + 7)

struct node {
    struct local_reader near;
    struct client *client;
    unsigned lends; /* so many more times */
    unsigned reads; /* that a loan allows; then they fail with: */
    int err;
    unsigned lent, open;
};

struct loan {
    struct node *node;
    struct arena memory;
    struct bytes lo, hi; /* what may be read from now on */
    unsigned reads;
};

static struct loan *borrow(struct local_reader *near, struct bytes lo, struct bytes hi)
{
    struct node *node = container_of(near, struct node, near);
    assert_int_equal(get_be16(lo.p), get_be16(hi.p));
    if (node->lent == node->lends)
        return NULL;
    struct loan *l = g_new0(struct loan, 1);
    l->node = node;
    l->lo = arena_copy(&l->memory, lo);
    l->hi = arena_copy(&l->memory, hi);
    node->lent++;
    node->open++;
    return l;
}

static int read_loan(struct loan *l, struct local_read *read)
{
    struct txn t CLEANUP(txn_finish) = {0};
    assert_true(bytes_cmp(l->lo, read->key) <= 0 && bytes_cmp(read->key, l->hi) < 0);
    l->lo = arena_copy(&l->memory, read->key);
    memset(read->to, '?', read->len);
    if (l->node->err && l->reads == l->node->reads)
        return l->node->err;
    l->reads++;
    txn_get_part(&t, read->key, read->off, read->len);
    T_OK(txn_run(l->node->client, &t, 0, NULL));
    read->got = t.reply.reads[0].value.n;
    if (read->got)
        memcpy(read->to, t.reply.reads[0].value.p, read->got);
    return 0;
}

static void end_loan(struct loan *l)
{
    if (!l)
        return;
    l->node->open--;
    arena_finish(&l->memory);
    g_free(l);
}

struct rig {
    struct pair p;
    struct node node;
    struct volume_file *f; /* at the volume that has the node */
};

/* A file with holes that lies in two stripes. */
static void rig_init(struct rig *r, struct node node)
{
    r->p = pair_with_file(O_RDWR);
    put_many(r->p.f, 'a', KIB(100), FROM + 11);
    put_many(r->p.f, 'b', KIB(200), FS_STRIPE - KIB(70));
    put(r->p.f, "c", SIZE - 1);
    T_OK(volume_flush(r->p.f));
    r->node = node;
    r->node.near = (struct local_reader){borrow, read_loan, end_loan};
    r->node.client = r->p.a.client;
    r->p.b.v->near = &r->node.near;
    r->f = open_file(r->p.b.v, r->p.ino, O_RDONLY);
}

static void rig_finish(struct rig *r)
{
    volume_file_close(r->f);
    assert_int_equal(r->node.open, 0);
    pair_end(&r->p);
}

static void reads_as_any_read(struct rig *r, size_t n, uint64_t off)
{
    g_autofree uint8_t *want = g_malloc(n), *got = g_malloc(n);
    int64_t k = volume_read(r->p.f, want, n, off);
    assert_true(k >= 0);
    assert_int_equal(volume_read_pinned(r->f, got, n, off), k);
    assert_int_equal(memcmp(got, want, (size_t)k), 0);
}

/* In pieces that end within blocks. Returns how many bytes came from the node. */
static uint64_t read_to_the_end(struct rig *r)
{
    for (uint64_t at = FROM; at < SIZE + KIB(300); at += KIB(300))
        reads_as_any_read(r, KIB(300), at);
    return volume_file_read_near(r->f);
}

TEST(a_pinned_file_comes_from_the_node_with_one_loan_for_each_stripe)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = UINT_MAX});
    assert_int_equal(read_to_the_end(&r), SIZE - FROM);
    assert_int_equal(r.node.lent, 2);
    rig_finish(&r);
}

TEST(a_clone_comes_from_the_node_too)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = UINT_MAX});
    struct volume_file *clone = create_file(r.p.a.v, "clone", O_RDWR);
    assert_int_equal(volume_clone(clone, r.p.f, 0, SIZE), SIZE);
    volume_file_close(r.f);
    r.f = open_file(r.p.b.v, volume_file_ino(clone), O_RDONLY);
    volume_file_close(clone);
    assert_int_equal(read_to_the_end(&r), SIZE - FROM);
    rig_finish(&r);
}

TEST(transactions_read_what_the_node_does_not_lend)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = 1});
    assert_int_equal(read_to_the_end(&r), FS_STRIPE - FROM);
    rig_finish(&r);
}

TEST(transactions_read_what_the_disk_of_the_node_does_not_give)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = UINT_MAX, .err = -ERR_CORRUPT});
    assert_int_equal(read_to_the_end(&r), 0);
    rig_finish(&r);
}

TEST(a_reader_borrows_again_what_the_node_has_recalled)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = UINT_MAX, .reads = 3, .err = -ERR_CLOSED});
    assert_int_equal(read_to_the_end(&r), SIZE - FROM);
    rig_finish(&r);
}

TEST(a_reader_that_jumps_gets_a_loan_from_its_new_place_on)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = UINT_MAX});
    reads_as_any_read(&r, 100, FS_STRIPE - KIB(70));
    reads_as_any_read(&r, 100, FROM);
    reads_as_any_read(&r, 100, FS_STRIPE - KIB(70));
    assert_int_equal(r.node.lent, 3);
    rig_finish(&r);
}

TEST(a_reader_gets_what_was_added_to_the_file_since_its_first_read)
{
    struct rig r;
    rig_init(&r, (struct node){.lends = UINT_MAX});
    reads_as_any_read(&r, 100, FROM);
    put(r.p.f, "more", SIZE);
    T_OK(volume_flush(r.p.f));
    reads_as_any_read(&r, 100, SIZE - 2);
    rig_finish(&r);
}

TEST(a_missing_block_of_an_unlinked_file_is_an_error_once_it_is_being_reclaimed)
{
    struct rig r;
    struct txn t CLEANUP(txn_finish) = {0};
    char c;
    rig_init(&r, (struct node){.lends = UINT_MAX});
    T_OK(volume_unlink(r.p.a.v, FS_ROOT, "f", &root));
    T_OK(volume_sync(r.p.a.v));
    assert_int_equal(volume_read_pinned(r.f, &c, 1, MIB(1)), 1);
    txn_set_flags(&t, &(struct inode){.ino = r.p.ino, .flags = INODE_RECLAIMING});
    T_OK(volume_run(r.p.a.v, &t));
    T_OK(volume_sync(r.p.a.v));
    for (unsigned i = 0; i < 2; i++) /* from one new loan */
        assert_int_equal(volume_read_pinned(r.f, &c, 1, MIB(2)), -EIO);
    rig_finish(&r);
}

TEST(the_holes_of_one_loan_are_confirmed_by_one_request)
{
    struct rig r;
    char c;
    rig_init(&r, (struct node){.lends = UINT_MAX});
    const enum promises before = mounts_promises;
    mounts_promises = PROMISE_NONE; /* as for the volume of a job */
    struct mount job = mount_on(r.p.k);
    mounts_promises = before;
    job.v->near = &r.node.near;
    struct volume_file *f = open_file(job.v, r.p.ino, O_RDONLY);
    const unsigned reads = fake_reads(job.client);
    for (uint64_t at = MIB(1); at < FS_STRIPE + MIB(1); at += FS_BLOCK)
        assert_int_equal(volume_read_pinned(f, &c, 1, at), 1);
    assert_int_equal(r.node.lent, 2);
    assert_int_equal(fake_reads(job.client) - reads, 1 + r.node.lent);
    volume_file_close(f);
    mount_end(&job);
    rig_finish(&r);
}

T_MAIN()
