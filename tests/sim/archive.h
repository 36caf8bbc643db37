/* SPDX-License-Identifier: Apache-2.0 */
/* archive.h - runs in which members catch up from the log on disk. */
#pragma once

struct profile;
struct sim;
struct sim_node;

void archive_draw(struct sim *s, struct profile *p);
void archive_power_lost(struct sim_node *sn); /* may damage its archive */
void archive_node_starts(struct sim_node *sn);
void archive_node_said(struct sim_node *sn, const char *text);
void archive_file_opened(struct sim_node *sn, const char *path); /* for reading */
void archive_check_end(struct sim *s); /* when all replicas are equal, the archives go */
