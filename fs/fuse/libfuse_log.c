/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/fuse/libfuse_log.h"

#include <fuse_log.h>
#include <glib.h>
#include <stdio.h>
#include "cluster/base/log.h"

static char libfuse_said[200];  /* its first line: the cause, if it does not mount */
static bool libfuse_line_ended; /* a line may come in several calls */

static void on_libfuse_log(enum fuse_log_level level, const char *fmt, va_list ap)
    __attribute__((format(printf, 2, 0)));

static void on_libfuse_log(enum fuse_log_level level, const char *fmt, va_list ap)
{
    char text[sizeof(libfuse_said)];

    if (level == FUSE_LOG_DEBUG) { /* -d */
        (void)vfprintf(stderr, fmt, ap);
        return;
    }
    (void)vsnprintf(text, sizeof(text), fmt, ap);
    char *end = strchr(text, '\n');
    if (end)
        *end = '\0';
    log_limited(LOG_WARN, "libfuse", "libfuse: \"%s\"", text);
    if (!libfuse_line_ended) {
        (void)g_strlcat(libfuse_said, text, sizeof(libfuse_said));
        libfuse_line_ended = end != NULL;
    }
}

void libfuse_log_init(void)
{
    fuse_set_log_func(on_libfuse_log);
}

const char *libfuse_log_cause(const char *otherwise)
{
    return libfuse_said[0] ? libfuse_said : otherwise;
}
