/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/manual_mode.h"

#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/base/text/key_text.h"
#include "cluster/client/await.h"
#include "cluster/ctl/placement/homes.h"
#include "cluster/ctl/placement/rebalance.h"
#include "cluster/survey/records.h"

#define SIZES_NS UINT64_C(3000000000) /* nodes report each second */
#define POLL_US  100000
/* The sizes of shards are no more exact than this, and a node's reserve takes as much. */
#define ESTIMATE_ERROR MIB(16)

int manual_mode_enter(struct ctl *ctl, struct client *c, const char *what, bool notify)
{
    const uint64_t deadline_ns = clock_deadline(rebalance_patience_s(ctl) * 1000);
    g_autofree struct balance_status *s = NULL;
    struct errmsg msg = {""};
    int err = record_put(c, BALANCE_MODE_RECORD, bytes_str(BALANCE_MANUAL), deadline_ns, &msg);
    if (err == 0 && notify)
        (void)ctl_error("%s: placement is manual from now on, so that this is not undone; "
                        "`raftfsctl balance auto` switches back",
                        what);
    while (err == 0) {
        err = balance_status_ask(c, false, ctl_deadline(ctl), &s, &msg);
        if (err == 0 && !s->owns_config)
            return CTL_OK;
        if (err == 0 && !await_again(deadline_ns, POLL_US))
            err = errmsg_set(&msg, -ERR_TIMEOUT,
                             "automatic moves are still being cancelled (see raftfsctl status); "
                             "repeat the command later");
    }
    return ctl_error("%s: %s", what, msg.text[0] ? msg.text : err_text(err));
}

static bool awaits_sizes(const struct balance_status *s)
{
    return !s->complete && s->now.n_shards > 0 && s->phase == BALANCE_AWAITS_SIZES;
}

int manual_mode_ask_sizes(struct client *c, uint64_t deadline_ns, struct balance_status **status,
                          struct errmsg *msg)
{
    const uint64_t began_ns = clock_mono_ns();
    int err;
    do
        err = balance_status_ask(c, false, deadline_ns + (clock_mono_ns() - began_ns), status, msg);
    while (err == 0 && awaits_sizes(*status) && await_again(began_ns + SIZES_NS, POLL_US));
    return err;
}

static uint64_t bytes_on_node(const struct capacity *c, const struct capacity *homes,
                              const struct msg_config_reply *config, uint32_t node)
{
    uint64_t bytes = 0;
    for (const struct capacity_group *h = homes->groups; h < homes->groups + homes->n_groups; h++)
        for (unsigned i = 0; node_set_has(&h->home, node) && i < c->n_shards; i++)
            bytes += config->owners[i].gid == h->gid ? c->shards[i].bytes : 0;
    return bytes;
}

int manual_mode_check_space(struct client *c, const struct balance_status *s,
                            const struct msg_config_reply *next, struct errmsg *msg)
{
    CLEANUP(homes_finish) struct homes now = {0};
    struct capacity homes;
    struct loads l;
    struct errmsg ignored;
    char a[SIZE_TEXT], b[SIZE_TEXT];
    if (!s->complete || next->n_owners != s->now.n_shards || homes_look(c, &now, &ignored) < 0)
        return 0;
    homes_balance(&now, &homes);
    capacity_weigh(&s->now, &l);
    for (unsigned i = 0; i < s->now.n_nodes; i++) {
        const struct capacity_node *n = &s->now.nodes[i];
        const uint64_t before = l.nodes[i].bytes, fits = MAX(n->size, before + n->room);
        const uint64_t after = bytes_on_node(&s->now, &homes, next, n->id);
        if (n->usable && after > fits + ESTIMATE_ERROR)
            return errmsg_set(msg, -ERR_NO_SPACE,
                              "n%" PRIu32 " would get about %s more, and has space for %s; free "
                              "space there, or let `raftfsctl balance auto` place the data",
                              n->id, size_text(after - before, a), size_text(fits - before, b));
    }
    return 0;
}
