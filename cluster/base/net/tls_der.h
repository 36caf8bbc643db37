/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_der.h - who the holder of a certificate is, for servers that do not speak through tls.h.
 *
 * Whether the authority signed it, and whether it is still valid, tls_takes tells.
 * Any thread.
 */
#pragma once

#include "cluster/base/bytes.h"
#include "cluster/base/net/tls.h"

/* False with a reason that lives for ever: its subject is none that tls.h describes. */
NODISCARD bool tls_der_peer(struct bytes der, struct tls_peer *ret, const char **ret_reason);
