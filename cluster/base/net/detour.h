/* SPDX-License-Identifier: Apache-2.0 */
/*
 * detour.h - chooses the path to one node, the target: direct, or through a third node. Pure; nodes and
 * clients carry out its steps, one at a time.
 *
 * A search begins when the direct path is suspected:
 *
 *     ASK      other nodes in turn, until one has a working direct link to the target
 *     PROBE    the direct path, with a new connection and a frame larger than any packet
 *     CONNECT  through the node that made the offer, if the probe found the path broken
 *
 * Two rules keep a sound network free of detours. Only TCP can call a path broken (tcp_stall.h), so a
 * target that is overloaded or stopped causes none. And the probe lies between the offer and the
 * connection, which both name the target's process, so a target that restarts causes none.
 *
 * While a detour is in use, the direct path is probed, and taken again after DETOUR_GOOD_PROBES
 * successes in a row. Each relapse doubles that number.
 *
 * Times are milliseconds on any monotonic clock. A zeroed struct means the direct path.
 */
#pragma once

#include "cluster/base/codec.h"

#define DETOUR_ASKS        4u   /* in one search; the next one continues with other nodes */
#define DETOUR_PAUSE_MS    500  /* after a search without result, as for a dead target */
#define DETOUR_PROBE_MS    1000 /* between probes */
#define DETOUR_GOOD_PROBES 3u
#define DETOUR_RELAPSE_MS  60000 /* a path that breaks so soon after the return has relapsed */

/* For those who carry out the steps. */
#define DETOUR_ASK_MS  500  /* for an offer */
#define DETOUR_DIAL_MS 2500 /* for a probe, or for a connection with its two handshakes */
/* TCP sees only the first half of a detour. So its dialer pings the target, and gives the detour up
 * after a silence. */
#define DETOUR_PING_MS     500
#define DETOUR_SILENCE_MS  1500
#define DETOUR_PROBE_BYTES KIB(16)
#define DETOUR_NAME_MAX    255u /* of a client in a report; the rest is cut off */
/* The third node's answer to DETOUR_OPEN, one byte outside of TLS, with which no TLS record begins. The
 * handshake with the target follows. To refuse, it closes the connection. */
#define DETOUR_GO_AHEAD 0x06

enum detour_step { DETOUR_NONE, DETOUR_ASK, DETOUR_PROBE, DETOUR_CONNECT };
enum detour_result {
    DETOUR_WORKED,
    DETOUR_FAILED,
    DETOUR_BROKEN, /* failed, and TCP blames the path */
};

struct detour {
    uint32_t via;          /* the third node in use; 0: none */
    enum detour_step step; /* under way if `running`, else the next one */
    uint32_t node;         /* to ASK, or to CONNECT through; 0: directly */
    bool running;

    /* Private. */
    bool suspected;
    unsigned asked, good_probes, relapses;
    uint64_t due_ms, relapse_until_ms;
};

/* The direct path may be broken. Causes one search, so repeat it while the trouble lasts. */
void detour_suspect(struct detour *d);
/* The step to begin now, or DETOUR_NONE. `others` are the nodes that the caller reaches directly,
 * without the target, in any order. */
enum detour_step detour_next(struct detour *d, uint64_t now_ms, const uint32_t *others, unsigned n);
/* Ends the step under way. A CONNECT that worked changes `via`. */
void detour_done(struct detour *d, uint64_t now_ms, enum detour_result result);
/* The detour has ended, or a connection came about otherwise. Forgets the step under way. */
void detour_reset(struct detour *d);
/* No step will come before the next detour_suspect. */
bool detour_is_idle(const struct detour *d);

/* Appends a DETOUR_PROBE frame. */
void detour_frame_probe(struct enc *e);
