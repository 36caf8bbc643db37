/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session_recovery.h - what becomes of a volume's buffers and locks when its session ends.
 *
 * Without volume_options.recovers, they are lost at once. Otherwise the files that
 * have some are *suspended*: calls on them wait, while a thread does this under the next session:
 *
 *   1. It waits until no write of the old session can land, and the threads that sent some have
 *      taken their outcomes (core/outcome.c). It asks how the session has ended. After an eviction,
 *      or if the write-back log is lost, all is lost.
 *   2. It takes over the locks that are still listed. A mount that disregards a dead lock removes it
 *      first, so nobody has relied on their absence.
 *   3. It checks that no other mount has changed a file with buffered writes.
 *
 * If a lock is gone or a file has changed, all buffers are lost, because one file may guard others.
 * If that lock had been released, only the files of its debt are lost (lock/debt.h).
 * If the next session ends meanwhile, the steps are repeated for both. A file that was made with
 * O_TMPFILE and never linked is lost alone, because no other mount can lock it. That exception ends
 * with a restart of the serving process.
 *
 * A change of a name or attribute that has waited for more than 10 minutes is not sent again. The
 * cluster forgets an outcome after an eviction, or once 1,024 more sessions have timed out. The call
 * may then fail although it took effect, and a flush is mistaken for another mount's write.
 */
#pragma once

#include "fs/core/core.h"

struct session_recovery *session_recovery_create(struct volume *v, bool recovers);
void session_recovery_destroy(struct session_recovery *r);
NODISCARD int session_recovery_start(struct session_recovery *r); /* when the locks are restored */
/* Ends the thread, and drops the buffers and locks that are left. It may be called again. */
void session_recovery_stop(struct session_recovery *r);

session_end_fn session_recovery_begin;
