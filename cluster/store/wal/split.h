/* SPDX-License-Identifier: Apache-2.0 */
/*
 * split.h - the data of a SPLIT record (format.h): an entry whose pages lie in a side file.
 *
 * `stored` is always the data of such a record. Any thread.
 */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/store/wal/wal.h"

/* Where the pages of an entry lie. */
struct split_place {
    uint64_t file; /* 0: nowhere yet */
    uint32_t page, pages;
    uint32_t crc;
};

/* Bytes in the ranges of an entry. Asserts that they are as wal.h demands. */
size_t split_page_bytes(const struct wal_entry *e);
/* The length of the record's data for an entry with ranges, and that data, without a place. */
size_t split_stored_bytes(const struct wal_entry *e);
void split_encode(struct enc *out, const struct wal_entry *e);
void split_set_place(uint8_t *stored, const struct split_place *place);

/* For data from the disk. The functions below need valid data, or that of split_encode. */
bool split_is_valid(struct bytes stored);
struct split_place split_place(struct bytes stored);
size_t split_entry_bytes(struct bytes stored);
/* Where the pages of range i lie in `entry`, the entry's data. False: there is no such range. */
bool split_range(struct bytes stored, uint32_t i, uint8_t *entry, struct iovec *ret);

/* The entry's data, with the pages from its side file `f`. -ERR_CORRUPT: the file is too short, or
 * they have a wrong checksum. Other errors are the disk's. */
NODISCARD int split_join(struct bytes stored, struct disk_file *f, struct buf **ret);
