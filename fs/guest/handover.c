/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Moves open files to another node. This node flushes and lists them (GUEST_LEAVE), and the mount
 * passes the list to the next node (GUEST_REOPEN). That node trusts nothing in it, and checks each
 * file like an open by name.
 *
 * A file is not reopened, and returns EIO from then on, if the move would not be transparent: its fsync
 * has a loss to report, or has just reported one in a reply that the mount may have missed; it has no
 * name; or the mount holds a lock on it. Locks belong to processes, so it does not matter through which
 * handle one was taken. The last two kinds of file move only from node to node (parking.c).
 */
#include "fs/guest/impl.h"
#include "fs/guest/permissions.h"

uint32_t handover_encode_flags(const struct handle *h)
{
    return guest_flags_encode((uint32_t)h->flags) | (h->ahead_ns ? GUEST_IS_UNCLAIMED : 0);
}

bool handover_list(struct op *r, struct handle *h)
{
    pthread_mutex_lock(&r->guest->all->lock);
    const bool has_failed = h->error != 0;
    pthread_mutex_unlock(&r->guest->all->lock);
    if (h->file && (handle_sync(r, h) < 0 || has_failed))
        return false;
    const struct location at = inode_location(r->guest, h->ino);
    struct volume_attr a;
    const bool is_unlinked = h->file && volume_getattr(r->volume, h->ino, &a) == 0 && a.nlink == 0;
    const bool moves =
        !is_unlinked && !locks_held(r->guest, h->ino) && links_allow_handover(r->guest, h->ino);
    const size_t opener_len = op_from_workstation(r) ? sizeof(h->opener) : 0;
    const struct guest_open_file file = {.handle = h->number,
                                         .ino = moves ? h->ino : 0,
                                         .dir = at.dir,
                                         .flags = handover_encode_flags(h) |
                                                  (opener_len ? GUEST_HAS_OPENER : 0),
                                         .name_len = (uint32_t)(opener_len + strlen(at.name))};
    op_answer(r, &file, sizeof(file));
    op_answer(r, &h->opener, opener_len);
    op_answer(r, at.name, strlen(at.name));
    return true;
}

int op_leave(struct op *r)
{
    if (!r->in.leave.force && locks_held(r->guest, 0))
        return -EBUSY;
    g_autoptr(GPtrArray) handles = handles_list(r->guest);
    for (guint i = 0; i < handles->len; i++)
        (void)handover_list(r, handles->pdata[i]);
    return op_destroy(r);
}

/* The owner may have created it read-only, or changed the mode since; a chmod would allow it anyway. On a workstation
 * that also holds if the owner is another of its users. */
int handover_may_reopen(const struct op *r, const struct volume_attr *a, int flags)
{
    if (!S_ISREG(a->mode) && !S_ISDIR(a->mode))
        return -ENXIO;
    if ((flags & O_ACCMODE) != O_RDONLY && (r->rights->read_only || S_ISDIR(a->mode)))
        return -EROFS;
    if (!r->rights->one_user || r->who.uid == a->uid ||
        (id_ranges_contain(&r->rights->uids, r->who.uid) &&
         id_ranges_contain(&r->rights->uids, a->uid)))
        return 0;
    int rc = permissions_open(r->volume, a, &r->who, flags);
    return rc && S_ISREG(a->mode) ? permissions_open(r->volume, a, &r->who, flags | GUEST_O_EXEC)
                                  : rc;
}

int handover_flags(uint32_t listed)
{
    return guest_flags_decode(listed) & VOLUME_OPEN_FLAGS & ~O_TRUNC;
}

int handover_add(struct op *r, fs_ino ino, uint32_t listed, struct volume_file *file,
                 uint64_t number)
{
    const int flags = handover_flags(listed);
    /* The guest may have made up the bit, and only `flags` have been checked. */
    if ((listed & GUEST_IS_UNCLAIMED) && (flags & O_ACCMODE) == O_RDONLY)
        return handle_add_ahead(r, ino, file, &number);
    return handle_add(r, ino, flags, file, &number);
}

static int reopen(struct op *r, const struct guest_open_file *was, const struct location *at)
{
    const int flags = handover_flags(was->flags);
    struct volume_file *file = NULL;
    struct volume_attr a;
    int rc = inode_adopt(r, was->ino, at);

    if (rc == 0)
        rc = volume_getattr(r->volume, was->ino, &a);
    if (rc == 0)
        rc = handover_may_reopen(r, &a, flags);
    if (rc == 0 && S_ISREG(a.mode))
        rc = volume_file_open(r->volume, a.ino, flags, &r->who, &file);
    return rc ? rc : handover_add(r, a.ino, was->flags, file, was->handle);
}

/* *opener stays as it is if the file names none. */
static bool take_file(struct dec *d, struct guest_open_file *ret, struct location *ret_at,
                      struct guest_user *opener)
{
    struct guest_open_file file;
    const uint8_t *p = dec_take(d, sizeof(file));

    if (!p)
        return false;
    memcpy(&file, p, sizeof(file));
    if (file.flags & GUEST_HAS_OPENER) {
        p = file.name_len >= sizeof(*opener) ? dec_take(d, sizeof(*opener)) : NULL;
        if (!p)
            return false;
        memcpy(opener, p, sizeof(*opener));
        file.name_len -= (uint32_t)sizeof(*opener);
    }
    p = file.name_len <= FS_NAME_MAX ? dec_take(d, file.name_len) : NULL;
    if (!p || file.handle == 0)
        return false;
    g_autofree char *name = g_strndup((const char *)p, file.name_len);
    *ret = file;
    *ret_at = location_of(file.dir, name_check(name) == 0 ? name : NULL);
    return true;
}

int op_reopen(struct op *r)
{
    struct dec d = dec_of(r->data);
    struct guest_open_file file;
    struct location at;

    for (unsigned i = 0; d.n > 0; i++) {
        struct guest_user opener = {r->head.uid, r->head.gid};
        if (i == HANDLES_MAX || !take_file(&d, &file, &at, &opener))
            return -EINVAL;
        op_act_as(r, opener);
        if (!at.dir) /* an earlier request may have searched for it already */
            at = inode_location(r->guest, file.ino);
        if (reopen(r, &file, &at) == -EINTR) /* after any other error that file is lost */
            return -EINTR;
    }
    return 0;
}
