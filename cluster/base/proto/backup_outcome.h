/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_outcome.h - how the last backup ended, as three records of group 0 say it. Pure.
 *
 * Value of "last" and "good": le64 time of its end in seconds since 1970, u8 0 for success or 1 for
 * failure, then a short text in UTF-8: the reason for a failure, or a warning about a success.
 *
 * Value of "begun": le64 time of its start, le64 the session of the command. The command removes the
 * record when it ends. So a record whose session has ended is that of a backup that was interrupted.
 */
#pragma once

#include "cluster/base/codec.h"
#include "cluster/base/msg.h"

#define BACKUP_LAST_RECORD  "backup/last"  /* the last attempt that ended */
#define BACKUP_GOOD_RECORD  "backup/good"  /* the last success */
#define BACKUP_BEGUN_RECORD "backup/begun" /* an attempt that has not ended */

struct backup_outcome {
    uint64_t ended_s; /* 0: there was none */
    bool failed;
    struct bytes reason; /* borrowed, and not checked */
};

/* A record that is NULL or too short gives ended_s 0. */
static inline struct backup_outcome backup_outcome_of(const struct kv_record *r)
{
    if (!r || r->value.n < 9)
        return (struct backup_outcome){0};
    return (struct backup_outcome){get_le64(r->value.p), r->value.p[8] != 0,
                                   bytes_of(r->value.p + 9, r->value.n - 9)};
}

struct backup_start {
    uint64_t began_s; /* 0: there is none */
    uint64_t session;
};

static inline struct backup_start backup_start_of(const struct kv_record *r)
{
    if (!r || r->value.n < 16)
        return (struct backup_start){0};
    return (struct backup_start){get_le64(r->value.p), get_le64(r->value.p + 8)};
}

/* Is the last success older than max_age_s, or is there none? Never if that is 0. */
static inline bool backup_is_overdue(struct backup_outcome good, uint64_t max_age_s, uint64_t now_s)
{
    return max_age_s > 0 &&
           (good.ended_s == 0 || (now_s > good.ended_s && now_s - good.ended_s > max_age_s));
}
