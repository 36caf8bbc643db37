/* SPDX-License-Identifier: Apache-2.0 */
/* admission.h - tells the owner of a client whether the cluster accepts its certificate and version. */
#pragma once

struct client;

/* `refusal` is 0, -ERR_REMOVED for a revoked certificate, -ERR_TLS or -ERR_FORMAT. It is called after each dial that
 * shows this, on any thread, with the client's lock held. */
typedef void client_admission_fn(void *ctx, int refusal);

/* Before the client's first request. */
void client_watch_admission(struct client *c, client_admission_fn *fn, void *ctx);
