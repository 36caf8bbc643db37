/* SPDX-License-Identifier: Apache-2.0 */
/*
 * json.h - finds values in one JSON record, with simdjson. A C interface to json.cc. One thread.
 *
 * The structure of the whole record is checked, so a truncated or merged line is never taken for a
 * good one. Numbers keep their text, so sums are exact. NaN and Infinity pass, as Python writes them.
 * A lone surrogate becomes U+FFFD.
 */
#pragma once

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

#define JSON_PADDING 64 /* bytes that must be readable after a record */

/* A tree of the paths to look for. The root stands for the record. */
struct json_node {
    const char *member; /* NULL: the element `index` of an array */
    size_t member_bytes;
    unsigned index;
    struct json_node *child, *sibling;
    /* The value in the last record: a string's contents, or else the JSON text. Empty for null, and
     * if it is missing. Of duplicate members the last one counts. */
    const char *p;
    size_t n;
    bool present; /* it is neither missing nor null */
    bool seen;    /* some record had it */
};

struct json_parser;
struct json_parser *json_parser_create(void);
void json_parser_destroy(struct json_parser *j);

/* Announces the lines that json_find will get next, so that they are indexed in one pass, which is
 * faster. They must stay as they are until the next call, but for blanks. The results are the same. */
void json_expect(struct json_parser *j, const char *p, size_t n);
/* NULL, or a static text that says what is wrong. A string with escapes is decoded into `scratch`,
 * which has space for n bytes. */
const char *json_find(struct json_parser *j, const char *p, size_t n, char *scratch,
                      struct json_node *root);
/* Calls `each` with the path of every member of a good record, such as `.user.id`. */
void json_list(struct json_parser *j, const char *p, size_t n,
               void (*each)(void *ctx, const char *path), void *ctx);

#ifdef __cplusplus
}
#endif
