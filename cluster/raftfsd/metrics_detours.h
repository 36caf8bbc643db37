/* SPDX-License-Identifier: Apache-2.0 */
/* metrics_detours.h - the metrics that name broken links. Pure. */
#pragma once

#include "cluster/http/exposition.h"
#include "cluster/base/msg.h"

/* `list` is the body of that node's DETOUR_LIST_REPLY. */
void metrics_write_detours(uint32_t node, struct bytes list, struct exposition *e);
