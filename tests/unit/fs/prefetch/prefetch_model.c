/* SPDX-License-Identifier: Apache-2.0 */
/* Two mounts walk and change a tree at random, also while replies are in flight. Each sees what a model has. */
#include <linux/falloc.h>
#include "fs/prefetch/prefetch_impl.h"
#include "tests/unit/fs/writeback/writeback_t.h"

enum { DIRS = 5, FILES_EACH = 6, FILES = DIRS * FILES_EACH, BYTES_MAX = FS_INODE_STRIPE + 1000 };

struct file {
    fs_ino dir, ino; /* ino 0: it does not exist */
    char name[2];
    uint32_t mode;
    bool has_xattr;
    size_t size;
    uint8_t data[BYTES_MAX]; /* zeros beyond the size */
};

struct world {
    struct pair pair;
    struct rng rng;
    struct file files[FILES];
    struct volume *rival;       /* of the mount that walks */
    const struct file *current; /* which that mount is reading, so the rival leaves it alone */
};

static void change_data(struct world *w, struct volume *v, struct file *f)
{
    const size_t most = rng_below(&w->rng, 8) ? 200 : BYTES_MAX;
    const size_t off = rng_below(&w->rng, most), n = 1 + rng_below(&w->rng, most - off);
    const unsigned how = (unsigned)rng_below(&w->rng, 5);
    struct volume_file *handle = open_file(v, f->ino, O_RDWR | (how == 0 ? O_TRUNC : 0));
    if (how == 0) {
        memset(f->data, 0, f->size);
        f->size = 0;
    }
    if (how == 1) {
        resize(v, f->ino, off);
        memset(f->data + off, 0, BYTES_MAX - off);
        f->size = off;
    } else if (how == 2) {
        T_OK(volume_fallocate(handle, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, off, n, &root));
        memset(f->data + off, 0, n);
    } else {
        memset(f->data + off, (int)rng_between(&w->rng, 1, 255), n);
        assert_int_equal(volume_write(handle, f->data + off, n, off, &root), n);
        f->size = MAX(f->size, off + n);
    }
    T_OK(volume_flush(handle));
    volume_file_close(handle);
}

static void change(struct world *w, struct volume *v)
{
    struct file *f = &w->files[rng_below(&w->rng, FILES)];
    const unsigned what = (unsigned)rng_below(&w->rng, 8);
    if (f == w->current)
        return;
    if (!f->ino) {
        f->ino = make_file(v, f->dir, f->name);
        f->mode = 0644;
        f->has_xattr = false;
        memset(f->data, 0, f->size);
        f->size = 0;
    } else if (what == 0) {
        T_OK(volume_unlink(v, f->dir, f->name, &root));
        f->ino = 0;
    } else if (what == 1) {
        f->mode ^= 0040;
        T_OK(try_chmod(v, f->ino, f->mode));
    } else if (what < 5) {
        f->has_xattr = !f->has_xattr;
        T_OK(f->has_xattr ? volume_setxattr(v, f->ino, "user.k", "v", 1, 0, &root)
                          : volume_removexattr(v, f->ino, "user.k", &root));
    } else {
        change_data(w, v, f);
    }
}

static void overtake_reply(void *world)
{
    struct world *w = world;
    change(w, w->rival);
}

static void maybe_race(struct world *w, const struct mount *m)
{
    fake_after_read(m->client, rng_below(&w->rng, 2) ? overtake_reply : NULL, w);
}

static void check(struct world *w, const struct mount *m, const struct file *f)
{
    static uint8_t data[BYTES_MAX];
    maybe_race(w, m);
    assert_int_equal(find(m->v, f->dir, f->name), f->ino);
    if (!f->ino)
        return;
    assert_int_equal(attr_of(m->v, f->ino).mode, S_IFREG | f->mode);
    maybe_race(w, m);
    assert_int_equal(volume_listxattr(m->v, f->ino, NULL, 0), f->has_xattr ? sizeof("user.k") : 0);
    assert_int_equal(volume_getxattr(m->v, f->ino, "user.k", NULL, 0), f->has_xattr ? 1 : -ENODATA);
    struct volume_file *handle = open_file(m->v, f->ino, O_RDONLY);
    maybe_race(w, m);
    assert_int_equal(volume_read(handle, data, BYTES_MAX, 0), f->size);
    assert_memory_equal(data, f->data, f->size);
    volume_file_close(handle);
}

static void walk(struct world *w, const struct mount *m)
{
    const unsigned first = (unsigned)rng_below(&w->rng, FILES);
    for (unsigned left = (unsigned)rng_below(&w->rng, FILES); left > 0; left--) {
        const unsigned i = (first + left) % FILES;
        const struct file *f = w->current = &w->files[i];
        assert_int_equal(find(m->v, FS_ROOT, numbered(i / FILES_EACH)), f->dir);
        maybe_race(w, m);
        if (rng_below(&w->rng, 4) == 0)
            assert_int_equal(strstr(names_in(m->v, f->dir), f->name) != NULL, f->ino != 0);
        check(w, m, f);
    }
    fake_after_read(m->client, NULL, NULL);
    w->current = NULL;
}

/* Its next misses fetch all that they can. */
static void make_greedy(struct volume *v)
{
    contents_shrink(v, 0);
    prefetcher_clear(v->prefetcher);
    for (unsigned kind = 0; kind < ITEM_KINDS; kind++)
        v->prefetcher->credit[kind] = ROUND_ITEMS;
}

static void run(enum writeback_mounts writeback)
{
    g_autofree struct world *w = g_new0(struct world, 1);
    mounts_writeback = writeback;
    w->pair = patient_pair();
    w->rng = t_rng();
    for (unsigned i = 0; i < FILES; i++) {
        w->files[i].dir = i % FILES_EACH ? w->files[i - 1].dir
                                         : make_dir(w->pair.b.v, FS_ROOT, numbered(i / FILES_EACH));
        w->files[i].name[0] = (char)('a' + i % FILES_EACH);
    }
    for (unsigned step = 0; step < t_rounds(400); step++) {
        const struct mount *m = rng_below(&w->rng, 2) ? &w->pair.a : &w->pair.b;
        w->rival = m == &w->pair.a ? w->pair.b.v : w->pair.a.v;
        change(w, m->v);
        if (rng_below(&w->rng, 10) == 0)
            fake_elect(w->pair.k);
        if (rng_below(&w->rng, 3) == 0)
            make_greedy(m->v);
        walk(w, m);
    }
    pair_end(&w->pair);
}

TEST(what_was_prefetched_hides_no_change)
{
    run(WRITEBACK_NONE);
}

TEST(what_was_prefetched_hides_no_change_with_writeback)
{
    run(WRITEBACK_FIRST);
}

T_MAIN()
