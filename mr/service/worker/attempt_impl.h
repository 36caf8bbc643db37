/* SPDX-License-Identifier: Apache-2.0 */
/* attempt_impl.h - an attempt from inside: shared by its thread's files. */
#pragma once

#include <sys/types.h>
#include "mr/service/worker/attempt.h"
#include "mr/journal_rows.h"
#include "mr/service/ranking.h"
#include "mr/service/task_state.h"
#include "mr/source.h"
#include "mr/stage.h"
#include "mr/task/taskio.h"

/* What an attempt of `each` knows of its items. {0}: it keeps no journal. */
struct attempt_journal {
    struct journal *earlier; /* what it may take over; while the task runs, only the feeder uses it */
    GHashTable *stored;      /* the files of $MR_OUT: struct journal_file by its name, in the arena */
    struct enc report;       /* of TASK_JOURNAL */
    bool complete;           /* All of that has come, and all output so far is stored. */
    uint64_t planned;        /* task_record.items */
    uint64_t output_bytes;   /* before compression */
    bool saved;              /* Later attempts may need its files, however it ends. */
    uint64_t first_id;       /* New items are numbered from this on, in the order of the task's entries. */
    uint64_t checkpointed;   /* of these entries */
    uint64_t checkpoint_bytes;
    uint32_t rows;           /* stored so far */
};

struct attempt {
    struct mr_service *s;
    struct fork_server *fork_server; /* the worker's */
    char *job;
    uint64_t epoch;
    enum task_kind kind;
    uint32_t task, number; /* changed under lock */
    struct hand_over *over;

    pthread_t thread;
    bool have_thread;
    struct client_cancel cancel;
    _Atomic bool canceled, ended;
    _Atomic uint64_t bytes_in, bytes_total, records_in, records_out, progress_ms;
    pthread_mutex_t lock;
    char status[100]; /* reporter:status, under lock */

    /* Of the thread alone: */
    struct arena arena;
    struct door *door;
    struct state state;
    struct job_record rec;
    struct job_identity who;
    struct spec *spec;
    char *scratch;
    char *spare_dir; /* that of the slot's last task, emptied; or NULL */
    struct attempt_confinement *confinement; /* confinement.h; NULL: it is not confined */
    bool has_side;      /* side inputs were put there */
    bool has_extra_dir; /* there is an $MR_OUT */
    guint n_extra;      /* files of it in the work directory */
    guint n_extra_rows; /* that list them */
    bool sampling;      /* it runs to see what keys there are; for range_bounds.c */
    struct bounds bounds;
    bool finds_headings; /* that is what it samples for; headings.c */
    struct bytes headings;
    struct bytes map_header;  /* for a reduce (mr/service/header_row.h); or none */
    GPtrArray *missing;       /* TASK_MISSING's paths */
    GPtrArray *hidden;        /* TASK_HIDDEN's */
    GByteArray *skipped;      /* TASK_SKIPPED's text */
    char name[TASK_NAME_MAX]; /* m-00017 */
    int file_fd;              /* spill to write or sections to merge; -1 */
    int map_files[TASK_MAP_FILES_MAX]; /* of a reduce, until its process has them */
    unsigned n_map_files;
    struct input_shm *shm;    /* for all tasks of the slot; or NULL */
    char *spill;              /* its path (map) */
    GArray *counters;         /* of struct counter; names in the arena */
    struct attempt_journal journal;
    struct attempt_end end;
    struct errmsg msg;
    char *out_name; /* of the private file in the work directory; NULL: none made */
};

static inline struct bytes attempt_job(const struct attempt *a)
{
    return bytes_str(a->job);
}

static inline bool attempt_runs_items(const struct attempt *a)
{
    return a->kind == TASK_MAP && a->spec->each;
}

static inline bool attempt_ranks(const struct attempt *a)
{
    return a->kind == TASK_REDUCE && a->task == job_partitions(a->spec, &a->rec);
}

static inline bool attempt_writes_candidates(const struct attempt *a)
{
    return a->kind == TASK_REDUCE && job_has_ranking(a->spec, &a->rec) && !attempt_ranks(a);
}

/* attempt.c. The scratch directory and file_fd, and their end. */
NODISCARD int attempt_prepare(struct attempt *a);
void attempt_leave(struct attempt *a);
NODISCARD int attempt_splits(struct attempt *a, uint32_t map, struct split_record **ret,
                             uint32_t *ret_n);
/* range_bounds.c. Fills a->bounds, for a job whose partitions are ranges. */
NODISCARD int attempt_range_bounds(struct attempt *a);

/* headings.c. Fills a->headings, for a job that needs them. */
NODISCARD int attempt_headings(struct attempt *a);

/* attempt_status.c */
void attempt_touch(struct attempt *a); /* progress was made */
/* Counts one read or write of the filesystem for `raftfsctl top`. Any thread. */
void attempt_count_io(const struct attempt *a, uint64_t read, uint64_t written);
/* True if the disk has space for so many more bytes. Map output stays on the node's disk until
 * the job has ended, but the job cannot end once the disk is so full that raftfsd refuses writes
 * (below 144 MiB, cluster/node/replica/space.h). */
bool attempt_has_space(const struct attempt *a, uint64_t bytes);
/* Notes a failure that counts, for the cluster did not cause it. Returns rc; the text says why. */
int attempt_failed(struct attempt *a, int rc, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Adds to a counter; names beyond COUNTERS_MAX are dropped, and counted as that. */
void attempt_count(struct attempt *a, struct bytes name, uint64_t value, bool user);
static inline bool attempt_stopped(const struct attempt *a)
{
    return a->canceled;
}

/* The number of the snapshot that has a pinned input or side input; 0: it is a live file. */
uint64_t attempt_snapshot_of(const struct attempt *a, const struct split_record *s, bool side);
/* Sets msg for a file whose snapshot gives -ESTALE. */
int attempt_snapshot_gone(const struct split_record *s, struct errmsg *msg);
/* True if the inode proves that the file still starts with the contents that the job has pinned. */
bool attempt_has_pinned(const struct split_record *s, const struct volume_attr *now);

/* spare_dir.c. These two make a->scratch and a directory of the user in it, or return a negative errno. */
NODISCARD int attempt_create_scratch(struct attempt *a);
NODISCARD int attempt_create_subdir(const struct attempt *a, const char *name, mode_t mode);
/* Turns a->scratch into a->spare_dir if it can. The task's processes have ended. */
void attempt_keep_scratch(struct attempt *a);
void attempt_drop_spare_dir(struct attempt *a);

/* hand_over.c: how a slot goes on with another task by itself. */
struct hand_over *hand_over_create(uint32_t task, uint32_t number);
void hand_over_destroy(struct hand_over *h);
/* Is this attempt one of the slot's? One that a stopped slot has not begun is not. For the worker's
 * thread, which also stops slots. */
bool hand_over_had(struct hand_over *h, uint32_t task, uint32_t number, bool stopped);
/* Chooses a task to go on with when the win of this one is recorded, and begins an attempt of it in
 * *ret. The caller tries to store both, then settles. */
bool hand_over_offer(struct attempt *a, struct state_task *ret);
void hand_over_settle(struct attempt *a, bool taken);
/* Lets the worker start what it has left to an offer that came to nothing. */
NODISCARD int hand_over_remind(struct attempt *a);
/* Makes `a` an attempt of the next task. false: there is none. */
bool hand_over_take(struct attempt *a);

/* side_input_cache.c. Links the job's side inputs into the scratch directory. The user must not
 * own that yet, or could redirect the links. */
NODISCARD int attempt_side_inputs(struct attempt *a);

/* command_advice.c. A command has failed: adds to a->msg what to do if it names a program or a file that
 * is missing. errors: the last lines of its standard error. */
void attempt_hint(struct attempt *a, const char *errors);

/* extra_files.c. Makes $MR_OUT in the scratch directory, if the task runs commands. */
NODISCARD int attempt_extra_dir(struct attempt *a);
/* Once the command has succeeded: stores what is there. */
NODISCARD int attempt_extra(struct attempt *a);
/* Stores the files below `name` in the scratch directory as part of $MR_OUT, and removes that tree. The task may
 * still be running. */
NODISCARD int attempt_extra_from(struct attempt *a, const char *name);
/* Makes files of earlier attempts part of its $MR_OUT, by hard links. */
NODISCARD int attempt_extra_adopt(struct attempt *a, const struct journal_file *files, size_t n);
void attempt_remove_extra(struct attempt *a);

/* journal_load.c. Fills a->journal, if the task needs one, and writes it to the scratch directory. The user must not
 * own that yet. */
NODISCARD int attempt_load_journal(struct attempt *a);
void attempt_forget_journal(struct attempt *a);
/* journal_store.c. rc is the outcome of the attempt so far; returns the final one. */
NODISCARD int attempt_store_journal(struct attempt *a, int rc);
/* Stores a TASK_CHECKPOINT. `o` must have all that the task has printed before it. */
struct output;
NODISCARD int attempt_store_checkpoint(struct attempt *a, struct bytes checkpoint, struct output *o);

/* store_skipped.c. Stores a->skipped; must precede the report that the attempt has won. */
NODISCARD int attempt_store_skipped(struct attempt *a);

/* process.c: runs raftfs-task to its end; fills a->end and a->counters. */
NODISCARD int attempt_process(struct attempt *a, const struct split_record *splits,
                              uint32_t n_splits, GArray *runs);

/* shuffle.c: fetches this reduce's section of every map into file_fd, or adds its file to map_files;
 * *ret: struct fetched_run. */
struct fetched_run {
    uint64_t off, bytes;
    unsigned file; /* 0: file_fd; else the place in map_files, from 1 */
};
NODISCARD int attempt_fetch(struct attempt *a, struct state_task *maps, uint32_t n, GArray *ret);
/* The same for the ranking task, from the output of the other reduce tasks. */
NODISCARD int attempt_fetch_candidates(struct attempt *a, const struct state_task *reduces,
                                       GArray *ret);
void attempt_close_map_files(struct attempt *a);

/* input_shm.c: the shared memory through which a task gets its input (taskio.h). */
struct input_shm *input_shm_create(void); /* NULL if shared memory is unavailable */
void input_shm_destroy(struct input_shm *t);
int input_shm_reset(struct input_shm *t); /* for a new task; returns the descriptor to pass on */
/* A buffer of INPUT_SHM_PIECE bytes. Waits until the task at the other end of this socket has
 * released one. NULL: the task is gone. */
uint8_t *input_shm_acquire(struct input_shm *t, int task);
/* Hands the filled buffer p to the task. False if p is not in the shared memory. */
bool input_shm_commit(struct input_shm *t, const uint8_t *p, uint32_t *ret_off);

/* feed.c: the thread that writes raftfs-task's standard input. */
struct feeder {
    struct attempt *a;
    int fd; /* owned by the thread */
    const struct split_record *splits;
    uint32_t n_splits;
    GArray *runs;          /* or NULL */
    struct input_shm *shm; /* or NULL; then fd is a pipe */
    uint8_t *buf;
    struct enc gathered; /* frames that are to be sent together */
    bool gathers;
    struct small_inputs *small_inputs;
    uint8_t *small;               /* the file that is being fed, if it was read whole */
    enum compression compression; /* of that file */
    bool container;               /* it is not text (mr/base/container.h) */
    bool in_segment;              /* the task gets something of it */
    struct volume *volume;        /* that has it */
    struct volume_attr attr;
    bool detects;                 /* input_is_examined */
    pthread_t thread;
    struct client_cancel cancel; /* of its reads */
    _Atomic bool stop;           /* the task has ended: nobody wants the rest */
    int error; /* after join: 0, or what was wrong with the input; not that the reader went away */
    bool changed;             /* the input changed, or cannot be read: no other try can help */
    uint64_t unfinished;      /* records that were left out (feed_trim) */
    uint64_t read, read_near; /* bytes; near: from this node's own replicas */
    struct errmsg msg;
};
NODISCARD int feeder_start(struct feeder *f);
void feeder_join(struct feeder *f); /* returns even if the input's group gives no answer */
/* feed_table.c. Must a map task compare its headers with that of the job's first file? */
bool feed_compares_headers(const struct spec *s);
/* For that: the splits, preceded by an empty one of the file of `first`. */
struct split_record *feed_prepend_header(struct arena *a, const struct split_record *first,
                                         const struct split_record *splits, uint32_t n);
/* A task counts lines from the start of its split. Rewrites such a place in its error
 * as PATH:LINE, by reading the file up to there. */
void feed_locate_error(struct attempt *a, const struct split_record *splits, uint32_t n,
                       struct errmsg *msg);

/* stderr_log.c: tasks/m-00017/1/stderr, head and tail kept, reporter: lines taken out. */
struct stderr_log {
    struct attempt *a;
    bool kept;                /* or not: that is no reason to fail */
    struct volume_file *file; /* NULL: nothing was written yet */
    uint64_t written, dropped;
    GByteArray *line; /* unfinished */
    GByteArray *tail; /* the newest bytes once the head is full */
    GString *last;    /* the newest lines, for the error text */
};
void stderr_log_init(struct stderr_log *l, struct attempt *a);
void stderr_log_add(struct stderr_log *l, const uint8_t *p, size_t n);
void stderr_log_finish(struct stderr_log *l); /* writes all and closes */

/* output.c: the attempt's private file in the work directory. */
struct output {
    struct attempt *a;
    struct volume_file *file;
    struct compressor *compressor; /* NULL: it is stored as it comes */
    uint8_t *p;
    size_t n;
    uint64_t off, lines;
    uint64_t added; /* bytes, before compression */
    uint64_t synced; /* of these */
    struct format_scan scan; /* where it is among them */
    int error;               /* negative errno, sticky; -EFBIG: it exceeds `disk` */
};
NODISCARD int output_open(struct output *o, struct attempt *a);
void output_add(struct output *o, const uint8_t *p, size_t n);
/* Finding the records of CSV is slow, and a join of columns writes much. Its task counts them. */
static inline bool output_is_counted_by_task(const struct attempt *a)
{
    return spec_joins_columns(a->spec) || attempt_writes_candidates(a);
}
/* Makes what was added so far durable. 0 or a negative errno. */
NODISCARD int output_sync(struct output *o);
/* Makes it durable. 0 or a negative errno; closes in any case. */
NODISCARD int output_close(struct output *o);

/* store_header.c. The header row of a phase, in the arena; none if no task has stored one. */
NODISCARD int attempt_load_header(struct attempt *a, enum task_kind kind, struct bytes *ret);
/* Fails the attempt if another task has stored a row that does not agree. */
NODISCARD int attempt_store_header(struct attempt *a, struct bytes row);
/* Adds an encoded column map to that of the other tasks. Fails the attempt if a column has moved. */
NODISCARD int attempt_store_columns(struct attempt *a, struct bytes own);
/* For an empty part that should have a header. */
NODISCARD int attempt_add_header(struct attempt *a, struct output *o);
