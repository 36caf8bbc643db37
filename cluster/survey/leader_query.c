/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/leader_query.h"

#include "cluster/base/text/refusal.h"

int leader_query(struct client *c, uint64_t deadline_ns, unsigned type, struct bytes body,
                 unsigned answer_type, struct arena *a, struct bytes *ret, struct errmsg *msg)
{
    struct buf *answer CLEANUP(buf_unref) = NULL;
    const int err = members_get(c, type, body, answer_type, deadline_ns, &answer, msg);
    if (err < 0)
        return err;
    struct dec d = dec_of(buf_bytes(answer));
    const uint16_t status = dec_u16(&d); /* every answer begins with it */
    if (status != 0)
        return refusal_set(msg, status, 0, BYTES_NONE);
    *ret = arena_copy(a, buf_bytes(answer));
    return 0;
}
