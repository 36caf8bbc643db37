/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/session_set.h"

#include "cluster/base/search.h"

static bool contains(const struct client_id *list, uint32_t n, uint64_t client)
{
    const uint32_t at = LOWER_BOUND(i, n, list[i].client < client);

    return at < n && list[at].client == client;
}

bool session_set_is_live(const struct msg_session_sets *m, uint64_t client)
{
    return contains(m->live, m->n_live, client);
}

bool session_set_retains(const struct msg_session_sets *m, uint64_t client)
{
    return contains(m->retained, m->n_retained, client);
}

static bool ascends(const struct client_id *list, uint32_t n, uint64_t last)
{
    for (uint32_t i = 0; i < n; i++)
        if (list[i].client > last || (i > 0 && list[i - 1].client >= list[i].client))
            return false;
    return true;
}

static bool is_valid(const struct msg_session_sets *m)
{
    for (uint32_t i = 0; i < m->n_retained; i++)
        if (session_set_is_live(m, m->retained[i].client))
            return false;
    return ascends(m->live, m->n_live, m->as_of) && ascends(m->retained, m->n_retained, m->as_of);
}

int session_set_decode(enum kv_command cmd, struct bytes body, struct arena *a,
                       struct msg_session_sets *ret)
{
    struct msg_session_set set;
    struct msg_session_sets m;

    if (cmd == KV_CMD_SESSION_SET) {
        if (dec_session_set(body, a, &set) < 0)
            return -ERR_INVALID;
        m = (struct msg_session_sets){.as_of = set.as_of, .n_live = set.n_live, .live = set.live};
    } else if (dec_session_sets(body, a, &m) < 0) {
        return -ERR_INVALID;
    }
    if (!is_valid(&m))
        return -ERR_INVALID;
    *ret = m;
    return 0;
}
