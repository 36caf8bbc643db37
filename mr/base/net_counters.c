/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/net_counters.h"

#include <glib.h>
#include <string.h>
#include "cluster/base/fd.h"

#define COUNTERS_BYTES KIB(16)

static void read_counters(int fd, char text[COUNTERS_BYTES])
{
    const int64_t n = fd < 0 ? 0 : fd_read_all_at(fd, text, COUNTERS_BYTES - 1, 0);
    text[MAX(n, 0)] = '\0';
}

/* For each protocol, /proc/net/snmp has a line of names and a line of values. */
static bool has_counted(const char *snmp, const char *protocol, const char *name)
{
    const char *names = strstr(snmp, protocol);
    const char *value = names ? strchr(names, '\n') : NULL;
    const char *wanted = value ? g_strstr_len(names, value - names, name) : NULL;
    for (const char *p = names; wanted && value && p < wanted; p++)
        if (*p == ' ')
            value = strchr(value + 1, ' ');
    return wanted && value && g_ascii_strtoull(value, NULL, 10) > 0;
}

/* /proc/net/snmp6 has a name and its value on each line. */
static bool has_counted6(const char *snmp6, const char *name)
{
    const char *line = strstr(snmp6, name);
    return line && g_ascii_strtoull(line + strlen(name), NULL, 10) > 0;
}

bool net_counters_show_attempt(int snmp, int snmp6)
{
    char v4[COUNTERS_BYTES], v6[COUNTERS_BYTES];
    read_counters(snmp, v4);
    read_counters(snmp6, v6);
    /* A job that starts a server may well connect before that listens. */
    const bool was_refused =
        has_counted(v4, "Tcp:", "AttemptFails") && !has_counted(v4, "Tcp:", "PassiveOpens");
    return was_refused || has_counted(v4, "Ip:", "OutNoRoutes") ||
           has_counted(v4, "Udp:", "NoPorts") || has_counted6(v6, "Ip6OutNoRoutes") ||
           has_counted6(v6, "Udp6NoPorts");
}
