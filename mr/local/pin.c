/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/local/pin.h"

#include <fcntl.h>
#include <glib.h>
#include <unistd.h>
#include "cluster/base/fd.h"
#include "mr/base/hash.h"

#define WINDOW          KIB(16)
#define PIN_SAMPLE_MAX  MIB(4)   /* of a file */
#define PIN_SAMPLES_MAX MIB(256) /* of all files, but each gets its first and its last window */

static bool digest_file(const char *path, uint64_t size, uint64_t sample_bytes, uint64_t *ret)
{
    const uint64_t windows = (MIN(size, sample_bytes) + WINDOW - 1) / WINDOW;
    const size_t n = MIN(size, WINDOW);
    uint8_t buf[sizeof *ret + WINDOW];
    uint64_t digest = 0, i = 0;
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    for (; i < windows; i++) {
        const uint64_t at = i ? (size - n) * i / (windows - 1) : 0;
        if (fd_read_all_at(fd, buf + sizeof digest, n, at) != (int64_t)n)
            break;
        memcpy(buf, &digest, sizeof digest);
        digest = mr_hash(buf, sizeof digest + n);
    }
    close(fd);
    *ret = digest;
    return i == windows;
}

bool local_pin_take(const char *path, const struct volume_attr *attr, size_t n_files,
                    struct local_pin *ret)
{
    *ret = (struct local_pin){
        .attr = *attr,
        .sample_bytes = CLAMP(PIN_SAMPLES_MAX / n_files, 2 * WINDOW, PIN_SAMPLE_MAX),
    };
    return digest_file(path, attr->size, ret->sample_bytes, &ret->digest);
}

void local_pin_prove(struct local_pin *pin, const char *path, struct volume_attr *now)
{
    uint64_t digest;
    if (now->size <= pin->attr.size)
        return;
    const bool is_checked =
        now->size == pin->checked.size && now->mtime_ns == pin->checked.mtime_ns;
    if (!is_checked &&
        (!digest_file(path, pin->attr.size, pin->sample_bytes, &digest) || digest != pin->digest))
        return;
    pin->checked = *now;
    now->appended_since = pin->attr.data_version;
    now->data_version = pin->attr.data_version + 1;
}
