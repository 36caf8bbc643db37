/* SPDX-License-Identifier: Apache-2.0 */
/* announce.c - a read-only mount has no session, so it tells a node that it is there. */
#include "cluster/client/impl.h"

static void send_announcement(struct client *c, bool gone)
{
    const struct msg_mount_announce m = {
        .mount = c->announced_as, .gone = gone, .name = bytes_str(c->name)};
    struct enc e CLEANUP(enc_finish) = {0};
    struct buf *reply;
    unsigned type;

    enc_mount_announce(&e, &m);
    if (client_ask_node(c, c->announced_to, MSG_mount_announce, enc_view(&e), CONNECT_MS, &type,
                        &reply) == 0)
        buf_unref(reply);
}

void client_announce(struct client *c)
{
    uint32_t leader = __atomic_load_n(&c->groups[0].leader, __ATOMIC_RELAXED);

    if (!leader)
        return;
    if (!c->announced_as)
        c->announced_as = (uint64_t)g_random_int() << 32 | g_random_int();
    if (c->journal)
        c->journal->announced_as = c->announced_as;
    if (leader != c->announced_to)
        announce_finish(c);
    c->announced_to = leader;
    send_announcement(c, false);
}

void announce_finish(struct client *c)
{
    if (c->announced_to)
        send_announcement(c, true);
}
