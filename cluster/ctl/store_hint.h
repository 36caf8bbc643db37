/* SPDX-License-Identifier: Apache-2.0 */
/*
 * store_hint.h - advice on standard error about the user's default private store (raftfs(1)). Main thread only.
 *
 * The store is named but never chosen: a check of a cluster whose files are missing must not report "well".
 */
#pragma once

/* Copies the program's arguments, before parsing changes them. */
void store_hint_set_command(char **argv);
/* If the store exists, prints that command with the store's configuration. */
void store_hint_command(void);
/* If `conf` belongs to the store and that is not mounted, says so. */
void store_hint_unmounted(const char *conf);
