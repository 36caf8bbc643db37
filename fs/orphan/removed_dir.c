/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Attributes of removed directories that a kernel still references: open, as a working directory,
 * or just cached. rmdir, here or on another mount, deletes the inode from the cluster at once,
 * because it is empty and nothing can be created in it. A process that is still in the directory
 * gets the last known attributes from here.
 */
#include "fs/orphan/reclaim.h"

/* volume.lock is held. */
static struct saved_directory *find(struct volume *v, fs_ino ino)
{
    return g_hash_table_lookup(v->orphan->refs.dirs, &ino);
}

static void learn(struct saved_directory *k, const struct volume_attr *a)
{
    k->changed_ns = a->ctime_ns;
    k->mode = a->mode;
    k->uid = a->uid;
    k->gid = a->gid;
}

void removed_dir_track(struct volume *v, const struct volume_attr *a)
{
    struct saved_directory *k = find(v, a->ino);
    if (!k) {
        k = saved_add(v->saved, SAVED_DIRECTORY, &(struct saved_directory){.ino = a->ino},
                      sizeof(*k));
        g_hash_table_add(v->orphan->refs.dirs, k);
    }
    learn(k, a);
}

void removed_dir_untrack(struct volume *v, fs_ino ino)
{
    g_hash_table_remove(v->orphan->refs.dirs, &ino);
}

bool removed_dir_is_tracked(struct volume *v, fs_ino ino)
{
    return find(v, ino) != NULL;
}

int removed_dir_getattr(struct volume *v, fs_ino ino, int rc, struct volume_attr *ret)
{
    if (rc != -ESTALE && (rc || !S_ISDIR(ret->mode)))
        return rc;
    pthread_mutex_lock(&v->lock);
    struct saved_directory *k = find(v, ino);
    if (k && rc == 0)
        learn(k, ret);
    if (k && rc) {
        *ret = (struct volume_attr){.ino = ino,
                                    .mode = k->mode,
                                    .uid = k->uid,
                                    .gid = k->gid,
                                    .atime_ns = k->changed_ns,
                                    .mtime_ns = k->changed_ns,
                                    .ctime_ns = k->changed_ns};
        rc = 0;
    }
    pthread_mutex_unlock(&v->lock);
    return rc;
}

int removed_dir_setattr(struct volume *v, fs_ino ino, unsigned which, const struct volume_attr *a,
                        struct volume_attr *ret)
{
    pthread_mutex_lock(&v->lock);
    struct saved_directory *k = find(v, ino);
    if (k && (which & VOLUME_MODE))
        k->mode = S_IFDIR | (a->mode & 07777);
    if (k && (which & VOLUME_UID))
        k->uid = a->uid;
    if (k && (which & VOLUME_GID))
        k->gid = a->gid;
    pthread_mutex_unlock(&v->lock);
    return removed_dir_getattr(v, ino, -ESTALE, ret);
}
