/* SPDX-License-Identifier: Apache-2.0 */
/* failover_t.h - a guest's mount and three nodes. Both are the real code; the test is the network. */
#pragma once

#include "fs/core/core.h"
#include "fs/fuse/relay/failover_impl.h"
#include "fs/fuse/relay/unsynced.h"
#include "tests/unit/fs/guest/guest_t.h"

#define TOP   FUSE_ROOT_ID
#define NODES 3

struct server {
    struct mount m;
    struct guests *guests;
    enum { UP, HIDDEN /* from the guest */, STOPPED } state;
};

extern struct node observer; /* serves no mount */
extern struct server servers[NODES + 1];
extern struct relay_nodes *nodes;
extern struct relay_cache *relay_cache;
extern struct relay_unsynced *unsynced;
extern uint64_t messages;     /* that the nodes have got */
extern uint64_t received;     /* the bytes of their answers */
extern struct kernel program; /* has "f" open, at node 1 */
extern uint64_t f, fh;

extern bool delays;                  /* the next message fails, and stays in the socket of node 1 */
extern bool holds_reply;             /* the next message is executed, but its sender gives up */
extern void (*before_request)(void); /* runs once, while a request is on its way */
extern void (*before_reply)(void);   /* runs once, while a reply is on its way */
/* Sees each message first. A negative code: the node answers with that status instead; a positive one: with that errno. */
extern int (*intercept)(uint32_t node, uint32_t opcode);
extern bool sends_no_states; /* as in a generation that has not asked for them */

void deliver_delayed(void); /* node 1 gets the message that has stayed in its socket */
void resume(void);          /* node 1 executes and flushes all that it has */
void expire(void *arg);     /* ends the session of node 1 */
void restart_process(void); /* of the mount */
char *large_text(char c);   /* 200 KiB; g_free */

int set_up(void **state);
int tear_down(void **state);
