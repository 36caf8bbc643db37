/* SPDX-License-Identifier: Apache-2.0 */
/* A mount's cache of names and inodes saves requests, and is never stale. */
#include <stdio.h>
#include "fs/coherence.h"
#include "tests/unit/fs/volume_t.h"

/* A mount whose groups promise what it reads, and one that changes things. */
static struct pair begin(void)
{
    mounts_promises = PROMISE_READS;
    return pair_begin();
}

static unsigned asked(const struct mount *m)
{
    return fake_reads(m->client) + fake_writes(m->client);
}

/* What the kernel asks for `ls -l`: the names, and each of them with its attributes. */
static bool look_up(void *arg, const char *name, fs_ino ino UNUSED, uint32_t type UNUSED,
                    uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    g_ptr_array_add(arg, g_strdup(name));
    return true;
}

static unsigned list(struct volume *v, fs_ino dir)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    (void)attr_of(v, dir);
    T_OK(volume_readdir(v, dir, 0, false, look_up, names));
    for (guint i = 0; i < names->len; i++)
        assert_int_not_equal(find(v, dir, names->pdata[i]), 0);
    unsigned n = names->len;
    g_ptr_array_free(names, TRUE);
    return n;
}

TEST(the_second_lookup_and_getattr_of_a_path_ask_nothing)
{
    struct pair w = begin();
    fs_ino dir = make_dir(w.b.v, FS_ROOT, "d"), f = make_file(w.b.v, dir, "f");
    for (unsigned i = 0; i < 2; i++) {
        unsigned before = asked(&w.a);
        (void)attr_of(w.a.v, FS_ROOT);
        assert_int_equal(find(w.a.v, FS_ROOT, "d"), dir);
        assert_int_equal(find(w.a.v, dir, "f"), f);
        assert_int_equal(find(w.a.v, dir, "absent"), 0);
        assert_int_equal(attr_of(w.a.v, f).mode, S_IFREG | 0644);
        if (i)
            assert_int_equal(asked(&w.a), before);
    }
    pair_end(&w);
}

static fs_ino make_dir_of(struct volume *v, unsigned n)
{
    fs_ino dir = make_dir(v, FS_ROOT, "d");
    char name[8];
    for (unsigned i = 0; i < n; i++) {
        g_snprintf(name, sizeof(name), "%u", i);
        make_file(v, dir, name);
    }
    return dir;
}

TEST(the_first_list_of_a_directory_asks_for_many_files_at_once)
{
    struct pair w = begin();
    fs_ino dir = make_dir_of(w.b.v, 1000);
    unsigned before = asked(&w.a);
    assert_int_equal(list(w.a.v, dir), 1000);
    assert_in_range(asked(&w.a) - before, 1, 1000 / 64 + 10);
    pair_end(&w);
}

TEST(the_second_list_of_a_directory_asks_nothing)
{
    struct pair w = begin();
    fs_ino dir = make_dir_of(w.b.v, 1000);
    assert_int_equal(list(w.a.v, dir), 1000);
    unsigned before = asked(&w.a);
    assert_int_equal(list(w.a.v, dir), 1000);
    assert_int_equal(asked(&w.a), before);
    pair_end(&w);
}

enum { DIRS = 64, FILES_EACH = 10 };

static void make_tree(struct volume *v)
{
    char name[16];
    for (unsigned i = 0; i < DIRS; i++) {
        g_snprintf(name, sizeof(name), "d%u", i);
        fs_ino dir = make_dir(v, FS_ROOT, name);
        for (unsigned j = 0; j < FILES_EACH; j++) {
            g_snprintf(name, sizeof(name), "%u", j);
            make_file(v, dir, name);
        }
    }
}

/* As find(1) does, in the order of the names there. Returns the number of files. */
static unsigned walk(struct volume *v, unsigned from, unsigned to)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    unsigned n = 0;
    T_OK(volume_readdir(v, FS_ROOT, 0, false, look_up, names));
    for (unsigned i = from; i < to; i++)
        n += list(v, find(v, FS_ROOT, names->pdata[i]));
    g_ptr_array_free(names, TRUE);
    return n;
}

TEST(the_first_walk_through_small_directories_asks_for_many_at_once)
{
    struct pair w = begin();
    make_tree(w.b.v);
    unsigned before = asked(&w.a);
    assert_int_equal(walk(w.a.v, 0, DIRS), DIRS * FILES_EACH);
    assert_in_range(asked(&w.a) - before, 1, DIRS / 2);
    pair_end(&w);
}

TEST(changes_in_prefetched_directories_are_seen)
{
    struct pair w = begin();
    char name[16];
    make_tree(w.b.v);
    assert_int_equal(walk(w.a.v, 0, 4), 4 * FILES_EACH);
    for (unsigned i = 0; i < DIRS; i++) {
        g_snprintf(name, sizeof(name), "d%u", i);
        make_file(w.b.v, find(w.b.v, FS_ROOT, name), "new");
    }
    assert_int_equal(walk(w.a.v, 4, DIRS), (DIRS - 4) * (FILES_EACH + 1));
    pair_end(&w);
}

/* Files of a large directory lie in many shards. */
TEST(the_first_list_of_a_large_directory_asks_for_many_files_at_once)
{
    struct pair w = begin();
    const unsigned n = LARGE_DIRECTORY + 1000;
    fs_ino dir = make_dir_of(w.b.v, n);
    unsigned before = asked(&w.a);
    assert_int_equal(list(w.a.v, dir), n);
    assert_in_range(asked(&w.a) - before, 1, n / 64 + 20);
    struct volume_attr a = {.mode = 0600};
    T_OK(volume_setattr(w.b.v, find(w.b.v, dir, "5000"), &root, VOLUME_MODE, &a, &a));
    T_OK(volume_unlink(w.b.v, dir, "5001", &root));
    T_OK(volume_rename(w.b.v, dir, "5002", dir, "new", 0, &root));
    before = asked(&w.a);
    assert_int_equal(attr_of(w.a.v, find(w.a.v, dir, "5000")).mode, S_IFREG | 0600);
    assert_int_equal(find(w.a.v, dir, "5001"), 0);
    assert_int_equal(find(w.a.v, dir, "5002"), 0);
    assert_int_not_equal(find(w.a.v, dir, "new"), 0);
    assert_in_range(asked(&w.a) - before, 1, 10);
    assert_int_equal(list(w.a.v, dir), n - 1);
    pair_end(&w);
}

/* Its row is locked, or in a group that is out of reach. */
TEST(a_file_that_gives_no_answer_holds_up_its_neighbours_once)
{
    struct pair w = begin();
    fs_ino dir = make_dir_of(w.b.v, 200);
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    (void)attr_of(w.a.v, dir);
    T_OK(volume_readdir(w.a.v, dir, 0, false, look_up, names));
    const char *name = names->pdata[50]; /* it would come with the first one */
    fs_ino silent = find(w.b.v, dir, name);
    struct key key = key_inode(silent);
    fake_mute(w.a.client, key_view(&key));
    unsigned before = asked(&w.a);
    for (guint i = 0; i < names->len; i++)
        if (i != 50)
            assert_int_not_equal(find(w.a.v, dir, names->pdata[i]), 0);
    assert_in_range(asked(&w.a) - before, 100, 199);
    fake_mute(w.a.client, BYTES_NONE);
    assert_int_equal(find(w.a.v, dir, name), silent);
    g_ptr_array_free(names, TRUE);
    pair_end(&w);
}

/* Taken for an empty directory, its files would be missing in a copy. */
TEST(a_list_goes_on_after_a_page_without_names)
{
    struct pair w = begin();
    make_file(w.b.v, FS_ROOT, "f");
    (void)attr_of(w.a.v, FS_ROOT);
    fake_fail_scan(w.a.client);
    assert_int_equal(list(w.a.v, FS_ROOT), 1);
    pair_end(&w);
}

TEST(a_symlinks_target_is_cached)
{
    struct pair w = begin();
    struct volume_attr a;
    char target[FS_SYMLINK_MAX + 1];
    T_OK(volume_mknod(w.b.v, FS_ROOT, "l", &root, S_IFLNK, 0, "there", &a));
    assert_int_equal(find(w.a.v, FS_ROOT, "l"), a.ino);
    unsigned before = asked(&w.a);
    T_OK(volume_readlink(w.a.v, a.ino, target));
    assert_string_equal(target, "there");
    assert_int_equal(asked(&w.a), before);
    T_OK(volume_setattr(w.a.v, a.ino, &root, VOLUME_UID, &(struct volume_attr){.uid = 5}, &a));
    T_OK(volume_readlink(w.a.v, a.ino, target));
    assert_string_equal(target, "there");
    pair_end(&w);
}

/* As open(O_CREAT) does: the name is looked for first. */
TEST(creates_in_a_directory_that_was_made_here_ask_no_read)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = begin();
    fs_ino dir = make_dir(w.a.v, FS_ROOT, "d");
    char name[8] = "first";
    unsigned reads = 0;
    for (unsigned i = 0; i < 300; i++) {
        assert_int_equal(find(w.a.v, dir, name), 0);
        fs_ino f = make_file(w.a.v, dir, name);
        assert_int_equal(find(w.b.v, dir, name), f);
        if (i == 0)
            reads = fake_reads(w.a.client);
        g_snprintf(name, sizeof(name), "%u", i);
    }
    assert_int_equal(fake_reads(w.a.client), reads);
    pair_end(&w);
}

/* --- changes ---------------------------------------------------------------------------------- */

TEST(what_another_mount_changed_is_seen_at_once)
{
    struct pair w = begin();
    fs_ino dir = make_dir(w.b.v, FS_ROOT, "d"), f = make_file(w.b.v, dir, "f");
    struct volume_attr a = {.mode = 0600};
    assert_int_equal(list(w.a.v, dir), 1);
    T_OK(volume_setattr(w.b.v, f, &root, VOLUME_MODE, &a, &a));
    assert_int_equal(attr_of(w.a.v, f).mode, S_IFREG | 0600);
    T_OK(volume_rename(w.b.v, dir, "f", dir, "g", 0, &root));
    assert_string_equal(names_in(w.a.v, dir), "g");
    assert_int_equal(find(w.a.v, dir, "f"), 0);
    assert_int_equal(find(w.a.v, dir, "g"), f);
    fs_ino new = make_file(w.b.v, dir, "f");
    assert_int_equal(find(w.a.v, dir, "f"), new);
    assert_int_equal(attr_of(w.a.v, dir).entries, 2);
    T_OK(volume_unlink(w.b.v, dir, "f", &root));
    assert_int_equal(find(w.a.v, dir, "f"), 0);
    resize(w.b.v, f, 7);
    assert_int_equal(attr_of(w.a.v, f).size, 7);
    pair_end(&w);
}

static void change_mode(void *arg)
{
    struct pair *w = arg;
    struct volume_attr a = {.mode = 0600};
    T_OK(volume_setattr(w->b.v, w->ino, &root, VOLUME_MODE, &a, &a));
}

TEST(an_answer_that_was_overtaken_by_a_change_is_not_cached)
{
    struct pair w = begin();
    w.ino = make_file(w.b.v, FS_ROOT, "f");
    fake_after_read(w.a.client, change_mode, &w);
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0644);
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0600);
    pair_end(&w);
}

TEST(a_new_leader_has_promised_nothing)
{
    struct pair w = begin();
    w.ino = make_file(w.b.v, FS_ROOT, "f");
    (void)attr_of(w.a.v, w.ino);
    fake_elect(w.k);
    change_mode(&w);
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0600);
    pair_end(&w);
}

/* It leads to no inode that could be asked about along with it, in whatever group. */
TEST(a_name_that_was_not_there_is_looked_for_with_one_request)
{
    struct pair w = begin();
    fs_ino dir = make_dir(w.a.v, FS_ROOT, "d");
    assert_int_not_equal(ino_shard(dir), 0);
    make_file(w.a.v, dir, "f");
    T_OK(volume_unlink(w.a.v, dir, "f", &root));
    assert_int_equal(find(w.a.v, dir, "f"), 0);
    fake_elect(w.k);
    unsigned before = asked(&w.a);
    assert_int_equal(find(w.a.v, dir, "f"), 0);
    assert_int_equal(asked(&w.a), before + 1);
    pair_end(&w);
}

/* --- own changes ------------------------------------------------------------------------------ */

TEST(what_this_mount_changed_is_known_without_a_request)
{
    SKIP_WITH_WRITEBACK("it counts requests");
    struct pair w = begin();
    fs_ino f = make_file(w.b.v, FS_ROOT, "f");
    struct volume_attr a = {.mode = 0600};
    assert_int_equal(list(w.a.v, FS_ROOT), 1);
    T_OK(volume_setattr(w.a.v, f, &root, VOLUME_MODE, &a, &a));
    T_OK(volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "g", 0, &root));
    unsigned before = asked(&w.a);
    assert_int_equal(attr_of(w.a.v, f).mode, S_IFREG | 0600);
    assert_int_equal(find(w.a.v, FS_ROOT, "f"), 0);
    assert_int_equal(find(w.a.v, FS_ROOT, "g"), f);
    struct volume_attr d = attr_of(w.a.v, FS_ROOT);
    assert_int_equal(asked(&w.a), before);
    assert_int_equal(d.mtime_ns, attr_of(w.b.v, FS_ROOT).mtime_ns);
    pair_end(&w);
}

struct heard {
    struct volume *v;
    fs_ino ino;     /* that it waits to hear of */
    unsigned times; /* that it did */
    bool too_late;  /* its old attributes could still be taken for sure */
};

static void on_change(void *ctx, const struct change *change)
{
    struct heard *h = ctx;
    fs_ino ino = change->ino;
    struct valid_attr s;
    if (ino != h->ino)
        return;
    h->times++;
    h->too_late |= volume_get_valid_attr(h->v, ino, &s);
}

/* Looks at the inode, so that it is sure. */
static void wait_to_hear(struct heard *h, fs_ino ino)
{
    struct valid_attr s;
    assert_int_equal(attr_of(h->v, ino).ino, ino);
    assert_true(volume_get_valid_attr(h->v, ino, &s));
    h->ino = ino;
    h->times = 0;
}

TEST(a_kernel_that_keeps_attributes_hears_of_each_change_before_it_is_made)
{
    struct pair w = begin();
    struct volume *v = w.a.v;
    struct heard h = {.v = v};
    struct volume_attr a = {.mode = 0600};
    fs_ino ino = make_file(w.b.v, FS_ROOT, "f");
    struct volume_file *f = open_file(v, ino, O_RDWR);
    change_subscribe(cache_changes(w.a.cache), CHANGE_INODE, on_change, &h);
    wait_to_hear(&h, ino);
    T_OK(volume_setattr(v, ino, &root, VOLUME_MODE, &a, &a));
    assert_true(h.times > 0);
    wait_to_hear(&h, ino);
    put(f, "text", 0);
    assert_true(h.times > 0);
    T_OK(volume_flush(f));
    wait_to_hear(&h, ino);
    T_OK(volume_file_setattr(f, &root, VOLUME_SIZE, &(struct volume_attr){0}, &a));
    assert_true(h.times > 0);
    T_OK(volume_flush(f));
    wait_to_hear(&h, FS_ROOT);
    T_OK(volume_unlink(v, FS_ROOT, "f", &root));
    assert_true(h.times > 0);
    assert_false(h.too_late);
    volume_file_close(f);
    pair_end(&w);
}

TEST(a_write_given_up_stays_in_doubt_until_it_is_settled)
{
    struct pair w = begin();
    struct volume_attr a = {.mode = 0600};
    w.ino = make_file(w.b.v, FS_ROOT, "f");
    (void)attr_of(w.a.v, w.ino);
    fake_fail_write(w.a.client, 1, -ERR_CANCELED);
    T_ERRNO(EINTR, volume_setattr(w.a.v, w.ino, &root, VOLUME_MODE, &a, &a));
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0644);
    write_through_settle(w.a.v); /* as the keeper does now and then */
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0644);
    fake_finish_write(w.a.client);
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0600);
    write_through_settle(w.a.v);
    (void)attr_of(w.a.v, w.ino);
    unsigned before = asked(&w.a);
    assert_int_equal(attr_of(w.a.v, w.ino).mode, S_IFREG | 0600);
    assert_int_equal(asked(&w.a), before);
    pair_end(&w);
}

static void move_it(void *arg)
{
    struct pair *w = arg;
    T_OK(volume_rename(w->b.v, FS_ROOT, "f", FS_ROOT, "theirs", 0, &root));
}

/* All that it needs was sure when it looked. */
TEST(a_rename_that_comes_second_moves_nothing)
{
    struct pair w = begin();
    make_file(w.b.v, FS_ROOT, "f");
    assert_int_equal(list(w.a.v, FS_ROOT), 1);
    fake_before_write(w.a.client, 1, move_it, &w);
    T_ERRNO(ENOENT, volume_rename(w.a.v, FS_ROOT, "f", FS_ROOT, "ours", 0, &root));
    assert_string_equal(names_in(w.a.v, FS_ROOT), "theirs");
    pair_end(&w);
}

/* Its cache says that the name leads to a file, the cluster that there is none. */
TEST(a_wrong_value_costs_a_retry_and_harms_nothing)
{
    struct pair w = begin();
    fs_ino f = make_file(w.b.v, FS_ROOT, "f");
    (void)find(w.a.v, FS_ROOT, "f");
    fake_promise(w.a.client, NULL, false); /* it hears of no change any more */
    T_OK(volume_unlink(w.b.v, FS_ROOT, "f", &root));
    assert_int_equal(find(w.a.v, FS_ROOT, "f"), f);
    T_ERRNO(ENOENT, volume_unlink(w.a.v, FS_ROOT, "f", &root));
    pair_end(&w);
}

/* The same of what a transaction only compares: the directory that a file is made in. */
TEST(a_wrong_directory_costs_a_retry_and_harms_nothing)
{
    struct pair w = begin();
    fs_ino dir = make_dir(w.b.v, FS_ROOT, "d");
    struct volume_attr a = {.mode = 0700};
    (void)attr_of(w.a.v, dir);
    fake_promise(w.a.client, NULL, false);
    T_OK(volume_setattr(w.b.v, dir, &root, VOLUME_MODE, &a, &a));
    assert_int_equal(attr_of(w.a.v, dir).mode, S_IFDIR | 0755);
    fs_ino f = make_file(w.a.v, dir, "f");
    assert_int_equal(find(w.b.v, dir, "f"), f);
    assert_int_equal(attr_of(w.a.v, dir).mode, S_IFDIR | 0700);
    pair_end(&w);
}

/* --- several threads -------------------------------------------------------------------------- */

#define CHANGES 400

struct progress {
    struct volume *writer;
    fs_ino f, dir;
    _Atomic unsigned done; /* so many changes have returned */
};

struct reader {
    struct progress *p;
    struct volume *v;
    unsigned missed;
    pthread_t thread;
};

/* The n-th change: the file's time is n, and its n-th name is there. */
static void change(struct progress *p, unsigned n)
{
    struct volume_attr a = {.mtime_ns = n};
    char name[12];
    g_snprintf(name, sizeof(name), "%u", n);
    T_OK(volume_setattr(p->writer, p->f, &root, VOLUME_MTIME, &a, &a));
    T_OK(volume_link(p->writer, p->f, p->dir, name, &root, &a));
}

static void *read_on(void *arg)
{
    struct reader *r = arg;
    for (unsigned done = 0; done < CHANGES;) {
        char name[12];
        struct volume_attr a;
        g_snprintf(name, sizeof(name), "%u", r->p->done + 1);
        (void)!volume_lookup(r->v, r->p->dir, name, &a); /* most often it is not there yet */
        done = r->p->done;
        g_snprintf(name, sizeof(name), "%u", done);
        r->missed += volume_getattr(r->v, r->p->f, &a) != 0 || a.mtime_ns < done || a.nlink <= done;
        r->missed += done && volume_lookup(r->v, r->p->dir, name, &a) != 0;
    }
    return NULL;
}

TEST(nobody_misses_what_was_done_before_he_looked)
{
    struct pair w = begin();
    struct progress p = {.writer = w.a.v};
    struct reader r[4];
    p.f = make_file(w.a.v, FS_ROOT, "f");
    p.dir = make_dir(w.b.v, FS_ROOT, "d");
    fake_shuffle(w.k, true);
    for (unsigned i = 0; i < ARRAY_LEN(r); i++) {
        r[i] = (struct reader){.p = &p, .v = i % 2 ? w.a.v : w.b.v};
        assert_int_equal(pthread_create(&r[i].thread, NULL, read_on, &r[i]), 0);
    }
    for (unsigned n = 1; n <= CHANGES; n++) {
        change(&p, n);
        p.done = n;
        if (n % 50 == 0)
            fake_elect(w.k);
    }
    for (unsigned i = 0; i < ARRAY_LEN(r); i++) {
        pthread_join(r[i].thread, NULL);
        assert_int_equal(r[i].missed, 0);
    }
    pair_end(&w);
}

T_MAIN()
