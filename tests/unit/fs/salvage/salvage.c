/* SPDX-License-Identifier: Apache-2.0 */
/* A volume that has lost ranges of keys, as one out of a damaged backup has. */
#include "fs/salvage/salvage.h"
#include "tests/unit/fs/acl/acl_t.h"
#include "tests/unit/fs/volume_t.h"

#include <sys/stat.h>

#define DIRS  8
#define FILES 40
#define GAPS  3

struct made_file {
    unsigned dir;
    char name[8];
    size_t size; /* so many times the letter */
    char letter;
};

struct tree {
    struct fake_cluster *k;
    unsigned parent[DIRS]; /* 0 is the root */
    char *path[DIRS];
    struct made_file files[FILES];
    GString *report; /* lines "\nKIND PATH\t" */
    struct arena keys;
    struct key_gap gaps[GAPS];
    size_t n_gaps;
};

static void tree_make(struct tree *t, struct rng *r)
{
    *t = (struct tree){.k = fake_cluster_create(), .report = g_string_new(NULL)};
    struct mount m = mount_on(t->k);
    fs_ino dirs[DIRS] = {FS_ROOT};
    t->path[0] = g_strdup("");
    for (unsigned i = 1; i < DIRS; i++) {
        t->parent[i] = (unsigned)rng_below(r, i);
        t->path[i] = g_strdup_printf("%s/d%u", t->path[t->parent[i]], i);
        dirs[i] = make_dir(m.v, dirs[t->parent[i]], strrchr(t->path[i], '/') + 1);
    }
    for (unsigned i = 0; i < FILES; i++) {
        struct made_file *f = &t->files[i];
        struct volume_attr a;
        f->dir = (unsigned)rng_below(r, DIRS);
        g_snprintf(f->name, sizeof(f->name), "f%u", i);
        if (i % 10 == 9) { /* a second name of the one before */
            T_OK(volume_link(m.v, find(m.v, dirs[f[-1].dir], f[-1].name), dirs[f->dir], f->name,
                             &root, &a));
            f->size = f[-1].size;
            f->letter = f[-1].letter;
            continue;
        }
        f->size = 1 + rng_below(r, i % 4 ? 100 : 5 * FS_BLOCK);
        f->letter = (char)('A' + i);
        fs_ino ino = make_file(m.v, dirs[f->dir], f->name);
        struct volume_file *file = open_file(m.v, ino, O_WRONLY);
        put_many(file, f->letter, f->size, 0);
        T_OK(volume_flush(file));
        volume_file_close(file);
        T_OK(volume_setxattr(m.v, ino, "user.a", "b", 1, 0, &root));
    }
    mount_end(&m);
}

static void tree_finish(struct tree *t)
{
    for (unsigned i = 0; i < DIRS; i++)
        g_free(t->path[i]);
    g_string_free(t->report, TRUE);
    arena_finish(&t->keys);
    fake_cluster_destroy(t->k);
}

/* struct bytes, between those that stand for the beginning and the end. */
static GArray *all_keys(struct tree *t, struct client *c)
{
    GArray *keys = g_array_new(FALSE, TRUE, sizeof(struct bytes));
    const struct bytes end = bytes_str("\xff\xff");
    g_array_set_size(keys, 1);
    for (uint8_t shard = 0; shard < FAKE_SHARDS; shard++) {
        struct txn scan CLEANUP(txn_finish) = {0};
        const uint8_t lo[] = {0, shard}, hi[] = {0, (uint8_t)(shard + 1)};
        txn_scan(&scan, bytes_of(lo, 2), bytes_of(hi, 2), SCAN_ENTRIES_MAX, true);
        T_OK(txn_run(c, &scan, 0, NULL));
        for (uint32_t i = 0; i < scan.reply.reads[0].n_pairs; i++) {
            const struct bytes key = arena_copy(&t->keys, scan.reply.reads[0].pairs[i].key);
            g_array_append_val(keys, key);
        }
    }
    return g_array_append_val(keys, end);
}

static void lose(struct tree *t, struct client *c, const GArray *keys, unsigned from, unsigned to)
{
    const struct bytes *key = &g_array_index(keys, struct bytes, 0);
    t->gaps[t->n_gaps++] = (struct key_gap){key[from - 1], key[to]};
    for (unsigned i = from; i < to; i++) {
        struct txn del CLEANUP(txn_finish) = {0};
        txn_delete(&del, key[i]);
        T_OK(txn_run(c, &del, 0, NULL));
    }
}

static void on_report(void *ctx, const char *kind, const char *path, const char *detail)
{
    g_string_append_printf(ctx, "\n%s %s\t%s", kind, path, detail);
}

static void salvage(struct tree *t, struct client *c)
{
    const struct salvage_options o = {
        .client = c, .gaps = t->gaps, .n_gaps = t->n_gaps, .report = on_report, .ctx = t->report};
    struct errmsg msg = {""};
    T_OK_MSG(salvage_volume(&o, &msg), &msg);
}

static bool is_listed(const struct tree *t, const char *kind, const char *path)
{
    g_autofree char *line = g_strdup_printf("\n%s %s\t", kind, *path ? path : "/");
    return strstr(t->report->str, line) != NULL;
}

/* 0: its name is lost, or that of a directory above it; that is listed. */
static fs_ino find_or_listed(const struct tree *t, struct volume *v, unsigned dir, const char *name)
{
    fs_ino in =
        dir ? find_or_listed(t, v, t->parent[dir], strrchr(t->path[dir], '/') + 1) : FS_ROOT;
    fs_ino ino = in ? find(v, in, name) : 0;
    g_autofree char *path = g_strdup_printf("%s/%s", t->path[dir], name);
    if (in && !ino && !is_listed(t, "missing", path) && !is_listed(t, "incomplete", t->path[dir]))
        fail_msg("%s is gone, and not in:%s", path, t->report->str);
    return ino;
}

static void check_files(const struct tree *t, struct volume *v)
{
    for (const struct made_file *f = t->files; f < t->files + FILES; f++) {
        g_autofree char *path = g_strdup_printf("%s/%s", t->path[f->dir], f->name);
        char value;
        fs_ino ino = find_or_listed(t, v, f->dir, f->name);
        if (ino && holds(v, ino, f->size, f->letter) == is_listed(t, "damaged", path))
            fail_msg("%s is listed if and only if it is whole:%s", path, t->report->str);
        if (ino && volume_getxattr(v, ino, "user.a", &value, 1) != 1)
            assert_true(is_listed(t, "attributes", path));
    }
}

/* Also checks the counts of each directory. */
static void remove_all(struct volume *v, fs_ino dir)
{
    g_auto(GStrv) names = g_strsplit(names_in(v, dir), " ", -1);
    assert_int_equal(attr_of(v, dir).entries, g_strv_length(names));
    for (char **name = names; *name; name++) {
        struct volume_attr a = attr_of(v, find(v, dir, *name));
        if (S_ISDIR(a.mode)) {
            assert_int_equal(a.parent, dir);
            remove_all(v, a.ino);
        }
        T_OK((S_ISDIR(a.mode) ? volume_rmdir : volume_unlink)(v, dir, *name, &root));
    }
    assert_int_equal(attr_of(v, dir).nlink, 2);
}

static void check_usable(const struct tree *t)
{
    struct mount m = mount_on(t->k);
    check_files(t, m.v);
    (void)make_file(m.v, make_dir(m.v, FS_ROOT, "new"), "file");
    remove_all(m.v, FS_ROOT);
    mount_end(&m);
    m = mount_on(t->k); /* it looks for what is to be reclaimed */
    T_EVENTUALLY(fake_count_keys(t->k, 'I') == 1);
    assert_int_equal(fake_count_keys(t->k, 'C') + fake_count_keys(t->k, 'X'), 0);
    mount_end(&m);
}

TEST(each_file_is_whole_or_listed_and_all_can_be_removed)
{
    struct rng r = t_rng();
    for (unsigned round = 0; round < 25; round++) {
        struct tree t;
        tree_make(&t, &r);
        struct client *c = fake_client_create(t.k);
        g_autoptr(GArray) keys = all_keys(&t, c);
        const unsigned part = (keys->len - 1) / GAPS;
        for (unsigned i = 0; i < GAPS; i++) {
            unsigned from = 1 + (unsigned)rng_below(&r, part - 1);
            unsigned n = 1 + (unsigned)rng_below(&r, part - from);
            lose(&t, c, keys, i * part + from, i * part + from + n);
        }
        salvage(&t, c);
        client_destroy(c);
        check_usable(&t);
        tree_finish(&t);
    }
}

/* Loses the first key that begins so, and those behind it that do. */
static void lose_prefix(struct tree *t, struct bytes prefix)
{
    struct client *c = fake_client_create(t->k);
    g_autoptr(GArray) keys = all_keys(t, c);
    unsigned from = 0, to = 0;
    for (unsigned i = 1; i < keys->len - 1; i++) {
        const struct bytes key = g_array_index(keys, struct bytes, i);
        if (key.n < prefix.n || memcmp(key.p, prefix.p, prefix.n) != 0)
            continue;
        from = from ? from : i;
        to = i + 1;
    }
    lose(t, c, keys, from, to);
    salvage(t, c);
    client_destroy(c);
}

TEST(the_loss_of_the_superblock_costs_no_file)
{
    struct rng r = t_rng();
    struct tree t;
    tree_make(&t, &r);
    lose_prefix(&t, bytes_of("\0\0V", 3));
    assert_null(strstr(t.report->str, "\nmissing"));
    assert_null(strstr(t.report->str, "\nincomplete"));
    check_usable(&t);
    tree_finish(&t);
}

TEST(the_data_of_a_lost_inode_is_in_lost_and_found)
{
    struct rng r = t_rng();
    struct tree t;
    tree_make(&t, &r);
    struct mount m = mount_on(t.k);
    fs_ino ino = saved_large(&m, 3 * FS_BLOCK + 5, 'x');
    mount_end(&m);
    lose_prefix(&t, KEY(key_inode(ino)));
    m = mount_on(t.k);
    fs_ino dir = find(m.v, FS_ROOT, "lost+found");
    assert_true(holds(m.v, find(m.v, dir, names_in(m.v, dir)), 3 * FS_BLOCK + 5, 'x'));
    assert_true(is_listed(&t, "missing", "/f"));
    T_CONTAINS(t.report->str, "its data is in /lost+found/#");
    mount_end(&m);
    tree_finish(&t);
}

TEST(a_directory_that_has_lost_an_entry_keeps_its_acls)
{
    const char *const acl = "u::7 u:5:7 g::0 m::7 o::0";
    struct tree t = {.k = fake_cluster_create(), .report = g_string_new(NULL)};
    struct mount m = mount_on(t.k);
    struct txn del CLEANUP(txn_finish) = {0};
    fs_ino dir = make_dir(m.v, FS_ROOT, "d");
    T_OK(set_acl(m.v, dir, ACL_XATTR_ACCESS, acl));
    T_OK(set_acl(m.v, dir, ACL_XATTR_DEFAULT, acl));
    (void)make_file(m.v, dir, "f");
    txn_delete(&del, KEY(name_key(m.v, dir, "f")));
    T_OK(volume_run(m.v, &del));
    mount_end(&m);
    struct client *c = fake_client_create(t.k);
    salvage(&t, c);
    client_destroy(c);
    m = mount_on(t.k);
    assert_int_equal(attr_of(m.v, dir).entries, 0);
    assert_string_equal(get_acl(m.v, dir, ACL_XATTR_ACCESS), acl);
    assert_string_equal(get_acl(m.v, dir, ACL_XATTR_DEFAULT), acl);
    mount_end(&m);
    tree_finish(&t);
}

/* A cluster with the file "clone" of CLONE_SIZE times 'x', and no source. */
#define CLONE_SIZE (MIB(1) + 5)
static struct inode tree_with_clone(struct tree *t)
{
    struct inode n;
    *t = (struct tree){.k = fake_cluster_create(), .report = g_string_new(NULL)};
    struct mount m = mount_on(t->k);
    struct volume_file *from = open_file(m.v, saved_large(&m, CLONE_SIZE, 'x'), O_RDONLY);
    do { /* until its stripe lies elsewhere than by default */
        (void)!volume_unlink(m.v, FS_ROOT, "clone", &root);
        struct volume_file *to = create_file(m.v, "clone", O_WRONLY);
        assert_int_equal(volume_clone(to, from, 0, CLONE_SIZE), CLONE_SIZE);
        T_OK(inode_read(m.v, volume_file_ino(to), NULL, &n));
        volume_file_close(to);
    } while (schema_block_shard(inode_content(&n), 2, FAKE_SHARDS) ==
             schema_block_shard(content_default(n.content_id), 2, FAKE_SHARDS));
    volume_file_close(from);
    T_OK(volume_unlink(m.v, FS_ROOT, "f", &root));
    T_EVENTUALLY(fake_count_keys(t->k, 'O') == 0);
    mount_end(&m);
    return n;
}

TEST(the_data_of_a_clone_whose_inode_is_lost_is_in_lost_and_found)
{
    struct tree t;
    struct inode n = tree_with_clone(&t);
    lose_prefix(&t, KEY(key_inode(n.ino)));
    struct mount m = mount_on(t.k);
    fs_ino dir = find(m.v, FS_ROOT, "lost+found");
    assert_true(holds(m.v, find(m.v, dir, names_in(m.v, dir)), CLONE_SIZE, 'x'));
    assert_int_equal(fake_count_keys(t.k, 'C'), CLONE_SIZE / FS_BLOCK + 1);
    mount_end(&m);
    tree_finish(&t);
}

TEST(a_clone_that_has_lost_a_block_is_listed_as_damaged)
{
    struct tree t;
    struct inode n = tree_with_clone(&t);
    lose_prefix(&t, KEY(schema_block_key(inode_content(&n), 7, FAKE_SHARDS)));
    assert_true(is_listed(&t, "damaged", "/clone"));
    tree_finish(&t);
}

T_MAIN()
