/* SPDX-License-Identifier: Apache-2.0 */
/* Namespace requests: lookup, create, link, unlink, rename and readdir. */
#include <stdio.h>
#include <unistd.h>
#include "fs/guest/impl.h"
#include "fs/guest/permissions.h"
#include "fs/tree/tree.h"

#define COOKIE_FIRST 1024 /* the volume's cookies are not below it */

int op_may(struct op *r, fs_ino ino, int mask)
{
    struct volume_attr a;

    if (!r->rights->one_user)
        return 0;
    int rc = volume_getattr(r->volume, ino, &a);
    if (rc == 0 && r->head.opcode == FUSE_LOOKUP && r->head.uid == GUEST_ANY_USER)
        return op_anybody_may(r, &a, mask);
    return rc ? rc : volume_access(r->volume, &a, &r->who, mask);
}

void op_take_verdict(struct op *r, int capability, bool has)
{
    if (!has)
        r->who.refused |= CAP_BIT(capability);
    else if (!r->rights->one_user)
        r->who.granted |= CAP_BIT(capability);
}

/* --- one name ----------------------------------------------------------------------------------- */

int op_find_name(struct op *r, const char *name, struct volume_attr *ret)
{
    return name_hidden(r->ino, name) ? -ENOENT : volume_lookup_ref(r->volume, r->ino, name, ret);
}

int op_lookup(struct op *r)
{
    struct volume_attr a;
    int rc = op_may(r, r->ino, X_OK);

    if (rc == 0)
        rc = op_find_name(r, r->name, &a);
    if (rc == 0)
        op_answer_entry(r, &a);
    return rc;
}

int op_forget(struct op *r)
{
    inode_forget(r->guest, r->head.nodeid, r->in.forget.nlookup);
    return 0;
}

int op_forget_many(struct op *r)
{
    struct fuse_forget_one one;
    struct dec d = dec_of(r->data);

    for (uint32_t i = 0; i < r->in.forgets.count; i++) {
        const uint8_t *p = dec_take(&d, sizeof(one));
        if (!p)
            break;
        memcpy(&one, p, sizeof(one));
        inode_forget(r->guest, one.nodeid, one.nlookup);
    }
    return 0;
}

int op_may_make(struct op *r, uint32_t mode, uint32_t umask)
{
    int rc = op_may(r, r->ino, W_OK | X_OK);

    r->who.umask = umask & 0777;
    if (mode & S_ISGID)
        op_take_verdict(r, CAP_FSETID, true);
    return rc == 0 && r->name && name_hidden(r->ino, r->name) ? -EPERM : rc;
}

static int make(struct op *r, uint32_t mode, uint32_t rdev, const char *target)
{
    struct volume_attr a;
    int rc = privilege_may_make(r, mode, rdev);

    if (rc == 0)
        rc = volume_mknod(r->volume, r->ino, r->name, &r->who, mode, rdev, target, &a);
    if (rc == 0)
        op_answer_made(r, &a);
    return rc;
}

int op_mknod(struct op *r)
{
    const struct fuse_mknod_in *in = &r->in.mknod;
    int rc = op_may_make(r, in->mode, in->umask);

    switch (in->mode & S_IFMT) {
    case 0:
    case S_IFREG:
    case S_IFCHR:
    case S_IFBLK:
    case S_IFIFO:
    case S_IFSOCK:
        break;
    default:
        return -EINVAL;
    }
    if (rc == 0 && r->rights->one_user)
        rc = permissions_mknod(&r->who, in->mode, in->rdev);
    return rc ? rc : make(r, in->mode & (S_IFMT | 07777), in->rdev, NULL);
}

int op_mkdir(struct op *r)
{
    const struct fuse_mkdir_in *in = &r->in.mkdir;
    int rc = op_may_make(r, in->mode, in->umask);

    return rc ? rc : make(r, S_IFDIR | (in->mode & 07777), 0, NULL);
}

int op_symlink(struct op *r)
{
    int rc = op_may_make(r, 0, 0);

    return rc ? rc : make(r, S_IFLNK | 0777, 0, r->other);
}

static int remove_name(struct op *r, int (*remove)(struct volume *v, fs_ino dir, const char *name,
                                                   const struct volume_caller *who))
{
    int rc = op_may(r, r->ino, W_OK | X_OK);

    if (rc == 0 && name_hidden(r->ino, r->name))
        rc = -ENOENT;
    op_take_verdict(r, CAP_FOWNER, true); /* for the sticky bit */
    struct link_removal removal;
    if (rc == 0)
        rc = links_removal_begin(r, r->ino, r->name, &removal);
    if (rc)
        return rc;
    rc = remove(r->volume, r->ino, r->name, &r->who);
    links_removal_end(r, &removal, rc);
    if (rc == 0)
        observe_removal(r, r->head.opcode == FUSE_RMDIR ? REMOVED_DIRECTORY : REMOVED_FILE, 0);
    return rc;
}

int op_unlink(struct op *r)
{
    return remove_name(r, volume_unlink);
}

int op_rmdir(struct op *r)
{
    return remove_name(r, volume_rmdir);
}

static int link_inode(struct op *r, fs_ino ino)
{
    struct volume_attr a;
    int rc = op_may_make(r, 0, 0);

    if (rc == 0)
        rc = volume_getattr(r->volume, ino, &a);
    if (rc == 0 && r->rights->one_user)
        rc = permissions_link(r->volume, &a, &r->who);
    if (rc == 0)
        rc = privilege_may_name(r, &a);
    if (rc == 0)
        rc = volume_link(r->volume, ino, r->ino, r->name, &r->who, &a);
    if (rc == 0)
        op_answer_made(r, &a);
    return rc;
}

int op_link(struct op *r)
{
    fs_ino ino;
    int rc = inode_find(r, r->in.link.oldnodeid, &ino);

    return rc ? rc : link_inode(r, ino);
}

/* Finds the file that has replaced `was` under its name, and takes a reference. The guest's kernel
 * has checked that the caller may link the old one (fs.protected_hardlinks), and expects the same
 * type. */
static int find_successor(struct op *r, const struct volume_attr *was, fs_ino *ret)
{
    const struct location at = inode_location(r->guest, was->ino);
    struct volume_attr now;
    fs_ino dir;
    int rc = at.dir ? inode_find(r, at.dir == r->root ? FUSE_ROOT_ID : at.dir, &dir) : -ENOENT;

    if (rc == 0)
        rc = op_may(r, dir, X_OK);
    if (rc == 0)
        rc = volume_lookup_ref(r->volume, dir, at.name, &now);
    if (rc)
        return rc == -ESTALE ? -ENOENT : rc;
    bool alike = now.mode == was->mode && now.uid == was->uid && now.gid == was->gid;
    if (!alike && !(S_ISREG(now.mode) && S_ISREG(was->mode) && now.uid == r->who.uid)) {
        volume_unref(r->volume, now.ino, 1);
        return -ENOENT;
    }
    *ret = now.ino;
    return 0;
}

int op_relink(struct op *r)
{
    struct volume_attr was;
    fs_ino tried = r->in.link.oldnodeid, next;
    int rc = op_link(r);

    if (rc != -ENOENT || volume_getattr(r->volume, tried, &was) < 0 || was.nlink > 0)
        return rc;
    while (rc == -ENOENT && (rc = find_successor(r, &was, &next)) == 0) {
        rc = next == tried ? -ENOENT : link_inode(r, next);
        volume_unref(r->volume, next, 1);
        if (next == tried)
            break;
        tried = next;
    }
    return rc;
}

/* --- rename ------------------------------------------------------------------------------------- */

/* Looks a name up, and checks that the caller may move its inode to the directory `to`. */
static int find_movable(struct op *r, fs_ino dir, const char *name, fs_ino to, fs_ino *ret)
{
    struct volume_attr a;
    int rc = volume_lookup(r->volume, dir, name, &a);

    /* A directory that gets another parent is written to, for its "..". */
    if (rc == 0 && r->rights->one_user && S_ISDIR(a.mode) && to != dir)
        rc = volume_access(r->volume, &a, &r->who, W_OK);
    if (rc == 0)
        rc = privilege_may_name(r, &a);
    if (rc == 0)
        *ret = a.ino;
    return rc;
}

static int may_rename(struct op *r, fs_ino to)
{
    int rc = op_may(r, r->ino, W_OK | X_OK);

    if (rc == 0)
        rc = op_may(r, to, W_OK | X_OK);
    if (rc == 0 && name_hidden(r->ino, r->name))
        rc = -ENOENT;
    return rc == 0 && name_hidden(to, r->other) ? -EPERM : rc;
}

static void record_move(struct op *r, fs_ino to, fs_ino moved, fs_ino exchanged)
{
    const struct location source = location_of(r->ino, r->name), target = location_of(to, r->other);

    observe_removal(r, exchanged ? REMOVED_EXCHANGED : REMOVED_RENAMED, to);
    inode_moved(r->guest, moved, &target);
    if (exchanged)
        inode_moved(r->guest, exchanged, &source);
}

/* Other threads of a mount may go on renaming until it has noticed that a reply is lost. */
#define RENAMES_KEPT 2048

static void remember_rename(const struct op *r)
{
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    if (!g->renames)
        g->renames = g_new(uint64_t, RENAMES_KEPT);
    g->renames[g->n_renames++ % RENAMES_KEPT] = r->head.unique;
    pthread_mutex_unlock(&g->all->lock);
}

/* The mount has raised its generation, so that rename has ended, or will be refused (fence.c). */
int op_renamed(struct op *r)
{
    struct guest *g = r->guest;

    pthread_mutex_lock(&g->all->lock);
    int rc = g->binding.ticket == r->in.renamed.ticket ? -EIO : -ESTALE;
    for (uint64_t i = 0; i < MIN(g->n_renames, RENAMES_KEPT); i++)
        if (g->renames[i] == r->in.renamed.unique)
            rc = 0;
    pthread_mutex_unlock(&g->all->lock);
    return rc;
}

static int move(struct op *r, uint64_t new_dir, unsigned flags)
{
    fs_ino to, moved, exchanged = 0;
    int rc = inode_find(r, new_dir, &to);

    if (rc == 0)
        rc = may_rename(r, to);
    if (rc == 0)
        rc = find_movable(r, r->ino, r->name, to, &moved);
    if (rc == 0 && (flags & RENAME_EXCHANGE))
        rc = find_movable(r, to, r->other, r->ino, &exchanged);
    op_take_verdict(r, CAP_FOWNER, true); /* for the sticky bit */
    struct link_removal replaced = {0};
    if (rc == 0 && !(flags & (RENAME_EXCHANGE | RENAME_NOREPLACE)))
        rc = links_removal_begin(r, to, r->other, &replaced);
    if (rc)
        return rc;
    rc = rename_recorded(r->volume, r->ino, r->name, to, r->other, flags, &r->who,
                         &(struct rename_attempt){0});
    if (rc == 0) {
        remember_rename(r);
        record_move(r, to, moved, exchanged);
    }
    links_removal_end(r, &replaced, rc);
    return rc;
}

int op_rename(struct op *r)
{
    return move(r, r->in.rename.newdir, 0);
}

int op_rename2(struct op *r)
{
    return move(r, r->in.rename2.newdir, r->in.rename2.flags);
}

/* --- lists -------------------------------------------------------------------------------------- */

int op_may_list(struct op *r, fs_ino dir)
{
    struct volume_attr a;
    int rc = volume_getattr(r->volume, dir, &a);

    if (rc == 0 && !S_ISDIR(a.mode))
        rc = -ENOTDIR;
    if (rc == 0 && r->rights->one_user)
        rc = volume_access(r->volume, &a, &r->who, R_OK);
    return rc;
}

int op_opendir(struct op *r)
{
    struct fuse_open_out out = {0};
    int rc = op_may_list(r, r->ino);

    if (rc == 0)
        rc = handle_add(r, r->ino, O_RDONLY, NULL, &out.fh);
    if (rc == 0)
        op_answer(r, &out, sizeof(out));
    return rc;
}

int op_nothing(struct op *r UNUSED)
{
    return 0;
}

/* The entries of one answer. Those that share a cookie (a hash) must not be split between answers:
 * `group` is where the last complete group ends. */
struct listing {
    struct op *r;
    fs_ino dir;
    size_t begin, size, group;
    uint64_t cookie;
    bool is_full;
};

static bool list_add(struct listing *l, const char *name, fs_ino ino, uint32_t type,
                     uint64_t cookie)
{
    struct enc *e = l->r->answer;
    size_t len = strlen(name), n = FUSE_DIRENT_ALIGN(FUSE_NAME_OFFSET + len);
    const struct fuse_dirent entry = {
        .ino = ino, .off = cookie, .namelen = (uint32_t)len, .type = (type & S_IFMT) >> 12};

    if (cookie != l->cookie)
        l->group = e->n;
    l->cookie = cookie;
    if (e->n - l->begin + n > l->size) {
        if (l->group > l->begin)
            e->n = l->group;
        l->is_full = true;
        return false;
    }
    uint8_t *p = enc_room(e, n);
    memset(p, 0, n);
    memcpy(p, &entry, FUSE_NAME_OFFSET);
    /* NOLINTNEXTLINE(bugprone-not-null-terminated-result): the kernel knows the length */
    memcpy(p + FUSE_NAME_OFFSET, name, len);
    return true;
}

static bool list_entry(void *arg, const char *name, fs_ino ino, uint32_t type, uint64_t cookie,
                       const struct volume_attr *attr UNUSED)
{
    struct listing *l = arg;

    return name_hidden(l->dir, name) || list_add(l, name, ino, type, cookie);
}

int op_answer_listing(struct op *r, fs_ino dir, uint64_t offset, size_t size)
{
    struct listing l = {.r = r, .dir = dir, .begin = r->answer->n, .size = size};

    if ((offset < 1 && !list_add(&l, ".", dir, S_IFDIR, 1)) ||
        (offset < 2 && !list_add(&l, "..", dir, S_IFDIR, 2)))
        return 1;
    const int rc =
        volume_readdir(r->volume, dir, offset < COOKIE_FIRST ? 0 : offset, false, list_entry, &l);
    return rc ?: l.is_full;
}

int op_readdir(struct op *r)
{
    const struct fuse_read_in *in = &r->in.read;
    struct handle *h CLEANUP(handle_unref) = NULL;
    int rc = handle_find(r, in->fh, O_RDONLY, &h);

    /* The handle only stands for the check at OPENDIR, and cookies are valid on every node. So a
     * listing goes on after a failover, which matters because git retries an error forever.
     * The root is found by its path, so it may be another directory by now. */
    if (rc == -EIO && r->head.nodeid != FUSE_ROOT_ID)
        rc = op_may_list(r, r->ino);
    else if (rc == 0 && h->file)
        rc = -ENOTDIR;
    if (rc == 0)
        rc = op_answer_listing(r, r->ino, in->offset, MIN(in->size, GUEST_IO_MAX));
    return MIN(rc, 0);
}
