/* SPDX-License-Identifier: Apache-2.0 */
/* converter.h - opens a conversion to UTF-8. glibc loads most from modules, which a machine may lack. */
#pragma once

#include <errno.h>
#include <glib.h>
#include <stdint.h>
#include <string.h>
#include "cluster/base/err.h"

#define CONVERTER_PACKAGES "glibc-gconv-extra or libc-gconv-modules-extra"

/* -ERR_IO with msg, which may be NULL. That is the machine's fault, so a task must not call it fatal. */
NODISCARD static inline int converter_open(const char *encoding, GIConv *ret, struct errmsg *msg)
{
    GIConv converter = g_iconv_open("UTF-8", encoding);

    if ((intptr_t)converter != -1) {
        *ret = converter;
        return 0;
    }
    if (errno != EINVAL)
        return errmsg_set(msg, -ERR_IO, "iconv from %s: %s", encoding, strerror(errno));
    return errmsg_set(msg, -ERR_IO,
                      "this machine lacks the iconv module for %s (install " CONVERTER_PACKAGES
                      " there)",
                      encoding);
}

static inline bool converter_exists(const char *encoding)
{
    GIConv converter = NULL;

    if (converter_open(encoding, &converter, NULL) < 0)
        return false;
    g_iconv_close(converter);
    return true;
}
