/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mount_bug.h - rules that a simulated mount can be told to break (sim --bug NAME). Each shows that
 * the rule is needed, and that the checks notice its absence (sim --find-bugs).
 */
#pragma once

#define MOUNT_BUG_TABLE(X)                                                                         \
    X(BUG_NO_LEASE, "no-lease", "a change is logged without a lease")                              \
    X(BUG_LOG_CLEAN, "log-clean", "a change is logged under a clean delegation")                   \
    X(BUG_TAKE_UNCHECKED, "take-unchecked", "a TAKE counts although a recall came meanwhile")      \
    X(BUG_OLD_NUMBERS, "old-numbers", "the range for new inodes begins at used numbers")           \
    X(BUG_NO_AGE, "no-age", "the log accepts changes however old its head is")                     \
    X(BUG_TWO_BATCHES, "two-batches", "a batch is sent before the previous one is answered")       \
    X(BUG_BATCH_BY_SHARD, "batch-by-shard", "a batch is one transaction for each shard")           \
    X(BUG_READ_OVERTAKES, "read-overtakes", "a read does not wait for logged writes")              \
    X(BUG_ASK_LATE, "ask-late", "a read ignores changes that came before it was sent")             \
    X(BUG_DIRECT_OVERTAKES, "direct-overtakes", "a direct write does not wait for the log")        \
    X(BUG_DIRECT_OWN_KEYS, "direct-own-keys", "it waits only for logged writes of its own keys")   \
    X(BUG_BLOCK_LATE, "block-late", "it blocks logging on its inodes only after that wait")        \
    X(BUG_BLOCK_WRITTEN, "block-written", "it does not block the inodes that it only compares")    \
    X(BUG_FSYNC_SENT, "fsync-sent", "fsync returns when the batch is sent")                        \
    X(BUG_CLEAN_WITH_LOG, "clean-with-log", "CLEAN is sent although the log is not empty")         \
    X(BUG_CLEAN_STOPS_LATE, "clean-stops-late", "logging stops only when CLEAN is answered")       \
    X(BUG_CLEAN_OVERLAPS, "clean-overlaps", "a TAKE is sent while a CLEAN is in flight")           \
    X(BUG_RETURN_EARLY, "return-early", "RETURN is sent before the log has drained")               \
    X(BUG_RETURN_KEEPS, "return-keeps", "cached values survive the RETURN")                        \
    X(BUG_RETURN_WAITS, "return-waits", "RETURN waits for direct writes")                          \
    X(BUG_NEW_TERM_KEEPS, "new-term-keeps", "delegations stay in use under a new leader")          \
    X(BUG_NO_HELD_UP, "no-held-up", "a mount that waits for the cluster does not say so")          \
    X(BUG_SKIP_FAILED, "skip-failed", "the log goes on after a refused batch")                     \
    X(BUG_LOSS_FORGOTTEN, "loss-forgotten", "the mount accepts changes after a loss")              \
    X(BUG_UNMOUNT_EARLY, "unmount-early", "unmount does not drain the log")

enum mount_bug {
    BUG_NONE,
#define KIND(bug, name, text) bug,
    MOUNT_BUG_TABLE(KIND)
#undef KIND
        MOUNT_BUGS
};

extern const char *const mount_bug_names[MOUNT_BUGS];
