/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wire.h - one framed connection to a node, over TLS or a Unix socket.
 *
 * Functions wait up to an absolute deadline (clock_mono_ns; 0: none) or a
 * cancel; reads and writes do what can be done at once. Threads: one may write while another reads
 * and polls; each of the two halves belongs to one thread at a time. Errors: -ERR_CLOSED,
 * -ERR_TIMEOUT, -ERR_CANCELED, -ERR_TLS, -ERR_WRONG_CLUSTER, -ERR_UNREACHABLE, -ERR_FORMAT (another
 * protocol number), -ERR_INVALID (the peer does not speak our protocol at all). After one of them,
 * but for -ERR_TIMEOUT and -ERR_CANCELED, the connection is of no use.
 *
 * The cluster's feature level (base/level.h) is heard here: in the node's hello, and in a LEVEL
 * that it sends by itself when that rises. What it answers afterwards comes behind it.
 */
#pragma once

#include "cluster/base/net/busy_poll.h"
#include "cluster/base/net/tls.h"
#include "cluster/client/client.h"

struct wire;

/* As the nodes say; of all wires of a client. Atomic each, and neither goes down. */
struct wire_levels {
    unsigned now;    /* the cluster's */
    unsigned newest; /* that a node and this program speak: the cluster may rise to it */
};

struct wire_dial {
    const char *address; /* of `via`, if that is set */
    struct tls_ctx *tls; /* may be NULL for unix: addresses */
    uint64_t cluster;
    uint32_t node; /* the id that must answer */
    enum hello_purpose purpose;
    struct wire_levels *levels; /* outlives the wire, and rises to what the node says */
    uint32_t via;               /* the third node of a detour (base/net/detour.h); 0: none */
    uint64_t started;           /* see DETOUR_OPEN */
    bool probe;                 /* no hellos are exchanged */
    bool broken;                /* set by a failure for which TCP blames the path */
};

/* Connects, handshakes and exchanges hellos. msg gets the reason; of a node that refuses: what it says,
 * and an error of its own. */
NODISCARD int wire_open(struct wire_dial *d, uint64_t deadline_ns, struct client_cancel *cancel,
                        struct wire **ret, struct errmsg *msg);
/* The two halves of wire_open. The first needs only the node's kernel, the second its process. After
 * -ERR_TIMEOUT or -ERR_CANCELED, wire_greet may be called again, and continues where it was. */
NODISCARD int wire_connect(struct wire_dial *d, uint64_t deadline_ns, struct client_cancel *cancel,
                           struct wire **ret, struct errmsg *msg);
NODISCARD int wire_greet(struct wire *w, struct wire_dial *d, uint64_t deadline_ns,
                         struct client_cancel *cancel, struct errmsg *msg);
void wire_close(struct wire *w);
DEFINE_CLEANUP(struct wire *, wire_close)

/* The number of bytes written, at least one. -ERR_BUSY: there is no room now; then the next call
 * gets the same bytes, or more after them, at any address. */
NODISCARD int64_t wire_write(struct wire *w, struct bytes b);
/* Takes in what has come, as far as the memory goes: the largest frame, or 64 KiB. -ERR_BUSY:
 * nothing has. */
NODISCARD int wire_read(struct wire *w);
/* The next frame of what was taken in; its body is borrowed until the next wire_read. -ERR_BUSY:
 * there is no whole one. */
NODISCARD int wire_next(struct wire *w, struct frame *ret);
/* Waits until one of `events`, POLLIN or POLLOUT or both, makes sense to try: those that do (an end
 * of the connection is both). 0: `other` is readable (-1: none). For POLLIN only while wire_next
 * has nothing. */
NODISCARD int wire_poll(struct wire *w, short events, int other, uint64_t deadline_ns,
                        struct client_cancel *cancel);
/* Writes the whole frame, waiting for room. After an error *frame is the part that was not written. */
NODISCARD int wire_write_all(struct wire *w, struct bytes *frame, uint64_t deadline_ns,
                             struct client_cancel *cancel);
/* As wire_next, but waits for a frame. */
NODISCARD int wire_receive(struct wire *w, struct frame *ret, uint64_t deadline_ns,
                           struct client_cancel *cancel);
/* Before wire_poll, for an answer that may come within a moment: so that this need not sleep. */
void wire_busy_poll(struct wire *w, struct busy_poll *account);
/* The peer has ended the connection, whatever of it was read. Any thread. */
bool wire_ended(const struct wire *w);
int wire_socket(const struct wire *w);    /* borrowed; not for reading or writing */
bool wire_is_local(const struct wire *w); /* the peer is on this machine */
/* The same without connecting: 1, 0, or an error if the name cannot be resolved in time. */
NODISCARD int wire_address_is_local(const char *address, uint64_t deadline_ns,
                                    struct client_cancel *cancel);
/* Before it lies idle: gives back the memory of large frames. False: the peer has sent more than it
 * was asked for, the connection is out of step. */
NODISCARD bool wire_rest(struct wire *w);
