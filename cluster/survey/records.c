/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/records.h"

#include <inttypes.h>
#include "cluster/survey/members.h"

int record_list_ask(struct client *c, uint32_t node, unsigned timeout_ms, struct arena *a,
                    struct msg_record_list_reply *ret, struct errmsg *msg)
{
    struct enc e CLEANUP(enc_finish) = {0};
    struct buf *CLEANUP(buf_unref) body = NULL;
    struct msg_record_list_reply reply;
    unsigned type = 0;
    enc_record_list(&e, &(struct msg_record_list){0});
    int err =
        client_ask_node_msg(c, node, MSG_record_list, enc_view(&e), timeout_ms, &type, &body, msg);
    if (err < 0)
        return err;
    if (type != MSG_record_list_reply ||
        dec_record_list_reply(arena_copy(a, buf_bytes(body)), a, &reply) < 0)
        return errmsg_set(msg, -ERR_INVALID, "n%" PRIu32 " does not list the cluster's records",
                          node);
    *ret = reply;
    return 0;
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
