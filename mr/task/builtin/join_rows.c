/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/join_rows.h"

#include "mr/task/builtin/row_text.h"

void join_rows_init(struct join_rows *j, const struct spec *s, const struct headings *h,
                    struct collector *collector, struct outbuf *out)
{
    *j = (struct join_rows){.collector = collector};
    join_output_init(&j->out, s, h, out);
}

void join_rows_finish(struct join_rows *j)
{
    join_output_finish(&j->out);
    join_table_finish(&j->table);
    enc_finish(&j->keys);
    enc_finish(&j->text);
}

void join_rows_begin_file(struct join_rows *j, enum join_side side)
{
    j->side = side;
    if (!j->has_small)
        j->small = side;
    j->has_small = true;
}

uint64_t join_rows_null_keys(const struct join_rows *j, bool first_task)
{
    return j->null_keys[!j->small] + (j->collector || first_task ? j->null_keys[j->small] : 0);
}

/* Sets ret[i] to the sort key of row i (join.h). */
static void make_keys(struct join_rows *j, const struct rows *rows, struct bytes *ret)
{
    j->keys.n = 0;
    for (size_t i = 0; i < rows->n; i++) {
        const struct bytes *row = rows->fields + i * rows->width;
        size_t start = j->keys.n;
        for (unsigned k = 0; k < rows->keys; k++) {
            enc_raw(&j->keys, row[k].p, row[k].n);
            enc_u8(&j->keys, CSV_FLAT);
        }
        enc_u8(&j->keys, (uint8_t)j->side);
        ret[i].n = j->keys.n - start;
    }
    for (size_t i = 0, at = 0; i < rows->n; at += ret[i++].n)
        ret[i].p = j->keys.p + at;
}

static struct bytes flat_key(struct bytes sort_key)
{
    return bytes_of(sort_key.p, sort_key.n - 2);
}

static bool is_null(struct join_rows *j, const struct rows *rows, size_t i)
{
    bool null = false;
    for (unsigned k = 0; k < rows->keys; k++)
        null |= !rows->fields[i * rows->width + k].n;
    j->null_keys[j->side] += null;
    return null;
}

/* What the result has of a row. */
static struct bytes text_of(struct join_rows *j, const struct rows *rows, size_t i)
{
    unsigned from = j->side == JOIN_LEFT ? 0 : rows->keys;
    j->text.n = 0;
    if (spec_join_writes(j->out.spec, j->side))
        row_text_append(j->out.spec, rows->fields + i * rows->width + from, rows->width - from,
                        &j->text);
    return enc_view(&j->text);
}

static int shuffle(struct join_rows *j, const struct rows *rows, const struct bytes *keys,
                   struct errmsg *msg)
{
    int rc = 0;
    for (size_t i = 0; i < rows->n && rc == 0; i++) {
        if (is_null(j, rows, i) && !j->out.spec->reduce.alone[j->side])
            continue;
        const struct record r = {keys[i], text_of(j, rows, i), true};
        rc = r.key.n + r.value.n > 2 * RECORD_MAX
                 ? errmsg_set(msg, -ERR_TOO_BIG, "@join: a row is too long")
                 : collect_hashed(j->collector, &r, mr_hash(r.key.p, r.key.n - 1), msg);
    }
    return rc;
}

static int add_to_table(struct join_rows *j, const struct rows *rows, const struct bytes *keys,
                        struct errmsg *msg)
{
    for (size_t i = 0; i < rows->n; i++)
        if (!is_null(j, rows, i) &&
            !join_table_add(&j->table, flat_key(keys[i]), text_of(j, rows, i),
                            j->out.spec->memory / 4 * 3))
            return errmsg_set(msg, -ERR_TOO_BIG,
                              "@join: the smaller input does not fit into memory (raise memory, or "
                              "set reduces)");
    return 0;
}

static void look_up(struct join_rows *j, const struct rows *rows, struct bytes *keys)
{
    const struct spec_command *c = &j->out.spec->reduce;
    join_row found[ROWS_MAX];
    for (size_t i = 0; i < rows->n; i++)
        keys[i] = flat_key(keys[i]);
    join_table_find(&j->table, keys, rows->n, found);
    for (size_t i = 0; i < rows->n; i++) {
        if (!found[i])
            (void)is_null(j, rows, i); /* counts it */
        if (found[i] ? c->no_pairs : !c->alone[j->side])
            continue;
        struct bytes text = text_of(j, rows, i);
        if (!found[i])
            join_output_alone(&j->out, j->side, keys[i], text);
        while (found[i]) {
            struct bytes other = join_table_next(&j->table, &found[i]);
            bool left = j->side == JOIN_LEFT;
            join_output_pair(&j->out, left ? text : other, left ? other : text);
        }
    }
}

int join_rows_put(struct join_rows *j, const struct rows *rows, struct errmsg *msg)
{
    struct bytes keys[ROWS_MAX];
    make_keys(j, rows, keys);
    if (j->collector)
        return shuffle(j, rows, keys, msg);
    if (j->side == j->small)
        return add_to_table(j, rows, keys, msg);
    look_up(j, rows, keys);
    return 0;
}
