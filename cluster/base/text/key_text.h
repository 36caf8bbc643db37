/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_text.h - keys, values, times and sizes as text (raftfsctl(8)). A key is SHARD:REST, with \xNN
 * for a byte that is not printable and \\ for a backslash. What is printed can be given back as an
 * argument. Pure.
 */
#pragma once

#include "cluster/base/arena.h"

void escape_bytes(GString *s, struct bytes b);
/* The key as a client sees it: two bytes of shard, then the rest. A shorter one: all escaped. */
void escape_key(GString *s, struct bytes key);
/* Undoes escapes; false if one is malformed. */
bool unescape_bytes(const char *text, GByteArray *out);
/* A name that a client chose, for people to read on terminals: up to a NUL, with ? for each byte
 * that is not part of a printable character in UTF-8. */
const char *printable_text(struct arena *a, struct bytes name);
/* Wall time in ns since 1970 as 2026-11-22T07:47:15.123456789Z. */
void append_time(GString *s, uint64_t ns);
/* "617 B", "1.2 MB", to three digits; in `ret`, which it returns. */
#define SIZE_TEXT 16
const char *size_text(uint64_t bytes, char ret[SIZE_TEXT]);
/* "n1, n2" if `between` is ", "; g_free. */
char *nodes_text(const uint32_t *nodes, unsigned n, const char *between);
