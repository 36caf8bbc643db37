/* SPDX-License-Identifier: Apache-2.0 */
/* text_form.h - how a file was saved, as far as its beginning and the spec show. Pure. */
#pragma once

#include "mr/base/table_options.h"

/* What decides where fields and records end. With only `sep`, CSV is that of mr/base/format.h. */
struct dialect {
    char sep;
    bool spaces;         /* may stand before an opening quote */
    bool backslash;      /* within quotes, it protects the next byte */
    const char *comment; /* a line that begins with this has no fields; borrowed, or NULL */
};

struct text_form {
    unsigned mark_bytes; /* of a byte order mark */
    const char *wide;    /* UTF-16 or UTF-32, as iconv(3) names it; NULL: neither */
    bool returns;        /* lines end with CR alone */
    bool crlf;           /* the first line ends with CR LF */
    char named_sep;      /* by a first line `sep=X`; 0: there is none, or the options know none */
    struct dialect dialect;
};

/* Only `mark_bytes` and `wide`. guess: UTF-16 may lack the mark. */
struct text_form text_form_encoding(struct bytes head, bool guess);
struct text_form text_form_of(const struct table_options *o, struct bytes head);
/* Completes the form of a wide file, from the head after its conversion. */
void text_form_examine(struct text_form *f, const struct table_options *o, struct bytes head);

/* For a file that can be cut: the offset in its head after the mark and the lines of `skip-lines`. */
size_t text_form_title_end(const struct text_form *f, const struct table_options *o,
                           struct bytes head);

/* Can the file be cut at its newline bytes? */
static inline bool text_form_splits(const struct text_form *f)
{
    return !f->wide && !f->returns;
}

/* Recognizes UTF-8 in pieces of text. In other encodings, hardly any text with bytes above 127 is
 * valid UTF-8. {0} has seen nothing. */
struct utf8_probe {
    bool invalid;
    bool found;       /* a character of several bytes */
    unsigned missing; /* bytes of the last character */
};

/* Returns where in this text the first such character ends, or text.n. */
size_t utf8_probe_feed(struct utf8_probe *p, struct bytes text);
