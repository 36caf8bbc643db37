/* SPDX-License-Identifier: Apache-2.0 */
/* remedy.h - how a worker's advice on `job-access` (worker/access_advice.h) reaches the file `error`. */
#pragma once

/* In the first line of a failed attempt's text, the advice follows this. */
#define REMEDY_MARK "; remedy: "
/* An attempt that succeeds has it in a warning (mr/base/remarks.h). */
#define REMEDY_TOPIC "access"
