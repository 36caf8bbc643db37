/* SPDX-License-Identifier: Apache-2.0 */
/* Lists all locks of all files, for .raftfs/locks. */
#include "fs/lock/lock_delegation.h"

static void add(GArray *to, fs_ino ino, const struct range *r, bool waits)
{
    struct lock_listed l = {ino, *r, waits};
    g_array_append_val(to, l);
}

/* Appends the locks that are delegated to this mount. False: they are not, or no longer. */
static bool add_ours(struct volume *v, fs_ino ino, uint64_t session, GArray *ret)
{
    GArray *list;
    if (session != volume_session(v))
        return false;
    struct vnode *vn CLEANUP(vnode_put) = vnode_find(v, ino);
    if (!vn || lock_delegation_open(vn, session, &list) != 0)
        return false;
    for (guint i = 0; i < list->len; i++)
        add(ret, ino, &g_array_index(list, struct range, i), false);
    lock_delegation_close(vn);
    return true;
}

/* If a row has a delegation, its other records are stale. */
static const struct range *find_delegated(const GArray *list)
{
    for (guint i = 0; i < list->len; i++)
        if (g_array_index(list, struct range, i).delegated)
            return &g_array_index(list, struct range, i);
    return NULL;
}

static int add_row(struct volume *v, fs_ino ino, struct bytes row, GArray *ret)
{
    g_autoptr(GArray) list = g_array_new(FALSE, FALSE, sizeof(struct range));
    struct locks l = {.list = list};
    int rc = locks_decode(row, 0, &l);
    const struct range *delegated = rc == 0 ? find_delegated(list) : NULL;
    if (delegated && !add_ours(v, ino, delegated->session, ret))
        add(ret, ino, delegated, false);
    for (guint i = 0; rc == 0 && !delegated && i < list->len; i++)
        add(ret, ino, &g_array_index(list, struct range, i), false);
    return rc;
}

static int list_shard(struct volume *v, unsigned shard, GArray *ret)
{
    struct key lo = key_lock(ino_make(shard, 0, 0)), hi = lo;
    memset(hi.p + hi.n - sizeof(fs_ino), 0xff, sizeof(fs_ino)); /* beyond all inode numbers */
    struct scanner s CLEANUP(scanner_finish) = volume_scanner(v);
    txn_scan(&s.request, key_view(&lo), key_view(&hi), SCAN_ENTRIES_MAX, false);
    for (const struct kv_pair *p; (p = scanner_next(&s));) {
        fs_ino ino;
        const bool is_row = key_parse_ino(p->key, 'L', &ino) == 0;
        s.err = is_row ? add_row(v, ino, p->value, ret) : key_parse_wake(p->key, &ino);
    }
    return s.err;
}

static int by_file(const void *a, const void *b)
{
    const struct lock_listed *x = a, *y = b;
    if (x->ino != y->ino)
        return x->ino < y->ino ? -1 : 1;
    return x->waits - y->waits;
}

int volume_list_locks(struct volume *v, GArray *ret, bool *ret_missing)
{
    bool away[GROUPS_MAX + 1] = {false}; /* groups that have timed out */
    int rc = 0;
    *ret_missing = false;
    for (unsigned shard = 0; rc == 0 && shard < v->shards; shard++) {
        unsigned group = client_group(v->client, (uint16_t)shard);
        if (!away[group])
            rc = list_shard(v, shard, ret);
        if (rc == -ETIMEDOUT) {
            away[group] = true;
            rc = 0;
        }
        *ret_missing |= away[group];
    }
    locks_waiting(v, ret);
    g_array_sort(ret, by_file);
    return rc;
}
