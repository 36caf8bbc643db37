/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pin.h - tells a log that has grown from a file that was rewritten, where no inode records appends. It compares
 * digests of the pinned bytes. To keep the start of a run quick, those of a large file cover evenly spaced parts.
 */
#pragma once

#include "fs/volume.h"

struct local_pin {
    struct volume_attr attr;
    uint64_t sample_bytes, digest;
    struct volume_attr checked; /* the last state that began with the pinned bytes */
};

/* attr: of the file, just now. n_files: that the run pins. False: it cannot be read. */
bool local_pin_take(const char *path, const struct volume_attr *attr, size_t n_files,
                    struct local_pin *ret);
/* If the file has only grown, changes its versions so that they prove it (attempt_has_pinned). */
void local_pin_prove(struct local_pin *pin, const char *path, struct volume_attr *now);
