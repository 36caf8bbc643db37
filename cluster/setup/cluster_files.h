/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cluster_files.h - makes the parts of a cluster's files (cluster_init.h, cluster_add.h). All
 * functions block and sync; errors come with one line for the operator.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/err.h"
#include "cluster/base/rng.h"
#include "cluster/base/net/tlsgen.h"

/* A configuration has no quoting: what it cannot say is refused. -ERR_CONFIG. */
NODISCARD int files_check_text(const char *what, const char *text, size_t max, struct errmsg *msg);

/* Makes a new file with mode 0644; does not sync the directory. -ERR_EXISTS. */
NODISCARD int files_write(const char *path, const GString *text, struct errmsg *msg);
/* Replaces a file, durably: the old one is there until the new one is (rename). */
NODISCARD int files_replace(const char *path, const GString *text, struct errmsg *msg);
/* The same with exactly this mode, and through a temporary name that no user's file has. */
#define FILES_PUT_SUFFIX ".raftfs-new"
NODISCARD int files_put(const char *path, struct bytes content, mode_t mode, struct errmsg *msg);
/* Makes the directory unless it exists, and its parents with mode 0755, whatever the umask is. No other thread may
 * create files meanwhile. */
NODISCARD int files_make_dir(const char *path, mode_t mode, struct errmsg *msg);
/* Could this user make that directory, or files in it? */
NODISCARD int files_check_writable(const char *path, struct errmsg *msg);

bool files_exist(const char *path_format, ...) PRINTF_LIKE(1, 2);
/* Is there nothing in the directory but files with these names (up to NULL)? */
bool files_only(const char *dir, const char *const *names);

/* Appends these two settings to a node's configuration, unless they are NULL or 0 (never). */
void files_add_healing(GString *conf, const char *zone, uint64_t heal_after_s);

/* The same for the number of nodes on its machine, unless that is 1 or unknown (0). */
void files_add_machine(GString *conf, unsigned machine_nodes);

uint64_t files_draw_id(struct rng *rng); /* not 0 */

/* A node's certificate and key, signed with DIR/ca.key. */
NODISCARD int files_node_cert(const char *dir, uint64_t cluster, uint32_t node, const char *cert,
                              const char *key, struct errmsg *msg);
