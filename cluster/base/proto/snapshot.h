/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot.h - the catalog of the users' snapshots: limits, names, and its records in group 0. Pure.
 *
 * A snapshot is the state of all keys at one moment. It has a number, which is never used again, and a
 * mark with that number in every shard. (What a leader sends to a follower is a Raft snapshot.)
 *
 * The catalog is a set of records (cluster/kv/meta/records.h):
 *
 *   snapshot/list/NUMBER   msg_snapshot_record: a complete snapshot. NUMBER has 16 hex digits.
 *   snapshot/next          le64 the next number; le64 the number that is being taken, or 0
 *   snapshot/changed       le64 snapshot_catalog.changed
 *   snapshot/schedule      le16 for each enum snapshot_period: how many snapshots to keep
 *   snapshot/failure       le64 since when the schedule fails, in seconds since 1970; the reason in UTF-8
 *
 * Only KV_CMD_SNAPSHOT changes the first three. A record that does not decode counts as absent.
 */
#pragma once

#include "cluster/base/msg.h"

#define SNAPSHOT_JOBS_MAX      16  /* of SNAPSHOTS_MAX (limits.h) */
#define SNAPSHOT_SCHEDULED_MAX 200 /* the sum of a schedule: it leaves space for the other kinds */
#define SNAPSHOT_NAME_MAX      120 /* bytes; "A..B" still fits a file name */
#define SNAPSHOT_TAKE_MS       30000  /* the leader tries for this long */
#define SNAPSHOT_JOB_LEASE_MS  600000 /* a job's snapshot that is not renewed for so long expires */
#define SNAPSHOT_AUTO_PREFIX   "auto-" /* of scheduled snapshots, and of no others */
/* For so long after a client has asked for the catalog, no name in it gets another snapshot. */
#define SNAPSHOT_NAME_LEASE_MS 500

#define SNAPSHOT_RECORDS         "snapshot/"
#define SNAPSHOT_LIST_RECORDS    "snapshot/list/"
#define SNAPSHOT_NEXT_RECORD     "snapshot/next"
#define SNAPSHOT_CHANGED_RECORD  "snapshot/changed"
#define SNAPSHOT_SCHEDULE_RECORD "snapshot/schedule"
#define SNAPSHOT_FAILURE_RECORD  "snapshot/failure"

enum snapshot_kind {
    SNAPSHOT_MANUAL = 1,
    SNAPSHOT_SCHEDULED = 2, /* only an administrator may remove it */
    SNAPSHOT_JOB = 3,       /* expires unless it is renewed; not shown in .snap */
};

struct snapshot_info {
    uint64_t number; /* from 1; a later snapshot has a higher one */
    uint64_t time;   /* ns since 1970, by the cluster's clock */
    uint64_t nonce;  /* of the request that took it */
    enum snapshot_kind kind;
    char name[SNAPSHOT_NAME_MAX + 1]; /* unique among all kinds */
};

enum snapshot_period { PERIOD_HOUR, PERIOD_DAY, PERIOD_WEEK, PERIOD_MONTH, PERIODS };

/* All 0: there is no schedule. */
struct snapshot_schedule {
    unsigned keep[PERIODS];
};

/* About 40 KiB, without pointers. */
struct snapshot_catalog {
    unsigned n;
    struct snapshot_info all[SNAPSHOTS_MAX]; /* the complete ones, by number */
    uint64_t next;                           /* no mark has this number, or a higher one */
    uint64_t taking;                         /* 0: none */
    /* When one was last added or removed, except those of jobs: ns since 1970, or 0. It rises with each change.
     * A catalog without that record has the time of the newest one. */
    uint64_t changed;
    struct snapshot_schedule schedule;
    uint64_t failing_since_s; /* 0: the schedule does not fail */
    char failure[200];
};

/* A name is 1 to SNAPSHOT_NAME_MAX bytes of UTF-8 without "/", ".." or control characters, and neither
 * begins nor ends with a dot. -ERR_INVALID with the reason, also for an unknown kind. msg may be NULL. */
NODISCARD int snapshot_name_check(struct bytes name, unsigned kind, struct errmsg *msg);
const char *snapshot_kind_name(enum snapshot_kind kind); /* "manual", "scheduled", "job" */

/* `records` are sorted by name; those of other features are skipped. */
void snapshot_catalog_read(const struct kv_record *records, unsigned n,
                           struct snapshot_catalog *ret);
/* NULL: there is none. */
const struct snapshot_info *snapshot_by_name(const struct snapshot_catalog *c, const char *name);
const struct snapshot_info *snapshot_by_number(const struct snapshot_catalog *c, uint64_t number);
unsigned snapshot_count(const struct snapshot_catalog *c, enum snapshot_kind kind);
/* May the catalog get this snapshot? -ERR_INVALID: a bad name. -ERR_EXISTS. -ERR_TOO_BIG: too many. */
NODISCARD int snapshot_may_add(const struct snapshot_catalog *c, struct bytes name, unsigned kind,
                               struct errmsg *msg);
/* True if marks with this number belong to no snapshot and never will. That stays true in every later
 * catalog, so an outdated one is safe to ask. */
bool snapshot_is_gone(const struct snapshot_catalog *c, uint64_t number);

/* Decodes a msg_snapshot_record. -ERR_INVALID. */
NODISCARD int snapshot_info_decode(struct bytes in, struct snapshot_info *ret);
void snapshot_info_encode(struct enc *e, const struct snapshot_info *s);
/* Appends the value of SNAPSHOT_SCHEDULE_RECORD: nothing if there is no schedule. */
void snapshot_schedule_encode(struct enc *e, const struct snapshot_schedule *s);
unsigned snapshot_schedule_sum(const struct snapshot_schedule *s);
const char *snapshot_period_name(enum snapshot_period p); /* "hourly", ... */
