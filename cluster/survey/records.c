/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/records.h"

#include "cluster/client/query.h"
#include "cluster/survey/members.h"

int record_list_ask(struct client *c, uint32_t node, unsigned timeout_ms, struct arena *a,
                    struct msg_record_list_reply *ret, struct errmsg *msg)
{
    return CLIENT_QUERY(c, node, timeout_ms, record_list, &(struct msg_record_list){0},
                        record_list_reply, a, ret, msg);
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
    struct enc e CLEANUP(enc_finish) = {0};
    const struct msg_record_set m = {.name = bytes_str(name), .expect = RECORD_ANY, .value = value};
    enc_record_set(&e, &m);
    return members_tell(c, MSG_record_set, enc_view(&e), deadline_ns, msg);
}
