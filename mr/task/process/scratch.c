/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int scratch_open(struct errmsg *msg)
{
    int fd = open(".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0 && (errno == EOPNOTSUPP || errno == EISDIR)) {
        char name[] = "run-XXXXXX";
        fd = mkostemp(name, O_CLOEXEC);
        if (fd >= 0)
            unlink(name);
    }
    if (fd < 0)
        return errmsg_set(msg, err_from_errno(errno), "scratch file: %s", strerror(errno));
    return fd;
}
