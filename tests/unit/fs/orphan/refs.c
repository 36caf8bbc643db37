/* SPDX-License-Identifier: Apache-2.0 */
/* Inodes that a kernel references and has not open. */
#include "fs/orphan/refs.h"
#include "tests/unit/fs/volume_t.h"

static fs_ino referenced(struct volume *v, const char *name)
{
    struct volume_attr a;
    T_OK(volume_lookup_ref(v, FS_ROOT, name, &a));
    return a.ino;
}

/* Returns when m has asked about all that it has removed so far, and `left` orphans have stayed. */
static void reclaim(struct pair *w, struct mount *m, unsigned left)
{
    (void)make_file(m->v, FS_ROOT, "later");
    T_OK(volume_unlink(m->v, FS_ROOT, "later", &root));
    T_EVENTUALLY(fake_count_keys(w->k, 'O') <= left);
    assert_int_equal(fake_count_keys(w->k, 'O'), left);
}

static void stays_until_it_is_forgotten(struct pair *w, struct volume *v)
{
    fs_ino ino = saved(&w->a, "old");
    assert_int_equal(referenced(v, "f"), ino);
    assert_int_equal(referenced(v, "f"), ino);
    volume_unref(v, ino, 1);
    T_OK(volume_unlink(w->a.v, FS_ROOT, "f", &root));
    reclaim(w, &w->a, 1);
    assert_int_equal(attr_of(v, ino).nlink, 0);
    assert_string_equal(text_of(v, ino), "old");
    volume_unref(v, ino, 1);
    T_EVENTUALLY(fake_count_keys(w->k, 'O') == 0);
}

TEST(a_file_that_this_mount_removes_stays_until_it_is_forgotten)
{
    struct pair w = pair_begin();
    stays_until_it_is_forgotten(&w, w.a.v);
    pair_end(&w);
}

TEST(a_file_that_another_mount_removes_stays_until_it_is_forgotten)
{
    struct pair w = pair_begin();
    stays_until_it_is_forgotten(&w, w.b.v);
    pair_end(&w);
}

static void forget_all(void *v, const fs_ino *inos, size_t n)
{
    for (size_t i = 0; i < n; i++)
        volume_unref(v, inos[i], 1);
}

TEST(each_kernel_is_asked_to_forget_a_removed_file)
{
    struct pair w = pair_begin();
    (void)saved(&w.a, "old");
    struct volume *both[] = {w.a.v, w.b.v};
    for (size_t i = 0; i < ARRAY_LEN(both); i++) {
        volume_on_evict(both[i], forget_all, both[i]);
        (void)referenced(both[i], "f");
    }
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    pair_end(&w);
}

/* It is open on the other mount, so its row stays. */
TEST(a_reference_that_comes_after_the_answer_to_a_reclaimer_protects_nothing)
{
    struct pair w = pair_with_file(O_RDWR);
    struct volume_ticket since = volume_ref_begin(w.b.v);
    struct volume_attr a = attr_of(w.b.v, w.ino);
    struct volume_file *f;
    T_OK(volume_unlink(w.b.v, FS_ROOT, "f", &root));
    reclaim(&w, &w.b, 1);
    assert_false(volume_ref(w.b.v, since, &a));
    T_ERRNO(ESTALE, volume_file_open(w.b.v, w.ino, O_RDONLY, &root, &f));
    pair_end(&w);
}

TEST(an_answer_about_another_file_costs_a_reference_nothing)
{
    struct pair w = pair_begin();
    fs_ino ino = saved(&w.a, "old");
    struct volume_ticket since = volume_ref_begin(w.b.v);
    struct volume_attr a = attr_of(w.b.v, ino);
    reclaim(&w, &w.a, 0);
    assert_true(volume_ref(w.b.v, since, &a));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    assert_string_equal(text_of(w.b.v, ino), "old");
    pair_end(&w);
}

TEST(a_reference_protects_again_under_the_next_session)
{
    struct pair w = pair_begin();
    fs_ino ino = saved(&w.a, "old");
    (void)referenced(w.b.v, "f");
    fake_expire(w.b.client);
    (void)make_file(w.b.v, FS_ROOT, "g");
    T_EVENTUALLY(ref_protects(w.b.v, ino, volume_session(w.b.v)));
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    reclaim(&w, &w.a, 1);
    assert_string_equal(text_of(w.b.v, ino), "old");
    pair_end(&w);
}

TEST(a_file_that_was_removed_between_two_sessions_is_lost_and_holds_no_space)
{
    struct pair w = pair_with_file(O_RDWR);
    struct volume_file *f;
    (void)referenced(w.b.v, "f");
    fake_refuse_session(w.b.client, true);
    fake_expire(w.b.client);
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    fake_refuse_session(w.b.client, false);
    (void)make_file(w.b.v, FS_ROOT, "g");
    T_ERRNO(ESTALE, volume_file_open(w.b.v, w.ino, O_RDONLY, &root, &f));
    volume_file_close(TAKE(w.f));
    T_EVENTUALLY(fake_count_keys(w.k, 'O') == 0);
    pair_end(&w);
}

TEST(no_mount_is_asked_about_an_unnamed_file_that_got_a_name)
{
    struct pair w = pair_begin();
    struct volume_attr a;
    reclaim(&w, &w.a, 0); /* or the mount's first scan for orphans could find the file */
    T_OK(volume_tmpfile(w.a.v, FS_ROOT, &root, 0600, O_RDWR, &w.f, &a));
    T_OK(volume_link(w.a.v, a.ino, FS_ROOT, "f", &root, &a));
    pthread_mutex_lock(&w.a.v->lock);
    bool orphan = g_hash_table_contains(w.a.v->orphans.inos, &a.ino);
    pthread_mutex_unlock(&w.a.v->lock);
    assert_false(orphan);
    pair_end(&w);
}

T_MAIN()
