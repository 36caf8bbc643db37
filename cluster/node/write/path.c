/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/write/path.h"
#include "cluster/node/txn/coordinate.h"
#include "cluster/node/txn/lock_queue.h"

/* --- the table -------------------------------------------------------------------------------- */

const struct stage write_stages[WRITE_STAGES] = {};
