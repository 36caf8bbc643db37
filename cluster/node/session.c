/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/node/session.h"
#include "cluster/base/text/key_text.h"
#include "cluster/node/link/conn.h"
#include "cluster/node/member/level_floor.h"
#include "cluster/node/part.h"

struct session_clock {
    struct group *group;
    GHashTable *heard; /* client -> tick, boxed in struct heard */
};

struct heard {
    uint64_t client, at;
    char *from;     /* the address of its last KEEPALIVE; NULL: none came yet */
    unsigned level; /* that it speaks; 0: not heard yet */
    bool proposed;  /* its silence was proposed since the last KEEPALIVE */
};

static void heard_free(void *p)
{
    struct heard *h = p;
    g_free(h->from);
    g_free(h);
}

static void sessions_create(struct group *g)
{
    struct session_clock *s = g_new0(struct session_clock, 1);
    s->group = g;
    s->heard = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, heard_free);
    g->sessions = s;
}

static void sessions_destroy(struct group *g)
{
    struct session_clock *s = g->sessions;
    if (!s)
        return;
    g_hash_table_destroy(s->heard);
    g_free(s);
}

static struct heard *session_note(struct session_clock *s, uint64_t client)
{
    struct heard *h = g_hash_table_lookup(s->heard, &client);
    if (!h) {
        h = g_new0(struct heard, 1);
        h->client = client;
        g_hash_table_insert(s->heard, &h->client, h);
    }
    h->at = s->group->node->now;
    return h;
}

void session_heard(struct session_clock *s, uint64_t client, unsigned level)
{
    /* Only ids that live: a stranger's ids take no memory here. Group 0 alone ends sessions. */
    if (client != 0 && s->group->gid == 0 && s->group->leading &&
        kv_has_session(s->group->kv, client))
        session_note(s, client)->level = level;
}

bool session_was_silent(struct session_clock *s, uint64_t client, const struct conn *c)
{
    struct heard *h = g_hash_table_lookup(s->heard, &client);
    bool silent = (h && h->proposed) || kv_session_silences(s->group->kv, client) > 0;
    session_heard(s, client, c->level);
    h = g_hash_table_lookup(s->heard, &client);
    if (!h)
        return silent;
    h->proposed = false;
    if (g_strcmp0(h->from, c->text) != 0) {
        g_free(h->from);
        h->from = g_strdup(c->text);
    }
    return silent;
}

const char *session_from(const struct session_clock *s, uint64_t client)
{
    const struct heard *h = g_hash_table_lookup(s->heard, &client);
    return h && h->from ? h->from : "";
}

static void sessions_forget(struct group *g)
{
    g_hash_table_remove_all(g->sessions->heard);
}

struct spoken {
    const struct session_clock *clock;
    unsigned level, least, behind;
    struct bytes name; /* of one that is behind */
    unsigned mounts;   /* among those behind */
    GArray *list;      /* of those mounts; may be NULL */
};

static void note_level(void *arg, uint64_t client, struct bytes name)
{
    struct spoken *all = arg;
    const struct heard *h = g_hash_table_lookup(all->clock->heard, &client);
    unsigned level = h ? h->level : 0;
    all->least = MIN(all->least, level);
    all->behind += level < all->level;
    if (level < all->level && bytes_has_prefix(name, bytes_str("raftfs "))) {
        const struct counter mount = {name, level};
        all->mounts++;
        if (all->list && level > 0)
            g_array_append_val(all->list, mount);
    }
    if (level > 0 && level < all->level)
        all->name = name;
}

unsigned sessions_speak(const struct session_clock *s, unsigned level, unsigned *ret_behind)
{
    struct spoken all = {s, level, level, 0, BYTES_NONE};
    kv_each_session(s->group->kv, note_level, &all);
    if (ret_behind)
        *ret_behind = all.behind;
    return all.least;
}

unsigned sessions_mounts_behind(const struct session_clock *s, unsigned level)
{
    struct spoken all = {s, level, level, 0, BYTES_NONE};
    kv_each_session(s->group->kv, note_level, &all);
    return all.mounts;
}

void sessions_list_mounts_behind(const struct session_clock *s, unsigned level, GArray *ret)
{
    struct spoken all = {.clock = s, .level = level, .list = ret};
    kv_each_session(s->group->kv, note_level, &all);
}

/* A client may send any bytes as its name, and operators read them on terminals. */
static const char *name_text(struct bytes name, struct arena *a)
{
    return printable_text(a, bytes_of(name.p, MIN(name.n, 100u)));
}

const char *session_behind(const struct session_clock *s, unsigned level, struct arena *a)
{
    struct spoken all = {s, level, level, 0, BYTES_NONE};
    kv_each_session(s->group->kv, note_level, &all);
    return name_text(all.name, a);
}

struct named {
    uint64_t client;
    struct bytes name;
};

static void note_name(void *arg, uint64_t client, struct bytes name)
{
    struct named *n = arg;
    if (client == n->client)
        n->name = name;
}

const char *session_name(const struct session_clock *s, uint64_t client, struct arena *a)
{
    struct named n = {client, BYTES_NONE};
    kv_each_session(s->group->kv, note_name, &n);
    return name_text(n.name, a);
}

struct search {
    struct session_clock *clock;
    GArray *silent; /* client ids, in the state machine's order */
};

static void session_judge(void *arg, uint64_t client, struct bytes name)
{
    struct search *search = arg;
    struct session_clock *s = search->clock;
    const struct heard *h = g_hash_table_lookup(s->heard, &client);
    if (!h)
        session_note(s, client);
    else if (s->group->node->now - h->at > TICKS(SESSION_TIMEOUT_MS / SESSION_SILENCES))
        g_array_append_val(search->silent, client);
}

static gboolean is_gone(gpointer key, gpointer value, gpointer arg)
{
    const struct session_clock *s = arg;
    return !kv_has_session(s->group->kv, *(const uint64_t *)key);
}

static void session_expire(struct session_clock *s, uint64_t client)
{
    CLEANUP(enc_finish) struct enc e = {0};
    const struct msg_session_close m = {client};
    enc_session_close(&e, &m);
    node_log(s->group->node, LOG_INFO, "expire client=%" G_GUINT64_FORMAT, client);
    group_propose(s->group, KV_CMD_SESSION_TIME_OUT, enc_view(&e), NULL);
}

/* Should the entry be lost, it is proposed again when another third has passed. */
static void log_silence(struct session_clock *s, uint64_t client)
{
    CLEANUP(enc_finish) struct enc e = {0};
    unsigned times = kv_session_silences(s->group->kv, client) + 1;
    const struct msg_session_silent m = {client, (uint8_t)times};
    session_note(s, client)->proposed = true;
    if (times == SESSION_SILENCES) {
        session_expire(s, client);
        return;
    }
    enc_session_silent(&e, &m);
    group_propose(s->group, KV_CMD_SESSION_SILENT, enc_view(&e), NULL);
}

static void sessions_house(struct group *g)
{
    struct session_clock *s = g->sessions;
    if (g->gid != 0 || !g->leading || group_is_full(g) || !level_floor_is_passed(g->node))
        return;
    g_hash_table_foreach_remove(s->heard, is_gone, s);
    struct search search = {s, g_array_new(FALSE, FALSE, sizeof(uint64_t))};
    kv_each_session(g->kv, session_judge, &search);
    for (guint i = 0; i < search.silent->len; i++)
        log_silence(s, g_array_index(search.silent, uint64_t, i));
    g_array_free(search.silent, TRUE);
}

const struct replica_part session_part = {
    .create = sessions_create,
    .destroy = sessions_destroy,
    .house = sessions_house,
    .lead = sessions_forget,
};
