/* SPDX-License-Identifier: Apache-2.0 */
/*
 * late_mounts.h - decides whether an attempt waits for a mount that may be its cluster's, but cannot be shown yet. After
 * a boot the node is there before its mount, and a confined command cannot wait in autofs. One thread at a time.
 *
 * The time counts for each mount point, not for each attempt, so one that stays away does not slow down every task.
 * `commands` is the text in which the attempt may name it. Times are those of clock_mono_ms.
 */
#pragma once

#include <libmount.h>
#include <stdint.h>

#define LATE_NAMED_MS   120000
#define LATE_UNNAMED_MS 10000 /* for an automount, which a script may use */

struct late_mounts;

struct late_mounts *late_mounts_create(void);
void late_mounts_destroy(struct late_mounts *l);
/* Compares the machine's mounts with fstab. It looks only into the root and other disks. */
void late_mounts_take_table(struct late_mounts *l, struct libmnt_table *mounts);
/* A mount point of fstab to wait for, until the next table; or NULL. Triggers the automounts in the background. */
const char *late_mounts_find_missing(struct late_mounts *l, const char *commands, uint64_t now);
/* For one that is mounted, but has never answered. */
bool late_mounts_awaits_answer(struct late_mounts *l, const char *path, const char *commands,
                               uint64_t now);
/* It has answered, so its next absence is a new one. */
void late_mounts_forget(struct late_mounts *l, const char *path);
