/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reclaim.h - the private state of fs/orphan, and the keeper thread, which deletes unlinked files.
 * reclaim.c finds the inodes that no mount uses, and reap.c deletes them.
 */
#pragma once

#include "fs/data/data.h"
#include "fs/orphan/refs.h"

struct orphan_state {
    struct refs refs;
    struct core_thread keeper, waker;
    uint64_t keeper_ns; /* atomic: how often the keeper polls for questions; less often when idle */
    bool woken;         /* volume.lock: another mount has a question for the keeper */
    uint64_t round;     /* the number of the last question asked */
    GHashTable
        *foreign; /* volume.lock: a set of struct foreign_orphan; only the keeper removes one */
    /* volume.lock: calls of volume_confirm_handover; those that came before the last complete round of answers */
    uint64_t handovers, handovers_answered;
};

/* The keeper's own state; its thread alone uses it. */
struct keeper {
    struct volume *v;
    GHashTable *answered; /* asker -> its last struct answered; empty when there is no question */
    GArray *asked;        /* fs_ino: of the question under way; empty: none */
    GHashTable *awaited;  /* sessions asked */
    bool has_relisted;    /* they include those that were registered after the question */
    uint64_t session;     /* that asked */
    uint64_t asked_ns;    /* when */
    uint64_t members_ns;  /* of the last periodic look for mounts that have ended */
    uint64_t handovers;   /* orphan_state.handovers when it last began to answer */
    unsigned quiet;       /* steps since a mount had a question */
    unsigned turn;        /* of the orphans */
    unsigned seen;        /* of these: so many can wait, for the last look found them */
    struct group_set silent; /* in this step */
    struct group_set heard;  /* the same: these answer */
    uint64_t holds_for;      /* the session under which all open files are held */
    uint64_t scans_for;      /* the same of the last scan that references needed */
    bool unscanned[SHARDS_MAX];
};

/* --- reclaim.c --- */
/* Reads one shard, without waiting for an unreachable group: -ETIMEDOUT. */
NODISCARD int keeper_read(struct keeper *k, unsigned shard, struct txn *t);
/* Answers pending questions during a long deletion, so that other mounts do not wait for it. */
void keeper_answer(struct keeper *k);

/* --- foreign.c --- */
void foreign_add(struct volume *v, fs_ino ino,
                 uint64_t version); /* a scan has found its orphan key */
void foreign_trim(
    struct volume *v); /* with volume.lock held: may forget those that have left the queue */
/* After the answers: takes the inodes out of k->asked that may have had a name meanwhile. */
void foreign_drop_changed(struct keeper *k);

/* --- reclaim_wake.c --- */
void *reclaim_wake_main(void *volume);

/* --- reap.c --- */
/* Deletes the inodes in k->asked, which no mount uses. After an error the keeper's next round finds
 * the rest. */
void reap(struct keeper *k);
