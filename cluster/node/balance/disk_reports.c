/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/balance/disk_reports.h"

#include "cluster/node/balance/shard_sizes.h"
#include "cluster/node/link/peer.h"
#include "cluster/node/link/request.h"
#include "cluster/node/member/records.h"
#include "cluster/node/part.h"
#include "cluster/node/replica/space.h"
#include "cluster/node/replica/table.h"

#define FIRST_TICKS TICKS(100) /* between reports while a new cluster waits for them */
#define OLD_TICKS   TICKS(5000)
/* Files that are being allocated, copied or deleted change a size for a moment. A change counts if it is
 * larger than such a file, and lasts so long. */
#define SIZE_NOISE   MIB(80)
#define GROW_TICKS   TICKS(2500)
#define SHRINK_TICKS TICKS(20000)

/* The reports that group 0 has received during one leadership. Times are ticks, and 0 means
 * never. */
struct disk_reports {
    struct reported_disk {
        struct capacity_node node;
        uint64_t at, healing_at; /* of its last DISK_REPORT and HEAL_REPORT */
        bool full;               /* not in `node`, because the planner does not go by it */
        int change;              /* its reports are above node.size (1), or below it (-1) */
        uint64_t change_at;
        bool resizing; /* and that by a quarter or more */
        uint64_t bound_until,
            bound_size; /* node.too_large ends then, or when the disk outgrows this */
    } disks[NODES_MAX];
    struct reported_group {
        uint32_t gid;
        raft_term term;
        uint64_t bytes, at;
        struct node_set voters, caught_up;
    } groups[GROUPS_MAX];
    struct reported_shard {
        uint64_t bytes, at;
    } shards[SHARDS_MAX];
    uint64_t held_at;
};

static bool is_recent(const struct node *n, uint64_t at)
{
    return at > 0 && n->now - at <= OLD_TICKS;
}

/* --- reports ---------------------------------------------------------------------------------- */

/* NULL: this node does not lead group 0, so it keeps no reports. */
static struct disk_reports *reports_of(struct group *g0)
{
    if (!g0->leading || !g0->kv)
        return NULL;
    if (!g0->disk_reports)
        g0->disk_reports = g_new0(struct disk_reports, 1);
    return g0->disk_reports;
}

/* The node's own slot, or else the oldest. */
static struct reported_disk *slot_for(struct disk_reports *r, uint32_t id)
{
    struct reported_disk *oldest = r->disks;
    for (struct reported_disk *d = r->disks; d < r->disks + NODES_MAX; d++) {
        if (d->node.id == id)
            return d;
        if (MAX(d->at, d->healing_at) < MAX(oldest->at, oldest->healing_at))
            oldest = d;
    }
    *oldest = (struct reported_disk){.node.id = id};
    return oldest;
}

static void take_size(const struct disk_reports *r, struct reported_disk *d, uint64_t size,
                      uint64_t now)
{
    const int change = (size > d->node.size + SIZE_NOISE) - (size + SIZE_NOISE < d->node.size);
    if (change != d->change)
        d->change_at = now;
    d->change = change;
    if (d->node.size == 0 || (change > 0 && now - d->change_at >= GROW_TICKS) ||
        (change < 0 && now - MAX(d->change_at, r->held_at) >= SHRINK_TICKS)) {
        d->node.size = size;
        d->change = 0;
    }
    d->resizing = d->change != 0 && MIN(size, d->node.size) < MAX(size, d->node.size) / 4 * 3;
}

static void take_disk_report(struct group *g0, uint32_t from, const struct msg_disk_report *m)
{
    const uint64_t now = g0->node->now;
    struct disk_reports *r = reports_of(g0);
    if (!r)
        return;
    struct reported_disk *d = slot_for(r, from);
    d->at = now;
    d->node.room = MIN(m->room, CAPACITY_BYTES_MAX);
    d->node.kept = placement_kept(MIN(m->total, CAPACITY_BYTES_MAX));
    take_size(r, d, MIN(m->size, CAPACITY_BYTES_MAX), now);
    if (now >= d->bound_until || d->node.size > d->bound_size)
        d->node.too_large = 0;
    const struct config *config = kv_config(g0->kv);
    for (uint32_t i = 0; i < m->n_shards; i++) {
        const struct shard_size *s = &m->shards[i];
        if (s->shard < config->n_shards && config->owner[s->shard] == s->gid)
            r->shards[s->shard] = (struct reported_shard){MIN(s->bytes, CAPACITY_BYTES_MAX), now};
    }
}

static void take_group_report(struct group *g0, const struct heal_led_group *m)
{
    struct disk_reports *r = g0->disk_reports;
    struct reported_group *slot = &r->groups[0]; /* the group's own, or else the oldest */
    for (unsigned i = 1; i < GROUPS_MAX && slot->gid != m->gid; i++)
        if (r->groups[i].gid == m->gid || r->groups[i].at < slot->at)
            slot = &r->groups[i];
    if (slot->gid == m->gid && slot->term > m->term && is_recent(g0->node, slot->at))
        return;
    *slot = (struct reported_group){
        .gid = m->gid, .at = g0->node->now, .term = m->term, .bytes = m->bytes};
    for (uint32_t i = 0; i < m->n_voters; i++) {
        slot->voters.ids[slot->voters.n++] = m->voters[i].node;
        if (m->voters[i].caught_up)
            slot->caught_up.ids[slot->caught_up.n++] = m->voters[i].node;
    }
}

void disk_reports_take_healing(struct group *g0, uint32_t from, const struct msg_heal_report *m)
{
    struct disk_reports *r = reports_of(g0);
    if (!r)
        return;
    struct reported_disk *d = slot_for(r, from);
    d->healing_at = g0->node->now;
    d->full = m->full != 0;
    /* A node that cannot measure its disk sends no DISK_REPORT. `space` is without what it keeps. */
    if (!is_recent(g0->node, d->at)) {
        d->node.room = MIN(m->space, CAPACITY_BYTES_MAX);
        d->node.kept = 0;
    }
    for (uint32_t i = 0; i < m->n_groups; i++)
        take_group_report(g0, &m->groups[i]);
}

int serve_disk_report(struct conn *c, uint64_t id, struct bytes body)
{
    struct msg_disk_report m;
    if (dec_disk_report(body, &c->node->scratch, &m) < 0)
        return MALFORMED;
    take_disk_report(node_group(c->node, 0), c->peer->id, &m);
    return 0;
}

static void send_disk_report(struct group *g0)
{
    struct node *n = g0->node;
    struct shard_size shards[SHARDS_MAX];
    struct msg_disk_report m = {
        .total = space_total(n), .size = space_size(n), .room = space_room(n), .shards = shards};
    if (m.total == 0 || m.room == SPACE_UNKNOWN)
        return;
    for (guint i = 0; i < n->groups->len; i++) {
        struct group *g = g_ptr_array_index(n->groups, i);
        if (g->gid != 0 && g->leading && !group_is_paused(g) && group_is_leader(g))
            shard_sizes_report(g, &m);
    }
    const struct peer *leader = peer_find(n, g0->leader);
    if (g0->leader == n->config.id) {
        take_disk_report(g0, n->config.id, &m);
    } else if (leader && leader->link) {
        enc_reset(&n->out);
        FRAME(&n->out, disk_report, 0, &m);
        (void)conn_send(leader->link, enc_view(&n->out)); /* there is another in a second */
    }
}

static void disk_reports_tick(struct group *g)
{
    const struct node *n = g->node;
    if (g->gid == 0 && n->now % FIRST_TICKS == 0 && n->config.balance_auto && g->kv &&
        kv_config(g->kv)->num == 0 && n->config.groups > 0)
        send_disk_report(g);
}

static void disk_reports_house(struct group *g)
{
    if (g->gid == 0 && g->kv && kv_config(g->kv)->num > 0)
        send_disk_report(g);
}

/* --- at the leader ---------------------------------------------------------------------------- */

struct capacity_node disk_reports_node(const struct group *g0, uint32_t id)
{
    struct capacity_node node = {.id = id};
    for (unsigned i = 0; g0->disk_reports && i < NODES_MAX; i++) {
        const struct reported_disk *d = &g0->disk_reports->disks[i];
        if (d->node.id == id) {
            node = d->node;
            node.usable = is_recent(g0->node, d->at);
        }
    }
    return node;
}

void disk_reports_fill_view(const struct group *g0, struct capacity *v)
{
    const struct disk_reports *r = g0->disk_reports;
    if (!r)
        return;
    for (const struct reported_disk *d = r->disks; d < r->disks + NODES_MAX; d++) {
        struct capacity_node *n = v->nodes + capacity_node_index(v, d->node.id);
        if (n == v->nodes + v->n_nodes || !is_recent(g0->node, d->healing_at))
            continue;
        n->reported = true;
        n->full = d->full;
        n->size = d->node.size;
        n->room = d->node.room;
        n->kept = d->node.kept;
    }
    for (const struct reported_group *e = r->groups; e < r->groups + GROUPS_MAX; e++) {
        struct capacity_group *g = v->groups + capacity_group_index(v, e->gid);
        if (g == v->groups + v->n_groups || !is_recent(g0->node, e->at))
            continue;
        g->voters = e->voters;
        g->caught_up = e->caught_up;
        g->bytes = e->bytes;
    }
}

static bool is_leaving(const struct group *g0, uint32_t id)
{
    const struct bytes value = record_applied(g0, BALANCE_LEAVING_RECORD);
    if (value.n == 0)
        return false;
    g_autofree char *names = g_strdup_printf(" %.*s ", (int)value.n, (const char *)value.p);
    g_autofree char *name = g_strdup_printf(" n%u ", id);
    return strstr(names, name) != NULL;
}

static bool is_in_a_home(const struct capacity *c, uint32_t id)
{
    for (unsigned i = 0; i < c->n_groups; i++)
        if (node_set_has(&c->groups[i].home, id))
            return true;
    return false;
}

static struct node_set members_among(const struct capacity *v, const struct node_set *nodes)
{
    struct node_set members = {0};
    for (unsigned i = 0; i < v->n_nodes; i++)
        if (node_set_has(nodes, v->nodes[i].id))
            members.ids[members.n++] = v->nodes[i].id;
    return members;
}

static uint32_t next_gid(const struct group *g0)
{
    unsigned n;
    uint64_t index;
    const struct kv_group *rows = kv_groups(g0->kv, &n, &index);
    if (n == GROUPS_MAX || g0->node->config.fixed_groups)
        return 0;
    for (unsigned i = 0; i < n; i++)
        if (rows[i].gid >= PLANNER_GID_MIN)
            return rows[i].gid - 1;
    return GID_MAX;
}

void disk_reports_capacity(const struct group *g0, const struct capacity *v, struct capacity *ret)
{
    const struct config *config = kv_config(g0->kv);
    *ret = (struct capacity){.zones = v->zones, .next_gid = next_gid(g0)};
    for (const struct capacity_group *g = v->groups; g < v->groups + v->n_groups; g++)
        if (config_has_group(config, g->gid) || g->gid >= PLANNER_GID_MIN)
            ret->groups[ret->n_groups++] =
                (struct capacity_group){g->gid, members_among(v, &g->home)};
    for (const struct capacity_node *m = v->nodes; m < v->nodes + v->n_nodes; m++) {
        struct capacity_node node = disk_reports_node(g0, m->id);
        node.usable &= m->up && !m->drained;
        if (is_leaving(g0, m->id))
            node.too_large = TOO_LARGE_ALL;
        if (m->up || is_in_a_home(ret, m->id))
            ret->nodes[ret->n_nodes++] = node;
    }
    for (unsigned i = 0; i < config->n_shards; i++) {
        ret->shards[i].group = capacity_group_index(ret, config->owner[i]);
        ret->shards[i].bytes = g0->disk_reports ? g0->disk_reports->shards[i].bytes : 0;
        if (ret->shards[i].group == ret->n_groups)
            return;
    }
    ret->n_shards = config->n_shards;
}

bool disk_reports_resizing(const struct group *g0)
{
    for (unsigned i = 0; g0->disk_reports && i < NODES_MAX; i++)
        if (g0->disk_reports->disks[i].resizing &&
            is_recent(g0->node, g0->disk_reports->disks[i].at))
            return true;
    return false;
}

bool disk_reports_measured(const struct group *g0)
{
    for (unsigned i = 0; i < kv_config(g0->kv)->n_shards; i++)
        if (!g0->disk_reports || g0->disk_reports->shards[i].at == 0)
            return false;
    return true;
}

bool disk_reports_complete(const struct group *g0, uint64_t since)
{
    for (unsigned i = 0; i < kv_config(g0->kv)->n_shards; i++) {
        const uint64_t at = g0->disk_reports ? g0->disk_reports->shards[i].at : 0;
        if (at <= since || !is_recent(g0->node, at))
            return false;
    }
    return true;
}

void disk_reports_did_not_fit(struct group *g0, uint32_t id, uint64_t bytes, uint64_t ticks)
{
    if (!g0->disk_reports)
        return;
    struct reported_disk *d = slot_for(g0->disk_reports, id);
    d->node.too_large = MAX(bytes - bytes / 5, TOO_LARGE_ALL + 1);
    d->bound_until = g0->node->now + ticks;
    d->bound_size = d->node.size + d->node.size / 10;
}

void disk_reports_hold_sizes(struct group *g0)
{
    if (g0->disk_reports)
        g0->disk_reports->held_at = g0->node->now;
}

static void disk_reports_yield(struct group *g)
{
    g_free(TAKE(g->disk_reports));
}

const struct replica_part disk_reports_part = {
    .destroy = disk_reports_yield,
    .tick = disk_reports_tick,
    .house = disk_reports_house,
    .yield = disk_reports_yield,
};
