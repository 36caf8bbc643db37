/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/setting_list.h"

#include "cluster/survey/records.h"
#include "cluster/survey/status_groups.h"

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

int setting_put(struct client *c, enum setting key, struct bytes value, uint64_t deadline_ns,
                struct errmsg *msg)
{
    uint64_t number;
    int err = value.n > 0 ? setting_parse(key, value, &number, msg) : 0;
    return err < 0 ? err : record_put(c, setting_record(key), value, deadline_ns, msg);
}
