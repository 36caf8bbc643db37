/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/health/health_balance.h"

#include "cluster/base/text/key_text.h"
#include "cluster/survey/balance_status.h"
#include "cluster/survey/health/finding.h"

/* `df` is too low until then. With three nodes it is not, for each holds everything either way. */
static void note_first_moves(const struct health_view *v, GArray *ret)
{
    const struct msg_config_reply *config = v->groups->config;
    if (!config || config->num != 1 || config->n_pending == 0 || v->n <= PLACEMENT_REPLICAS)
        return;
    findings_add(ret, HEALTH_WELL, "new-cluster", 0,
                 "the cluster is new, and is still distributing its shards");
    g_array_index(ret, struct finding, ret->len - 1).awaited = true;
}

static void note_gain(const struct balance_status *s, GArray *ret)
{
    const uint64_t now = capacity_usable(&s->now), then = capacity_usable(&s->planned);
    char a[SIZE_TEXT], b[SIZE_TEXT];
    if (then > now + now / 5)
        findings_add(ret, HEALTH_WELL, "unbalanced", 0,
                     "the first disk is full at %s of files; after `raftfsctl balance auto` the "
                     "cluster would hold %s",
                     size_text(now, a), size_text(then, b));
}

/* Replicas that fit nowhere have to be split, and that needs space on the old nodes, too. */
static void note_lack_of_space(const struct capacity *c, GArray *ret)
{
    struct loads l;
    double excess = 0; /* as a part of all data */
    uint64_t replica = 0;
    char a[SIZE_TEXT], b[SIZE_TEXT];
    capacity_weigh(c, &l);
    for (unsigned i = 0; i < c->n_nodes; i++) {
        const struct capacity_node *n = &c->nodes[i];
        const uint64_t allowed = n->size - MIN(n->size, n->kept + n->kept / 5);
        if (allowed > 0 && l.nodes[i].bytes > allowed)
            excess = MAX(excess, 1 - (double)allowed / (double)l.nodes[i].bytes);
    }
    for (unsigned i = 0; i < c->n_groups; i++)
        replica = MAX(replica, l.groups[i].bytes);
    if (excess > 0 && capacity_usable(c) < l.maximum / 100 * 93)
        findings_add(
            ret, HEALTH_WELL, "balance-blocked", 0,
            "some disks have space that the cluster is too full to use; remove %s of files "
            "for a while, or add nodes that can take %s each",
            size_text((uint64_t)(excess * (double)l.bytes), a),
            size_text(replica + replica / 5, b));
}

static void note_unhealable(const struct capacity *c, GArray *ret)
{
    const uint32_t node = capacity_unhealable(c);
    if (node != 0)
        findings_add(ret, HEALTH_WELL, "no-space-to-heal", node,
                     "if n%u is lost, the other nodes lack the space to rebuild its replicas; "
                     "remove files, or add a node",
                     node);
}

void health_balance(const struct health_view *v, GArray *ret)
{
    const struct balance_status *s = v->balance;
    if (s && s->automatic)
        note_first_moves(v, ret);
    if (!s || !s->complete)
        return;
    for (const struct capacity_node *n = s->now.nodes; n < s->now.nodes + s->now.n_nodes; n++)
        if (s->automatic && n->too_large == TOO_LARGE_ALL)
            findings_add(ret, HEALTH_WELL, "leaving", n->id,
                         "n%u is being removed, and gets no data; if that command was interrupted, "
                         "repeat it, or keep the node: raftfsctl balance auto",
                         n->id);
    if (s->automatic && (s->phase == BALANCE_MOVING || balance_steps_left(s) > 0)) {
        g_autoptr(GString) text = g_string_new(NULL);
        balance_status_activity(s, v->groups, text);
        findings_add(ret, HEALTH_WELL, "balancing", 0, "balancing the disks: %s", text->str);
        return;
    }
    for (unsigned i = 0; i < s->now.n_nodes; i++)
        if (!s->now.nodes[i].usable)
            return;
    if (s->automatic)
        note_lack_of_space(&s->now, ret);
    else
        note_gain(s, ret);
    note_unhealable(&s->now, ret);
}
