/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/setting_list.h"

#include "cluster/base/clock.h"
#include "cluster/base/level.h"
#include "cluster/survey/records.h"
#include "cluster/survey/status_groups.h"

#define RETRY_US 100000
/* A new cluster waits 10 s for a first member that is late. */
#define LEVEL_WAIT_NS UINT64_C(15000000000)

struct setting_list setting_list_of(const struct msg_record_list_reply *records)
{
    struct setting_list list = {0};
    for (enum setting key = 0; key < SETTINGS; key++) {
        const struct kv_record *r = record_list_find(records, setting_record(key));
        if (r)
            list.values[key] = r->value;
    }
    return list;
}

int setting_list_ask(struct client *c, uint64_t deadline_ns, struct arena *a,
                     struct setting_list *ret, struct errmsg *msg)
{
    struct msg_record_list_reply records = {0};
    int err = record_list_ask_leader(c, deadline_ns, a, &records, msg);
    if (err == 0)
        *ret = setting_list_of(&records);
    return err;
}

bool setting_in_file(const struct msg_node_status_reply *node, enum setting key, uint64_t *ret)
{
    char name[SETTING_TEXT_MAX];
    if (status_counter(node, "level_newest", LEVEL_1) >= LEVEL_8)
        *ret = status_counter(node, setting_file_counter(key, name), setting_default(key));
    else if (key == SETTING_HEAL_AFTER)
        *ret = status_counter(node, "heal_after_s", 0);
    else if (key == SETTING_JOBS)
        *ret = JOBS_ALL;
    else
        return false;
    return true;
}

static int need_level(struct client *c, uint64_t deadline_ns, struct errmsg *msg)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct msg_record_list_reply records = {0};
    int err = record_list_ask_leader(c, deadline_ns, &a, &records, msg);
    const uint64_t until_ns = MIN(deadline_ns, clock_mono_ns() + LEVEL_WAIT_NS);
    while (err == 0 && client_level(c) == LEVEL_1 && clock_mono_ns() < until_ns) {
        err = record_list_ask_leader(c, deadline_ns, &a, &records, msg);
        g_usleep(RETRY_US);
    }
    if (err < 0 || client_level(c) >= LEVEL_8)
        return err;
    return errmsg_set(msg, -ERR_FORMAT,
                      "settings need feature level %d, and the cluster is at %u: %s", LEVEL_8,
                      client_level(c),
                      record_list_find(&records, LEVEL_HOLD_RECORD)
                          ? "the upgrade is held; end that with: raftfsctl upgrade finish"
                          : "upgrade all nodes and mounts first (raftfsctl upgrade names the older "
                            "ones)");
}

int setting_put(struct client *c, enum setting key, struct bytes value, uint64_t deadline_ns,
                struct errmsg *msg)
{
    uint64_t number;
    int err = value.n > 0 ? setting_parse(key, value, &number, msg) : 0;
    if (err == 0)
        err = need_level(c, deadline_ns, msg);
    return err < 0 ? err : record_put(c, setting_record(key), value, deadline_ns, msg);
}
