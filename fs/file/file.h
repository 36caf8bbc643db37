/* SPDX-License-Identifier: Apache-2.0 */
/* file.h - what the files of fs/file share. Others use open files through volume.h. */
#pragma once

#include "fs/data/data.h"

/* --- job_read.c --- */
void pinned_destroy(struct volume *v, struct pinned *p); /* p may be NULL */

/* --- seek.c --- */
/* inode_confirm_hole for a caller that has not read the inode since it has met the holes. */
NODISCARD int file_confirm_holes(struct vnode *vn);
