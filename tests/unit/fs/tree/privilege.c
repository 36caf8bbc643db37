/* SPDX-License-Identifier: Apache-2.0 */
/* A file is open here while another mount gives it setuid. What an ordinary user changes from then on
 * does not run as its owner. */
#include <linux/falloc.h>
#include "tests/unit/fs/volume_t.h"

static struct pair begin(int flags)
{
    struct pair w = pair_with_file(flags);
    struct volume_attr a = {.mode = 04755};
    put(w.f, "text", 0);
    T_OK(volume_flush(w.f));
    T_OK(volume_setattr(w.b.v, w.ino, &root, VOLUME_MODE, &a, &a));
    return w;
}

static void end(struct pair *w, uint32_t mode)
{
    T_OK(volume_flush(w->f));
    assert_int_equal(attr_of(w->b.v, w->ino).mode & 07777, mode);
    pair_end(w);
}

TEST(a_write_drops_it)
{
    struct pair w = begin(O_RDWR);
    assert_int_equal(volume_write(w.f, "x", 1, 0, &user), 1);
    end(&w, 0755);
}

TEST(an_append_drops_it)
{
    struct pair w = begin(O_RDWR | O_APPEND);
    assert_int_equal(volume_write(w.f, "x", 1, 0, &user), 1);
    end(&w, 0755);
}

TEST(a_hole_drops_it)
{
    struct pair w = begin(O_RDWR);
    T_OK(volume_fallocate(w.f, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, 2, &user));
    end(&w, 0755);
}

TEST(a_privileged_write_leaves_it)
{
    struct pair w = begin(O_RDWR);
    assert_int_equal(volume_write(w.f, "x", 1, 0, &root), 1);
    end(&w, 04755);
}

/* The data goes with the chmod, in one transaction. */
TEST(a_chmod_after_the_write_gives_it_again)
{
    struct pair w = begin(O_RDWR);
    struct volume_attr a = {.mode = 04711};
    assert_int_equal(volume_write(w.f, "x", 1, 0, &user), 1);
    T_OK(volume_setattr(w.a.v, w.ino, &root, VOLUME_MODE, &a, &a));
    end(&w, 04711);
}

T_MAIN()
