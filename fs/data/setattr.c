/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of an inode's attributes: mode and access ACL, owners, times and size. */
#include "fs/data/data_impl.h"

#include "cluster/base/clock.h"
#include "fs/acl/acl.h"

static void txn_set32(struct txn *t, struct bytes key, uint64_t off, uint32_t value)
{
    uint8_t *p = arena_alloc(&t->arena, 4);
    put_le32(p, value);
    txn_write(t, key, off, bytes_of(p, 4));
}

/* Data or owner change. `mode`: suid and sgid go, too; file capabilities always do. */
static void drop_privilege(struct inode *n, bool mode)
{
    n->flags &= (uint8_t)~INODE_CAPABILITY;
    if (!mode)
        return;
    n->mode &= ~(uint32_t)S_ISUID;
    if (n->mode & S_IXGRP)
        n->mode &= ~(uint32_t)S_ISGID;
}

static void plan_acl(struct inode *n, const struct volume_caller *who, const struct acl *acl)
{
    n->flags =
        (uint8_t)(acl_is_extended(acl) ? n->flags | INODE_HAS_ACL : n->flags & ~INODE_HAS_ACL);
    if (acl->n == 0)
        return;
    n->mode = (n->mode & ~0777U) | acl_mode(acl);
    if ((n->mode & S_ISGID) && !acl_may_setgid(who, n->uid, n->gid))
        n->mode &= ~(uint32_t)S_ISGID;
}

/* Mode, flags, uid and gid as they shall become. */
static void plan_head(struct inode *n, const struct setattr *s)
{
    const struct volume_caller *who = s->who;
    const struct volume_attr *a = s->a;
    unsigned which = s->which;
    if (s->acl)
        plan_acl(n, who, s->acl);
    bool chown = which & (VOLUME_UID | VOLUME_GID);
    if (!S_ISDIR(n->mode) && (chown || (which & VOLUME_SIZE)))
        drop_privilege(n, chown || !capable_on_mount(who, CAP_FSETID));
    if (which & VOLUME_UID)
        n->uid = a->uid;
    if (which & VOLUME_GID)
        n->gid = a->gid;
    if (which & VOLUME_MODE) {
        n->mode = (n->mode & S_IFMT) | (a->mode & 07777);
        if ((n->mode & S_ISGID) && !S_ISDIR(n->mode) && !acl_may_setgid(who, n->uid, n->gid))
            n->mode &= ~(uint32_t)S_ISGID;
    }
}

void txn_emptied(struct txn *t, const struct inode *n)
{
    txn_set64(t, KEY(key_inode(n->ino)), INODE_EMPTIED, n->data_version + 1);
}

static void write_time(struct txn *t, struct bytes key, uint64_t off, unsigned which, unsigned set,
                       unsigned now, uint64_t ns)
{
    if (which & now)
        txn_time64(t, key, off);
    else if (which & set)
        txn_set64(t, key, off, ns);
}

static void write_mode(struct txn *t, const struct inode *old, const struct inode *n)
{
    if (n->mode != old->mode)
        txn_set32(t, KEY(key_inode(n->ino)), INODE_MODE, n->mode & 07777);
    if (n->flags != old->flags)
        txn_set_flags(t, n);
    if (old->flags & ~n->flags & INODE_CAPABILITY)
        txn_delete(t, KEY(key_xattr(n->ino, FS_CAPABILITY)));
}

static void write_acl(struct txn *t, const struct inode *old, const struct acl *acl)
{
    struct bytes key = KEY(key_inode(old->ino));
    uint64_t off = INODE_SIZE + (uint64_t)old->default_entries * ACL_ENTRY_SIZE;
    txn_truncate(t, key, off);
    if (acl_is_extended(acl))
        txn_write(t, key, off, acl_to_tail(acl, &t->arena));
}

static void write_attr(struct txn *t, const struct inode *old, const struct inode *n,
                       unsigned which, const struct volume_attr *a)
{
    struct bytes key = KEY(key_inode(n->ino));
    write_mode(t, old, n);
    if (n->gid != old->gid)
        txn_set32(t, key, INODE_GID, n->gid);
    write_time(t, key, INODE_ATIME, which, VOLUME_ATIME, VOLUME_ATIME_NOW, a->atime_ns);
    if (which & VOLUME_SIZE)
        txn_time64(t, key, INODE_MTIME);
    write_time(t, key, INODE_MTIME, which, VOLUME_MTIME, VOLUME_MTIME_NOW, a->mtime_ns);
    if (which & VOLUME_CTIME)
        txn_set64(t, key, INODE_CTIME, a->ctime_ns);
    else
        txn_time64(t, key, INODE_CTIME);
}

void txn_setattr(struct txn *t, const struct inode *n, const struct setattr *s, uint64_t size)
{
    struct inode planned = *n;
    plan_head(&planned, s);
    txn_head(t, n);
    if (planned.uid != n->uid)
        txn_set_owner(t, n, planned.uid, size);
    write_attr(t, n, &planned, s->which, s->a);
    if (s->acl)
        write_acl(t, n, s->acl);
}

void inode_take_setattr(struct inode *n, const struct setattr *s, uint64_t time)
{
    plan_head(n, s);
    if (s->which & (VOLUME_MTIME | VOLUME_MTIME_NOW))
        n->mtime = s->which & VOLUME_MTIME_NOW ? time : s->a->mtime_ns;
    if (s->which & (VOLUME_ATIME | VOLUME_ATIME_NOW))
        n->atime = s->which & VOLUME_ATIME_NOW ? time : s->a->atime_ns;
    n->ctime = s->which & VOLUME_CTIME ? s->a->ctime_ns : time;
}

static void write_size(struct txn *t, const struct inode *old, uint64_t size)
{
    struct bytes key = KEY(key_inode(old->ino));
    uint64_t counted = block_count_after_truncate(old, size);
    txn_same_data(t, old);
    txn_set_size(t, old, size);
    if (counted != old->counted)
        txn_set64(t, key, INODE_COUNTED, counted);
    txn_add64(t, key, INODE_DATA_VERSION, 1);
    if (size == 0)
        txn_emptied(t, old);
    if (size < old->size)
        txn_set32(t, key, INODE_SHRUNK, (uint32_t)(old->data_version + 1));
}

/* Frees the blocks beside the inode that lie behind the new end. Those elsewhere are freed later. */
static void free_near(struct txn *t, const struct inode *old, uint64_t size)
{
    if (size >= old->size || size >= FS_INODE_STRIPE)
        return;
    uint64_t block = size / FS_BLOCK, whole = (size + FS_BLOCK - 1) / FS_BLOCK;
    unsigned shard = ino_shard(old->ino);
    if (size % FS_BLOCK && size < old->hi) {
        struct bytes data = KEY(key_block(shard, inode_content_id(old), (uint32_t)block));
        txn_truncate(t, data, size % FS_BLOCK);
    }
    for (uint64_t b = whole; b < BLOCKS_WITH_INODE && b * FS_BLOCK < old->hi; b++)
        txn_delete(t, KEY(key_block(shard, inode_content_id(old), (uint32_t)b)));
}

/* What the transaction made of the inode: its state before, which the reply has, and our changes.
 */
static int take_result(const struct txn *t, uint64_t counted, const struct setattr *s,
                       struct inode *n)
{
    struct inode now;
    int rc = t->reply.n_reads == 1 ? inode_decode(n->ino, t->reply.reads[0].value, &now) : -EIO;
    if (rc)
        return rc;
    now.tail = BYTES_NONE;
    if (s->which & VOLUME_SIZE) {
        if (s->a->size < now.size)
            now.shrunk = (uint32_t)(now.data_version + 1);
        now.counted = counted;
        now.size = s->a->size;
        now.data_version++;
        now.emptied = s->a->size ? now.emptied : now.data_version;
        now.mtime = t->reply.time;
    }
    inode_take_setattr(&now, s, t->reply.time);
    *n = now;
    return 0;
}

/* One try: 0, 1: lost a race. *n becomes the state after it. */
static int setattr_once(struct vnode *vn, struct inode *n, const struct setattr *s)
{
    struct volume *v = vn->v;
    bool resize = s->which & VOLUME_SIZE;
    uint64_t size = s->a->size, counted = resize ? block_count_after_truncate(n, size) : 0;
    struct saved_contents saved = {0};
    struct txn t CLEANUP(txn_finish) = {0};
    if (resize)
        write_size(&t, n, size);
    int rc = s->rewriter ? rollback_prepare(vn, n, &t, &saved) : 0;
    if (rc)
        return rc;
    if (resize && !saved.holder)
        free_near(&t, n, size);
    txn_setattr(&t, n, s, resize ? size : n->size);
    txn_get(&t, KEY(key_inode(n->ino)));
    rc = resize ? volume_run(v, &t) : volume_run_or_resend(v, &t);
    rollback_commit(vn, &saved, rc);
    if (rc == 0)
        rc = take_result(&t, counted, s, n);
    if (rc == 0 && saved.holder) {
        n->content_id = saved.row.ino;
        n->place = saved.new_place;
    }
    return rc;
}

/* Whether s would change nothing of the file n, or must not. */
static bool is_moot(const struct setattr *s, const struct inode *n)
{
    return s->again ? !rollback_may_repeat(s->rewriter, n)
                    : (s->which & VOLUME_GROW) && n->size >= s->a->size;
}

static void truncate_mark(struct vnode *vn, uint64_t size)
{
    pthread_mutex_lock(&vn->lock);
    marks_truncated(volume_marks(vn->v), vn->ino, size, vn->rollback.saved.holder != NULL);
    pthread_mutex_unlock(&vn->lock);
}

/* The caller has the flush slot, and nothing is left to flush. */
static int setattr_claimed(struct vnode *vn, const struct setattr *s, struct inode *ret)
{
    unsigned which = s->which;
    struct inode n, old, cleaned = {0};
    int rc;
    for (unsigned tries = 0;; tries++) {
        /* Open here, its state is known: the transaction compares what it takes from that. */
        if (tries == 0)
            rc = vnode_known(vn, &n);
        else
            rc = S_ISREG(n.mode) ? vnode_refresh_in_turn(vn, &n) : vnode_refresh(vn, &n);
        if (rc)
            return rc;
        if ((which & VOLUME_SIZE) && !S_ISREG(n.mode))
            return S_ISDIR(n.mode) ? -EISDIR : -EINVAL;
        if ((which & VOLUME_ACL) && S_ISLNK(n.mode))
            return -EOPNOTSUPP;
        if (is_moot(s, &n)) {
            *ret = n;
            return 0;
        }
        old = n;
        rc = which & VOLUME_SIZE ? clean_tail_once(vn->v, &n, s->a->size, NULL, &cleaned) : 0;
        if (rc == 0)
            rc = setattr_once(vn, &n, s);
        if (rc <= 0)
            break;
        rc = volume_backoff(tries);
        if (rc)
            return rc;
    }
    if (rc)
        return rc;
    vnode_learn(vn, &n);
    /* The program knows nothing of a repeated truncation, and expects what it had written. */
    if ((which & VOLUME_SIZE) && !(which & VOLUME_GROW) && !s->again)
        truncate_mark(vn, n.size);
    *ret = n;
    if ((which & VOLUME_SIZE) && n.size < old.size && n.hi > FS_INODE_STRIPE &&
        n.content_id == old.content_id) {
        uint64_t session = s->session;
        do
            rc = free_tail(vn, &n);
        while (vnode_may_repeat(vn, rc, &session));
    }
    if ((which & VOLUME_SIZE) && !n.counted) {
        block_recount(vn, &n, UINT64_MAX);
        vnode_learn(vn, &n); /* or the next change would count again */
    }
    return 0;
}

/* What was written goes first, and takes the change along if it can: not one of the size, which
 * would cut what the same transaction writes. */
static int flush_with(struct vnode *vn, struct setattr *s)
{
    vn->along = s->which & VOLUME_SIZE ? NULL : s;
    int rc = vnode_flush(vn, s->rewriter ? FLUSH_REWRITE : FLUSH_MODIFY);
    vn->along = NULL;
    /* A file can be emptied on a full disk. The handles that wrote hear of the error. */
    return rc == -ENOSPC && (s->which & VOLUME_SIZE) && s->a->size == 0 ? 0 : rc;
}

/* A chown or chmod of an open file that changes nothing, as tar(1) and cp(1) make them, only sets the
 * change time. That goes with the next change of the file. 1: it is another one. */
static int touch_later(struct vnode *vn, const struct setattr *s, struct inode *ret)
{
    const bool only_mode = !s->acl || !acl_is_extended(s->acl); /* cp -a sets modes that way */
    const unsigned head = VOLUME_MODE | VOLUME_UID | VOLUME_GID | (only_mode ? VOLUME_ACL : 0);
    uint8_t before[INODE_HEAD], after[INODE_HEAD];
    struct inode n;
    /* The row is read last, or a flush of pending attributes could outdate it unnoticed. */
    if ((s->which & ~head) || !vnode_opens(vn) || volume_check_loss(vn->v) ||
        inode_has_pending_attrs(vn->v, vn->ino) ||
        cache_inode(vn->v->cache, clock_boot_ns(), vn->ino, NULL, &n) != CACHED_VALID)
        return 1;
    if ((s->which & (VOLUME_UID | VOLUME_GID)) && vnode_may_have_chown_elsewhere(vn, &n))
        return 1;
    inode_head(&n, before);
    plan_head(&n, s);
    inode_head(&n, after);
    /* What is written here takes these bits away when it is flushed. */
    if (memcmp(before, after, INODE_HEAD) != 0 || (n.mode & (S_ISUID | S_ISGID)))
        return 1;
    pthread_mutex_lock(&vn->lock);
    bool lost = vn->lost;
    if (!lost) {
        vn->dirty.touch = true;
        vn->touched_ns = clock_wall_ns();
        vnode_mark_dirty(vn, false);
    }
    pthread_mutex_unlock(&vn->lock);
    volume_changes(vn->v, vn->ino);
    return lost ? -EIO : getattr_settled(vn, ret);
}

static int vnode_setattr(struct vnode *vn, struct setattr s, struct volume_attr *ret)
{
    struct inode n;
    int rc = touch_later(vn, &s, &n);
    if (rc == 0) {
        vnode_forget_lost_owners(vn, s.which);
        inode_show(vn->v, &n, ret);
    }
    if (rc <= 0)
        return rc;
    rc = vnode_claim(vn);
    if (rc)
        return rc;
    if (vnode_misses_chown(vn, &s)) {
        vnode_release(vn);
        return -EIO;
    }
    if (vnode_buffer_setattr(vn, &s)) {
        vnode_release(vn);
        rc = getattr_settled(vn, &n);
        if (rc == 0)
            inode_show(vn->v, &n, ret);
        return rc;
    }
    if (s.rewriter) {
        pthread_mutex_lock(&vn->lock);
        vn->rewriter = s.rewriter;
        pthread_mutex_unlock(&vn->lock);
    }
    rc = flush_with(vn, &s);
    if (rc == 0 && s.done) {
        rc = vnode_known(vn, &n);
    } else if (rc == 0) {
        volume_thread_session(s.session);
        do /* only a change of the size shows in the data version, if it has landed */
            rc = setattr_claimed(vn, &s, &n);
        while ((s.which & VOLUME_SIZE) && vnode_may_repeat(vn, rc, &s.session));
        turn_give_up();
        volume_thread_session(0);
    }
    if (rc == 0) {
        vnode_forget_lost_owners(vn, s.which);
        /* Written since the flush, by others in this mount. */
        pthread_mutex_lock(&vn->lock);
        n.size = vnode_size(vn, n.size);
        if (s.rewriter) {
            s.rewriter->truncated = true;
            file_save(s.rewriter);
        }
        pthread_mutex_unlock(&vn->lock);
    }
    vnode_release(vn);
    if (rc == 0)
        inode_show(vn->v, &n, ret);
    return rc;
}

int inode_setattr(struct volume *v, fs_ino ino, struct setattr s, struct volume_attr *ret)
{
    uint64_t size = s.which & VOLUME_SIZE ? s.a->size : 0;
    if (size > FS_FILE_MAX)
        return -EFBIG;
    s.session = volume_live_session(v); /* as for an append (file.c) */
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, ino);
    struct quota_hold hold = {0};
    int rc = size ? vnode_may_grow(vn, size, false, &hold) : 0;
    if (rc == 0)
        rc = vnode_setattr(vn, s, ret);
    vnode_grown(vn, &hold);
    return rc;
}

int inode_drop_privilege(struct vnode *vn, bool mode)
{
    for (unsigned tries = 0;; tries++) {
        struct inode n;
        int rc = tries == 0 ? vnode_known(vn, &n) : vnode_refresh(vn, &n);
        if (rc)
            return rc;
        struct inode old = n;
        drop_privilege(&n, mode);
        if (n.mode == old.mode && n.flags == old.flags)
            return 0;
        struct txn t CLEANUP(txn_finish) = {0};
        txn_head(&t, &old);
        write_mode(&t, &old, &n);
        txn_time64(&t, KEY(key_inode(n.ino)), INODE_CTIME);
        rc = volume_run(vn->v, &t);
        if (rc == 0) {
            n.ctime = t.reply.time;
            vnode_learn(vn, &n);
            return 0;
        }
        if (rc < 0 || (rc = volume_backoff(tries)))
            return rc;
    }
}
