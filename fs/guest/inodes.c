/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The inodes that a mount has looked up: no number but these, and 1, opens anything. Of many the oldest are
 * dropped. The kernel keeps no name for longer than a moment, so it looks up the next path that leads to one
 * of them before it asks for more. A directory can be the working directory of a process, which is not
 * looked up again: it is taken if it lies below the guest's.
 */
#include <unistd.h>
#include "fs/guest/impl.h"

#define DEPTH_MAX 4096

static const char *const hidden[] = {"jobs", ".raftfs"};

bool name_hidden(fs_ino dir, const char *name)
{
    for (size_t i = 0; dir == FS_ROOT && i < ARRAY_LEN(hidden); i++)
        if (strcmp(name, hidden[i]) == 0)
            return true;
    return false;
}

void inodes_init(struct guest *g)
{
    g->inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, g_free);
}

/* For g_hash_table_foreach_remove. */
static gboolean drop(gpointer key UNUSED, gpointer value, gpointer guest)
{
    const struct guest *g = guest;
    const struct known *k = value;

    if (k->is_directory)
        volume_unref(g->all->volume, k->ino, 1);
    return TRUE;
}

static gboolean drop_old(gpointer key, gpointer value, gpointer guest)
{
    const struct guest *g = guest;
    const struct known *k = value;

    return k->opens == 0 && k->used + INODES_MAX / 2 < g->looked && drop(key, value, guest);
}

void inodes_free(struct guest *g)
{
    g_hash_table_foreach_remove(g->inodes, drop, g);
    g_hash_table_unref(g->inodes);
}

static struct known *find(struct guest *g, fs_ino ino)
{
    struct known *k = g_hash_table_lookup(g->inodes, &ino);

    if (k)
        k->used = ++g->looked;
    return k;
}

static void add(struct guest *g, const struct volume_attr *a, uint64_t lookups)
{
    pthread_mutex_lock(&g->all->lock);
    struct known *k = find(g, a->ino);
    if (!k) {
        if (g_hash_table_size(g->inodes) >= INODES_MAX)
            g_hash_table_foreach_remove(g->inodes, drop_old, g);
        k = g_new0(struct known, 1);
        k->ino = a->ino;
        k->used = ++g->looked;
        k->is_directory = S_ISDIR(a->mode);
        g_hash_table_insert(g->inodes, &k->ino, k);
        if (k->is_directory)
            (void)volume_ref(g->all->volume, (struct volume_ticket){0}, a);
    }
    k->lookups += lookups;
    pthread_mutex_unlock(&g->all->lock);
}

void inode_found(struct op *r, const struct volume_attr *a)
{
    add(r->guest, a, 1);
}

static void drop_unused(struct guest *g, struct known *k)
{
    if (k->lookups == 0 && k->opens == 0) {
        (void)drop(NULL, k, g);
        g_hash_table_remove(g->inodes, &k->ino);
    }
}

void inode_forget(struct guest *g, uint64_t nodeid, uint64_t lookups)
{
    pthread_mutex_lock(&g->all->lock);
    struct known *k = g_hash_table_lookup(g->inodes, &nodeid);
    if (k) {
        k->lookups -= MIN(k->lookups, lookups); /* some were counted at another node */
        drop_unused(g, k);
    }
    pthread_mutex_unlock(&g->all->lock);
}

void inode_opened(struct guest *g, fs_ino ino)
{
    struct known *k = find(g, ino);

    if (k)
        k->opens++;
}

void inode_closed(struct guest *g, fs_ino ino)
{
    struct known *k = g_hash_table_lookup(g->inodes, &ino);

    if (k && k->opens > 0) {
        k->opens--;
        drop_unused(g, k);
    }
}

/* --- the guest's directory ---------------------------------------------------------------------- */

static int resolve(struct op *r, struct volume_attr *ret)
{
    char **names = g_strsplit(r->rights->directory, "/", -1);
    int rc = volume_getattr(r->volume, FS_ROOT, ret);

    for (unsigned i = 0; rc == 0 && names[i]; i++) {
        if (names[i][0] == '\0')
            continue;
        rc = name_hidden(ret->ino, names[i]) ? -ENOENT
                                             : volume_lookup(r->volume, ret->ino, names[i], ret);
        if (rc == 0 && !S_ISDIR(ret->mode))
            rc = -ENOTDIR;
    }
    g_strfreev(names);
    return rc;
}

int inode_root(struct op *r, fs_ino *ret)
{
    struct guest *g = r->guest;
    struct volume_attr a;

    pthread_mutex_lock(&g->all->lock);
    fs_ino root = g->root;
    pthread_mutex_unlock(&g->all->lock);
    if (!root) {
        int rc = resolve(r, &a);
        if (rc)
            return rc;
        pthread_mutex_lock(&g->all->lock);
        g->root = g->root ? g->root : a.ino; /* another request may have found another one */
        root = g->root;
        pthread_mutex_unlock(&g->all->lock);
    }
    *ret = root;
    return 0;
}

void inode_root_lost(struct op *r)
{
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    if (g->root == r->ino) /* else another request has found the new one */
        g->root = 0;
    pthread_mutex_unlock(&g->all->lock);
}

/* Whether a name that guests do not find leads to this directory. */
static bool is_hidden(struct op *r, fs_ino parent, fs_ino ino)
{
    struct volume_attr a;

    for (size_t i = 0; parent == FS_ROOT && i < ARRAY_LEN(hidden); i++) {
        int rc = volume_lookup(r->volume, parent, hidden[i], &a);
        if (rc == 0 ? a.ino == ino : rc != -ENOENT)
            return true;
    }
    return false;
}

/* Whether a directory lies below the guest's, and the caller gets there. */
static int reach(struct op *r, fs_ino ino)
{
    struct volume_attr found, a;
    fs_ino root, below = ino;
    int rc = inode_root(r, &root);

    if (rc == 0)
        rc = volume_getattr(r->volume, ino, &found);
    if (rc)
        return rc;
    if (!S_ISDIR(found.mode) || found.nlink == 0)
        return -ESTALE;
    a = found;
    for (unsigned depth = 0; depth < DEPTH_MAX; depth++) {
        if (a.ino == FS_ROOT || a.parent == 0)
            return -ESTALE;
        below = a.ino;
        rc = volume_getattr(r->volume, a.parent, &a);
        if (rc)
            return rc;
        if (r->rights->one_user && !volume_access(&a, &r->who, X_OK))
            return -ESTALE;
        if (a.ino != root)
            continue;
        if (is_hidden(r, root, below))
            return -ESTALE;
        add(r->guest, &found, 1);
        return 0;
    }
    return -ESTALE;
}

int inode_find(struct op *r, uint64_t nodeid, fs_ino *ret)
{
    if (nodeid == FUSE_ROOT_ID)
        return inode_root(r, ret);
    pthread_mutex_lock(&r->guest->all->lock);
    bool known = find(r->guest, nodeid) != NULL;
    pthread_mutex_unlock(&r->guest->all->lock);
    int rc = known ? 0 : reach(r, nodeid);
    if (rc == 0)
        *ret = nodeid;
    return rc;
}
