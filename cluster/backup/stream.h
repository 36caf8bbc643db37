/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stream.h - a backup as a stream of bytes, which a file holds or a pipe carries.
 *
 *   stream:  [head section][rows section] ... [end section], and nothing behind
 *   section:   u8 kind ('H', 'R', 'E', 'G'), u8 packing (0: as it is, 1: zstd), u8 1 if it has copies,
 *            u8 1 if it is encrypted, u32 bytes stored, u32 bytes unpacked, u32 number of the section,
 *            u32 CRC32C of all before; u32 CRC32C of the backup's id (of the head: 0) and what is stored; what is stored
 *   head:    "raftfsBK", u32 format, u32 feature level, u64 cluster, u64 id, u64 time, u64 id and
 *            u64 time of the backup that this one builds on (0: of none), u16 shards, and for each
 *            shard u64 counter, u64 since, and from format 2 on u8 `shares`;
 *            in format 3 then u32 ID of the key, a salt, and a tag
 *   rows:    per row u16 length and key, u64 version, u32 length and value; length ~0: left out;
 *            length ~1: a copy (moment.h), with u8 `follows` and its source key; length ~2: lost
 *   end:     u64 rows, u64 values, u64 bytes of these values; never packed
 *
 * Numbers are little endian. A shard's `counter` is that of the moment, its `since` that of the
 * backup below. If they are the same, nothing was written to the shard between the two, and the
 * stream has no rows of it. Else it has all keys of the shard, and the values that are newer than
 * `since`; the others are in the backups below. So a key that is missing was deleted.
 *
 * A copy's source is a row of the same stream. A value is never left out if the key is a copy in the
 * backup below. Format 2 is written only if some shard `shares`.
 *
 * A backup *with gaps* has lost rows: keys whose values the cluster could not read. Its end section has the
 * kind 'G'. A lost row ends its section.
 *
 * Format 3 is encrypted (cipher.h), for the purpose "raftfs backup stream". Its head stays readable; the tag is that of
 * an empty message with nonce 0, and with the rest of the head as associated data. Each later section stores its packed
 * contents as ciphertext and tag. Its number is the nonce, and the first 16 bytes of its header are associated data.
 *
 * Rows come in the order of their keys, so several streams can be read side by side (chain.h).
 */
#pragma once

#include "cluster/backup/key.h"
#include "cluster/backup/moment.h"
#include "cluster/base/limits.h"

#define STREAM_FORMAT_PLAIN     1
#define STREAM_FORMAT_COPIES    2
#define STREAM_FORMAT_ENCRYPTED 3

struct backup_head {
    unsigned level; /* the cluster's when it was taken: it may have rows of that level */
    uint64_t cluster, id, time_ns;
    uint64_t base, base_time_ns; /* what it builds on; 0: a full one */
    unsigned shards;
    uint64_t counter[SHARDS_MAX], since[SHARDS_MAX];
    bool shares[SHARDS_MAX]; /* the shard may have copies, in whichever stream has its rows */
    bool is_encrypted;       /* a writer ignores this and key_id */
    uint32_t key_id;
};

struct backup_totals {
    uint64_t rows, values, bytes;
    uint64_t lost; /* of the rows */
};

/* Whether the stream tells what the shard holds; else the backup below does. */
static inline bool head_has(const struct backup_head *h, unsigned shard)
{
    return h->counter[shard] != h->since[shard];
}

/* --- writing ---------------------------------------------------------------------------------- */

struct stream_writer;

/* All that follows goes to fd, which is borrowed; the first error is told by every later call. Both
 * others fail with -ERR_IO, -ERR_NO_SPACE or -ERR_TOO_BIG. key NULL: the stream is not encrypted. */
struct stream_writer *writer_create(int fd, const struct backup_head *h,
                                    const struct backup_key *key);
NODISCARD int writer_add(struct stream_writer *w, const struct moment_row *row);
NODISCARD int writer_end(struct stream_writer *w);
void writer_destroy(struct stream_writer *w);
const struct backup_totals *writer_totals(const struct stream_writer *w);
uint64_t writer_bytes(const struct stream_writer *w); /* of the stream so far */

/* --- reading ---------------------------------------------------------------------------------- */

struct stream;

/* Reads the head. `name` is for messages. fd is the stream's from now on, in any case; or it is -1, as
 * open(2) has just returned it. `key` may be NULL, and is not needed afterwards.
 * -ERR_CORRUPT: not a backup, or a damaged or altered one; -ERR_FORMAT: of a newer raftfs.
 * -ERR_CONFIG: it needs another key; or it is not encrypted although there is a key, so anybody could have made it. */
NODISCARD int stream_open(const char *name, int fd, const struct backup_key *key,
                          struct stream **ret, struct errmsg *msg);
/* The same whatever its key is. The head is not authenticated, and no row may be read. */
NODISCARD int stream_open_head(const char *name, int fd, struct stream **ret, struct errmsg *msg);
void stream_close(struct stream *s);
DEFINE_CLEANUP(struct stream *, stream_close)
const struct backup_head *stream_head(const struct stream *s);
const char *stream_name(const struct stream *s);
/* The next row, which lives until the next call, and may be a lost one; 1: there is none.
 * -ERR_CORRUPT: damaged or cut off, msg says where; -ERR_IO. After an error the next call goes on at the
 * next intact section, so a caller that ignores errors gets all rows that are left, and then 1. */
NODISCARD int stream_next(struct stream *s, struct moment_row *ret, struct errmsg *msg);
/* From now on stream_next may pass over rows that are no copies, without reading them. Only for files.
 * It then trusts headers that no tag has confirmed, so an altered section may hide its copies. */
void stream_seek_copies(struct stream *s);
const struct backup_totals *stream_totals(const struct stream *s); /* of what was read */

/* Says that the stream has gaps. Returns -ERR_CORRUPT. */
int stream_gap_error(const struct stream *s, struct errmsg *msg);

/* How a file ends. Looks at its last bytes only. With a key, a forged end counts as cut. */
enum stream_ending { STREAM_WHOLE, STREAM_WITH_GAPS, STREAM_CUT };
enum stream_ending stream_ending_of(const struct stream *s);
