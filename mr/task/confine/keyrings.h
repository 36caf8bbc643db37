/* SPDX-License-Identifier: Apache-2.0 */
/*
 * keyrings.h - closes the kernel's keyrings to a process and its descendants.
 *
 * They belong to a uid, whatever its root and its namespaces, and hold the Kerberos tickets of the
 * node's account with that number.
 */
#pragma once

#include "cluster/base/defs.h"

/* Their system calls give ENOSYS from now on. It needs no_new_privs or CAP_SYS_ADMIN. 0 or a negative errno. */
NODISCARD int keyrings_close(void);
