/* SPDX-License-Identifier: Apache-2.0 */
/*
 * taskio.h - what passes between a worker and its raftfs-task: descriptors and frames.
 *
 *   fd 0  frames from the worker: the spec, bounds of partitions (map), then segments of input (map)
 *         or runs (reduce), then END
 *   fd 1  the attempt's output lines (map-only and reduce tasks)
 *   fd 2  stderr of the task and of the user's commands
 *   fd 3  frames to the worker: progress, counters, and last DONE or FAILED
 *   fd 4  a regular file: the map output to write, or the fetched sections to merge
 *   fd 5+ of a reduce: the output of maps that ran on this node, for reading
 *
 * A map that feeds neither a pipe nor a library gets its input, except batches of small files, through memory that
 * the worker shares with it (--tray names the descriptor). A frame says which piece is filled. The task works on the
 * text where it lies, may change it, and writes one byte to fd 0, then a socket, when the worker may fill the
 * piece anew. Pieces are filled and given back in turn.
 *
 * A frame is u8 type, u32 length, payload, little-endian. An attempt has succeeded if and only if
 * its process exited with 0 and DONE came; input that ends without END is a dead worker, not the
 * end of a file.
 */
#pragma once

#include <signal.h>
#include "cluster/base/codec.h"
#include "cluster/base/err.h"

enum { TASK_IN = 0, TASK_OUT = 1, TASK_ERR = 2, TASK_STATUS = 3, TASK_FILE = 4 };

/* In the task's directory, if it is there: $MR_OUT for commands. */
#define TASK_OUT_DIR ".mr-out"
/* In the directory of a confined task: its /tmp and /var/tmp. */
#define TASK_TMP_DIR ".mr-tmp"
/* With `each`, the task renames that to this from time to time, and sends TASK_BATCH. The worker stores
 * the files, and removes the directory. */
#define TASK_BATCH_DIR ".mr-batch"
/* If the worker wants a journal (mr/base/journal.h), it leaves these two files. The first has a u32, the number of
 * further nodes that could try an item, and the entries of earlier attempts. Their offsets refer to the second. */
#define TASK_JOURNAL_FILE ".mr-journal"
#define TASK_PRINTED_FILE ".mr-printed"
/* Process 1 of a confined task cannot kill itself. It exits with this plus the signal of the task. */
#define TASK_EXIT_SIGNALED 128
/* Tells a map of `each` that its present item has timed out. Other processes ignore it. */
#define TASK_TIMEOUT_SIGNAL SIGURG
#define TASK_WRITTEN_TWICE \
    "is written for two items (keep their suffixes, or write one pattern for their common directory)"

enum task_frame {
    /* worker -> task */
    TASK_SPEC = 's',        /* the job's spec text */
    TASK_HEADINGS = 'n',    /* follows it if the job needs them (headings.h) */
    TASK_BOUND = 'b',       /* the key that the next partition begins with */
    TASK_COMPRESSION = 'c', /* u8: that of the next segment, whatever the name of its file */
    TASK_ATTRIBUTES = 'a', /* u64 mtime in ns, u32 mode: of the next file of `each: file` */
    TASK_ITEM = 'i', /* u8 enum task_item, struct item_key, u64 size, path: announces an input of `each` */
    TASK_SEGMENT = 'f',     /* u64 offset, u64 length, path: a piece of a file begins */
    /* The first bytes of the file, as stored. It comes first in a segment that is part of a table. */
    TASK_HEAD = 'h',
    /* It precedes the data of a compressed file that has grown since it was pinned. Not under the old rules. */
    TASK_GROWN = 'w',
    TASK_DATA = 'd', /* bytes of it: whole lines all in all, or whole members if it is compressed */
    /* u8 whether the file goes on after that: the data that follows only completes the last line */
    TASK_REST = 'l',
    TASK_AT = 'o',    /* u64: where in the file the next data begins; for `skip-bad` and tables */
    TASK_PIECE = 'p', /* u32 offset in the shared memory, u32 length: the same as DATA */
    TASK_BINARY = 'y', /* after the data: that was a binary file, not lines (mr/base/binary.h) */
    /* After the data of a table: more than padding follows in the file (mr/table/padding.h). Not under the old rules. */
    TASK_ROW_FOLLOWS = 'u',
    TASK_SEGMENT_END = 'e',
    TASK_RUN = 'r', /* u64 offset, u64 bytes, and u32 descriptor unless 4: a section to merge */
    TASK_END = 'z',
    /* Both ways: a header row with its line end (mr/service/header_row.h). A task sends its own in
     * pieces. A reduce gets that of the maps before the runs, if spec_passes_header. */
    TASK_HEADER = 't',
    /* task -> worker */
    TASK_PROGRESS = 'p', /* u64 records in, u64 records out */
    TASK_COUNTER = 'c',  /* u64 value, name */
    TASK_SKIPPED = 'b',  /* a piece of the text about records that are left out */
    TASK_COLUMNS = 'q',  /* a piece of the encoded column map of its input (column_map.h) */
    TASK_BATCH = 'a', /* see TASK_BATCH_DIR */
    /* A piece of: u8 whether items are deferred, u64 the bytes that items have printed at the end of fd 1, and the
     * journal, whose offsets refer to those bytes. It comes before DONE or FAILED, and an empty piece ends it. */
    TASK_JOURNAL = 'j',
    /* A piece of: u64 the bytes on fd 1 that precede what items have printed, and the entries since the last checkpoint.
     * Their output has been sent. An empty piece ends it. TASK_JOURNAL repeats all entries, in the same order. */
    TASK_CHECKPOINT = 'v',
    TASK_DONE = 'k',     /* u64 digest of the map output */
    TASK_MISSING = 'm',  /* a path that the failed command names and this machine lacks */
    /* A path that the spec names, the user could see on the node, and the task's root hides. The command has looked
     * for it, or no tripwire can tell. */
    TASK_HIDDEN = 'h',
    /* i32 exit code of the command (-1: none), i32 signal (0: none), u8 fatal, text */
    TASK_FAILED = 'x',
};

enum task_item {
    TASK_ITEM_FOLLOWS, /* as the next segment */
    TASK_ITEM_SAVED,   /* The journal has its outcome. */
    TASK_ITEM_DELETED,
    TASK_ITEM_LIST_DELETED, /* In place of the size comes the number of items planned for the whole task. */
};

#define TASK_CHECK_BYTES     KIB(256) /* of each file that `raftfs-task check` gets, at least */
#define TASK_CHECK_ERROR     "error      " /* begins a line of its output that reports a fault */
#define TASK_MISSING_MAX     20       /* frames of a task, also of TASK_HIDDEN */
#define TASK_EMPTY_COUNTER   "raftfs\tskipped-empty-values"
#define TASK_SKIPPED_COUNTER "raftfs\tskipped-records"
#define TASK_UNFINISHED_COUNTER "raftfs\tskipped-unfinished-records"

#define TASK_ATTRIBUTES_BYTES 12
#define TASK_RUN_HEAD 16 /* An older worker sends no more, and may run this program after an upgrade. */
#define TASK_RUN_BYTES 20
#define TASK_MAP_FILES_MAX 240 /* One message carries 253 descriptors at most. */
#define TASK_SEGMENT_HEAD 16       /* before the path */
#define TASK_HEADINGS_MAX KIB(256) /* with --headings, a map writes them to fd 4 instead */
#define TASK_FRAME_HEAD   5
#define TASK_FRAME_MAX    (MIB(1) + KIB(64))

/* The tray has so many pieces. Before each is room for the beginning of a line that the piece completes, and
 * behind each a byte that the task may change, too: @grep puts a NUL behind a record. */
#define INPUT_SHM_PIECES   3
#define INPUT_SHM_HEADROOM KIB(64)
#define INPUT_SHM_PIECE    MIB(1)
#define INPUT_SHM_BYTES    (INPUT_SHM_PIECES * (INPUT_SHM_HEADROOM + INPUT_SHM_PIECE) + 1)

/* Which limit a signal means, as text that follows its name; NULL: none. */
static inline const char *task_limit(int signal)
{
    return signal == SIGXCPU   ? " (the cpu limit is reached)"
           : signal == SIGXFSZ ? " (the disk limit is reached)"
                               : NULL;
}

static inline void task_frame_head(uint8_t *p, enum task_frame type, size_t n)
{
    p[0] = (uint8_t)type;
    put_le32(p + 1, (uint32_t)n);
}

/*
 * A worker asks `raftfs-task start` for a task: on fd 0, a socket, come a head with the task's
 * descriptors beside it, then its arguments and its environment, each string with its NUL. The answer is
 * an int32_t: the task's process number, or a negative errno.
 */
struct start_head {
    uint32_t bytes, n_args, n_env;
};
#define START_SOCKET  0
#define START_FDS_LOW 6 /* are open in that process, so the i-th received one is above i */
#define START_FDS_MAX (TASK_FILE + 1 + TASK_MAP_FILES_MAX + 1) /* the last is for --network */

/* With --ask=QUESTION, the process is no task. It sends one struct task_answer on fd 0, a socket. */
#define TASK_ASK_MOUNTS  "mounts"  /* May it make mounts? Else -ERR_DENIED. */
#define TASK_ASK_CONFINE "confine" /* Can a task with these arguments be confined? */
#define TASK_ASK_CLUSTER "cluster" /* What is mounted at --directory? The text begins "cluster ID". */
/* For a new network namespace. With the answer come that, its /proc/net/snmp, and its snmp6 if it has one. */
#define TASK_ASK_NETWORK    "network"
#define TASK_ANSWER_FDS_MAX 3
struct task_answer {
    int32_t rc;
    struct errmsg text;
};
