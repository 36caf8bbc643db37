/* SPDX-License-Identifier: Apache-2.0 */
/*
 * host_uv.h - the loop of a raftfsd: time, rounds, signals, and the door for other threads.
 *
 * Each turn of the loop: sockets are polled and their input is delivered, then one
 * node_round over all of it, then all output is written. A tick is input, too. While the node has
 * work of its own the loop does not sleep.
 *
 * The host ends its loop at SIGTERM or SIGINT, at SIGHUP if it had a terminal and has no parent to
 * watch, when the pipe of host_watch_parent ends, or when somebody calls host_stop.
 *
 * Life: create, (net, disk, node made from what it gives), run, destroy. One thread, but host_post,
 * host_wake and host_stop may be called from any while the host exists.
 */
#pragma once

#include <uv.h>
#include "cluster/base/disk.h"
#include "cluster/node/node.h"
#include "cluster/raftfsd/net_uv.h"

struct host;

struct host *host_create(struct tls_ctx *tls);
/* After node and disk are gone. NULL is fine. */
void host_destroy(struct host *h);

struct net_uv *host_net(struct host *h);
/* Returns disk (disk_posix, borrowed). From now on its write and sync first send what the net
 * holds, so that the followers' disk writes run beside ours. A sync of more than a few small
 * entries, or on a slow disk, runs on another thread (sync_thread.h), as do write_synced and run.
 * Their files may be closed only after host_run, which waits for them all. */
struct disk *host_disk(struct host *h, struct disk *disk);

/* How long syncs of that disk took. Any thread may read it. */
const struct histogram *host_sync_times(const struct host *h);
/* How late each tick was, and the worst case. A stall may have begun up to a tick earlier. Any
 * thread. */
const struct histogram *host_stalls(const struct host *h);
uint64_t host_longest_stall_ns(const struct host *h);

/* End of file on fd (an inherited pipe, owned from now on) ends the loop: the supervisor at the
 * other end has closed it, or is dead. */
NODISCARD int host_watch_parent(struct host *h, int fd, struct errmsg *msg);

/* Runs until stopped; returns the signal that ended it or 0. The node is borrowed. May be called
 * again: the same node goes on. */
int host_run(struct host *h, struct node *node);

/* From any thread: asks for a round, as input would. For store_maker.wake; arg is the host. */
void host_wake(void *arg);

/* Calls fn(arg) on the loop's thread, before the next round, in the order of the posts. fn never
 * runs if the loop ends first. */
typedef void host_fn(void *arg);
void host_post(struct host *h, host_fn *fn, void *arg);
/* Calls fn(arg) there each second, for as long as the loop runs. There is one such function; to be
 * set before. */
void host_each_second(struct host *h, host_fn *fn, void *arg);
void host_stop(struct host *h);
/* The next host_run ends by itself after so many milliseconds. To be called before it, on its
 * thread. */
void host_stop_within(struct host *h, unsigned ms);
