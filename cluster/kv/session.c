/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/kv/session.h"

#include "cluster/base/search.h"
#include "cluster/kv/layout.h"
#include "cluster/kv/load_table.h"

static void session_clear(void *p)
{
    struct session *session = p;

    g_free(session->name);
}

void sessions_init(struct sessions *s)
{
    s->live = g_array_new(false, false, sizeof(struct session));
    g_array_set_clear_func(s->live, session_clear);
}

void sessions_finish(struct sessions *s)
{
    if (s->live)
        g_array_free(s->live, true);
    *s = (struct sessions){0};
}

const struct session *sessions_find(const struct sessions *s, uint64_t client)
{
    return SORTED_FIND(s->live, struct session, client, client);
}

const struct session *sessions_of_nonce(const struct sessions *s, uint64_t nonce, struct bytes name)
{
    for (unsigned i = 0; nonce && i < s->live->len; i++) {
        const struct session *session = &g_array_index(s->live, struct session, i);

        if (session->nonce == nonce && bytes_eq(bytes_of(session->name, session->name_len), name))
            return session;
    }
    return NULL;
}

void sessions_add(struct sessions *s, uint64_t client, uint64_t nonce, uint64_t opened,
                  struct bytes name)
{
    struct session session = {
        .client = client,
        .nonce = nonce,
        .opened = opened,
        .name = g_memdup2(name.p, name.n),
        .name_len = name.n,
    };

    ASSERT(!sessions_find(s, client));
    g_array_insert_val(s->live, SORTED_PLACE(s->live, struct session, client, client), session);
}

void sessions_remove(struct sessions *s, uint64_t client)
{
    ASSERT(sessions_find(s, client));
    g_array_remove_index(s->live, SORTED_PLACE(s->live, struct session, client, client));
}

void sessions_set_silences(struct sessions *s, uint64_t client, unsigned times)
{
    struct session *session = SORTED_FIND(s->live, struct session, client, client);

    ASSERT(session);
    session->silences = times;
}

struct bytes session_value(struct arena *a, uint64_t nonce, uint64_t opened, struct bytes name)
{
    uint8_t *p = arena_alloc(a, 16 + name.n);

    put_le64(p, nonce);
    put_le64(p + 8, opened);
    if (name.n)
        memcpy(p + 16, name.p, name.n);
    return bytes_of(p, 16 + name.n);
}

static int load_one(void *arg, struct bytes key, struct bytes value)
{
    struct sessions *s = arg;
    uint64_t client;
    int err = layout_id64(key, &client);

    if (err || value.n < 16)
        return -ERR_CORRUPT;
    sessions_add(s, client, get_le64(value.p), get_le64(value.p + 8),
                 bytes_of(value.p + 16, value.n - 16));
    return 0;
}

static int load_silences(void *arg, struct bytes key, struct bytes value)
{
    struct sessions *s = arg;
    uint64_t client;
    int err = layout_id64(key, &client);

    if (err)
        return err;
    if (value.n != 1 || !sessions_find(s, client))
        return -ERR_CORRUPT;
    sessions_set_silences(s, client, value.p[0]);
    return 0;
}

int sessions_load(struct sessions *s, struct store *store, struct arena *a)
{
    int err = load_table(store, a, TABLE_SESSION, load_one, s);

    return err ? err : load_table(store, a, TABLE_SILENT, load_silences, s);
}
