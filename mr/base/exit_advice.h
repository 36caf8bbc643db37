/* SPDX-License-Identifier: Apache-2.0 */
/* exit_advice.h - the advice to accept an exit status, which would give a wrong result where the failure is real. */
#pragma once

#include <glib.h>
#include <string.h>

/* Removes it from the reason of a failure. */
static inline void exit_advice_remove(char *reason)
{
    char *start = strstr(reason, " (if that is no failure, ");
    start = start ? start : strstr(reason, " (if grep found nothing, ");
    const char *end = start ? strchr(start, ')') : NULL;
    if (end)
        memmove(start, end + 1, strlen(end + 1) + 1);
}
