/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Takes inodes before they are needed, for programs that change all files of an existing directory or tree,
 * such as `rm -r`, `chmod -R` and `git checkout`. It goes by the cached names, and sends no request.
 */
#include "fs/writeback/writeback_impl.h"

#define NAMES_AHEAD 1024
#define DIRS_AHEAD  16

struct listing {
    struct cache_name *names;
    size_t n;
};

/* Lists cached names of a directory. In a large one it begins after `hash`, because rm(1) goes in
 * the order of readdir. */
static struct listing list(struct writeback *wb, fs_ino dir, uint64_t hash, struct arena *a)
{
    struct listing l = {.names = arena_alloc(a, NAMES_AHEAD * sizeof(*l.names))};
    struct inode row;
    if (cache_inode(wb->o.cache, 0, dir, NULL, &row) == CACHED_NOT || row.entries <= NAMES_AHEAD)
        hash = 0;
    l.n = cache_known_names(wb->o.cache, dir, hash, l.names, NAMES_AHEAD);
    return l;
}

/* starts: it may cause a TAKE; else it only joins one that is wanted anyway. */
static void want(struct writeback *wb, uint64_t session, const struct cache_name *name, bool starts)
{
    if (ino_shard(name->ino) >= wb->o.shards)
        return;
    struct write_delegation *d = delegation_of(wb, name->ino);
    if ((starts || d->wanted) && !delegation_covers(d, name->ino) &&
        !policy_is_contended(wb, name->ino) &&
        clock_mono_ns() >= MAX(d->no_ahead_until_ns, d->no_take_until_ns))
        delegation_want(wb, d, session,
                        (struct wanted_inode){name->ino, S_ISDIR(name->type), true});
}

static void want_entries(struct writeback *wb, uint64_t session, fs_ino dir, uint64_t hash)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct listing l = list(wb, dir, hash, &a);
    for (size_t i = 0; i < l.n; i++)
        want(wb, session, &l.names[i], false);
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
        want_entries(wb, session, l.names[i].ino, 0);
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
        want_entries(wb, session, dir, f->name_hash);
    if (parent && old_files)
        want_siblings(wb, session, parent, dir);
    else if (parent)
        want_sibling_dirs(wb, session, parent);
}
