/* SPDX-License-Identifier: Apache-2.0 */
#include "fs/core/turn.h"

#include "fs/core/core.h"

#define ROW_KEY 11 /* shard, tag and inode number */

static _Thread_local struct {
    struct client *client; /* NULL: the thread has no turn */
    struct txn_turn turn;
    uint8_t key[ROW_KEY];
} held;

void turn_ask(struct volume *v, struct txn *t, enum turn_kind kind)
{
    static uint64_t last_number;
    ASSERT(t->m.n_writes == 0 && t->m.n_reads > 0 && t->m.reads[0].key.n == ROW_KEY);
    turn_give_up();
    const uint64_t session = v->read_only ? 0 : client_session(v->client);
    if (!session)
        return;
    held.client = v->client;
    held.turn = t->turn = (struct txn_turn){
        .session = session,
        .number = __atomic_add_fetch(&last_number, 1, __ATOMIC_RELAXED),
        .paced = kind == TURN_OF_INODE,
    };
    memcpy(held.key, t->m.reads[0].key.p, ROW_KEY);
}

void turn_give_up(void)
{
    if (held.client)
        client_end_turn(TAKE(held.client), bytes_of(held.key, ROW_KEY), held.turn);
}

static bool writes_row(const struct txn *t)
{
    for (uint32_t i = 0; i < t->m.n_writes; i++)
        if (bytes_cmp(t->m.writes[i].key, bytes_of(held.key, ROW_KEY)) == 0)
            return true;
    return false;
}

bool turn_is_held(void)
{
    return held.client != NULL;
}

bool turn_awaits(const struct txn *t)
{
    return held.client && !t->turn.session;
}

void turn_before(const struct txn *t)
{
    if (turn_awaits(t) && !writes_row(t))
        turn_give_up();
}

void turn_after(struct txn *t, bool sent, int rc)
{
    const bool asks = t->turn.session != 0;
    const bool executed = sent && (rc == 0 || rc == -ERR_FAILED);
    t->turn = (struct txn_turn){0};
    if (asks ? !sent : executed) /* the leader has no such turn */
        held.client = NULL;
    else if (!executed)
        turn_give_up();
}
