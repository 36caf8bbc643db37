/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/homes.h"

#include <inttypes.h>
#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/survey/balance_status.h"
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
    struct errmsg why = {""};
    err = record_list_ask(c, h->members.reply.leader, TELL_MS, &h->arena, &h->records, &why);
    if (err < 0 && err != -ERR_INVALID) /* INVALID: an older node, so there are no zones */
        return errmsg_set(msg, err, "%s", why.text);
    return 0;
}

bool homes_are_automatic(const struct homes *h)
{
    const struct kv_record *mode = record_list_find(&h->records, BALANCE_MODE_RECORD);
    return mode && bytes_eq(mode->value, bytes_str(BALANCE_AUTO));
}

void homes_balance(const struct homes *h, struct balance *ret)
{
    balance_begin(ret, &h->members.reply, &h->groups);
    zone_list_make(&h->members.reply, &h->records, &ret->zones);
    ret->automatic = homes_are_automatic(h);
}

static void weigh_group(const struct group_view *v, struct home *h, struct balance *b)
{
    h->bytes = v->status->bytes;
    for (unsigned i = 0; v->leader && i < h->n; i++) {
        const struct member_status *m = status_member(v, h->nodes[i]);
        if (h->nodes[i] != v->leader && !(m && m->voter)) /* it is on its way */
            balance_charge(b, h->nodes[i], h->bytes);
    }
}

void homes_weigh(const struct answers *a, struct balance *b)
{
    struct status_node nodes[NODES_MAX];
    struct status_groups groups;
    const unsigned n = answers_nodes(a, nodes);
    b->n_disks = 0;
    for (unsigned i = 0; i < n; i++) {
        const struct msg_node_status_reply *r = nodes[i].reply;
        uint64_t total = r ? status_counter(r, "disk_total", 0) : 0;
        if (total > 0)
            b->disks[b->n_disks++] = (struct balance_disk){
                nodes[i].node, total, status_counter(r, "disk_room", UINT64_MAX)};
    }
    status_groups_make(&groups, nodes, n, AWAY_MS);
    for (unsigned i = 0; i < b->n_groups; i++) {
        const struct group_view *v = status_group(&groups, b->groups[i].gid);
        if (v)
            weigh_group(v, &b->groups[i], b);
    }
    status_groups_finish(&groups);
}

void homes_weigh_by_fill(struct client *c, const struct homes *h, struct balance *b)
{
    g_autofree struct balance_status *s =
        b->automatic ? balance_status_of_node(c, h->members.reply.leader, TELL_MS) : NULL;
    struct loads l;
    b->weighed = s && s->complete;
    if (!b->weighed)
        return;
    capacity_weigh(&s->now, &l);
    for (unsigned i = 0; i < b->n_disks; i++) {
        const unsigned k = capacity_node_index(&s->now, b->disks[i].node);
        b->disks[i].size = k < s->now.n_nodes ? s->now.nodes[k].size : 0;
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
        sum += status_counter(&a->all[i].reply, "snapshot_bytes_received", 0);
    return sum;
}

int homes_ask(struct client *c, const struct home *to, struct errmsg *msg)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct group_member nodes[VOTERS_MAX];
    const struct msg_group_home m = {.gid = to->gid, .n_members = to->n, .members = nodes};
    for (unsigned i = 0; i < to->n; i++)
        nodes[i].node = to->nodes[i];
    enc_group_home(&e, &m);
    return members_tell(c, MSG_group_home, enc_view(&e), clock_deadline(TELL_MS), msg);
}

void homes_hint(struct client *c, uint64_t deadline_ns)
{
    struct owners CLEANUP(owners_finish) o = {0};
    struct homes now = {0};
    struct balance b;
    struct errmsg msg;
    g_autoptr(GString) s = g_string_new(NULL);
    if (owners_get(c, CONFIG_LATEST, deadline_ns, &o, &msg) == 0 &&
        homes_look(c, &now, &msg) == 0) {
        homes_balance(&now, &b);
        balance_hint(&b, &o.reply, s);
    }
    fputs(s->str, stdout);
    homes_finish(&now);
}
