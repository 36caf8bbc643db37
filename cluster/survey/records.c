/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/records.h"

#include "cluster/client/await.h"
#include "cluster/client/query.h"
#include "cluster/survey/leader_query.h"
#include "cluster/survey/members.h"

#define ASK_MS   3000
#define RETRY_US 100000

int record_list_ask(struct client *c, uint32_t node, unsigned timeout_ms, struct arena *a,
                    struct msg_record_list_reply *ret, struct errmsg *msg)
{
    return CLIENT_QUERY(c, node, timeout_ms, record_list, &(struct msg_record_list){0},
                        record_list_reply, a, ret, msg);
}

int record_list_ask_leader(struct client *c, uint64_t deadline_ns, struct arena *a,
                           struct msg_record_list_reply *ret, struct errmsg *msg)
{
    int err;
    do {
        struct members m CLEANUP(members_finish) = {0};
        err = members_ask(c, deadline_ns, &m, msg);
        if (err < 0)
            return err;
        err = record_list_ask(c, m.reply.leader, ASK_MS, a, ret, msg);
    } while (err < 0 && err != -ERR_DENIED && await_again(deadline_ns, RETRY_US));
    return err;
}

const struct kv_record *record_list_find(const struct msg_record_list_reply *list, const char *name)
{
    for (uint32_t i = 0; list && i < list->n_records; i++)
        if (bytes_eq(list->records[i].name, bytes_str(name)))
            return &list->records[i];
    return NULL;
}

int record_put(struct client *c, const char *name, struct bytes value, uint64_t deadline_ns,
               struct errmsg *msg)
{
    const struct msg_record_set m = {.name = bytes_str(name), .expect = RECORD_ANY, .value = value};
    int err;
    do
        err = LEADER_TELL(c, deadline_ns, record_set, &m, msg);
    while (err == -ERR_BUSY && await_again(deadline_ns, RETRY_US));
    return err;
}
