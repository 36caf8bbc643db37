/* SPDX-License-Identifier: Apache-2.0 */
/* fault_kind.h - the kinds of faults that a run may have (fault.c). */
#pragma once

/* What may go wrong besides what the network does all the time, and its name in reports. */
#define FAULT_TABLE(X)                                                                             \
    X(FAULT_KILL, "kill")                                                                          \
    X(FAULT_POWER, "power-loss")                                                                   \
    X(FAULT_POWER_IN_SYNC, "power-loss-in-sync")                                                   \
    X(FAULT_MANY, "many-nodes")                                                                    \
    X(FAULT_ISOLATE, "isolate")                                                                    \
    X(FAULT_SPLIT, "split")                                                                        \
    X(FAULT_ONE_WAY, "one-way")                                                                    \
    X(FAULT_CLOG, "clog")                                                                          \
    X(FAULT_BREAK, "connections-break")                                                            \
    X(FAULT_PAUSE, "pause")                                                                        \
    X(FAULT_FROZEN, "cut-off-and-asleep")                                                          \
    X(FAULT_SLOW_DISK, "slow-disk")                                                                \
    X(FAULT_HUNG_DISK, "hung-disk")                                                                \
    X(FAULT_SYNC_ERROR, "sync-error")                                                              \
    X(FAULT_FULL_DISK, "full-disk")                                                                \
    X(FAULT_DISK_ERROR, "disk-error")                                                              \
    X(FAULT_POWER_IN_WRITE, "power-loss-in-write")                                                 \
    X(FAULT_DAMAGE, "log-damage")                                                                  \
    X(FAULT_CLOCK, "clock-jump")                                                                   \
    X(FAULT_CLIENT, "client-death-or-sleep")                                                       \
    X(FAULT_LEAVE, "clean-shutdown")                                                               \
    X(FAULT_WIPE, "data-lost")                                                                     \
    X(FAULT_STOP, "stopped-at-its-clock")
enum fault_kind {
#define KIND(kind, name) kind,
    FAULT_TABLE(KIND)
#undef KIND
        FAULT_KINDS
};
extern const char *const fault_names[FAULT_KINDS];
