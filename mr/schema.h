/* SPDX-License-Identifier: Apache-2.0 */
/*
 * schema.h - the state of jobs as keys and values of the cluster, byte by byte.
 *
 * Keys: two bytes of shard (big endian), 'J', a kind, then:
 *
 *   registry shard (0):
 *     'b'                          bell: its version moves when there is work for the coordinator
 *     'c'                          u64 number of the coordinator; each new one raises it
 *     'e' uid(be32)                text of a user's newest rejected submission
 *     'h' node(be32)               worker: what it is and what it runs (worker_record)
 *     'i' node(be32)               inbox: what it shall run (inbox_record)
 *     'l' name                     an active job: u32 uid, or nothing in old stores. It may outlive
 *                                  the job by a moment. The order of versions is that of launching
 *     'd' ino(be64)                directory of a job: u64 epoch, name
 *   the job's shard (hash of its name):
 *     'j' name                     job_record
 *     's' name 0 epoch(be64) kind task(be32)   splits of a map task (written once)
 *     's' name 0 epoch(be64) 'f' 0(be32)       side files (side_inputs.h), as splits
 *     's' name 0 epoch(be64) 'b' 0(be32)       bounds, if partitions are ranges
 *     's' name 0 epoch(be64) 'v' 0(be32)       u64 time at which the result of an incremental job was
 *                                              last known to match its input
 *     's' name 0 epoch(be64) 'h' 0 or 1(be32)  headings; 1: preliminary (mr/task/builtin/headings.h)
 *     's' name 0 epoch(be64) 'o' kind(be32)    the header row of a phase (mr/service/header_row.h)
 *     's' name 0 epoch(be64) 'p' piece(be32)   where the input has its columns (mr/base/column_map.h)
 *     's' name 0 epoch(be64) 'M' or 'R' task(be32) attempt(be32) n(be32)
 *                                  files that an attempt has left in $MR_OUT, as splits:
 *                                  their names there, and their inodes in the work directory
 *     's' name 0 epoch(be64) 'I' task(be32) generation(be32) n(be32)
 *                                  a piece of a journal of items (mr/journal_rows.h)
 *     's' name 0 epoch(be64) 'K' 0(be32) try(be32) n(be32)
 *                                  a piece of the items that a resume carries over
 *                                  (mr/service/coord/carry_over.h); with try UINT32_MAX, of the
 *                                  new names of moved inputs (mr/service/coord/successors.h)
 *     's' name 0 epoch(be64) 'd' 0(be32)       two u64: the job's results at `output` (mr/resume.h)
 *     's' name 0 0(be64) 'e' 0(be32)           the newest refusal after a run has ended: u64 epoch,
 *                                              submitted_ns and ended_ns of that run, then the reason
 *     't' name 0 epoch(be64) kind task(be32)   task_record;  kind is 'm' or 'r'
 *
 * Values: little-endian, without padding, in the order of the structs below; text and lists carry a
 * u32 length or count. The first byte is SCHEMA_VERSION, of tasks TASK_VERSION; other versions are
 * refused (-ERR_FORMAT), but for tasks of version 1, which have no `near`.
 *
 * A job record begins with 32 bytes at fixed places, for compares:
 *     0 u8 version   1 u8 state   2 u8[6] flags   8 u64 epoch   16 u64 coordinator   24 u64 time of submission
 * An inbox begins with u8 version, u8[7] zero, u64 coordinator. Every change of a task compares
 * bytes 0..16 of its job (it is running, and it is this run); every change by a coordinator
 * compares bytes 0..24 (and nobody has taken over). A task record is only ever replaced under a
 * compare of its version. The time of submission is compared too: it tells a job from a removed one
 * that had the same name and epoch. Nothing else here depends on a clock: times are for people.
 */
#pragma once

#include <glib.h>
#include "cluster/base/arena.h"
#include "cluster/base/codec.h"
#include "cluster/base/err.h"
#include "cluster/base/msg.h"

#define SCHEMA_VERSION   1
#define TASK_VERSION     2
#define JOB_HEAD_RUN     16 /* version, state, epoch */
#define JOB_HEAD_COORD   24
#define ATTEMPTS_KEPT    16
#define ATTEMPT_TEXT_MAX 1500 /* with ATTEMPTS_KEPT and STATE_BATCH within one transaction */
#define COUNTERS_MAX     1000
#define NEAR_MAX         8
#define HEADER_PREFIX    "raftfs\theader-" /* then a phase, and the row that its commands print */
#define EXTRA_COUNTER    "raftfs\textra-files" /* of a task that has left some: how many */
#define JOBS_AT_ONCE     64                    /* of one user: the coordinator looks at no others */
#define JOBS_OF_USER_MAX 1000 /* with those that wait: each is a line of a list that it reads */

/* Counters of what was left out on purpose begin like this, and `status` shows them. */
#define SKIPPED_PREFIX  "raftfs\tskipped-"
#define DROPPED_COUNTER SKIPPED_PREFIX "counters" /* malformed ones, and those beyond the limit */

enum job_state {
    JOB_SUBMITTED = 1, /* accepted by a check; not launched */
    JOB_QUEUED,        /* launched; inputs not listed yet */
    JOB_RUNNING,
    JOB_COMMITTING, /* all winners are known and final; being published */
    JOB_DONE,
    JOB_FAILED,
    JOB_KILLED,
};
static inline bool job_ended(enum job_state s)
{
    return s >= JOB_DONE;
}
const char *job_state_name(enum job_state s);

enum task_kind { TASK_MAP = 'm', TASK_REDUCE = 'r' };

struct job_record {
    enum job_state state;
    bool unprivileged; /* root has submitted it, but without its capabilities */
    bool exact_tables; /* set at submission; for records without it see mr/service/legacy_tables.h */
    bool resumed; /* mr/resume.h; an incremental job clears it at the end of the update */
    bool new_rules; /* mr/rules.h */
    uint64_t epoch; /* the run's number: 1, 2, ..., and the stage of the job (mr/stage.h) */
    uint64_t coordinator;
    uint64_t submitted_ns, started_ns, ended_ns;
    uint32_t uid, gid, n_groups;
    uint32_t *groups;
    uint64_t dir;      /* inode of /jobs/NAME */
    uint64_t work_dir; /* inode of the unpublished outputs' directory; 0 before planning */
    uint32_t maps, reduces;
    uint64_t input_bytes;
    struct bytes spec;
    struct bytes error;       /* text of the error file */
    uint32_t n_counters;      /* final ones; complete when done */
    struct counter *counters; /* name: group TAB name */
    /* With `snapshot: yes`. Both are stored only if there is a name. The number is 0 between
     * the updates of an incremental job, and means nothing once the job has ended. */
    uint64_t snapshot;
    struct bytes snapshot_name;
    /* The submitter's umask. Stored behind the two above, and only if it is not the usual one. */
    bool has_umask;
    uint32_t umask;
};
#define JOB_USUAL_UMASK 022
static inline uint32_t job_umask(const struct job_record *j)
{
    return j->has_umask ? j->umask : JOB_USUAL_UMASK;
}

/* A placeholder stands for an invalid spec, and `error` has the reason. It is never launched. */
static inline bool job_is_placeholder(const struct job_record *j)
{
    return j->spec.n == 0;
}

/* Whether its result may go anywhere, and it may enter any .snap that it names. */
static inline bool job_is_privileged(const struct job_record *j)
{
    return j->uid == 0 && !j->unprivileged;
}

enum attempt_state {
    ATTEMPT_RUNNING = 1,
    ATTEMPT_WON,
    ATTEMPT_FAILED,
    ATTEMPT_LOST,
    ATTEMPT_KILLED,
    ATTEMPT_DEFERRED /* it leaves its failed items to another node; this is no failure of the task */
};

struct attempt_record {
    uint32_t number; /* 1, 2, ...; never reused within a task of an epoch */
    uint32_t node;
    uint64_t incarnation; /* of the worker: its map outputs live as long as that */
    enum attempt_state state;
    uint64_t started_ns, ended_ns;
    int32_t exit_code, signal; /* of the command; -1, 0: none */
    bool fatal;                /* command not found and the like */
    uint64_t records_in, records_out;
    struct bytes text;
};

struct task_record {
    enum task_kind kind;
    uint32_t index;
    uint32_t winner;   /* attempt number; 0: none */
    uint32_t failures; /* attempts that count against `tries` */
    uint32_t started;  /* attempts so far, also forgotten ones */
    uint32_t blames;   /* map: fetches of its output that failed */
    uint64_t input_bytes;
    struct bytes input;  /* first path and range, for people */
    uint32_t n_attempts; /* the newest, in order */
    struct attempt_record attempts[ATTEMPTS_KEPT];
    /* Of the winner: */
    uint64_t digest;  /* map: of its output; reduce: of all the map outputs it consumed */
    uint64_t out_ino; /* its file in the work directory; 0: none (a map that feeds reduces) */
    uint64_t out_bytes;
    uint32_t n_counters;
    struct counter *counters;
    uint32_t n_near; /* map: nodes that held most of its input when the job began; a hint */
    uint32_t near[NEAR_MAX];
    uint64_t items; /* of `each`, as planned; stored only if it is not 0 */
};

/* The winner, or else the first attempt since the last restart, even if it has not begun. Earlier ones are superseded. */
static inline uint32_t task_first_current(const struct task_record *t)
{
    if (t->winner)
        return t->winner;
    return t->n_attempts ? t->attempts[0].number : t->started + 1;
}

struct split_record { /* a piece of a file, pinned */
    struct bytes path;
    uint64_t ino, data_version, size, start, end;
    /* As in mr/source.h. These follow a list of splits, and only if one is not 0. */
    uint64_t snapshot;
    uint64_t items; /* in a plan of `each`; not stored */
};

static inline bool split_same_file(const struct split_record *a, const struct split_record *b)
{
    return a->ino == b->ino && a->snapshot == b->snapshot;
}

struct bounds { /* the keys that partitions 1, 2, ... begin with; there may be fewer */
    uint32_t n;
    struct bytes *keys;
};

struct running_record { /* an attempt, named */
    struct bytes job;
    uint64_t epoch;
    enum task_kind kind;
    uint32_t task, attempt;
    uint64_t bytes_in, bytes_total; /* in heartbeats; a map of `each` has finished items first */
    struct bytes status;            /* the last reporter:status: text */
};

struct worker_record {
    uint64_t incarnation, beat;
    uint32_t slots;
    bool stopped; /* left in good order */
    uint32_t n_running;
    struct running_record *running;
};

struct inbox_record {
    uint64_t coordinator;
    uint64_t incarnation; /* of the worker it is meant for; another one ignores the attempts */
    bool awake;           /* heartbeats wanted */
    uint32_t n_jobs;      /* whose files must be kept: only job and epoch count */
    struct running_record *jobs;
    uint32_t n_attempts;
    struct running_record *attempts;
};

/* Decoders borrow text from `in` and take arrays from the arena. -ERR_FORMAT or -ERR_CORRUPT. */
void enc_job_record(struct enc *e, const struct job_record *j);
NODISCARD int dec_job_record(struct bytes in, struct arena *a, struct job_record *ret);
void enc_task_record(struct enc *e, const struct task_record *t);
NODISCARD int dec_task_record(struct bytes in, struct arena *a, struct task_record *ret);
void enc_splits(struct enc *e, const struct split_record *s, uint32_t n);
NODISCARD int dec_splits(struct bytes in, struct arena *a, struct split_record **ret,
                         uint32_t *ret_n);
void enc_bounds(struct enc *e, const struct bounds *b);
NODISCARD int dec_bounds(struct bytes in, struct arena *a, struct bounds *ret);
void enc_worker_record(struct enc *e, const struct worker_record *w);
NODISCARD int dec_worker_record(struct bytes in, struct arena *a, struct worker_record *ret);
void enc_inbox_record(struct enc *e, const struct inbox_record *x);
NODISCARD int dec_inbox_record(struct bytes in, struct arena *a, struct inbox_record *ret);

/* Keys live in the arena. */
struct bytes key_bell(struct arena *a);
struct bytes key_coordinator(struct arena *a);
struct bytes key_last_error(struct arena *a, uint32_t uid);
struct bytes key_worker(struct arena *a, uint32_t node);
struct bytes key_inbox(struct arena *a, uint32_t node);
struct bytes key_active(struct arena *a, struct bytes name);
/* The user in the value under key_active. false: the value names none. */
static inline bool active_uid(struct bytes value, uint32_t *ret)
{
    if (value.n == 4)
        *ret = get_le32(value.p);
    return value.n == 4;
}
struct bytes key_dir(struct arena *a, uint64_t ino);
/* All keys of one kind in the registry: [*lo, *hi). */
void key_registry_range(struct arena *a, char kind, struct bytes *ret_lo, struct bytes *ret_hi);
#define KEY_REGISTRY_HEAD 4 /* what follows is node, name or ino */

struct bytes key_job(struct arena *a, uint16_t shards, struct bytes name);
struct bytes key_task(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                      enum task_kind kind, uint32_t task);
struct bytes key_splits(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                        uint32_t task);
struct bytes key_side(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch);
struct bytes key_bounds(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch);
struct bytes key_verified(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch);
struct bytes key_headings(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                          bool preliminary);
struct bytes key_column_map(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                            uint32_t piece);
struct bytes key_header_row(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                            enum task_kind kind);
struct bytes key_extra(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                       enum task_kind kind, uint32_t task, uint32_t attempt, uint32_t n);
/* All of these of the run's tasks of one kind. */
void key_extra_range(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                     enum task_kind kind, struct bytes *ret_lo, struct bytes *ret_hi);
struct bytes key_journal(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                         uint32_t task, uint32_t generation, uint32_t n);
struct bytes key_carried(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                         uint32_t try, uint32_t n);
struct bytes key_refusal(struct arena *a, uint16_t shards, struct bytes name);
struct bytes key_own_output(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch);
/* The task and the attempt in a key_extra, or the task and the generation in a key_journal. */
void key_extra_of(struct bytes key, uint32_t *ret_task, uint32_t *ret_attempt);
/* table 't' or 's': all keys of a job. */
void key_runs_range(struct arena *a, uint16_t shards, char table, struct bytes name,
                    struct bytes *ret_lo, struct bytes *ret_hi);
/* The same of one run. */
void key_tasks_range(struct arena *a, uint16_t shards, char table, struct bytes name,
                     uint64_t epoch, struct bytes *ret_lo, struct bytes *ret_hi);
