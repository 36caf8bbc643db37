/* SPDX-License-Identifier: Apache-2.0 */
/* The live tables, one after another, are a stream of records: u8 kind, then key and value as the
 * kind has them. */
#include "tests/lib/tables_mem.h"

#define TABLE_MIN      256
#define TABLES_AT_ONCE 8 /* that one checkpoint adds, at most */
#define TABLES_MAX     32

enum record { RECORD_PADDING, RECORD_PUT, RECORD_DELETE };

struct manifest {
    uint32_t first, next; /* the live tables are [first, next) */
};

static char *table_path(const char *dir, uint32_t number)
{
    return g_strdup_printf("%s/%06u.sst", dir, number);
}

static void write_file(struct store_files *fs, const char *path, struct bytes data)
{
    struct store_file *f;
    ASSERT(fs->create(fs, path, &f) == 0);
    ASSERT(fs->append(f, data) == 0 && fs->sync(f) == 0);
    fs->close(f);
}

static void write_manifest(struct store_files *fs, const char *dir, const struct manifest *m)
{
    g_autofree char *path = g_strconcat(dir, "/MANIFEST", NULL);
    write_file(fs, path, bytes_of(m, sizeof(*m)));
}

static int read_tables(struct store_files *fs, const char *dir, struct manifest *m,
                       struct enc *stream)
{
    g_autofree char *manifest = g_strconcat(dir, "/MANIFEST", NULL);
    g_autoptr(GArray) files = NULL;
    int err = fs->read(fs, manifest, m, sizeof(*m), 0);
    if (err == 0)
        err = fs->list(fs, dir, &files);
    for (uint32_t number = m->first; err == 0 && number < m->next; number++) {
        g_autofree char *path = table_path(dir, number);
        guint at;
        if (!file_list_find(files, strrchr(path, '/') + 1, &at))
            return -ERR_CORRUPT;
        const size_t size = (size_t)file_list_at(files, at)->size;
        err = fs->read(fs, path, enc_room(stream, size), size, 0);
    }
    return err;
}

static int replay(struct bytes stream, struct tree **ret)
{
    struct tree *state = NULL;
    struct dec d = dec_of(stream);
    while (d.n > 0) {
        const uint8_t kind = dec_u8(&d);
        if (kind == RECORD_PADDING)
            continue;
        const struct bytes key = dec_bytes(&d);
        const struct bytes value = kind == RECORD_PUT ? dec_bytes(&d) : BYTES_NONE;
        if (!dec_ok(&d) || kind > RECORD_DELETE) {
            tree_unref(state);
            return -ERR_CORRUPT;
        }
        state = kind == RECORD_PUT ? tree_put(state, key, value) : tree_delete(state, key);
    }
    *ret = state;
    return 0;
}

int tables_load(struct store_files *fs, const char *dir, struct tree **ret)
{
    CLEANUP(enc_finish) struct enc stream = {0};
    struct manifest m = {0};
    int err = read_tables(fs, dir, &m, &stream);
    return err < 0 ? err : replay(enc_view(&stream), ret);
}

static void put_changes(struct enc *e, const struct tree *from, const struct tree *to)
{
    struct tree_iter it;
    struct bytes key, value, other;
    tree_iter_init(&it, to, BYTES_NONE);
    while (tree_iter_next(&it, &key, &value)) {
        if (tree_get(from, key, &other) && bytes_eq(value, other))
            continue;
        enc_u8(e, RECORD_PUT);
        enc_bytes(e, key);
        enc_bytes(e, value);
    }
    tree_iter_finish(&it);
    tree_iter_init(&it, from, BYTES_NONE);
    while (tree_iter_next(&it, &key, &value)) {
        if (tree_get(to, key, &other))
            continue;
        enc_u8(e, RECORD_DELETE);
        enc_bytes(e, key);
    }
    tree_iter_finish(&it);
}

static void add_tables(struct store_files *fs, const char *dir, struct manifest *m,
                       struct enc *records)
{
    size_t size = TABLE_MIN;
    while (size * TABLES_AT_ONCE < records->n)
        size *= 2;
    while (records->n % TABLE_MIN != 0)
        enc_u8(records, RECORD_PADDING);
    for (size_t at = 0; at < records->n; at += size) {
        g_autofree char *path = table_path(dir, m->next++);
        write_file(fs, path, bytes_of(records->p + at, MIN(size, records->n - at)));
    }
}

static void remove_tables(struct store_files *fs, const char *dir, struct manifest *m)
{
    for (; m->first < m->next; m->first++) {
        g_autofree char *path = table_path(dir, m->first);
        ASSERT(fs->remove(fs, path) == 0);
    }
}

void tables_checkpoint(struct store_files *fs, const char *store_dir, const struct tree *state,
                       const char *checkpoint_dir)
{
    CLEANUP(enc_finish) struct enc stream = {0};
    CLEANUP(enc_finish) struct enc records = {0};
    struct manifest m = {.first = 1, .next = 1};
    struct tree *before = NULL;
    ASSERT(fs->make_dir(fs, store_dir) == 0 && fs->make_dir(fs, checkpoint_dir) == 0);
    int err = read_tables(fs, store_dir, &m, &stream);
    ASSERT(err == 0 || err == -ERR_NOT_FOUND);
    if (m.next - m.first > TABLES_MAX || stream.n > 2 * tree_bytes(state) + 8 * TABLE_MIN)
        remove_tables(fs, store_dir, &m);
    else
        ASSERT(replay(enc_view(&stream), &before) == 0);
    put_changes(&records, before, state);
    tree_unref(before);
    add_tables(fs, store_dir, &m, &records);
    write_manifest(fs, store_dir, &m);
    write_manifest(fs, checkpoint_dir, &m);
    for (uint32_t number = m.first; number < m.next; number++) {
        g_autofree char *from = table_path(store_dir, number);
        g_autofree char *to = table_path(checkpoint_dir, number);
        ASSERT(fs->link(fs, from, to) == 0);
    }
}
