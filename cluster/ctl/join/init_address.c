/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/join/init_address.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/client_cert.h"
#include "cluster/ctl/node_cmd.h"
#include "cluster/survey/records.h"

#define TIMEOUT_S 30

/* A node reports its keys within seconds of its start. Its progress shows earlier, but a new leader forgets that. */
static bool has_run(const struct homes *now, uint32_t id)
{
    g_autofree char *keys = g_strdup_printf(HELD_KEYS_RECORD, id);
    const struct member *member = member_find(&now->members.reply, id);
    return member && (member->match > 0 || record_list_find(&now->records, keys));
}

/* It may have been set up by hand, which leaves no note here. */
static int check_unseen(struct node_cmd *c, uint32_t id, const char *address)
{
    struct homes now CLEANUP(homes_finish) = {0};
    struct errmsg msg;
    if (node_look(c, &now, &msg) < 0)
        return ctl_error("init: %s", msg.text);
    const char *known = members_address(&now.members, id);
    if (has_run(&now, id) && !g_str_equal(known, address))
        return ctl_error("init: n%u has run at %s; `raftfsctl node address` moves it with its data",
                         id, known);
    return CTL_OK;
}

/* The node's own file comes last, because a repetition goes by it. */
static int correct(struct node_cmd *c, const struct cluster_init *o,
                   const struct cluster_init_node *node)
{
    struct errmsg msg;
    c->deadline_ns = clock_deadline(TIMEOUT_S * UINT64_C(1000));
    if (check_unseen(c, node->id, node->address) != CTL_OK ||
        node_change(c, MEMBER_ADDRESS, node, "address") != CTL_OK ||
        node_tell_clients(c, node->id, node->address) != CTL_OK)
        return CTL_FAILED;
    if (init_repeat_move(o, node, &msg) < 0)
        return ctl_error("init: %s", msg.text);
    printf("n%u has not joined yet, and now has the address %s.\n", node->id, node->address);
    return CTL_OK;
}

int init_address_correct(const struct cluster_init *o, const struct init_moved *moved)
{
    if (moved->n == 0)
        return CTL_OK;
    g_autofree char *dir = g_strdup(o->dir), *conf = g_build_filename(dir, "admin.conf", NULL);
    struct ctl admin = {.conf = conf, .timeout_s = TIMEOUT_S};
    struct node_cmd c = {.ctl = &admin, .conf = conf, .dir = dir};
    c.client = ctl_connect(&admin, true);
    if (!c.client)
        return ctl_error("init: n%u can only get another address while a majority of the nodes "
                         "serves: see `raftfsctl -c %s health`, and repeat this command",
                         moved->nodes[0]->id, conf);
    int status = CTL_OK;
    for (unsigned i = 0; i < moved->n && status == CTL_OK; i++)
        status = correct(&c, o, moved->nodes[i]);
    client_destroy(c.client);
    return status;
}
