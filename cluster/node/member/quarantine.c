/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/member/quarantine.h"
#include "cluster/node/member/membership.h"

#define ASIDE_DIR "refused.d"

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

static bool has(struct disk *d, const char *dir, const char *name)
{
    g_autofree char *path = g_strdup_printf("%s/%s", dir, name);
    struct disk_stat st;
    return d->ops->stat(d, path, &st) == 0;
}

static int move_durably(struct disk *d, const char *from_dir, const char *to_dir, const char *name)
{
    g_autofree char *from = g_strdup_printf("%s/%s", from_dir, name);
    g_autofree char *to = g_strdup_printf("%s/%s", to_dir, name);
    int err = d->ops->rename(d, from, to);
    if (err == 0)
        err = d->ops->sync_dir(d, to_dir);
    return err < 0 ? err : d->ops->sync_dir(d, from_dir);
}

int quarantine_set_aside(struct disk *d, const char *data_dir, uint64_t incarnation,
                         struct errmsg *msg)
{
    /* The mark goes last, so that a directory that is half moved does not start. */
    const char *mark = file_names[QUARANTINE_REFUSED];
    const char *const names[] = {"incarnation", "members", "lives", "wal", "groups", mark};
    if (!has(d, data_dir, mark))
        return 0;
    g_autofree char *parent = g_strdup_printf("%s/" ASIDE_DIR, data_dir);
    g_autofree char *to = g_strdup_printf("%s/%016" G_GINT64_MODIFIER "x", parent, incarnation);
    int err = d->ops->make_dir(d, parent);
    if (err == 0)
        err = d->ops->make_dir(d, to);
    if (err == 0)
        err = d->ops->sync_dir(d, parent);
    for (size_t i = 0; i < ARRAY_LEN(names) && err == 0; i++)
        if (has(d, data_dir, names[i]))
            err = move_durably(d, data_dir, to, names[i]);
    if (err < 0)
        return errmsg_set(msg, err,
                          "move the refused files to %s: %s; move %s away before you restore it",
                          to, err_text(err), data_dir);
    return 0;
}

int quarantine_check(struct disk *d, const char *data_dir, uint32_t node, struct errmsg *msg)
{
    for (size_t i = 0; i < ARRAY_LEN(file_names); i++)
        if (has(d, data_dir, file_names[i]))
            return explain((enum quarantine_reason)i, data_dir, node, msg);
    if (has(d, data_dir, ASIDE_DIR) && !has(d, data_dir, "groups"))
        return explain(QUARANTINE_REFUSED, data_dir, node, msg);
    return 0;
}
