/* SPDX-License-Identifier: Apache-2.0 */
/*
 * builtin.h - the maps that need no process: @words @grep @identity.
 *
 *   @words [-i]            for each word (words.h): word TAB 1; -i folds to lower case
 *   @grep [-n][-i][-v] RE  lines that (do not, -v) match an extended regular expression; -n writes
 *                          path:number:line
 *   @identity              lines as they are
 */
#pragma once

#include "mr/base/literals.h"
#include "mr/base/remarks.h"
#include "mr/task/builtin/matcher.h"
#include "mr/task/sort/sort_key.h"
#include "mr/task/io/outbuf.h"
#include "mr/task/process/skipper.h"
#include "mr/spec/spec.h"

/* Where a map's records go: to the collector, or as lines in a map-only job. */
struct map_out {
    struct sort_key_builder *sort_key_builder; /* NULL: records go as they are */
    struct collector *collector;               /* or NULL: */
    struct outbuf *lines;
    char sep;
    struct skipper skipper;
};
NODISCARD int map_out_line(struct map_out *o, const uint8_t *p, size_t n, struct errmsg *msg);
/* The same with a key and a value, which may have any bytes in them. */
NODISCARD int map_out_record(struct map_out *o, const struct record *r, struct errmsg *msg);

struct map_builtin {
    const struct spec_command *cmd;
    struct map_out *out;
    struct remarks *remarks; /* optional */
    bool only_ascii;         /* other bytes are no characters */
    bool expects_utf8;       /* the result depends on that */
    bool warned_encoding;
    bool converts_lines;     /* spec_converts_lines */
    bool first_stage;
    bool at_start;           /* of a file of the job's input: none of its lines has been fed */
    bool lacks_newline;      /* the caller sets this before it feeds a last line whose end it has added */
    struct head_lines {
        size_t room;                /* bytes of the file that are still to be looked at */
        unsigned all, utf8, legacy; /* the last two have letters beyond ASCII */
    } head;
    struct matcher matcher;
    struct literals literals; /* of the pattern */
    struct format format;     /* of the input */
    const char *path;
    uint64_t line; /* number of the next line in this segment */
    GByteArray *scratch, *folded;
};

NODISCARD int map_builtin_init(struct map_builtin *m, const struct spec *s, struct map_out *out,
                               struct errmsg *msg);
void map_builtin_finish(struct map_builtin *m);
/* path is borrowed. at_start: of the file. */
void map_builtin_segment(struct map_builtin *m, const char *path, bool at_start);
/* Whole lines. They may be changed in place. */
NODISCARD int map_builtin_feed(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg);
/* -ERR_CONFIG: the segment began a file in an encoding other than UTF-8, and the result depends on that. */
NODISCARD int map_builtin_end_segment(struct map_builtin *m, struct errmsg *msg);
