/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/base/proto/zones.h"

#include <inttypes.h>
#include <string.h>

bool zone_name_is_valid(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++) {
        char c = (char)name.p[i];
        if (!g_ascii_isalnum(c) && c != '-' && c != '_' && c != '.')
            return false;
    }
    return name.n > 0 && name.n <= ZONE_NAME_MAX;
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
    memcpy(z->names[z->n], name.p, name.n);
    z->names[z->n][name.n] = '\0';
    z->nodes[z->n++] = node;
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
