/* SPDX-License-Identifier: Apache-2.0 */
/* missing_paths.h - the absolute paths that a failed command needs, and this process does not find. */
#pragma once

#include <glib.h>

/* Those that the command names, unless they are side inputs. With `search_path`, also the targets of the links and the
 * interpreters of the scripts that it names. At most `max`; g_ptr_array_unref. */
GPtrArray *missing_paths(const char *command, const char *search_path, unsigned max);
