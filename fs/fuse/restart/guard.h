/* SPDX-License-Identifier: Apache-2.0 */
/*
 * guard.h - raftfs-guard, a process that fails the kernel's requests once no server will read them.
 *
 * Dropping pages waits for the READs in flight, and a thread that waits there cannot be killed. After a crash the
 * next server answers them. If the holder is gone too, the thread would keep the connection open for ever.
 *
 * So the connection has two descriptors. Servers read from the first, and when that closes the kernel aborts what
 * was read. A notifying thread has only the second, and `users`. The guard fails the unread requests from the
 * moment that `wake` gets a byte or is closed by all, until all have closed `users`.
 */
#pragma once

#define GUARD_NAME "raftfs-guard" /* it is this program, started under this name */
int guard_main(void);

/* The holder's descriptors, all 0 without a guard. They stay open until it exits. */
struct guard {
    int device, wake, users;
    int woken; /* the other end of `wake` */
};

/* A failure is logged; the mount works all the same. It may close a descriptor of /dev/fuse. The guard inherits
 * libfuse's socket for auto_unmount, so that fusermount3 looks at the mount only when it is dead. */
void guard_start(struct guard *g, int first_device);
void guard_wake(const struct guard *g);
bool guard_is_awake(const struct guard *g);
