/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bundle_unpack.h - puts the files and data directories of a bundle on this machine.
 *
 * Existing files stay as they are, except for the `peer` lines of clients, and for machine_key_adopt.
 * Each file appears whole. Data directories come before configurations, so
 * a node that has a configuration but no data has lost it, or its disk is not mounted; that is an error.
 */
#pragma once

#include "cluster/setup/bundle.h"

/* Does the bundle, or plan, fit this machine? It checks the cluster, keys, disks and addresses, and
 * writes nothing. It may wait for the DNS. */
NODISCARD int bundle_check(const struct bundle *b, struct errmsg *msg);

/* Durably writes what is missing of a bundle that has passed that check, and can be repeated after an
 * interruption. Appends lines for the user to `report`. 1: client.conf now names another key, which running mounts
 * take only when they are restarted. */
NODISCARD int bundle_unpack(const struct bundle *b, GString *report, struct errmsg *msg);
