/* SPDX-License-Identifier: Apache-2.0 */
/*
 * ipc.h - the messages between a holder, its serving processes and `raftfs --restart`.
 *
 * A holder stays at the release that mounted. So later releases must speak this protocol, and can only add to it.
 * The sockets are SOCK_SEQPACKET. Any thread.
 */
#pragma once

#include <limits.h>
#include "cluster/base/err.h"

/* A serving process has this as argv[0], then the holder's arguments, and its socket as this descriptor. SIGHUP,
 * SIGINT and SIGTERM are blocked. */
#define SERVER_NAME   "raftfs-server"
#define SERVER_SOCKET 3
/* This variable of its environment, if set, is the directory from which relative paths in the conf count. */
#define SERVER_START_DIR "RAFTFS_START_DIR"

enum ipc_type {
    /* To a server. */
    IPC_START = 1, /* all that the holder has; with a device, it takes over */
    IPC_CHECK,     /* the same, but only say whether it could: IPC_READY or IPC_FAILED */
    IPC_MOUNTED,   /* the same again, after IPC_MOUNT */
    IPC_HAND_OVER, /* by deadline_ns: IPC_QUIESCED, or IPC_FAILED and it goes on serving */
    /* From it. The holder answers `raftfs --restart` with one of the first two. */
    IPC_READY,
    IPC_FAILED, /* with the text */
    IPC_MOUNT, /* with the cluster and its certificate's flags; or a backup's id, and its file as `store` */
    IPC_QUIESCED,
    IPC_UNMOUNT, /* it has closed the device, and will exit when all is stored */
};

enum ipc_flag {
    IPC_READ_ONLY = 1 << 0,
    IPC_GUEST = 1 << 1,
    IPC_ONE_USER = 1 << 2,
    IPC_CERTIFICATE = IPC_READ_ONLY | IPC_GUEST | IPC_ONE_USER,
    IPC_PRIVATE_STORE = 1 << 3, /* `store` is the directory of a private store, not a conf */
};

enum ipc_fd {
    IPC_STATE, /* fs/saved */
    IPC_LOG,
    IPC_DEVICE,
    IPC_GUARD_DEVICE, /* these three: guard.h */
    IPC_GUARD_WAKE,
    IPC_GUARD_USERS,
    IPC_FDS
};

struct ipc_message {
    uint32_t type, flags;
    uint64_t cluster;
    uint64_t upgrades, crashes; /* so far */
    uint64_t deadline_ns;       /* by clock_mono_ns */
    int32_t fds[IPC_FDS];       /* 0: none. The receiver owns its copies, which close on exec */
    char text[600];
    char mount_point[PATH_MAX], store[PATH_MAX];
};

/* Never blocks. A peer that is gone shows at the next ipc_receive. */
void ipc_send(int socket, const struct ipc_message *m);
void ipc_say(int socket, enum ipc_type type, const char *text);
/* Blocks. False: the peer is gone, or has sent something else. */
NODISCARD bool ipc_receive(int socket, struct ipc_message *ret);
