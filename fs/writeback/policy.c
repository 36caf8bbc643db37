/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Which inodes the mount takes. Correctness depends on none of this. It keeps a mount from taking what others
 * use, and from blocking the whole volume or its jobs if it dies.
 */
#include "fs/writeback/writeback_impl.h"

#define CONTENDED_MAX_NS     MILLISECONDS(600000)
#define CONTENDED_INODES_MAX 16384
#define DEPTH_MAX            2048
#define JOBS_NAME            "jobs"

struct contended_inode {
    fs_ino ino;
    uint64_t until_ns, span_ns;
};

void policy_init(struct writeback *wb)
{
    wb->policy.contended = g_hash_table_new_full(ino_hash, g_int64_equal, g_free, NULL);
}

void policy_finish(struct writeback *wb)
{
    g_hash_table_destroy(wb->policy.contended);
}

/* --- bursts ----------------------------------------------------------------------------------- */

void policy_note_change(struct writeback *wb)
{
    wb->policy.changed_ns[1] = wb->policy.changed_ns[0];
    wb->policy.changed_ns[0] = clock_mono_ns();
}

/* Whether changes come in quick succession. A single `touch` should leave no delegation behind. */
static bool is_burst(const struct writeback *wb)
{
    uint64_t first_ns = wb->policy.changed_ns[1];
    return !wb->tuning.burst_ns || (first_ns && clock_mono_ns() - first_ns < wb->tuning.burst_ns);
}

/* --- inodes that others use ------------------------------------------------------------------- */

bool policy_is_contended(struct writeback *wb, fs_ino ino)
{
    const struct contended_inode *c = g_hash_table_lookup(wb->policy.contended, &ino);
    return c && clock_mono_ns() < c->until_ns;
}

/* The pause doubles if the inode is contended again soon after the last one. */
void policy_note_contention(struct writeback *wb, fs_ino ino)
{
    uint64_t now_ns = clock_mono_ns();
    struct contended_inode *c = g_hash_table_lookup(wb->policy.contended, &ino);
    if (!c) {
        if (g_hash_table_size(wb->policy.contended) == CONTENDED_INODES_MAX)
            g_hash_table_remove_all(wb->policy.contended);
        c = g_new0(struct contended_inode, 1);
        c->ino = ino;
        g_hash_table_add(wb->policy.contended, c);
    }
    if (now_ns < c->until_ns)
        return;
    bool again = c->span_ns && now_ns - c->until_ns < c->span_ns;
    c->span_ns = again ? MIN(2 * c->span_ns, CONTENDED_MAX_NS) : wb->tuning.contended_ns;
    c->until_ns = now_ns + c->span_ns;
}

/* --- the root and /jobs ----------------------------------------------------------------------- */

/* Hints will do here. ret->mode 0: it does not exist. */
static int get_row(struct writeback *wb, const struct writeback_caller *caller, fs_ino ino,
                   struct inode *ret)
{
    if (cache_inode(wb->o.cache, 0, ino, NULL, ret) != CACHED_NOT)
        return 0;
    struct txn t CLEANUP(txn_finish) = {.keep = true};
    struct cache_ask ask = cache_ask_inode(wb->o.cache, ino);
    txn_get(&t, KEY(key_inode(ino)));
    int rc = ino_shard(ino) < wb->o.shards ? cache_source_read(wb, caller, &t) : -ERR_INVALID;
    if (rc == 0 && inode_decode(ino, t.reply.reads[0].value, ret) == 0)
        cache_put_inode(wb->o.cache, ask, t.promise, clock_boot_ns(), ret);
    else
        *ret = (struct inode){0};
    return rc;
}

/* Looks up the directory of jobs in the root. Sets *ret to 0 if there is none. */
static int get_jobs(struct writeback *wb, const struct writeback_caller *caller, fs_ino *ret)
{
    struct cache_name n = {.hash = schema_name_hash(&wb->o.name_key, JOBS_NAME), .name = JOBS_NAME};
    if (cache_peek_name(wb->o.cache, 0, FS_ROOT, &n) == CACHED_NOT) {
        struct txn t CLEANUP(txn_finish) = {.keep = true};
        struct cache_ask ask = cache_ask_name(wb->o.cache, FS_ROOT, n.hash);
        txn_get(&t, KEY(key_dentry(FS_ROOT, n.hash, n.name)));
        int rc = cache_source_read(wb, caller, &t);
        if (rc)
            return rc;
        if (t.reply.reads[0].version && dentry_decode(t.reply.reads[0].value, &n.ino, &n.type))
            return -ERR_IO;
        cache_put_name(wb->o.cache, ask, t.promise, clock_boot_ns(), FS_ROOT, &n);
    }
    *ret = n.ino;
    return 0;
}

static bool is_delegated(struct writeback *wb, fs_ino ino)
{
    pthread_mutex_lock(&wb->lock);
    bool delegated = delegation_covers(delegation_of(wb, ino), ino);
    pthread_mutex_unlock(&wb->lock);
    return delegated;
}

/* Walks up to a directory that is delegated already, or that lies in the root. Results as policy_check. */
static int check_place(struct writeback *wb, const struct writeback_caller *caller, fs_ino dir,
                       enum direct_reason *ret_reason)
{
    if (dir == FS_ROOT) {
        *ret_reason = DIRECT_ROOT;
        return !wb->tuning.takes_root;
    }
    for (unsigned depth = 0; depth < DEPTH_MAX && ino_shard(dir) < wb->o.shards; depth++) {
        struct inode row;
        if (is_delegated(wb, dir))
            return 0;
        int rc = get_row(wb, caller, dir, &row);
        if (rc)
            return rc;
        if (!S_ISDIR(row.mode))
            break;
        if (row.parent == FS_ROOT) {
            fs_ino jobs = 0;
            rc = get_jobs(wb, caller, &jobs);
            *ret_reason = DIRECT_JOBS;
            return rc ? rc : jobs == dir;
        }
        dir = row.parent;
    }
    *ret_reason = DIRECT_UNKNOWN;
    return 1;
}

/* Checks the directories whose entries change; without any, the inode itself or its directory. A file has no
 * pointer to that, but the kernel has usually just looked it up. */
static int check_places(struct writeback *wb, const struct writeback_caller *caller,
                        const struct footprint *f, fs_ino *ret_dir, enum direct_reason *ret_reason)
{
    int refused = 0;
    fs_ino dir = 0;
    for (unsigned i = 0; i < f->n; i++) {
        enum direct_reason reason = DIRECT_UNKNOWN;
        if (!(f->inodes[i].uses & USE_NAMES))
            continue;
        dir = dir ? dir : f->inodes[i].ino;
        int rc = check_place(wb, caller, f->inodes[i].ino, &reason);
        if (rc < 0)
            return rc;
        if (rc && (!refused || reason == DIRECT_JOBS))
            *ret_reason = reason;
        refused |= rc;
    }
    *ret_dir = dir;
    if (dir)
        return refused;
    struct inode row;
    fs_ino ino = f->inodes[0].ino;
    if (is_delegated(wb, ino))
        return 0;
    if (ino == FS_ROOT ||
        (cache_inode(wb->o.cache, 0, ino, NULL, &row) != CACHED_NOT && S_ISDIR(row.mode))) {
        *ret_dir = ino;
        return check_place(wb, caller, ino, ret_reason);
    }
    *ret_dir = cache_found_in(wb->o.cache, ino);
    *ret_reason = DIRECT_UNKNOWN;
    return *ret_dir ? check_place(wb, caller, *ret_dir, ret_reason) : 1;
}

/* --- all -------------------------------------------------------------------------------------- */

/* Locked. The files of a contended directory are contended, too. */
static int check_history(struct writeback *wb, const struct footprint *f, fs_ino dir,
                         enum direct_reason *ret_reason)
{
    bool contended = dir && policy_is_contended(wb, dir), refused = false;
    for (unsigned i = 0; i < f->n; i++) {
        contended |= policy_is_contended(wb, f->inodes[i].ino);
        refused |= clock_mono_ns() < delegation_of(wb, f->inodes[i].ino)->no_take_until_ns;
    }
    *ret_reason = contended ? DIRECT_SHARED : refused ? DIRECT_REFUSED : DIRECT_SPARSE;
    return contended || refused || !is_burst(wb);
}

int policy_check(struct writeback *wb, const struct writeback_caller *caller,
                 const struct footprint *f, fs_ino *ret_dir, enum direct_reason *ret_reason)
{
    pthread_mutex_lock(&wb->lock);
    bool idle = (!is_burst(wb) && wb->n_delegated_inodes == 0) || wb->tuning.takes_nothing;
    pthread_mutex_unlock(&wb->lock);
    if (idle) { /* not worth a read, and nothing delegated can move into /jobs */
        *ret_reason = DIRECT_SPARSE;
        return 1;
    }
    int rc = check_places(wb, caller, f, ret_dir, ret_reason);
    if (rc)
        return rc;
    pthread_mutex_lock(&wb->lock);
    rc = check_history(wb, f, *ret_dir, ret_reason);
    pthread_mutex_unlock(&wb->lock);
    return rc;
}
