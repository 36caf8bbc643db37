/* SPDX-License-Identifier: Apache-2.0 */
/* fd.h - helpers for file descriptors. Any thread. */
#pragma once

#include "cluster/base/bytes.h"

/* Both write all of a buffer to a blocking descriptor, and continue after a short write or EINTR.
 * They return 0 or a negative errno, which is no code of err.h. After a failure errno is set, too,
 * and a part of the data may have been written. */
NODISCARD int fd_write_all(int fd, struct bytes data);
NODISCARD int fd_write_all_at(int fd, struct bytes data, uint64_t offset);

/* Reads n bytes, or fewer if the file ends. Returns their number; errors are as above. */
NODISCARD int64_t fd_read_all_at(int fd, void *p, size_t n, uint64_t offset);

/* Raises the limit on open descriptors as far as the process may. */
void fd_raise_limit(void);

/* Closes *fd unless it is negative, and sets it to -1. Ignores errors. */
void close_fd(int *fd);
