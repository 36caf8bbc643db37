/* SPDX-License-Identifier: Apache-2.0 */
/*
 * volume_t.h - volumes for tests: mounts of one fake cluster, and short words for the operations.
 */
#pragma once

#include <fcntl.h>
#include "fs/core/core_impl.h"
#include "fs/data/data_impl.h"
#include "fs/tree/tree_impl.h"
#include "tests/unit/fs/fake_client.h"

/* A mount; the first of a cluster makes the file system. */
struct mount {
    struct client *client;
    struct cache *cache;
    struct volume *v;
};
struct mount mount_on(struct fake_cluster *k);
void mount_end(struct mount *m);

/* What groups promise to the mounts that are made from here on. At first $RAFTFS_PROMISES says it:
 * none, reads or all, which is the default. */
enum promises { PROMISE_NONE, PROMISE_READS, PROMISE_ALL };
extern enum promises mounts_promises;

/* Which of the mounts that are made from here on use write-back. At first $RAFTFS_WRITEBACK says it: all, first
 * (of each cluster), or by default none. They take delegations from their first change on, and also that of the
 * root, where most tests work. They send their log before a test looks into the cluster or ends their session, and
 * write directly once it silences a group, or places a hook or a fault at one of their writes. */
enum writeback_mounts { WRITEBACK_NONE, WRITEBACK_FIRST, WRITEBACK_ALL };
extern enum writeback_mounts mounts_writeback;
/* At the top of a test that cannot hold with write-back. */
#define SKIP_WITH_WRITEBACK(reason)                                                                \
    do {                                                                                           \
        if (mounts_writeback != WRITEBACK_NONE) {                                                  \
            print_message("not with write-back: %s\n", reason);                                    \
            skip();                                                                                \
        }                                                                                          \
    } while (0)

/* Two mounts of a new cluster, and perhaps a file that the first one has open. */
struct pair {
    struct fake_cluster *k;
    struct mount a, b;
    struct volume_file *f;
    fs_ino ino;
};
struct pair pair_begin(void);
struct pair pair_unpromised(void); /* nobody promises these anything, so they ask */
/* volume_options.flush_after_ns of the mounts that are made from here on. */
extern uint64_t mounts_flush_after_ns;
extern bool mounts_recover; /* the same for volume_options.recovers */
struct pair pair_with_file(int flags); /* a new one, "f" */
void pair_end(struct pair *p);         /* closes the file */

/* expr must give exactly -E.... */
#define T_ERRNO(err, expr) t_check((expr), -(err), #expr, __FILE__, __LINE__)

extern const struct volume_caller root; /* capable */
extern const struct volume_caller user; /* uid 1000, gid 1000 */
extern const struct volume_caller other;

/* All in FS_ROOT or by directory; they must work. */
fs_ino make_file(struct volume *v, fs_ino dir, const char *name);
fs_ino make_dir(struct volume *v, fs_ino dir, const char *name);
fs_ino find(struct volume *v, fs_ino dir, const char *name); /* 0: not there */
struct volume_attr attr_of(struct volume *v, fs_ino ino);
struct content content_of(struct volume *v, fs_ino ino);
/* Overwrites 64 bits of the stored inode, to make one that an earlier release has left. */
void plant_inode_field(struct volume *v, fs_ino ino, enum inode_offset field, uint64_t value);
struct volume_file *open_file(struct volume *v, fs_ino ino, int flags);
struct volume_file *create_file(struct volume *v, const char *name, int flags);
void put(struct volume_file *f, const char *text, uint64_t off); /* as root */
void put_many(struct volume_file *f, char c, uint64_t n, uint64_t off);
void resize(struct volume *v, fs_ino ino, uint64_t size);
/* As this mount reads it; -1: behind the end, -2: an error. */
int byte_at(struct volume *v, fs_ino ino, uint64_t off);
/* What the file holds, as a string; freed at the end of the program. */
const char *text_of(struct volume *v, fs_ino ino);
/* Names in readdir order, sorted, joined by spaces; freed at the end of the program. */
const char *names_in(struct volume *v, fs_ino dir);

/* Two mounts that write nothing before the test says so, however busy the machine is. */
struct pair patient_pair(void);
/* A file "f" with this text, or of n times c. */
fs_ino saved(struct mount *m, const char *text);
fs_ino saved_large(struct mount *m, size_t n, char c);
/* The first mount of a patient pair saved that, and has emptied the file to write another text. */
struct pair emptied(const char *text);
struct pair emptied_large(size_t n, char c);
/* Whether all of the file is this byte, and so many of them. */
bool holds(struct volume *v, fs_ino ino, size_t n, char c);
