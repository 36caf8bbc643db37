/* SPDX-License-Identifier: Apache-2.0 */
/* sections.h - builds backup files in memory, with sections of any size. */
#pragma once

#include "cluster/backup/lookup.h"
#include "cluster/backup/stream_impl.h"
#include "tests/unit/backup/keyed.h"

void append_head(struct enc *file, const struct backup_head *head);
void append_row(struct enc *rows, const struct moment_row *row);
/* Of `header`, only the kind, the number and `packed` count. */
void append_section(struct enc *file, uint64_t id, struct section header, struct bytes contents);
void append_end(struct enc *file, uint64_t id, uint32_t number, struct backup_totals totals);
/* Turns an intact file of format 2 into one of format 3. */
void encrypt_file(struct enc *file, uint64_t id, const struct backup_key *key);
/* Gives the section at this offset another header, and checksums that fit it. */
void rewrite_section(struct enc *file, size_t at, uint64_t id, struct section header);
int memory_file(struct bytes contents); /* a descriptor */
