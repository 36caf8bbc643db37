/* SPDX-License-Identifier: Apache-2.0 */
/* walk_t.h - a guest that has listed a directory of small files. Link with --wrap=clock_wall_ns. */
#pragma once

#include "fs/guest/impl.h"
#include "tests/unit/fs/guest/failover_t.h"
#include "tests/unit/fs/guest/lease_clock.h"

#define FILES 200

extern struct volume *elsewhere;
extern fs_ino dir;    /* /home/d; each of its files holds its own name */
extern GStrv listed;  /* their names, in the order of the last listing */
extern fs_ino second; /* the file of listed[1] */
extern uint64_t aged_ns, behind_ns;

void age_files(void);
void write_elsewhere(fs_ino ino, const char *text);
void chmod_elsewhere(fs_ino ino, uint32_t mode);
void list(void);
int set_up_directory(void **state);
int tear_down_directory(void **state);
struct fuse_attr stat_of(const char *name);
void assert_holds(const char *name, const char *text);
void stat_file(const char *name);
void read_file(const char *name);
uint64_t messages_of_walk(void (*visit)(const char *name));
/* Afterwards the mount has the entry, a handle and the contents of `second`. */
void fetch_second(void);
unsigned handles_on_node(void);
void return_unused(void);
struct guest *mount_on_node(void);
void tick_at(uint64_t then_ns);
void tick_in_a_minute(void);
/* As the mount does for a file that its kernel has open. */
void poll_second_for_a_minute(void);

#define WALK(name) TEST_WITH(name, set_up_directory, tear_down_directory)
