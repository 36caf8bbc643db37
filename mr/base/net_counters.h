/* SPDX-License-Identifier: Apache-2.0 */
/* net_counters.h - what the kernel has counted in a network namespace that has only a loopback. */
#pragma once

/* Has a process tried to reach another machine, or a service that only the node's loopback could have? The descriptors
 * are the namespace's /proc/net/snmp and snmp6, or -1. */
bool net_counters_show_attempt(int snmp, int snmp6);
