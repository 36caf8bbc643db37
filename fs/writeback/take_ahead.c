/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Takes inodes before they are needed, for programs that change all files of an existing directory or tree,
 * such as `rm -r`, `chmod -R` and `git checkout`. It goes by the cached names, and sends no request.
 */
#include "fs/writeback/writeback_impl.h"

#include "cluster/base/proto/delegation.h"

#define NAMES_AHEAD      1024
#define DIRS_AHEAD       16
#define AHEAD_PER_CHANGE 3   /* in large directories, after the first NAMES_AHEAD */
#define IDS_SPARE        256 /* of a delegation, for files that are needed: a full one is returned */

struct listing {
    struct cache_name *names;
    size_t n;
};

static struct listing list(struct writeback *wb, fs_ino dir, uint64_t after_hash, struct arena *a)
{
    struct listing l = {.names = arena_alloc(a, NAMES_AHEAD * sizeof(*l.names))};
    l.n = cache_known_names(wb->o.cache, dir, after_hash, l.names, NAMES_AHEAD);
    return l;
}

/* starts: it may cause a TAKE; else it only joins one that is wanted anyway. False: it is left out. */
static bool want(struct writeback *wb, uint64_t session, const struct cache_name *name, bool starts)
{
    if (ino_shard(name->ino) >= wb->o.shards)
        return false;
    struct write_delegation *d = delegation_of(wb, name->ino);
    if (!(starts || d->wanted) || delegation_covers(d, name->ino) ||
        policy_is_contended(wb, name->ino) ||
        clock_mono_ns() < MAX(d->no_ahead_until_ns, d->no_take_until_ns))
        return false;
    delegation_want(wb, d, session, (struct wanted_inode){name->ino, S_ISDIR(name->type), true});
    return true;
}

static void want_entries(struct writeback *wb, uint64_t session, fs_ino dir)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct listing l = list(wb, dir, 0, &a);
    for (size_t i = 0; i < l.n; i++)
        want(wb, session, &l.names[i], false);
}

static bool is_large(struct writeback *wb, fs_ino dir)
{
    struct inode row;
    return cache_inode(wb->o.cache, 0, dir, NULL, &row) != CACHED_NOT && row.entries > NAMES_AHEAD;
}

/* How many entries of large directories may be taken ahead now. Each is a debt that later changes pay off, so a
 * program that changes a few of the files does not keep all the others from other mounts. */
static unsigned allowance(struct writeback *wb)
{
    const uint64_t paid = AHEAD_PER_CHANGE * (wb->stats.logged - wb->policy.ahead_logged);
    wb->policy.ahead_logged = wb->stats.logged;
    wb->policy.ahead_debt -= (unsigned)MIN(paid, wb->policy.ahead_debt);
    return NAMES_AHEAD - wb->policy.ahead_debt;
}

/* Wants up to `most` entries of a large directory. Few of a listing may lie in the shard that is being taken, so
 * it lists on for as long as that finds any. Returns the hash at which it has stopped; 0 at the end. */
static uint64_t want_entries_after(struct writeback *wb, uint64_t session, fs_ino dir,
                                   uint64_t hash, unsigned most)
{
    for (unsigned before = UINT_MAX; most > 0 && most < before;) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct listing l = list(wb, dir, hash, &a);
        if (l.n == 0)
            return 0;
        before = most;
        for (size_t i = 0; i < l.n && most > 0; i++) {
            most -= want(wb, session, &l.names[i], false);
            hash = l.names[i].hash;
        }
        wb->policy.ahead_debt += before - most;
    }
    return hash;
}

/* rm(1) mostly goes in the order of readdir, so its name tells what comes next. A change of an inode has no name, so
 * each TAKE goes on where the last of its shard has ended. Some of these files may have been changed already: if they
 * could fill the delegation, it would be returned after each few changes. */
static void want_other_files(struct writeback *wb, uint64_t session, const struct footprint *f,
                             fs_ino dir)
{
    if (!is_large(wb, dir)) {
        want_entries(wb, session, dir);
    } else if (f->name_hash) {
        want_entries_after(wb, session, dir, f->name_hash, allowance(wb));
    } else {
        struct write_delegation *d = delegation_of(wb, f->inodes[0].ino);
        const unsigned room = DELEGATION_IDS_MAX - MIN(d->n_listed + IDS_SPARE, DELEGATION_IDS_MAX);
        const unsigned allowed = allowance(wb);
        d->ahead_hash = want_entries_after(wb, session, dir, d->ahead_hash, MIN(room, allowed));
    }
}

/* The subdirectories of `parent` that follow dir, and their files. */
static void want_siblings(struct writeback *wb, uint64_t session, fs_ino parent, fs_ino dir)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct listing l = list(wb, parent, 0, &a);
    size_t i = 0;
    while (i < l.n && l.names[i].ino != dir)
        i++;
    for (unsigned taken = 0; ++i < l.n && taken < DIRS_AHEAD;) {
        if (!S_ISDIR(l.names[i].type) || policy_is_contended(wb, l.names[i].ino))
            continue;
        want(wb, session, &l.names[i], true);
        want_entries(wb, session, l.names[i].ino);
        taken++;
    }
}

/* A program that only adds files to a directory needs none of the old ones. */
static bool needs_old_file(struct writeback *wb, const struct footprint *f, fs_ino dir)
{
    for (unsigned i = 0; i < f->n; i++) {
        const struct named_inode *n = &f->inodes[i];
        if (n->ino != dir && !(n->uses & USE_CREATED) &&
            !delegation_covers(delegation_of(wb, n->ino), n->ino))
            return true;
    }
    return false;
}

/* For a program that adds files to many directories, as git does in .git/objects. */
static void want_sibling_dirs(struct writeback *wb, uint64_t session, fs_ino parent)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct listing l = list(wb, parent, 0, &a);
    for (size_t i = 0; i < l.n; i++)
        if (S_ISDIR(l.names[i].type))
            want(wb, session, &l.names[i], false);
}

/* The parent of dir, if the previous directory that needed a TAKE was its sibling; else 0. */
static fs_ino walked_parent(struct writeback *wb, fs_ino dir)
{
    struct inode row;
    if (dir == wb->policy.last_dir || cache_inode(wb->o.cache, 0, dir, NULL, &row) == CACHED_NOT)
        return 0;
    bool sibling = row.parent == wb->policy.last_parent && row.parent != FS_ROOT;
    wb->policy.last_dir = dir;
    wb->policy.last_parent = row.parent;
    return sibling ? row.parent : 0;
}

void take_ahead(struct writeback *wb, uint64_t session, const struct footprint *f, fs_ino dir)
{
    bool old_files = needs_old_file(wb, f, dir);
    if (dir == FS_ROOT || (!old_files && delegation_covers(delegation_of(wb, dir), dir)))
        return;
    fs_ino parent = walked_parent(wb, dir);
    if (old_files)
        want_other_files(wb, session, f, dir);
    if (parent && old_files)
        want_siblings(wb, session, parent, dir);
    else if (parent)
        want_sibling_dirs(wb, session, parent);
}
