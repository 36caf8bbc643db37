/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/survey/zone_list.h"

#include <string.h>
#include "cluster/base/placement/placement.h"
#include "cluster/base/text/key_text.h"
#include "cluster/survey/records.h"

void zone_list_make(const struct msg_members_reply *members,
                    const struct msg_record_list_reply *records, struct zones *ret)
{
    ret->n = ret->n_located = 0;
    for (uint32_t i = 0; i < members->n_members; i++) {
        char name[ZONE_RECORD_MAX];
        (void)zone_record_name(members->members[i].node, name);
        const struct kv_record *r = record_list_find(records, name);
        if (r)
            zones_add(ret, members->members[i].node, r->value);
        const struct bytes at = members->members[i].address;
        g_autofree char *address = g_strndup(at.n > 0 ? (const char *)at.p : "", at.n);
        zones_locate(ret, members->members[i].node, address);
    }
    zones_join_hosts(ret);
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

char *zone_list_split_host(const struct zones *z, unsigned i, bool deliberate)
{
    uint32_t nodes[NODES_MAX] = {0};
    unsigned n = 0;
    const char *zone = z->hosts[i];
    g_autoptr(GString) files = g_string_new(NULL);
    for (unsigned k = 0; k < z->n_located; k++) {
        if (strcmp(z->hosts[k], z->hosts[i]) != 0)
            continue;
        if (k < i)
            return NULL;
        nodes[n++] = z->located[k];
        const char *own = zones_name(z, z->located[k]);
        if (own)
            zone = own;
        else
            g_string_append_printf(files, "%sn%u.conf", files->len ? ", " : "", z->located[k]);
    }
    if (zones_count(z, nodes, n) == 1 || (files->len == 0 && !deliberate))
        return NULL;
    g_autofree char *names = nodes_text(nodes, n, ", ");
    g_autofree char *advice =
        files->len > 0
            ? g_strdup_printf("add the line \"zone %s\" to %s, and restart one node at a time",
                              zone, files->str)
            : g_strdup("give them the same zone");
    return g_strdup_printf(
        "%s share a host but not a zone, so they may hold two copies of the same "
        "data; if they are on one machine, %s",
        names, advice);
}

void zone_list_warnings(const struct zones *z, GString *out)
{
    const unsigned hosts = zones_count_hosts(z);
    if (hosts == 2 && z->n_located > hosts)
        g_string_append(out, "Warning: with only two machines, one holds two copies of the same "
                             "data, and the cluster stops if it fails.\n");
    for (unsigned i = 0; hosts >= PLACEMENT_REPLICAS && i < z->n_located; i++) {
        g_autofree char *text = zone_list_split_host(z, i, true);
        if (text)
            g_string_append_printf(out, "Warning: %s.\n", text);
    }
}
