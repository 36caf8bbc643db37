/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/own_snapshot.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>
#include "cluster/client/snapshots.h"
#include "mr/stage.h"

#define JOB_SHOWN_MAX 70 /* so that the name fits */
#define RANDOM_DIGITS 8

/* A job's name may have two dots in a row. */
char *own_snapshot_prefix(struct bytes job, uint64_t epoch, uint32_t uid)
{
    char *prefix = g_strdup_printf("job-%.*s-%" PRIu64 "-u%u-", (int)MIN(job.n, JOB_SHOWN_MAX),
                                   (const char *)job.p, run_of(epoch), uid);
    return g_strdelimit(prefix, ".", '_');
}

struct snapshot_share own_snapshot_share(const struct snapshot_catalog *c, uint32_t uid)
{
    struct snapshot_share s = {.taken = snapshot_count(c, SNAPSHOT_JOB)};
    g_autofree char *mark = g_strdup_printf("-u%u-", uid);
    const size_t tail = strlen(mark) + RANDOM_DIGITS;
    for (const struct snapshot_info *x = c->all; x < c->all + c->n; x++) {
        size_t n = strlen(x->name);
        s.own += x->kind == SNAPSHOT_JOB && n > tail && g_str_has_prefix(x->name + n - tail, mark);
    }
    s.free = MIN(SNAPSHOT_JOBS_MAX - MIN(s.taken, SNAPSHOT_JOBS_MAX), SNAPSHOTS_MAX - c->n);
    return s;
}

int own_snapshot_check(struct state *st, uint64_t number, struct bytes name)
{
    g_autofree struct snapshot_catalog *c = g_new(struct snapshot_catalog, 1);
    int rc = snapshots_list(st->client, st->patience_ms, st->cancel, c, NULL);
    if (rc < 0)
        return rc;
    const struct snapshot_info *s = snapshot_by_number(c, number);
    return s && bytes_eq(bytes_str(s->name), name) ? 0 : -ERR_NOT_FOUND;
}

int own_snapshot_remove(struct state *st, const struct job_record *j)
{
    int rc = j->snapshot ? own_snapshot_check(st, j->snapshot, j->snapshot_name) : -ERR_NOT_FOUND;
    if (rc == 0)
        rc = snapshots_remove(st->client, j->snapshot, st->cancel, NULL);
    return rc == -ERR_NOT_FOUND ? 0 : rc;
}
