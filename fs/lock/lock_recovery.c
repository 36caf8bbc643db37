/* SPDX-License-Identifier: Apache-2.0 */
/* Gives the locks of a session that has timed out to the mount's next one (fs/session_recovery.h). */
#include "fs/lock/lock_delegation.h"
#include "fs/lock/lockers.h"

static bool contains(const GArray *sessions, uint64_t session)
{
    for (guint i = 0; i < sessions->len; i++)
        if (g_array_index(sessions, uint64_t, i) == session)
            return true;
    return false;
}

static bool lists_session(const GArray *list, uint64_t session)
{
    for (guint i = 0; i < list->len; i++)
        if (g_array_index(list, struct range, i).session == session)
            return true;
    return false;
}

/* With vnode.lock held. A lock without an owner here would never be released. */
static void rename_locks(struct vnode *vn, GArray *list, const GArray *from, uint64_t to)
{
    for (guint i = 0; i < list->len; i++) {
        struct range *r = &g_array_index(list, struct range, i);
        if (contains(from, r->session) && locker_exists(vn, r))
            r->session = to;
    }
}

/* Changes the row's list into what it shall become. A delegation with a debt stays, to keep other mounts out until that
 * is paid. */
static void take_list(struct vnode *vn, GArray *list, const GArray *from, uint64_t to)
{
    bool stays = false;

    pthread_mutex_lock(&vn->lock);
    for (guint i = 0; i < from->len && vnode_has_debt(vn); i++)
        stays |= ranges_undelegate(list, g_array_index(from, uint64_t, i));
    if (stays) {
        rename_locks(vn, lock_delegation_move(vn, to), from, to);
        lock_delegation_save(vn);
        ranges_delegate(list, to);
    } else {
        for (guint i = 0; i < from->len; i++)
            lock_delegation_resolve(vn, list, g_array_index(from, uint64_t, i));
        rename_locks(vn, list, from, to);
    }
    pthread_mutex_unlock(&vn->lock);
}

/* 0; 1: the row has changed; -ENOLCK or -ESTALE: there is nothing to take over; or an errno. */
static int take_over_once(struct vnode *vn, const GArray *from, uint64_t to)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct locks l = {.list = list};
    struct inode n;
    int rc = locks_read(vn->v, vn->ino, &l);

    if (rc || lists_session(list, to)) /* an earlier attempt or process has got so far */
        return rc;
    if (from)
        take_list(vn, list, from, to);
    if (!lists_session(list, to))
        return -ENOLCK;
    /* A program that finds a stale lock file may replace it, and lock the new one. */
    rc = vnode_refresh(vn, &n);
    if (rc == 0 && n.nlink == 0)
        rc = -ESTALE;
    return rc ? rc : locks_write(vn->v, vn->ino, &l, to, NULL);
}

int locks_take_over(struct vnode *vn, const GArray *from, uint64_t to, GArray *ret_unguarded,
                    bool *ret_owes_pages)
{
    *ret_owes_pages = false;
    pthread_mutex_lock(&vn->lock);
    int rc = vnode_has_lockers(vn) || vnode_has_debt(vn);
    pthread_mutex_unlock(&vn->lock);
    for (unsigned tries = 0; rc > 0 && (rc = volume_backoff(tries)) == 0; tries++)
        rc = take_over_once(vn, from, to);
    if (rc != -ENOLCK && rc != -ESTALE)
        return rc;
    pthread_mutex_lock(&vn->lock);
    rc = vnode_holds_locks(vn) ? -ENOLCK : 0;
    pthread_mutex_unlock(&vn->lock);
    if (vn->never_linked) /* the recovery loses such a file alone */
        return rc;
    return lock_delegation_list_owed(vn, ret_unguarded, ret_owes_pages) ? rc : -ENOLCK;
}
