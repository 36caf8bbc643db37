/* SPDX-License-Identifier: Apache-2.0 */
/* Takes, removes, finds and lists snapshots through a volume. */
#include "cluster/base/clock.h"
#include "cluster/client/snapshots.h"
#include "fs/data/data.h"
#include "fs/snapshot_pool.h"

/* For how long a name is found without a request. The margin is for clocks that run at different rates. */
#define CATALOG_NS (SNAPSHOT_NAME_LEASE_MS * UINT64_C(960000))

static int errno_of(int err)
{
    return err == -ERR_TOO_BIG ? -EMLINK : -err_errno(err);
}

/* --- the cached catalog ----------------------------------------------------------------------- */

/* Replaces it, unless it is newer than since_ns. c NULL: it is outdated. */
static void cache_catalog(struct snapshot_pool *p, const struct snapshot_catalog *c,
                          uint64_t since_ns)
{
    pthread_mutex_lock(&p->lock);
    if (since_ns >= p->catalog_ns) {
        g_free(p->catalog);
        p->catalog = c ? g_memdup2(c, sizeof(*c)) : NULL;
        p->catalog_ns = since_ns;
        p->catalog_in_use = false;
    }
    if (c) {
        p->changed_ns = MAX(p->changed_ns, c->changed);
        snapshot_pool_drop_removed(p, c);
    }
    pthread_mutex_unlock(&p->lock);
}

/* Fetches the catalog from the cluster, and caches it. The caller frees *ret with g_free. */
static int read_catalog(struct volume *v, struct snapshot_catalog **ret)
{
    g_autofree struct snapshot_catalog *c = g_new0(struct snapshot_catalog, 1);
    uint64_t since_ns = clock_boot_ns();
    int err = snapshots_list(v->client, volume_timeout_ms(), volume_cancel(), c, NULL);
    if (err)
        return -err_errno(err);
    cache_catalog(v->snapshots, c, since_ns);
    *ret = TAKE(c);
    return 0;
}

static bool find_in(const struct snapshot_catalog *c, const char *name, struct snapshot_info *ret)
{
    const struct snapshot_info *s = snapshot_by_name(c, name);
    if (!s || s->kind == SNAPSHOT_JOB)
        return false;
    *ret = *s;
    return true;
}

static int find_uncached(struct volume *v, const char *name, struct snapshot_info *ret)
{
    g_autofree struct snapshot_catalog *c = NULL;
    int rc = read_catalog(v, &c);
    if (rc)
        return rc;
    return find_in(c, name, ret) ? 0 : -ENOENT;
}

static bool is_valid(const struct snapshot_pool *p)
{
    return p->catalog && clock_boot_ns() < p->catalog_ns + CATALOG_NS;
}

int volume_find_snapshot(struct volume *v, const char *name, struct snapshot_info *ret)
{
    struct snapshot_pool *p = v->snapshots;
    pthread_mutex_lock(&p->lock);
    bool found = is_valid(p) && find_in(p->catalog, name, ret);
    p->catalog_in_use |= found;
    pthread_mutex_unlock(&p->lock);
    return found ? 0 : find_uncached(v, name, ret);
}

/* A kernel asks for the attributes of .snap on each path through it, which must not cost a request each time. */
int volume_snapshots_changed(struct volume *v, uint64_t *ret_ns)
{
    struct snapshot_pool *p = v->snapshots;
    g_autofree struct snapshot_catalog *c = NULL;
    pthread_mutex_lock(&p->lock);
    bool cached = is_valid(p) && p->catalog_in_use;
    pthread_mutex_unlock(&p->lock);
    int rc = cached ? 0 : read_catalog(v, &c);
    if (rc)
        return rc;
    pthread_mutex_lock(&p->lock);
    *ret_ns = p->changed_ns;
    pthread_mutex_unlock(&p->lock);
    return 0;
}

/* --- listing ---------------------------------------------------------------------------------- */

/* Asks n snapshots at once whether they have the inode, and appends those that do. */
static int add_containing(struct volume *v, fs_ino ino, const struct snapshot_info *all, unsigned n,
                          GArray *ret)
{
    struct txn txns[TXNS_IN_FLIGHT] = {0};
    unsigned started = 0;
    int first = 0;
    while (started < n && first == 0) {
        struct txn *t = &txns[started];
        txn_exists(t, KEY(key_inode(ino)));
        t->snapshot = all[started].number;
        first = volume_start(v, t, 0);
        started += first == 0;
    }
    for (unsigned i = 0; i < started; i++) {
        int rc = volume_wait(v, &txns[i], 0);
        if (rc == 0)
            g_array_append_val(ret, all[i]);
        if (first == 0 && rc < 0 && rc != -ESTALE)
            first = rc;
    }
    for (unsigned i = 0; i < n; i++)
        txn_finish(&txns[i]);
    return first;
}

int volume_list_snapshots(struct volume *v, fs_ino dir, uint64_t after, struct snapshot_info **ret,
                          size_t *ret_n)
{
    g_autofree struct snapshot_catalog *c = NULL;
    int rc = read_catalog(v, &c);
    if (rc)
        return rc;
    unsigned n = 0;
    for (unsigned i = 0; i < c->n; i++)
        if (c->all[i].kind != SNAPSHOT_JOB && c->all[i].number > after)
            c->all[n++] = c->all[i];
    g_autoptr(GArray) found = g_array_new(FALSE, FALSE, sizeof(struct snapshot_info));
    if (dir == FS_ROOT)
        g_array_append_vals(found, c->all, n);
    for (unsigned i = 0; dir != FS_ROOT && i < n && rc == 0; i += TXNS_IN_FLIGHT)
        rc = add_containing(v, dir, c->all + i, MIN(n - i, TXNS_IN_FLIGHT), found);
    if (rc == 0)
        *ret = g_array_steal(found, ret_n);
    return rc;
}

/* --- changes ---------------------------------------------------------------------------------- */

int volume_take_snapshot(struct volume *v, const char *name, unsigned kind,
                         struct snapshot_info *ret)
{
    if (v->read_only)
        return -EROFS;
    if (snapshot_name_check(bytes_str(name), kind, NULL))
        return -EINVAL;
    int rc = data_sync_all(v);
    if (rc)
        return rc;
    int err = snapshots_take(v->client, name, (enum snapshot_kind)kind, volume_cancel(), ret, NULL);
    cache_catalog(v->snapshots, NULL, clock_boot_ns()); /* it may have the name's last snapshot */
    return errno_of(err);
}

int volume_remove_snapshot(struct volume *v, const char *name)
{
    struct snapshot_pool *p = v->snapshots;
    struct snapshot_info s;
    int rc = v->read_only ? -EROFS : find_uncached(v, name, &s);
    if (rc)
        return rc;
    int err = snapshots_remove(v->client, s.number, volume_cancel(), NULL);
    cache_catalog(p, NULL, clock_boot_ns());
    if (err)
        return errno_of(err);
    pthread_mutex_lock(&p->lock);
    snapshot_pool_drop(p, s.number);
    pthread_mutex_unlock(&p->lock);
    return 0;
}
