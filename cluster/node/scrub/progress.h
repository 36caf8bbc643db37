/* SPDX-License-Identifier: Apache-2.0 */
/*
 * progress.h - one group's position in a pass, and what the replicas' reports mean for it: which
 * replica is damaged, and whether it may be repaired. The value of the group's record
 * (cluster/base/proto/scrub.h), in a form that can be changed. Pure.
 */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/base/proto/scrub.h"

#define SCRUB_VOTERS_MIN  3 /* with fewer, a repair would leave a single good copy */
#define SCRUB_REPAIRS_MAX 3 /* orders in a pass: one may get lost, but a bad disk stays bad */

struct scrub_progress {
    uint32_t gid;
    uint64_t pass, bytes;
    uint8_t done[SCRUB_DONE_BYTES];
    unsigned unit;
    uint8_t cursor[SCRUB_CURSOR_MAX];
    size_t cursor_n; /* 0: at the beginning of a unit */
    bool rechecking;
    unsigned repairs;
    struct scrub_issue issues[SCRUB_GROUP_ISSUES_MAX];
    unsigned n_issues;
};

/* A member of the group, and its report on a piece. */
struct scrub_answer {
    uint32_t node;
    bool voter;
    bool reported; /* else what follows is 0 */
    int err;
    uint64_t hash, bytes, ticket;
    struct bytes next;
};

/* From the record, or from the beginning if that is absent or of another pass. */
void scrub_progress_load(struct scrub_progress *p, uint32_t gid, uint64_t pass,
                         const struct kv_record *r);
void scrub_progress_encode(const struct scrub_progress *p, struct enc *e);

const struct scrub_issue *scrub_progress_issue(const struct scrub_progress *p, uint32_t node);
/* The replica that the second look is about, until that is decided; else NULL. */
const struct scrub_issue *scrub_progress_patient(const struct scrub_progress *p);
/* Must a piece wait for this node? Not once it was given up for this pass. */
bool scrub_progress_awaits(const struct scrub_progress *p, uint32_t node);
/* The pass goes on without it. */
void scrub_progress_give_up(struct scrub_progress *p, uint32_t node);

/* Takes the answers of all members on the piece at the position; at least one has reported. Notes
 * damage and moves on, and returns NULL. Or it stays and returns the answer of a replica that is to
 * be repaired now: the only damaged one, while all other voters are verified and agree. */
const struct scrub_answer *scrub_progress_take(struct scrub_progress *p,
                                               const struct scrub_answer *all, unsigned n);
/* The repair that scrub_progress_take asked for did not become safe. */
void scrub_progress_refuse(struct scrub_progress *p);

/* No unit is left; `all` are the members. If one replica may be repaired, the units from its damage
 * on become due again. Else each issue gets its outcome. False: nothing has changed. */
bool scrub_progress_conclude(struct scrub_progress *p, const struct scrub_answer *all, unsigned n);
