/* SPDX-License-Identifier: Apache-2.0 */
/*
 * quote_state.h - proves whether a place in a CSV file is inside quotes, so that it can be split. Pure.
 *
 * The text before the place is scanned from each state that its beginning could have. A candidate
 * drops out when it needs a quoted field longer than RECORD_MAX, for the split that owns such a field fails
 * the job. If all others arrive in the same state, that is the state in which the split before ends.
 * If not, the caller starts further back; from the start of the file there is only one candidate.
 */
#pragma once

#include "mr/base/format.h"
#include "mr/table/text_form.h"

/* A scan from one state. {0} is the start of a record. */
struct quote_scan {
    enum csv_state state;
    uint64_t quoted; /* bytes since the present quoted field was opened, or the scan began */
    bool escaped;    /* a backslash protects the next byte */
    bool no_comment; /* the record has begun otherwise */
    size_t matched;  /* or else with so many bytes of a comment's mark */
};

/* Advances through all of the text. */
void quote_scan_skip(struct quote_scan *s, const struct dialect *d, struct bytes text);
/* Advances to the end of the record, and returns the bytes up to there. 0: it is not in the text. */
size_t quote_scan_record(struct quote_scan *s, const struct dialect *d, struct bytes text);

#define QUOTE_CANDIDATES 4

struct quote_proof {
    struct dialect dialect;
    bool in_line; /* the candidates are those after the next newline */
    unsigned n;
    struct quote_scan candidates[QUOTE_CANDIDATES];
};

/* at_start: the text begins with a record. */
void quote_proof_init(struct quote_proof *p, const struct dialect *d, bool at_start);
void quote_proof_feed(struct quote_proof *p, struct bytes text);
/* True if the state after the text is certain. Otherwise *ret is the most likely one. */
bool quote_proof_result(const struct quote_proof *p, struct quote_scan *ret);
