/* SPDX-License-Identifier: Apache-2.0 */
#include "cluster/backup/chain.h"

#include <string.h>
#include "cluster/base/codec.h"

/* A stream and the row where it stands. */
struct link {
    struct stream *s;
    struct moment_row row;
    bool begun, ended;
    bool given;     /* the row was handed out */
    bool damaged;   /* somewhere before the row */
    bool after_gap; /* right before it */
};

struct chain {
    unsigned n, shard;
    /* The fields below, except `links`, are used only after chain_skip_damage. */
    chain_damage_fn *on_damage;
    void *ctx;
    GArray *gaps; /* struct key_gap */
    struct arena gap_keys;
    bool in_gap; /* something was left out since the last row, whose key is: */
    size_t last_n;
    uint8_t last[KEY_MAX];

    struct link links[];
};

static void report_damage(struct chain *c, struct link *l, const struct errmsg *msg)
{
    l->damaged = true;
    c->on_damage(c->ctx, (unsigned)(l - c->links), msg->text);
}

static int advance(struct chain *c, struct link *l, struct errmsg *msg)
{
    int rc;
    l->after_gap = false;
    while ((rc = stream_next(l->s, &l->row, msg)) < 0 && c->on_damage) {
        l->after_gap = true;
        report_damage(c, l, msg);
    }
    l->begun = true;
    l->given = false;
    l->ended = rc == 1;
    return rc < 0 ? rc : 0;
}

/* --- life ------------------------------------------------------------------------------------- */

static int check_link(struct stream *upper, struct stream *lower, struct errmsg *msg)
{
    const struct backup_head *u = stream_head(upper), *l = lower ? stream_head(lower) : NULL;
    if (!l)
        return u->base == 0 ? 0
                            : errmsg_set(msg, -ERR_INVALID, "%s builds on a backup that is missing",
                                         stream_name(upper));
    if (u->base != l->id || u->cluster != l->cluster || u->shards != l->shards ||
        memcmp(u->since, l->counter, sizeof(u->since)) != 0)
        return errmsg_set(msg, -ERR_INVALID, "%s does not build on %s", stream_name(upper),
                          stream_name(lower));
    return 0;
}

int chain_create(struct stream **streams, unsigned n, struct chain **ret, struct errmsg *msg)
{
    struct chain *c = g_malloc0(sizeof(*c) + n * sizeof(c->links[0]));
    int err = 0;
    c->n = n;
    c->gaps = g_array_new(FALSE, FALSE, sizeof(struct key_gap));
    for (unsigned i = 0; i < n; i++)
        c->links[i].s = streams[i];
    for (unsigned i = 0; i < n && err == 0; i++)
        err = check_link(streams[i], i + 1 < n ? streams[i + 1] : NULL, msg);
    if (err < 0)
        chain_destroy(c);
    else
        *ret = c;
    return err;
}

void chain_destroy(struct chain *c)
{
    if (!c)
        return;
    for (unsigned i = 0; i < c->n; i++)
        stream_close(c->links[i].s);
    g_array_unref(c->gaps);
    arena_finish(&c->gap_keys);
    g_free(c);
}

void chain_skip_damage(struct chain *c, chain_damage_fn *on_damage, void *ctx)
{
    c->on_damage = on_damage;
    c->ctx = ctx;
}

const struct key_gap *chain_gaps(const struct chain *c, size_t *ret_n)
{
    *ret_n = c->gaps->len;
    return (const struct key_gap *)(const void *)c->gaps->data;
}

static struct key_gap *gap_at(const struct chain *c, unsigned i)
{
    return &g_array_index(c->gaps, struct key_gap, i);
}

/* The index of the first gap that ends after the key. */
static unsigned find_gap(const struct chain *c, struct bytes key)
{
    unsigned first = 0;
    for (unsigned end = c->gaps->len; first < end;) {
        unsigned middle = first + (end - first) / 2;
        if (bytes_cmp(gap_at(c, middle)->before, key) <= 0)
            first = middle + 1;
        else
            end = middle;
    }
    return first;
}

bool chain_in_gap(const struct chain *c, struct bytes key)
{
    unsigned i = find_gap(c, key);
    return i < c->gaps->len && bytes_cmp(gap_at(c, i)->after, key) < 0;
}

void chain_add_gap(struct chain *c, struct key_gap gap)
{
    unsigned i = find_gap(c, gap.after);
    gap.after = arena_copy(&c->gap_keys, gap.after);
    gap.before = arena_copy(&c->gap_keys, gap.before);
    while (i < c->gaps->len && bytes_cmp(gap_at(c, i)->after, gap.before) < 0) {
        if (bytes_cmp(gap_at(c, i)->after, gap.after) < 0)
            gap.after = gap_at(c, i)->after;
        if (bytes_cmp(gap_at(c, i)->before, gap.before) > 0)
            gap.before = gap_at(c, i)->before;
        g_array_remove_index(c->gaps, i);
    }
    g_array_insert_val(c->gaps, i, gap);
}

const struct backup_head *chain_head(const struct chain *c)
{
    return stream_head(c->links[0].s);
}

const struct stream *chain_stream(const struct chain *c, unsigned i)
{
    return i < c->n ? c->links[i].s : NULL;
}

/* --- rows ------------------------------------------------------------------------------------- */

/* The stream from `from` on that tells what the shard holds; c->n: none. */
static unsigned find_teller(const struct chain *c, unsigned from, unsigned shard)
{
    while (from < c->n && !head_has(stream_head(c->links[from].s), shard))
        from++;
    return from;
}

/* Stands on the first row at or behind the key. */
static int seek(struct chain *c, struct link *l, struct bytes key, struct errmsg *msg)
{
    int err = 0;
    while (err == 0 && !l->ended && (!l->begun || bytes_cmp(l->row.key, key) < 0))
        err = advance(c, l, msg);
    return err;
}

/* A row stays without its value, for the reason in msg. */
static int skip_value(struct chain *c, struct link *l, int err, const struct errmsg *msg)
{
    if (c->on_damage && !l->damaged)
        report_damage(c, l, msg);
    return c->on_damage ? 0 : err;
}

static int lacks_value(struct chain *c, struct link *l, unsigned upper, struct errmsg *msg)
{
    int err = errmsg_set(msg, -ERR_CORRUPT, "%s lacks a value that %s builds on", stream_name(l->s),
                         stream_name(c->links[upper].s));
    return skip_value(c, l, err, msg);
}

/* The value that link `upper` leaves out at the row where it stands. It stays without one if damage is
 * skipped, and has cost it. */
static int find_value(struct chain *c, unsigned upper, struct bytes *ret, struct errmsg *msg)
{
    const struct moment_row *want = &c->links[upper].row;
    unsigned shard = get_be16(want->key.p), i = upper;
    do {
        i = find_teller(c, i + 1, shard);
        struct link *l = &c->links[MIN(i, c->n - 1)];
        int err = i < c->n ? seek(c, l, want->key, msg) : 0;
        if (err < 0)
            return err;
        if (i == c->n || l->ended || !bytes_eq(l->row.key, want->key) ||
            l->row.version != want->version || l->row.source.n > 0 || l->row.is_lost)
            return lacks_value(c, l, upper, msg);
        *ret = l->row.value;
    } while (!ret->p);
    return 0;
}

/* The next row of the shard, from the stream that tells what it holds. 1: there is none. */
static int next_of_shard(struct chain *c, struct moment_row *ret, struct errmsg *msg)
{
    uint8_t prefix[2];
    unsigned i = find_teller(c, 0, c->shard);
    if (i == c->n)
        return 1;
    struct link *l = &c->links[i];
    put_be16(prefix, (uint16_t)c->shard);
    int err = l->given ? advance(c, l, msg) : 0;
    if (err == 0)
        err = seek(c, l, bytes_of(prefix, sizeof(prefix)), msg);
    c->in_gap |= l->after_gap;
    if (err < 0 || l->ended || get_be16(l->row.key.p) != c->shard)
        return err < 0 ? err : 1;
    l->given = true;
    *ret = l->row;
    if (ret->is_lost)
        return skip_value(c, l, stream_gap_error(l->s, msg), msg);
    return ret->value.p || ret->source.n > 0 ? 0 : find_value(c, i, &ret->value, msg);
}

/* Notes the key of the next row. If rows were left out before it, records that gap. */
static void end_gap(struct chain *c, struct bytes key)
{
    if (c->in_gap)
        chain_add_gap(c, (struct key_gap){bytes_of(c->last, c->last_n), key});
    c->in_gap = false;
    c->last_n = key.n;
    memcpy(c->last, key.p, key.n);
}

int chain_next(struct chain *c, struct moment_row *ret, struct errmsg *msg)
{
    while (c->shard < chain_head(c)->shards) {
        int rc = next_of_shard(c, ret, msg);
        if (rc < 0)
            return rc;
        if (rc == 1) {
            c->shard++;
        } else if (!ret->value.p && ret->source.n == 0) {
            c->in_gap = true;
        } else {
            ret->follows &= !c->in_gap;
            end_gap(c, ret->key);
            return 0;
        }
    }
    end_gap(c, bytes_str("\xff\xff"));
    /* What is left of the others is out of date, but damage in it is damage. */
    int err = 0;
    for (unsigned i = 0; i < c->n; i++)
        while (err == 0 && !c->links[i].ended)
            err = advance(c, &c->links[i], msg);
    return err < 0 ? err : 1;
}
