/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/ctl/placement/config_text.h"

#include <inttypes.h>

const char *plural(uint64_t n)
{
    return n == 1 ? "" : "s";
}

/* --- sets of shards --------------------------------------------------------------------------- */

void shard_set_add(struct shard_set *s, uint32_t shard)
{
    if (shard < SHARDS_MAX && !s->in[shard]) {
        s->in[shard] = true;
        s->n++;
    }
}

void shard_set_text(const struct shard_set *s, GString *out)
{
    const char *before = ": ";
    g_string_append_printf(out, "%u shard%s", s->n, plural(s->n));
    for (unsigned i = 0; i < SHARDS_MAX; i++) {
        unsigned last = i;
        if (!s->in[i])
            continue;
        while (s->in[last + 1])
            last++;
        g_string_append_printf(out, last > i ? "%s%u-%u" : "%s%u", before, i, last);
        before = ",";
        i = last;
    }
}

/* --- moves ------------------------------------------------------------------------------------ */

struct moves {
    unsigned n;
    struct {
        uint32_t shard, from, to;
    } at[SHARDS_MAX];
};

static void add_move(struct moves *m, uint32_t shard, uint32_t from, uint32_t to)
{
    m->at[m->n].shard = shard;
    m->at[m->n].from = from;
    m->at[m->n++].to = to;
}

static void find_moves(const struct msg_config_reply *a, const struct msg_config_reply *b,
                       struct moves *ret)
{
    ret->n = 0;
    for (uint32_t i = 0; i < a->n_owners && i < b->n_owners; i++)
        if (a->owners[i].gid != b->owners[i].gid)
            add_move(ret, i, a->owners[i].gid, b->owners[i].gid);
}

static void find_pending(const struct msg_config_reply *c, struct moves *ret)
{
    ret->n = 0;
    for (uint32_t i = 0; i < c->n_pending; i++) {
        const struct shard_from *p = &c->pending[i];
        add_move(ret, p->shard, p->gid, c->owners[p->shard].gid);
    }
}

static bool is_alike(const struct moves *m, unsigned a, unsigned b)
{
    return m->at[a].from == m->at[b].from && m->at[a].to == m->at[b].to;
}

/* "group 1 gives group 2 3 shards: 0-2" */
static void append_moves(const struct moves *m, const char *verb, GString *out)
{
    for (unsigned i = 0; i < m->n; i++) {
        struct shard_set s = {0};
        bool told = false;
        for (unsigned k = 0; k < i && !told; k++)
            told = is_alike(m, k, i);
        if (told)
            continue;
        for (unsigned k = i; k < m->n; k++)
            if (is_alike(m, k, i))
                shard_set_add(&s, m->at[k].shard);
        g_string_append_printf(out, "group %" PRIu32 " %s group %" PRIu32 " ", m->at[i].from, verb,
                               m->at[i].to);
        shard_set_text(&s, out);
        g_string_append_c(out, '\n');
    }
}

unsigned config_moving(const struct msg_config_reply *a, const struct msg_config_reply *b)
{
    struct moves m;
    find_moves(a, b, &m);
    return m.n;
}

void config_moves_text(const struct msg_config_reply *a, const struct msg_config_reply *b,
                       GString *out)
{
    struct moves m;
    find_moves(a, b, &m);
    append_moves(&m, "gives", out);
}

void config_kept_text(const struct msg_config_reply *a, const struct msg_config_reply *b,
                      GString *out)
{
    struct moves m;
    find_moves(b, a, &m);
    append_moves(&m, "does not give", out);
}

/* --- for people ------------------------------------------------------------------------------- */

static void append_group(const struct msg_config_reply *c, uint32_t gid, GString *out)
{
    struct shard_set s = {0};
    for (uint32_t i = 0; i < c->n_owners; i++)
        if (c->owners[i].gid == gid)
            shard_set_add(&s, i);
    g_string_append_printf(out, "group %" PRIu32 ": ", gid);
    shard_set_text(&s, out);
    g_string_append_c(out, '\n');
}

void config_text(const struct msg_config_reply *c, GString *out)
{
    struct moves m;
    find_pending(c, &m);
    g_string_append_printf(out, "configuration %" PRIu64 ": %" PRIu32 " shards, ", c->num,
                           c->n_owners);
    if (c->n_groups == 0) {
        g_string_append(out, "no group has joined\n");
        append_group(c, 0, out);
    } else {
        g_string_append_printf(out, "%" PRIu32 " group%s joined\n", c->n_groups,
                               c->n_groups == 1 ? " has" : "s have");
    }
    for (uint32_t i = 0; i < c->n_groups; i++)
        append_group(c, c->groups[i].gid, out);
    if (m.n > 0)
        g_string_append_printf(out, "%u shard%s still moving:\n", m.n, m.n == 1 ? " is" : "s are");
    append_moves(&m, "gives", out);
}

/* --- for programs ----------------------------------------------------------------------------- */

static void json_moves(const struct moves *m, const char *name, struct json *j)
{
    json_open(j, name, '[');
    for (unsigned i = 0; i < m->n; i++) {
        json_open(j, NULL, '{');
        json_number(j, "shard", m->at[i].shard);
        json_number(j, "from", m->at[i].from);
        json_number(j, "to", m->at[i].to);
        json_close(j, '}');
    }
    json_close(j, ']');
}

void config_moves_json(const struct msg_config_reply *a, const struct msg_config_reply *b,
                       struct json *j)
{
    struct moves m;
    find_moves(a, b, &m);
    json_moves(&m, "moves", j);
}

void config_json(const struct msg_config_reply *c, struct json *j)
{
    struct moves m;
    find_pending(c, &m);
    json_open(j, NULL, '{');
    json_number(j, "config", c->num);
    json_open(j, "groups", '[');
    for (uint32_t i = 0; i < c->n_groups; i++)
        json_number(j, NULL, c->groups[i].gid);
    json_close(j, ']');
    json_open(j, "owners", '[');
    for (uint32_t i = 0; i < c->n_owners; i++)
        json_number(j, NULL, c->owners[i].gid);
    json_close(j, ']');
    json_moves(&m, "moving", j);
    json_close(j, '}');
}
