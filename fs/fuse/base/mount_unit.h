/* SPDX-License-Identifier: Apache-2.0 */
/* mount_unit.h - whether systemd runs a process for a mount unit. Any thread. */
#pragma once

#include <glib.h>

/* cgroups: the text of /proc/PID/cgroup. systemd tracks units in the hierarchy name=systemd of version 1, in the
 * nameless one of version 2, or in both. */
static inline bool is_in_mount_unit(const char *cgroups)
{
    return g_regex_match_simple("^[0-9]+:(name=systemd)?:/.*\\.mount$", cgroups,
                                G_REGEX_MULTILINE | G_REGEX_RAW, 0);
}
