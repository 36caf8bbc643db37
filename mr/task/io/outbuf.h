/* SPDX-License-Identifier: Apache-2.0 */
/*
 * outbuf.h - records gathered into large writes to a blocking descriptor. One thread.
 *
 * Fails stickily: after a failed write everything else is swallowed and outbuf_flush tells.
 */
#pragma once

#include "mr/base/format.h"
#include "mr/base/record.h"

struct outbuf {
    struct format format; /* of lines, if nobody sets it */
    int fd;
    int error; /* errno of the first failed write; 0 */
    size_t n, cap;
    uint8_t *p;
    uint64_t lines;
    bool guards_formulas; /* in CSV (mr/base/formula.h) */
    uint64_t guards;      /* that were written */
};

void outbuf_init(struct outbuf *o, int fd, size_t cap);
void outbuf_finish(struct outbuf *o); /* does not flush */
/* Makes room for n more bytes, which are then not written before a flush. */
void outbuf_reserve(struct outbuf *o, size_t n);
/* key, and if there is a value the separator and the value, and what ends a record. */
void outbuf_record(struct outbuf *o, const struct record *r, char sep);
/* The same where the key is a field, and not what a record begins with: in CSV it may need quotes. */
void outbuf_fields(struct outbuf *o, const struct record *r, char sep);
/* 0 or a positive errno. */
NODISCARD int outbuf_flush(struct outbuf *o);
