/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a guest's requests and records its removals, for `raftfsctl top` and `raftfsctl removed`. */
#include "fs/guest/impl.h"

/* A request in FILES, unlike one in FILES_FROM, names only the thread. */
static uint32_t pid_of(const struct op *r)
{
    return r->observer->pid ?: r->head.pid;
}

/* Those that the mount has answered itself. */
static unsigned cached_calls_of(const struct op *r)
{
    if (r->head.opcode == GUEST_WALK)
        return r->in.walk.cached_calls;
    return r->head.opcode == GUEST_LEASE ? r->in.lease.cached_calls : 0;
}

void observe_call(const struct op *r, int rc, size_t answer_bytes)
{
    const uint32_t opcode = r->head.opcode;

    if (!r->observer || !opcode_is_call(opcode) || rc == -GUEST_FENCED || rc == -GUEST_UNBOUND)
        return;
    /* The mount checks its node and its files with requests that have no caller. */
    if (r->head.pid == 0 && r->head.uid == 0 &&
        (opcode == FUSE_GETATTR || opcode == FUSE_FLUSH || opcode == GUEST_WALK))
        return;
    const bool has_one_user = r->rights->one_user && !op_from_workstation(r);
    const bool knows_user = has_one_user || !writes_cached_pages(opcode, &r->in);
    const struct activity_row add = {
        .uid = knows_user ? r->who.uid : ACTIVITY_NO_UID,
        .pid = pid_of(r),
        .command = r->observer->command,
        .calls = 1 + (rc == 0 ? cached_calls_of(r) : 0),
        .read = opcode == FUSE_READ ? answer_bytes : r->read_ahead,
        .written = opcode == FUSE_WRITE && rc == 0 ? r->data.n : 0,
    };
    r->observer->count(r->observer->ctx, &add);
}

static struct bytes path_of(const struct op *r, fs_ino dir, const char *name,
                            struct path_builder *b)
{
    const char *top = r->rights->directory + 1;

    path_builder_init(b);
    const bool whole = path_builder_prepend(b, name) &&
                       inode_prepend_path(r->guest, r->root, dir, b) &&
                       (top[0] == '\0' || path_builder_prepend(b, top));
    return path_builder_end(b, whole);
}

void observe_removal(const struct op *r, enum removed_kind kind, fs_ino to_dir)
{
    struct path_builder path, to;

    if (!r->observer)
        return;
    const struct removed_name what = {
        .kind = (uint8_t)kind,
        .uid = r->who.uid,
        .pid = pid_of(r),
        .command = r->observer->command,
        .dir = r->ino,
        .path = path_of(r, r->ino, r->name, &path),
        .to_dir = to_dir,
        .to = to_dir ? path_of(r, to_dir, r->other, &to) : BYTES_NONE,
    };
    r->observer->record(r->observer->ctx, &what);
}
