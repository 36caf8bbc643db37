/* SPDX-License-Identifier: Apache-2.0 */
/*
 * column_map.h - where the files of an input have their columns, for specs that select by number. Pure.
 *
 * A column may have another name in each file. It has moved if a name has a selected number in one file, and
 * another number elsewhere. To compare all pairs of files it is enough to know the first place of each name.
 * A task collects these, and its worker merges them with those of the other tasks. Each is encoded as
 *
 *     u8 side, u8 numbered, u32 field, u64 line, name and path with u32 lengths; no path: the previous one
 */
#pragma once

#include <glib.h>
#include "cluster/base/codec.h"
#include "cluster/base/err.h"

#define COLUMN_MAP_BYTES MIB(8) /* encoded */

struct column_place {
    struct bytes name, path;
    uint64_t line;  /* of the header */
    uint32_t field; /* from 0 */
    uint8_t side;   /* each side of a join has its own names */
    bool numbered;  /* the spec selects this field by its number */
};

/* {0} is empty. */
struct column_map {
    GHashTable *first;      /* the place of each side and name */
    struct enc encoded;     /* all of them; it only grows */
    size_t path_at, path_n; /* the last path in there */
};

void column_map_finish(struct column_map *m);
static inline UNUSED void column_map_finish_p(struct column_map *m)
{
    column_map_finish(m);
}

/* Copies the place. -ERR_NOT_FOUND with a remedy in msg: the column has moved, or the map is full. */
NODISCARD int column_map_add(struct column_map *m, const struct column_place *p,
                             struct errmsg *msg);
/* The same for all places of another map; or -ERR_CORRUPT. */
NODISCARD int column_map_merge(struct column_map *m, struct bytes encoded, struct errmsg *msg);
/* Whole encoded places, few enough for one value of the store. Borrowed. One must begin at byte `at`. */
struct bytes column_map_piece(const struct column_map *m, size_t at);
