/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disk.h - a disk that forgets what was not synced.
 *
 * A file has the bytes that reads see (the page cache) and those that a power loss leaves. A write
 * goes to the first and is remembered; a sync that began after it carries it to the second. Killing
 * the process loses nothing; a power loss decides for each write that was never synced, and for
 * each of its 512-byte sectors, on its own: kept or lost. The same for the file's length and for
 * each name that was made, moved or removed since its directory's last sync. After a failed sync
 * the written pages count as clean: readable, never to be durable. Any
 * call may fail once; the power may go in the middle of any write, before any other change of the
 * disk. Reads may fail at random for a while, or always at one sector.
 */
#pragma once

#include "cluster/base/disk.h"
#include "tests/sim/sim.h"

#define SIM_SECTOR 512

struct sim_disk {
    struct disk disk;
    struct sim_node *node;
    GHashTable *names;   /* char *path -> struct inode; directories have one too */
    GHashTable *durable; /* the same after a power loss */
    GPtrArray *changes;  /* struct change: names not yet durable */
    GPtrArray *files;    /* struct sim_file, open or leaked by a node that died inside */

    uint64_t sync_time; /* mean; 0: at once */
    uint64_t sync_delay, sync_jitter; /* each sync takes the first more, and up to the second */
    uint64_t read_time; /* of a cold read, which then shares `rate`, too; 0: cold.c draws it */
    uint64_t rate;      /* bytes a second; 0: no limit */
    uint64_t busy_until; /* with what was written so far; a sync waits for that */
    /* As under io.max: so many cold reads may begin in each tenth of a second, and the others wait; 0: any number. */
    unsigned slice_reads;
    uint64_t throttled_until;
    uint64_t hung_until;
    bool full;
    uint64_t size; /* all of it is free unless `full`; 0: it tells no size, and has 1 GiB free */
    unsigned fail_sync_in;  /* the n-th sync from now fails; 0: none */
    unsigned fail_op_in;    /* the same of any other call that may */
    unsigned fail_reads;    /* one in so many reads fails; 0: none */
    unsigned crash_sync_in; /* the power goes during the n-th sync from now; 0: never */
    unsigned crash_op_in;   /* the same of a write or another change */
    bool failed;            /* a call has failed since the node started */
};

struct sim_disk *sim_disk_create(struct sim_node *sn);
void sim_disk_destroy(struct sim_disk *d);
void sim_disk_wipe(struct sim_disk *d);         /* its process has ended */
void sim_disk_process_gone(struct sim_disk *d); /* its descriptors are closed */
/* Lengths of all files whose path begins so. */
uint64_t sim_disk_bytes(const struct sim_disk *d, const char *prefix);
void sim_disk_power_loss(struct sim_disk *d);
void sim_disk_peace(struct sim_disk *d); /* no fault is to come */
/* What a power loss leaves of a file, to be damaged; NULL: no such file. Then the reads of the next
 * start shall see it. */
uint8_t *sim_disk_durable(struct sim_disk *d, const char *path);
void sim_disk_forget_cache(struct sim_disk *d);
/* Reads of this byte fail, until it is written or the disk's sectors are repaired. */
void sim_disk_break_sector(struct sim_disk *d, const char *path, uint64_t at);
void sim_disk_mend_sectors(struct sim_disk *d);
/* A file is gone, or two have changed their places. */
void sim_disk_lose(struct sim_disk *d, const char *path);
void sim_disk_swap(struct sim_disk *d, const char *a, const char *b);

/* --- disk_time.c --- */

/* Queues a transfer. Returns the time until it ends. */
uint64_t sim_disk_transfer(struct sim_disk *d, uint64_t bytes);
uint64_t sim_disk_sync_latency(struct sim_disk *d);
uint64_t sim_disk_read_latency(struct sim_disk *d); /* of a cold read, which it queues */
