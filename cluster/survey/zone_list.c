/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/zone_list.h"

#include <string.h>
#include "cluster/survey/records.h"

void zone_list_make(const struct msg_members_reply *members,
                    const struct msg_record_list_reply *records, struct zones *ret)
{
    ret->n = 0;
    for (uint32_t i = 0; i < members->n_members; i++) {
        char name[ZONE_RECORD_MAX];
        (void)zone_record_name(members->members[i].node, name);
        const struct kv_record *r = record_list_find(records, name);
        if (r)
            zones_add(ret, members->members[i].node, r->value);
    }
}

void zone_list_text(const struct zones *z, GString *out)
{
    for (unsigned i = 0; i < z->n; i++) {
        if (zones_shared(z, z->nodes[i], z->nodes, i) > 0)
            continue; /* listed with the first node of its zone */
        g_string_append_printf(out, "%s%s: n%u", i == 0 ? "zones " : "; ", z->names[i],
                               z->nodes[i]);
        for (unsigned k = i + 1; k < z->n; k++)
            if (strcmp(z->names[k], z->names[i]) == 0)
                g_string_append_printf(out, ", n%u", z->nodes[k]);
    }
    if (z->n > 0)
        g_string_append_c(out, '\n');
}
