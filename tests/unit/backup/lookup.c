/* SPDX-License-Identifier: Apache-2.0 */
/* Reading backups by key: random chains, with and without damage or forgery, and values that look like sections. */
#include <string.h>
#include "tests/unit/backup/sections.h"

#define SHARDS    4 /* the last one is never written */
#define KEYS      24
#define FILES     6
#define VALUE     40
#define KEY_BYTES 3

struct cell {
    uint64_t version; /* 0: absent */
    uint64_t body;    /* decides the value; clones have the same */
    bool was_copy;    /* in the last backup that has its shard */
    bool is_lost;
};

struct history {
    struct rng rng;
    struct cell cells[SHARDS][KEYS];
    struct backup_head head; /* of the next backup */
    unsigned n;
    struct enc files[FILES];      /* the oldest first */
    const struct backup_key *key; /* of all of them; or NULL */
};

static void history_finish_p(struct history *h)
{
    for (unsigned i = 0; i < FILES; i++)
        enc_finish(&h->files[i]);
}

#define KEY_OF(shard, key) bytes_of((uint8_t[]){0, (uint8_t)(shard), (uint8_t)(key)}, KEY_BYTES)

static struct bytes value_of(const struct cell *c)
{
    static uint8_t value[VALUE];
    for (unsigned i = 0; i < VALUE; i += 8)
        put_le64(value + i, c->body);
    return bytes_of(value, c->body % VALUE);
}

/* --- making chains --- */

static void change_shard(struct history *h, unsigned shard)
{
    for (uint64_t n = rng_below(&h->rng, h->n ? KEYS / 2 : KEYS * 2) + 1; n > 0; n--) {
        struct cell *c = &h->cells[shard][rng_below(&h->rng, KEYS)];
        const struct cell other = h->cells[shard][rng_below(&h->rng, KEYS)];
        const uint64_t version = ++h->head.counter[shard];
        c->body = other.version && rng_below(&h->rng, 2) ? other.body : rng_next(&h->rng);
        c->version = rng_below(&h->rng, 4) ? version : 0;
    }
}

/* Of the keys that share a value, the oldest one has it. */
static unsigned source_of(const struct cell cells[KEYS], unsigned key)
{
    for (unsigned k = 0; k < KEYS; k++)
        if (cells[k].version && cells[k].body == cells[key].body &&
            cells[k].version < cells[key].version)
            key = k;
    return key;
}

static void save_cell(struct history *h, unsigned shard, unsigned key, struct enc *rows,
                      struct backup_totals *totals)
{
    struct cell *c = &h->cells[shard][key];
    const unsigned source = source_of(h->cells[shard], key);
    struct moment_row row = {.key = KEY_OF(shard, key),
                             .version = c->version,
                             .source = source != key ? KEY_OF(shard, source) : BYTES_NONE,
                             .is_lost = c->is_lost};
    if (source == key && !c->is_lost && (c->version > h->head.since[shard] || c->was_copy))
        row.value = value_of(c);
    c->was_copy = source != key;
    append_row(rows, &row);
    totals->rows++;
    totals->values += row.value.p != NULL;
    totals->bytes += row.value.n;
    totals->lost += row.is_lost;
}

static void save(struct history *h)
{
    struct enc *file = &h->files[h->n++], rows CLEANUP(enc_finish) = {0};
    struct section section = {.kind = 'R'};
    struct backup_totals totals = {0};

    h->head.base = h->head.id++;
    append_head(file, &h->head);
    for (unsigned i = 0; i < SHARDS * KEYS; i++) {
        if (head_has(&h->head, i / KEYS) && h->cells[i / KEYS][i % KEYS].version)
            save_cell(h, i / KEYS, i % KEYS, &rows, &totals);
        if (rows.n == 0 || (rng_below(&h->rng, 4) && i + 1 < SHARDS * KEYS))
            continue;
        section.number++;
        section.packed = rng_below(&h->rng, 2);
        append_section(file, h->head.id, section, enc_view(&rows));
        enc_reset(&rows);
    }
    append_end(file, h->head.id, section.number + 1, totals);
    memcpy(h->head.since, h->head.counter, sizeof(h->head.since));
}

static struct history empty_history(uint64_t seed)
{
    struct history h = {.head = {.level = 7, .shards = SHARDS, .shares = {true, true, true}}};
    rng_seed(&h.rng, seed);
    return h;
}

static struct history random_history(uint64_t seed, unsigned files)
{
    struct history h = empty_history(seed);
    while (h.n < files) {
        for (unsigned shard = 0; shard < SHARDS - 1; shard++)
            if (rng_below(&h.rng, 4))
                change_shard(&h, shard);
        save(&h);
    }
    return h;
}

static struct history encrypted_history(uint64_t seed, unsigned files)
{
    struct history h = random_history(seed, files);
    h.key = t_known_key();
    for (unsigned i = 0; i < files; i++)
        encrypt_file(&h.files[i], i + 1, h.key);
    return h;
}

/* --- reading them --- */

static struct chain *chain_of(const struct enc *files, unsigned n, const struct backup_key *key)
{
    struct stream *streams[FILES];
    struct errmsg msg = {""};
    struct chain *chain = NULL;
    for (unsigned i = 0; i < n; i++)
        T_OK_MSG(
            stream_open("file", memory_file(enc_view(&files[n - 1 - i])), key, &streams[i], &msg),
            &msg);
    T_OK_MSG(chain_create(streams, n, &chain, &msg), &msg);
    return chain;
}

/* Its cache holds anything from no section to all. */
static struct backup_lookup *lookup_of(struct history *h)
{
    const size_t row_bytes = (size_t)64 << rng_below(&h->rng, 10);
    const size_t probe_bytes = (size_t)64 << rng_below(&h->rng, 10);
    return backup_lookup_create(chain_of(h->files, h->n, h->key),
                                (struct seek_limits){row_bytes, probe_bytes});
}

/* False: it has met damage. */
static bool try_read(struct backup_lookup *l, struct kv_read read, struct arena *a,
                     struct kv_result *ret)
{
    struct errmsg msg = {""};
    int err = backup_lookup_read(l, &read, a, ret, &msg);
    assert_true(err == 0 || (err == -ERR_CORRUPT && g_str_has_prefix(msg.text, "file ")));
    return err == 0;
}

static bool check_get(struct history *h, struct backup_lookup *l, unsigned shard, unsigned key)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const struct cell *c = &h->cells[shard][key];
    struct kv_read read = {.op = KV_GET, .key = KEY_OF(shard, key)};
    struct kv_result r;
    read.off = rng_below(&h->rng, 8);
    read.len = rng_below(&h->rng, VALUE);
    if (!try_read(l, read, &a, &r))
        return false;
    assert_int_equal(r.version, c->version);
    assert_int_equal(r.size, c->version ? value_of(c).n : 0);
    const size_t end = read.len ? MIN(read.off + read.len, r.size) : r.size;
    assert_true(bytes_eq(r.value, bytes_of(value_of(c).p + read.off, end - MIN(end, read.off))));
    return true;
}

static bool check_scan(struct history *h, struct backup_lookup *l, unsigned shard, unsigned from)
{
    struct arena a CLEANUP(arena_finish) = {0};
    const unsigned to = from + (unsigned)rng_below(&h->rng, KEYS - from + 1);
    struct kv_read read = {.op = KV_SCAN, .key = KEY_OF(shard, from), .hi = KEY_OF(shard, to)};
    struct kv_result r;
    uint32_t n = 0;
    read.off = rng_below(&h->rng, KV_SCAN_KEYS + 1);
    read.len = rng_below(&h->rng, 8);
    if (!try_read(l, read, &a, &r))
        return false;
    for (unsigned key = from; key < to; key++) {
        const struct cell *c = &h->cells[shard][key];
        if (!c->version || n++ >= r.n_pairs)
            continue;
        const struct kv_pair *p = &r.pairs[n - 1];
        assert_true(bytes_eq(p->key, KEY_OF(shard, key)));
        assert_int_equal(p->version, read.off == KV_SCAN_KEYS ? 0 : c->version);
        assert_true(bytes_eq(p->value, read.off == KV_SCAN_ALL ? value_of(c) : BYTES_NONE));
    }
    assert_int_equal(r.n_pairs, read.len ? MIN(n, read.len) : n);
    assert_true(r.more || n == r.n_pairs);
    return r.more == (n > r.n_pairs);
}

/* Every read is right or fails. Returns how many fail. */
static unsigned check_reads(struct history *h)
{
    struct backup_lookup *l CLEANUP(backup_lookup_destroy) = lookup_of(h);
    unsigned failed = 0, at = (unsigned)rng_below(&h->rng, KEYS);
    for (unsigned i = 0; i < SHARDS * KEYS; i++, at = (at + 37) % (SHARDS * KEYS)) {
        failed += !check_get(h, l, at / KEYS, at % KEYS);
        failed += !check_scan(h, l, at / KEYS, at % KEYS);
    }
    return failed;
}

static void check_chain_next(const struct history *h)
{
    struct chain *chain CLEANUP(chain_destroy) = chain_of(h->files, h->n, h->key);
    struct errmsg msg = {""};
    struct moment_row row;
    for (unsigned i = 0; i < SHARDS * KEYS; i++) {
        const struct cell *shard = h->cells[i / KEYS], *c = &shard[i % KEYS];
        if (!c->version)
            continue;
        T_OK_MSG(chain_next(chain, &row, &msg), &msg);
        assert_true(bytes_eq(row.key, KEY_OF(i / KEYS, i % KEYS)));
        assert_int_equal(row.version, c->version);
        assert_true(row.source.n ? shard[row.source.p[2]].body == c->body
                                 : bytes_eq(row.value, value_of(c)));
    }
    assert_int_equal(chain_next(chain, &row, &msg), 1);
}

TEST(random_chains_with_clones_and_deletions_read_as_chain_next_does)
{
    for (unsigned round = 0; round < t_rounds(120); round++) {
        struct history h CLEANUP(history_finish) =
            (round % 5 ? random_history : encrypted_history)(t_seed() + round, 1 + round % FILES);
        check_chain_next(&h);
        assert_int_equal(check_reads(&h), 0);
    }
}

/* --- damage --- */

static size_t section_end(const struct enc *file, size_t at)
{
    struct section f;
    assert_true(section_decode(file->p + at, &f));
    return at + SECTION_HEAD + f.stored;
}

typedef void damage_fn(struct enc *file, size_t at, size_t end, struct rng *rng);

static void flip_a_bit(struct enc *file, size_t at, size_t end, struct rng *rng)
{
    file->p[at + rng_below(rng, end - at)] ^= 4;
}

static void cut_off(struct enc *file, size_t at, size_t end, struct rng *rng)
{
    file->n = at + (rng_below(rng, 2) ? rng_below(rng, end - at) : 0);
}

static void take_out(struct enc *file, size_t at, size_t end, struct rng *rng UNUSED)
{
    memmove(file->p + at, file->p + end, file->n - end);
    file->n -= end - at;
}

static void damage_each_section(struct history *h, damage_fn *damage)
{
    for (struct enc *file = h->files; file < h->files + h->n; file++) {
        const size_t size = file->n;
        g_autofree uint8_t *intact = g_memdup2(file->p, size);
        for (size_t at = section_end(file, 0), end; at < size; at = end) {
            end = section_end(file, at);
            damage(file, at, end, &h->rng);
            const bool is_needed = file == &h->files[h->n - 1] && end < size;
            assert_true(check_reads(h) > 0 || !is_needed);
            memcpy(file->p, intact, size);
            file->n = size;
        }
    }
}

static void damage_random_chains(damage_fn *damage)
{
    for (unsigned round = 0; round < t_rounds(4); round++) {
        struct history h CLEANUP(history_finish) = random_history(t_seed() + round, 3);
        damage_each_section(&h, damage);
    }
    struct history h CLEANUP(history_finish) = encrypted_history(t_seed(), 2);
    damage_each_section(&h, damage);
}

TEST(with_a_flipped_bit_in_any_section_each_read_is_right_or_fails)
{
    damage_random_chains(flip_a_bit);
}

TEST(with_a_file_cut_in_any_section_each_read_is_right_or_fails)
{
    damage_random_chains(cut_off);
}

TEST(with_any_section_missing_each_read_is_right_or_fails)
{
    damage_random_chains(take_out);
}

static void ignore_damage(void *ctx UNUSED, unsigned stream UNUSED, const char *text UNUSED)
{
}

TEST(every_value_that_a_restore_would_save_from_a_damaged_file_can_be_read)
{
    for (unsigned round = 0; round < t_rounds(60); round++) {
        struct history h CLEANUP(history_finish) = random_history(t_seed() + round, 1);
        for (unsigned i = 0; i <= round % 8; i++)
            flip_a_bit(h.files, section_end(h.files, 0), h.files[0].n, &h.rng);
        struct backup_lookup *l CLEANUP(backup_lookup_destroy) = lookup_of(&h);
        struct chain *chain CLEANUP(chain_destroy) = chain_of(h.files, 1, NULL);
        struct errmsg msg;
        struct moment_row row;
        chain_skip_damage(chain, ignore_damage, NULL);
        while (chain_next(chain, &row, &msg) == 0)
            assert_true(check_get(&h, l, row.key.p[1], row.key.p[2]) || row.source.n > 0);
    }
}

/* --- forgery: the checksums are right, and the file is the only one of its history, with the id 1 --- */

static struct section header_at(const struct enc *file, size_t at)
{
    struct section f;
    assert_true(section_decode(file->p + at, &f));
    return f;
}

/* Numbers all sections behind the head consecutively. */
static void renumber(struct enc *file)
{
    uint32_t number = 1;
    for (size_t at = section_end(file, 0); at < file->n; at = section_end(file, at)) {
        struct section f = header_at(file, at);
        f.number = number++;
        rewrite_section(file, at, 1, f);
    }
}

static void replace(struct enc *file, size_t at, size_t end, struct bytes sections)
{
    struct enc old CLEANUP(enc_finish) = *file;
    *file = (struct enc){0};
    enc_raw(file, old.p, at);
    enc_raw(file, sections.p, sections.n);
    enc_raw(file, old.p + end, old.n - end);
    renumber(file);
}

static void forge_contents(struct enc *file, size_t at, size_t end, struct rng *rng)
{
    flip_a_bit(file, at + SECTION_HEAD, end, rng);
    renumber(file);
}

static void forge_kind_or_flag(struct enc *file, size_t at, size_t end UNUSED,
                               struct rng *rng UNUSED)
{
    struct section f = header_at(file, at);
    if (f.kind == 'E')
        f.kind = 'G';
    else
        f.has_copies = !f.has_copies;
    rewrite_section(file, at, 1, f);
}

static void forge_removal(struct enc *file, size_t at, size_t end, struct rng *rng UNUSED)
{
    replace(file, at, end, BYTES_NONE);
}

static void forge_early_end(struct enc *file, size_t at, size_t end, struct rng *rng UNUSED)
{
    replace(file, at, MAX(end, file->n - SECTION_HEAD - END_BYTES - CIPHER_TAG_BYTES), BYTES_NONE);
}

static void forge_plain_end(struct enc *file, size_t at, size_t end UNUSED, struct rng *rng UNUSED)
{
    const uint32_t number = header_at(file, at).number;
    file->n = at;
    append_end(file, 1, number, (struct backup_totals){0});
}

static void forge_swap(struct enc *file, size_t at, size_t end, struct rng *rng UNUSED)
{
    struct enc both CLEANUP(enc_finish) = {0};
    const size_t next_end = end < file->n ? section_end(file, end) : end;
    enc_raw(&both, file->p + end, next_end - end);
    enc_raw(&both, file->p + at, next_end > end ? end - at : 0);
    replace(file, at, next_end, enc_view(&both));
}

/* From another encryption of the same rows with the same key, as after a backup has started again. */
static void forge_transplant(struct enc *file, size_t at, size_t end, struct rng *rng UNUSED)
{
    struct history other CLEANUP(history_finish) = encrypted_history(t_seed(), 1);
    replace(file, at, end, bytes_of(other.files->p + at, end - at));
}

/* As `restore --skip-damaged` reads: each row is right, and each that is missing lies in a gap. */
static void check_past_damage(const struct history *h)
{
    struct chain *chain CLEANUP(chain_destroy) = chain_of(h->files, 1, h->key);
    bool came[SHARDS][KEYS] = {};
    struct errmsg msg;
    struct moment_row row;
    chain_skip_damage(chain, ignore_damage, NULL);
    while (chain_next(chain, &row, &msg) == 0) {
        const struct cell *c = &h->cells[row.key.p[1]][row.key.p[2]];
        assert_true(row.version == c->version &&
                    (row.source.n || bytes_eq(row.value, value_of(c))));
        came[row.key.p[1]][row.key.p[2]] = true;
    }
    for (unsigned i = 0; i < SHARDS * KEYS; i++)
        assert_true(!h->cells[i / KEYS][i % KEYS].version || came[i / KEYS][i % KEYS] ||
                    chain_in_gap(chain, KEY_OF(i / KEYS, i % KEYS)));
}

static void check_is_noticed(const struct history *h)
{
    struct chain *chain CLEANUP(chain_destroy) = chain_of(h->files, 1, h->key);
    struct errmsg msg;
    struct moment_row row;
    int rc = 0;
    assert_int_not_equal(stream_ending_of(chain_stream(chain, 0)), STREAM_WITH_GAPS);
    while (rc == 0)
        rc = chain_next(chain, &row, &msg);
    T_ERR(ERR_CORRUPT, rc);
}

TEST(a_forged_section_is_noticed_and_gives_neither_wrong_bytes_nor_an_absent_key)
{
    static damage_fn *const forgeries[] = {forge_contents,  forge_kind_or_flag, forge_removal,
                                           forge_early_end, forge_plain_end,    forge_swap,
                                           forge_transplant};
    struct history h CLEANUP(history_finish) = encrypted_history(t_seed(), 1);
    struct enc intact CLEANUP(enc_finish) = {0}, *file = h.files;
    enc_raw(&intact, file->p, file->n);
    for (size_t i = 0; i < ARRAY_LEN(forgeries); i++)
        for (size_t at = section_end(file, 0); at < intact.n; at = section_end(file, at)) {
            forgeries[i](file, at, section_end(file, at), &h.rng);
            (void)check_reads(&h);
            check_past_damage(&h);
            check_is_noticed(&h);
            enc_reset(file);
            enc_raw(file, intact.p, intact.n);
        }
}

TEST(a_head_that_is_forged_in_any_byte_is_refused)
{
    struct history h CLEANUP(history_finish) = encrypted_history(t_seed(), 1);
    const struct section head = header_at(h.files, 0);
    for (size_t at = SECTION_HEAD; at < SECTION_HEAD + head.stored; at++) {
        const uint8_t bit = (uint8_t)(1U << rng_below(&h.rng, 8));
        struct stream *s CLEANUP(stream_close) = NULL;
        h.files->p[at] ^= bit;
        rewrite_section(h.files, 0, 0, head);
        assert_true(stream_open("file", memory_file(enc_view(h.files)), h.key, &s, NULL) < 0);
        h.files->p[at] ^= bit;
    }
}

/* --- lost rows, and versions --- */

static void put(struct history *h, unsigned key, uint64_t body)
{
    h->cells[0][key] = (struct cell){.version = ++h->head.counter[0], .body = body};
}

TEST(a_lost_row_fails_with_its_copies_and_not_its_neighbours)
{
    struct history h CLEANUP(history_finish) = empty_history(t_seed());
    put(&h, 1, 11);
    put(&h, 2, 12);
    save(&h);
    put(&h, 1, 13);
    put(&h, 3, 13);
    h.cells[0][1].is_lost = true;
    save(&h);
    struct backup_lookup *l CLEANUP(backup_lookup_destroy) = lookup_of(&h);
    T_ERR(ERR_CORRUPT, backup_lookup_check_ends(l, NULL));
    for (unsigned key = 0; key < 5; key++)
        assert_int_equal(check_get(&h, l, 0, key), key != 1 && key != 3);
}

TEST(a_base_with_another_version_does_not_give_the_value)
{
    struct history h CLEANUP(history_finish) = empty_history(t_seed());
    put(&h, 1, 11);
    put(&h, 2, 12);
    save(&h);
    h.cells[0][1].version++;
    put(&h, 3, 13);
    save(&h);
    struct backup_lookup *l CLEANUP(backup_lookup_destroy) = lookup_of(&h);
    assert_false(check_get(&h, l, 0, 1));
}

/* --- values that look like sections --- */

enum { OUTER_ID = 7, OUTER_ROWS = 12, CARRIER = 3 };

static void append_one_row(struct enc *file, uint64_t id, unsigned key, struct bytes value)
{
    struct enc rows CLEANUP(enc_finish) = {0};
    append_row(&rows, &(struct moment_row){KEY_OF(0, key), 1, value});
    append_section(file, id, (struct section){.kind = 'R', .number = key + 1}, enc_view(&rows));
}

/* Each key has a section and the same value, but for the CARRIER. */
static void append_backup(struct enc *file, uint64_t id, const char *value, struct bytes carried)
{
    append_head(file, &(struct backup_head){.id = id, .shards = 1, .counter = {1}});
    for (unsigned key = 0; key < OUTER_ROWS; key++)
        append_one_row(file, id, key, key == CARRIER ? carried : bytes_str(value));
    append_end(file, id, OUTER_ROWS + 1, (struct backup_totals){0});
}

static void assert_does_not_mislead(struct bytes carried)
{
    struct enc file CLEANUP(enc_finish) = {0};
    append_backup(&file, OUTER_ID, "outer", carried);
    struct backup_lookup *l CLEANUP(backup_lookup_destroy) =
        backup_lookup_create(chain_of(&file, 1, NULL), BACKUP_LOOKUP_LIMITS);
    for (unsigned key = 0; key < OUTER_ROWS; key++) {
        struct arena a CLEANUP(arena_finish) = {0};
        struct kv_result r = {0};
        assert_true(try_read(l, (struct kv_read){.op = KV_GET, .key = KEY_OF(0, key)}, &a, &r));
        assert_true(bytes_eq(r.value, key == CARRIER ? carried : bytes_str("outer")));
    }
}

TEST(backups_inside_a_backup_do_not_mislead)
{
    struct enc inner CLEANUP(enc_finish) = {0};
    for (uint64_t id = 1; id < OUTER_ID; id++)
        append_backup(&inner, id, "inner", bytes_str("inner"));
    assert_does_not_mislead(enc_view(&inner));
}

TEST(a_checksum_that_is_right_by_chance_among_many_does_not_mislead)
{
    struct enc inner CLEANUP(enc_finish) = {0};
    for (uint64_t id = 100; id > 0; id--)
        append_one_row(&inner, id, CARRIER + 1, bytes_str("inner"));
    assert_does_not_mislead(enc_view(&inner));
}

TEST(a_file_that_is_cut_at_the_end_of_a_backup_inside_it_is_not_whole)
{
    struct enc inner CLEANUP(enc_finish) = {0}, file CLEANUP(enc_finish) = {0};
    append_backup(&inner, 1, "inner", bytes_str("inner"));
    append_head(&file, &(struct backup_head){.id = OUTER_ID, .shards = 1, .counter = {1}});
    append_one_row(&file, OUTER_ID, 0, enc_view(&inner));
    struct backup_lookup *l CLEANUP(backup_lookup_destroy) =
        backup_lookup_create(chain_of(&file, 1, NULL), BACKUP_LOOKUP_LIMITS);
    T_ERR(ERR_CORRUPT, backup_lookup_check_ends(l, NULL));
}

T_MAIN()
