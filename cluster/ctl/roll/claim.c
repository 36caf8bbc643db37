/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/roll/claim.h"

#include <inttypes.h>
#include "cluster/base/clock.h"
#include "cluster/client/await.h"
#include "cluster/survey/leader_query.h"
#include "cluster/survey/records.h"

/* ROLL_RECORD is "OWNER NODE BUILDS PREVIOUS_INDEX". The last word makes each write a change, or its condition would be
 * ignored. */

#define TIMEOUT_MS 60000
#define RETRY_US   100000

struct claim claim_find(const struct msg_record_list_reply *records)
{
    const struct kv_record *r = record_list_find(records, ROLL_RECORD);
    struct claim claim = {.index = r ? r->index : 0};
    if (!r)
        return claim;
    g_autofree char *text = g_strndup((const char *)r->value.p, r->value.n);
    g_auto(GStrv) words = g_strsplit(text, " ", 0);
    if (g_strv_length(words) < 3) /* it claims nothing, and the next write replaces it */
        return claim;
    claim.owner = g_ascii_strtoull(words[0], NULL, 16);
    claim.node = (uint32_t)g_ascii_strtoull(words[1], NULL, 10);
    g_strlcpy(claim.builds, words[2], sizeof(claim.builds));
    return claim;
}

int claim_read(struct client *c, struct claim *ret_claim, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_record_list_reply list;
    int err = record_list_ask_leader(c, clock_deadline(TIMEOUT_MS), &a, &list, msg);
    if (err == 0)
        *ret_claim = claim_find(&list);
    return err;
}

bool claim_has_build(const struct claim *claim, const char *build)
{
    g_auto(GStrv) builds = g_strsplit(claim->builds, ",", 0);
    return g_strv_contains((const char *const *)builds, build);
}

/* `next` NULL removes the record. -ERR_FAILED: it has changed since `seen`. */
static int replace(struct client *c, const struct claim *seen, const struct claim *next,
                   struct errmsg *msg)
{
    g_autofree char *value = next ? g_strdup_printf("%" PRIx64 " %u %s %" PRIu64, next->owner,
                                                    next->node, next->builds, seen->index)
                                  : g_strdup("");
    const struct msg_record_set m = {
        .name = bytes_str(ROLL_RECORD), .expect = seen->index, .value = bytes_str(value)};
    return LEADER_TELL(c, clock_deadline(TIMEOUT_MS), record_set, &m, msg);
}

static bool is_transient(int err)
{
    return err == -ERR_FAILED || err == -ERR_BUSY;
}

static uint64_t new_owner(void)
{
    return (uint64_t)g_random_int() << 32 | g_random_int() | 1;
}

int claim_take(struct client *c, const char *builds, struct claim *ret_claim, struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(TIMEOUT_MS);
    struct claim seen, own = {.owner = new_owner()};
    int err;
    g_strlcpy(own.builds, builds, sizeof(own.builds));
    do {
        err = claim_read(c, &seen, msg);
        if (err < 0)
            return err;
        own.node = seen.node;
        err = replace(c, &seen, &own, msg);
    } while (is_transient(err) && await_again(deadline_ns, RETRY_US));
    if (err == 0)
        *ret_claim = own;
    return err;
}

static int replace_own(struct client *c, uint64_t owner, const struct claim *next,
                       struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(TIMEOUT_MS);
    struct claim seen;
    int err;
    do {
        err = claim_read(c, &seen, msg);
        if (err < 0)
            return err;
        if (seen.owner != owner)
            return errmsg_set(msg, -ERR_LOCKED,
                              "another roll has taken over, or an administrator has run `%s`",
                              seen.owner ? "node drain" : "upgrade finish");
        err = replace(c, &seen, next, msg);
    } while (is_transient(err) && await_again(deadline_ns, RETRY_US));
    return err;
}

int claim_set_node(struct client *c, struct claim *own, uint32_t node, struct errmsg *msg)
{
    struct claim next = *own;
    next.node = node;
    int err = replace_own(c, own->owner, &next, msg);
    if (err == 0)
        *own = next;
    return err;
}

int claim_confirm(struct client *c, struct claim *own, struct errmsg *msg)
{
    return claim_set_node(c, own, own->node, msg);
}

int claim_release(struct client *c, const struct claim *own, struct errmsg *msg)
{
    return replace_own(c, own->owner, NULL, msg);
}

int claim_revoke(struct client *c, uint32_t node, struct errmsg *msg)
{
    const uint64_t deadline_ns = clock_deadline(TIMEOUT_MS);
    struct claim seen;
    int err;
    do {
        err = claim_read(c, &seen, msg);
        /* A roll without a node may be about to claim this one. */
        if (err == 0 && seen.owner && (seen.node == node || seen.node == 0)) {
            struct claim next = seen;
            next.owner = new_owner();
            next.node = 0;
            err = replace(c, &seen, &next, msg);
        }
    } while (is_transient(err) && await_again(deadline_ns, RETRY_US));
    return err;
}

int claim_remove_abandoned(struct client *c, struct errmsg *msg)
{
    struct claim seen;
    struct members m = {0};
    int err = claim_read(c, &seen, msg);
    if (err < 0 || !seen.owner)
        return err;
    err = members_ask(c, clock_deadline(TIMEOUT_MS), &m, msg);
    if (err == 0 && !(member_roles(&m.reply, seen.node) & MEMBER_DRAINED))
        err = replace(c, &seen, NULL, msg);
    members_finish(&m);
    return err == -ERR_FAILED ? 0 : err; /* Its roll is still running. */
}
