/* SPDX-License-Identifier: Apache-2.0 */
/*
 * plan.h - from input files to map tasks. Pure.
 *
 * A large file is cut at multiples of `split` (a tail below a quarter of it stays with the split
 * before), or not at all if that is 0 or the file is a container or compressed as a whole;
 * neighbouring small files share a task of up to `pack` bytes of text.
 * Order is kept: task numbers follow the files' order and offsets.
 */
#pragma once

#include "mr/glob.h"
#include "mr/schema.h"
#include "mr/spec/spec.h"

#define PLAN_MAPS_MAX     50000
#define PLAN_PACK_MAX     256 /* files in one task */
#define COMPRESSION_RATIO 4   /* bytes of text that one of a compressed file becomes, roughly */

struct plan_task {
    uint32_t first, n; /* of splits */
    uint64_t bytes;
    uint32_t retained; /* by replan.h: 1 + the old task that has mapped it; 0: none has */
};

struct plan {
    GArray *splits; /* of struct split_record; paths borrowed from the files */
    GArray *tasks;  /* of struct plan_task */
    uint64_t bytes;
    uint64_t text; /* the same once it is decompressed, roughly */
    /* Not 0: each task begins with so many splits, the small side of a join, and there is no reduce. */
    uint32_t shared;
};

static inline bool plan_is_compressed(const struct glob_file *f)
{
    return f->compressed || compression_of(bytes_str(f->path));
}

/* What plan_maps shall cut the input to. If the user has not said so, and as long as the result does not
 * show it, it is chosen so that each slot gets some tasks. */
void plan_sizes(const struct spec *s, uint64_t bytes, unsigned slots, uint64_t *ret_split,
                uint64_t *ret_pack);
/* Clears `members` of the files, if this job cannot split compressed files. */
void plan_keep_members_together(const struct spec *s, GArray *files);
/* split and pack are those of spec.h, or of plan_sizes. Empty files give no split. -ERR_TOO_BIG: more than
 * PLAN_MAPS_MAX tasks. */
NODISCARD int plan_maps(const struct glob_file *files, size_t n, uint64_t split, uint64_t pack,
                        struct plan *ret);
/* The same, but what becomes of a file hardly depends on the others. So most tasks stay as they are when
 * some files come, change or go. */
NODISCARD int plan_stable_maps(const struct glob_file *files, size_t n, uint64_t split,
                               uint64_t pack, struct plan *ret);
/* For spec.even_splits: as few tasks of equal size as keep the slots busy, because an engine is slow to
 * start. A task may have the end of one file and the beginning of another. */
NODISCARD int plan_even_maps(const struct spec *s, const struct glob_file *files, size_t n,
                             unsigned slots, struct plan *ret);
/* plan_items.c. For `each`. With EACH_FILE an empty file gets a split, too. */
NODISCARD int plan_items(const struct spec *s, const struct glob_file *files, size_t n,
                         unsigned slots, struct plan *ret);
/* plan_join.c. Plans a join of columns in the maps. False: it needs a shuffle, or is no such join. */
bool plan_join_in_maps(const struct spec *s, const struct glob_file *files, size_t n,
                       unsigned slots, struct plan *ret);
void plan_finish(struct plan *p);
/* min(2 x slots, text / 64 MiB), from 1 to PARTITIONS_MAX. */
unsigned plan_reduces(uint64_t text, unsigned slots);
/* The same for a command, unless it runs once (mr/single_reduce.h). It gets all slots; but a piped one does only
 * with `reduces: auto`, and if it has several tasks anyway. */
unsigned plan_command_reduces(const struct spec *s, uint64_t text, unsigned slots);
/* An update rewrites the partitions of the keys that have changed, so an incremental job that
 * aggregates much input gets many. 0: the job has no such need, or wants its output in order. */
unsigned plan_update_reduces(const struct spec *s, uint64_t bytes);
