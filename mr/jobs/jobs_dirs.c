/* SPDX-License-Identifier: Apache-2.0 */
/* Which directories are jobs': the records of the cluster say so, wherever they have been moved. */
#include "mr/jobs/jobs_impl.h"

#include "cluster/base/clock.h"

#define DIRS_MS 1000

int jobs_state(struct jobs_overlay *o, struct state *ret)
{
    return state_init(ret, volume_client(o->v), volume_cancel());
}

void jobs_note_dir(struct jobs_overlay *o, fs_ino ino)
{
    pthread_mutex_lock(&o->lock);
    g_hash_table_add(o->dirs, g_memdup2(&ino, sizeof ino));
    pthread_mutex_unlock(&o->lock);
}

int jobs_find_dir(struct jobs_overlay *o, struct arena *a, fs_ino dir, char **ret_name,
                  uint64_t *ret_epoch)
{
    struct state st;
    struct bytes v;
    uint64_t version;
    int rc = jobs_state(o, &st);
    if (rc == 0)
        rc = state_get(&st, a, key_dir(a, dir), &v, &version);
    if (rc == 0 && (!version || v.n < 9))
        rc = -ERR_NOT_FOUND;
    if (rc < 0)
        return jobs_errno(rc);
    *ret_epoch = get_le64(v.p);
    *ret_name = arena_printf(a, "%.*s", (int)(v.n - 8), (const char *)v.p + 8);
    return 0;
}

static int read_dirs(struct jobs_overlay *o)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct bytes lo, hi;
    struct state st;
    struct state_pair *p;
    size_t n;
    int rc = jobs_state(o, &st);
    if (rc < 0)
        return rc;
    key_registry_range(&a, 'd', &lo, &hi);
    rc = state_scan(&st, &a, lo, hi, &p, &n);
    if (rc < 0)
        return rc;
    pthread_mutex_lock(&o->lock);
    g_hash_table_remove_all(o->dirs);
    for (size_t i = 0; i < n; i++) {
        uint64_t ino =
            p[i].key.n == KEY_REGISTRY_HEAD + 8 ? get_be64(p[i].key.p + KEY_REGISTRY_HEAD) : 0;
        g_hash_table_add(o->dirs, g_memdup2(&ino, sizeof ino));
    }
    o->dirs_ms = clock_mono_ms();
    pthread_mutex_unlock(&o->lock);
    return 0;
}

bool jobs_lists_dir(struct jobs_overlay *o, fs_ino dir)
{
    pthread_mutex_lock(&o->lock);
    bool found = g_hash_table_contains(o->dirs, &dir);
    bool old = clock_mono_ms() - o->dirs_ms > DIRS_MS;
    pthread_mutex_unlock(&o->lock);
    if (!old || read_dirs(o) < 0)
        return found;
    pthread_mutex_lock(&o->lock);
    found = g_hash_table_contains(o->dirs, &dir);
    pthread_mutex_unlock(&o->lock);
    return found;
}
