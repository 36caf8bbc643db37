/* SPDX-License-Identifier: Apache-2.0 */
/* backup_place.h - whether a backup or its key lies where it would be lost together with what it protects. */
#pragma once

#include "cluster/client/client.h"

/* Is this regular file stored in this very cluster? It asks the cluster for the file's inode, so any kind of mount and
 * any path to it will do. May sync the file. False also if the cluster does not answer. */
bool place_fd_is_in_cluster(struct client *c, int fd);
bool place_is_in_cluster(struct client *c, const char *path);
/* Does the file lie in the directory or below it, by whatever name? */
bool place_is_below(const char *path, const char *dir);
