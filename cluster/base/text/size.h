/* SPDX-License-Identifier: Apache-2.0 */
/* size.h - sizes as people write them: "4096", "500K", "2g". Any thread. */
#pragma once

#include "cluster/base/bytes.h"

/* Decimal digits and an optional suffix K, M, G, T or P in either case, for powers of 1024.
 * -ERR_INVALID for any other text, -ERR_TOO_BIG for a size above max. */
NODISCARD int size_parse(struct bytes text, uint64_t max, uint64_t *ret);
/* Also with Ki or KiB and so on for powers of 1024, and KB and so on for powers of 1000. Not for counts, nor for text
 * that an older node may have to parse, such as a setting or a job's specification. */
NODISCARD int size_parse_units(struct bytes text, uint64_t max, uint64_t *ret);
/* As size_parse, in whole MiB, which is also the unit of a number without a suffix. */
NODISCARD int size_parse_mib(struct bytes text, uint64_t max_mib, uint64_t *ret_mib);
