/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fake_disk.h - a disk in memory for tests of the log: fails the n-th operation, runs full, forgets
 * what was not synced, tears what was not synced at 512-byte sectors.
 *
 * Three ends of a process: kill (what was written stays visible, as in the page cache) is simply
 * opening again; crash (power loss) leaves what was synced, of the rest a random part. A sync that
 * fails marks the pages clean, as Linux does: they stay visible, but no later sync writes them.
 */
#pragma once

#include "cluster/base/disk.h"
#include "cluster/base/rng.h"

enum fake_loss { FAKE_LOSE_ALL, FAKE_KEEP_ALL, FAKE_TEAR };

struct fake_disk {
    struct disk disk; /* pass &fd->disk */
    struct rng rng;
    GHashTable *names;   /* path -> struct inode: as the process sees them */
    GHashTable *durable; /* as a crash leaves them, but for `changes` */
    GQueue changes;      /* of names since the last sync of the directory, in order */
    uint64_t space;      /* bytes that can be allocated in all; UINT64_MAX at first */
    unsigned ops;        /* changing operations so far */
    unsigned fail_at;    /* the operation with this number fails with -ERR_IO; 0: none */
    unsigned syncs, writes;
    uint64_t written;   /* bytes, by all writes */
    bool deferred;      /* syncs wait for fake_disk_complete */
    GQueue waiting;     /* these syncs, oldest first */
    bool slow_work;     /* the work of `run` waits for fake_disk_work */
    disk_work_fn *work; /* that waits; NULL: none. Whoever closes the log must clear it. */
    disk_done_fn *work_done;
    void *work_arg;
};

void fake_disk_init(struct fake_disk *d, uint64_t seed);
void fake_disk_finish(struct fake_disk *d);
/* All files must be closed. */
void fake_disk_crash(struct fake_disk *d, enum fake_loss loss);
bool fake_disk_complete(struct fake_disk *d); /* the oldest sync that waits, if any */
bool fake_disk_complete_nth(struct fake_disk *d, unsigned n);
bool fake_disk_work(struct fake_disk *d); /* the work that waits, if any */
/* Space that files hold beyond their length. */
uint64_t fake_disk_reserved(struct fake_disk *d);
void fake_disk_link(struct fake_disk *d, const char *from, const char *to); /* durable */
/* The bytes of a file, to be looked at and damaged; NULL if there is none. */
GByteArray *fake_disk_bytes(struct fake_disk *d, const char *path);
/* Damage that outlasts crashes: a bit of the byte flips, or reads that include the byte fail. */
void fake_disk_flip(struct fake_disk *d, const char *path, uint64_t off);
void fake_disk_make_unreadable(struct fake_disk *d, const char *path, uint64_t off);
bool fake_disk_remove(struct fake_disk *d, const char *path);
void fake_disk_swap(struct fake_disk *d, const char *a, const char *b);
unsigned fake_disk_files(struct fake_disk *d);
