/* SPDX-License-Identifier: Apache-2.0 */
/*
 * feed_impl.h - what the files of the feeder share. For the feeder's thread.
 *
 * The functions return 0, an error with f->msg, or 1 if the task has gone away. `file` is NULL if the
 * whole file is in f->small.
 * Errors are the codes of err.h.
 */
#pragma once

#include "mr/service/worker/attempt_impl.h"
#include "mr/table/quote_state.h"
#include "mr/task/taskio.h"

#define FEED_CHUNK  INPUT_SHM_PIECE /* read at a time, through a pipe, too */
#define FEED_BEYOND KIB(64) /* the end of a split: only its last line's rest is wanted there */

/* Whether small files are read and sent in batches. A map without a command gets through a file in less time than
 * a request takes. Other maps may take long, and a file that is removed meanwhile is not to be given to them. */
static inline bool feed_batches(const struct spec *s)
{
    return !s->each && !spec_runs(&s->map);
}

/* feed.c */
int feed_frame(struct feeder *f, enum task_frame type, const void *p, size_t n);
int feed_input_error(struct feeder *f, const struct split_record *s, int no);
int feed_read(struct feeder *f, struct volume_file *file, const struct split_record *s, size_t n,
              uint64_t at, uint8_t **ret, size_t *ret_n);
int feed_data(struct feeder *f, const uint8_t *p, size_t n);
int feed_place(struct feeder *f, uint64_t at);
int feed_lines(struct feeder *f, struct volume_file *file, const struct split_record *s);
int feed_bytes(struct feeder *f, struct volume_file *file, const struct split_record *s,
               uint64_t at, uint64_t end);
int feed_members(struct feeder *f, struct volume_file *file, const struct split_record *s);
int feed_is_binary(struct feeder *f, struct volume_file *file, const struct split_record *s,
                   bool *ret);

/* feed_grown.c. Whether the file is read as records, and something was appended to it since the pin. */
int feed_has_grown(struct feeder *f, const struct split_record *s, bool *ret);
/* Lowers the size and the end of the split if its last record has proved to be unfinished. In a compressed file the
 * task sees to that (TASK_GROWN). */
int feed_trim(struct feeder *f, struct volume_file *file, struct split_record *s);

/* small_inputs.c. Freed with g_free. */
struct small_inputs *small_inputs_create(const struct spec *s);
/* The file of split i from f->volume, valid until the next call. NULL: the split is not all of a small file, or
 * that cannot be read so. */
const struct volume_small_file *small_inputs_get(struct feeder *f, uint32_t i);
bool small_inputs_has(const struct small_inputs *b, uint32_t i); /* without a request */
/* volume_getattr outside the snapshot f->volume. The files of a batch share their requests. */
int small_inputs_live_attr(struct feeder *f, fs_ino ino, struct volume_attr *ret);

/* feed_table.c. begins_segment: it does not continue the previous split of a sample. */
int feed_table(struct feeder *f, struct volume_file *file, const struct split_record *s,
               bool begins_segment);
/* Exactly n bytes, at most FEED_CHUNK, that are not for the task. They are valid until the next read. */
int feed_read_private(struct feeder *f, struct volume_file *file, const struct split_record *s,
                      uint64_t at, size_t n, struct bytes *ret);
/* The quote state at offset `to`. first: where quotes begin to count. */
int feed_prove_state(struct feeder *f, struct volume_file *file, const struct split_record *s,
                     const struct text_form *form, uint64_t first, uint64_t to,
                     struct quote_scan *ret);
