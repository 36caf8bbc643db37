/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/binary_file.h"

int binary_file_detect(struct volume_file *file, uint64_t size, bool *ret)
{
    struct binary_sample s = {0};
    const uint64_t windows = size > sizeof s.bytes ? sizeof s.bytes / BINARY_WINDOW : 1;
    const size_t n = windows > 1 ? BINARY_WINDOW : (size_t)size;
    for (uint64_t i = 0; i < windows; i++) {
        int64_t k =
            volume_read_pinned(file, s.bytes + s.n, n, i ? (size - n) * i / (windows - 1) : 0);
        if (k < 0)
            return (int)k;
        s.n += (size_t)k;
    }
    *ret = binary_detect(&s);
    return 0;
}
