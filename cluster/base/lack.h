/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lack.h - errors which say that the process lacks permission, descriptors or memory.
 *
 * They say nothing about the file that was accessed. So they never count as damage, and nothing is
 * deleted or replaced because of them. The functions of err.h know these codes, but they are no part
 * of the protocol: a node answers ERR_BUSY or ERR_IO in their place.
 */
#pragma once

#include "cluster/base/err.h"

enum {
    ERR_NO_PERMISSION = 901,  /* EACCES, EPERM */
    ERR_NO_DESCRIPTORS = 902, /* EMFILE, ENFILE */
};

/* These take a negative code. */
static inline bool err_is_lack(int err)
{
    return err == -ERR_NO_PERMISSION || err == -ERR_NO_DESCRIPTORS || err == -ERR_NO_MEMORY;
}

/* What a node's operator should do, to be appended to a message. Empty for other errors. */
static inline const char *lack_remedy(int err)
{
    switch (-err) {
    case ERR_NO_PERMISSION:
        return "; the user of raftfsd must own its files: check owner and mode (chown -R, chmod)";
    case ERR_NO_DESCRIPTORS:
        return "; raise the limit of open files (LimitNOFILE, ulimit -n, fs.file-max)";
    case ERR_NO_MEMORY:
        return "; give raftfsd more memory, or lower store-cache";
    default:
        return "";
    }
}
