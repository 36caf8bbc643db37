/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps an open file usable when one of its hard links is removed. A search for another link is
 * slow, gives up in a large tree, and finds none that is outside the guest's directory.
 *
 * So the names under which the mount has seen an open file are remembered. If the mount itself
 * removes the last of them, the file is *detached*: it counts as inside until its last close, but
 * cannot be linked.
 *
 * Other mounts must be able to revoke that by a rename. A rename shows only in the ctime, which the
 * next write overwrites. So any change by another mount ends the state, except a new link, and the
 * file has to be found like any other. The mount's own changes are flushed one by one, to learn
 * their ctime. They could hide a simultaneous rename, so a full search precedes the first.
 *
 * The node misses the move of a directory that has a remaining link, and a rename while the mount
 * is changing the file or within seconds after a new link.
 *
 * The unlink itself searches only briefly: the guest's kernel locks the directory meanwhile, and the
 * file is often closed next. A writable file gets the full search at its next check, since a
 * handover keeps such a handle only if its file has a name.
 */
#include "fs/data/data.h"
#include "fs/guest/impl.h"

#define NAMES_MAX     4    /* of one file, besides the last one seen */
#define BRIEF_ENTRIES 2000 /* for the search at an unlink */

struct detached {
    fs_ino root; /* the guest's directory at the unlink; 0: the file is not detached */
    uint32_t nlink;
    uint64_t ctime_ns, data_version;
    bool own_change; /* these two may be older than a change by the mount */
    bool writable;   /* by a handle, at the unlink */
    bool searched;   /* in full, without success */
};

/* Guarded by guests.lock. `detached` changes only under an exclusive claim. */
struct links {
    fs_ino ino;
    GArray *names; /* struct location, oldest first; some may be outdated */
    struct detached detached;
};

static void links_destroy(gpointer p)
{
    struct links *l = p;

    g_array_unref(l->names);
    g_free(l);
}

GHashTable *links_create_table(void)
{
    return g_hash_table_new_full(ino_hash, g_int64_equal, NULL, links_destroy);
}

/* With the lock held. */
static struct links *find_or_add(struct guest *g, fs_ino ino)
{
    struct links *l = g_hash_table_lookup(g->links, &ino);

    if (!l) {
        l = g_new(struct links, 1);
        *l =
            (struct links){.ino = ino, .names = g_array_new(FALSE, FALSE, sizeof(struct location))};
        g_hash_table_insert(g->links, &l->ino, l);
    }
    return l;
}

void links_forget(struct guest *g, fs_ino ino)
{
    g_hash_table_remove(g->links, &ino);
}

/* --- remembered names --------------------------------------------------------------------------- */

void links_remember(struct guest *g, fs_ino ino, const struct location *at)
{
    GArray *names = find_or_add(g, ino)->names;

    for (guint i = 0; i < names->len; i++)
        if (location_equal(&g_array_index(names, struct location, i), at))
            return;
    if (names->len < NAMES_MAX)
        g_array_append_val(names, *at);
}

/* Drops the oldest name if it is *at, and replaces *at by the oldest. False: there is none. */
static bool next_name(struct guest *g, fs_ino ino, struct location *at)
{
    pthread_mutex_lock(&g->all->lock);
    const struct links *l = g_hash_table_lookup(g->links, &ino);
    if (l && l->names->len > 0 && location_equal(&g_array_index(l->names, struct location, 0), at))
        g_array_remove_index(l->names, 0);
    const bool has_next = l && l->names->len > 0;
    if (has_next)
        *at = g_array_index(l->names, struct location, 0);
    pthread_mutex_unlock(&g->all->lock);
    return has_next;
}

/* subtree_check_name for each known name, until one decides. */
static int check_names(struct op *r, fs_ino ino, struct location *ret_at, struct volume_attr *ret)
{
    struct location at = inode_location(r->guest, ino);
    int rc = subtree_check_name(r, ino, &at, ret);

    for (unsigned i = 0; rc == -ENOENT && i <= NAMES_MAX && next_name(r->guest, ino, &at); i++)
        rc = subtree_check_name(r, ino, &at, ret);
    if (rc == INSIDE)
        *ret_at = at;
    return rc;
}

/* --- detached files ----------------------------------------------------------------------------- */

static struct detached get_detached(struct guest *g, fs_ino ino)
{
    pthread_mutex_lock(&g->all->lock);
    const struct links *l = g_hash_table_lookup(g->links, &ino);
    const struct detached d = l ? l->detached : (struct detached){0};
    pthread_mutex_unlock(&g->all->lock);
    return d;
}

/* Does nothing if the file has been closed meanwhile. */
static void set_detached(struct guest *g, fs_ino ino, struct detached d)
{
    pthread_mutex_lock(&g->all->lock);
    struct links *l = d.root && inode_has_handles(g, ino) ? find_or_add(g, ino)
                                                          : g_hash_table_lookup(g->links, &ino);
    if (l)
        l->detached = d;
    pthread_mutex_unlock(&g->all->lock);
}

bool links_is_detached(const struct guest *g, fs_ino ino)
{
    const struct links *l = g_hash_table_lookup(g->links, &ino);

    return l && l->detached.root;
}

bool links_allow_handover(struct guest *g, fs_ino ino)
{
    const struct detached d = get_detached(g, ino);

    return !d.root || (d.writable && !d.searched);
}

static bool is_revoked(const struct detached *d, const struct volume_attr *now)
{
    if (d->own_change)
        return now->nlink != d->nlink;
    if (now->nlink < d->nlink || now->data_version != d->data_version)
        return true;
    return now->nlink == d->nlink && now->ctime_ns != d->ctime_ns;
}

/* INSIDE: the file is still detached, and *d is up to date; OUTSIDE: it is not; or an errno. */
static int check_detached(struct op *r, fs_ino ino, struct detached *d, struct volume_attr *ret)
{
    fs_ino root;
    int rc = d->root ? subtree_root(r, &root) : -ENOENT;

    if (rc == -ENOENT || rc == -ENOTDIR || (rc == 0 && root != d->root))
        return OUTSIDE;
    if (rc == 0 && d->own_change)
        rc = volume_stat(r->volume, ino, ret); /* it flushes, unless the disks are full */
    const bool is_unflushed = d->own_change && inode_has_buffers(r->volume, ino);
    if (rc == 0)
        rc = volume_getattr(r->volume, ino, ret);
    if (rc || is_revoked(d, ret))
        return rc ? rc : OUTSIDE;
    d->nlink = ret->nlink;
    d->ctime_ns = ret->ctime_ns;
    d->data_version = ret->data_version;
    d->own_change = is_unflushed;
    return INSIDE;
}

enum search_effort { SEARCH_NONE, SEARCH_BRIEF, SEARCH_FULL };

/* subtree_check under an exclusive claim, with the known names and *d. effort: for a file that is
 * detached. */
static int locate(struct op *r, struct detached *d, enum search_effort effort, struct location *at,
                  struct volume_attr *ret)
{
    const fs_ino ino = r->claim.ino;
    int rc = check_names(r, ino, at, ret);

    if (rc != -ENOENT) {
        d->root = rc < 0 ? d->root : 0;
        return rc;
    }
    rc = check_detached(r, ino, d, ret);
    if (rc < 0 || (rc == INSIDE && (effort == SEARCH_NONE || d->searched)))
        return rc;
    if (rc == OUTSIDE)
        d->root = 0;
    if (effort == SEARCH_BRIEF)
        subtree_limit_search(r, BRIEF_ENTRIES);
    rc = subtree_check(r, ino, true, at, ret);
    if (rc == OUTSIDE && d->root) {
        d->searched = effort == SEARCH_FULL;
        rc = check_detached(r, ino, d, ret); /* it may have been moved during the search */
        if (rc == INSIDE)
            return rc;
    }
    d->root = rc < 0 ? d->root : 0;
    return rc;
}

/* --- requests ----------------------------------------------------------------------------------- */

static bool changes_file(const struct op *r)
{
    switch (r->head.opcode) {
    case FUSE_OPEN:
        return guest_has_effect(FUSE_OPEN, &r->in);
    case FUSE_WRITE:
    case FUSE_FALLOCATE:
    case FUSE_SETATTR:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR:
        return true;
    default:
        return false;
    }
}

int links_check(struct op *r, fs_ino ino, struct location *at, struct volume_attr *ret)
{
    const bool changes = changes_file(r);
    const struct claim usual = changes ? (struct claim){.ino = ino} : NO_CLAIM;
    int rc = changes ? claim_take(r, usual) : 0;

    if (rc == 0)
        rc = get_detached(r->guest, ino).root ? -ENOENT : subtree_check_name(r, ino, at, ret);
    if (rc != -ENOENT)
        return rc;
    rc = claim_take(r, (struct claim){.ino = ino, .exclusive = true});
    if (rc)
        return rc;
    const bool is_link = r->head.opcode == FUSE_LINK || r->head.opcode == GUEST_RELINK;
    struct detached d = get_detached(r->guest, ino);
    rc = locate(r, &d, changes || is_link || d.writable ? SEARCH_FULL : SEARCH_NONE, at, ret);
    const bool is_detached = rc == INSIDE && d.root;
    if (is_detached && changes)
        d.own_change = true;
    set_detached(r->guest, ino, d);
    if (!is_detached || !changes)
        claim_lower(r, usual);
    return is_detached && is_link ? -ENOENT : rc;
}

/* After an error, the next check learns the ctime. */
void links_end_request(struct op *r)
{
    if (r->claim.exclusive) {
        struct detached d = get_detached(r->guest, r->claim.ino);
        struct volume_attr a;
        if (check_detached(r, r->claim.ino, &d, &a) == INSIDE)
            set_detached(r->guest, r->claim.ino, d);
    }
    claim_lower(r, NO_CLAIM);
}

int links_removal_begin(struct op *r, fs_ino dir, const char *name, struct link_removal *ret)
{
    struct link_removal removal = {.at = location_of(dir, name)};
    struct volume_attr a;

    /* The name is read again under the claim, since another link may have gone meanwhile. The
     * removal itself reports a name that cannot be read. */
    while (volume_lookup(r->volume, dir, name, &a) == 0 && S_ISREG(a.mode) && a.nlink > 1) {
        if (a.ino == r->claim.ino) {
            removal.nlink = a.nlink;
            break;
        }
        const int rc = claim_take(r, (struct claim){.ino = a.ino, .exclusive = true});
        if (rc)
            return rc;
    }
    *ret = removal;
    return 0;
}

void links_removal_end(struct op *r, const struct link_removal *removal, int result)
{
    const bool may_be_removed = result == 0 || result == -EINTR || result == -EIO;
    const fs_ino ino = r->claim.ino;

    if (removal->nlink && may_be_removed && inode_is_open(r->guest, ino)) {
        /* If the count has not fallen, another mount has moved the file away first. */
        struct detached d = {.root = r->root, .nlink = removal->nlink - 1, .own_change = true};
        struct location at = removal->at;
        struct volume_attr a;
        d.writable = handles_can_write(r->guest, ino);
        if (locate(r, &d, SEARCH_BRIEF, &at, &a) == INSIDE && !d.root)
            inode_moved(r->guest, ino, &at);
        set_detached(r->guest, ino, d);
    }
    claim_lower(r, NO_CLAIM);
}
