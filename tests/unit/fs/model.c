/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Random operations on some mounts of one store against a model in memory. After each step the mount
 * that did it flushes, so that all must agree with the model; between steps of one mount what is
 * buffered must show there.
 */
#include <linux/falloc.h>
#include <stdio.h>
#include "tests/unit/fs/volume_t.h"

#define MOUNTS   3
#define NODES    64
#define NAMES    6
#define FILE_MAX (3 * FS_BLOCK + 1000)
#define FAR      (FS_STRIPE - 2 * FS_BLOCK) /* some files begin here: over a stripe's border */

/* --- the model -------------------------------------------------------------------------------- */

struct node { /* 0 is the root; ino 0: free */
    fs_ino ino;
    bool dir;
    int entry[NAMES]; /* directories: node behind name i, -1 none */
    int parent;
    unsigned nlink;
    uint64_t base; /* files: where the window of bytes begins */
    uint64_t size;
    uint8_t data[FILE_MAX]; /* from base; before it zeros */
    struct volume_file *open[MOUNTS];
};

struct world {
    struct fake_cluster *k;
    struct mount m[MOUNTS];
    struct node *nodes;
    struct rng r;
    GString *log;
};

static const char *const names[NAMES] = {"a", "b", "c", "dd", "ee", "ff"};

static int new_node(struct world *w, bool dir)
{
    for (int i = 1; i < NODES; i++) {
        struct node *n = &w->nodes[i];
        if (n->ino)
            continue;
        *n = (struct node){.dir = dir, .parent = -1};
        for (unsigned k = 0; k < NAMES; k++)
            n->entry[k] = -1;
        return i;
    }
    return -1;
}

static int count_entries(const struct node *n)
{
    int count = 0;
    for (unsigned i = 0; i < NAMES; i++)
        count += n->entry[i] >= 0;
    return count;
}

static int count_dirs(const struct world *w, const struct node *n)
{
    int count = 0;
    for (unsigned i = 0; i < NAMES; i++)
        count += n->entry[i] >= 0 && w->nodes[n->entry[i]].dir;
    return count;
}

static bool is_above(const struct world *w, int above, int node)
{
    for (; node != 0; node = w->nodes[node].parent) {
        if (node == above)
            return true;
    }
    return above == 0;
}

/* A link is gone; the last one and no handle: the node is free. */
static void forget(struct node *n)
{
    bool open = false;
    for (unsigned m = 0; m < MOUNTS; m++)
        open |= n->open[m] != NULL;
    if (n->dir || (n->nlink == 0 && !open))
        n->ino = 0;
}

static int pick_dir(struct world *w)
{
    for (;;) {
        int i = (int)rng_below(&w->r, NODES);
        if (w->nodes[i].ino && w->nodes[i].dir)
            return i;
    }
}

static int pick_file(struct world *w) /* -1: none found soon */
{
    for (unsigned tries = 0; tries < 50; tries++) {
        int i = (int)rng_below(&w->r, NODES);
        if (w->nodes[i].ino && !w->nodes[i].dir)
            return i;
    }
    return -1;
}

static void say(struct world *w, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void say(struct world *w, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    g_string_append_vprintf(w->log, fmt, ap);
    g_string_append_c(w->log, '\n');
    va_end(ap);
}

#define SAME(w, got, want) same((w), (long)(got), (long)(want), #got, __LINE__)
static void same(struct world *w, long got, long want, const char *what, int line)
{
    if (got == want)
        return;
    size_t from = w->log->len > 3000 ? w->log->len - 3000 : 0;
    print_error("%s: got %ld, the model has %ld (line %d); the last steps:\n%s", what, got, want,
                line, w->log->str + from);
    fail();
}

/* --- steps ------------------------------------------------------------------------------------ */

static void step_make(struct world *w, struct volume *v)
{
    int d = pick_dir(w), name = (int)rng_below(&w->r, NAMES);
    bool dir = rng_chance(&w->r, 300000);
    struct node *parent = &w->nodes[d];
    struct volume_attr a;
    say(w, "%s %d/%s", dir ? "mkdir" : "mknod", d, names[name]);
    int slot = new_node(w, dir);
    if (slot < 0)
        return;
    int rc = dir ? volume_mkdir(v, parent->ino, names[name], &root, 0755, &a)
                 : volume_mknod(v, parent->ino, names[name], &root, S_IFREG | 0644, 0, NULL, &a);
    SAME(w, rc, parent->entry[name] >= 0 ? -EEXIST : 0);
    if (rc)
        return;
    struct node *n = &w->nodes[slot];
    n->ino = a.ino;
    n->nlink = 1;
    n->parent = dir ? d : -1;
    n->base = rng_chance(&w->r, 300000) ? FAR : 0;
    parent->entry[name] = slot;
}

static void step_remove(struct world *w, struct volume *v)
{
    int d = pick_dir(w), name = (int)rng_below(&w->r, NAMES), at = w->nodes[d].entry[name];
    bool rmdir = rng_chance(&w->r, 400000);
    struct node *n = at >= 0 ? &w->nodes[at] : NULL;
    say(w, "%s %d/%s", rmdir ? "rmdir" : "unlink", d, names[name]);
    int want = !n                               ? -ENOENT
               : rmdir && !n->dir               ? -ENOTDIR
               : !rmdir && n->dir               ? -EISDIR
               : n->dir && count_entries(n) > 0 ? -ENOTEMPTY
                                                : 0;
    int rc = rmdir ? volume_rmdir(v, w->nodes[d].ino, names[name], &root)
                   : volume_unlink(v, w->nodes[d].ino, names[name], &root);
    SAME(w, rc, want);
    if (rc)
        return;
    w->nodes[d].entry[name] = -1;
    n->nlink--;
    forget(n);
}

static void step_link(struct world *w, struct volume *v)
{
    int f = pick_file(w), d = pick_dir(w), name = (int)rng_below(&w->r, NAMES);
    if (f < 0)
        return;
    struct node *n = &w->nodes[f];
    struct volume_attr a;
    say(w, "link %d to %d/%s", f, d, names[name]);
    int rc = volume_link(v, n->ino, w->nodes[d].ino, names[name], &root, &a);
    SAME(w, rc, n->nlink == 0 ? -ENOENT : w->nodes[d].entry[name] >= 0 ? -EEXIST : 0);
    if (rc)
        return;
    SAME(w, a.nlink, ++n->nlink);
    w->nodes[d].entry[name] = f;
}

static int rename_result(struct world *w, int d, int a, int e, int b, unsigned flags)
{
    int from = w->nodes[d].entry[a], to = w->nodes[e].entry[b];
    bool exchange = flags & RENAME_EXCHANGE;
    if (from < 0)
        return -ENOENT;
    if (to < 0 && exchange)
        return -ENOENT;
    if (to >= 0 && (flags & RENAME_NOREPLACE))
        return -EEXIST;
    bool fd = w->nodes[from].dir, td = to >= 0 && w->nodes[to].dir;
    if (to >= 0 && !exchange && fd != td)
        return fd ? -ENOTDIR : -EISDIR;
    if (from == to)
        return 0;
    if (fd && d != e && is_above(w, from, e))
        return -EINVAL;
    if (td && d != e && is_above(w, to, d))
        return exchange ? -EINVAL : -ENOTEMPTY;
    if (td && !exchange && count_entries(&w->nodes[to]) > 0)
        return -ENOTEMPTY;
    return 0;
}

static void rename_model(struct world *w, int d, int a, int e, int b, bool exchange)
{
    int from = w->nodes[d].entry[a], to = w->nodes[e].entry[b];
    if (from == to)
        return;
    w->nodes[d].entry[a] = exchange ? to : -1;
    w->nodes[e].entry[b] = from;
    if (w->nodes[from].dir)
        w->nodes[from].parent = e;
    if (exchange && w->nodes[to].dir)
        w->nodes[to].parent = d;
    if (!exchange && to >= 0) {
        w->nodes[to].nlink--;
        forget(&w->nodes[to]);
    }
}

static void step_rename(struct world *w, struct volume *v)
{
    static const unsigned kinds[] = {0, 0, 0, RENAME_NOREPLACE, RENAME_EXCHANGE};
    int d = pick_dir(w), e = rng_chance(&w->r, 300000) ? d : pick_dir(w);
    int a = (int)rng_below(&w->r, NAMES), b = (int)rng_below(&w->r, NAMES);
    unsigned flags = kinds[rng_below(&w->r, ARRAY_LEN(kinds))];
    say(w, "rename %d/%s to %d/%s flags %u", d, names[a], e, names[b], flags);
    int want = rename_result(w, d, a, e, b, flags);
    int rc = volume_rename(v, w->nodes[d].ino, names[a], w->nodes[e].ino, names[b], flags, &root);
    SAME(w, rc, want);
    if (rc == 0)
        rename_model(w, d, a, e, b, flags & RENAME_EXCHANGE);
}

/* What a file of this size holds in its window. */
static void cut_model(struct node *n, uint64_t size)
{
    uint64_t keep = size > n->base ? size - n->base : 0;
    if (keep < FILE_MAX)
        memset(n->data + keep, 0, FILE_MAX - keep);
    n->size = size;
}

static void step_open(struct world *w, unsigned m)
{
    int f = pick_file(w);
    if (f < 0)
        return;
    struct node *n = &w->nodes[f];
    if (n->open[m]) {
        say(w, "close %d on %u", f, m);
        T_OK(volume_flush(n->open[m]));
        volume_file_close(TAKE(n->open[m]));
        forget(n);
        return;
    }
    bool anew = rng_chance(&w->r, 300000);
    say(w, "open %d on %u%s", f, m, anew ? ", emptied" : "");
    int rc = volume_file_open(w->m[m].v, n->ino, O_RDWR | (anew ? O_TRUNC : 0), &root, &n->open[m]);
    SAME(w, rc, n->nlink ? 0 : -ESTALE);
    if (rc == 0 && anew)
        cut_model(n, 0);
}

/* A file that is saved when there is no space has its old or its new contents. */
static void step_save(struct world *w, unsigned m)
{
    static uint8_t data[FILE_MAX];
    struct volume_file *f;
    int i = pick_file(w);
    if (i < 0 || w->nodes[i].nlink == 0 || w->nodes[i].base)
        return;
    struct node *n = &w->nodes[i];
    uint64_t len = rng_below(&w->r, FILE_MAX + 1);
    memset(data, (int)rng_between(&w->r, 1, 255), FILE_MAX);
    if (n->open[m])
        T_OK(volume_flush(n->open[m]));
    T_OK(volume_file_open(w->m[m].v, n->ino, O_WRONLY | O_TRUNC, &root, &f));
    SAME(w, volume_write(f, data, len, 0, &root), len);
    if (rng_chance(&w->r, 500000))
        fake_fail_write(w->m[m].client, 1, -ERR_NO_SPACE);
    int rc = volume_flush(f);
    fake_fail_write(w->m[m].client, 0, 0);
    say(w, "save %d on %u: %zu, %d", i, m, (size_t)len, rc);
    SAME(w, rc, rc ? -ENOSPC : 0);
    if (rc && n->open[m]) /* a close would report it again and again */
        T_ERRNO(ENOSPC, volume_fsync(n->open[m]));
    volume_file_close(f);
    /* An empty file has nothing to restore, so the lost write marks it until it is truncated. */
    struct volume_attr empty = {.size = 0};
    if (rc && n->size == 0)
        T_OK(volume_setattr(w->m[m].v, n->ino, &root, VOLUME_SIZE, &empty, &empty));
    if (rc)
        return;
    cut_model(n, 0);
    memcpy(n->data, data, len);
    n->size = len;
}

static int pick_open(struct world *w, unsigned m)
{
    int f = pick_file(w);
    return f >= 0 && w->nodes[f].open[m] ? f : -1;
}

static void step_write(struct world *w, unsigned m)
{
    static uint8_t data[FILE_MAX];
    int f = pick_open(w, m);
    if (f < 0)
        return;
    struct node *n = &w->nodes[f];
    uint64_t off = rng_below(&w->r, FILE_MAX);
    uint64_t most = rng_chance(&w->r, 500000) ? 100 : FILE_MAX;
    uint64_t len = rng_between(&w->r, 1, MIN(FILE_MAX - off, most));
    memset(data, (int)rng_between(&w->r, 1, 255), len);
    say(w, "write %d on %u: %zu at %zu + %zu", f, m, (size_t)len, (size_t)n->base, (size_t)off);
    SAME(w, volume_write(n->open[m], data, len, n->base + off, &root), len);
    memcpy(n->data + off, data, len);
    n->size = MAX(n->size, n->base + off + len);
}

static void step_truncate(struct world *w, unsigned m)
{
    int f = pick_file(w);
    if (f < 0)
        return;
    struct node *n = &w->nodes[f];
    uint64_t size = rng_chance(&w->r, 300000) ? 0 : n->base + rng_below(&w->r, FILE_MAX);
    struct volume_attr a = {.size = size};
    bool opened = n->open[m] && rng_chance(&w->r, 500000);
    say(w, "truncate %d to %zu%s", f, (size_t)size, opened ? ", through a handle" : "");
    T_OK(opened ? volume_file_setattr(n->open[m], &root, VOLUME_SIZE, &a, &a)
                : volume_setattr(w->m[m].v, n->ino, &root, VOLUME_SIZE, &a, &a));
    SAME(w, a.size, size);
    cut_model(n, size);
}

static void step_punch(struct world *w, unsigned m)
{
    int f = pick_open(w, m);
    if (f < 0)
        return;
    struct node *n = &w->nodes[f];
    uint64_t off = rng_below(&w->r, FILE_MAX), len = rng_between(&w->r, 1, FILE_MAX - off);
    bool grow = rng_chance(&w->r, 300000);
    int mode = grow ? FALLOC_FL_ZERO_RANGE : FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    say(w, "fallocate %d mode %d: %zu at %zu", f, mode, (size_t)len, (size_t)off);
    T_OK(volume_fallocate(n->open[m], mode, n->base + off, len, &root));
    memset(n->data + off, 0, len);
    if (grow)
        n->size = MAX(n->size, n->base + off + len);
}

/* --- comparing -------------------------------------------------------------------------------- */

static void check_read(struct world *w, unsigned m, int f, uint64_t off, uint64_t len)
{
    static uint8_t got[FILE_MAX + 100];
    struct node *n = &w->nodes[f];
    uint64_t end = MIN(n->base + off + len, n->size);
    int64_t want = end > n->base + off ? (int64_t)(end - n->base - off) : 0;
    say(w, "read %d on %u: %zu at +%zu", f, m, (size_t)len, (size_t)off);
    SAME(w, volume_read(n->open[m], got, len, n->base + off), want);
    if (want == 0 || memcmp(got, n->data + off, (size_t)want) == 0)
        return;
    for (int64_t i = 0; i < want; i++) {
        if (got[i] != n->data[off + (uint64_t)i])
            say(w, "differs at +%zu", (size_t)off + (size_t)i);
        SAME(w, got[i], n->data[off + (uint64_t)i]);
    }
}

static void step_read(struct world *w, unsigned m)
{
    int f = pick_open(w, m);
    if (f < 0)
        return;
    uint64_t off = rng_below(&w->r, FILE_MAX);
    check_read(w, m, f, off, rng_between(&w->r, 1, FILE_MAX - off));
}

static void step_seek(struct world *w, unsigned m)
{
    int f = pick_open(w, m);
    if (f < 0 || w->nodes[f].size == 0)
        return;
    struct node *n = &w->nodes[f];
    uint64_t off = n->base + rng_below(&w->r, FILE_MAX), end = n->base + FILE_MAX;
    int64_t data = volume_seek(n->open[m], off, SEEK_DATA);
    int64_t hole = volume_seek(n->open[m], off, SEEK_HOLE);
    say(w, "seek %d on %u from %zu: data %ld, hole %ld", f, m, (size_t)off, (long)data, (long)hole);
    if (off >= n->size) {
        SAME(w, data, -ENXIO);
        SAME(w, hole, -ENXIO);
        return;
    }
    SAME(w, hole >= (int64_t)off && hole <= (int64_t)n->size, true);
    SAME(w, data == -ENXIO || (data >= (int64_t)off && data < (int64_t)n->size), true);
    for (uint64_t i = off; i < MIN(data < 0 ? n->size : (uint64_t)data, end); i++)
        SAME(w, n->data[i - n->base], 0);
}

static bool count_name(void *arg, const char *name UNUSED, fs_ino ino UNUSED, uint32_t type UNUSED,
                       uint64_t cookie UNUSED, const struct volume_attr *attr UNUSED)
{
    ++*(int *)arg;
    return true;
}

static void check_dir(struct world *w, struct volume *v, int d)
{
    struct node *n = &w->nodes[d];
    struct volume_attr a = attr_of(v, n->ino);
    SAME(w, a.nlink, 2 + count_dirs(w, n));
    SAME(w, a.entries, count_entries(n));
    if (d)
        SAME(w, a.parent, w->nodes[n->parent].ino);
    int listed = 0;
    T_OK(volume_readdir(v, n->ino, 0, false, count_name, &listed));
    SAME(w, listed, count_entries(n));
    for (unsigned i = 0; i < NAMES; i++) {
        fs_ino want = n->entry[i] >= 0 ? w->nodes[n->entry[i]].ino : 0;
        SAME(w, find(v, n->ino, names[i]), want);
    }
}

static unsigned count_blocks(struct world *w, const struct node *n)
{
    struct inode inode;
    T_OK(inode_read(w->m[0].v, n->ino, NULL, &inode));
    return fake_count_blocks(w->k, inode_content_id(&inode), (n->size + FS_BLOCK - 1) / FS_BLOCK);
}

static void check_all(struct world *w)
{
    for (int i = 0; i < NODES; i++) {
        struct node *n = &w->nodes[i];
        for (unsigned m = 0; m < MOUNTS && n->ino; m++) {
            if (n->dir) {
                check_dir(w, w->m[m].v, i);
                continue;
            }
            struct volume_attr a = attr_of(w->m[m].v, n->ino);
            unsigned blocks = count_blocks(w, n);
            SAME(w, a.size, n->size);
            SAME(w, a.blocks, MIN((n->size + 511) / 512, blocks * (FS_BLOCK / 512)));
            SAME(w, a.nlink, n->nlink);
            if (n->open[m])
                check_read(w, m, i, 0, FILE_MAX);
        }
    }
}

static void flush_all(struct world *w, unsigned m)
{
    for (int i = 0; i < NODES; i++) {
        if (w->nodes[i].ino && w->nodes[i].open[m])
            T_OK(volume_flush(w->nodes[i].open[m]));
    }
}

static void random_step(struct world *w, unsigned m)
{
    struct volume *v = w->m[m].v;
    switch (rng_below(&w->r, 18)) {
    case 0:
    case 1:
    case 2:
        step_make(w, v);
        break;
    case 3:
        step_remove(w, v);
        break;
    case 4:
        step_link(w, v);
        break;
    case 5:
    case 6:
        step_rename(w, v);
        break;
    case 7:
    case 8:
        step_open(w, m);
        break;
    case 9:
        step_truncate(w, m);
        break;
    case 10:
        step_punch(w, m);
        break;
    case 11:
    case 12:
        step_read(w, m);
        break;
    case 13:
        step_save(w, m);
        break;
    case 14:
        step_seek(w, m);
        break;
    default:
        step_write(w, m);
    }
}

static struct world *begin(void)
{
    struct world *w = g_new0(struct world, 1);
    w->k = fake_cluster_create();
    for (unsigned m = 0; m < MOUNTS; m++)
        w->m[m] = mount_on(w->k);
    w->nodes = g_new0(struct node, NODES);
    w->r = t_rng();
    w->log = g_string_new(NULL);
    w->nodes[0] = (struct node){.ino = FS_ROOT, .dir = true};
    for (unsigned i = 0; i < NAMES; i++)
        w->nodes[0].entry[i] = -1;
    return w;
}

static void end(struct world *w)
{
    for (int i = 0; i < NODES; i++) {
        for (unsigned m = 0; m < MOUNTS; m++)
            volume_file_close(w->nodes[i].open[m]);
    }
    for (unsigned m = 0; m < MOUNTS; m++)
        mount_end(&w->m[m]);
    fake_cluster_destroy(w->k);
    g_string_free(w->log, TRUE);
    g_free(w->nodes);
    g_free(w);
}

TEST(random_operations_match_the_model)
{
    struct world *w = begin();
    for (unsigned turn = 0; turn < 250; turn++) {
        unsigned m = (unsigned)rng_below(&w->r, MOUNTS);
        if (rng_chance(&w->r, 50000))
            fake_elect(w->k);
        unsigned steps = (unsigned)rng_between(&w->r, 1, 20);
        say(w, "--- mount %u", m);
        for (unsigned i = 0; i < steps; i++)
            random_step(w, m);
        flush_all(w, m);
        check_all(w);
    }
    end(w);
}

T_MAIN(T(random_operations_match_the_model))
