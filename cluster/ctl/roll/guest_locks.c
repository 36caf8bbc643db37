/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/guest_locks.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/base/proto/counters.h"
#include "cluster/client/await.h"
#include "cluster/ctl/ctl_survey.h"
#include "cluster/ctl/drain.h"

#define POLL_US 500000

static int check(const struct ctl *ctl, struct client *c, uint32_t node, struct errmsg *why)
{
    struct survey s;
    int err = 0;
    survey_take(c, ctl_survey_ms(ctl), &s);
    for (const struct status_node *n = s.nodes; n < s.nodes + s.n && err == 0; n++) {
        if ((node && n->node != node) || survey_has_left(&s, n->node) ||
            (!n->reply && drain_is_down(c, n->node)))
            continue;
        if (!n->reply)
            err = errmsg_set(why, -ERR_UNREACHABLE,
                             "n%u does not say whether its guests hold locks", n->node);
        else if (counter_value(n->reply, COUNTER_guests_locking, 0) > 0)
            err = errmsg_set(why, -ERR_BUSY, "a guest of n%u keeps a file locked", n->node);
    }
    survey_finish(&s);
    return err;
}

int guest_locks_await(const struct ctl *ctl, struct client *c, uint32_t node, unsigned seconds,
                      struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(seconds * UINT64_C(1000));
    struct errmsg why;
    int err = check(ctl, c, node, &why);
    if (err < 0 && clock_mono_ns() < deadline_ns)
        printf("waiting, because %s\n", why.text);
    while (err < 0 && await_again(deadline_ns, POLL_US))
        err = check(ctl, c, node, &why);
    if (err == 0)
        return 0;
    if (err == -ERR_UNREACHABLE)
        return errmsg_set(msg, -ERR_BUSY, "%s: it does not answer; see raftfsctl health", why.text);
    return errmsg_set(
        msg, -ERR_BUSY,
        "%s, and cannot take its locks to another node (see raftfs-upgrade(7)): stop such "
        "programs (raftfsctl locks, raftfsctl session list), or accept their loss with "
        "--break-guest-locks",
        why.text);
}
