/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sources.h - searches the text that makes up the commands of a stage: their own, `env`, the side inputs in the
 * working directory, and scripts on this machine that they name by an absolute path.
 */
#pragma once

#include "mr/spec/spec.h"

/* Appends all of it, but at most `limit` bytes of each file. */
void sources_append(const struct spec *s, size_t limit, GString *to);
/* Also searches compiled programs, but only the first MiBs of other files. The caller should keep the answer. */
bool sources_mention(const struct spec *s, const char *word);
/* Is some of it in files? At submission these are not at hand. */
bool sources_have_files(const struct spec *s);
