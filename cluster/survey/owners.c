/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/owners.h"

#include <string.h>
#include "cluster/client/query.h"
#include "cluster/survey/leader_query.h"

void owners_finish(struct owners *o)
{
    if (!o)
        return;
    arena_finish(&o->arena);
    *o = (struct owners){0};
}

/* Moves the result of a query to *ret, if it is so far valid that owners can be looked up in it. */
static int owners_take(int err, struct owners *got, struct owners *ret, struct errmsg *msg)
{
    const struct msg_config_reply *r = &got->reply;
    bool good = r->status == 0;
    for (uint32_t i = 0; good && i < r->n_pending; i++)
        good = r->pending[i].shard < r->n_owners;
    if (err < 0 || !good) {
        owners_finish(got);
        return err ?: errmsg_set(msg, -ERR_INVALID, "the leader's configuration cannot be read");
    }
    owners_finish(ret);
    *ret = *got;
    return 0;
}

int owners_get(struct client *c, uint64_t num, uint64_t deadline_ns, struct owners *ret,
               struct errmsg *msg)
{
    struct owners got = {0};
    const int err = LEADER_QUERY(c, deadline_ns, config_get, &(struct msg_config_get){num},
                                 config_reply, &got.arena, &got.reply, msg);
    return owners_take(err, &got, ret, msg);
}

int owners_get_node(struct client *c, uint32_t node, unsigned timeout_ms, struct owners *ret,
                    struct errmsg *msg)
{
    const struct msg_config_get m = {CONFIG_LATEST};
    struct owners got = {0};
    const int err = CLIENT_QUERY(c, node, timeout_ms, config_get, &m, config_reply, &got.arena,
                                 &got.reply, msg);
    return owners_take(err, &got, ret, msg);
}

int owners_preview(struct client *c, const struct msg_config_change *m, uint64_t deadline_ns,
                   struct owners *ret, struct errmsg *msg)
{
    struct msg_config_preview preview;
    struct owners got = {0};
    static_assert(sizeof(preview) == sizeof(*m)); /* both have CONFIG_CHANGE_FIELDS */
    memcpy(&preview, m, sizeof(preview));
    const int err = LEADER_QUERY(c, deadline_ns, config_preview, &preview, config_reply, &got.arena,
                                 &got.reply, msg);
    return owners_take(err, &got, ret, msg);
}
