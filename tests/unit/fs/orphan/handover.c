/* SPDX-License-Identifier: Apache-2.0 */
/* A file without links moves from one volume to another, and no mount reclaims it in between. */
#include "fs/orphan/reclaim.h"
#include "tests/unit/fs/handover_t.h"

/* `holder` has the file open, at first on `old`. Only `asker` unlinks, so it is the one that reclaims. */
static struct fake_cluster *k;
static struct mount old, next, asker, slow;
static struct holder_t holder;
static _Atomic bool has_moved;

static void await_keeper(struct volume *v)
{
    T_OK(volume_confirm_handover(v, volume_session(v), t_deadline()));
}

/* Its keeper has made its first scan, and acts only when it is woken. */
static struct mount quiet_mount(void)
{
    struct mount m = mount_on(k);
    __atomic_store_n(&m.v->orphan->keeper_ns, UINT64_C(3600000000000), __ATOMIC_RELAXED);
    await_keeper(m.v);
    return m;
}

static void begin_empty(void)
{
    mounts_flush_after_ns = 1000000;
    k = fake_cluster_create();
    old = quiet_mount();
    asker = quiet_mount();
    has_moved = false;
}

static bool is_queued(struct vnode *vn)
{
    pthread_mutex_lock(&vn->v->lock);
    const bool is = vn->refs > vn->opens;
    pthread_mutex_unlock(&vn->v->lock);
    return is;
}

/* A flusher must not keep the file in use after its close. */
static void fill(struct volume_file *f)
{
    put(f, "text", 0);
    T_EVENTUALLY(!is_queued(f->vn));
}

static void begin(void)
{
    begin_empty();
    holder = holder_of(old.v, create_file(old.v, "f", O_RDWR));
    fill(holder.f);
}

static void begin_unnamed(void)
{
    struct volume_file *f;
    struct volume_attr a;
    begin_empty();
    next = quiet_mount();
    T_OK(volume_tmpfile(old.v, FS_ROOT, &user, 0600, O_RDWR, &f, &a));
    holder = holder_of(old.v, f);
    fill(f);
}

static void unlink_it(void)
{
    T_OK(volume_unlink(asker.v, FS_ROOT, "f", &root));
}

static void unmount(struct mount *m)
{
    if (m->v)
        mount_end(m);
    *m = (struct mount){0};
}

static bool exists(struct volume *v, struct bytes key)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, key);
    T_OK(volume_run_reads(v, &t));
    return t.reply.reads[0].version != 0;
}

/* Its earlier questions are over when it has reclaimed another file. */
static void finish_questions(struct volume *v)
{
    const fs_ino ino = make_file(v, FS_ROOT, "other");
    T_OK(volume_unlink(v, FS_ROOT, "other", &root));
    T_EVENTUALLY(!exists(v, KEY(key_inode(ino))));
}

static void check_intact(void)
{
    char text[5] = "";
    assert_true(exists(holder.v, KEY(key_inode(holder.ino))));
    assert_int_equal(volume_read(holder.f, text, 4, 0), 4);
    assert_string_equal(text, "text");
}

/* A quiet mount does not ask again by itself. */
static bool is_all_reclaimed(void)
{
    const struct mount *all[] = {&old, &next, &slow, &asker};
    for (unsigned i = 0; i < G_N_ELEMENTS(all); i++)
        if (all[i]->v)
            (void)!volume_confirm_handover(all[i]->v, 0, t_deadline());
    return fake_count_keys(k, 'O') == 0;
}

/* Whatever has happened, the file is reclaimed after its last close. */
static void end(void)
{
    holder_end(&holder);
    T_EVENTUALLY(is_all_reclaimed());
    unmount(&old);
    unmount(&next);
    unmount(&slow);
    unmount(&asker);
    fake_cluster_destroy(k);
}

static void check_and_end(void)
{
    finish_questions(asker.v);
    check_intact();
    end();
}

/* Its keeper cannot read the questions, although it may be answering one. */
static void deafen(struct mount *m)
{
    static struct key lo, hi;
    if (!key_view(&lo).n)
        range_questions(&lo, &hi);
    fake_mute(m->client, key_view(&lo));
}

static void await_answer(const struct mount *to, const struct mount *from)
{
    T_EVENTUALLY(exists(to->v, KEY(key_answer(volume_session(to->v), volume_session(from->v)))));
}

/* --- opening ------------------------------------------------------------------------------------ */

TEST(an_unlinked_file_works_on_the_next_volume)
{
    begin();
    next = quiet_mount();
    unlink_it();
    holder_move(&holder, next.v);
    put(holder.f, "more", MIB(1));
    T_OK(volume_fsync(holder.f));
    const struct volume_attr a = attr_of(next.v, holder.ino);
    assert_true(volume_ref(next.v, (struct volume_ticket){0}, &a));
    volume_unref(next.v, a.ino, 1);
    check_and_end();
}

TEST(it_is_reclaimed_although_the_old_volume_has_stopped)
{
    begin_unnamed();
    holder_move(&holder, next.v);
    unmount(&old);
    check_and_end();
}

TEST(a_file_that_was_made_without_a_name_gets_one_after_two_moves)
{
    struct volume_attr a;
    begin_unnamed();
    holder_move(&holder, next.v);
    holder_move(&holder, asker.v);
    assert_true(holder.f->vn->never_linked);
    T_OK(volume_link(asker.v, holder.ino, FS_ROOT, "f", &user, &a));
    volume_file_close(TAKE(holder.f));
    finish_questions(old.v);
    finish_questions(next.v);
    assert_string_equal(text_of(old.v, find(old.v, FS_ROOT, "f")), "text");
    end();
}

TEST(a_file_that_has_lost_its_name_gets_no_other_after_a_move)
{
    struct volume_attr a;
    begin();
    unlink_it();
    holder_move(&holder, asker.v);
    T_ERRNO(ENOENT, volume_link(asker.v, holder.ino, FS_ROOT, "g", &root, &a));
    end();
}

TEST(a_file_that_is_being_reclaimed_or_gone_is_not_opened)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct volume_file *f;
    struct inode n;
    begin();
    unlink_it();
    T_OK(inode_read(asker.v, holder.ino, NULL, &n));
    n.flags |= INODE_RECLAIMING;
    txn_set_flags(&t, &n);
    T_OK(volume_run(asker.v, &t));
    T_ERRNO(ESTALE, volume_file_import(asker.v, holder.ino, O_RDWR, 0, &f));
    volume_file_close(TAKE(holder.f));
    T_EVENTUALLY(is_all_reclaimed());
    T_ERRNO(ESTALE, volume_file_import(asker.v, holder.ino, O_RDWR, 0, &f));
    end();
}

TEST(a_handover_does_not_revive_the_handles_of_an_earlier_session)
{
    struct volume_file *f;
    begin();
    next = quiet_mount();
    struct volume_file *earlier = open_file(next.v, holder.ino, O_RDWR);
    fake_expire(next.client);
    unlink_it();
    (void)make_dir(next.v, FS_ROOT, "d");
    T_ERRNO(ESTALE, volume_file_import(next.v, holder.ino, O_RDWR, 0, &f));
    volume_file_close(earlier);
    end();
}

/* --- the old volume's answers ------------------------------------------------------------------- */

TEST(a_handover_waits_until_the_old_volume_has_answered)
{
    begin();
    next = quiet_mount();
    deafen(&old);
    unlink_it();
    await_answer(&asker, &next);
    struct holder_t moved = holder_import(&holder, next.v);
    T_ERRNO(ETIMEDOUT, volume_confirm_handover(old.v, holder.session, in_ms(50)));
    fake_mute(old.client, BYTES_NONE);
    T_OK(volume_confirm_handover(old.v, holder.session, t_deadline()));
    holder_end(&holder);
    holder = moved;
    check_and_end();
}

TEST(its_answer_counts_after_it_has_stopped)
{
    begin();
    next = quiet_mount();
    slow = quiet_mount();
    deafen(&slow);
    unlink_it();
    await_answer(&asker, &next);
    holder_move(&holder, next.v);
    await_keeper(old.v); /* it gives no second answer */
    unmount(&old);
    fake_mute(slow.client, BYTES_NONE);
    check_and_end();
}

TEST(an_answer_that_has_failed_is_repeated_first)
{
    begin();
    next = quiet_mount();
    slow = quiet_mount();
    deafen(&slow);
    fake_fail_write(old.client, 1, -ERR_TIMEOUT);
    unlink_it();
    await_answer(&asker, &next);
    holder_move(&holder, next.v);
    assert_true(exists(asker.v, KEY(key_answer(volume_session(asker.v), volume_session(old.v)))));
    fake_mute(slow.client, BYTES_NONE);
    check_and_end();
}

TEST(questions_beyond_one_reply_are_answered_too)
{
    enum { ASKERS = 20, FIRST = 1000000 };
    static const uint8_t question[KIB(64)];
    begin();
    deafen(&old);
    for (unsigned i = 0; i < ASKERS; i++) {
        struct txn t CLEANUP(txn_finish) = {0};
        txn_put(&t, KEY(key_question(FIRST + i)), bytes_of(question, sizeof(question)));
        T_OK(volume_run(asker.v, &t));
    }
    fake_mute(old.client, BYTES_NONE);
    await_keeper(old.v);
    assert_true(exists(old.v, KEY(key_answer(FIRST + ASKERS - 1, holder.session))));
    end();
}

/* No question is left, and the old volume does not know yet that it was not awaited. */
TEST(a_handover_is_not_confirmed_after_the_end_of_the_old_session)
{
    begin();
    fake_expire(old.client);
    T_ERRNO(EIO, volume_confirm_handover(old.v, holder.session, t_deadline()));
    end();
}

/* --- the asker's lists -------------------------------------------------------------------------- */

static void move_to_a_new_mount(void *stops)
{
    next = quiet_mount();
    if (!stops) /* or its answer would come in time by chance */
        deafen(&next);
    holder_move(&holder, next.v);
    if (stops)
        unmount(&old);
    has_moved = true;
}

TEST(a_mount_that_registers_just_before_the_question_is_awaited)
{
    begin();
    fake_before_write_by(asker.client, asker.v->orphan->keeper.id, move_to_a_new_mount, NULL);
    unlink_it();
    T_EVENTUALLY(has_moved);
    await_keeper(asker.v); /* the question is written */
    await_keeper(old.v);
    for (unsigned i = 0; i < 2; i++) /* the first step has then looked at the answers */
        await_keeper(asker.v);
    check_intact();
    fake_mute(next.client, BYTES_NONE);
    check_and_end();
}

TEST(a_mount_that_finds_all_members_ended_lists_them_again)
{
    begin();
    fake_before_sessions(asker.client, move_to_a_new_mount, &old);
    unlink_it();
    T_EVENTUALLY(has_moved);
    check_and_end();
}

static void move_to_the_asker(void *stops)
{
    holder_move(&holder, asker.v);
    if (stops)
        unmount(&old);
    has_moved = true;
}

TEST(a_mount_that_is_left_alone_keeps_a_file_that_it_has_just_got)
{
    begin();
    fake_before_sessions(asker.client, move_to_the_asker, &old);
    unlink_it();
    T_EVENTUALLY(has_moved);
    check_and_end();
}

TEST(a_file_may_pass_through_the_mount_that_is_asking_about_it)
{
    begin();
    next = quiet_mount();
    slow = quiet_mount();
    deafen(&slow);
    fake_before_write_by(asker.client, asker.v->orphan->keeper.id, move_to_the_asker, NULL);
    unlink_it();
    T_EVENTUALLY(has_moved);
    await_answer(&asker, &next);
    holder_move(&holder, next.v);
    fake_mute(slow.client, BYTES_NONE);
    check_and_end();
}

/* --- a file that has a name during the question ------------------------------------------------- */

/* `by` has the file in its queue. `asker` answers "no", then opens the file by its name, and unlinks it. */
static void link_and_unlink_during_a_question(struct mount *by)
{
    const fs_ino ino = holder.ino;
    struct volume_attr a;
    await_answer(by, &asker);
    T_OK(volume_link(holder.v, ino, FS_ROOT, "f", &user, &a));
    holder_end(&holder);
    holder = holder_of(asker.v, open_file(asker.v, ino, O_RDWR));
    unlink_it();
    fake_mute(next.client, BYTES_NONE);
    finish_questions(by->v);
    check_intact();
    end();
}

TEST(the_old_volume_does_not_trust_answers_from_a_time_when_the_file_had_a_name)
{
    begin_unnamed();
    deafen(&next);
    holder_move(&holder, next.v);
    link_and_unlink_during_a_question(&old);
}

TEST(nor_does_a_mount_that_has_found_the_file_by_a_scan)
{
    struct volume_file *f;
    struct volume_attr a;
    begin_empty();
    next = quiet_mount();
    T_OK(volume_tmpfile(next.v, FS_ROOT, &user, 0600, O_RDWR, &f, &a));
    holder = holder_of(next.v, f);
    fill(f);
    deafen(&next);
    slow = quiet_mount();
    link_and_unlink_during_a_question(&slow);
}

/* --- at random ---------------------------------------------------------------------------------- */

static uint64_t last_question(void)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_asked()));
    T_OK(volume_run_reads(holder.v, &t));
    return t.reply.reads[0].version;
}

/* Each new volume finds the file by its scan, and asks about it. */
TEST(the_file_survives_random_moves_and_restarts_while_all_mounts_ask)
{
    struct mount *nodes[] = {&old, &next, &slow, &asker};
    struct rng rng = t_rng();
    uint64_t seen = 0;
    begin();
    next = mount_on(k);
    slow = mount_on(k);
    fake_shuffle(k, true);
    unlink_it();
    for (unsigned questions = 0; questions < t_rounds(8);) {
        struct mount *m = nodes[rng_below(&rng, 4)];
        if (m->v != holder.v && rng_below(&rng, 16) == 0) {
            unmount(m);
            *m = mount_on(k);
        }
        holder_move(&holder, m->v);
        check_intact();
        const uint64_t before = seen;
        seen = last_question();
        questions += seen != before;
    }
    check_and_end();
}

T_MAIN()
