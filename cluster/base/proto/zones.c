/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/zones.h"

#include <inttypes.h>
#include <string.h>
#include "cluster/base/net/addr.h"

bool zone_name_is_valid(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++) {
        char c = (char)name.p[i];
        if (!g_ascii_isalnum(c) && c != '-' && c != '_' && c != '.')
            return false;
    }
    return name.n > 0 && name.n <= ZONE_NAME_MAX;
}

void zone_of_host(const char *address, char ret[ZONE_NAME_MAX + 1])
{
    enum { HASH_DIGITS = 8 };
    struct addr a;
    const bool has_host = addr_parse(address, NULL, &a) == 0 && !a.local && a.host[0];
    g_autofree char *name = g_ascii_strdown(has_host ? a.host : "localhost", -1);
    g_strcanon(name, G_CSET_a_2_z G_CSET_DIGITS "._", '-');
    if (g_strlcpy(ret, name, ZONE_NAME_MAX + 1) <= ZONE_NAME_MAX)
        return;
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, name, -1);
    g_snprintf(ret, ZONE_NAME_MAX + 1, "%.*s-%.*s", ZONE_NAME_MAX - HASH_DIGITS - 1, name,
               HASH_DIGITS, hash);
}

struct bytes zone_record_name(uint32_t node, char text[ZONE_RECORD_MAX])
{
    g_snprintf(text, ZONE_RECORD_MAX, "zone/n%" PRIu32, node);
    return bytes_str(text);
}

void zones_add(struct zones *z, uint32_t node, struct bytes name)
{
    if (!zone_name_is_valid(name) || z->n == NODES_MAX)
        return;
    char copy[ZONE_NAME_MAX + 1] = ""; /* the name may be one of those that move below */
    memcpy(copy, name.p, name.n);
    unsigned at = z->n++;
    for (; at > 0 && z->nodes[at - 1] > node; at--) {
        z->nodes[at] = z->nodes[at - 1];
        memcpy(z->names[at], z->names[at - 1], sizeof(copy));
    }
    z->nodes[at] = node;
    memcpy(z->names[at], copy, sizeof(copy));
}

const char *zones_name(const struct zones *z, uint32_t node)
{
    for (unsigned i = 0; i < z->n; i++)
        if (z->nodes[i] == node)
            return z->names[i];
    return NULL;
}

unsigned zones_shared(const struct zones *z, uint32_t node, const uint32_t *nodes, unsigned n)
{
    const char *name = zones_name(z, node);
    unsigned shared = 0;
    for (unsigned i = 0; name && i < n; i++)
        shared += nodes[i] != node && g_strcmp0(zones_name(z, nodes[i]), name) == 0;
    return shared;
}

unsigned zones_count(const struct zones *z, const uint32_t *nodes, unsigned n)
{
    unsigned count = 0;
    for (unsigned i = 0; i < n; i++)
        count += zones_shared(z, nodes[i], nodes, i) == 0;
    return count;
}

/* --- hosts ------------------------------------------------------------------------------------ */

static bool is_listed(const char *name, const char (*names)[ZONE_NAME_MAX + 1], unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (strcmp(names[i], name) == 0)
            return true;
    return false;
}

static const char *host_of(const struct zones *z, uint32_t node)
{
    for (unsigned i = 0; i < z->n_located; i++)
        if (z->located[i] == node)
            return z->hosts[i];
    return NULL;
}

void zones_locate(struct zones *z, uint32_t node, const char *address)
{
    if (z->n_located == NODES_MAX)
        return;
    zone_of_host(address, z->hosts[z->n_located]);
    z->located[z->n_located++] = node;
}

void zones_join_hosts(struct zones *z)
{
    for (unsigned i = 0; i < z->n_located; i++)
        if (!zones_name(z, z->located[i]) && is_listed(z->hosts[i], z->names, z->n))
            zones_add(z, z->located[i], bytes_str(z->hosts[i]));
}

bool zones_same_host(const struct zones *z, uint32_t a, uint32_t b)
{
    const char *host = host_of(z, a);
    return host && g_strcmp0(host, host_of(z, b)) == 0;
}

unsigned zones_count_hosts(const struct zones *z)
{
    unsigned count = 0;
    for (unsigned i = 0; i < z->n_located; i++)
        count += !is_listed(z->hosts[i], z->hosts, i);
    return count;
}
