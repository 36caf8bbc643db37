/* SPDX-License-Identifier: Apache-2.0 */
/* Open files. */
#include <unistd.h>
#include "fs/coherence.h"
#include "fs/data/data.h"
#include "fs/guest/impl.h"
#include "fs/guest/permissions.h"

/* With direct I/O each write(2) arrives in one piece. Through the page cache, a write that begins
 * inside an uncached page arrives in two, and another mount could append in between. */
static bool uncached(int flags)
{
    return (flags & O_DIRECT) || ((flags & O_APPEND) && (flags & O_ACCMODE) != O_RDONLY);
}

/* Takes ownership of the file. */
static int answer_opened(struct op *r, fs_ino ino, int flags, struct volume_file *file)
{
    struct guest_open_out out = {.open_flags = uncached(flags) ? FOPEN_DIRECT_IO : 0};
    int rc = handle_add(r, ino, flags, file, &out.fh);

    if (rc)
        return rc;
    out.stamp = stamps_peek(r->guest->all->stamps, ino, r->guest->id);
    op_answer(r, &out, sizeof(out));
    return 0;
}

static int may_open(struct op *r, int flags)
{
    struct volume_attr a;
    int rc = volume_getattr(r->volume, r->ino, &a);

    if (rc)
        return rc;
    if (!S_ISREG(a.mode))
        return S_ISDIR(a.mode) ? -EISDIR : S_ISLNK(a.mode) ? -ELOOP : -ENXIO;
    if (r->rights->read_only && ((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC)))
        return -EROFS;
    return r->rights->one_user ? permissions_open(r->volume, &a, &r->who, flags) : 0;
}

static int open_file(struct op *r, int flags, bool drops_setid, struct volume_file **ret)
{
    int rc = may_open(r, flags);

    op_take_verdict(r, CAP_FSETID, !drops_setid);
    if (rc == 0 && (flags & O_TRUNC))
        rc = locks_lost(r->guest, r->ino) ? -EIO : privilege_drop(r);
    if (rc)
        return rc;
    rc = volume_file_open(r->volume, r->ino, flags & VOLUME_OPEN_FLAGS, &r->who, ret);
    if (flags & O_TRUNC)
        stamps_note_change(r->guest->all->stamps, r->ino, r->guest->id);
    return rc;
}

int op_open(struct op *r)
{
    int flags = guest_flags_decode(r->in.open.flags);
    struct volume_file *file;
    int rc = open_file(r, flags, r->in.open.open_flags & FUSE_OPEN_KILL_SUIDGID, &file);

    return rc ? rc : answer_opened(r, r->ino, flags & VOLUME_OPEN_FLAGS, file);
}

/* The kernel makes no checks on a file that it believes it is creating. Where the result depends on
 * what only the kernel knows (groups, capabilities, fs.protected_regular, running programs), this
 * returns -ESTALE, so that it looks the name up again. */
static int check_for_kernel(struct op *r, const struct volume_attr *a, int flags)
{
    const struct volume_caller plain = {.uid = r->head.uid, .gid = r->head.gid};
    const struct volume_caller member = {.uid = r->head.uid, .gid = a->gid};
    const bool has_groups = !r->rights->one_user || op_from_workstation(r);
    struct volume_attr dir;
    int rc = volume_getattr(r->volume, r->ino, &dir);

    if (rc)
        return rc;
    if (!S_ISREG(a->mode) || (a->has_acl && a->uid != r->head.uid && has_groups) ||
        ((flags & O_TRUNC) && (a->mode & 0111) && inode_is_open(r->guest, a->ino)) ||
        ((dir.mode & S_ISVTX) && a->uid != r->head.uid))
        return -ESTALE;
    return permissions_open(r->volume, a, &plain, flags) ||
                   permissions_open(r->volume, a, &member, flags)
               ? -ESTALE
               : 0;
}

/* Another mount has created the file since the kernel's LOOKUP. On ESTALE the kernel would retry,
 * but only once. 1: the file is gone again. */
static int open_existing(struct op *r, int flags)
{
    const fs_ino dir = r->ino;
    struct volume_file *file = NULL;
    struct volume_attr a;
    int rc = volume_lookup_ref(r->volume, dir, r->name, &a);

    if (rc)
        return rc == -ENOENT ? 1 : rc;
    const fs_ino ino = a.ino;
    rc = check_for_kernel(r, &a, flags);
    r->ino = ino;
    if (rc == 0)
        rc = open_file(r, flags, r->in.create.open_flags & FUSE_OPEN_KILL_SUIDGID, &file);
    r->ino = dir;
    if (rc == 0)
        rc = volume_getattr(r->volume, ino, &a);
    if (rc) {
        volume_file_close(file);
        volume_unref(r->volume, ino, 1);
        return rc;
    }
    op_answer_entry(r, &a);
    return answer_opened(r, ino, flags & VOLUME_OPEN_FLAGS, file);
}

static int may_create(struct op *r)
{
    const struct fuse_create_in *in = &r->in.create;
    int rc = op_may_make(r, in->mode, in->umask);

    return rc ? rc : privilege_may_make(r, S_IFREG | (in->mode & 07777), 0);
}

static int create_new(struct op *r, int flags)
{
    struct volume_file *file;
    struct volume_attr a;
    int rc = volume_create(r->volume, r->ino, r->name, &r->who, r->in.create.mode & 07777, flags,
                           &file, &a);

    if (rc)
        return rc;
    op_answer_made(r, &a);
    return answer_opened(r, a.ino, flags, file);
}

int op_create(struct op *r)
{
    int flags = guest_flags_decode(r->in.create.flags);
    int rc = may_create(r);

    if (rc)
        return rc;
    do {
        rc = create_new(r, flags & VOLUME_OPEN_FLAGS);
        if (rc == -EEXIST && !(flags & O_EXCL))
            rc = open_existing(r, flags);
    } while (rc > 0);
    return rc;
}

int op_tmpfile(struct op *r)
{
    const struct fuse_create_in *in = &r->in.create;
    int flags = guest_flags_decode(in->flags) & VOLUME_OPEN_FLAGS;
    struct volume_file *file;
    struct volume_attr a;

    r->name = NULL; /* it is "/" */
    int rc = may_create(r);
    if (rc == 0)
        rc = volume_tmpfile(r->volume, r->ino, &r->who, in->mode & 07777, flags, &file, &a);
    if (rc)
        return rc;
    op_answer_made(r, &a);
    return answer_opened(r, a.ino, flags, file);
}

/* handle_find for a regular file. */
static int find_file(struct op *r, uint64_t number, int access, struct handle **ret)
{
    struct handle *h CLEANUP(handle_unref) = NULL;
    int rc = handle_find(r, number, access, &h);

    if (rc == 0 && !h->file)
        rc = -EISDIR;
    if (rc == 0)
        *ret = TAKE(h);
    return rc;
}

int handle_keep_loss(const struct op *r, struct handle *h, int rc)
{
    if ((rc == -EIO || rc == -ENOSPC || rc == -EDQUOT) && op_is_cancelled(r)) {
        pthread_mutex_lock(&r->guest->all->lock);
        h->error = rc;
        h->unreported = true;
        pthread_mutex_unlock(&r->guest->all->lock);
    }
    return rc;
}

int op_read(struct op *r)
{
    const struct fuse_read_in *in = &r->in.read;
    struct handle *h CLEANUP(handle_unref) = NULL;
    size_t size = MIN(in->size, GUEST_IO_MAX);
    int rc = find_file(r, in->fh, O_RDONLY, &h);

    if (rc)
        return rc;
    int64_t n = volume_read(h->file, enc_room(r->answer, size), size, in->offset);
    r->answer->n -= size - (size_t)MAX(n, 0);
    return (int)MIN(n, 0);
}

/* Whether a write has changed more than the guest's kernel knows of. An append goes to the real end of the file, and the
 * first write after a rollback empties the file again. */
static bool surprises_kernel(const struct op *r, const struct guest_file_state *before, int64_t n)
{
    const struct fuse_write_in *in = &r->in.write;
    struct volume_data now;

    if (before->rolled_back)
        return true;
    if (n <= 0 || (in->write_flags & FUSE_WRITE_CACHE) ||
        !(guest_flags_decode(in->flags) & O_APPEND))
        return false;
    return !volume_get_data(r->volume, r->ino, &now) || now.size != in->offset + (uint64_t)n;
}

int op_write(struct op *r)
{
    const struct fuse_write_in *in = &r->in.write;
    struct handle *h CLEANUP(handle_unref) = NULL;
    struct fuse_write_out out = {0};
    bool mapped = in->write_flags & FUSE_WRITE_CACHE; /* write-back of a mapped page */
    int rc = in->size == r->data.n ? find_file(r, in->fh, O_WRONLY, &h) : -EINVAL;

    if (rc == 0)
        rc = privilege_drop(r);
    if (rc)
        return rc;
    op_take_verdict(r, CAP_FSETID, !(in->write_flags & FUSE_WRITE_KILL_SUIDGID));
    if (!mapped)
        volume_file_set_flags(h->file, guest_flags_decode(in->flags));
    const struct guest_file_state before = file_state_of(r, r->ino);
    int64_t n = mapped && (in->write_flags & GUEST_WRITE_MAY_BUFFER)
                    ? volume_buffer_page(h->file, r->data.p, r->data.n, in->offset)
                    : volume_write_piece(h->file, r->data.p, r->data.n, in->offset,
                                         mapped ? NULL : &r->who);
    stamps_note_change(r->guest->all->stamps, r->ino,
                       surprises_kernel(r, &before, n) ? STAMPS_UNKNOWN_AUTHOR : r->guest->id);
    if (n < 0)
        return handle_keep_loss(r, h, (int)n);
    r->before_write = before;
    out.size = (uint32_t)n;
    op_answer(r, &out, sizeof(out));
    return 0;
}

/* The errno of a loss that the handle's FSYNC would report, or 0. Each is told once, because the program may sync
 * through other handles only; but again if the mount may have missed the reply. */
static uint32_t take_loss(struct op *r, struct handle *h)
{
    uint64_t count = 0;
    int loss = volume_unreported_loss(h->file, &count);

    pthread_mutex_lock(&r->guest->all->lock);
    if (!loss && h->unreported)
        loss = h->error;
    if (h->told_by && h->told_by != r->head.unique && h->told_count == count)
        loss = 0;
    if (loss && !op_is_cancelled(r)) {
        h->told_by = r->head.unique;
        h->told_count = count;
    }
    pthread_mutex_unlock(&r->guest->all->lock);
    return (uint32_t)-loss;
}

static void note_missed_reply(struct op *r, struct handle *h, uint32_t flags)
{
    if (!(flags & GUEST_REPLY_MISSED))
        return;
    pthread_mutex_lock(&r->guest->all->lock);
    h->unreported = h->error != 0;
    h->told_by = 0;
    pthread_mutex_unlock(&r->guest->all->lock);
}

static int flush_at_close(struct op *r, struct handle *h)
{
    int unlocked = locks_closed(r, r->in.flush.lock_owner);
    int rc = volume_flush(h->file);

    pthread_mutex_lock(&r->guest->all->lock);
    if (rc == 0 && h->unreported)
        rc = h->error;
    pthread_mutex_unlock(&r->guest->all->lock);
    lock_owners_flushed(r->guest->lockers, h->number);
    return rc ? rc : unlocked;
}

int op_flush(struct op *r)
{
    struct handle *h CLEANUP(handle_unref) = NULL;
    const uint32_t flags = r->in.flush.unused;
    int rc = find_file(r, r->in.flush.fh, O_PATH, &h);

    if (rc)
        return rc;
    note_missed_reply(r, h, flags);
    if (flags & GUEST_FLUSH_URGENT) /* the handles report a failure */
        rc = vnode_flush(h->file->vn, FLUSH_NO_SPACE) == -EINTR ? -EINTR : 0;
    else if (flags & GUEST_FLUSH_NO_CLOSE)
        rc = volume_try_flush(h->file) ? 0 : -EBUSY;
    else
        rc = flush_at_close(r, h);
    const uint32_t loss = rc != -EINTR && (flags & GUEST_FLUSH_TELL_LOSS) ? take_loss(r, h) : 0;
    if (loss && rc == -EBUSY)
        return -(int)loss;
    if (loss && rc == 0)
        op_answer(r, &loss, sizeof(loss));
    return rc;
}

int op_progress(struct op *r)
{
    if (r->data.n % sizeof(uint64_t) || r->data.n > GUEST_PROGRESS_MAX * sizeof(uint64_t))
        return -EINVAL;
    for (size_t at = 0; at < r->data.n; at += sizeof(uint64_t)) {
        const uint64_t number = get_le64(r->data.p + at);
        pthread_mutex_lock(&r->guest->all->lock);
        const struct handle *h = g_hash_table_lookup(r->guest->handles, &number);
        const uint64_t progress = h && h->file ? file_flush_progress(h->file) : 0;
        pthread_mutex_unlock(&r->guest->all->lock);
        op_answer(r, &progress, sizeof(progress));
    }
    return 0;
}

int op_release(struct op *r)
{
    handle_close(r, r->in.release.fh);
    return 0;
}

/* The volume reports a loss once. But the mount repeats a request whose reply was lost, and
 * abandons an interrupted one that does not end. The kernel sends one FSYNC of a file at a time, so
 * after a success the mount knows all earlier outcomes. */
int handle_sync(struct op *r, struct handle *h)
{
    int rc = volume_fsync(h->file);

    pthread_mutex_lock(&r->guest->all->lock);
    if (rc == 0 && (h->unreported || h->failed_sync == r->head.unique))
        rc = h->error;
    if (rc && rc != -EINTR) {
        h->failed_sync = r->head.unique;
        h->error = rc;
        h->unreported = op_is_cancelled(r);
    } else if (rc == 0) {
        h->error = 0;
    }
    pthread_mutex_unlock(&r->guest->all->lock);
    return rc;
}

int op_fsync(struct op *r)
{
    struct handle *h CLEANUP(handle_unref) = NULL;
    int rc = find_file(r, r->in.fsync.fh, O_PATH, &h);

    if (rc)
        return rc;
    note_missed_reply(r, h, r->in.fsync.fsync_flags);
    return handle_sync(r, h);
}

int op_fallocate(struct op *r)
{
    const struct fuse_fallocate_in *in = &r->in.fallocate;
    struct handle *h CLEANUP(handle_unref) = NULL;
    int rc = find_file(r, in->fh, O_WRONLY, &h);

    if (rc == 0)
        rc = privilege_drop(r);
    if (rc)
        return rc;
    rc = volume_fallocate(h->file, (int)in->mode, in->offset, in->length, &r->who);
    stamps_note_change(r->guest->all->stamps, r->ino, r->guest->id);
    return handle_keep_loss(r, h, rc);
}

int op_lseek(struct op *r)
{
    const struct fuse_lseek_in *in = &r->in.lseek;
    struct handle *h CLEANUP(handle_unref) = NULL;
    struct fuse_lseek_out out = {0};
    int rc = find_file(r, in->fh, O_PATH, &h);

    if (rc)
        return rc;
    int64_t at = volume_seek(h->file, in->offset, (int)in->whence);
    if (at < 0)
        return handle_keep_loss(r, h, (int)at);
    out.offset = (uint64_t)at;
    op_answer(r, &out, sizeof(out));
    return 0;
}
