/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/await_applied.h"

#include <stdio.h>
#include "cluster/base/clock.h"
#include "cluster/ctl/ctl.h"
#include "cluster/survey/answers.h"
#include "cluster/survey/members.h"

#define ASK_MS   3000
#define RETRY_US 50000
#define QUIET_MS 1000 /* a shorter wait is not mentioned */

static const struct answer *answer_of(const struct answers *all, uint32_t node)
{
    static const struct answer unknown = {.error = -ERR_UNREACHABLE, .msg = {"no address"}};
    for (unsigned i = 0; i < all->n; i++)
        if (all->all[i].node == node)
            return &all->all[i];
    return &unknown;
}

static uint64_t applied_by(const struct answer *a)
{
    for (uint32_t i = 0; i < a->reply.n_groups; i++)
        if (a->reply.groups[i].gid == 0)
            return a->reply.groups[i].applied;
    return 0;
}

void await_applied(struct client *c, uint64_t deadline_ns, const char *change,
                   const char *consequence)
{
    struct members members CLEANUP(members_finish) = {0};
    struct answers answers CLEANUP(answers_finish) = {0};
    bool is_settled[NODES_MAX] = {0}, is_named[NODES_MAX] = {0};
    struct errmsg msg;

    /* The log of any later leader has the change, too. */
    if (members_ask(c, MAX(deadline_ns, clock_deadline(ASK_MS)), &members, &msg) < 0) {
        (void)ctl_error("warning: the nodes cannot be asked about %s: %s", change, msg.text);
        return;
    }
    const struct msg_members_reply *m = &members.reply;
    (void)!client_learn_nodes(c, m->leader, NULL); /* a member that stays unknown is named */
    const uint64_t quiet_until_ns = clock_deadline(QUIET_MS);
    for (uint32_t left = m->n_members; left > 0;) {
        const bool is_last = clock_mono_ns() >= deadline_ns;
        answers_ask(c, ASK_MS, &answers);
        for (uint32_t i = 0; i < m->n_members; i++) {
            const uint32_t node = m->members[i].node;
            const struct answer *a = answer_of(&answers, node);
            const bool is_behind = m->members[i].roles && applied_by(a) < m->last;
            const bool is_awaited = !is_settled[i] && is_behind && !a->error && !is_last;
            if (is_awaited && !is_named[i] && clock_mono_ns() >= quiet_until_ns) {
                printf("waiting for n%u to apply %s\n", node, change);
                (void)fflush(stdout);
                is_named[i] = true;
            }
            if (is_settled[i] || is_awaited)
                continue;
            if (is_behind && a->error)
                (void)ctl_error("warning: n%u does not answer (%s); %s", node, a->msg.text,
                                consequence);
            else if (is_behind)
                (void)ctl_error("warning: n%u has not applied %s yet; %s", node, change,
                                consequence);
            is_settled[i] = true;
            left--;
        }
        if (left > 0)
            g_usleep(RETRY_US);
    }
}
