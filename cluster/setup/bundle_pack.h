/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bundle_pack.h - fills a bundle from the directory of cluster_init.h, which is its `dir`.
 *
 * A bundle never has data. It has a node's identity only until DIR/nK.joined exists, so that a repeated
 * command cannot turn machines that were erased into empty voters.
 */
#pragma once

#include "cluster/setup/bundle.h"

/* Sets the cluster and its peers from this configuration file. */
NODISCARD int bundle_pack_cluster(struct bundle *b, const char *conf_path, struct errmsg *msg);
/* Adds ca.crt and the files of a certificate's holder, such as "n2" or "web1". The first node also gets
 * its machine key (machine_key.h) and a client.conf; or the shared client.*, if it has none and none can be made.
 * -ERR_CONFIG: the node was removed, or its data directory here has been used. */
NODISCARD int bundle_pack(struct bundle *b, const char *holder, struct errmsg *msg);
/* Adds what an administrator needs to add nodes and to revoke: ca.key, all certificates, and client.*. */
NODISCARD int bundle_pack_ca(struct bundle *b, struct errmsg *msg);

bool bundle_has_joined(const char *dir, uint32_t node);
NODISCARD int bundle_note_joined(const char *dir, uint32_t node, struct errmsg *msg);
