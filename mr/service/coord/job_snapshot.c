/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/job_snapshot.h"

#include "cluster/base/clock.h"
#include "mr/own_snapshot.h"
#include "mr/service/coord/incremental.h"

/* A scan waits for all delegations in its range, however few keys it asks for. */
int job_snapshot_recall_all(struct client *client, unsigned patience_ms,
                            struct client_cancel *cancel)
{
    int rc = 0;
    for (uint16_t shard = 0; shard < client_shards(client) && rc == 0; shard++) {
        struct txn t CLEANUP(txn_finish) = {0};
        uint8_t lo[3] = {0}, hi[3] = {[2] = UINT8_MAX};
        put_be16(lo, shard);
        put_be16(hi, shard);
        txn_scan(&t, bytes_of(lo, sizeof lo), bytes_of(hi, sizeof hi), 1, true);
        rc = txn_run(client, &t, patience_ms, cancel);
    }
    return rc;
}

/* Whether some job will give a snapshot back. */
static bool jobs_have_some(struct client *client, struct client_cancel *cancel)
{
    g_autofree struct snapshot_catalog *c = g_new(struct snapshot_catalog, 1);
    return snapshots_list(client, SNAPSHOT_TAKE_MS, cancel, c, NULL) < 0 ||
           snapshot_count(c, SNAPSHOT_JOB) > 0 || c->n < SNAPSHOTS_MAX;
}

int job_snapshot_take(struct client *client, const char *job, uint64_t epoch, uint32_t uid,
                      struct client_cancel *cancel, struct snapshot_info *ret, struct errmsg *msg)
{
    struct errmsg why = {0};
    g_autofree char *prefix = own_snapshot_prefix(bytes_str(job), epoch, uid);
    g_autofree char *name = g_strdup_printf("%s%08x", prefix, g_random_int()); /* for each try */
    int rc = snapshots_take(client, name, SNAPSHOT_JOB, cancel, ret, &why);
    if (rc == 0 || rc == -ERR_CANCELED)
        return rc;
    if (rc == -ERR_TOO_BIG && jobs_have_some(client, cancel))
        return errmsg_set(msg, -ERR_BUSY, "snapshot: %s", why.text);
    return errmsg_set(msg, -ERR_CONFIG,
                      "snapshot: none can be taken: %s (try again later, or remove this key)",
                      why.text);
}

/* --- renewing --------------------------------------------------------------------------------- */

struct renewal {
    char name[SNAPSHOT_NAME_MAX + 1];
    uint64_t until_ms;
};

GArray *job_snapshot_renewals(void)
{
    return g_array_new(FALSE, FALSE, sizeof(struct renewal));
}

int job_snapshot_renew(struct coord *c, uint64_t number, struct bytes name)
{
    uint64_t now = clock_mono_ms();
    for (guint i = c->renewals->len; i-- > 0;) {
        const struct renewal *r = &g_array_index(c->renewals, struct renewal, i);
        if (r->until_ms <= now)
            g_array_remove_index_fast(c->renewals, i);
        else if (bytes_eq(bytes_str(r->name), name))
            return 0;
    }
    int rc = own_snapshot_check(&c->state, number, name);
    if (rc == 0)
        rc = snapshots_renew(c->state.client, number, &c->cancel, NULL);
    if (rc < 0)
        return rc;
    struct renewal r = {.until_ms = now + MIN(c->s->o.lease_ms, SNAPSHOT_JOB_LEASE_MS / 10)};
    memcpy(r.name, name.p, name.n); /* it fits: the catalog has it */
    g_array_append_val(c->renewals, r);
    return 0;
}

/* --- the job's record ------------------------------------------------------------------------- */

void job_snapshot_adopt(struct coord *c, struct coord_job *j, const struct snapshot_info *s)
{
    if (!s->number)
        return;
    j->rec.snapshot = s->number;
    j->rec.snapshot_name = bytes_str(arena_strdup(&c->arena, s->name));
}

static int release(struct coord *c, struct coord_job *j)
{
    int rc = own_snapshot_remove(&c->state, &j->rec);
    j->rec.snapshot = 0;
    return rc < 0 ? rc : coord_store(c, j);
}

int job_snapshot_step(struct coord *c, struct coord_job *j)
{
    if (!j->rec.snapshot || j->rec.state == JOB_COMMITTING)
        return 0;
    int rc;
    if (j->rec.state == JOB_QUEUED && incremental_replaces(j))
        rc = release(c, j);
    else if ((rc = job_snapshot_renew(c, j->rec.snapshot, j->rec.snapshot_name)) != -ERR_NOT_FOUND)
        return rc;
    else
        rc = incremental_fail(c, j,
                              arena_printf(&c->arena,
                                           "snapshot: %.*s was removed, or has expired, while the "
                                           "job ran (submit the job again)",
                                           (int)j->rec.snapshot_name.n,
                                           (const char *)j->rec.snapshot_name.p));
    return rc < 0 ? rc : -ERR_FAILED;
}
