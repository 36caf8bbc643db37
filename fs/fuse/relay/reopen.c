/* SPDX-License-Identifier: Apache-2.0 */
/*
 * reopen.c - opens a read-only handle again when a call finds that the node does not have it.
 *
 * The mount knows no name of the file, so the node may have to search the whole subtree. That is why handles are not
 * reopened during the failover, but one by one when they are used.
 *
 * A writable handle is never reopened, because a lost lock on another file may guard it.
 */
#include "fs/fuse/relay/unsynced_impl.h"

/* Nothing is known about the locks of a handle that version 0.4.0 has opened. */
static bool has_state_to_lose(const struct saved_guest_handle *h)
{
    return h->locked || h->lock_lost || h->writer.written || h->rewrites || !h->request;
}

bool reopen_is_allowed(const struct relay_call *c)
{
    const struct saved_guest_handle *h = relay_handle_find(c->u, c->handle);

    if (!h || (h->flags & O_ACCMODE) != O_RDONLY || h->saw_loss || h->no_reopen)
        return false;
    for (const GList *l = relay_handles_of(c->u, h->writer.ino); l; l = l->next)
        if (has_state_to_lose(l->data))
            return false;
    return true;
}

void reopen_forbid(struct relay_unsynced *u, uint64_t ino)
{
    for (const GList *l = relay_handles_of(u, ino); l; l = l->next)
        ((struct saved_guest_handle *)l->data)->no_reopen = true;
}

/* The node does not say whether it has opened the file. A FLUSH that a restart has answered still runs, so the kernel
 * may release the handle meanwhile. */
static int reopen_and_repeat(struct relay_call *c, struct saved_guest_handle *h)
{
    const struct guest_open_file in = {
        .handle = c->handle, .ino = h->writer.ino, .flags = (uint32_t)h->flags};
    struct file_handles *file = relay_file_find(c->u, in.ino);
    struct relay_call own CLEANUP(relay_call_finish) = {0};
    const struct saved_opener *opener = saved_opener(h);
    struct relay_call as_opener = *c;
    const uint64_t arrivals = c->u->nodes->arrivals;

    if (file->reopening) /* read-ahead would start many searches at once */
        return relay_call_pause(c) ? 0 : -ERR_CANCELED;
    h->reopened = true;
    file->reopening = true;
    if (opener) { /* a workstation's node checks that user, and not who has inherited the file */
        as_opener.head.uid = opener->uid;
        as_opener.head.gid = opener->gid;
    }
    int r = relay_call_send_own(&as_opener, GUEST_REOPEN, FUSE_ROOT_ID, bytes_of(&in, sizeof(in)),
                                &own);
    file = relay_file_find(c->u, in.ino);
    if (file)
        file->reopening = false;
    if (!relay_handle_find(c->u, c->handle))
        relay_handle_close_on_node(c);
    else if (r == 0)
        r = relay_call_repeat(c);
    h = relay_handle_find(c->u, c->handle);
    if (h && r == 0 && c->error == EIO && arrivals == c->u->nodes->arrivals)
        h->no_reopen = true;
    return r;
}

int reopen_if_lost(struct relay_call *c)
{
    int r = 0;

    while (r == 0 && c->error == EIO && reopen_is_allowed(c))
        r = reopen_and_repeat(c, relay_handle_find(c->u, c->handle));
    return r;
}
