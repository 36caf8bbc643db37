/* SPDX-License-Identifier: Apache-2.0 */
/* Synchronous writes that arrive while the flush slot is taken. */
#include "tests/unit/fs/volume_t.h"

#define SIZE    MIB(4)
#define WRITERS 4

struct writer {
    struct volume_file *f;
    uint64_t off;
    size_t n;
    bool is_mapped;
    struct client_cancel *cancel;
    pthread_t thread;
    _Atomic int64_t result;
};

/* The test holds the flush slot of a file that is open with O_DIRECT. */
static struct pair begin(void)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = patient_pair();
    p.ino = saved_large(&p.a, SIZE, 'o');
    p.f = open_file(p.a.v, p.ino, O_RDWR | O_DIRECT);
    T_OK(vnode_claim(p.f->vn));
    return p;
}

static void *write_main(void *arg)
{
    struct writer *w = arg;
    g_autofree char *data = g_strnfill(w->n, 'n');
    volume_thread_cancel(w->cancel);
    w->result = volume_write(w->f, data, w->n, w->off, w->is_mapped ? NULL : &root);
    return NULL;
}

static unsigned claimants(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const unsigned n = vn->claimants;
    pthread_mutex_unlock(&vn->lock);
    return n;
}

static void start(struct writer *w)
{
    const unsigned before = claimants(w->f->vn);
    T_OK(pthread_create(&w->thread, NULL, write_main, w));
    T_EVENTUALLY(claimants(w->f->vn) > before);
}

static int64_t result_of(struct writer *w)
{
    T_EVENTUALLY(w->result != 0);
    T_OK(pthread_join(w->thread, NULL));
    return w->result;
}

static void start_all(const struct pair *p, struct writer w[WRITERS])
{
    for (unsigned i = 0; i < WRITERS; i++) {
        w[i] = (struct writer){.f = p->f, .off = MIB(i), .n = 100};
        start(&w[i]);
    }
}

static void swap_rollback(struct vnode *vn, struct rollback *aside)
{
    pthread_mutex_lock(&vn->lock);
    const struct rollback old = vn->rollback;
    vn->rollback = *aside;
    vn->rollback.version = vn->last.data_version;
    *aside = old;
    pthread_mutex_unlock(&vn->lock);
}

/* Like the timer's flush, which cannot run while the test holds the slot: the old contents stay saved. They are hidden
 * from the flush, and the waiters from the buffer, so that no write ends meanwhile. */
static void flush_revocably(struct vnode *vn)
{
    struct rollback hidden = {0};
    pthread_mutex_lock(&vn->lock);
    struct buffer stored = {.waiters = TAKE(vn->dirty.waiters)};
    pthread_mutex_unlock(&vn->lock);
    swap_rollback(vn, &hidden);
    T_OK(vnode_flush(vn, FLUSH_WRITE));
    swap_rollback(vn, &hidden);
    pthread_mutex_lock(&vn->lock);
    assert_true(buffer_end_waiters(&stored, 0));
    pthread_mutex_unlock(&vn->lock);
}

TEST(one_commit_ends_all_its_writes_while_the_slot_stays_taken)
{
    struct pair p = begin();
    struct writer w[WRITERS];
    const uint64_t version = attr_of(p.b.v, p.ino).data_version;
    start_all(&p, w);
    T_OK(vnode_flush(p.f->vn, FLUSH_WRITE));
    for (unsigned i = 0; i < WRITERS; i++) {
        assert_int_equal(result_of(&w[i]), 100);
        assert_int_equal(byte_at(p.b.v, p.ino, w[i].off), 'n');
    }
    assert_int_equal(attr_of(p.b.v, p.ino).data_version, version + 1);
    vnode_release(p.f->vn);
    pair_end(&p);
}

TEST(each_write_of_a_failed_commit_fails_and_none_marks_the_file)
{
    struct pair p = begin();
    struct writer w[WRITERS];
    start_all(&p, w);
    fake_fail_write(p.a.client, 1, -ERR_NO_SPACE);
    vnode_release(p.f->vn);
    for (unsigned i = 0; i < WRITERS; i++)
        assert_int_equal(result_of(&w[i]), -ENOSPC);
    assert_true(holds(p.a.v, p.ino, SIZE, 'o'));
    pair_end(&p);
}

TEST(each_write_fails_whose_session_is_evicted)
{
    struct pair p = begin();
    struct writer w[WRITERS];
    start_all(&p, w);
    fake_expire(p.a.client);
    vnode_release(p.f->vn);
    for (unsigned i = 0; i < WRITERS; i++)
        assert_int_equal(result_of(&w[i]), -EIO);
    pair_end(&p);
}

TEST(each_write_fails_that_is_stored_and_then_rolled_back)
{
    mounts_writeback = WRITEBACK_NONE;
    struct pair p = emptied_large(SIZE, 'o');
    struct writer w[WRITERS];
    p.a.v->core->space_wait_ns = 0;
    volume_file_set_flags(p.f, O_DIRECT);
    T_OK(vnode_claim(p.f->vn));
    start_all(&p, w);
    flush_revocably(p.f->vn);
    struct writer last = {.f = p.f, .off = SIZE, .n = 100};
    start(&last);
    fake_fail_write(p.a.client, 1, -ERR_NO_SPACE);
    vnode_release(p.f->vn);
    assert_int_equal(result_of(&last), -ENOSPC);
    assert_true(holds(p.b.v, p.ino, SIZE, 'o'));
    for (unsigned i = 0; i < WRITERS; i++)
        assert_int_equal(result_of(&w[i]), -ENOSPC);
    pair_end(&p);
}

TEST(a_mapped_page_in_a_failed_commit_marks_the_file)
{
    struct pair p = begin();
    struct writer page = {.f = p.f, .n = 4096, .is_mapped = true};
    start(&page);
    fake_fail_write(p.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, file_report_error(p.f, vnode_flush(p.f->vn, FLUSH_WRITE)));
    vnode_release(p.f->vn);
    assert_int_equal(result_of(&page), -ENOSPC);
    assert_true(marks_has(volume_marks(p.a.v), p.ino));
    pair_end(&p);
}

TEST(a_write_across_blocks_shares_no_flush_of_several_transactions)
{
    for (unsigned first = 0; first < 2; first++) {
        struct pair p = begin();
        struct writer w[] = {{.f = p.f, .off = MIB(2) - 50, .n = 100},
                             {.f = p.f, .off = MIB(3), .n = KIB(512)}};
        start(&w[first]);
        start(&w[!first]);
        T_OK(vnode_flush(p.f->vn, FLUSH_WRITE));
        assert_int_equal(byte_at(p.b.v, p.ino, w[!first].off), 'o');
        vnode_release(p.f->vn);
        for (unsigned i = 0; i < 2; i++) {
            assert_int_equal(result_of(&w[i]), w[i].n);
            assert_int_equal(byte_at(p.b.v, p.ino, w[i].off), 'n');
        }
        pair_end(&p);
    }
}

TEST(an_interrupted_write_no_longer_waits_for_its_buffer)
{
    struct pair p = begin();
    struct client_cancel cancel;
    struct writer w = {.f = p.f, .n = 100, .cancel = &cancel};
    T_OK(client_cancel_init(&cancel));
    start(&w);
    client_cancel_fire(&cancel);
    assert_int_equal(result_of(&w), -EINTR);
    assert_int_equal(p.f->vn->dirty.waiters->len, 0);
    vnode_release(p.f->vn);
    client_cancel_finish(&cancel);
    pair_end(&p);
}

T_MAIN()
