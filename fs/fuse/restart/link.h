/* SPDX-License-Identifier: Apache-2.0 */
/*
 * link.h - the messages between a holder, its serving processes and `raftfs --restart`.
 *
 * A holder stays at the release that mounted. So later releases must speak this protocol, and can only add to it.
 * The sockets are SOCK_SEQPACKET. Any thread.
 */
#pragma once

#include <limits.h>
#include "cluster/base/err.h"

/* A serving process has this as argv[0], then the holder's arguments, and its socket as this descriptor. SIGHUP,
 * SIGINT and SIGTERM are blocked. */
#define SERVER_NAME "raftfs-server"
#define SERVER_LINK 3

enum link_type {
    /* To a server. */
    LINK_START = 1, /* all that the holder has; with a device, it takes over */
    LINK_CHECK,     /* the same, but only say whether it could: LINK_READY or LINK_FAILED */
    LINK_MOUNTED,   /* the same again, after LINK_MOUNT */
    LINK_HAND_OVER, /* by deadline_ns: LINK_QUIESCED, or LINK_FAILED and it goes on serving */
    /* From it. The holder answers `raftfs --restart` with one of the first two. */
    LINK_READY,
    LINK_FAILED, /* with the text */
    LINK_MOUNT,  /* with the cluster, and the flags of its certificate */
    LINK_QUIESCED,
    LINK_UNMOUNT, /* it has closed the device, and will exit when all is stored */
};

enum link_flag {
    LINK_READ_ONLY = 1 << 0,
    LINK_GUEST = 1 << 1,
    LINK_ONE_USER = 1 << 2,
    LINK_CERTIFICATE = LINK_READ_ONLY | LINK_GUEST | LINK_ONE_USER,
    LINK_PRIVATE = 1 << 3, /* `store` is the directory of a private store, not a conf */
};

enum link_fd {
    LINK_STATE, /* fs/saved */
    LINK_LOG,
    LINK_DEVICE,
    LINK_GUARD_DEVICE, /* these three: guard.h */
    LINK_GUARD_WAKE,
    LINK_GUARD_USERS,
    LINK_FDS
};

struct link_message {
    uint32_t type, flags;
    uint64_t cluster;
    uint64_t upgrades, crashes; /* so far */
    uint64_t deadline_ns;       /* by clock_mono_ns */
    int32_t fds[LINK_FDS];      /* 0: none. The receiver owns its copies, which close on exec */
    char text[600];
    char mount_point[PATH_MAX], store[PATH_MAX];
};

/* Never blocks. A peer that is gone shows at the next link_receive. */
void link_send(int socket, const struct link_message *m);
void link_say(int socket, enum link_type type, const char *text);
/* Blocks. False: the peer is gone, or has sent something else. */
NODISCARD bool link_receive(int socket, struct link_message *ret);
