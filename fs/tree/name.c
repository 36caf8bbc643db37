/* SPDX-License-Identifier: Apache-2.0 */
/* Lookup, and everything that makes a name: mknod, create, mkdir, symlink, link. */
#include "fs/tree/tree_impl.h"

#include "cluster/base/clock.h"
#include "fs/coherence.h"
#include "fs/link.h"

#define LOOKUP_TRIES 16

struct key name_key(struct volume *v, fs_ino dir, const char *name)
{
    return key_dentry(dir, schema_name_hash(&v->name_key, name), name);
}

int volume_check_name(const char *name)
{
    size_t n = strlen(name);
    if (n > FS_NAME_MAX)
        return -ENAMETOOLONG;
    if (n == 0)
        return -ENOENT;
    if (strchr(name, '/') || strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return -EINVAL;
    return 0;
}

/* What was read of a name; ino 0: it is not there. */
static void keep_name(struct volume *v, struct cache_ask ask, const struct txn *t, fs_ino dir,
                      const char *name, fs_ino ino, uint32_t type)
{
    const struct cache_name n = {schema_name_hash(&v->name_key, name), name, ino, type};
    cache_put_name(v->cache, ask, t->promise, clock_boot_ns(), dir, &n);
}

static int dentry_of_result(const struct txn *t, fs_ino *ret_ino, uint32_t *ret_type)
{
    if (t->reply.n_reads < 1)
        return -EIO;
    if (t->reply.reads[0].version == 0)
        return -ENOENT;
    return dentry_decode(t->reply.reads[0].value, ret_ino, ret_type);
}

/* The answer's first read is a name. */
static int take_name(struct volume *v, struct cache_ask ask, const struct txn *t, fs_ino dir,
                     const char *name, fs_ino *ret_ino, uint32_t *ret_type)
{
    int rc = dentry_of_result(t, ret_ino, ret_type);
    if (rc == 0)
        keep_name(v, ask, t, dir, name, *ret_ino, *ret_type);
    if (rc == -ENOENT)
        keep_name(v, ask, t, dir, name, 0, 0);
    return rc;
}

static int name_read(struct volume *v, fs_ino dir, const char *name, fs_ino *ret_ino,
                     uint32_t *ret_type)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct cache_ask ask = cache_ask_name(v->cache, dir, schema_name_hash(&v->name_key, name));
    txn_get(&t, KEY(name_key(v, dir, name)));
    t.keep = t.leased = true;
    int rc = volume_run(v, &t);
    if (rc)
        return rc < 0 ? rc : -EIO;
    return take_name(v, ask, &t, dir, name, ret_ino, ret_type);
}

/* --- lookup ----------------------------------------------------------------------------------- */

/* Name and the inode it led to last time, in one request (one shard) or two at once. 0: *ret is
 * right; 1: the hint was wrong, *ret_ino is what the name says; or an errno. */
static int lookup_hinted(struct volume *v, fs_ino dir, const char *name, fs_ino hint,
                         struct inode *ret, fs_ino *ret_ino)
{
    struct txn a CLEANUP(txn_finish) = {0}, b CLEANUP(txn_finish) = {0};
    bool together = ino_shard(hint) == ino_shard(dir);
    struct txn *t = together ? &a : &b;
    uint64_t session = volume_session(v);
    struct cache_ask row = cache_ask_inode(v->cache, hint);
    struct cache_ask ask = cache_ask_name(v->cache, dir, schema_name_hash(&v->name_key, name));
    txn_get(&a, KEY(name_key(v, dir, name)));
    unsigned at = txn_get(t, KEY(key_inode(hint)));
    a.keep = a.leased = b.keep = b.leased = true;
    int rb = together ? 0 : volume_start(v, &b, session);
    if (rb)
        return rb < 0 ? rb : -EIO;
    int rc = volume_run(v, &a);
    if (!together)
        rb = volume_wait(v, &b, session);
    rc = rc ? rc : rb;
    if (rc)
        return rc < 0 ? rc : -EIO;
    uint32_t type;
    fs_ino ino;
    rc = take_name(v, ask, &a, dir, name, &ino, &type);
    if (rc)
        return rc;
    *ret_ino = ino;
    if (t->reply.n_reads != at + 1)
        return -EIO;
    const struct kv_result *r = &t->reply.reads[at];
    if (ino != hint || r->version == 0)
        return 1;
    rc = inode_decode(ino, r->value, ret);
    if (rc)
        return rc;
    cache_put_inode(v->cache, row, t->promise, clock_boot_ns(), ret);
    ret->tail = BYTES_NONE;
    return 0;
}

int name_get(struct volume *v, fs_ino dir, const char *name, struct inode *ret)
{
    fs_ino ino = 0;
    uint32_t type;
    uint64_t hash = schema_name_hash(&v->name_key, name);
    prefetch_for_name(v, dir, hash, name);
    enum cached how = cache_name(v->cache, clock_boot_ns(), dir, hash, name, &ino, &type);
    int rc = how == CACHED_VALID && !ino ? -ENOENT : 0;
    if (how == CACHED_HINT && ino) {
        rc = lookup_hinted(v, dir, name, ino, ret, &ino);
        if (rc <= 0)
            return rc;
        rc = 0;
    } else if (how != CACHED_VALID) {
        rc = list_find(v, dir, name, &ino, &type);
        if (rc > 0)
            rc = name_read(v, dir, name, &ino, &type);
    }
    if (rc)
        return rc;
    prefetch_for_inode(v, dir, hash, ino);
    return inode_get(v, ino, NULL, ret);
}

int volume_lookup(struct volume *v, fs_ino dir, const char *name, struct volume_attr *ret)
{
    int rc = volume_check_name(name);
    for (unsigned tries = 0; rc == 0 && tries < LOOKUP_TRIES; tries++) {
        struct inode n;
        rc = name_get(v, dir, name, &n);
        if (rc == 0 || rc == -ENOENT)
            keep_lease_of(v, dir);
        if (rc == 0) {
            keep_lease_of(v, n.ino);
            struct vnode *busy CLEANUP(vnode_put) = vnode_find(v, n.ino);
            if (busy) /* what is buffered here is part of its size and times */
                rc = volume_getattr(v, n.ino, ret);
            else
                inode_show(v, &n, ret);
        }
        if (rc != -ESTALE || v->snapshot)
            return rc;
        rc = volume_backoff(tries); /* removed in between: the name says something else now */
    }
    return rc ? rc : -EIO; /* a name without an inode */
}

int volume_lookup_ref(struct volume *v, fs_ino dir, const char *name, struct volume_attr *ret)
{
    for (;;) {
        struct volume_ticket since = volume_ref_begin(v);
        struct volume_attr a;
        int rc = volume_lookup(v, dir, name, &a);
        if (rc)
            return rc;
        if (volume_ref(v, since, &a)) {
            *ret = a;
            return 0;
        }
        volume_unref(v, a.ino, 1); /* it has lost this name */
        rc = volume_backoff(1);
        if (rc)
            return rc;
    }
}

uint64_t volume_name_until(struct volume *v, fs_ino dir, const char *name, fs_ino ino,
                           uint64_t *ret_hash)
{
    *ret_hash = schema_name_hash(&v->name_key, name);
    return cache_name_until(v->cache, clock_boot_ns(), dir, *ret_hash, name, ino);
}

/* --- making names ----------------------------------------------------------------------------- */

/* Why a transaction that compares {0: directory's head, 1: name absent} failed. 0: look again. */
static int why_not(struct volume *v, const struct txn *t, fs_ino dir, struct inode *ret_parent)
{
    if (t->reply.failed == 1)
        return -EEXIST;
    return inode_get_dir(v, dir, false, ret_parent);
}

void inode_plan(const struct inode *parent, const struct volume_caller *who,
                const struct making *what, struct inode *n)
{
    uint32_t mode = what->mode;
    uint32_t umask = inherits_acl(parent, mode) ? 0 : who->umask;
    uint32_t bits = S_ISLNK(mode) ? 0777 : mode & 07777 & ~umask;
    *n = (struct inode){
        .ino = n->ino,
        .mode = (mode & S_IFMT) | bits,
        .uid = who->uid,
        .gid = who->gid,
        .nlink = S_ISDIR(mode) ? 2 : 1,
        .rdev = S_ISCHR(mode) || S_ISBLK(mode) ? what->rdev : 0,
        .quota = parent->quota,
        .parent = S_ISDIR(mode) ? parent->ino : 0,
        .size = what->target ? strlen(what->target) : 0,
        .tail = what->target ? bytes_str(what->target) : BYTES_NONE,
    };
    if (!(parent->mode & S_ISGID))
        return;
    n->gid = parent->gid;
    if (S_ISDIR(mode))
        n->mode |= S_ISGID;
    else if ((n->mode & S_ISGID) && (n->mode & S_IXGRP) &&
             !acl_may_setgid(who, parent->uid, parent->gid))
        n->mode &= ~(uint32_t)S_ISGID;
}

static void put_dentry(struct volume *v, struct txn *t, fs_ino dir, const char *name,
                       const struct inode *n)
{
    uint8_t *value = arena_alloc(&t->arena, DENTRY_SIZE);
    dentry_encode(n->ino, n->mode, value);
    txn_put(t, KEY(name_key(v, dir, name)), bytes_of(value, DENTRY_SIZE));
    struct bytes key = KEY(key_inode(dir));
    txn_add64(t, key, INODE_ENTRIES, 1);
    if (S_ISDIR(n->mode))
        txn_add64(t, key, INODE_NLINK, 1);
    txn_touch(t, key);
}

int inode_number(struct volume *v, const struct inode *parent, uint32_t mode, fs_ino *ret)
{
    unsigned shard = NO_SHARD;
    if (!S_ISDIR(mode) && parent->entries < LARGE_DIRECTORY)
        shard = ino_shard(parent->ino);
    bool few_siblings = parent->ino != FS_ROOT && parent->nlink < 2 + MANY_SUBDIRECTORIES;
    if (S_ISDIR(mode))
        shard = few_siblings ? BESIDE_PARENT : ANY_SHARD;
    return volume_new_ino(v, parent->ino, shard, ret);
}

/* *parent may be a hint, so a refusal by its quota or mode counts only if it still has that. 1: it has not. */
static int confirm_refusal(struct volume *v, int rc, struct inode *parent)
{
    const uint32_t quota = parent->quota, mode = parent->mode;
    if (rc != -EDQUOT && rc != -EXDEV && rc != -EACCES)
        return rc;
    int err = inode_get_dir(v, parent->ino, false, parent);
    return err ? err : parent->quota != quota || parent->mode != mode ? 1 : rc;
}

/* Runs a transaction that creates an inode, if the quota allows that. t->reply.failed is valid after 1. */
static int run_creation(struct volume *v, struct txn *t, struct inode *parent,
                        const struct inode *n)
{
    struct quota_hold hold;
    int rc = n->gid == VOLUME_NO_GID
                 ? -EACCES
                 : quota_reserve(v, parent->quota, n->uid, (struct quota_usage){.files = 1}, &hold);
    if (rc)
        return confirm_refusal(v, rc, parent); /* as if compare 0 had failed */
    txn_same_quota(t, parent);
    rc = volume_run(v, t);
    quota_release(v, &hold);
    return rc;
}

/* The next call probably looks for a name in a new directory. Write-back knows that there is none, and a two-phase
 * commit promises nothing. */
static bool lists_at_creation(struct volume *v, const struct inode *parent, const struct inode *n)
{
    return S_ISDIR(n->mode) && !volume_has_log(v) &&
           shards_are_together(v, ino_shard(parent->ino), ino_shard(n->ino));
}

/* Appends a scan of a new directory's names. It finds none, but the reply promises what was read. */
static struct cache_ask txn_list_new(struct volume *v, struct txn *t, fs_ino dir)
{
    struct key lo, hi;
    range_dentries(dir, 0, &lo, &hi);
    txn_scan(t, key_view(&lo), key_view(&hi), 1, true);
    return cache_ask_list(v->cache, dir);
}

/* One try. *parent is read anew when it had changed. 0; 1: look again; or an errno. */
static int make_once(struct volume *v, struct inode *parent, const char *name,
                     const struct volume_caller *who, const struct making *what, struct inode *n)
{
    inode_plan(parent, who, what, n);
    struct txn t CLEANUP(txn_finish) = {0};
    txn_head(&t, parent);
    txn_absent(&t, KEY(name_key(v, parent->ino, name)));
    int rc = txn_inherit_acl(v, &t, parent, n);
    if (rc)
        return rc;
    txn_put_inode(&t, n);
    n->tail = BYTES_NONE;
    put_dentry(v, &t, parent->ino, name, n);
    const bool lists = lists_at_creation(v, parent, n);
    const struct cache_ask ask = lists ? txn_list_new(v, &t, n->ino) : (struct cache_ask){0};
    rc = run_creation(v, &t, parent, n);
    if (rc == 0 && lists)
        cache_put_page(v->cache, ask, t.promise, clock_boot_ns(), n->ino,
                       &(struct cache_page){.last = UINT64_MAX});
    struct inode existing;
    if ((rc == -EDQUOT || rc == -EACCES) && name_get(v, parent->ino, name, &existing) == 0)
        return -EEXIST;
    if (rc > 0) {
        rc = why_not(v, &t, parent->ino, parent);
        return rc ? rc : 1;
    }
    n->atime = n->mtime = n->ctime = n->btime = t.reply.time;
    return rc;
}

int name_make(struct volume *v, fs_ino dir, const char *name, const struct volume_caller *who,
              const struct making *what, struct inode *ret)
{
    struct inode parent, n = {0};
    int rc = volume_check_name(name);
    if (rc == 0)
        rc = inode_get_dir(v, dir, true, &parent);
    if (rc == 0)
        rc = inode_number(v, &parent, what->mode, &n.ino);
    if (rc)
        return rc;
    struct vnode *vn CLEANUP(vnode_put) = what->open ? vnode_get(v, n.ino) : NULL;
    for (unsigned tries = 0;; tries++) {
        rc = make_once(v, &parent, name, who, what, &n);
        if (rc <= 0)
            break;
        rc = volume_backoff(tries);
        if (rc)
            break;
    }
    if (rc)
        return rc;
    if (what->open) {
        vnode_learn(vn, &n);
        vn->is_made_here = true;
        *what->open = TAKE(vn);
    }
    *ret = n;
    return 0;
}

int unnamed_make(struct volume *v, fs_ino dir, const struct volume_caller *who, uint32_t mode,
                 struct vnode **ret_open, struct inode *ret)
{
    const struct making what = {.mode = S_IFREG | (mode & 07777)};
    struct inode parent, n = {0};
    int rc = inode_get_dir(v, dir, true, &parent);
    if (rc == 0)
        rc = inode_number(v, &parent, what.mode, &n.ino);
    if (rc)
        return rc;
    struct vnode *vn CLEANUP(vnode_put) = vnode_get(v, n.ino);
    vn->unnamed = true;
    vn->never_linked = true;
    vn->is_made_here = true;
    for (unsigned tries = 0; rc == 0; tries++) {
        struct txn t CLEANUP(txn_finish) = {0};
        inode_plan(&parent, who, &what, &n);
        n.nlink = 0;
        txn_head(&t, &parent);
        rc = txn_inherit_acl(v, &t, &parent, &n);
        if (rc > 0) {
            rc = 0;
            continue;
        }
        if (rc)
            break;
        txn_put_inode(&t, &n);
        n.tail = BYTES_NONE;
        txn_put(&t, KEY(key_orphan(n.ino)), BYTES_NONE);
        rc = run_creation(v, &t, &parent, &n);
        n.atime = n.mtime = n.ctime = n.btime = t.reply.time;
        if (rc <= 0)
            break;
        rc = inode_get_dir(v, dir, false, &parent);
        if (rc == 0)
            rc = volume_backoff(tries);
    }
    if (rc)
        return rc;
    orphan_add(v, n.ino);
    vnode_learn(vn, &n);
    *ret_open = TAKE(vn);
    *ret = n;
    return 0;
}

int volume_mknod(struct volume *v, fs_ino dir, const char *name, const struct volume_caller *who,
                 uint32_t mode, uint32_t rdev, const char *target, struct volume_attr *ret)
{
    if (S_ISDIR(mode))
        return volume_mkdir(v, dir, name, who, mode, ret);
    if ((mode & S_IFMT) == 0)
        mode |= S_IFREG;
    if (S_ISLNK(mode) != (target != NULL))
        return -EINVAL;
    if (target && target[0] == '\0')
        return -ENOENT;
    if (target && strlen(target) > FS_SYMLINK_MAX)
        return -ENAMETOOLONG;
    struct inode n;
    struct making what = {.mode = mode, .rdev = rdev, .target = target};
    int rc = name_make(v, dir, name, who, &what, &n);
    if (rc == 0)
        inode_to_attr(&n, ret);
    return rc;
}

int volume_mkdir(struct volume *v, fs_ino dir, const char *name, const struct volume_caller *who,
                 uint32_t mode, struct volume_attr *ret)
{
    struct inode n;
    struct making what = {.mode = S_IFDIR | (mode & (01777 | S_ISGID))};
    int rc = name_make(v, dir, name, who, &what, &n);
    if (rc == 0)
        inode_to_attr(&n, ret);
    return rc;
}

/* The session under which a file without links may get one: it is not reclaimed while that lives.
 */
static int first_link(struct volume *v, fs_ino ino, uint64_t *ret_session)
{
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn || !vn->unnamed || !vnode_opens(vn))
        return -ENOENT;
    *ret_session = volume_live_session(v);
    int rc = vnode_hold(vn, *ret_session);
    if (rc == 0)
        vn->never_linked = false;
    return rc;
}

void note_crossed(struct volume *v, const struct inode *n, const struct crossing *c)
{
    struct vnode *vn CLEANUP(vnode_put) = c->quota != n->quota ? vnode_find(v, n->ino) : NULL;
    struct inode now;
    if (vn)
        (void)!vnode_newest(vn, &now); /* or its next flush finds out */
}

static int add_link(struct volume *v, fs_ino ino, fs_ino dir, const char *name, bool within_quota,
                    struct volume_attr *ret)
{
    struct inode parent, n;
    int rc = volume_check_name(name);
    if (rc == 0)
        rc = inode_prepare_name(v, ino, false);
    if (rc == 0)
        rc = inode_get_dir(v, dir, true, &parent);
    for (unsigned tries = 0; rc == 0; tries++) {
        rc = inode_get(v, ino, NULL, &n);
        if (rc)
            return rc;
        if (S_ISDIR(n.mode))
            return -EPERM;
        if (n.nlink >= LINK_MAX_NLINK)
            return -EMLINK;
        uint64_t session = 0;
        struct crossing crossing;
        rc = n.nlink == 0 ? first_link(v, ino, &session) : 0;
        if (rc == 0 && within_quota)
            rc = crossing_force(v, &n, &parent, &crossing);
        else if (rc == 0)
            rc = confirm_refusal(v, crossing_plan(v, &n, NULL, &parent, &crossing), &parent);
        if (rc) {
            rc = MIN(rc, 0);
            continue;
        }
        struct txn t CLEANUP(txn_finish) = {0};
        struct bytes key = KEY(key_inode(ino));
        txn_head(&t, &parent);
        txn_absent(&t, KEY(name_key(v, dir, name)));
        txn_same_nlink(&t, &n); /* not 0 meanwhile */
        txn_add64(&t, key, INODE_NLINK, 1);
        txn_time64(&t, key, INODE_CTIME);
        if (n.nlink == 0) {
            txn_delete(&t, KEY(key_orphan(ino)));
            /* An answer that nobody uses it must not be from a time when it has a name. */
            orphan_remove(v, ino);
        }
        put_dentry(v, &t, dir, name, &n);
        txn_cross(v, &t, &n, &crossing);
        txn_same_quota(&t, &parent);
        rc = volume_run_under(v, &t, session);
        quota_release(v, &crossing.hold);
        if (rc && n.nlink == 0)
            orphan_add(v, ino);
        if (rc == 0) {
            note_crossed(v, &n, &crossing);
            n.nlink++;
            n.ctime = t.reply.time;
            inode_show(v, &n, ret);
            return 0;
        }
        if (rc > 0)
            rc = t.reply.failed == 2 ? 0 : why_not(v, &t, dir, &parent);
        if (rc == 0)
            rc = volume_backoff(tries);
    }
    return rc;
}

int volume_link(struct volume *v, fs_ino ino, fs_ino dir, const char *name,
                const struct volume_caller *who UNUSED, struct volume_attr *ret)
{
    return add_link(v, ino, dir, name, false, ret);
}

int volume_link_within_quota(struct volume *v, fs_ino ino, fs_ino dir, const char *name,
                             const struct volume_caller *who UNUSED, struct volume_attr *ret)
{
    return add_link(v, ino, dir, name, true, ret);
}

/* Adds links[i] to the transaction, with three compares. Results as of volume_link_batch. */
static int txn_add_link(struct volume *v, struct txn *t, const struct inode *parent,
                        const struct new_link *links, size_t i)
{
    const struct new_link *l = &links[i];
    struct inode n;
    for (size_t k = 0; k < i; k++)
        if (links[k].ino == l->ino || strcmp(links[k].name, l->name) == 0)
            return 1;
    int rc = volume_check_name(l->name);
    if (rc == 0)
        rc = inode_prepare_name(v, l->ino, false);
    if (rc == 0)
        rc = inode_get(v, l->ino, NULL, &n);
    if (rc)
        return rc;
    if (!S_ISREG(n.mode) || n.nlink == 0 || n.nlink >= LINK_MAX_NLINK || n.quota != parent->quota)
        return 1;
    struct bytes key = KEY(key_inode(n.ino));
    txn_absent(t, KEY(name_key(v, parent->ino, l->name)));
    txn_same_nlink(t, &n);
    txn_same_quota(t, &n);
    txn_add64(t, key, INODE_NLINK, 1);
    txn_time64(t, key, INODE_CTIME);
    put_dentry(v, t, parent->ino, l->name, &n);
    return 0;
}

int volume_link_batch(struct volume *v, fs_ino dir, const struct new_link *links, size_t n)
{
    struct txn t CLEANUP(txn_finish) = {0};
    struct inode parent;
    ASSERT(n > 0 && n <= LINK_BATCH_MAX);
    int rc = inode_get_dir(v, dir, true, &parent);
    if (rc)
        return rc;
    txn_head(&t, &parent);
    txn_same_quota(&t, &parent);
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = txn_add_link(v, &t, &parent, links, i);
    return rc ? rc : volume_run(v, &t);
}
