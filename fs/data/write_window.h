/* SPDX-License-Identifier: Apache-2.0 */
/*
 * write_window.h - bounds the file data that a mount has sent and that is not stored yet.
 *
 * What the cluster cannot take soon had better wait in the mount's buffers than in the nodes' memory, where
 * it might time out. The files that are being flushed have equal shares of one window
 * (cluster/base/net/delay_window.h). So a thread waits only for its own replies, and a file whose group is
 * out of reach stops no other. Any thread.
 */
#pragma once

#include <stdint.h>

struct write_window *write_window_create(void);
void write_window_destroy(struct write_window *w);

/* A file begins or ends to send blocks. The calls below lie in between; in_flight is in bytes, of that file. */
void write_window_enter(struct write_window *w);
void write_window_leave(struct write_window *w);

bool write_window_is_open(struct write_window *w, uint64_t in_flight); /* true if that is 0 */
/* The size of the next request. Slow links get small ones, because other requests wait behind them. */
unsigned write_window_blocks(struct write_window *w);
/* A request has been stored. in_flight: when it was sent, with itself. */
void write_window_stored(struct write_window *w, uint64_t bytes, uint64_t in_flight,
                         uint64_t sent_ns);
