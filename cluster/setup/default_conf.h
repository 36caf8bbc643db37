/* SPDX-License-Identifier: Apache-2.0 */
/* default_conf.h - finds the configuration of the cluster that this machine belongs to, and the private store. */
#pragma once

#include "cluster/base/net.h"

/* The same as `clusterdir` in cluster/install/meson.build. */
#define CLUSTER_DIR "/srv/raftfs"

/* Returns a readable configuration in CLUSTER_DIR for this role: admin.conf or client.conf, or else the
 * first by name that `cert add` has made. NULL: there is none; otherwise g_free it. */
char *default_conf(enum role role);

/* Where this user's private store is without data=: $XDG_DATA_HOME/raftfs, or else ~/.local/share/raftfs, or for
 * root /var/lib/raftfs. It need not exist. g_free it. */
char *default_store_dir(void);
