/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/homes.h"

#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/counters.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/balance_status.h"
#include "cluster/survey/leader_query.h"
#include "cluster/survey/owners.h"
#include "cluster/survey/places.h"
#include "cluster/survey/records.h"
#include "cluster/survey/zone_list.h"

#define TELL_MS 10000

void homes_finish(struct homes *h)
{
    members_finish(&h->members);
    arena_finish(&h->arena);
}

int homes_look(struct client *c, struct homes *h, struct errmsg *msg)
{
    int err = members_ask(c, clock_deadline(TELL_MS), &h->members, msg);
    if (err < 0)
        return err;
    arena_reset(&h->arena);
    h->records = (struct msg_record_list_reply){0};
    err = places_ask(c, h->members.reply.leader, TELL_MS, &h->arena, &h->groups, msg);
    if (err < 0)
        return err;
    return record_list_ask(c, h->members.reply.leader, TELL_MS, &h->arena, &h->records, msg);
}

bool homes_are_automatic(const struct homes *h)
{
    const struct kv_record *mode = record_list_find(&h->records, BALANCE_MODE_RECORD);
    return mode && bytes_eq(mode->value, bytes_str(BALANCE_AUTO));
}

void homes_zones(const struct homes *h, struct zones *ret)
{
    zone_list_make(&h->members.reply, &h->records, ret);
}

void homes_warn_of_crowding(const struct zones *z, const struct node_set *before,
                            const struct capacity_group *after)
{
    g_autofree char *text = balance_crowding_text(z, before, after);
    if (text)
        (void)ctl_error("warning: %s", text);
}

void homes_balance(const struct homes *h, struct capacity *ret)
{
    balance_begin(ret, &h->members.reply, &h->groups);
    homes_zones(h, &ret->zones);
}

static void weigh_group(const struct group_view *v, struct capacity_group *h, struct capacity *b)
{
    h->bytes = v->status->bytes;
    for (unsigned i = 0; v->leader && i < h->home.n; i++) {
        const struct member_status *m = status_member(v, h->home.ids[i]);
        if (h->home.ids[i] != v->leader && !(m && m->voter)) /* it is on its way */
            capacity_charge(b, h->home.ids[i], h->bytes);
    }
}

void homes_weigh(const struct answers *a, struct capacity *b)
{
    struct status_node nodes[NODES_MAX];
    struct status_groups groups;
    const unsigned n = answers_nodes(a, nodes);
    for (unsigned i = 0; i < n; i++) {
        const struct msg_node_status_reply *r = nodes[i].reply;
        uint64_t total = counter_value(r, COUNTER_disk_total, 0);
        const unsigned k = capacity_node_index(b, nodes[i].node);
        if (total == 0 || k == b->n_nodes)
            continue;
        b->nodes[k].room = counter_value(r, COUNTER_disk_room, CAPACITY_ROOM_ANY);
        b->nodes[k].kept = placement_kept(total);
    }
    status_groups_make(&groups, nodes, n, AWAY_MS);
    for (unsigned i = 0; i < b->n_groups; i++) {
        const struct group_view *v = status_group(&groups, b->groups[i].gid);
        if (v)
            weigh_group(v, &b->groups[i], b);
    }
    status_groups_finish(&groups);
}

void homes_weigh_by_fill(struct client *c, const struct homes *h, struct capacity *b)
{
    g_autofree struct balance_status *s =
        homes_are_automatic(h) ? balance_status_of_node(c, h->members.reply.leader, TELL_MS) : NULL;
    struct loads l;
    if (!s || !s->complete)
        return;
    b->measure = BY_BYTES;
    capacity_weigh(&s->now, &l);
    for (unsigned i = 0; i < b->n_nodes; i++) {
        const unsigned k = capacity_node_index(&s->now, b->nodes[i].id);
        /* A node that has not told its room gets no size, so that it is chosen last. */
        const bool answered = b->nodes[i].room != CAPACITY_ROOM_ANY;
        b->nodes[i].size = answered && k < s->now.n_nodes ? s->now.nodes[k].size : 0;
    }
    for (unsigned i = 0; i < b->n_groups; i++) {
        const unsigned k = capacity_group_index(&s->now, b->groups[i].gid);
        b->groups[i].weight = k < s->now.n_groups ? l.groups[k].weight : 0;
    }
}

uint64_t homes_bytes_received(const struct answers *a)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < a->n; i++)
        sum += counter_value(&a->all[i].reply, COUNTER_snapshot_bytes_received, 0);
    return sum;
}

int homes_ask(struct client *c, const struct capacity_group *to, struct errmsg *msg)
{
    struct group_member nodes[VOTERS_MAX];
    const struct msg_group_home m = {.gid = to->gid, .n_members = to->home.n, .members = nodes};
    for (unsigned i = 0; i < to->home.n; i++)
        nodes[i].node = to->home.ids[i];
    return LEADER_TELL(c, clock_deadline(TELL_MS), group_home, &m, msg);
}

void homes_hint(struct client *c, uint64_t deadline_ns)
{
    struct owners CLEANUP(owners_finish) o = {0};
    struct homes now = {0};
    struct capacity b;
    struct errmsg msg;
    g_autoptr(GString) s = g_string_new(NULL);
    if (owners_get(c, CONFIG_LATEST, deadline_ns, &o, &msg) == 0 &&
        homes_look(c, &now, &msg) == 0 && !homes_are_automatic(&now)) {
        homes_balance(&now, &b);
        balance_hint(&b, &o.reply, s);
    }
    fputs(s->str, stdout);
    homes_finish(&now);
}
