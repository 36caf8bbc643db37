/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stream_seek.h - finds rows of backup files by key.
 *
 * A file has no index, but its rows are sorted, so it is bisected. An answer rests on one intact section, or on two
 * with consecutive numbers, of which the head and the end may be one. So damage never makes a key look absent.
 *
 * One thread at a time for a cache and all its seekers.
 */
#pragma once

#include "cluster/backup/stream.h"

struct seek_limits {
    size_t row_bytes;   /* of unpacked sections; the last one that was read stays in any case */
    size_t probe_bytes; /* for the places and key ranges of the sections that were seen */
};

struct seek_cache;
struct seek_cache *seek_cache_create(struct seek_limits limits);
void seek_cache_destroy(struct seek_cache *c); /* after its seekers */

struct seeker;
/* The stream is a file of which only the head was read. It and the cache outlive the seeker. */
struct seeker *seeker_create(struct seek_cache *cache, const struct stream *stream);
void seeker_destroy(struct seeker *s);
uint64_t seeker_file_bytes(const struct seeker *s);
/* Unlike stream_ending_of, this has checked the contents of the end section. */
enum stream_ending seeker_ending(const struct seeker *s);

/* The first row at or after `key`, which is not empty, and does not point into a row. It may be lost, left out or a
 * copy, and lives until the next seeker_find in the same cache. 1: there is none.
 * -ERR_CORRUPT, -ERR_IO: damage hides the answer, and msg says where. */
NODISCARD int seeker_find(struct seeker *s, struct bytes key, struct moment_row *ret,
                          struct errmsg *msg);
