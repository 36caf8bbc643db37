/* SPDX-License-Identifier: Apache-2.0 */
/*
 * input_listing.h - lists the input of a job while other programs move files.
 *
 * Directories are read one after the other, so a file that moves meanwhile would be found twice or
 * not at all. A listing is exact if nothing that it read has changed by its end. Otherwise it is
 * repeated.
 *
 * Some directories never rest, such as one that receives uploads. There a listing is accepted once
 * several in a row differ only by files that were created or deleted.
 */
#pragma once

#include "mr/glob.h"

/* As glob_list. If files keep moving: -ERR_CONFIG with msg; or with q->inexact 1, and a listing that
 * may lack some. */
NODISCARD int listing_take(const struct glob_request *q, struct glob_listing *ret,
                           struct errmsg *msg);
