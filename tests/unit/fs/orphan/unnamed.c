/* SPDX-License-Identifier: Apache-2.0 */
/* Files that are made without a name (O_TMPFILE). */
#include "tests/unit/fs/volume_t.h"

static struct volume_file *make_unnamed(struct volume *v)
{
    struct volume_file *f;
    struct volume_attr a;
    T_OK(volume_tmpfile(v, FS_ROOT, &user, 0640, O_RDWR, &f, &a));
    assert_int_equal(a.nlink, 0);
    assert_int_equal(a.uid, user.uid);
    assert_int_equal(a.mode, S_IFREG | 0640);
    return f;
}

/* Orphans that were asked about and are not in use are gone once this one is. */
static void reclaim_others(struct volume *v)
{
    fs_ino ino = make_file(v, FS_ROOT, "other");
    struct volume_attr a;
    T_OK(volume_unlink(v, FS_ROOT, "other", &root));
    T_EVENTUALLY(volume_getattr(v, ino, &a) == -ESTALE);
}

TEST(a_file_without_a_name_is_there_until_it_is_closed)
{
    struct pair w = pair_begin();
    struct volume_file *f = make_unnamed(w.a.v);
    char text[4];
    put(f, "text", 0);
    T_OK(volume_fsync(f));
    reclaim_others(w.a.v);
    reclaim_others(w.b.v);
    assert_int_equal(volume_read(f, text, 4, 0), 4);
    assert_string_equal(names_in(w.a.v, FS_ROOT), "");
    volume_file_close(f);
    T_EVENTUALLY(fake_count_keys(w.k, 'I') == 1); /* the root */
    assert_int_equal(fake_count_keys(w.k, 'C'), 0);
    pair_end(&w);
}

TEST(a_link_gives_it_a_name_to_stay)
{
    struct pair w = pair_begin();
    struct volume_file *f = make_unnamed(w.a.v);
    struct volume_attr a;
    put(f, "text", 0);
    T_ERRNO(ENOENT, volume_link(w.b.v, volume_file_ino(f), FS_ROOT, "f", &root, &a));
    T_OK(volume_link(w.a.v, volume_file_ino(f), FS_ROOT, "f", &user, &a));
    assert_int_equal(a.nlink, 1);
    assert_int_equal(fake_count_keys(w.k, 'O'), 0);
    volume_file_close(f);
    reclaim_others(w.a.v);
    assert_string_equal(text_of(w.b.v, find(w.b.v, FS_ROOT, "f")), "text");
    pair_end(&w);
}

TEST(a_file_that_lost_its_last_name_gets_no_other)
{
    struct pair w = pair_begin();
    struct volume_file *f = create_file(w.a.v, "f", O_RDWR);
    struct volume_attr a;
    T_OK(volume_unlink(w.a.v, FS_ROOT, "f", &root));
    T_ERRNO(ENOENT, volume_link(w.a.v, volume_file_ino(f), FS_ROOT, "g", &root, &a));
    volume_file_close(f);
    pair_end(&w);
}

/* Others may have taken it for unused, and be deleting it or have done so. */
TEST(with_its_session_it_is_lost)
{
    struct pair w = pair_begin();
    struct volume_file *f = make_unnamed(w.a.v);
    struct volume_attr a;
    fake_expire(w.a.client);
    make_dir(w.a.v, FS_ROOT, "d");
    int rc = volume_link(w.a.v, volume_file_ino(f), FS_ROOT, "f", &root, &a);
    assert_true(rc == -EIO || rc == -ESTALE);
    assert_int_equal(find(w.b.v, FS_ROOT, "f"), 0);
    volume_file_close(f);
    pair_end(&w);
}

T_MAIN()
