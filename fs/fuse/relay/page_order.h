/* SPDX-License-Identifier: Apache-2.0 */
/*
 * page_order.h - keeps a mapped page from undoing a write(2) that bypasses the page cache.
 *
 * The kernel drops a write's pages before it sends the WRITE, but does not keep them out. A mapping can fetch one again
 * before the node has the new bytes. That page is *stale*. If it is changed, it is stored whole, with the old bytes.
 *
 * - A direct WRITE and an overlapping READ or WRITE of pages are executed one after the other, as they arrived. So a
 *   page is stale exactly if its READ arrived before the direct WRITE.
 * - The caller drops the stale pages before it answers the direct WRITE.
 * - The WRITE of a stale page gets the new bytes. Before Linux 6.16 it may arrive after that answer, because a drop does
 *   not wait for a page that is on its way already. So the latest direct WRITEs of files with pages are kept.
 *
 * Appends are left out: the node chooses their offset, and the kernel stores nothing past the size that it knows.
 * Any thread. Requests name inodes, not node IDs.
 */
#pragma once

#include <glib.h>
#include <stdint.h>
#include "cluster/base/defs.h"
#include "fs/guest/protocol.h"

#define PAGE_ORDER_UNIT 4096 /* larger pages of the kernel are multiples */

struct client_cancel;
struct fuse_in_header;
struct page_order;

struct page_order *page_order_create(void);
void page_order_destroy(struct page_order *o);

/* The kernel may have any page of the file, from READs that an earlier process has answered. */
void page_order_assume(struct page_order *o, uint64_t ino);
/* The file's last handle is closed. */
void page_order_forget(struct page_order *o, uint64_t ino);

/* A request in progress. The caller provides the memory; the fields are private. */
struct page_turn {
    GList link;
    enum turn_kind { TURN_NONE, TURN_PAGE_READ, TURN_PAGE_WRITE, TURN_DIRECT_WRITE } kind;
    uint64_t ino, off, end;
    uint8_t *data; /* of a WRITE */
    bool is_executed;
    /* Of a direct WRITE: */
    bool may_have_stale_pages;
    uint64_t written;                                  /* bytes */
    bool is_fresh[GUEST_IO_MAX / PAGE_ORDER_UNIT + 1]; /* by page: its READ has arrived since */
};

/* Before any request is executed: waits for its turn, and may change the data of a page's WRITE. That WRITE ignores
 * `cancel`. 0, or -ERR_CANCELED: do not execute it. Both calls below must follow in any case. */
NODISCARD int page_order_begin(struct page_order *o, struct page_turn *t, struct fuse_in_header *h,
                               const struct client_cancel *cancel);
/* Before anything waits for the file's pages. done: the bytes of a WRITE, or negative for an error.
 * True: the pages with those bytes may be stale, so drop them next. */
NODISCARD bool page_order_executed(struct page_order *o, struct page_turn *t, int64_t done);
/* Before the reply. */
void page_order_end(struct page_order *o, struct page_turn *t);
