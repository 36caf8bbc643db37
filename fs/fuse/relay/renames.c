/* SPDX-License-Identifier: Apache-2.0 */
/*
 * renames.c - keeps a file that has lost writes from getting a new name, and ends its mark with its last name.
 * It also finds out the outcome of a rename whose answer is lost.
 *
 * A RENAME or UNLINK does not say which inodes it is about. But a guest's kernel caches no names, so the same thread
 * has just looked them up.
 */
#include <stdio.h>
#include "fs/fuse/relay/unsynced_impl.h"
#include "fs/saved/rename_attempt.h"

static uint64_t key_of(const struct relay_call *c, uint64_t dir, const char *name)
{
    const uint64_t parts[] = {c->head.pid, dir, siphash24(&c->u->name_key, bytes_str(name))};

    return siphash24(&c->u->name_key, bytes_of(parts, sizeof(parts))) | UINT64_C(1) << 63;
}

static struct recent_name found_by(const struct relay_call *lookup, uint64_t key)
{
    const uint8_t *entry = relay_call_result(lookup, sizeof(struct fuse_entry_out));

    return (struct recent_name){
        .key = key,
        .ino = lookup->ino,
        .nlink = entry ? get_le32(entry + offsetof(struct fuse_entry_out, attr.nlink)) : 0};
}

void renames_note_lookup(const struct relay_call *c)
{
    const uint64_t key = key_of(c, c->head.nodeid, (const char *)relay_call_arguments(c));

    if (c->error == 0 || c->error == ENOENT)
        c->u->names[key % RECENT_NAMES] = found_by(c, key);
}

static void forget(struct relay_unsynced *u, uint64_t ino)
{
    const struct {
        struct fuse_batch_forget_in in;
        struct fuse_forget_one one;
    } batch = {{.count = 1}, {.nodeid = ino, .nlookup = 1}};

    if (relay_cache_forget(u->cache, ino, 1) == 0)
        return;
    pthread_mutex_unlock(&u->lock);
    relay_nodes_tell(u->nodes, 0, FUSE_BATCH_FORGET, bytes_of(&batch, sizeof(batch)));
    pthread_mutex_lock(&u->lock);
}

/* It asks the node only if another name has taken the slot, or an earlier process has served the LOOKUP. */
static int resolve(const struct relay_call *c, uint64_t dir, const char *name,
                   struct recent_name *ret)
{
    const uint64_t key = key_of(c, dir, name);
    struct recent_name *slot = &c->u->names[key % RECENT_NAMES];
    struct relay_call own CLEANUP(relay_call_finish) = {0};

    if (slot->key == key) {
        *ret = *slot;
        slot->key = 0;
        return 0;
    }
    const int r = relay_call_send_own(c, FUSE_LOOKUP, dir, bytes_of(name, strlen(name) + 1), &own);
    if (r < 0 || own.error == EIO) /* the request itself will get any other error */
        return r < 0 ? r : -ERR_IO;
    if (own.ino)
        forget(c->u, own.ino);
    *ret = found_by(&own, key);
    return 0;
}

/* The node would store the data first, too. But the request may go to its successor. */
static int prepare_name(const struct relay_call *c, uint64_t ino, bool replaces)
{
    const int r = outcome_settle(c, ino, true);

    return r == 0 && marks_check_name(c->u->marks, ino, replaces) ? -ERR_IO : r;
}

static int prepare_link(const struct relay_call *c)
{
    const int r = prepare_name(c, c->in.link.oldnodeid, false);
    struct file_handles *file = relay_file_find(c->u, c->in.link.oldnodeid);

    if (r == 0 && file)
        file->never_linked = false;
    return r;
}

static const char *old_name(const struct relay_call *c)
{
    return (const char *)relay_call_arguments(c) + (c->head.opcode == FUSE_RENAME2
                                                        ? sizeof(struct fuse_rename2_in)
                                                        : sizeof(struct fuse_rename_in));
}

static bool is_exchange(const struct relay_call *c)
{
    return c->head.opcode == FUSE_RENAME2 && (c->in.rename.flags & RENAME_EXCHANGE);
}

static int prepare_rename(const struct relay_call *c, struct rename_attempt *attempt,
                          struct recent_name *ret_removed)
{
    const bool exchange = is_exchange(c);
    const char *name = old_name(c);
    struct recent_name source = {0}, target = {0};
    int r = resolve(c, c->head.nodeid, name, &source);

    if (r == 0)
        r = resolve(c, c->in.rename.newdir, name + strlen(name) + 1, &target);
    if (r == 0)
        r = prepare_name(c, source.ino, target.ino != 0);
    if (r == 0 && exchange)
        r = prepare_name(c, target.ino, true);
    if (r || target.ino == source.ino)
        return r;
    attempt->guest.source = source.ino;
    attempt->guest.target = target.ino;
    if (!exchange)
        *ret_removed = target;
    return 0;
}

/* False: the node does not tell. *ret is 0 if the name is free. */
static bool look_up(const struct relay_call *c, uint64_t dir, const char *name, uint64_t *ret)
{
    struct relay_call own CLEANUP(relay_call_finish) = {0};
    const int r = relay_call_send_own(c, FUSE_LOOKUP, dir, bytes_of(name, strlen(name) + 1), &own);

    if (r < 0 || (own.error && own.error != ENOENT))
        return false;
    if (own.ino)
        forget(c->u, own.ino);
    *ret = own.ino;
    return true;
}

static bool names_have_moved(const struct relay_call *c, const struct rename_attempt *a)
{
    const char *name = old_name(c);
    uint64_t from, to;

    return look_up(c, c->head.nodeid, name, &from) &&
           look_up(c, c->in.rename.newdir, name + strlen(name) + 1, &to) && to == a->guest.source &&
           (is_exchange(c) ? from == a->guest.target : from != a->guest.source);
}

/* For when only the names are left, which do not show who has renamed. That is good enough for a file that was saved
 * over another, but not for one that programs claim by renaming it to a free name. Only a failure has to wait until
 * the rename can no longer be stored. */
static bool seems_done(const struct relay_call *c, const struct rename_attempt *a)
{
    if (!a->guest.target)
        return false;
    if (names_have_moved(c, a))
        return true;
    pthread_mutex_unlock(&c->u->lock);
    const int r = relay_nodes_settle(c->u->nodes, true, c->ask->cancel);
    pthread_mutex_lock(&c->u->lock);
    return r == 0 && names_have_moved(c, a);
}

static bool is_done(const struct relay_call *c, const struct rename_attempt *a)
{
    const struct guest_renamed_in in = {c->head.unique, a->guest.ticket};
    struct enc out CLEANUP(enc_finish) = {0};

    pthread_mutex_unlock(&c->u->lock);
    const int r = relay_nodes_query(c->u->nodes, GUEST_RENAMED, bytes_of(&in, sizeof(in)),
                                    c->ask->cancel, &out);
    pthread_mutex_lock(&c->u->lock);
    return r == ESTALE || r == ENOSYS ? seems_done(c, a) : r == 0;
}

/* Answers in place of the node. */
static int find_outcome(struct relay_call *c, const struct rename_attempt *attempt)
{
    const struct fuse_out_header out = {.len = sizeof(out), .unique = c->head.unique};

    if (!is_done(c, attempt))
        return -ERR_CLOSED;
    c->reply = buf_copy(bytes_of(&out, sizeof(out)));
    c->answer = buf_bytes(c->reply);
    return 0;
}

int renames_send(struct relay_call *c)
{
    struct recent_name removed = {0};
    struct rename_attempt unsaved = {0}, *const saved = c->ask->attempt;
    struct rename_attempt *attempt = saved ?: &unsaved;
    const bool is_rename = c->head.opcode == FUSE_RENAME || c->head.opcode == FUSE_RENAME2;
    int r;

    if (attempt->guest.ticket) /* by a process that has crashed */
        return find_outcome(c, attempt);
    if (c->head.opcode == FUSE_UNLINK)
        r = resolve(c, c->head.nodeid, (const char *)relay_call_arguments(c), &removed);
    else if (is_rename)
        r = prepare_rename(c, attempt, &removed);
    else
        r = prepare_link(c);
    c->ask->attempt = is_rename ? attempt : NULL;
    if (r == 0)
        r = relay_call_send(c);
    c->ask->attempt = saved;
    if (r == -ERR_CLOSED && attempt->guest.ticket)
        r = find_outcome(c, attempt);
    if (r == 0 && !c->error && removed.nlink == 1)
        relay_handles_unlinked(c->u, removed.ino);
    return r;
}
