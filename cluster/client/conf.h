/* SPDX-License-Identifier: Apache-2.0 */
/* conf.h - finds mistakes in a client's configuration file that do not keep it from working. */
#pragma once

#include "cluster/base/err.h"

/* True: the file has an unknown or repeated key, which clients ignore; *ret names the first. A node's
 * file gives no warning, nor does one that client_create cannot read. */
bool client_conf_warning(const char *path, struct errmsg *ret);
