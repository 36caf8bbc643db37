/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_client.h - client.h on one state machine in this process: the store's exact semantics
 * without a network, and faults on demand. Several clients (mounts) may share a cluster; thread
 * safe.
 */
#pragma once

#include "tests/lib/t.h"
#include "cluster/client/client.h"

#define FAKE_SHARDS 16

struct fake_cluster;

struct fake_cluster *fake_cluster_create(void);
void fake_cluster_destroy(struct fake_cluster *k); /* after its clients */
struct client *fake_client_create(struct fake_cluster *k);
/* From now on c is promised what it reads, and with `writes` also the rows that it puts, until it is
 * recalled: right before another client's write is applied. l lives as long as c. */
void fake_promise(struct client *c, const struct client_listener *l, bool writes);
/* The first so many shards are led from c's machine; at first none. */
void fake_lead_locally(struct client *c, unsigned shards);
/* All groups get new leaders, which know of no promise. */
void fake_elect(struct fake_cluster *k);
/* The feature level that all its clients hear of from now on; at first the newest. */
void fake_level(struct fake_cluster *k, unsigned level);
/* Every shard lies on three of these nodes, from shard % nodes + 1 on; at first node 1 has all.
 * Reads of a client beside a node are served there if it has the shard. */
void fake_spread(struct fake_cluster *k, unsigned nodes);
void fake_beside(struct client *c, uint32_t node);

/* Before the n-th write transaction of c from now on (1: the next), hook runs once: between what an
 * operation read and its commit. It has a thread of its own and may use any client. */
void fake_before_write(struct client *c, unsigned n, void (*hook)(void *arg), void *arg);
/* The same before the next one that this thread makes. */
void fake_before_write_by(struct client *c, pthread_t writer, void (*hook)(void *arg), void *arg);
/* The same after it, before that thread hears the answer. */
void fake_after_write_by(struct client *c, pthread_t writer, void (*hook)(void *arg), void *arg);
/* The same after the next reading transaction of the thread that made c, before it hears the
 * answer. */
void fake_after_read(struct client *c, void (*hook)(void *arg), void *arg);
/* The same before c next lists the sessions, on any thread. */
void fake_before_sessions(struct client *c, void (*hook)(void *arg), void *arg);
/* Every write is delayed until another thread had a chance, so that races happen. */
void fake_shuffle(struct fake_cluster *k, bool on);
/* The upper half of the shards, a group of their own, answers nothing until this is false. */
void fake_silence(struct fake_cluster *k, bool on);
/* What the cluster's one node tells of its disk. At first it does not answer such questions. */
void fake_disk(struct fake_cluster *k, uint64_t total, uint64_t free, uint64_t room);
/* The disk is full until this is false: transactions write as much as they and those before them
 * remove or replace, or a little if they delete. */
void fake_full(struct fake_cluster *k, bool on);
/* The same, and this much more. */
void fake_nearly_full(struct fake_cluster *k, uint64_t left);
/* Until this is false, there is no space for any write to a block, whatever is freed meanwhile. */
void fake_refuse_blocks(struct fake_cluster *k, bool on);
/* Some seconds pass in which c writes nothing. */
void fake_idle(struct client *c);
/* What is kept of c in the shard that has most of it, in bytes. */
size_t fake_kept(struct client *c);
/* The session of c is ended, as by `session evict --continue`; also one that has timed out, while c has no new one. */
void fake_expire(struct client *c);
/* The session of c ends by silence. */
void fake_time_out(struct client *c);
/* The network fails under a write of the thread that made c, until its session has timed out. */
struct fake_outage {
    unsigned at;                  /* 1: the next write; 0: none */
    bool executed;                /* the answer is lost, not the request */
    void (*meanwhile)(void *arg); /* or NULL; runs like a hook, after the time-out */
};
/* Returns whether the previous one has struck. */
bool fake_cut_off(struct client *c, struct fake_outage outage);
unsigned fake_ends_asked(const struct client *c); /* calls of client_session_end */
/* c gets no new session until this is false. */
void fake_refuse_session(struct client *c, bool on);
/* The n-th write from now on (1: the next) fails with this code, unexecuted; 0: none. */
void fake_fail_write(struct client *c, unsigned n, int err);
/* The same, but it is executed. */
void fake_fail_answer(struct client *c, unsigned n, int err);
/* The last write that failed unexecuted is executed now: its client has seen it through. */
void fake_finish_write(struct client *c);
/* What c asks of keys that begin so (borrowed) gets no answer, as of a group without a quorum,
 * until this is called with others or BYTES_NONE. Of txn_run and speculative reads only. */
void fake_mute(struct client *c, struct bytes prefix);
/* Until this is false, a get of any bytes of a block fails with -ERR_CORRUPT. */
void fake_lose_blocks(struct fake_cluster *k, bool on);
/* Reads of this key's version fail with -ERR_CORRUPT, until a write names the key, which is borrowed. */
void fake_lose_inline(struct fake_cluster *k, struct bytes key);
/* The next list of sessions that c asks for does not come in time. */
void fake_fail_sessions(struct client *c);
/* The next scan by the thread that made c is answered with nonsense: there is more, and nothing
 * comes. */
void fake_fail_scan(struct client *c);
/* The next n calls of client_cancel_init fail, as without descriptors. */
void fake_fail_cancel(unsigned n);

/* For tests that expect each change to be in the cluster when it returns. `prepare` is called before a test counts
 * keys or ends c's session; and with `direct` before it silences a group, or places a hook or fault at a write of
 * c. It may use c. NULL: none. */
void fake_on_observe(struct client *c, void (*prepare)(void *arg, bool direct), void *arg);
/* The write-back batches of c stay in flight until this is false. */
void fake_hold_batches(struct client *c, bool on);
/* The HELD_UPs of c that the group of this shard has got. */
struct fake_held_up {
    unsigned reports;
    unsigned awaited; /* in the last one: a bit for each shard */
};
struct fake_held_up fake_held_up(struct client *c, unsigned shard);
/* Write delegations of all clients; or only the dirty ones. */
unsigned fake_delegations(struct fake_cluster *k, bool dirty);

/* Of all threads of c. When it is destroyed, each turn must have been used by a write, or given up. */
struct fake_turns {
    unsigned asked, used, given_up;
};
struct fake_turns fake_turns(const struct client *c);

/* Requests of the thread that made the client. */
unsigned fake_reads(const struct client *c);
unsigned fake_writes(const struct client *c);
/* The longest chain of these in which each was started after the answer to the one before. */
unsigned fake_rounds(const struct client *c);
/* The shards for which that thread has called client_keep_lease since the last call: a bit for each. */
unsigned fake_take_kept_leases(struct client *c);
/* Writes of all others, such as the volume's own; and reads of theirs that begin with a key of this tag. */
unsigned fake_written_behind(struct client *c);
unsigned fake_read_behind(struct client *c, char tag);
/* Blocks of a file's text, those from the given one on not counted. */
unsigned fake_count_blocks(struct fake_cluster *k, uint64_t text, uint64_t end);
/* Keys with this tag ('I', 'C', ...) in all shards. */
unsigned fake_count_keys(struct fake_cluster *k, char tag);
