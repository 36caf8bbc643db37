/* SPDX-License-Identifier: Apache-2.0 */
/*
 * own_open.h - lets a thread of the mount open and close one of its own files, by inode number.
 *
 * The thread opens a made-up name in the root directory, and its requests about that file are answered here, without
 * the cluster. So it needs no capability and nothing of another process, and the file needs no name. The kernel still
 * checks that the mount's user may read the file, and the mount has to be at its mount point.
 *
 * One instance serves the process, of either kind of mount.
 */
#pragma once

#include <glib.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>
#include "cluster/base/defs.h"

struct fuse_in_header;

struct own_mount {
    const char *path;
    int device;
    /* The kernel is about to get one more lookup of this file, which its FORGET will include. */
    void (*count_lookup)(void *ctx, uint64_t ino);
    void *ctx;
};
void own_open_attach(
    struct own_mount mount); /* before the first request; the pointers are borrowed */

/* The fields are private. */
struct own_open {
    GList link;
    uint64_t ino;
    pid_t thread;
    int fd;
    bool hides_name, has_flushed;
};
/* Opens a regular file that a program has open. Both wait for workers, without a limit: call inval_process_isolate
 * first. The open also waits for changes in the root directory. After a success the same thread must close. */
NODISCARD bool own_open(struct own_open *o, uint64_t ino);
bool own_close(
    struct own_open *o); /* true: its FLUSH came, so the kernel has written back the file's pages */

/* Before each request is served. True: it was this module's, and is answered. */
NODISCARD bool own_open_answer(const struct fuse_in_header *h);
