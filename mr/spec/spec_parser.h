/* SPDX-License-Identifier: Apache-2.0 */
/* spec_parser.h - the state of the parser, for spec.c and spec_stage.c. */
#pragma once

#include "mr/spec/spec_keys.h"

/* The text of a stage, between two lines `then:`. */
struct section {
    unsigned more;        /* stages after the first, by `repeat` */
    unsigned repeat_line; /* of that key */
    bool header;
};

/* While lines are read, spec->stage and spec->stages count sections. */
struct parser {
    const char *file;
    struct errmsg *msg;
    struct spec *spec;
    unsigned line;     /* of the key being set */
    GHashTable *seen;  /* the line of each key that was given, to this stage or to the whole job */
    unsigned end;      /* the line that ends this stage; 0: none yet */
    const char *whole; /* a key of the whole job that was given to a later stage */
    bool in_stage;     /* a key has been read since the start or `then` */
    struct section sections[SPEC_STAGES_MAX];
    bool runs_again;  /* the next stage has the same section */
    bool next_header; /* it reads a header */
};

/* 0: the key is not given. */
static inline unsigned line_of(const struct parser *p, const char *key)
{
    return GPOINTER_TO_UINT(g_hash_table_lookup(p->seen, key));
}

/* Sets p->msg to an error about this key in p->line. Returns -ERR_CONFIG. */
int spec_fail(struct parser *p, const char *key, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* The same with a reason, which it frees. Returns 0 if that is NULL. */
int spec_fail_with(struct parser *p, const char *key, char *why);

/* spec_each.c. The first is called before the formats are completed, the second after the order. */
NODISCARD int spec_check_each(struct parser *p);
NODISCARD int spec_check_each_order(struct parser *p);

/* Completes and checks p->spec, once all `lines` of the text have been read. */
NODISCARD int spec_check_stage(struct parser *p, unsigned lines);
