/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_index.h - where the entries of each group lie in the log's segments. Pure.
 *
 * A span is a run of one group's entries of one term in one segment, of a few MiB at most. It is the
 * unit that is read, so the index needs 72 bytes for each span and nothing for each entry.
 *
 * An entry replaces all entries of its group from its own index on, so a group's spans are sorted
 * by index and by segment alike. Spans whose entries followed each other in the log form a chain.
 * A snapshot or a lost segment begins a new chain; an older chain may hold entries that were never
 * committed. So a caller names an entry that it knows to be committed, by index and term, and gets
 * only entries of that entry's chain. By log matching (Raft paper, 5.3) these are committed, too.
 */
#pragma once

#include "cluster/store/wal/record.h"

struct log_span {
    uint64_t first, last, term;
    uint64_t prev_term;   /* of the entry first - 1; 0: not known, or there is none */
    uint64_t seq, offset; /* the segment, and the batch in it that holds the first entry */
    uint64_t bytes;       /* of the records, with their pages in side files */
    /* Set by the index. */
    uint64_t bytes_before; /* of the group's earlier spans, dropped ones included */
    uint64_t chain;        /* the same in all spans of a chain */
};

struct log_group {
    uint32_t gid;
    GArray *spans;  /* struct log_span */
    uint64_t floor; /* the entries up to it cannot be read, since a side file is gone */
};

struct log_index {
    struct log_group *groups; /* by gid */
    size_t n_groups;
    uint64_t span_bytes; /* a span takes no more entries once it is so long */
};

void log_index_init(struct log_index *x, uint64_t span_bytes);
void log_index_finish(struct log_index *x); /* it is empty then, and may be used on */

/* An ENTRY record in the batch at (seq, offset). `before` is the group's state before it. */
void log_index_add_entry(struct log_index *x, const struct wal_state *before,
                         const struct record *entry, uint64_t seq, uint64_t offset);
/* A span that was logged after all that x has. If it does not know its prev_term, no record may be
 * missing between them. */
void log_index_add_span(struct log_index *x, uint32_t gid, const struct log_span *span);
/* Forgets the spans in the segments up to seq. */
void log_index_drop(struct log_index *x, uint64_t seq);
/* The group's entries up to `index` are no longer found. Their spans stay, for the terms. */
void log_index_raise_floor(struct log_index *x, uint32_t gid, uint64_t index);
uint64_t log_index_floor(const struct log_index *x, uint32_t gid);

/* Pointers that these return live until the index changes. */
const struct log_span *log_group_in_segment(const struct log_group *g, uint64_t seq, size_t *ret_n);
/* The span that holds the entry, or else the first one behind it. NULL: there is none. */
const struct log_span *log_index_from(const struct log_index *x, uint32_t gid, uint64_t index);
/* How many of the entries after + 1 .. upto are there, and about how many bytes they take. */
uint64_t log_index_count(const struct log_index *x, uint32_t gid, uint64_t after, uint64_t upto,
                         uint64_t *ret_bytes);

struct log_query {
    uint32_t gid;
    uint64_t after; /* the entries after this one are wanted, */
    uint64_t
        term_max; /* or after the newest one before it whose term is not greater; 0: any term */
    uint64_t upto, upto_term; /* a committed entry: none behind it is wanted */
};
/* The first of the wanted entries, as far as they lie in one span. False: the log does not have all
 * of them, or not the term of the entry before them. */
bool log_index_find(const struct log_index *x, const struct log_query *q, struct log_span *ret);
