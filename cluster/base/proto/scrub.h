/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scrub.h - the records in which a scrub keeps its position and results, for the nodes that write
 * them (cluster/node/scrub) and for all who show them. Pure.
 *
 * SCRUB_STATE_RECORD (msg_scrub_state) is written by the leader of group 0:
 *   pass          identifies the newest pass; 0: there was none yet
 *   running       it has not ended; requested: an administrator waits for it
 *   request       the index of SCRUB_REQUEST_RECORD that it answers
 *   since         when the record was created; started: when the newest pass began
 *   last_*        the last pass that ended, and `issues` what it found; last_ended 0: none has
 *   good_ended    the end of the last pass that left every replica verified or repaired; 0: none
 * Times are seconds since 1970.
 *
 * SCRUB_GROUP_PREFIX and a gid (msg_scrub_progress) is written by that group's leader:
 *   done          a bit for each unit that the group has finished in this pass
 *   unit, cursor  where it continues; bytes: read so far, of one replica
 *   rechecking    it has finished once and found one damaged replica; repairs: ordered so far
 *
 * Setting SCRUB_REQUEST_RECORD to a new value starts a pass, or joins the one that is running.
 *
 * A value that does not decode counts as absent.
 */
#pragma once

#include "cluster/base/msg.h"

#define SCRUB_PREFIX         "scrub/"
#define SCRUB_STATE_RECORD   SCRUB_PREFIX "state"
#define SCRUB_REQUEST_RECORD SCRUB_PREFIX "request"
#define SCRUB_GROUP_PREFIX   SCRUB_PREFIX "group/"

/* A unit is a shard's number, or one of these two, which each group has for itself. */
#define SCRUB_UNIT_OWN    1024 /* the group's own rows: sessions, members, configurations */
#define SCRUB_UNIT_TABLES 1025 /* the store's table files: verified, not compared */
#define SCRUB_UNITS       1026
#define SCRUB_DONE_BYTES  ((SCRUB_UNITS + 7) / 8)
/* In place of the hash of a piece with a lost value. Such a piece is verified, but not compared. */
#define SCRUB_NO_HASH    0
#define SCRUB_CURSOR_MAX (KEY_MAX + 8) /* an internal key and a byte more */

#define SCRUB_GROUP_ISSUES_MAX NODES_MAX
#define SCRUB_STATE_ISSUES_MAX (2 * NODES_MAX)

static_assert(SHARDS_MAX <= SCRUB_UNIT_OWN, "a shard's number is a unit");

/*
 * An issue (struct scrub_issue) is about one replica. absent: it missed a part of the pass, so it is
 * not verified. damage: what was wrong with it, first in `unit`; outcome: what came of that.
 * The numbers are stored.
 */
enum scrub_damage {
    SCRUB_INTACT = 0,
    SCRUB_UNREADABLE = 1,  /* a checksum is wrong, or the disk fails to read */
    SCRUB_DIFFERENT = 2,   /* from a majority that agrees */
    SCRUB_NO_MAJORITY = 3, /* replicas differ, and nobody can tell which is right; node is 0 */
};

enum scrub_outcome {
    SCRUB_PENDING = 0,
    SCRUB_REPAIRED = 1,
    SCRUB_VANISHED = 2, /* a second look found nothing: overwritten, or a passing error */
    /* Not repaired, because */
    SCRUB_TOO_FEW = 3,       /* the group has fewer than three voters */
    SCRUB_SEVERAL = 4,       /* more than one of its replicas is damaged */
    SCRUB_UNSAFE = 5,        /* a voter was away, drained or behind, or the members were changing */
    SCRUB_REPAIR_FAILED = 6, /* it was damaged again after its repair */
};

/* The replica is damaged, as far as is known. */
static inline bool scrub_issue_is_open(const struct scrub_issue *i)
{
    return i->damage != SCRUB_INTACT && i->outcome != SCRUB_REPAIRED &&
           i->outcome != SCRUB_VANISHED;
}

static inline bool scrub_is_done(const uint8_t done[SCRUB_DONE_BYTES], unsigned unit)
{
    return done[unit / 8] >> unit % 8 & 1;
}

static inline void scrub_set_done(uint8_t done[SCRUB_DONE_BYTES], unsigned unit, bool is_done)
{
    done[unit / 8] =
        (uint8_t)((done[unit / 8] & ~(1u << unit % 8)) | (unsigned)is_done << unit % 8);
}

/* False: `r` is NULL, malformed, or of another pass. *ret borrows from `r` and the arena. */
bool scrub_progress_decode(const struct kv_record *r, uint64_t pass, struct arena *a,
                           struct msg_scrub_progress *ret);

struct scrub_summary {
    uint64_t state_index; /* of SCRUB_STATE_RECORD; 0: it is absent */
    struct msg_scrub_state state;
    /* Of the running pass, over all groups: */
    uint8_t done[SCRUB_DONE_BYTES]; /* shards only */
    unsigned shards_done;
    uint64_t bytes;
    struct scrub_issue *found;
    unsigned n_found;
};

/* Of these records, among which may be others. *ret lives in the arena. */
void scrub_summarize(const struct kv_record *records, unsigned n, struct arena *a,
                     struct scrub_summary *ret);

/* What counts now, in the arena: the issues of the last pass that ended, and the damage that the
 * running one has found; of two about the same replica the newer. Returns their number. */
unsigned scrub_issues_now(const struct scrub_summary *s, struct arena *a, struct scrub_issue **ret);

/* Has no pass ended well for more than max_age_s? Never if that is 0. */
bool scrub_is_overdue(const struct msg_scrub_state *s, uint64_t max_age_s, uint64_t now_s);
