/* SPDX-License-Identifier: Apache-2.0 */
/* made.h - a small store in memory, and backups of it in files. */
#pragma once

#include "cluster/backup/directory.h"
#include "tests/unit/backup/keyed.h"

#define MADE_SHARDS 16 /* as the fake cluster of tests/unit/fs */
#define MADE_KEYS   16 /* of a shard */

struct made {
    struct made_row {
        uint64_t version; /* 0: not there */
        uint8_t n, value[40];
        bool is_lost;
    } rows[MADE_SHARDS][MADE_KEYS];
    uint64_t counter[MADE_SHARDS];
    uint64_t moments; /* so far: each has a time and an id of its own */
};

struct bytes made_key(unsigned shard, unsigned key, uint8_t ret[3]);
void made_put(struct made *m, unsigned shard, unsigned key, const char *value);
void made_delete(struct made *m, unsigned shard, unsigned key);
/* Writes a backup to fd; base NULL: a full one. */
void made_write(struct made *m, const struct backup_head *base, int fd, struct backup_head *ret);
/* A file in the directory, and its name. */
const char *made_file(struct made *m, const char *dir, const struct backup_head *base,
                      struct backup_head *ret);
/* Reads all of the chain, and it is what m holds. */
void made_same(const struct made *m, struct chain *c);
