/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/join.h"

#include <string.h>
#include "mr/task/builtin/aggregate.h"
#include "mr/task/builtin/row_text.h"

#define LEFT_BYTES MIB(64) /* of one key */

/* --- writing columns -------------------------------------------------------------------------- */

void join_output_init(struct join_output *o, const struct spec *s, const struct headings *h,
                      struct outbuf *out)
{
    *o = (struct join_output){.spec = s, .out = out};
    for (unsigned side = 0; side < JOIN_SIDES && spec_joins_columns(s); side++)
        o->values[side] = spec_join_writes(s, side) ? headings_values(h, s, side) : 0;
}

void join_output_finish(struct join_output *o)
{
    enc_finish(&o->padded);
}

void join_output_alone(struct join_output *o, enum join_side side, struct bytes flat_key,
                       struct bytes text)
{
    o->padded.n = 0;
    if (side == JOIN_LEFT)
        enc_raw(&o->padded, text.p, text.n);
    else
        row_text_append_flat(o->spec, flat_key, &o->padded);
    for (unsigned i = 0; i < o->values[!side]; i++)
        enc_u8(&o->padded, (uint8_t)o->spec->sep);
    bool more = side == JOIN_RIGHT && o->values[JOIN_RIGHT];
    if (!more && !o->padded.n && o->spec->records.kind == FORMAT_CSV) /* not a blank line */
        enc_raw(&o->padded, "\"\"", 2);
    outbuf_record(o->out, &(struct record){enc_view(&o->padded), more ? text : BYTES_NONE, more},
                  o->spec->sep);
}

bool join_key_is_null(struct bytes flat_key)
{
    uint8_t before = CSV_FLAT;
    for (size_t i = 0; i < flat_key.n; before = flat_key.p[i++])
        if (before == CSV_FLAT && flat_key.p[i] == CSV_FLAT)
            return true;
    return before == CSV_FLAT;
}

/* --- reducing --------------------------------------------------------------------------------- */

struct join {
    const struct spec *spec;
    struct join_output out;
    bool columns;
    struct enc key;  /* what the present one is sorted by */
    struct enc left; /* its left records, each with its length */
    size_t left_bytes;
    bool paired, null_key;
};

static struct bytes flat_key(const struct join *j)
{
    return bytes_of(j->key.p, j->key.n - 1);
}

static void put_alone(struct join *j, enum join_side side, struct bytes text)
{
    if (!j->spec->reduce.alone[side])
        return;
    if (j->columns)
        join_output_alone(&j->out, side, flat_key(j), text);
    else
        outbuf_record(j->out.out, &(struct record){.key = text}, j->spec->sep);
}

static void end_key(struct join *j)
{
    for (struct dec d = dec_of(enc_view(&j->left)); d.n && !j->paired;)
        put_alone(j, JOIN_LEFT, dec_bytes(&d));
    j->left.n = j->left_bytes = 0;
    j->paired = false;
}

static int take_left(struct join *j, struct bytes line, struct errmsg *msg)
{
    j->left_bytes += line.n;
    if (j->left_bytes <= LEFT_BYTES) {
        enc_bytes(&j->left, line);
        return 0;
    }
    char *key =
        excerpt(j->columns ? flat_key(j) : record_of_line(line.p, line.n, j->spec->sep).key);
    errmsg_set(msg, -ERR_TOO_BIG,
               "@join: key \"%s\" has more than %d MiB in the first input (put another one first)",
               key, (int)(LEFT_BYTES >> 20));
    g_free(key);
    return -ERR_TOO_BIG;
}

/* A pair has the key only once. */
static void take_right(struct join *j, struct bytes text)
{
    struct record pair = {.value = text, .has_value = j->out.values[JOIN_RIGHT] > 0};
    if (!j->columns)
        pair = record_of_line(text.p, text.n, j->spec->sep);
    j->paired = true;
    if (!j->left.n)
        put_alone(j, JOIN_RIGHT, text);
    for (struct dec d = dec_of(enc_view(&j->left)); d.n && !j->spec->reduce.no_pairs;) {
        pair.key = dec_bytes(&d);
        outbuf_record(j->out.out, &pair, j->spec->sep);
    }
}

static int take(struct join *j, const struct record *r, struct errmsg *msg)
{
    if (r->key.n < 2 || r->key.p[r->key.n - 1] >= JOIN_SIDES)
        return errmsg_set(msg, -ERR_CORRUPT, "merging: %s", err_text(-ERR_CORRUPT));
    struct bytes key = bytes_of(r->key.p, r->key.n - 1);
    enum join_side side = r->key.p[key.n];
    if (!bytes_eq(key, enc_view(&j->key))) {
        end_key(j);
        j->key.n = 0;
        enc_raw(&j->key, key.p, key.n);
        j->null_key = j->columns && join_key_is_null(bytes_of(key.p, key.n - 1));
    }
    if (j->null_key)
        put_alone(j, side, r->value);
    else if (side == JOIN_LEFT)
        return take_left(j, r->value, msg);
    else
        take_right(j, r->value);
    return 0;
}

int join_reduce(const struct spec *s, const struct headings *h, struct merge *m, struct outbuf *out,
                uint64_t *ret_records, struct errmsg *msg)
{
    struct join j = {.spec = s, .columns = spec_joins_columns(s)};
    struct record r;
    uint64_t records = 0;
    int rc, bad = 0;
    join_output_init(&j.out, s, h, out);
    for (; (rc = merge_next(m, &r)) > 0 && !bad && !out->error; records++)
        bad = take(&j, &r, msg);
    end_key(&j);
    join_output_finish(&j.out);
    enc_finish(&j.key);
    enc_finish(&j.left);
    *ret_records = records;
    return rc < 0 ? errmsg_set(msg, rc, "merging: %s", err_text(rc)) : bad;
}
