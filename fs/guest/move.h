/* SPDX-License-Identifier: Apache-2.0 */
/*
 * move.h - what the old node of a mount (parking.c) tells the next one (resume.c) about the parked files.
 *
 * The reply to GUEST_FETCH is a moved_mount. Each of its files follows as a moved_file, its moved_handles, its
 * moved_owners and its ranges (fs/lock/range.h). No guest sees or sends any of this.
 */
#pragma once

#include "fs/guest/protocol.h"
#include "fs/volume.h"

/* Of GUEST_FETCH and GUEST_CONFIRM. In the second, the inode numbers follow whose locks the next node has claimed. */
struct move_request {
    uint64_t ticket;
    uint64_t key; /* of the certificate that has presented it */
};

struct moved_mount {
    uint64_t session; /* the old node's, under which it holds the files */
    uint32_t left_ms; /* until it drops them, or stops */
    uint32_t padding;
};

struct moved_file {
    uint64_t ino;
    uint64_t opening; /* as in guest_file_state */
    uint64_t dir;     /* with `name`: where it was last seen */
    uint32_t n_handles, n_owners, n_ranges;
    uint32_t exported; /* volume_file_export */
    char name[FS_NAME_MAX + 1];
};

struct moved_handle {
    uint64_t number;
    uint32_t flags; /* as in guest_open_file */
    uint32_t padding;
    struct guest_user opener;
};

struct moved_owner {
    uint64_t name;   /* in the ranges */
    uint64_t number; /* the kernel's, from which each mount derives a name */
    uint64_t handle; /* whose release ends its locks */
    uint32_t flock;
    uint32_t padding;
};
