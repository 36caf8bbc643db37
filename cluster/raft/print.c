/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/raft/print.h"

const char *raft_role_name(enum raft_role role)
{
    static const char *const names[] = {"follower", "pre-candidate", "candidate", "leader"};
    return (unsigned)role < ARRAY_LEN(names) ? names[role] : "?";
}

const char *raft_msg_name(enum raft_msg_type type)
{
    static const char *const names[] = {
        [RAFT_PREVOTE] = "PREVOTE",
        [RAFT_PREVOTE_RESP] = "PREVOTE_RESP",
        [RAFT_VOTE] = "VOTE",
        [RAFT_VOTE_RESP] = "VOTE_RESP",
        [RAFT_APPEND] = "APPEND",
        [RAFT_APPEND_RESP] = "APPEND_RESP",
        [RAFT_HEARTBEAT] = "HEARTBEAT",
        [RAFT_HEARTBEAT_RESP] = "HEARTBEAT_RESP",
        [RAFT_TIMEOUT_NOW] = "TIMEOUT_NOW",
        [RAFT_READ] = "READ",
        [RAFT_READ_RESP] = "READ_RESP",
        [RAFT_REPAIR] = "REPAIR",
        [RAFT_REPAIR_RESP] = "REPAIR_RESP",
    };
    return (unsigned)type < ARRAY_LEN(names) && names[type] ? names[type] : "?";
}

static void put_ids(GString *s, const char *name, const raft_id *ids, unsigned n)
{
    g_string_append(s, name);
    for (unsigned i = 0; i < n; i++)
        g_string_append_printf(s, "%s%u", i ? "," : "", ids[i]);
}

void raft_print_conf(GString *s, const struct raft_conf *c)
{
    put_ids(s, "voters=", c->voters, c->n_voters);
    if (c->n_outgoing > 0)
        put_ids(s, " outgoing=", c->outgoing, c->n_outgoing);
    if (c->n_learners > 0)
        put_ids(s, " learners=", c->learners, c->n_learners);
}
