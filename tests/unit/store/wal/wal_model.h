/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal_model.h - what a log should hold, as plainly as possible: the oracle of the log's tests.
 *
 * Each change is made to the model and to the log together. An entry's payload is a function of
 * (gid, index, term), so the model keeps terms only. All entries of MODEL_PAGED_TERM have ranges
 * of pages, and some of the later terms.
 */
#pragma once

#include "cluster/base/rng.h"
#include "cluster/store/wal/wal.h"

#define MODEL_GROUPS     3
#define MODEL_PAGED_TERM 1000
#define MODEL_RANGES     2

struct model_group {
    bool known;
    uint64_t term;
    uint32_t vote;
    uint64_t start, start_term;
    GArray *terms; /* uint64_t: of the entries start + 1 .. */
    GArray *old;   /* the same of those .. start that follow each other: the log may have some */
};

struct model {
    bool paged; /* model_random begins after MODEL_PAGED_TERM */
    struct model_group groups[MODEL_GROUPS];
};

void model_init(struct model *m);
void model_finish(struct model *m);
void model_copy(struct model *to, const struct model *from);
uint64_t model_last(const struct model *m, uint32_t gid);

/* The entry, whose data the caller must unref. `ranges` has room for MODEL_RANGES. */
struct wal_entry model_entry(uint32_t gid, uint64_t index, uint64_t term, struct wal_range *ranges);
/* Do these bytes of a side file hold the entry's pages where the placement says? */
bool model_is_placed(const struct wal_placement *p, struct bytes file);

void model_append(struct model *m, struct wal *w, uint32_t gid, uint64_t term, unsigned n);
void model_hard(struct model *m, struct wal *w, uint32_t gid, uint64_t term, uint32_t vote);
void model_truncate(struct model *m, struct wal *w, uint32_t gid, uint64_t from);
void model_start(struct model *m, struct wal *w, uint32_t gid, uint64_t index, bool reset);
/* A start at an entry of the log, as it is there. */
void model_flushed(struct model *m, struct wal *w, uint32_t gid, uint64_t index);
/* The same entries once more, in place of those that are there. */
void model_log_again(struct model *m, struct wal *w, uint32_t gid);
/* One change drawn at random that a node could make. */
void model_random(struct model *m, struct wal *w, struct rng *rng);

/* Reads the entries after + 1 .. start back from the log; one that is not as in the model ends the
 * process. -ERR_NOT_FOUND: the log does not reach back so far. Else the errors of a read. */
int model_read_back(const struct model *m, struct wal *w, uint32_t gid, uint64_t after);

/* Is this what was recovered, byte by byte? If not, why. */
bool model_is(const struct model *m, const struct wal_recovery *r, char *ret_why, size_t n);
