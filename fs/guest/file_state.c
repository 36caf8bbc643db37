/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a mount with each reply about a file what has become of its writes and locks (struct guest_file_state). */
#include "fs/data/data.h"
#include "fs/guest/impl.h"

static bool asks_for_states(const struct op *r)
{
    return (r->head.opcode == FUSE_GETATTR && (r->in.getattr.getattr_flags & GUEST_WANTS_STATES)) ||
           (r->head.opcode == FUSE_FLUSH && (r->in.flush.unused & GUEST_WANTS_STATES));
}

static bool wants_state(const struct op *r)
{
    struct guest *g = r->guest;
    const uint16_t generation = guest_generation(&r->head);

    pthread_mutex_lock(&g->all->lock);
    if (generation == g->generation) {
        g->wants_states =
            asks_for_states(r) || (g->wants_states && g->states_generation == generation);
        g->states_generation = generation;
    }
    const bool wants = g->wants_states && g->states_generation == generation;
    pthread_mutex_unlock(&g->all->lock);
    return wants;
}

struct guest_file_state file_state_of(const struct op *r, fs_ino ino)
{
    if (!inode_is_open(r->guest, ino))
        return (struct guest_file_state){0};
    const struct buffer_state buffers = inode_buffer_state(r->volume, ino);
    struct guest_file_state state = {.losses = buffers.losses,
                                     .from = buffers.unstored.from,
                                     .size = buffers.unstored.size,
                                     .rolled_back = buffers.rolled_back,
                                     .revocable = buffers.revocable,
                                     .locked = locks_held(r->guest, ino),
                                     .lock_lost = locks_lost(r->guest, ino)};
    state.opening = inode_opening(r->guest, ino); /* last, so that it vouches for the rest */
    return state;
}

void file_state_append(struct op *r, size_t begin)
{
    const struct bytes reply = bytes_of(r->answer->p + begin, r->answer->n - begin);
    const fs_ino ino = guest_file_of(&r->head, reply);

    if (!wants_state(r) || !ino)
        return;
    struct guest_file_state state = file_state_of(r, ino);
    /* The mount learns of this loss from its next request, when it has recorded the write. */
    if (r->before_write.opening && r->before_write.losses != state.losses) {
        const struct fuse_write_in *in = &r->in.write;
        state = r->before_write;
        state.from = state.size ? MIN(state.from, in->offset) : in->offset;
        state.size = MAX(state.size, in->offset + in->size);
    }
    op_answer(r, &state, sizeof(state));
}
