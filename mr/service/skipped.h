/* SPDX-License-Identifier: Apache-2.0 */
/*
 * skipped.h - the files that list the records which a job has skipped (`skip-bad`).
 *
 * Each attempt writes a private file in the work directory (worker/store_skipped.c). The
 * coordinator concatenates those of the winners to /jobs/NAME/skipped (coord/publish_skipped.c).
 */
#pragma once

#include <glib.h>
#include "fs/volume.h"

/* The limit for one attempt and for the whole list. Further records are only counted. */
#define SKIPPED_BYTES_MAX MIB(64)
#define SKIPPED_NAME_MAX  48

/* The name of an attempt's file: m-00017.2.skipped. */
void skipped_file_name(char name[SKIPPED_NAME_MAX], char kind, uint32_t task, uint32_t attempt);
/* Writes all n bytes at *at, and advances it. 0 or a negative errno. */
NODISCARD int skipped_write(struct volume_file *f, const uint8_t *p, size_t n, uint64_t *at,
                            const struct volume_caller *who);
/* Closes the file, after syncing it if `no` is 0. Returns `no`, or the error of the sync. */
NODISCARD int skipped_close(struct volume_file *f, int no);

struct coord_job;
/* Appends a line to a job's error, if tasks have skipped records for want of a path or the network. */
void skipped_append_remedy(GString *text, const struct coord_job *j);
