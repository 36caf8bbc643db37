/* SPDX-License-Identifier: Apache-2.0 */
/*
 * threads.h - what each thread of a program did last, to recognize the requests of one system call.
 *
 * The table has slots by thread ID, and the latest writer wins. It keeps nothing of thread 0, which
 * stands for all that our PID namespace does not see. Any thread may call.
 */
#pragma once

#include <limits.h>
#include <stdint.h>

struct thread_lookup { /* a successful LOOKUP; ino 0: none */
    uint64_t dir, ino;
    uint32_t nlink, mode, uid, gid;
    char name[NAME_MAX + 1];
};

struct thread_past {
    uint32_t pid;
    struct thread_lookup first; /* may be that of the old name of a rename(2) */
    struct thread_lookup file;  /* .. of a link(2), until the LINK comes */
    bool link_refused;          /* its last LINK got ESTALE from us, */
    uint64_t link_call;         /* .. in this call (caller_call.id) */
    struct thread_refusal { /* a LOOKUP that succeeded only for the kernel's sake; ino 0: none */
        uint64_t ino, unique;
        uint32_t uid;
        bool is_told; /* a request has failed for it */
    } refusal;
};

struct threads *threads_create(void);
void threads_destroy(struct threads *t); /* NULL is fine */
struct thread_past threads_get(struct threads *t, uint32_t pid);
void threads_put(struct threads *t, const struct thread_past *past);
void threads_end_pair(struct threads *t, uint32_t pid); /* its next LOOKUP is no second one */

/* Pure. Whether a LOOKUP may be the second of a rename(2), and has found the same inode as the first. */
bool thread_is_second_lookup(const struct thread_past *past, const struct thread_lookup *now);
/* Pure. What a LINK of `ino` in the system call `call` is. */
enum link_try {
    LINK_UNNAMED, /* no LOOKUP has led to it: the call has a descriptor */
    LINK_FIRST,
    LINK_RETRY, /* the kernel has looked the name up again after our ESTALE: the call has a path */
};
enum link_try thread_link_try(const struct thread_past *past, uint64_t ino, uint64_t call);
