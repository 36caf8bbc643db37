/* SPDX-License-Identifier: Apache-2.0 */
/*
 * refused_guests.h - keeps an upgrade from cutting off guests that are too old for the new build.
 *
 * Old nodes serve guests of any version and do not report it, so such a guest shows only when an upgraded node turns it
 * away. Each drain makes it try them, and it ends up on the last old node. It is recognized there by its address and
 * the name of its certificate. One that is not recognized still stops a roll, as does any guest that stays.
 */
#pragma once

#include "cluster/base/level.h"
#include "cluster/ctl/ctl.h"

/* Returns how many guest mounts of the node would find no node once it runs a build with these levels, and appends
 * a line for each to `ret_lines`. 0 while another old node answers, and if the nodes do not say. Blocks. */
unsigned refused_guests_stranded(const struct ctl *ctl, struct client *c, uint32_t node,
                                 const struct levels *l, GString *ret_lines);
