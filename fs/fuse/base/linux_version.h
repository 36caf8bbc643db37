/* SPDX-License-Identifier: Apache-2.0 */
/* linux_version.h - the version of the running kernel, for behaviour that FUSE does not negotiate. */
#pragma once

#include <stdlib.h>
#include <sys/utsname.h>

#define LINUX_VERSION(major, minor) (1000 * (unsigned)(major) + (unsigned)(minor))

/* 0: unknown. */
static inline unsigned linux_version(void)
{
    struct utsname name;
    char *end;

    if (uname(&name) < 0)
        return 0;
    const unsigned long major = strtoul(name.release, &end, 10);
    return *end == '.' ? LINUX_VERSION(major, strtoul(end + 1, NULL, 10)) : 0;
}
