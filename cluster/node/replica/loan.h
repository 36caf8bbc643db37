/* SPDX-License-Identifier: Apache-2.0 */
/*
 * loan.h - a view of a replica's state that another thread of the process reads (node_lend in node.h).
 *
 * A loan waits for a read point and is checked as a transaction that reads is. Only the values are not
 * read by the node's thread. That thread alone opens and closes views: those of loans that have ended
 * with the next loan or within a second, all others after ten seconds, or before the store is closed. So a
 * slow borrower does not keep deleted values on the disk.
 */
#pragma once

#include "cluster/node/impl.h"

struct request;

/* The read point of a request that node_lend has made is there. */
void loan_serve(struct group *g, struct request *r, const struct raft_read *read);
void loans_house(struct group *g);
/* Before the store is closed. Waits for the values that are being read, one for each loan. */
void loans_recall(struct group *g);
