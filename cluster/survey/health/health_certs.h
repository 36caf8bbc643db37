/* SPDX-License-Identifier: Apache-2.0 */
/* health_certs.h - the findings about certificates that end within 30 days. Pure. */
#pragma once

#include "cluster/survey/health/finding.h"

/* Those of the nodes, of the authority, and of the client that asks. */
void health_certs(const struct health_view *v, GArray *ret);
/* That of a client or administrator, by the name that `raftfsctl cert` knows. Seconds since 1970. */
void health_client_cert(const char *name, uint64_t ends, uint64_t now_s, GArray *ret);
