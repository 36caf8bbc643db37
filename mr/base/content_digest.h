/* SPDX-License-Identifier: Apache-2.0 */
/*
 * content_digest.h - tells whether two files have the same contents. Pure.
 *
 * Two CRCs of 64 bits with different polynomials are as good as one of about 128 bits, and take far less time than
 * writing the file. They do not resist somebody who makes a collision on purpose, but a user who can add input to a job
 * decides its result anyway. Journals store digests, so the function must not change.
 */
#pragma once

#include "cluster/base/bytes.h"

#define CONTENT_HEAD_BYTES KIB(64)

/* {0} is that of no bytes. */
struct content_digest {
    uint64_t size;
    uint64_t
        head; /* of the first CONTENT_HEAD_BYTES, so that most other files need not be read to their end */
    uint64_t ecma, jones;
};

void content_digest_add(struct content_digest *d, struct bytes b);

static inline bool content_digest_equal(const struct content_digest *a,
                                        const struct content_digest *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

/* `raftfs-task digest` reads this on fd 0, and then a compressed file. Its answer on fd 1 may come before the end of the
 * file. Without an answer the contents are unknown. Both are in the machine's byte order. */
struct digest_request {
    uint64_t compression; /* enum compression */
    uint64_t size_max;    /* Decompression stops beyond this. */
};

struct digest_answer {
    uint64_t valid;               /* 0: it expands to more, is damaged, or has another format */
    struct content_digest digest; /* of what was decompressed */
};
