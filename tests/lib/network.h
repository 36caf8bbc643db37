/* SPDX-License-Identifier: Apache-2.0 */
/* network.h - keeps test programs off the machine's network, as sh/lib.sh does for scripts. */
#pragma once

/* Moves the caller to a new network namespace that has only loopback, and exits with 1 if that
 * fails. Call it before starting threads. Only root can do this; for others it does nothing. */
void network_isolate(void);
