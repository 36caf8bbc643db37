/* SPDX-License-Identifier: Apache-2.0 */
/* Stale pages of open files are dropped even if no program asks for attributes; the volume is real. */
#include "tests/unit/fs/fuse/kcache/fake_kernel.h"

/* How many invalidations so many rounds bring. */
static unsigned rounds(unsigned n)
{
    struct revalidator *r = &kernel.k->revalidator;
    unsigned before = kernel.drops;
    while (n--) {
        r->next_ns = UINT64_MAX / 2;
        revalidator_round(kernel.k);
        pthread_mutex_lock(&r->lock);
        while (r->invalidations)
            pthread_cond_wait(&r->changed, &r->lock);
        pthread_mutex_unlock(&r->lock);
    }
    return kernel.drops - before;
}

static struct pair cached_file(void)
{
    struct pair w = kernel_begin(pair_with_file(O_RDWR));
    put(w.f, "contents", 0);
    T_OK(volume_flush(w.f));
    assert_int_equal(rounds(1), 0);
    return w;
}

static void getattr(const struct pair *w)
{
    struct volume_attr a = attr_of(w->a.v, w->ino);
    (void)attr_cache_grant(kernel.k, &a);
}

TEST(a_change_by_another_mount_is_invalidated_once_in_the_second_round)
{
    struct pair w = cached_file();
    write_elsewhere(&w, w.ino, "theirs");
    assert_int_equal(rounds(1), 0);
    assert_int_equal(rounds(1), 1);
    assert_int_equal(rounds(3), 0);
    kernel_end(&w);
}

TEST(a_change_by_this_mount_is_not)
{
    struct pair w = cached_file();
    put(w.f, "mine", 0);
    T_OK(volume_flush(w.f));
    resize(w.a.v, w.ino, 2);
    assert_int_equal(rounds(3), 0);
    kernel_end(&w);
}

/* An invalidation would make the kernel discard the reply with the smaller size. */
TEST(a_file_that_keeps_shrinking_is_left_to_the_replies_to_getattr)
{
    struct pair w = cached_file();
    for (unsigned round = 1; round <= 5; round++) {
        resize(w.b.v, w.ino, 100);
        getattr(&w);
        resize(w.b.v, w.ino, 10 + round);
        getattr(&w);
        assert_int_equal(rounds(1), 0);
    }
    assert_int_equal(rounds(1), 1);
    kernel_end(&w);
}

TEST(an_invalidation_that_failed_is_repeated)
{
    struct pair w = cached_file();
    write_elsewhere(&w, w.ino, "theirs");
    kernel.refuses = true;
    assert_int_equal(rounds(2), 0);
    kernel.refuses = false;
    assert_int_equal(rounds(2), 1);
    kernel_end(&w);
}

TEST(files_that_have_not_changed_cost_no_request)
{
    struct pair w = cached_file();
    unsigned reads = fake_reads(w.a.client);
    assert_int_equal(rounds(3), 0);
    assert_int_equal(fake_reads(w.a.client), reads);
    kernel_end(&w);
}

TEST(without_promises_one_request_reads_many_files)
{
    struct pair w = kernel_begin(pair_unpromised());
    struct volume_file *files[TXN_READS_MAX + 1];
    struct page_handle handles[ARRAY_LEN(files)];
    for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
        char name[16];
        (void)g_snprintf(name, sizeof(name), "%u", i);
        files[i] = create_file(w.a.v, name, O_RDWR);
        page_cache_open(kernel.k, volume_file_ino(files[i]), true, &handles[i]);
        write_elsewhere(&w, volume_file_ino(files[i]), "theirs");
    }
    unsigned reads = fake_reads(w.a.client);
    assert_int_equal(rounds(2), ARRAY_LEN(files));
    assert_int_equal(fake_reads(w.a.client), reads + 2 * 2);
    for (unsigned i = 0; i < ARRAY_LEN(files); i++) {
        page_cache_close(&handles[i]);
        volume_file_close(files[i]);
    }
    kernel_end(&w);
}

TEST(a_closed_file_is_not_watched)
{
    struct pair w = cached_file();
    assert_int_equal(kernel.k->revalidator.watched.length, 1);
    page_cache_close(&kernel.file);
    assert_int_equal(kernel.k->revalidator.watched.length, 0);
    kernel_end(&w);
}

T_MAIN()
