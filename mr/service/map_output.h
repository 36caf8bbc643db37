/* SPDX-License-Identifier: Apache-2.0 */
/* map_output.h - a special request to the node that holds a map's output. */
#pragma once

#include <stdint.h>

/* As the partition of a FETCH: asks for the digest of each section, as u64 little-endian
 * (mr/base/spill.h). */
#define FETCH_DIGESTS UINT32_MAX
