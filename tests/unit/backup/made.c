/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/backup/made.h"

#include <string.h>
#include <unistd.h>
#include "cluster/base/codec.h"

struct bytes made_key(unsigned shard, unsigned key, uint8_t ret[3])
{
    put_be16(ret, (uint16_t)shard);
    ret[2] = (uint8_t)key;
    return bytes_of(ret, 3);
}

void made_put(struct made *m, unsigned shard, unsigned key, const char *value)
{
    struct made_row *r = &m->rows[shard][key];
    r->version = ++m->counter[shard];
    assert_true(strlen(value) <= sizeof(r->value));
    r->n = (uint8_t)strlen(value);
    memcpy(r->value, value, r->n);
}

void made_delete(struct made *m, unsigned shard, unsigned key)
{
    m->rows[shard][key].version = 0;
    m->counter[shard]++;
}

static struct backup_head head_of(struct made *m, const struct backup_head *base)
{
    struct backup_head h = {.level = 5, .cluster = 9, .shards = MADE_SHARDS};
    h.id = ++m->moments;
    h.time_ns = 1000000000 * h.id;
    memcpy(h.counter, m->counter, sizeof(m->counter));
    if (base) {
        h.base = base->id;
        h.base_time_ns = base->time_ns;
        memcpy(h.since, base->counter, sizeof(h.since));
    }
    return h;
}

void made_write(struct made *m, const struct backup_head *base, int fd, struct backup_head *ret)
{
    struct backup_head h = head_of(m, base);
    struct stream_writer *w = writer_create(fd, &h, t_key());
    for (unsigned s = 0; s < MADE_SHARDS; s++)
        for (unsigned k = 0; k < MADE_KEYS && head_has(&h, s); k++) {
            const struct made_row *r = &m->rows[s][k];
            uint8_t p[3];
            struct moment_row row = {.key = made_key(s, k, p), .version = r->version};
            row.is_lost = r->is_lost;
            if (r->version > h.since[s] && !r->is_lost)
                row.value = bytes_of(r->value, r->n);
            if (r->version)
                T_OK(writer_add(w, &row));
        }
    T_OK(writer_end(w));
    writer_destroy(w);
    *ret = h;
}

const char *made_file(struct made *m, const char *dir, const struct backup_head *base,
                      struct backup_head *ret)
{
    struct backup_dir *CLEANUP(backup_dir_close) s = NULL;
    struct errmsg msg = {""};
    char *name;
    int fd;
    T_OK_MSG(backup_dir_open(dir, t_key(), NULL, &s, &msg), &msg);
    T_OK_MSG(backup_dir_lock(s, &msg), &msg);
    T_OK_MSG(backup_dir_begin(s, &fd, &msg), &msg);
    made_write(m, base, fd, ret);
    T_OK_MSG(backup_dir_end(s, fd, ret, &name, &msg), &msg);
    close(fd);
    const char *path = t_path("", name) + 1;
    g_free(name);
    return path;
}

void made_same(const struct made *m, struct chain *c)
{
    struct errmsg msg = {""};
    struct moment_row row;
    for (unsigned s = 0; s < MADE_SHARDS; s++)
        for (unsigned k = 0; k < MADE_KEYS; k++) {
            const struct made_row *r = &m->rows[s][k];
            uint8_t p[3];
            if (!r->version)
                continue;
            T_OK_MSG(chain_next(c, &row, &msg), &msg);
            assert_true(bytes_eq(row.key, made_key(s, k, p)));
            assert_int_equal(row.version, r->version);
            assert_true(bytes_eq(row.value, bytes_of(r->value, r->n)));
        }
    assert_int_equal(chain_next(c, &row, &msg), 1);
}
