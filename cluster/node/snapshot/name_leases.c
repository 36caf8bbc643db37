/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/snapshot/name_leases.h"

void name_leases_init(struct name_leases *l, uint64_t now)
{
    *l = (struct name_leases){.until =
                                  g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free),
                              .inherited = now + SNAPSHOT_NAME_LEASE_MS};
}

void name_leases_finish(struct name_leases *l)
{
    g_hash_table_destroy(l->until);
}

static gboolean has_expired(void *name UNUSED, void *until, void *now)
{
    return *(const uint64_t *)until <= *(const uint64_t *)now;
}

void name_leases_grant(struct name_leases *l, const struct snapshot_catalog *c, uint64_t now)
{
    const uint64_t until = now + SNAPSHOT_NAME_LEASE_MS;

    g_hash_table_foreach_remove(l->until, has_expired, &now);
    for (unsigned i = 0; i < c->n; i++)
        if (c->all[i].kind != SNAPSHOT_JOB)
            g_hash_table_insert(l->until, g_strdup(c->all[i].name),
                                g_memdup2(&until, sizeof(until)));
}

uint64_t name_leases_expiry(const struct name_leases *l, const char *name)
{
    const uint64_t *until = g_hash_table_lookup(l->until, name);
    return until ? *until : l->inherited;
}
