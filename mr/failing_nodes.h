/* SPDX-License-Identifier: Apache-2.0 */
/* failing_nodes.h - the counters of items that have failed on one node, and then succeeded on another. */
#pragma once

#include <glib.h>
#include <stdint.h>

#define FAILING_NODE_PREFIX      "raftfs\titems-failed-on-node-" /* then its number */
#define FAILING_NODE_COUNTER_MAX (sizeof FAILING_NODE_PREFIX + 10)

static inline const char *failing_node_counter(char buf[FAILING_NODE_COUNTER_MAX], uint32_t node)
{
    g_snprintf(buf, FAILING_NODE_COUNTER_MAX, FAILING_NODE_PREFIX "%u", node);
    return buf;
}
