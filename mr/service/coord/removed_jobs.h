/* SPDX-License-Identifier: Apache-2.0 */
/*
 * removed_jobs.h - deletes the records of jobs that their users have removed.
 *
 * Nothing reports an rmdir, so the coordinator goes round the rows of job directories. A job is removed when its
 * directory, its specification and its runs in /jobs/.history are gone, and no job waits for it. So files that a
 * quota counts bound the records. The next run of that name is number 1 again.
 */
#pragma once

#include "mr/service/coord/coord_impl.h"

/* Between turns: checks the next few jobs, if it is time. What fails is tried again in the next round. */
void removed_jobs_sweep(struct coord *c);
