/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reporter.h - counts the requests of a mount with a volume, records its removals, and has a thread report both
 * (cluster/activity/README.md).
 *
 * All but reporter_create do nothing if the reporter is NULL.
 * Errors are the codes of err.h.
 */
#pragma once

#include "cluster/activity/report.h"
#include "fs/fuse/daemon.h"

/* Borrows d->client. Without `records` it only counts. */
NODISCARD int reporter_create(const struct daemon *d, bool records, struct reporter **ret);
/* Ends the thread, and sends the remaining records, for a second at most. */
void reporter_stop(struct reporter *p);
void reporter_destroy(struct reporter *p); /* also stops it */

/* A worker calls this before it serves a request. The others below are about that request. */
void reporter_count_call(struct reporter *p, const struct fuse_in_header *h);
void reporter_count_bytes(struct reporter *p, size_t read, size_t written);
void reporter_removed(const struct request *r, enum removed_kind kind, fs_ino dir,
                      const char *name);
void reporter_renamed(const struct request *r, fs_ino dir, const char *name, fs_ino new_dir,
                      const char *new_name, bool exchange);
