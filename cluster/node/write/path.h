/* SPDX-License-Identifier: Apache-2.0 */
/*
 * path.h - the table of the stages that a write passes on its way to the leader's log. README.md explains the rows,
 * and stage.h the columns.
 */
#pragma once

#include "cluster/node/write/stage.h"

extern const struct stage write_stages[WRITE_STAGES];
