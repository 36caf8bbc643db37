/* SPDX-License-Identifier: Apache-2.0 */
/*
 * names.h - on a guest's mount, keeps path-based calls from failing when another mount changes names.
 *
 * A node knows inodes by their numbers. The kernel sometimes needs another ID for one (kcache/node_ids.c), so
 * IDs are translated in both directions. The two LOOKUPs of a rename(2), and a link(2) of a file that is being
 * replaced, are handled as rename_lookup.c and link_race.c do on other mounts.
 *
 * Any thread.
 */
#pragma once

#include <linux/fuse.h>
#include "fs/fuse/kcache/kcache.h"

struct relay_names;

/* nodes is borrowed, and has no volume. saved: as for relay_create. */
struct relay_names *relay_names_create(struct node_ids *nodes, struct saved *saved);
void relay_names_destroy(struct relay_names *n); /* NULL is fine */

/* What a request said before it was translated. */
struct relay_original {
    uint32_t opcode;
    uint64_t node, new_parent;
};
/* Translates a request for the node. */
struct relay_original relay_names_request(struct relay_names *n, struct fuse_in_header *h);

/*
 * A workstation's node refuses a LOOKUP to root, which the kernel lets pass. But when a LOOKUP fails, Linux up to at least
 * 6.14 drops the name for all users (fuse_dentry_revalidate): getcwd(3) fails in it, and what is mounted below it is
 * detached. So such a LOOKUP succeeds, and the thread's next request about the inode fails instead. That is the check of
 * its permissions, or the call itself.
 */
/* For a translated LOOKUP that has found this inode. False: the LOOKUP itself must fail, as the kernel has no name to lose. */
NODISCARD bool relay_names_defer_refusal(struct relay_names *n, const struct fuse_in_header *h,
                                         fs_ino ino);
/* Whether a translated request is that next one. */
NODISCARD bool relay_names_take_refusal(struct relay_names *n, const struct fuse_in_header *h);

/* No answer that is translated is longer. */
#define RELAY_NAMES_ANSWER_MAX                                                                     \
    (sizeof(struct fuse_out_header) + sizeof(struct fuse_entry_out) + sizeof(struct fuse_open_out))
/* Translates the answer to that for the kernel; it is aligned, and out->len is right. Restores the request's opcode.
 * Returns the ID that it gives to the kernel, with one lookup counted; or 0. */
uint64_t relay_names_answer(struct relay_names *n, struct fuse_in_header *h,
                            const struct relay_original *was, struct fuse_out_header *out);
/* Takes so many lookups of an ID back. Returns its inode. */
fs_ino relay_names_forget(struct relay_names *n, uint64_t id, uint64_t lookups);
