/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a stopped node's replica: what was applied, its sessions, its shards and keys. */
#include <inttypes.h>
#include "cluster/ctl/placement/config_text.h"
#include "cluster/ctl/dump/dump.h"
#include "cluster/ctl/dump/dump_own.h"
#include "cluster/base/text/json.h"
#include "cluster/base/text/key_text.h"
#include "cluster/kv/value.h"
#include "cluster/kv/shard/shards.h"
#include "cluster/store/state/store.h"

#define SHOWN_VALUE_MAX 64
#define SHARD_NUMBERS   65536u

struct shard_sum {
    uint64_t counter, keys, bytes, results, others;
    /* Its owner, if the group's own records name it. */
    bool told;
    enum shard_state state;
    uint64_t config;
    uint32_t peer;
};

struct state_dump {
    const struct dump_options *o;
    FILE *out;
    struct store *store;
    struct arena arena;
    struct shard_sum *shards; /* by number */
    uint64_t n_damaged;
};

/* --- lines ------------------------------------------------------------------------------------ */

static char *time_text(uint64_t ns)
{
    GString *s = g_string_new(NULL);
    append_time(s, ns);
    return g_string_free(s, FALSE);
}

static void damaged(struct state_dump *d, struct bytes key, const char *what)
{
    g_autoptr(GString) text = g_string_new(NULL);
    escape_bytes(text, key);
    d->n_damaged++;
    if (d->o->json) {
        struct json j;
        json_line_begin(&j, "damage");
        json_string(&j, "row", text->str);
        json_string(&j, "text", what);
        json_line_end(&j, d->out);
        return;
    }
    fprintf(d->out, "DAMAGE: row %s: %s\n", text->str, what);
}

/* --- the group's own records ------------------------------------------------------------------ */

static int tell_head(struct state_dump *d, struct errmsg *msg)
{
    struct bytes format, applied;
    const struct store_ops *ops = d->store->ops;
    int err = ops->get(d->store, NULL, layout_format_key(&d->arena), &d->arena, &format);
    if (err == 0)
        err = ops->get(d->store, NULL, layout_applied_key(&d->arena), &d->arena, &applied);
    if (err == -ERR_NOT_FOUND) {
        fputs(d->o->json ? "" : "nothing was applied and flushed yet\n", d->out);
        return 0;
    }
    if (err < 0)
        return errmsg_set(msg, err, "read its records: %s", err_text(err));
    if (format.n >= 4 && get_le32(format.p) > LAYOUT_FORMAT)
        return errmsg_set(msg, -ERR_FORMAT,
                          "its state has format %" PRIu32 ", this version of raftfs knows up to %d",
                          get_le32(format.p), LAYOUT_FORMAT);
    if (format.n != 10 || applied.n != 24) {
        damaged(d, BYTES_NONE, "the records of format and applied index are not as they should be");
        return 0;
    }
    uint32_t gid = get_le32(format.p + 4);
    unsigned shards = format.p[8] | (unsigned)format.p[9] << 8;
    g_autofree char *time = time_text(get_le64(applied.p + 16));
    if (d->o->json) {
        struct json j;
        json_line_begin(&j, "state");
        json_number(&j, "format", get_le32(format.p));
        json_number(&j, "gid", gid);
        json_number(&j, "shards", shards);
        json_number(&j, "applied", get_le64(applied.p));
        json_number(&j, "term", get_le64(applied.p + 8));
        json_string(&j, "time", time);
        json_line_end(&j, d->out);
        return 0;
    }
    fprintf(d->out,
            "group %" PRIu32 " of %u shards, format %" PRIu32 "\napplied index=%" PRIu64
            " term=%" PRIu64 " time=%s\n",
            gid, shards, get_le32(format.p), get_le64(applied.p), get_le64(applied.p + 8), time);
    return 0;
}

static void tell_session(struct state_dump *d, struct bytes key, struct bytes value)
{
    uint64_t client;
    if (layout_id64(key, &client) < 0 || value.n < 16) {
        damaged(d, key, "not a session");
        return;
    }
    g_autoptr(GString) name = g_string_new(NULL);
    g_autofree char *opened = time_text(get_le64(value.p + 8));
    escape_bytes(name, bytes_of(value.p + 16, value.n - 16));
    if (d->o->json) {
        struct json j;
        json_line_begin(&j, "session");
        json_number(&j, "client", client);
        json_string(&j, "opened", opened);
        json_string(&j, "name", name->str);
        json_line_end(&j, d->out);
        return;
    }
    fprintf(d->out, "session client=%" PRIu64 " opened=%s name=%s\n", client, opened, name->str);
}

static void tell_group(struct state_dump *d, struct bytes key, struct bytes value)
{
    uint32_t gid;
    if (layout_id32(key, &gid) < 0 || value.n < 9 || value.n != 9 + 4u * value.p[8]) {
        damaged(d, key, "not a group");
        return;
    }
    struct json j;
    g_autoptr(GString) names = g_string_new(NULL);
    json_line_begin(&j, "group");
    json_number(&j, "gid", gid);
    json_number(&j, "index", get_le64(value.p));
    json_open(&j, "first_members", '[');
    for (unsigned i = 0; i < value.p[8]; i++) {
        uint32_t id = get_le32(value.p + 9 + 4u * i);
        json_number(&j, NULL, id);
        g_string_append_printf(names, "%sn%" PRIu32, i ? "," : "", id);
    }
    json_close(&j, ']');
    if (d->o->json) {
        json_line_end(&j, d->out);
        return;
    }
    json_finish(&j);
    fprintf(d->out, "group %" PRIu32 " made index=%" PRIu64 " first_members=%s\n", gid,
            get_le64(value.p), names->str);
}

/* The rows that dump_own.h puts into words. */
static void tell_own(struct state_dump *d, struct bytes key, struct bytes value)
{
    g_autoptr(GString) text = g_string_new(NULL);
    const char *is = own_row_text(text, key, value);
    if (!is) {
        damaged(d, key, "not what its table holds");
    } else if (d->o->json) {
        struct json j;
        json_line_begin(&j, is);
        json_string(&j, "says", text->str);
        json_line_end(&j, d->out);
    } else {
        fprintf(d->out, "%s\n", text->str);
    }
}

/* --- ownership -------------------------------------------------------------------------------- */

static void see_owner(struct state_dump *d, struct bytes key, struct bytes value)
{
    unsigned shard;
    if (layout_shard_shard(key, &shard) < 0 || shard >= SHARDS_MAX || value.n < 13 ||
        value.p[0] > SHARD_STAGING) {
        damaged(d, key, "does not say which group owns a shard");
        return;
    }
    struct shard_sum *s = &d->shards[shard];
    s->told = true;
    s->state = (enum shard_state)value.p[0];
    s->config = get_le64(value.p + 1);
    s->peer = get_le32(value.p + 9);
}

static void tell_owned(const struct state_dump *d, const struct shard_sum *like,
                       const struct shard_set *set)
{
    static const char *const names[] = {
        [SHARD_FOREIGN] = "foreign", [SHARD_OWNED] = "owned",   [SHARD_MOVING] = "moving",
        [SHARD_CLOSING] = "closing", [SHARD_FROZEN] = "frozen", [SHARD_DELETING] = "deleting",
        [SHARD_STAGING] = "staging",
    };
    if (d->o->json) {
        struct json j;
        json_line_begin(&j, "ownership");
        json_string(&j, "state", names[like->state]);
        json_number(&j, "config", like->config);
        json_number(&j, "peer", like->peer);
        json_open(&j, "shards", '[');
        for (unsigned i = 0; i < SHARDS_MAX; i++)
            if (set->in[i])
                json_number(&j, NULL, i);
        json_close(&j, ']');
        json_line_end(&j, d->out);
        return;
    }
    g_autoptr(GString) text = g_string_new(NULL);
    shard_set_text(set, text);
    fprintf(d->out, "%s config=%" PRIu64 " peer=%" PRIu32 " %s\n", names[like->state], like->config,
            like->peer, text->str);
}

/* Prints one line for all shards that have the same state and owner. */
static void tell_ownership(struct state_dump *d)
{
    for (unsigned i = 0; i < SHARDS_MAX; i++) {
        const struct shard_sum like = d->shards[i];
        struct shard_set set = {0};
        for (unsigned k = i; like.told && k < SHARDS_MAX; k++) {
            struct shard_sum *s = &d->shards[k];
            if (!s->told || s->state != like.state || s->config != like.config ||
                s->peer != like.peer)
                continue;
            shard_set_add(&set, k);
            s->told = false;
        }
        if (set.n > 0)
            tell_owned(d, &like, &set);
    }
}

/* --- rows ------------------------------------------------------------------------------------- */

static void count_data(struct state_dump *d, struct shard_sum *s, struct bytes key,
                       struct bytes value)
{
    struct value v;
    if (value_decode(value, &v) < 0) {
        damaged(d, key, "not a value");
        return;
    }
    s->keys++;
    s->bytes += value_size(&v);
}

static void see_row(struct state_dump *d, struct bytes key, struct bytes value)
{
    if (key.n < 3) {
        damaged(d, key, "a key without shard and table");
        return;
    }
    unsigned shard = layout_shard(key);
    struct shard_sum *s = &d->shards[shard];
    if (key.p[2] == TABLE_DATA)
        count_data(d, s, key, value);
    else if (key.p[2] == TABLE_RESULT)
        s->results++;
    else if (key.p[2] == TABLE_META && shard != GROUP_SHARD && key.n == 3 && value.n == 8)
        s->counter = get_le64(value.p);
    else if (key.p[2] == TABLE_META && shard != GROUP_SHARD && key.n == 3)
        damaged(d, key, "not a counter");
    else if (key.p[2] == TABLE_SESSION && shard == GROUP_SHARD)
        tell_session(d, key, value);
    else if (key.p[2] == TABLE_GROUP && shard == GROUP_SHARD)
        tell_group(d, key, value);
    else if (key.p[2] == TABLE_SHARD && shard == GROUP_SHARD)
        see_owner(d, key, value);
    else if (own_row_known(key))
        tell_own(d, key, value);
    else if (shard != GROUP_SHARD)
        s->others++;
}

/* Goes on past a large value that cannot be read; its p is NULL. */
static bool next_row(struct state_dump *d, struct store_iter *it, struct bytes *ret_key,
                     struct bytes *ret_value)
{
    if (d->store->ops->iter_next(it, ret_key, ret_value))
        return true;
    ret_value->p = NULL;
    return d->store->ops->iter_skip(it, true, ret_key, &ret_value->n);
}

static bool is_unreadable(struct bytes value)
{
    return !value.p && value.n > 0;
}

static int see_all(struct state_dump *d, struct errmsg *msg)
{
    const struct store_ops *ops = d->store->ops;
    struct bytes key, value;
    struct store_iter *it = ops->iter_open(d->store, NULL, BYTES_NONE, BYTES_NONE);
    while (next_row(d, it, &key, &value)) {
        if (is_unreadable(value))
            damaged(d, key, "its value cannot be read");
        else
            see_row(d, key, value);
    }
    int err = ops->iter_close(it);
    return err < 0 ? errmsg_set(msg, err, "read its rows: %s", err_text(err)) : 0;
}

/* --- shards and keys -------------------------------------------------------------------------- */

static int get_body(struct state_dump *d, unsigned shard, const struct value *v, struct bytes *ret)
{
    struct bytes key = layout_body_key(&d->arena, shard, value_body_name(v));
    return value_check_body(value_size(v), d->store->ops->get(d->store, NULL, key, &d->arena, ret),
                            ret);
}

static void tell_key(struct state_dump *d, struct bytes internal, struct bytes value)
{
    struct value v;
    if (is_unreadable(value) || value_decode(value, &v) < 0)
        return; /* told already */
    arena_reset(&d->arena);
    struct bytes data = v.apart ? BYTES_NONE : v.data;
    if (v.apart && d->o->values && get_body(d, layout_shard(internal), &v, &data) < 0) {
        damaged(d, internal, "its body cannot be read");
        return;
    }
    g_autoptr(GString) key = g_string_new(NULL);
    g_autoptr(GString) shown = g_string_new(NULL);
    escape_key(key, layout_client_key(&d->arena, internal));
    const size_t max = d->o->whole ? data.n : SHOWN_VALUE_MAX;
    escape_bytes(shown, bytes_of(data.p, MIN(data.n, max)));
    if (d->o->json) {
        struct json j;
        json_line_begin(&j, "key");
        json_string(&j, "key", key->str);
        json_number(&j, "version", v.version);
        json_number(&j, "length", value_size(&v));
        if (d->o->values)
            json_string(&j, "value", shown->str);
        json_line_end(&j, d->out);
        return;
    }
    fprintf(d->out, "  %s version=%" PRIu64 " length=%zu", key->str, v.version, value_size(&v));
    if (d->o->values)
        fprintf(d->out, " value=%s%s", shown->str, data.n > max ? "..." : "");
    fputc('\n', d->out);
}

static int tell_keys(struct state_dump *d, unsigned shard, struct errmsg *msg)
{
    const struct store_ops *ops = d->store->ops;
    const uint8_t lo[3] = {(uint8_t)(shard >> 8), (uint8_t)shard, TABLE_DATA};
    const uint8_t hi[3] = {lo[0], lo[1], TABLE_DATA + 1};
    struct bytes key, value;
    struct store_iter *it =
        ops->iter_open(d->store, NULL, bytes_of(lo, sizeof(lo)), bytes_of(hi, sizeof(hi)));
    while (next_row(d, it, &key, &value))
        tell_key(d, key, value);
    int err = ops->iter_close(it);
    return err < 0 ? errmsg_set(msg, err, "read its rows: %s", err_text(err)) : 0;
}

static void tell_shard(const struct state_dump *d, unsigned shard)
{
    const struct shard_sum *s = &d->shards[shard];
    if (d->o->json) {
        struct json j;
        json_line_begin(&j, "shard");
        json_number(&j, "shard", shard);
        json_number(&j, "counter", s->counter);
        json_number(&j, "keys", s->keys);
        json_number(&j, "bytes", s->bytes);
        json_number(&j, "result_rows", s->results);
        json_number(&j, "other_rows", s->others);
        json_line_end(&j, d->out);
        return;
    }
    fprintf(d->out,
            "shard %u: counter=%" PRIu64 " keys=%" PRIu64 " bytes=%" PRIu64 " result_rows=%" PRIu64,
            shard, s->counter, s->keys, s->bytes, s->results);
    if (s->others > 0)
        fprintf(d->out, " other_rows=%" PRIu64, s->others);
    fputc('\n', d->out);
}

static int tell_shards(struct state_dump *d, struct errmsg *msg)
{
    int err = 0;
    for (unsigned i = 0; err == 0 && i < GROUP_SHARD; i++) {
        const struct shard_sum *s = &d->shards[i];
        bool empty = !s->counter && !s->keys && !s->results && !s->others;
        if (d->o->shard >= 0 ? (unsigned)d->o->shard != i : empty)
            continue;
        tell_shard(d, i);
        if (d->o->keys)
            err = tell_keys(d, i, msg);
    }
    return err;
}

int dump_state(const char *dir, const struct dump_options *o, FILE *out, struct errmsg *msg)
{
    struct state_dump d = {.o = o, .out = out};
    int err = store_rocks_open_read(dir, &d.store, msg);
    if (err < 0)
        return err;
    d.shards = g_new0(struct shard_sum, SHARD_NUMBERS);
    err = tell_head(&d, msg);
    if (err == 0)
        err = see_all(&d, msg);
    if (err == 0)
        tell_ownership(&d);
    if (err == 0)
        err = tell_shards(&d, msg);
    if (err < 0)
        errmsg_prefix(msg, err, "state in %s", dir);
    else if (d.n_damaged > 0)
        err = errmsg_set(msg, -ERR_CORRUPT, "the state in %s is damaged: %" PRIu64 " bad rows", dir,
                         d.n_damaged);
    g_free(d.shards);
    arena_finish(&d.arena);
    d.store->ops->close(d.store);
    return err;
}
