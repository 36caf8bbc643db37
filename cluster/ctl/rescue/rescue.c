/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/rescue/rescue.h"

#include <inttypes.h>
#include <string.h>
#include "cluster/base/level.h"
#include "cluster/base/placement/capacity.h"
#include "cluster/base/search.h"
#include "cluster/base/settings.h"
#include "cluster/ctl/rescue/rescue_replica.h"
#include "cluster/kv/meta/certs.h"
#include "cluster/kv/retained.h"
#include "cluster/kv/snapshot/marks.h"
#include "cluster/kv/shard/rescue.h"
#include "cluster/kv/meta/records.h"
#include "cluster/kv/meta/snapshot_catalog.h"
#include "cluster/raft/raft.h"
#include "cluster/store/state/dir.h"
#include "cluster/store/wal/inspect.h"
#include "cluster/store/wal/salvage.h"

/* No lost leader had a term so far ahead of those that this node has heard of, although elections without
 * it may each have skipped thousands (raft_skip_terms). */
#define TERMS_AHEAD (UINT64_C(1) << 24)

/* Where files have the next mount number (fs/schema/schema.h), from which inode numbers are made. Mounts may
 * have taken some that this node has not heard of, while it has files that they made. */
#define MOUNTS_KEY   bytes_of("\0\0Vm", 4)
#define MOUNTS_AHEAD (UINT64_C(1) << 16)

/* If there are quotas, this key makes the first mount count their usage again (fs/schema/quota_rows.h). */
#define QUOTAS_LO   bytes_of("\0\0VQ", 4)
#define QUOTAS_HI   bytes_of("\0\0VR", 4)
#define RECOUNT_KEY bytes_of("\0\0Vu", 4)

/* The lost nodes may have taken snapshots that this one knows only by their numbers, in jobs' records. */
#define SNAPSHOTS_AHEAD (UINT64_C(1) << 20)

struct rescuer {
    const char *from, *to;
    uint32_t self;
    const struct cluster_init_node *voters; /* of the new cluster */
    unsigned n_voters;
    uint16_t shards;
    struct disk *disk;
    struct wal_recovery log;
    struct rescue_replica all[GROUPS_MAX + 1]; /* group 0 comes first */
    unsigned n;
    struct rescue_report *report;
    /* Shards are served elsewhere than the latest configuration of group 0 says, or were moving, or
     * others have heard of a later one. */
    bool mended;
};

#define RUN(R, CMD, NAME, ...)                                                                     \
    ({                                                                                             \
        CLEANUP(enc_finish) struct enc e_ = {0};                                                   \
        const struct msg_##NAME m_ = {__VA_ARGS__};                                                \
        enc_##NAME(&e_, &m_);                                                                      \
        rescue_replica_run(R, CMD, enc_view(&e_));                                                 \
    })

static struct rescue_replica *find(struct rescuer *r, uint32_t gid)
{
    for (unsigned i = 0; i < r->n; i++)
        if (r->all[i].gid == gid)
            return &r->all[i];
    return NULL;
}

/* --- the replicas ----------------------------------------------------------------------------- */

static const struct wal_group *logged(const struct rescuer *r, uint32_t gid)
{
    for (size_t i = 0; i < r->log.n_groups; i++)
        if (r->log.groups[i].gid == gid)
            return &r->log.groups[i];
    return NULL;
}

static bool has_vote(const struct rescuer *r, const struct rescue_replica *g)
{
    struct raft_conf conf;
    uint64_t index;
    struct bytes data = kv_conf(g->kv, &index);
    if (index > 0 && raft_conf_decode(data, &conf) == 0)
        return ids_have(conf.voters, conf.n_voters, r->self);
    const struct kv_group *row = g->gid ? kv_group(r->all[0].kv, g->gid) : NULL;
    return g->gid == 0 || (row && ids_have(row->members, row->n_members, r->self));
}

static int open_replica(struct rescuer *r, uint32_t gid, struct errmsg *msg)
{
    const struct wal_group *log = logged(r, gid);
    struct rescue_replica *g = &r->all[r->n];
    g_autofree char *from = g_strdup_printf("%s/groups/%" PRIu32, r->from, gid),
                    *to = g_strdup_printf("%s/groups/%" PRIu32, r->to, gid);
    int err = rescue_replica_open(gid, r->shards, from, to, log, g, msg);
    if (err < 0)
        return err;
    r->n++;
    r->report->patched_files += g->n_patched_files;
    r->report->damaged_values += g->n_damaged_values;
    r->report->groups[r->report->n_groups++] = (struct rescue_group){
        .gid = gid,
        .found = g->found,
        .votes = has_vote(r, g),
        .suspect = log && (log->suspect || log->damaged || g->index < log->start_index),
        .from_aside = g->from_aside,
        .index = g->index,
        .term = g->term,
        .time = g->time,
    };
    return 0;
}

/* Group 0, then those that it knows: with a replica here, or needed. */
static int open_all(struct rescuer *r, struct errmsg *msg)
{
    unsigned count = 0;
    uint64_t index;
    int err = open_replica(r, 0, msg);
    if (err == 0 && !r->all[0].found)
        err = errmsg_set(msg, -ERR_NOT_FOUND,
                         "%s has no replica of group 0, which is needed to find any file: try the "
                         "directory of another node",
                         r->from);
    const struct kv_group *rows = err == 0 ? kv_groups(r->all[0].kv, &count, &index) : NULL;
    for (unsigned i = 0; i < count && err == 0; i++) {
        g_autofree char *dir = g_strdup_printf("%s/groups/%" PRIu32, r->from, rows[i].gid);
        if (kv_config_needs(r->all[0].kv, rows[i].gid) || g_file_test(dir, G_FILE_TEST_IS_DIR))
            err = open_replica(r, rows[i].gid, msg);
    }
    return err;
}

/* --- members and sessions --------------------------------------------------------------------- */

static void add_other(struct rescuer *r, uint32_t id)
{
    struct rescue_report *to = r->report;
    const struct kv_node *known = kv_node(r->all[0].kv, id);
    unsigned i = to->n_others;
    for (unsigned k = 0; k < r->n_voters; k++)
        if (r->voters[k].id == id)
            return;
    if (id == 0 || (known && known->state == NODE_REMOVED) || i == NODES_MAX)
        return;
    for (unsigned k = 0; k < i; k++)
        if (to->others[k] == id)
            return;
    for (; i > 0 && to->others[i - 1] > id; i--)
        to->others[i] = to->others[i - 1];
    to->others[i] = id;
    to->n_others++;
}

static void find_others(struct rescuer *r, const struct identity *id)
{
    const struct kv *kv = r->all[0].kv;
    struct raft_conf conf = {0};
    unsigned count;
    uint64_t index;
    struct bytes data = kv_conf(kv, &index);
    if (index > 0 && raft_conf_decode(data, &conf) < 0)
        conf = (struct raft_conf){0};
    for (unsigned i = 0; i < conf.n_voters; i++)
        add_other(r, conf.voters[i]);
    for (unsigned i = 0; i < conf.n_learners; i++)
        add_other(r, conf.learners[i]);
    for (unsigned i = 0; i < id->n_voters; i++)
        add_other(r, id->voters[i]);
    const struct kv_node *nodes = kv_nodes(kv, &count, &index);
    for (unsigned i = 0; i < count; i++)
        add_other(r, nodes[i].id);
    const struct kv_met *met = kv_met_all(kv, &count, &index);
    for (unsigned i = 0; i < count; i++)
        add_other(r, met[i].id);
}

static void collect_session(void *arg, uint64_t client, struct bytes name)
{
    g_array_append_val((GArray *)arg, client);
}

static void collect_ended(GArray *clients, const struct session_events *ended)
{
    for (guint i = 0; i < ended->all->len; i++)
        g_array_append_val(clients, g_array_index(ended->all, struct session_event, i).client);
}

static int close_sessions(struct rescue_replica *g0)
{
    g_autoptr(GArray) clients = g_array_new(FALSE, FALSE, sizeof(uint64_t));
    int err = 0;
    kv_each_session(g0->kv, collect_session, clients);
    collect_ended(clients, kv_timed_out(g0->kv));
    collect_ended(clients, kv_retained(g0->kv));
    for (guint i = 0; i < clients->len && err == 0; i++)
        err = RUN(g0, KV_CMD_SESSION_CLOSE, session_close,
                  .client = g_array_index(clients, uint64_t, i));
    return err;
}

static bool is_about_old_cluster(struct bytes name)
{
    if (bytes_eq(name, bytes_str(BALANCE_MODE_RECORD)) ||
        bytes_eq(name, bytes_str(LEVEL_HOLD_RECORD)) ||
        bytes_has_prefix(name, bytes_str(SETTING_RECORDS)))
        return false;
    return !bytes_has_prefix(name, bytes_str(SNAPSHOT_RECORDS)) ||
           bytes_eq(name, bytes_str(SNAPSHOT_FAILURE_RECORD));
}

/* Removes the records about the old cluster's backups, scrubs and nodes. Snapshots and settings
 * stay. */
static int remove_records(struct rescue_replica *g0)
{
    const struct kv_record *all;
    int err = 0;
    for (unsigned n = records_with_prefix(kv_record_table(g0->kv), BYTES_NONE, &all);
         n > 0 && err == 0; n--) {
        (void)records_with_prefix(kv_record_table(g0->kv), BYTES_NONE, &all);
        if (is_about_old_cluster(all[n - 1].name))
            err = RUN(g0, KV_CMD_RECORD, record_set, .name = all[n - 1].name, .expect = RECORD_ANY);
    }
    return err;
}

/* The new cluster has another authority, so the listed certificates are useless. */
static int unlist_certs(struct rescue_replica *g0)
{
    int err = 0;
    while (err == 0 && kv_certs(g0->kv)->all->len > 0) {
        struct client_cert gone = {.key = certs_page(kv_certs(g0->kv), 0).certs->key};
        err = RUN(g0, KV_CMD_CERTS, cert_register, .n_certs = 1, .certs = &gone);
    }
    return err;
}

static int settle_members(struct rescuer *r)
{
    struct rescue_replica *g0 = &r->all[0];
    struct group_member members[VOTERS_MAX];
    struct raft_conf conf = {0};
    int err = 0;
    for (unsigned i = 0; i < r->n_voters; i++) {
        unsigned k = conf.n_voters++; /* ascending */
        for (; k > 0 && conf.voters[k - 1] > r->voters[i].id; k--)
            conf.voters[k] = conf.voters[k - 1];
        conf.voters[k] = r->voters[i].id;
    }
    for (unsigned i = 0; i < r->n_voters; i++)
        members[i] = (struct group_member){conf.voters[i]};
    for (unsigned i = 0; i < r->n && err == 0; i++)
        err = rescue_replica_set_conf(&r->all[i], &conf);
    for (unsigned i = 0; i < r->report->n_others && err == 0; i++)
        err =
            RUN(g0, KV_CMD_NODE, node_record, .node = r->report->others[i], .state = NODE_REMOVED);
    for (unsigned i = 0; i < r->n_voters && err == 0; i++)
        err = RUN(g0, KV_CMD_MEMBER, node_record, .node = r->voters[i].id, .state = NODE_MEMBER,
                  .address = bytes_str(r->voters[i].address));
    for (unsigned i = 1; i < r->n && err == 0; i++) {
        err = RUN(g0, KV_CMD_HOME, group_home, .gid = r->all[i].gid, .n_members = r->n_voters,
                  .members = members);
        if (err == 0)
            err = RUN(g0, KV_CMD_HELD, group_home, .gid = r->all[i].gid, .n_members = r->n_voters,
                      .members = members);
    }
    if (err == 0)
        err = remove_records(g0);
    if (err == 0)
        err = unlist_certs(g0);
    return err < 0 ? err : close_sessions(g0);
}

/* --- transactions ----------------------------------------------------------------------------- */

/* Commits a prepared transaction if its coordinator's group has decided so, and otherwise aborts
 * it. */
static int end_prepared(struct rescuer *r, struct rescue_replica *g, const struct txid *id)
{
    const struct rescue_replica *coordinator = find(r, id->gid);
    const struct kv_decision *d = coordinator ? kv_decision(coordinator->kv, id) : NULL;
    return RUN(g, KV_CMD_OUTCOME, outcome, .gid = id->gid, .term = id->term, .n = id->n,
               .commit = d != NULL, .time = d ? d->time : 0);
}

/* Later a group may have lost the shards for which it has prepared something. */
static int settle_transactions(struct rescuer *r)
{
    int err = 0;
    for (unsigned i = 0; i < r->n; i++) {
        unsigned n;
        const struct txn_record *const *all = kv_records(r->all[i].kv, &n);
        for (unsigned k = 0; k < n && err == 0; k++)
            if (all[k]->fate == FATE_PREPARED)
                err = end_prepared(r, &r->all[i], &all[k]->id);
    }
    return err;
}

/* --- shards ----------------------------------------------------------------------------------- */

/* How new the group's copy of the shard is; 0: it has no whole one. Once the old owner has frozen a
 * shard, both have the same, until the new one serves it. A replica of the old owner that has not
 * heard of the freeze may lack what was written before it. */
static uint64_t newness(const struct rescue_replica *g, unsigned shard)
{
    const struct kv_shard *s = kv_shard(g->kv, shard);
    switch (s->state) {
    case SHARD_OWNED:
        return 4 * s->num + 3;
    case SHARD_FROZEN:
        return 4 * s->num + 2;
    case SHARD_STAGING:
        return s->cursor.n == 0 ? 4 * s->num + 1 : 0;
    case SHARD_MOVING:
    case SHARD_CLOSING:
        return 4 * s->num;
    case SHARD_FOREIGN:
    case SHARD_DELETING:
        break;
    }
    return 0;
}

static struct rescue_replica *find_newest(struct rescuer *r, unsigned shard)
{
    struct rescue_replica *best = NULL;
    for (unsigned i = 0; i < r->n; i++)
        if (newness(&r->all[i], shard) > (best ? newness(best, shard) : 0))
            best = &r->all[i];
    return best;
}

/* Has the shard come to another group, of which nothing is left here? */
static bool is_behind(struct rescuer *r, const struct rescue_replica *g, unsigned shard)
{
    const struct config *c = kv_config(r->all[0].kv);
    uint32_t from;
    return c->owner[shard] != g->gid && kv_shard(g->kv, shard)->num <= c->num &&
           !kv_config_is_pending(r->all[0].kv, shard, &from);
}

/* All but the owner forget what they have of it. */
static int give_up(struct rescuer *r, unsigned shard, uint64_t num, uint32_t owner)
{
    int err = 0;
    for (unsigned i = 0; i < r->n && err == 0; i++) {
        struct rescue_replica *g = &r->all[i];
        if (g->gid == owner || kv_shard(g->kv, shard)->state == SHARD_FOREIGN)
            continue;
        r->mended = true;
        kv_rescue_shard(g->kv, shard, SHARD_FROZEN, num, owner);
        do
            err = RUN(g, KV_CMD_MOVE_DELETE, shard_move, .shard = (uint16_t)shard, .num = num,
                      .peer = owner);
        while (err == -ERR_BUSY);
    }
    return err;
}

static int settle_shard(struct rescuer *r, unsigned shard, uint64_t num, uint32_t *owners)
{
    struct rescue_replica *owner = find_newest(r, shard);
    bool lost = !owner;
    if (!lost) {
        r->report->behind += is_behind(r, owner, shard);
    } else {
        if (shard == 0) /* what would be made anew in it does not fit the rest */
            return -ERR_CORRUPT;
        owner = find(r, owners[shard]);
        r->report->lost++;
    }
    if (!owner)
        return -ERR_NOT_FOUND;
    if (owners[shard] != owner->gid || kv_shard(owner->kv, shard)->state != SHARD_OWNED) {
        r->mended = true;
        kv_rescue_shard(owner->kv, shard, SHARD_OWNED, num, owner->gid);
    }
    owners[shard] = owner->gid;
    int err = lost ? rescue_error(kv_rescue_lost_shard(owner->kv, shard)) : 0;
    return err < 0 ? err : give_up(r, shard, num, owner->gid);
}

/* The number of a configuration that no replica has heard of. */
static uint64_t next_config(const struct rescuer *r)
{
    uint64_t num = kv_config(r->all[0].kv)->num;
    for (unsigned shard = 0; shard < r->shards; shard++)
        for (unsigned i = 0; i < r->n; i++)
            num = MAX(num, kv_shard(r->all[i].kv, shard)->num);
    return num + 1;
}

static int settle_shards(struct rescuer *r, struct errmsg *msg)
{
    const uint64_t num = next_config(r);
    uint32_t owners[SHARDS_MAX];
    memcpy(owners, kv_config(r->all[0].kv)->owner, sizeof(owners));
    r->mended = kv_config_pending(r->all[0].kv) > 0 || num > kv_config(r->all[0].kv)->num + 1;
    for (unsigned shard = 0; shard < r->shards; shard++) {
        int err = settle_shard(r, shard, num, owners);
        if (err < 0 && shard == 0)
            return errmsg_set(msg, err,
                              "shard 0 is lost or incomplete, and no file can be found without it: "
                              "try the directory of another node, or restore a backup");
        if (err < 0)
            return errmsg_set(msg, err, "cannot assign shard %u to a group: %s", shard,
                              err_text(err));
    }
    if (r->mended)
        kv_rescue_config(r->all[0].kv, num, owners);
    return 0;
}

/* --- snapshots -------------------------------------------------------------------------------- */

static const struct kv *owner_of(struct rescuer *r, unsigned shard)
{
    return find(r, kv_config(r->all[0].kv)->owner[shard])->kv;
}

/* A shard that has the mark has all that was written before it, however far its replica lags. */
static bool is_complete(struct rescuer *r, uint64_t snapshot)
{
    for (unsigned shard = 0; shard < r->shards; shard++)
        if (!kv_mark(owner_of(r, shard), shard, snapshot))
            return false;
    return true;
}

/* Returns the highest snapshot number that any shard has a mark for, or 0 if there is no mark. */
static uint64_t highest_mark(struct rescuer *r)
{
    uint64_t highest = 0;
    for (unsigned shard = 0; shard < r->shards; shard++) {
        unsigned n;
        const struct kv_mark *marks = kv_marks(owner_of(r, shard), shard, &n);
        if (n > 0)
            highest = MAX(highest, marks[n - 1].snapshot);
    }
    return highest;
}

/* After the shards are settled. The new leaders drop the marks that are not listed. Group 0 may not have
 * heard of some, whose numbers must never be used again. */
static int settle_snapshots(struct rescuer *r)
{
    struct rescue_replica *g0 = &r->all[0];
    g_autofree struct snapshot_catalog *catalog = g_new0(struct snapshot_catalog, 1);
    kv_snapshot_catalog(g0->kv, catalog);
    uint64_t used = MAX(catalog->next - 1, highest_mark(r));
    int err = RUN(g0, KV_CMD_SNAPSHOT, snapshot_change, .op = SNAPSHOT_OP_SKIP,
                  .number = used + SNAPSHOTS_AHEAD);
    r->report->snapshots = catalog->n;
    for (unsigned i = 0; i < catalog->n && err == 0; i++) {
        if (is_complete(r, catalog->all[i].number))
            continue;
        r->report->lost_snapshots++;
        err = RUN(g0, KV_CMD_SNAPSHOT, snapshot_change, .op = SNAPSHOT_OP_REMOVE,
                  .number = catalog->all[i].number);
    }
    return err;
}

/* --- all -------------------------------------------------------------------------------------- */

/* What is named from here on has no name that was given before (rescue.h). */
static int name_anew(struct rescuer *r)
{
    uint64_t heard = 0, term = 0;
    for (size_t i = 0; i < r->log.n_groups; i++)
        term = MAX(term, r->log.groups[i].term);
    for (unsigned i = 0; i < r->n; i++) {
        term = MAX(term, r->all[i].term);
        heard = MAX(heard, kv_sessions_as_of(r->all[i].kv));
    }
    for (unsigned i = 0; i < r->n; i++)
        r->all[i].term = term + TERMS_AHEAD;
    return rescue_replica_skip(&r->all[0], heard);
}

static void on_logged(void *arg, int err)
{
    *(int *)arg = err;
}

/* A new log, which begins behind what the stores have. */
static int begin_log(struct rescuer *r, struct errmsg *msg)
{
    g_autofree char *dir = g_strdup_printf("%s/wal", r->to);
    struct wal_recovery none = {0};
    struct wal *wal = NULL;
    int err = 0, logged = -ERR_IO;
    for (unsigned i = 0; i < r->n && err == 0; i++) {
        err = rescue_replica_add(&r->all[i], MOUNTS_KEY, MOUNTS_AHEAD);
        if (err == 0)
            err = rescue_replica_flag(&r->all[i], QUOTAS_LO, QUOTAS_HI, RECOUNT_KEY);
        if (err == 0)
            err = rescue_replica_flush(&r->all[i], msg);
    }
    if (err == 0)
        err = wal_open(r->disk, dir, &(struct wal_options){0}, &wal, &none, msg);
    if (err < 0)
        return err;
    wal_recovery_finish(&none);
    for (unsigned i = 0; i < r->n; i++) {
        const struct rescue_replica *g = &r->all[i];
        wal_hard(wal, g->gid, g->term, RAFT_NONE);
        wal_start(wal, g->gid, g->index, g->term, g->time, true);
    }
    wal_submit(wal, on_logged, &logged); /* disk_posix has synced when it returns */
    wal_close(wal);
    return logged < 0 ? errmsg_set(msg, logged, "write %s: %s", dir, err_text(logged)) : 0;
}

static int read_log(struct rescuer *r, struct errmsg *msg)
{
    g_autofree char *dir = g_strdup_printf("%s/wal", r->from);
    int err = wal_inspect(r->disk, dir, NULL, &r->log, msg);
    r->report->log_unreadable = err == -ERR_IO;
    if (!r->report->log_unreadable && !r->log.damaged)
        return err;
    wal_recovery_finish(&r->log);
    *msg = (struct errmsg){""};
    return wal_salvage(r->disk, dir, &r->log, msg);
}

static int rescue_all(struct rescuer *r, const struct identity *id, struct errmsg *msg)
{
    g_autofree char *groups = g_strdup_printf("%s/groups", r->to);
    int err = read_log(r, msg);
    if (err == 0)
        err = dir_make(groups);
    if (err == 0)
        err = open_all(r, msg);
    if (err < 0)
        return err;
    find_others(r, id);
    err = name_anew(r);
    if (err == 0)
        err = settle_members(r);
    if (err < 0)
        return errmsg_set(msg, err, "the members cannot be changed: %s", err_text(err));
    err = settle_transactions(r);
    if (err < 0)
        return errmsg_set(msg, err, "a transaction cannot be ended: %s", err_text(err));
    err = settle_shards(r, msg);
    if (err < 0)
        return err;
    err = settle_snapshots(r);
    if (err < 0)
        return errmsg_set(msg, err, "the list of snapshots cannot be changed: %s", err_text(err));
    return begin_log(r, msg);
}

int rescue(const char *from, const struct identity *id, uint16_t shards, const char *to,
           const char *address, struct rescue_report *ret, struct errmsg *msg)
{
    const struct cluster_init_node self = {id->node, address};
    return rescue_for(from, id, shards, to, &self, 1, ret, msg);
}

int rescue_for(const char *from, const struct identity *id, uint16_t shards, const char *to,
               const struct cluster_init_node *voters, unsigned n_voters, struct rescue_report *ret,
               struct errmsg *msg)
{
    struct rescuer *r = g_new0(struct rescuer, 1);
    *r = (struct rescuer){.from = from, .to = to, .self = id->node, .shards = shards};
    r->voters = voters;
    r->n_voters = n_voters;
    r->disk = disk_posix_create();
    r->report = ret;
    *ret = (struct rescue_report){0};
    int err = rescue_all(r, id, msg);
    for (unsigned i = 0; i < r->n; i++)
        rescue_replica_close(&r->all[i]);
    wal_recovery_finish(&r->log);
    disk_posix_destroy(r->disk);
    g_free(r);
    if (err < 0)
        rescue_undo(to);
    return err < 0 && !msg->text[0] ? errmsg_set(msg, err, "%s", err_text(err)) : err;
}

void rescue_undo(const char *to)
{
    g_autofree char *wal = g_strdup_printf("%s/wal", to);
    g_autofree char *groups = g_strdup_printf("%s/groups", to);
    (void)!dir_remove(wal);
    (void)!dir_remove(groups);
}
