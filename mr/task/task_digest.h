/* SPDX-License-Identifier: Apache-2.0 */
/*
 * task_digest.h - `raftfs-task digest`: the digest of what a compressed file expands to.
 *
 * Fd 0 has a struct digest_request, and then the file. The answer on fd 1 is a struct digest_answer, and may come before
 * the end of the file. Both are in the machine's byte order. Without an answer the contents are unknown.
 */
#pragma once

#include "cluster/base/err.h"
#include "mr/base/content_digest.h"

struct digest_request {
    uint64_t compression; /* enum compression */
    uint64_t size_max;    /* Decompression stops beyond this. */
};

struct digest_answer {
    uint64_t valid; /* 0: the file is larger, damaged, or in another format */
    struct content_digest digest;
};

NODISCARD int task_digest(struct errmsg *msg);
