/* SPDX-License-Identifier: Apache-2.0 */
/* The times and owner that the writer of a new private file sets are stored with its data. sh/117 to 119 have a kernel. */
#include "tests/unit/fs/quota/quota_t.h"

#include "cluster/base/clock.h"
#include "tests/unit/fs/fake_promise.h"

#define THEN  UINT64_C(1234567890)
#define LATER UINT64_C(2345678901)
#define TIMES (VOLUME_ATIME | VOLUME_MTIME)
#define OWNER (VOLUME_UID | VOLUME_GID)

static const struct volume_caller writer = {.capable = true, .is_writer = true};
static struct pair w;

static void mount_both(void)
{
    mounts_writeback = WRITEBACK_NONE;
    mounts_promises = PROMISE_ALL;
    mounts_recover = true;
    w = patient_pair();
}

static void start_file(fs_ino dir, const struct volume_caller *owner, uint32_t mode)
{
    struct volume_attr a;
    T_OK(volume_create(w.a.v, dir, "f", owner, mode, O_RDWR, &w.f, &a));
    w.ino = a.ino;
    put(w.f, "text", 0);
}

static void begin(uint32_t mode)
{
    mount_both();
    start_file(FS_ROOT, &root, mode);
}

static void change(unsigned which, struct volume_attr a)
{
    T_OK(volume_setattr(w.a.v, w.ino, &writer, which, &a, &a));
}

static void change_elsewhere(unsigned which, struct volume_attr a)
{
    T_OK(volume_setattr(w.b.v, w.ino, &root, which, &a, &a));
}

static void set_mode(uint32_t mode)
{
    change(VOLUME_MODE, (struct volume_attr){.mode = mode});
}

static void set_times(void)
{
    change(TIMES, (struct volume_attr){.atime_ns = THEN, .mtime_ns = THEN});
}

static void set_all(void)
{
    set_times();
    change(OWNER, (struct volume_attr){.uid = user.uid, .gid = 8});
}

/* "mode uid:gid size", as this mount shows them. */
static const char *shown(const struct mount *m)
{
    static char text[64];
    const struct volume_attr a = attr_of(m->v, w.ino);
    g_snprintf(text, sizeof(text), "%o %u:%u %u", a.mode & 07777, a.uid, a.gid, (unsigned)a.size);
    return text;
}

static const char *shown_after_flush(void)
{
    T_OK(volume_flush(w.f));
    return shown(&w.b);
}

/* --- what is buffered --- */

TEST(times_owner_and_mode_take_one_transaction_with_the_data)
{
    begin(0600);
    const unsigned reads = fake_reads(w.a.client), writes = fake_writes(w.a.client);
    set_all();
    set_mode(0644);
    assert_string_equal(shown(&w.b), "644 1000:8 4");
    T_OK(volume_flush(w.f));
    assert_int_equal(fake_writes(w.a.client), writes + 1);
    assert_int_equal(fake_reads(w.a.client), reads);
    assert_int_equal(attr_of(w.b.v, w.ino).atime_ns, THEN);
    assert_int_equal(attr_of(w.b.v, w.ino).mtime_ns, THEN);
    pair_end(&w);
}

TEST(until_the_flush_this_mount_shows_them_and_another_one_an_empty_private_file)
{
    begin(0600);
    set_all();
    assert_string_equal(shown(&w.a), "600 1000:8 4");
    assert_int_equal(attr_of(w.a.v, w.ino).mtime_ns, THEN);
    assert_string_equal(shown(&w.b), "600 0:0 0");
    pair_end(&w);
}

static void expect_all_shown(void *arg UNUSED)
{
    assert_string_equal(shown(&w.a), "600 1000:8 4");
    assert_int_equal(attr_of(w.a.v, w.ino).mtime_ns, THEN);
}

TEST(this_mount_shows_them_throughout_the_flush)
{
    for (int after = 0; after < 2; after++) {
        begin(0600);
        set_all();
        (after ? fake_after_write_by : fake_before_write_by)(w.a.client, pthread_self(),
                                                             expect_all_shown, NULL);
        T_OK(volume_flush(w.f));
        pair_end(&w);
    }
}

/* --- what is stored at once --- */

TEST(a_change_by_somebody_who_has_not_written_is_stored_at_once_after_the_buffered_ones)
{
    begin(0600);
    set_all();
    struct volume_attr a = {.uid = 0}; /* as stored, but not as shown */
    T_OK(volume_setattr(w.a.v, w.ino, &root, VOLUME_UID, &a, &a));
    assert_string_equal(shown(&w.b), "600 0:8 4");
    pair_end(&w);
}

TEST(so_is_a_change_of_a_file_that_others_may_open)
{
    for (uint32_t bit = 1; bit <= 040; bit <<= 1) {
        begin(0600 | bit);
        set_all();
        assert_int_equal(attr_of(w.b.v, w.ino).gid, 8);
        pair_end(&w);
    }
}

TEST(so_is_a_change_of_a_file_that_has_had_data)
{
    begin(0600);
    resize(w.a.v, w.ino, 0);
    put(w.f, "more", 0);
    set_all();
    assert_string_equal(shown(&w.b), "600 1000:8 4");
    pair_end(&w);
}

TEST(so_is_a_change_of_a_file_with_a_large_buffer)
{
    begin(0600);
    put_many(w.f, 'x', KIB(1500), 0);
    set_all();
    assert_string_equal(shown(&w.b), "600 1000:8 1536000");
    pair_end(&w);
}

TEST(so_is_a_chown_that_takes_the_file_from_a_user)
{
    mount_both();
    start_file(FS_ROOT, &user, 0600);
    change(OWNER, (struct volume_attr){0});
    assert_string_equal(shown(&w.b), "600 0:0 4");
    pair_end(&w);
}

TEST(so_is_a_mode_and_its_setuid_bit_outlasts_the_earlier_chown)
{
    begin(0600);
    set_all();
    set_mode(04755);
    assert_string_equal(shown(&w.b), "4755 1000:8 4");
    pair_end(&w);
}

TEST(so_is_a_chown_under_limits_for_users_so_that_the_next_write_meets_the_new_owners)
{
    mount_both();
    start_file(limited_dir(w.a.v, FS_ROOT, "d", USER_BYTES, "8K"), &root, 0600);
    change(OWNER, (struct volume_attr){.uid = user.uid});
    assert_string_equal(shown(&w.b), "600 1000:0 4");
    audit(w.k);
    pair_end(&w);
}

/* --- what follows on this mount --- */

TEST(a_chown_back_to_the_stored_owner_counts)
{
    begin(0600);
    set_all();
    change(OWNER, (struct volume_attr){0});
    assert_string_equal(shown_after_flush(), "600 0:0 4");
    pair_end(&w);
}

static void write_more(void *arg UNUSED)
{
    put(w.f, "more", 4);
    assert_true(attr_of(w.a.v, w.ino).mtime_ns > THEN);
}

TEST(a_later_write_moves_the_mtime_and_leaves_the_rest)
{
    for (int during_flush = 0; during_flush < 2; during_flush++) {
        begin(0600);
        set_all();
        if (during_flush)
            fake_before_write_by(w.a.client, pthread_self(), write_more, NULL);
        else
            write_more(NULL);
        T_OK(volume_flush(w.f));
        assert_string_equal(shown_after_flush(), "600 1000:8 8");
        assert_true(attr_of(w.b.v, w.ino).mtime_ns > THEN);
        assert_int_equal(attr_of(w.b.v, w.ino).atime_ns, THEN);
        pair_end(&w);
    }
}

TEST(they_are_stored_before_a_change_of_another_file)
{
    begin(0600);
    set_all();
    T_OK(data_store_pending_attrs(w.a.v, FS_ROOT));
    assert_string_equal(shown(&w.b), "600 1000:8 4");
    pair_end(&w);
}

TEST(so_they_are_while_a_write_of_their_file_waits_for_room)
{
    begin(0600);
    set_all();
    w.f->vn->blocked++;
    T_OK(data_store_pending_attrs(w.a.v, FS_ROOT));
    w.f->vn->blocked--;
    assert_string_equal(shown(&w.b), "600 1000:8 4");
    pair_end(&w);
}

static const char *_Atomic shown_at_change; /* elsewhere; NULL: the change has not begun */

static void *change_another_file(void *arg UNUSED)
{
    T_OK(data_store_pending_attrs(w.a.v, FS_ROOT));
    shown_at_change = shown(&w.b);
    return NULL;
}

/* Runs during the flush of `upload`, which then looks as it would on a slow link: old, but advancing. */
static void change_during_upload(void *upload)
{
    struct data_state *data = w.a.v->data;
    pthread_mutex_lock(&w.a.v->lock);
    for (unsigned i = 0; i < data->n_flushers; i++)
        if (data->flushers[i].since_ns)
            data->flushers[i].since_ns -= OUTAGE_NS;
    pthread_mutex_unlock(&w.a.v->lock);
    ((struct vnode *)upload)->progress = clock_mono_ns();
    (void)change_another_file(NULL);
}

TEST(so_they_are_during_a_slow_upload_to_their_group)
{
    mount_both();
    struct volume_file *upload = create_file(w.a.v, "upload", O_RDWR);
    put(upload, "text", 0);
    start_file(FS_ROOT, &root, 0600);
    set_all();
    shown_at_change = NULL;
    fake_before_write(w.a.client, 1, change_during_upload, upload->vn);
    pthread_mutex_lock(&upload->vn->lock);
    vnode_mark_dirty(upload->vn, true);
    pthread_mutex_unlock(&upload->vn->lock);
    T_EVENTUALLY(shown_at_change);
    assert_string_equal(shown_at_change, "600 1000:8 4");
    volume_file_close(upload);
    pair_end(&w);
}

/* Like a flush on a slow link. True once that has taken longer than an outage. */
static bool advance(uint64_t began_ns)
{
    w.f->vn->progress = clock_mono_ns();
    return clock_mono_ns() > began_ns + OUTAGE_NS * 5 / 4;
}

TEST(so_they_are_if_their_own_flush_is_slow_but_advances)
{
    pthread_t thread;
    begin(0600);
    set_all();
    shown_at_change = NULL;
    T_OK(vnode_claim(w.f->vn));
    const uint64_t began_ns = clock_mono_ns();
    assert_int_equal(pthread_create(&thread, NULL, change_another_file, NULL), 0);
    T_EVENTUALLY(advance(began_ns));
    vnode_release(w.f->vn);
    pthread_join(thread, NULL);
    assert_string_equal(shown_at_change, "600 1000:8 4");
    pair_end(&w);
}

/* --- what follows on another mount --- */

static const struct volume_attr theirs = {.mode = 04755, .atime_ns = LATER, .mtime_ns = LATER};

TEST(a_change_elsewhere_takes_effect_after_them)
{
    static const struct {
        unsigned which;
        const char *state;
        uint64_t atime, mtime;
    } cases[] = {
        {VOLUME_MODE, "4755 1000:8 4", THEN, THEN},  {VOLUME_UID, "600 0:8 4", THEN, THEN},
        {VOLUME_GID, "600 1000:0 4", THEN, THEN},    {VOLUME_ATIME, "600 1000:8 4", LATER, THEN},
        {VOLUME_MTIME, "600 1000:8 4", THEN, LATER},
    };
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        begin(0600);
        set_all();
        change_elsewhere(cases[i].which, theirs);
        assert_string_equal(shown(&w.b), cases[i].state);
        assert_string_equal(shown_after_flush(), cases[i].state);
        assert_int_equal(attr_of(w.b.v, w.ino).atime_ns, cases[i].atime);
        assert_int_equal(attr_of(w.b.v, w.ino).mtime_ns, cases[i].mtime);
        pair_end(&w);
    }
}

/* --- while this mount is cut off --- */

static void cut_off(void)
{
    fake_set_lease(w.a.client, FAKE_LEASE_CUT_OFF);
}

TEST(a_rename_elsewhere_loses_neither_the_chown_nor_the_data)
{
    begin(0600);
    set_all();
    cut_off();
    T_OK(volume_rename(w.b.v, FS_ROOT, "f", FS_ROOT, "g", 0, &root));
    assert_string_equal(shown_after_flush(), "600 1000:8 4");
    pair_end(&w);
}

TEST(a_chown_that_follows_a_chmod_elsewhere_clears_its_setuid_bit)
{
    begin(0600);
    set_all();
    cut_off();
    change_elsewhere(VOLUME_MODE, theirs);
    assert_string_equal(shown_after_flush(), "755 1000:8 4");
    pair_end(&w);
}

TEST(a_chown_that_another_one_has_replaced_is_no_loss)
{
    begin(0600);
    set_all();
    cut_off();
    change_elsewhere(OWNER, (struct volume_attr){.uid = 5, .gid = 6});
    assert_string_equal(shown_after_flush(), "600 5:6 4");
    pair_end(&w);
}

TEST(a_time_that_was_set_elsewhere_stands_and_the_other_one_is_stored)
{
    for (int is_atime = 0; is_atime < 2; is_atime++) {
        begin(0600);
        set_times();
        cut_off();
        change_elsewhere(is_atime ? VOLUME_ATIME : VOLUME_MTIME, theirs);
        assert_string_equal(shown_after_flush(), "600 0:0 4");
        assert_int_equal(attr_of(w.b.v, w.ino).atime_ns, is_atime ? LATER : THEN);
        assert_int_equal(attr_of(w.b.v, w.ino).mtime_ns, is_atime ? THEN : LATER);
        pair_end(&w);
    }
}

TEST(data_that_overwrites_another_mounts_gets_a_new_mtime)
{
    begin(0600);
    set_times();
    cut_off();
    struct volume_file *f = open_file(w.b.v, w.ino, O_WRONLY);
    put(f, "TEXT", 0);
    volume_file_close(f);
    const uint64_t before = attr_of(w.b.v, w.ino).mtime_ns;
    T_OK(volume_flush(w.f));
    assert_true(attr_of(w.b.v, w.ino).mtime_ns > before);
    pair_end(&w);
}

/* --- faults --- */

TEST(a_full_disk_loses_them_with_the_data_and_close_says_so)
{
    begin(0600);
    set_all();
    fake_full(w.k, true);
    T_ERRNO(ENOSPC, volume_flush(w.f));
    assert_string_equal(shown(&w.b), "600 0:0 0");
    assert_int_equal(attr_of(w.a.v, w.ino).uid, 0);
    pair_end(&w);
}

/* As when the timer or another program's change flushes the file, so that its writer has not heard of the loss. */
static void lose_unnoticed(void)
{
    fake_full(w.k, true);
    T_OK(data_store_pending_attrs(w.a.v, FS_ROOT));
    fake_full(w.k, false);
}

TEST(after_a_lost_chown_a_chmod_makes_no_setuid_file_of_root)
{
    begin(0600);
    set_all();
    lose_unnoticed();
    struct volume_attr a = {.mode = 04755};
    T_ERRNO(EIO, volume_setattr(w.a.v, w.ino, &root, VOLUME_MODE, &a, &a));
    assert_string_equal(shown(&w.b), "600 0:0 0");
    pair_end(&w);
}

TEST(a_chmod_works_again_once_the_chown_is_repeated_or_the_file_is_closed)
{
    for (int closes = 0; closes < 2; closes++) {
        begin(0600);
        set_all();
        lose_unnoticed();
        if (closes)
            volume_file_close(TAKE(w.f));
        else
            set_all();
        set_mode(0644);
        assert_string_equal(shown(&w.b), closes ? "644 0:0 0" : "644 1000:8 0");
        pair_end(&w);
    }
}

TEST(so_it_does_if_the_file_is_opened_again_at_once)
{
    begin(0600);
    set_all();
    lose_unnoticed();
    volume_file_close(w.f);
    w.f = open_file(w.a.v, w.ino, O_RDONLY);
    set_mode(0644);
    assert_string_equal(shown(&w.b), "644 0:0 0");
    pair_end(&w);
}

static void *repeat_chown(void *arg UNUSED)
{
    change(OWNER, (struct volume_attr){.uid = user.uid, .gid = 8});
    return NULL;
}

static bool has_claimants(struct vnode *vn)
{
    pthread_mutex_lock(&vn->lock);
    const bool has = vn->claimants > 0;
    pthread_mutex_unlock(&vn->lock);
    return has;
}

TEST(so_it_does_if_the_repeated_chown_has_waited_for_the_flush_that_failed)
{
    pthread_t thread;
    begin(0600);
    set_all();
    T_OK(vnode_claim(w.f->vn));
    assert_int_equal(pthread_create(&thread, NULL, repeat_chown, NULL), 0);
    T_EVENTUALLY(has_claimants(w.f->vn));
    fake_full(w.k, true);
    T_ERRNO(ENOSPC, vnode_flush(w.f->vn, FLUSH_MODIFY));
    fake_full(w.k, false);
    vnode_release(w.f->vn);
    pthread_join(thread, NULL);
    set_mode(0644);
    assert_string_equal(shown(&w.b), "644 1000:8 0");
    pair_end(&w);
}

TEST(a_chown_that_fails_for_somebody_else_does_not_allow_the_writers_chmod)
{
    begin(0600);
    set_all();
    lose_unnoticed();
    struct volume_attr a = {.uid = 5, .gid = 6};
    fake_fail_write(w.a.client, 1, -ERR_NO_SPACE);
    T_ERRNO(ENOSPC, volume_setattr(w.a.v, w.ino, &root, OWNER, &a, &a));
    a = (struct volume_attr){.mode = 04755};
    T_ERRNO(EIO, volume_setattr(w.a.v, w.ino, &writer, VOLUME_MODE, &a, &a));
    assert_string_equal(shown(&w.b), "600 0:0 0");
    pair_end(&w);
}

TEST(a_flush_that_is_repeated_although_it_had_landed_keeps_the_mtime)
{
    begin(0600);
    set_all();
    volume_freed(w.a.v); /* so that it tries again */
    fake_fail_answer(w.a.client, 1, -ERR_NO_SPACE);
    assert_string_equal(shown_after_flush(), "600 1000:8 4");
    assert_int_equal(attr_of(w.b.v, w.ino).mtime_ns, THEN);
    pair_end(&w);
}

TEST(they_outlast_a_time_out)
{
    begin(0600);
    set_all();
    fake_time_out(w.a.client);
    assert_string_equal(shown_after_flush(), "600 1000:8 4");
    pair_end(&w);
}

T_MAIN()
