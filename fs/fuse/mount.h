/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount.h - the mount point and the way to the background.
 *
 * Errors are one line for the user in msg.
 */
#pragma once

#include <sys/types.h>
#include "cluster/base/err.h"

/* The path as the mount table would have it, without a request to what is mounted there; g_free. NULL, with
 * errno: its parent cannot be resolved. */
char *mount_absolute(const char *path);
/* Is `path` a directory that can be mounted on? A dead mount of ours (ENOTCONN) is unmounted lazily
 * first; a live one is -ERR_LOCKED. *ret: the absolute path, free with g_free. */
NODISCARD int mount_point_prepare(const char *path, char **ret, struct errmsg *msg);
/* Is `path` the directory `dir`, or below it? Both are absolute. */
bool mount_covers(const char *dir, const char *path);
/* Refuses a data directory below the mount point or on a raftfs: it would wait for itself. */
NODISCARD int mount_check_data_dir(const char *mount_point, const char *data, struct errmsg *msg);
dev_t mount_device(const char *at); /* of the raftfs there; 0: there is none. It sends no request. */
/* Gives a mount these flags (MS_* of mount(2)) and no others. Only root may. */
NODISCARD int mount_set_flags(const char *at, unsigned long flags, struct errmsg *msg);
/* `mount -o remount`: the same to a raftfs that another process serves. */
NODISCARD int mount_remount(const char *path, unsigned long flags, struct errmsg *msg);

/* Sets how far the kernel reads ahead on a mount of ours that has been greeted. Only root may, and
 * not in every container. False: the value of the greeting stays, which is at most this: */
#define KERNEL_READAHEAD_KIB 128
bool mount_read_ahead(const char *at, unsigned kib);

/*
 * Going to the background: the parent waits until the child says how it went, prints the error if
 * there is one, and exits with 0 or 1. In the child background_begin returns a descriptor to report
 * through; background_ready detaches from the terminal and releases the parent. Until one of the
 * two reports the child stays in the parent's process group, and ends by SIGTERM when the parent does.
 */
NODISCARD int background_begin(int *ret_fd, struct errmsg *msg);
void background_ready(int fd, int log_fd); /* stderr is the log's from now on; -1: nobody's */
void background_detach(int log_fd);        /* the same for a child, which reports nothing */
void background_failed(int fd, const char *text);
