/* SPDX-License-Identifier: Apache-2.0 */
/*
 * input.h - the text that a map gets: what the worker sends of a file, decompressed if it is compressed.
 *
 *   input_begin(&in, path, offset);
 *   while ((rc = input_next(&in, &bytes)) > 0)
 *       bytes are valid until the next call, and may be changed
 *   input_end(&in);
 *
 * All in all they are whole lines. The worker sees to that where it can read the lines (mr/service/worker/split.h).
 * A compressed file is cut between members, which end anywhere in a line. There a split owns the lines
 * that begin after its first newline, up to the one that begins where its text ends. So it can tell
 * without a look at what comes before it.
 *
 * A binary file is not lines, and is passed on unchanged. At its end, the task's `one_record` is set.
 */
#pragma once

#include "mr/base/binary.h"
#include "mr/base/expansion.h"
#include "mr/table/padding.h"
#include "mr/task/task.h"
#include "mr/task/io/decompress.h"

struct input {
    struct task *t;
    const char *path;          /* borrowed */
    bool ended;                /* the worker has sent all of the segment */
    bool in_shm;               /* the last bytes are there */
    enum compression detected; /* of the next segment, by the worker; or none */
    struct enc file_head; /* the frame TASK_HEAD, from the first input_next to input_read_head */
    bool added_mark;      /* the last byte was the end that its last line lacked */
    uint8_t *piece;       /* the buffer of input_next */
    struct padding_scan
        beyond; /* of the file after our text; at the end, `other` tells whether a row follows */
    /* Its beginning is read ahead, to see whether it is text: */
    bool unexamined;
    const struct container *container; /* NULL: it is */
    struct bytes ahead;                /* what has not been passed on of that */
    bool ends_ahead;                   /* the decompressor had no more */
    uint8_t head[CONTAINER_HEAD];
    /* If it is compressed: */
    enum compression compression;
    struct decompressor *decompressor;
    uint8_t *packed;
    bool skipping;                /* the newline that ends somebody else's line is still to come */
    bool marked, rest;            /* the worker has sent all that is ours; we have read that */
    bool complete, cut;           /* the last line is; the file goes on after what is sent */
    bool open_line;               /* the last byte so far was no newline */
    struct binary_sample *sample; /* of the bytes so far; NULL: they are text in any case */
    uint32_t ratio;               /* to which the text may expand */
    uint64_t packed_bytes, text_bytes; /* so far */
    struct held_text *held;            /* NULL: the file has not grown since it was pinned */
    bool all_held;                     /* that has got all of the text */
    bool at_start;                     /* of the file */
};

/* Gives memory for n bytes. */
typedef uint8_t *input_reserve(void *ctx, size_t n);

/* Reads the n bytes of a frame TASK_COMPRESSION. */
NODISCARD int input_take_compression(struct input *in, size_t n);
/* For a task that looks at whole files: reads the frames up to TASK_END, and calls `each` at the start of each
 * segment, which is to read it. An error of `each` ends that. */
typedef int input_file_fn(void *ctx, const char *path, uint64_t size);
NODISCARD int input_each_file(struct input *in, input_file_fn *each, void *ctx);
void input_begin(struct input *in, const char *path, uint64_t offset);
/* Sets in->container; such a file is given byte for byte. -ERR_FORMAT: the map cannot read it.
 * input_next does this if the caller has not. */
NODISCARD int input_examine(struct input *in);
/* Takes in->file_head, and gives up to n bytes of its text. */
NODISCARD int input_read_head(struct input *in, uint8_t *p, size_t n, size_t *ret_n);
/* 1, 0 at the end, or an error with the task's msg. */
NODISCARD int input_next(struct input *in, struct bytes *ret);
/* The same, but the bytes are where `reserve` says, unless they are in the shared memory (taskio.h). */
NODISCARD int input_next_into(struct input *in, input_reserve *reserve, void *ctx,
                              struct bytes *ret);
/* Reads the rest of the segment without decompressing it. */
NODISCARD int input_discard(struct input *in);
void input_end(struct input *in);
void input_finish(struct input *in);
