/* SPDX-License-Identifier: Apache-2.0 */
/* size.h - sizes as people write them: "4096", "500K", "2GiB". Any thread. */
#pragma once

#include "cluster/base/bytes.h"

/* Decimal digits and an optional unit. K, M, G, T and P, in either case, are powers of 1024, and so are Ki or KiB and
 * so on; KB and so on are powers of 1000. -ERR_INVALID for any other text, -ERR_TOO_BIG for a size above max. */
NODISCARD int size_parse(struct bytes text, uint64_t max, uint64_t *ret);
/* Has the unit of this valid size more than one letter? Programs of LEVEL_OLDEST refuse that in a setting or a job. */
bool size_has_long_unit(struct bytes text);
/* As size_parse, in whole MiB, which is also the unit of a number without a suffix. */
NODISCARD int size_parse_mib(struct bytes text, uint64_t max_mib, uint64_t *ret_mib);
