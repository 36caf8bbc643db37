/* SPDX-License-Identifier: Apache-2.0 */
/*
 * open_dir.h - a place for the directories of tasks that all users can reach by its absolute path.
 *
 * The node's data directory is closed, and without mounts no task gets a way through it.
 */
#pragma once

/* Makes a directory, if possible on the file system of `data`, and notes it there; g_free. NULL: `data`
 * is open, or there is no better place. */
char *open_dir_create(const char *data);
/* While the descriptor is open, systemd-tmpfiles leaves the directory alone, however old. Or -1. */
int open_dir_lock(const char *dir);
/* Removes the one that an earlier process has noted. */
void open_dir_remove_left(const char *data);
