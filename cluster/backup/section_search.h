/* SPDX-License-Identifier: Apache-2.0 */
/*
 * section_search.h - finds the intact sections of a backup file from any byte on.
 *
 * A value may hold anything, also sections of another backup. So a header counts only together with the checksum of
 * the contents, which includes the backup's id. A sector that cannot be read counts as damage.
 *
 * One thread at a time. Reads do not move the stream.
 */
#pragma once

#include "cluster/backup/stream_impl.h"

/* In an undamaged file, a section begins within any so many bytes. */
#define SECTION_SPAN (SECTION_HEAD + SECTION_BYTES_MAX)

/* Zero is a valid one. */
struct section_reader {
    /* The caller resets these. After many errors, nothing more is read until then. */
    unsigned n_errors;
    int last_errno;

    uint8_t *window;
    uint64_t window_at;
    size_t window_bytes;
};
void section_reader_finish(struct section_reader *r);

/* What the known neighbours leave for a section: its bytes lie in [begin, end), its number in [first, last]. */
struct section_bounds {
    uint64_t begin, end;
    uint64_t first, last;
};

struct found_section {
    struct section header;
    uint64_t at, end;
    struct bytes stored; /* lives until the reader's next use */
};

/* The first section within the bounds that begins in [from, to), which is SECTION_SPAN at most. False: there is none. */
NODISCARD bool section_search(struct section_reader *r, const struct stream *s,
                              const struct section_bounds *bounds, uint64_t from, uint64_t to,
                              struct found_section *ret);
