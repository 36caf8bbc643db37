/* SPDX-License-Identifier: Apache-2.0 */
/*
 * turn_pace.h - how long a client's turn at one row may last, and how soon it gets the next (turn.h). Pure.
 *
 * During a turn, all others wait for one client's round trip. So a client that was slower than the fastest, and has
 * delayed another, *rests*: for three times the difference, times the number of slow clients. Together these then occupy
 * the row for about a quarter of the time, unless TURN_REST_MAX_MS cuts their rests short. A rest ends early if nobody
 * uses the row, since the others may be waiting for the resting client's unlock.
 *
 * Times are those of a monotonic clock.
 */
#pragma once

#include <glib.h>
#include <stdint.h>

#define TURN_MIN_MS            200
#define TURN_MAX_MS            800
#define TURN_REST_MAX_MS       1500  /* for each slow client if its turns reach TURN_MIN_MS */
#define TURN_STALL_REST_MAX_MS 10000 /* in all, if only the latest turn did */
#define TURN_MEMORY_MS         15000 /* how long a client's latest turn is remembered after its rest */

struct turn_paces {
    GArray *clients;
    uint64_t used_ns; /* the caller sets it whenever the row is written, or a turn ends */
};

void turn_paces_init(struct turn_paces *all);
void turn_paces_finish(struct turn_paces *all);
/* Forgets old turns. True: none is left. */
bool turn_paces_expire(struct turn_paces *all, uint64_t now_ns);

struct turn_outcome {
    uint64_t client;
    uint64_t took_ns; /* from the answer until its write or TURN_END came, or it expired */
    bool expired;
    bool delayed_others;
};
/* Records a turn, unless the row is uncontended. */
void turn_pace_note(struct turn_paces *all, struct turn_outcome turn, uint64_t now_ns);

/* The limit of the client's next turn: twice the longer of its last two, from TURN_MIN_MS to TURN_MAX_MS. */
uint64_t turn_pace_limit_ms(const struct turn_paces *all, uint64_t client);
/* Whether its last two turns have delayed others for TURN_MAX_MS, and expired. */
bool turn_pace_is_hopeless(const struct turn_paces *all, uint64_t client);
/* Whether it rests for a tick or more, or has just done so. */
bool turn_pace_is_slow(const struct turn_paces *all, uint64_t client, uint64_t now_ns);

enum turn_readiness {
    TURN_READY,
    TURN_YIELDS, /* no timer could end so short a rest, so it only lets ready clients go first */
    TURN_RESTS,
};
enum turn_readiness turn_pace_readiness(const struct turn_paces *all, uint64_t client,
                                        uint64_t now_ns);
