/* SPDX-License-Identifier: Apache-2.0 */
/* sections.h - builds backup files in memory, with sections of any size. */
#pragma once

#include "cluster/backup/lookup.h"
#include "cluster/backup/stream_impl.h"
#include "tests/lib/t.h"

void append_head(struct enc *file, const struct backup_head *head);
void append_row(struct enc *rows, const struct moment_row *row);
/* Of `header`, only the kind, the number and `packed` count. */
void append_section(struct enc *file, uint64_t id, struct section header, struct bytes contents);
void append_end(struct enc *file, uint64_t id, uint32_t number, struct backup_totals totals);
int memory_file(struct bytes contents); /* a descriptor */
