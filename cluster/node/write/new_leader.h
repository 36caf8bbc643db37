/* SPDX-License-Identifier: Apache-2.0 */
/*
 * new_leader.h - requests wait from a leader's election until the first entry of its term is applied (`leading`).
 *
 * Until then its state may lag, so it does not know which mounts cache keys. The mounts' LISTEN requests wait here,
 * too: the sooner they are heard, the sooner writes pass STAGE_INVALIDATION.
 */
#pragma once

#include "cluster/node/write/stage.h"

extern const struct replica_part new_leader_part;

stage_fn new_leader_admit;
