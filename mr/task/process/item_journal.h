/* SPDX-License-Identifier: Apache-2.0 */
/*
 * item_journal.h - the task's side of the journal: reads what earlier attempts have made of the items, and reports
 * what this one makes of them. If the worker wants no journal, nothing is found or reported. Errors set the task's msg.
 */
#pragma once

#include "mr/base/journal.h"
#include "mr/task/process/item_output.h"

/* {.t = t} is a closed one. */
struct item_journal {
    struct task *t;
    uint32_t other_nodes; /* that could still try an item */
    /* Private: */
    struct journal *earlier; /* NULL: it is closed */
    char *earlier_bytes;
    int earlier_printed;
    struct enc entries;
    uint64_t printed;
    size_t checkpointed; /* bytes of `entries` */
    uint64_t opened_ms, checkpoint_ms;
    struct spool
        copy; /* of what items have printed for a reduce, which a failed attempt would lose */
};

/* Takes the worker's files out of the task's directory. */
NODISCARD int item_journal_open(struct item_journal *j);
void item_journal_close(struct item_journal *j);
/* The item's entry so far. That of a new item is ITEM_FAILED, without any runs. */
struct journal_entry item_journal_claim(struct item_journal *j, const struct item_key *key);
/* Fills an empty output as the command of a finished item did. */
NODISCARD int item_journal_replay(const struct item_journal *j, const struct journal_entry *x,
                                  struct item_output *o);
/* Records an item that has failed or was skipped. */
void item_journal_add(struct item_journal *j, const struct journal_entry *x);
/* Records a finished item, whose output was just kept. */
NODISCARD int item_journal_add_done(struct item_journal *j, struct journal_entry x,
                                    const struct item_output *o);
/* True if it is time to save the latest entries, so that they survive a kill or the loss of the node. */
bool item_journal_needs_checkpoint(const struct item_journal *j);
/* The worker must have been given their files. */
void item_journal_send_checkpoint(struct item_journal *j);
/* Sends the journal to the worker. deferred: the attempt fails only so that other nodes try some items. */
void item_journal_send(struct item_journal *j, bool deferred);
