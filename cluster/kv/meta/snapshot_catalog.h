/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_catalog.h - group 0's catalog of snapshots (base/proto/snapshot.h), and KV_CMD_SNAPSHOT, which
 * changes it. The command is answered with a status.
 *
 *   op        effect                                               errors
 *   BEGIN     `number`, the next one, is being taken. That ends    STALE: not the next number
 *             the attempt before it.
 *   COMPLETE  `record` is added; its number is no longer being     STALE: it is not being taken;
 *             taken                                                those of snapshot_may_add
 *   REMOVE    `number` is not listed any more                      none: it may be repeated
 *   SKIP      the next number is at least `number`, and none is    none
 *             being taken
 *
 * So a number is unused, then being taken, then perhaps listed, and then gone for good.
 */
#pragma once

#include "cluster/base/proto/snapshot.h"

struct kv;

/* As of the applied index. Empty in other groups. */
void kv_snapshot_catalog(const struct kv *kv, struct snapshot_catalog *ret);
