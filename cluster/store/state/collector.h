/* SPDX-License-Identifier: Apache-2.0 */
/*
 * collector.h - runs the passes that give back the space of deleted and overwritten values: those
 * over blob files (blob_collector.h) and those over page files (../pages/collect.c).
 *
 * All collectors of a process share one thread and one figure of free space, as they share one
 * disk. They take turns, a pass each.
 */
#pragma once

#include "cluster/base/defs.h"

/* Collection begins when one part in so many of the files is garbage, and aims at the second. */
#define COLLECT_BEGIN_PART 5
#define COLLECT_END_PART   6
/* With more than one part in so many it is falling behind, and makes no pauses. */
#define COLLECT_HURRY_PART 4
/* A file that is emptied, a "victim", has at least one part in so many of garbage. */
#define COLLECT_VICTIM_PART        8
#define COLLECT_VICTIM_PART_URGENT 32
#define COLLECT_GARBAGE_MIN        MIB(1)

struct collector;

/* Returns whether it got something done. Then another pass follows. */
typedef bool collector_pass_fn(void *arg);

struct collector *store_collector_create(collector_pass_fn *pass, void *arg);
/* Asks a pass under way to end; no other begins. Any thread. */
void collector_stop(struct collector *c);
/* Stops it, and waits for that pass. Any thread. NULL is fine. */
void store_collector_destroy(struct collector *c);

/* Asks for passes until nothing more is worth doing. room: bytes of the disk that they may take.
 * urgent: the disk is nearly full, so small gains count and there are no pauses.
 * background: returns at once. Otherwise the passes run on the calling thread. */
void collector_run(struct collector *c, uint64_t room, bool urgent, bool background);
/* As collector_run in the background, with the room that is left. Any thread. */
void collector_ask(struct collector *c);
/* The same, even while the collector rests from passes that found nothing. */
void collector_wake(struct collector *c);

/* --- for a pass ------------------------------------------------------------------------------- */

bool collector_is_stopped(const struct collector *c);
bool collector_is_urgent(const struct collector *c);
uint64_t collector_room_given(void); /* bytes of the disk that an owner offered last */
uint64_t collector_room(void);       /* what copies have left of that */
void collector_take_room(uint64_t bytes);
void collector_pause(struct collector *c, uint64_t ns);
/* Ends a step. Unless it is urgent or in a hurry, it pauses as long as the step took, which leaves
 * half of the disk's time to clients. */
void collector_end_step(struct collector *c, bool hurry);
