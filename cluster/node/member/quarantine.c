/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/quarantine.h"
#include "cluster/node/member/membership.h"

static const char *const file_names[] = {
    [QUARANTINE_REFUSED] = "refused",
    [QUARANTINE_DIVERGED] = "diverged",
};

static int explain(enum quarantine_reason reason, const char *dir, uint32_t node,
                   struct errmsg *msg)
{
    if (reason == QUARANTINE_REFUSED)
        return errmsg_set(
            msg, -ERR_WRONG_CLUSTER,
            "data directory %s is new, but the cluster knows n%u with another one: is "
            "the right disk mounted? If its data is lost: raftfsctl node replace n%u "
            "nID=HOST:PORT, with a new ID; if that of most nodes is, see "
            "raftfsctl-rescue(8)",
            dir, node, node);
    return errmsg_set(
        msg, -ERR_WRONG_CLUSTER,
        "a leader contradicts what n%u has committed, so data directory %s may have "
        "writes that the other nodes lost: were they started from empty directories or "
        "old copies? Keep this one, and see raftfs-troubleshooting(7)",
        node, dir);
}

void quarantine_enter(struct node *n, enum quarantine_reason reason)
{
    if (n->removed)
        return;
    struct disk *d = n->env.disk;
    const char *dir = n->config.data_dir;
    const char *path = arena_printf(&n->memory, "%s/%s", dir, file_names[reason]);
    struct disk_file *f;
    int err = d->ops->open(d, path, DISK_CREATE, &f);
    if (err == 0) {
        d->ops->close(f);
        err = d->ops->sync_dir(d, dir);
    }
    if (err < 0)
        node_log(n, LOG_ERROR, "write %s: %s; do not start this node again", path, err_text(err));
    struct errmsg msg;
    (void)explain(reason, dir, n->config.id, &msg);
    membership_end_as(n, msg.text);
}

int quarantine_check(struct disk *d, const char *data_dir, uint32_t node, struct errmsg *msg)
{
    for (size_t i = 0; i < ARRAY_LEN(file_names); i++) {
        g_autofree char *path = g_strdup_printf("%s/%s", data_dir, file_names[i]);
        struct disk_stat st;
        if (d->ops->stat(d, path, &st) == 0)
            return explain((enum quarantine_reason)i, data_dir, node, msg);
    }
    return 0;
}
