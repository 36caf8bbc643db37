/* SPDX-License-Identifier: Apache-2.0 */
/* The stamps that leave out a mount's own changes. */
#include "fs/guest/protocol.h"
#include "fs/guest/stamps.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP    FUSE_ROOT_ID
#define VIEWER 1

static struct node n;
static struct mount far;        /* of another node */
static struct kernel neighbor;  /* another guest of this node */
static uint64_t f, fh, at_open; /* Ann's file, with the text "text" */

static int set_up(void **state UNUSED)
{
    struct guest_open_out out;

    n = node_begin();
    far = mount_on(n.cluster);
    neighbor = kernel_of(&n, "/home/ann", 77);
    f = (uint64_t)T_COUNT(k_create(&n.ann, TOP, "f", 0666, &fh));
    memcpy(&out, answer_of(&n.ann).p + sizeof(struct fuse_entry_out), sizeof(out));
    at_open = out.stamp;
    T_OK(k_write(&n.ann, f, fh, "text"));
    T_OK(k_flush(&n.ann, f, fh, 1));
    T_COUNT(k_lookup(&neighbor, TOP, "f"));
    return 0;
}

static int tear_down(void **state UNUSED)
{
    kernel_end(&neighbor);
    mount_end(&far);
    node_end(&n);
    return 0;
}

static uint64_t stamp_of(struct kernel *k)
{
    const uint64_t ids[] = {GUEST_BY_OTHERS, f};
    struct guest_stamp out[2];

    T_OK(ASK(k, GUEST_STAMPS, TOP, &ids, NULL));
    assert_int_equal(answer_of(k).n, sizeof(out));
    memcpy(out, answer_of(k).p, sizeof(out));
    assert_int_not_equal(out[1].stamp, 0);
    return out[1].stamp;
}

static void store(void)
{
    T_OK(k_write(&n.ann, f, fh, "mine"));
    T_OK(k_flush(&n.ann, f, fh, 1));
}

static void store_far(void)
{
    struct volume_file *file = open_file(far.v, f, O_WRONLY);

    put(file, "x", 0);
    T_OK(volume_flush(file));
    volume_file_close(file);
}

static void resize_by(struct kernel *k, uint64_t size)
{
    const struct fuse_setattr_in in = {.valid = FATTR_SIZE, .size = size};

    T_OK(ASK(k, FUSE_SETATTR, f, &in, NULL));
}

static void punch_by(struct kernel *k, uint64_t handle)
{
    const struct fuse_fallocate_in in = {
        .fh = handle, .length = 2, .mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE};

    T_OK(ASK(k, FUSE_FALLOCATE, f, &in, NULL));
}

static void append_at(uint64_t offset)
{
    const struct fuse_write_in in = {
        .fh = fh, .offset = offset, .size = 1, .flags = O_RDWR | O_APPEND};

    T_OK(ASK(&n.ann, FUSE_WRITE, f, &in, NULL, NULL, bytes_str("a")));
}

static uint64_t open_by(struct kernel *k, int flags)
{
    uint64_t handle;

    T_OK(k_open(k, f, flags, &handle));
    return handle;
}

TEST_WITH(own_changes_leave_the_stamp_of_the_open, set_up, tear_down)
{
    append_at(4);
    resize_by(&n.ann, MIB(1));
    punch_by(&n.ann, fh);
    resize_by(&n.ann, 1);
    (void)open_by(&n.ann, O_RDWR | O_TRUNC);
    store();
    assert_int_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(a_change_through_another_node_shows_once, set_up, tear_down)
{
    store_far();
    const uint64_t stamp = stamp_of(&n.ann);
    assert_int_not_equal(stamp, at_open);
    store();
    assert_int_equal(stamp_of(&n.ann), stamp);
}

TEST_WITH(an_own_commit_hides_no_change_through_another_node, set_up, tear_down)
{
    store_far();
    store();
    assert_int_not_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(an_own_write_hides_no_buffered_write_of_a_neighbor, set_up, tear_down)
{
    T_OK(k_write(&neighbor, f, open_by(&neighbor, O_RDWR), "x"));
    T_OK(k_write(&n.ann, f, fh, "mine"));
    assert_int_not_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(a_neighbors_truncation_shows, set_up, tear_down)
{
    resize_by(&neighbor, 1);
    assert_int_not_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(a_neighbors_open_with_o_trunc_shows, set_up, tear_down)
{
    (void)open_by(&neighbor, O_RDWR | O_TRUNC);
    assert_int_not_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(a_neighbors_hole_shows, set_up, tear_down)
{
    punch_by(&neighbor, open_by(&neighbor, O_RDWR));
    assert_int_not_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(an_own_append_that_lands_elsewhere_shows, set_up, tear_down)
{
    append_at(2);
    assert_int_not_equal(stamp_of(&n.ann), at_open);
}

TEST_WITH(a_loss_of_own_writes_shows, set_up, tear_down)
{
    SKIP_WITH_WRITEBACK("the flush would only be logged");
    T_OK(k_write(&n.ann, f, fh, "lost and longer"));
    const uint64_t before = stamp_of(&n.ann);
    fake_full(n.cluster, true);
    T_ERRNO(ENOSPC, k_flush(&n.ann, f, fh, 1));
    fake_full(n.cluster, false);
    assert_int_not_equal(stamp_of(&n.ann), before);
}

/* It repairs its pages by that. */
TEST_WITH(a_mount_of_0_7_sees_its_own_changes, set_up, tear_down)
{
    T_OK(ASK(&n.ann, GUEST_STAMPS, TOP, &f, NULL));
    const uint64_t before = get_le64(answer_of(&n.ann).p);
    store();
    T_OK(ASK(&n.ann, GUEST_STAMPS, TOP, &f, NULL));
    assert_int_not_equal(get_le64(answer_of(&n.ann).p), before);
}

/* --- a question while a commit's reply is on its way --- */

static struct pair p;
static struct stamps *stamps;
static pthread_t asker;
static uint32_t answer;

static void *asker_main(void *arg UNUSED)
{
    uint64_t size;

    answer = stamps_get(stamps, p.ino, VIEWER, UINT64_MAX, &size);
    return NULL;
}

static bool has_seen_commit(void)
{
    pthread_mutex_lock(&p.f->vn->lock);
    const bool has = p.f->vn->last.size > 0;
    pthread_mutex_unlock(&p.f->vn->lock);
    return has;
}

static void ask_meanwhile(void *arg UNUSED)
{
    T_OK(pthread_create(&asker, NULL, asker_main, NULL));
    T_EVENTUALLY(has_seen_commit());
}

TEST(an_own_commit_in_flight_leaves_the_stamp)
{
    SKIP_WITH_WRITEBACK("the flush would only be logged");
    p = patient_pair();
    p.ino = make_file(p.a.v, FS_ROOT, "f");
    p.f = open_file(p.a.v, p.ino, O_RDWR);
    stamps = stamps_create(p.a.v);
    stamps_open(stamps, p.ino);
    const uint32_t before = stamps_peek(stamps, p.ino, VIEWER);
    put(p.f, "text", 0);
    fake_after_write_by(p.a.client, pthread_self(), ask_meanwhile, NULL);
    T_OK(volume_flush(p.f));
    T_OK(pthread_join(asker, NULL));
    assert_int_equal(answer, before);
    stamps_close(stamps, p.ino);
    stamps_destroy(stamps);
    pair_end(&p);
}

T_MAIN()
