/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stamps.h - numbers that tell a guest's mount whether anybody else has changed a file that it has open.
 *
 * A mount must not drop pages for its own changes: a read(2) may have pinned them, and its data would be lost. Only guests
 * use the volume, and each of their changes is noted here. A data version that no commit of the volume explains is
 * another mount's. In doubt a change counts as another's.
 *
 * A stamp is odd, and begins at a random value whenever the node's guests begin to use the file. Any thread.
 */
#pragma once

#include "fs/volume.h"

/* Authors and viewers are numbers that name a mount. A change by this author is news to all. */
#define STAMPS_UNKNOWN_AUTHOR 0

struct stamps;

/* volume is borrowed. */
struct stamps *stamps_create(struct volume *volume);
void stamps_destroy(struct stamps *s);

/* For each handle, while its file is open in the volume. */
void stamps_open(struct stamps *s, fs_ino ino);
void stamps_close(struct stamps *s, fs_ino ino);

/* After each attempt to change a file's contents or size. */
void stamps_note_change(struct stamps *s, fs_ino ino, uint64_t author);

/* As far as the node knows without a request. 0: the file is not open. */
uint32_t stamps_peek(struct stamps *s, fs_ino ino, uint64_t viewer);
/* The present stamp, with the size; 0 after an error. If it meets a version that a commit in flight may explain, it waits
 * for that, but not past until_ns (clock_mono_ns). */
uint32_t stamps_get(struct stamps *s, fs_ino ino, uint64_t viewer, uint64_t until_ns,
                    uint64_t *ret_size);
