/* SPDX-License-Identifier: Apache-2.0 */
/*
 * receipt.h - lets the next process find out whether a write has succeeded.
 *
 * The caller keeps a receipt in memory that outlives the process, and sets txn.receipt. The client writes the name of
 * the request into it before that is sent, and the result before the cluster may forget it. After a crash,
 * client_adopt (session_adopt.h) asks for the results that are missing. Another process reads these layouts.
 */
#pragma once

#include <stdint.h>

enum receipt_state {
    RECEIPT_NONE, /* it has changed nothing */
    RECEIPT_SENT, /* after client_adopt: the cluster cannot tell */
    RECEIPT_DONE,
    /* Set by the caller, which will send the write as a part of the transaction whose txn.batch is `seq`. */
    RECEIPT_BATCHED,
};

struct receipt {
    uint64_t session, seq, acked_below;
    uint16_t shard; /* that keeps the result */
    uint8_t state;
    uint8_t padding[5];
};

/* Batches are sent one at a time, in the order of their numbers. */
struct batch_receipts {
    uint64_t done, sent; /* the last that has succeeded; the last that was sent, */
    struct receipt last; /* with this result */
};
static_assert(sizeof(struct batch_receipts) == 48, "the format is fixed");
