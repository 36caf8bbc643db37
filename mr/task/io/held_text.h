/* SPDX-License-Identifier: Apache-2.0 */
/*
 * held_text.h - holds back decompressed text until its records are complete. For a file that has grown since it was
 * pinned, this does what mr/service/worker/feed_grown.c does for one that the worker can read.
 */
#pragma once

#include "mr/spec/spec.h"

struct held_text;
/* at_start: the text is the beginning of its file. The spec is borrowed. */
struct held_text *held_text_create(const struct spec *s, bool at_start);
void held_text_destroy(struct held_text *h);
/* Only after held_text_take has returned 0. */
void held_text_add(struct held_text *h, struct bytes text);
/* No more text comes. is_binary: it has no records. Returns whether an unfinished one is left out. */
bool held_text_end(struct held_text *h, bool is_binary);
/* Moves up to n bytes of complete records to p, and returns how many. Of a record longer than RECORD_MAX, nothing is
 * held back. */
size_t held_text_take(struct held_text *h, uint8_t *p, size_t n);
