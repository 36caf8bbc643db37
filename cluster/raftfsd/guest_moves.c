/* SPDX-License-Identifier: Apache-2.0 */
/* guest_moves.c - connects the parked mounts of fs/guest to the other nodes, and to the session list. */
#include "cluster/base/clock.h"
#include "cluster/base/msg.h"
#include "cluster/node/read_only_mounts.h"
#include "cluster/raftfsd/guest_impl.h"

static int ask_once(struct guest_service *s, uint32_t node, struct bytes request, unsigned ms,
                    struct enc *ret)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct enc e CLEANUP(enc_finish) = {0};
    struct buf *reply CLEANUP(buf_unref) = NULL;
    struct msg_files_reply m;
    unsigned type;

    enc_files(&e, &(struct msg_files){.request = request});
    if (client_ask_node(s->client, node, MSG_files, enc_view(&e), ms, &type, &reply) < 0)
        return -EHOSTUNREACH;
    if (type != MSG_files_reply || dec_files_reply(buf_bytes(reply), &a, &m) < 0)
        return -EPROTO;
    enc_raw(ret, m.answer.p, m.answer.n);
    return m.status == 0 ? 0 : m.status == ERR_BUSY ? -EAGAIN : -EHOSTUNREACH;
}

int guest_ask_node(void *service, uint32_t node, struct bytes request, unsigned ms, struct enc *ret)
{
    struct guest_service *s = service;
    const uint64_t until_ns = clock_deadline(ms);
    const int r = ask_once(s, node, request, ms, ret);

    /* It may have joined or moved. */
    if (r != -EHOSTUNREACH || client_learn_nodes(s->client, s->id, NULL) < 0)
        return r;
    const uint64_t now_ns = clock_mono_ns();
    if (now_ns >= until_ns)
        return r;
    return ask_once(s, node, request, (unsigned)((until_ns - now_ns) / 1000000) + 1, ret);
}

struct dropped {
    struct guest_service *s;
    uint64_t key, mount;
};

static void unlist(void *arg) /* on the loop's thread */
{
    g_autofree struct dropped *d = arg;

    pthread_mutex_lock(&d->s->lock);
    const bool is_back = guest_mounts_has(d->s, d->key, d->mount);
    pthread_mutex_unlock(&d->s->lock);
    if (!is_back)
        read_only_mounts_gone(d->s->node, d->key, d->mount);
}

static void on_dropped(void *service, uint64_t key, uint64_t mount)
{
    struct guest_service *s = service;
    const struct dropped d = {s, key, mount};

    host_post(s->host, unlist, g_memdup2(&d, sizeof(d)));
    guest_moves_wake(s);
}

void guest_moves_wake(struct guest_service *s)
{
    pthread_mutex_lock(&s->lock);
    if (s->handing_over) /* else the next tick is soon enough */
        pthread_cond_broadcast(&s->changed);
    pthread_mutex_unlock(&s->lock);
}

void guest_moves_connect(struct guest_service *s)
{
    const struct guest_peers peers = {s->id, guest_ask_node, on_dropped, s};

    guests_set_peers(s->guests, &peers);
}

bool guest_moves_are_pending(const struct guest_service *s)
{
    return s->state == OPEN && guests_count_parked(s->guests) > 0;
}
