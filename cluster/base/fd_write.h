/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fd_write.h - writes all of a buffer to a blocking descriptor. Any thread.
 *
 * Both continue after a short write or EINTR. They return 0 or a negative errno, which is no code of
 * err.h. After a failure errno is set, too, and a part of the data may have been written.
 */
#pragma once

#include "cluster/base/bytes.h"

NODISCARD int fd_write_all(int fd, struct bytes data);
NODISCARD int fd_write_all_at(int fd, struct bytes data, uint64_t offset);
