/* SPDX-License-Identifier: Apache-2.0 */
/*
 * background.h - runs a long step of a job in a thread of its own, so that publishing or removing many files delays
 * no other job. The turns leave the job alone until that thread has ended. Called by the coordinator's thread.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* A step gets a private `c` with only s, number, door, state and arena, and a private `j` with the record, the
 * spares, and the spec and tasks if the caller had them. It must be safe to cancel and to repeat. */
typedef int background_fn(struct coord *c, struct coord_job *j);

/* Takes over j->spec. It does nothing if too many steps are running; the next turn asks again. */
void background_start(struct coord *c, struct coord_job *j, background_fn *step);
/* 1: a step of this job is running, and *ret_epoch is the job's, or 0 if the job has ended. Otherwise 0, or, once,
 * the error of a step that has failed. */
NODISCARD int background_poll(struct coord *c, struct bytes job, uint64_t *ret_epoch);
/* At the start of a turn: frees the steps that have succeeded, whose jobs may not be listed any more. */
void background_turn(struct coord *c);
/* Frees an element of c->background: cancels the step and waits for its thread. */
void background_end(void *background);
