/* SPDX-License-Identifier: Apache-2.0 */
/* Writes to the node's log. */
#include "mr/service/service_impl.h"

#include <stdarg.h>

void service_log(struct mr_service *s, enum log_level level, const char *fmt, ...)
{
    if (!s->o.log)
        return;
    va_list ap;
    va_start(ap, fmt);
    char *text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    s->o.log(s->o.ctx, level, text);
    g_free(text);
}
