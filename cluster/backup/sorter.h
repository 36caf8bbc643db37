/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sorter.h - sorts any number of records in bounded memory, in the order of bytes_cmp.
 *
 * What exceeds the memory goes to files without a name in $TMPDIR, or else /var/tmp: /tmp may be in
 * memory. While they are merged, they take up to twice the size of the records.
 *
 * Errors are those of these files, and have a text. After one, the sorter can only be destroyed.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/err.h"

#define SORTER_MEMORY     MIB(16)
#define SORTER_RECORD_MAX KIB(8)

struct sorter;

struct sorter *sorter_create(size_t memory); /* in bytes, roughly */
void sorter_destroy(struct sorter *s);
DEFINE_CLEANUP(struct sorter *, sorter_destroy)
/* Copies the record, which is not empty. Only before the first sorter_next. */
NODISCARD int sorter_add(struct sorter *s, struct bytes record, struct errmsg *msg);
/* The next record, which lives until the next call. 1: there is none. */
NODISCARD int sorter_next(struct sorter *s, struct bytes *ret, struct errmsg *msg);
