/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lines.h - puts pieces of a byte stream together to whole records, without copying most of them.
 *
 *   p = lines_reserve(&l, n);  read up to n bytes to p;
 *   rc = lines_commit(&l, k, &whole);      whole: complete records, borrowed until the next reserve
 *   rc = lines_end(&l, &whole)             what is left, with a newline added; may be empty
 *
 * Or the bytes stay where they are, with some room before them:
 *
 *   rc = lines_join(&l, bytes, room, &whole);   whole: borrowed from there
 */
#pragma once

#include "cluster/base/err.h"
#include "mr/base/format.h"
#include "mr/base/record.h"

struct line_buffer {
    struct format format; /* of lines, if nobody sets it */
    uint8_t *p;
    size_t from, len, cap; /* p[from, len) is an unfinished record */
};

void lines_finish(struct line_buffer *l);
uint8_t *lines_reserve(struct line_buffer *l, size_t n);
/* -ERR_TOO_BIG: a record is longer than RECORD_MAX. */
NODISCARD int lines_commit(struct line_buffer *l, size_t n, struct bytes *ret);
/* The same for bytes that lie elsewhere. So many before them may be overwritten. */
NODISCARD int lines_join(struct line_buffer *l, struct bytes b, size_t room, struct bytes *ret);
/* -ERR_FORMAT: the last record is not whole. */
NODISCARD int lines_end(struct line_buffer *l, struct bytes *ret);
