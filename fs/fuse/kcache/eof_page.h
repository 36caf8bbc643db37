/* SPDX-License-Identifier: Apache-2.0 */
/*
 * eof_page.h - keeps readers from seeing the zeros that follow the end of a file in its last cached page.
 *
 * The kernel pads the page of a short READ with zeros. When a reply raises the file's size, the kernel sets the
 * size first and drops the page afterwards, if at all. In between, readers take the padding for contents. A write
 * through the page cache overwrites the padding, but a direct one (O_APPEND, O_DIRECT) does not. So the page is
 * dropped after such a write is executed, and before any reply shows the new size.
 *
 * A read still returns the padding if Linux preempts it after it has found the page, if an earlier
 * READ has waited for EOF_PAGE_WAIT_NS, or if another call, such as a chmod, brings the new size at
 * that very moment.
 *
 * There is one struct eof_page for each open file, on the mount of a guest too. Unless the file's end was read
 * since the last drop, nothing here waits or notifies the kernel. Any thread may call. Offsets are in bytes.
 */
#pragma once

#include <glib.h>
#include <stdint.h>
#include "cluster/base/defs.h"

/* A drop waits for READs, and they wait for the cluster. In an outage a reader must not stop the writer. */
#define EOF_PAGE_WAIT_NS UINT64_C(1000000000)

struct eof_page;
struct fuse_session;

struct eof_page *eof_page_create(uint64_t ino); /* with one reference */
struct eof_page *eof_page_ref(struct eof_page *p);
void eof_page_unref(struct eof_page *p); /* accepts NULL */
DEFINE_CLEANUP(struct eof_page *, eof_page_unref)

/* The kernel may have pages whose READs were not seen, from a time when the file had this size or more. */
void eof_page_assume(struct eof_page *p, uint64_t size);

/* A request in progress. The caller provides the memory and keeps its reference; the fields are private. */
struct eof_io {
    GList link;
    uint64_t off, end;
    uint64_t serial;
};

/* Call these before a READ into the page cache is executed, and before its reply. done: the bytes in
 * that reply, or negative for an error. */
void eof_page_read_begin(struct eof_page *p, struct eof_io *io, uint64_t off, uint64_t n);
void eof_page_read_end(struct eof_page *p, struct eof_io *io, int64_t done);

/* The same for a direct WRITE, which is one with a lock owner. Any other may hold its page locked. The second
 * call waits EOF_PAGE_WAIT_NS at most, so hold no lock. False: the kernel may still have stale pages. */
void eof_page_write_begin(struct eof_page *p, struct eof_io *io, uint64_t off, uint64_t n);
bool eof_page_write_end(struct eof_page *p, struct eof_io *io, int64_t done,
                        struct fuse_session *session);

/* Before a reply with attributes: waits for the drops of the writes that `size` may include, but
 * EOF_PAGE_WAIT_NS at most. */
void eof_page_await_writes(struct eof_page *p, uint64_t size);

/* Whether the kernel may have padding below `size`, or may be about to get some. */
bool eof_page_is_below(struct eof_page *p, uint64_t size);

/* Call these around any other attempt to drop all pages. */
void eof_page_drop_begin(struct eof_page *p);
void eof_page_drop_end(struct eof_page *p, bool dropped);
