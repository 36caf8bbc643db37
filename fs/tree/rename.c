/* SPDX-License-Identifier: Apache-2.0 */
/*
 * One transaction per rename. A directory that gets another parent could make a loop together with
 * another such rename elsewhere, so these alone take turns: the version of one key of
 * the volume is read first, then the new parent's ancestors are walked, and the transaction
 * compares that version and bumps it.
 */
#include <stdio.h>
#include "cluster/client/outcome.h"
#include "fs/tree/remove.h"

struct rename {
    struct volume *v;
    const struct volume_caller *who;
    const char *from, *to;
    unsigned flags;
    struct receipt *receipt; /* or NULL */
    struct inode from_dir, to_dir;
    struct inode moved, target; /* target.ino 0: the new name is free */
    struct inode whiteout;      /* takes the old name; ino 0: nothing does */
    bool attributed;            /* the target is a directory with extended attributes */
    struct crossing there, back; /* of `moved`, and of an exchanged `target` */
    struct quota_hold whiteout_hold;
    uint64_t turn;              /* version of the renames key, when a directory changes parents */
};

static bool across(const struct rename *r)
{
    return r->from_dir.ino != r->to_dir.ino;
}

static int read_turn(struct rename *r)
{
    struct txn t CLEANUP(txn_finish) = {0};
    txn_get(&t, KEY(key_renames()));
    int rc = volume_run_reads(r->v, &t);
    if (rc)
        return rc;
    if (t.reply.reads[0].version == 0)
        return -EIO;
    r->turn = t.reply.reads[0].version;
    return 0;
}

/* -EINVAL (or `found`): `ino` is dir or above it. 1: changed while we looked. */
static int check_ancestors(struct volume *v, fs_ino ino, fs_ino dir, int found)
{
    while (dir != ino) {
        if (dir == FS_ROOT)
            return 0;
        struct inode n;
        int rc = inode_read(v, dir, NULL, &n);
        if (rc)
            return rc == -ESTALE ? 1 : rc;
        dir = n.parent;
    }
    return found;
}

static int read_names(struct rename *r)
{
    int rc = name_get(r->v, r->from_dir.ino, r->from, &r->moved);
    if (rc)
        return rc == -ESTALE ? 1 : rc;
    rc = name_get(r->v, r->to_dir.ino, r->to, &r->target);
    if (rc == -ENOENT) {
        r->target = (struct inode){0};
        rc = 0;
    }
    return rc == -ESTALE ? 1 : rc;
}

static int check_rules(struct rename *r)
{
    bool exchange = r->flags & RENAME_EXCHANGE, moved_dir = S_ISDIR(r->moved.mode);
    if (sticky_forbids(&r->from_dir, &r->moved, r->who))
        return -EPERM;
    if (r->target.ino == 0)
        return exchange ? -ENOENT : 0;
    if (r->flags & RENAME_NOREPLACE)
        return -EEXIST;
    if (r->target.ino != r->moved.ino && sticky_forbids(&r->to_dir, &r->target, r->who))
        return -EPERM;
    if (exchange)
        return 0;
    if (moved_dir && !S_ISDIR(r->target.mode))
        return -ENOTDIR;
    if (!moved_dir && S_ISDIR(r->target.mode))
        return -EISDIR;
    return 0;
}

/* Loops, for directories that get another parent. */
static int check_loops(struct rename *r)
{
    r->turn = 0;
    bool exchange = r->flags & RENAME_EXCHANGE;
    bool moves = S_ISDIR(r->moved.mode), back = exchange && S_ISDIR(r->target.mode);
    if (!across(r) || (!moves && !back))
        return 0;
    int rc = read_turn(r);
    if (rc == 0 && moves)
        rc = check_ancestors(r->v, r->moved.ino, r->to_dir.ino, -EINVAL);
    if (rc == 0 && back)
        rc = check_ancestors(r->v, r->target.ino, r->from_dir.ino, -EINVAL);
    /* The name to be replaced contains what is moved: it is not empty, say so as Linux does. */
    if (rc == 0 && moves && !exchange && r->target.ino)
        rc = check_ancestors(r->v, r->target.ino, r->from_dir.ino, -ENOTEMPTY);
    return rc;
}

static void put_name(struct rename *r, struct txn *t, const struct inode *dir, const char *name,
                     const struct inode *n)
{
    uint8_t *value = arena_alloc(&t->arena, DENTRY_SIZE);
    dentry_encode(n->ino, n->mode, value);
    txn_put(t, KEY(name_key(r->v, dir->ino, name)), bytes_of(value, DENTRY_SIZE));
}

/* The moved inode: change time, and the parent of a directory. */
static void move_inode(struct rename *r, struct txn *t, const struct inode *n,
                       const struct inode *to)
{
    struct bytes key = KEY(key_inode(n->ino));
    txn_head(t, n);
    txn_time64(t, key, INODE_CTIME);
    if (S_ISDIR(n->mode) && across(r))
        txn_set64(t, key, INODE_PARENT, to->ino);
}

static void count(struct txn *t, const struct inode *dir, int64_t entries, int64_t nlink)
{
    struct bytes key = KEY(key_inode(dir->ino));
    if (entries)
        txn_add64(t, key, INODE_ENTRIES, entries);
    if (nlink)
        txn_add64(t, key, INODE_NLINK, nlink);
    txn_touch(t, key);
}

static void add_counts(struct rename *r, struct txn *t)
{
    bool exchange = r->flags & RENAME_EXCHANGE;
    bool has_target = r->target.ino != 0;
    int64_t moved_dir = S_ISDIR(r->moved.mode), target_dir = has_target && S_ISDIR(r->target.mode);
    int64_t from_n = exchange || r->whiteout.ino ? 0 : -1, to_n = exchange || has_target ? 0 : 1;
    int64_t from_links = exchange ? target_dir - moved_dir : -moved_dir;
    int64_t to_links = moved_dir - target_dir;
    if (across(r)) {
        count(t, &r->from_dir, from_n, from_links);
        count(t, &r->to_dir, to_n, to_links);
    } else {
        count(t, &r->from_dir, from_n + to_n, from_links + to_links);
    }
}

/* Compares 0 and 1 are the directories' heads; those of the target's removal begin at *ret_victim.
 */
static void build(struct rename *r, struct txn *t, unsigned *ret_victim)
{
    struct volume *v = r->v;
    txn_head(t, &r->from_dir);
    txn_head(t, &r->to_dir);
    txn_dentry_is(v, t, r->from_dir.ino, r->from, &r->moved);
    if (r->target.ino == 0)
        txn_absent(t, KEY(name_key(v, r->to_dir.ino, r->to)));
    else
        txn_dentry_is(v, t, r->to_dir.ino, r->to, &r->target);
    if (r->turn) { /* after the names, so that a resent rename may try again */
        txn_version(t, KEY(key_renames()), r->turn);
        txn_add64(t, KEY(key_renames()), 0, 1);
    }
    *ret_victim = t->m.n_compares;
    if (r->flags & RENAME_EXCHANGE) {
        put_name(r, t, &r->from_dir, r->from, &r->target);
        move_inode(r, t, &r->target, &r->from_dir);
    } else {
        if (r->target.ino)
            txn_drop_victim(t, &r->target, r->attributed);
        if (r->whiteout.ino) {
            put_name(r, t, &r->from_dir, r->from, &r->whiteout);
            txn_put_inode(t, &r->whiteout);
        } else {
            txn_delete(t, KEY(name_key(v, r->from_dir.ino, r->from)));
        }
    }
    put_name(r, t, &r->to_dir, r->to, &r->moved);
    move_inode(r, t, &r->moved, &r->to_dir);
    add_counts(r, t);
}

int volume_same(struct volume *v, const struct volume_attr *a, fs_ino dir, const char *name,
                fs_ino other_dir, const char *other)
{
    const struct inode n = {.ino = a->ino, .mode = a->mode};
    struct txn t CLEANUP(txn_finish) = {0};
    txn_dentry_is(v, &t, dir, name, &n);
    txn_dentry_is(v, &t, other_dir, other, &n);
    txn_add64(&t, KEY(key_inode(n.ino)), INODE_NLINK, 0); /* what only reads sees one shard */
    return volume_run(v, &t);
}

/* One of the directories has changed or gone. 1, or an errno. */
static int read_dirs(struct rename *r)
{
    int rc = inode_get_dir(r->v, r->from_dir.ino, false, &r->from_dir);
    if (rc == 0)
        rc = inode_get_dir(r->v, r->to_dir.ino, false, &r->to_dir);
    return rc ? rc : 1;
}

static int same(const struct rename *r)
{
    const struct volume_attr a = {.ino = r->moved.ino, .mode = r->moved.mode};
    return volume_same(r->v, &a, r->from_dir.ino, r->from, r->to_dir.ino, r->to);
}

/* Plans the mark by which a union file system hides a name of the layers below. */
static int plan_whiteout(struct rename *r)
{
    const struct making what = {.mode = S_IFCHR};
    if (!(r->flags & RENAME_WHITEOUT))
        return 0;
    int rc = 0;
    if (r->whiteout.ino == 0)
        rc = inode_number(r->v, &r->from_dir, what.mode, &r->whiteout.ino);
    if (rc == 0)
        inode_plan(&r->from_dir, r->who, &what, &r->whiteout);
    return rc == 0 && r->whiteout.gid == VOLUME_NO_GID ? -EACCES : rc;
}

/* After a refusal the directories are read, for they may have other quotas by now: then 1. */
static int check_quotas(struct rename *r)
{
    const uint32_t from = r->from_dir.quota, to = r->to_dir.quota;
    int rc = crossing_plan(r->v, &r->moved, &r->from_dir, &r->to_dir, &r->there);
    if (rc == 0 && (r->flags & RENAME_EXCHANGE))
        rc = crossing_plan(r->v, &r->target, &r->to_dir, &r->from_dir, &r->back);
    if (rc == 0 && r->whiteout.ino)
        rc = quota_reserve(r->v, from, r->whiteout.uid, inode_usage(&r->whiteout),
                           &r->whiteout_hold);
    if (rc != -EXDEV && rc != -EDQUOT)
        return rc;
    int err = read_dirs(r);
    return err < 0 || r->from_dir.quota != from || r->to_dir.quota != to ? err : rc;
}

/* Returns the index from which on the compares are of the directories. */
static unsigned add_quotas(const struct rename *r, struct txn *t)
{
    txn_cross(r->v, t, &r->moved, &r->there);
    if (r->flags & RENAME_EXCHANGE)
        txn_cross(r->v, t, &r->target, &r->back);
    unsigned first = t->m.n_compares;
    txn_same_quota(t, &r->to_dir);
    if (across(r))
        txn_same_quota(t, &r->from_dir);
    return first;
}

/* The error of a rename whose outcome the cluster cannot tell. It must not take effect after that, and an ended
 * session is listed until every group rejects its writes. In the current one, client_adopt has fenced those of a
 * crashed process. It is never EINTR, after which a program would rename again. */
static int fail_when_fenced(struct volume *v, uint64_t session)
{
    for (unsigned tries = 1; session != volume_session(v); tries++) {
        g_autoptr(GHashTable) live = NULL;
        if (live_sessions(v, &live) == 0 && !g_hash_table_contains(live, &session))
            break;
        if (volume_timeout_ms() || volume_backoff(tries))
            break;
    }
    return -EIO;
}

/* As volume_run, which asks for the outcome only on volumes that recover their sessions. */
static int commit(const struct rename *r, struct txn *t)
{
    t->receipt = r->receipt;
    const int rc = volume_run(r->v, t);
    if (rc != -EIO || !r->receipt || t->undone || !t->m.client ||
        t->m.client == volume_session(r->v))
        return rc;
    if (!r->v->recovers && txn_ask_outcome(r->v->client, t, volume_cancel()) == 0)
        return 0;
    return fail_when_fenced(r->v, t->m.client);
}

/* 0; 1: look again; or an errno. */
static int rename_once(struct rename *r)
{
    int rc = read_names(r);
    if (rc == 0)
        rc = check_rules(r);
    if (rc == 0)
        rc = plan_whiteout(r);
    if (rc)
        return rc;
    /* Written, closed and renamed into place: the data is there before the name. */
    rc = inode_prepare_name(r->v, r->moved.ino, r->target.ino != 0);
    if (rc == 0 && (r->flags & RENAME_EXCHANGE))
        rc = inode_prepare_name(r->v, r->target.ino, true);
    if (rc)
        return rc;
    if (r->moved.ino == r->target.ino) /* two names of one file, unless it was just moved */
        return same(r);
    rc = check_loops(r);
    if (rc)
        return rc > 0 ? read_dirs(r) : rc;
    rc = check_quotas(r);
    if (rc)
        return rc;
    struct txn t CLEANUP(txn_finish) = {0};
    unsigned victim;
    build(r, &t, &victim);
    unsigned dir_quotas = add_quotas(r, &t);
    rc = commit(r, &t);
    if (rc == 0) {
        if (r->target.ino && !(r->flags & RENAME_EXCHANGE))
            victim_gone(r->v, &r->target, r->attributed);
        note_crossed(r->v, &r->moved, &r->there);
        if (r->flags & RENAME_EXCHANGE)
            note_crossed(r->v, &r->target, &r->back);
        return 0;
    }
    if (rc < 0) {
        orphans_look(r->v);
        return rc;
    }
    if (t.reply.failed <= 1 || t.reply.failed >= dir_quotas)
        return read_dirs(r);
    bool removes = S_ISDIR(r->target.mode) && !(r->flags & RENAME_EXCHANGE);
    r->attributed |= removes && t.reply.failed == victim + VICTIM_PLAIN;
    return removes && t.reply.failed == victim + VICTIM_EMPTY ? -ENOTEMPTY : 1;
}

int volume_rename(struct volume *v, fs_ino from_dir, const char *from, fs_ino to_dir,
                  const char *to, unsigned flags, const struct volume_caller *who)
{
    return rename_recorded(v, from_dir, from, to_dir, to, flags, who, NULL);
}

int rename_recorded(struct volume *v, fs_ino from_dir, const char *from, fs_ino to_dir,
                    const char *to, unsigned flags, const struct volume_caller *who,
                    struct rename_attempt *attempt)
{
    const unsigned others = RENAME_NOREPLACE | RENAME_WHITEOUT;
    if ((flags & ~(others | RENAME_EXCHANGE)) || ((flags & RENAME_EXCHANGE) && (flags & others)))
        return -EINVAL;
    struct receipt *receipt = attempt ? &attempt->receipt : NULL;
    if (receipt && receipt->state != RECEIPT_NONE) {
        const int outcome = receipt->state == RECEIPT_DONE ? 0 : fail_when_fenced(v, receipt->session);
        orphans_look(v); /* for a file that it has replaced */
        return outcome;
    }
    struct rename r = {.v = v, .who = who, .from = from, .to = to, .flags = flags, .receipt = receipt};
    int rc = volume_check_name(from);
    if (rc == 0)
        rc = volume_check_name(to);
    if (rc == 0)
        rc = inode_get_dir(v, from_dir, true, &r.from_dir);
    if (rc == 0)
        rc = inode_get_dir(v, to_dir, true, &r.to_dir);
    for (unsigned tries = 0; rc == 0; tries++) {
        rc = rename_once(&r);
        quota_release(v, &r.there.hold);
        quota_release(v, &r.back.hold);
        quota_release(v, &r.whiteout_hold);
        if (rc <= 0)
            return rc;
        rc = volume_backoff(tries);
    }
    return rc;
}
