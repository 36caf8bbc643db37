/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/backup_snapshot.h"

#include "cluster/base/periodic.h"
#include "cluster/base/proto/counters.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/answers.h"

#define WATCH_MS     1000
#define ASK_MS       2000
#define ROOM_PERCENT 10 /* with less, health calls a disk nearly full */

struct disk_room {
    uint32_t node; /* 0: unused */
    uint64_t most; /* bytes, since the snapshot was taken */
};

struct backup_snapshot {
    struct client *client;
    struct snapshot_info info;
    struct periodic watcher;
    struct disk_room rooms[NODES_MAX]; /* the watcher's */
    _Atomic uint32_t full_node;
};

/* As for a moment, half of the room must have gone: a disk that merely stays nearly full is no reason to give up. */
static bool is_filling(struct backup_snapshot *s, const struct answer *a)
{
    const uint64_t total = counter_value(&a->reply, COUNTER_disk_total, 0);
    const uint64_t room = counter_value(&a->reply, COUNTER_disk_room, UINT64_MAX);
    if (total == 0 || room > total)
        return false;
    for (struct disk_room *r = s->rooms; r < s->rooms + NODES_MAX; r++)
        if (r->node == a->node || r->node == 0) {
            *r = (struct disk_room){a->node, MAX(r->most, room)};
            return room <= total / 100 * ROOM_PERCENT && room < r->most / 2;
        }
    return false;
}

static void check_disks(struct backup_snapshot *s)
{
    struct answers answers CLEANUP(answers_finish) = {0};
    answers_ask(s->client, ASK_MS, &answers);
    for (unsigned i = 0; i < answers.n; i++)
        if (is_filling(s, &answers.all[i]))
            s->full_node = answers.all[i].node;
}

/* A request that fails is repeated by the next call. */
static unsigned watch(void *ctx)
{
    struct backup_snapshot *s = ctx;
    check_disks(s);
    if (s->full_node)
        (void)!snapshots_remove(s->client, s->info.number, NULL, NULL);
    else
        (void)!snapshots_renew(s->client, s->info.number, NULL, NULL);
    return WATCH_MS;
}

int backup_snapshot_create(struct client *c, struct backup_snapshot **ret, struct errmsg *msg)
{
    struct backup_snapshot *CLEANUP(backup_snapshot_destroy) s = g_new0(struct backup_snapshot, 1);
    g_autofree char *name = g_strdup_printf("backup-%08x", g_random_int());
    s->client = c;
    check_disks(s);
    int err = snapshots_take(c, name, SNAPSHOT_JOB, NULL, &s->info, msg);
    if (err < 0)
        return err;
    if (periodic_start(&s->watcher, watch, s, WATCH_MS) < 0)
        return errmsg_set(msg, -ERR_NO_MEMORY, "cannot start a thread");
    *ret = TAKE(s);
    return 0;
}

void backup_snapshot_destroy(struct backup_snapshot *s)
{
    struct errmsg msg = {""};
    if (!s)
        return;
    periodic_stop(&s->watcher);
    if (s->info.number && snapshots_remove(s->client, s->info.number, NULL, &msg) < 0)
        (void)ctl_error("backup: cannot remove snapshot \"%s\": %s; it expires by itself",
                        s->info.name, msg.text);
    g_free(s);
}

const struct snapshot_info *backup_snapshot_info(const struct backup_snapshot *s)
{
    return &s->info;
}

uint32_t backup_snapshot_full_node(const struct backup_snapshot *s)
{
    return s->full_node;
}
