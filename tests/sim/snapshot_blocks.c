/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Clients that use keys as files use blocks: they write values of all sizes, also in several groups at
 * once, patch, cut, read and delete them, and clone files, live or from a snapshot. Each has its own keys. So the
 * model is exact: a snapshot must have one of the writer's states, whole.
 *
 * A key is the shard, 'p', the writer, the file and the block. So they lie behind accounts and lists.
 */
#include "cluster/node/replica/group.h"
#include "tests/sim/mount.h"
#include "tests/sim/snapshots.h"

#define FILE_PREFIX 5       /* bytes of a key, without the block */
#define LARGE       KIB(16) /* from this size on, a value is a body */
#define LARGEST     (LARGE + 2 * PAGE_BYTES + 1000)
#define WHOLE       ((struct store_part){0, VALUE_MAX})
#define NO_BYTES    ((struct store_part){VALUE_MAX - 1, 1})
#define WRITES_MAX  3
/* Small keys behind the files, which only the reader checks. More than one step of a sweep handles. */
#define FILLERS         1500
#define FILLERS_AT_ONCE 500

/* Block i is number i % FILE_BLOCKS of file i / FILE_BLOCKS; files are numbered across the shards. */
struct block_state {
    GBytes *blocks[BLOCKS]; /* NULL: absent */
};

static struct block_state *state_at(const struct block_writer *w, unsigned i)
{
    return g_ptr_array_index(w->states, i);
}

static void set_block(struct block_state *state, unsigned block, GBytes *taken)
{
    g_bytes_unref(state->blocks[block]);
    state->blocks[block] = taken;
}

static void copy_state(struct block_state *to, const struct block_state *from)
{
    for (unsigned i = 0; i < BLOCKS; i++)
        set_block(to, i, from->blocks[i] ? g_bytes_ref(from->blocks[i]) : NULL);
}

static void state_free(void *p)
{
    for (unsigned i = 0; i < BLOCKS; i++)
        set_block(p, i, NULL);
    g_free(p);
}

static unsigned place_of(unsigned block)
{
    return block / FILE_BLOCKS / BLOCK_FILES;
}

/* `beyond`: added to the block's number within its file. */
static struct bytes key_of(const struct block_writer *w, unsigned block, unsigned beyond,
                           struct arena *a)
{
    uint8_t *p = arena_alloc(a, FILE_PREFIX + 1);
    put_be16(p, (uint16_t)snapshots_shard(w->all, place_of(block)));
    p[2] = 'p';
    p[3] = (uint8_t)w->id;
    p[4] = (uint8_t)(block / FILE_BLOCKS);
    p[5] = (uint8_t)(block % FILE_BLOCKS + beyond);
    return bytes_of(p, FILE_PREFIX + 1);
}

static bool is_block(GBytes *block, uint64_t version, struct bytes value)
{
    return block ? version > 0 && bytes_eq(bytes_in(block), value) : version == 0;
}

/* --- writes ----------------------------------------------------------------------------------- */

static struct kv_write *add_write(struct call *call, uint8_t op, struct bytes key)
{
    struct kv_write *write = &call->txn.writes[call->txn.n_writes++];
    *write = (struct kv_write){.op = op, .key = key};
    return write;
}

/* History stores a small value itself, and a medium one as a body. */
static size_t draw_size(struct rng *r)
{
    static const size_t least[] = {
        8, 240, 1000, LARGE - 8, LARGE, LARGE, LARGE + PAGE_BYTES - 8, LARGEST};
    return least[rng_below(r, ARRAY_LEN(least))] + rng_below(r, 32);
}

/* A few bytes, whole pages, or parts of several. */
static struct store_part draw_part(struct rng *r)
{
    const uint32_t off = (uint32_t)rng_below(r, LARGEST - 2 * PAGE_BYTES);
    switch (rng_below(r, 4)) {
    case 0:
        return (struct store_part){(uint32_t)draw_size(r) - 8, 8};
    case 1:
        return (struct store_part){off, 8};
    case 2:
        return (struct store_part){off - off % PAGE_BYTES, PAGE_BYTES};
    default:
        return (struct store_part){off, (uint32_t)rng_between(r, 1, 2 * PAGE_BYTES)};
    }
}

/* Where large entries are written once, some have enough whole pages for that. */
static struct store_part draw_patch(struct block_writer *w)
{
    struct rng *r = &w->all->rng;
    if (w->all->sim->profile.write_once_bytes == 0 || rng_below(r, 3) > 0)
        return draw_part(r);
    const uint32_t off = (uint32_t)rng_below(r, 2 * PAGE_BYTES);
    return (struct store_part){off, (uint32_t)rng_between(r, LARGE, LARGEST - off)};
}

static struct bytes draw_value(struct rng *r, size_t n, struct arena *a)
{
    uint8_t *p = arena_alloc(a, n + 8);
    uint64_t first = rng_next(r);
    for (size_t at = 0; at < n; at += 8)
        put_le64(p + at, first + at);
    return bytes_of(p, n);
}

/* `old` (may be NULL), cut or padded to n bytes, with `part` at offset `at`. */
static GBytes *rewritten(GBytes *old, size_t n, size_t at, struct bytes part)
{
    uint8_t *p = g_malloc0(n);
    if (old)
        memcpy(p, g_bytes_get_data(old, NULL), MIN(n, g_bytes_get_size(old)));
    if (part.n > 0)
        memcpy(p + at, part.p, part.n);
    return g_bytes_new_take(p, n);
}

static void write_block(struct block_writer *w, struct call *call, struct block_state *next,
                        unsigned block)
{
    struct rng *r = &w->all->rng;
    struct arena *a = &call->memory;
    GBytes *old = next->blocks[block];
    struct kv_write *write = add_write(call, KV_PUT, key_of(w, block, 0, a));
    const struct store_part part = draw_patch(w);
    size_t size = draw_size(r);
    if (w->all->sim->profile.write_once_bytes > 0 && rng_below(r, 2))
        size = MAX(size, LARGE);
    switch (rng_below(r, 12)) {
    case 0:
        write->op = KV_DELETE;
        set_block(next, block, NULL);
        return;
    case 1:
        write->op = KV_DELETE_RANGE;
        write->hi = key_of(w, block, FILE_BLOCKS, a);
        write->arg = FILE_BLOCKS;
        for (unsigned i = block; i / FILE_BLOCKS == block / FILE_BLOCKS; i++)
            set_block(next, i, NULL);
        return;
    case 2:
    case 3:
        write->op = KV_TRUNCATE;
        write->arg = size;
        set_block(next, block, old ? rewritten(old, size, 0, BYTES_NONE) : NULL);
        return;
    case 4 ... 7:
        write->op = KV_WRITE;
        write->arg = part.off;
        write->value = draw_value(r, part.len, a);
        size = MAX(part.off + part.len, old ? g_bytes_get_size(old) : 0);
        set_block(next, block, rewritten(old, size, write->arg, write->value));
        return;
    default:
        write->value = draw_value(r, size, a);
        set_block(next, block, g_bytes_new(write->value.p, size));
        return;
    }
}

/* From `block` to the end of its file. With a snapshot the source may be the same file. */
static void clone_file(struct block_writer *w, struct call *call, struct block_state *next,
                       unsigned block)
{
    struct arena *a = &call->memory;
    const struct sim_snapshot *snapshot =
        snapshots_chance(w->all, 2) ? snapshots_draw_readable(w->all) : NULL;
    unsigned file = block / FILE_BLOCKS;
    unsigned source = snapshot && snapshots_chance(w->all, 2) ? file : file ^ 1;
    struct kv_write *write = add_write(call, KV_CLONE, key_of(w, block, 0, a));
    write->hi = key_of(w, block, FILE_BLOCKS, a);
    write->value = bytes_of(key_of(w, source * FILE_BLOCKS, 0, a).p, FILE_PREFIX);
    write->arg = snapshot ? snapshot->number : 0;
    for (unsigned i = block % FILE_BLOCKS; i < FILE_BLOCKS; i++) {
        unsigned from = source * FILE_BLOCKS + i;
        GBytes *copy = NULL;
        if (snapshot) {
            const struct kv_pair *row =
                image_find(&snapshot->images[place_of(from)], key_of(w, from, 0, a));
            copy = row ? g_bytes_new(row->value.p, row->value.n) : NULL;
        } else if (next->blocks[from]) {
            copy = g_bytes_ref(next->blocks[from]);
        }
        set_block(next, file * FILE_BLOCKS + i, copy);
    }
    w->source = snapshot;
}

static struct bytes filler_key(const struct block_writer *w, unsigned i, struct arena *a)
{
    uint8_t *p = arena_alloc(a, 5);
    put_be16(p, (uint16_t)snapshots_shard(w->all, 0));
    p[2] = 'z';
    put_be16(p + 3, (uint16_t)i);
    return bytes_of(p, 5);
}

static void write_fillers(struct block_writer *w, struct call *call)
{
    struct arena *a = &call->memory;
    unsigned first = w->fillers_written % FILLERS;
    if (first == 0 && snapshots_chance(w->all, 2)) {
        struct kv_write *write = add_write(call, KV_DELETE_RANGE, filler_key(w, 0, a));
        write->hi = filler_key(w, FILLERS, a);
        write->arg = FILLERS;
        return;
    }
    for (unsigned i = first; i < first + FILLERS_AT_ONCE; i++)
        add_write(call, KV_PUT, filler_key(w, i, a))->value = draw_value(&w->all->rng, 1, a);
    w->fillers_written += FILLERS_AT_ONCE;
}

static void add_read(struct block_writer *w, struct call *call, unsigned block,
                     struct store_part part)
{
    w->reads = block;
    call->txn.reads[call->txn.n_reads++] = (struct kv_read){
        .op = KV_GET, .key = key_of(w, block, 0, &call->memory), .off = part.off, .len = part.len};
}

static void check_read(struct block_writer *w)
{
    struct sim *s = w->caller.sim;
    const struct kv_read *read = &w->call->txn.reads[0];
    const struct kv_result *got = &w->call->reply.reads[0];
    GBytes *block = state_at(w, w->acked)->blocks[w->reads];
    const struct bytes whole = block ? bytes_in(block) : BYTES_NONE;
    const struct store_part part = {(uint32_t)read->off, (uint32_t)read->len};
    CHECK(s,
          w->call->reply.n_reads == 1 && (got->version > 0) == (block != NULL) &&
              got->size == whole.n && bytes_eq(got->value, store_part_of(whole, part)),
          "%s: block %u is not as it was written", w->caller.name, w->reads);
    s->counters.bodies_read += whole.n >= LARGE && got->value.n > 0 && got->value.n < whole.n;
}

static void begin_read(struct block_writer *w)
{
    struct sim_snapshots *all = w->all;
    struct call *call = sim_call_create(CALL_READ, 1);
    const unsigned block = (unsigned)rng_below(&all->rng, BLOCKS);
    add_read(w, call, block, snapshots_chance(all, 2) ? draw_part(&all->rng) : WHOLE);
    call->anywhere = w->caller.reads_anywhere && snapshots_chance(all, 2);
    w->call = caller_start(&w->caller, call);
}

/* A transaction may also read a block, in a shard that it writes. Where pages go bad, it asks only for
 * the size, as a mount does: an entry that needs a bad page costs the replica its store. */
static void begin(struct block_writer *w)
{
    struct sim_snapshots *all = w->all;
    bool fills = w->fills && snapshots_chance(all, 6);
    struct call *call = sim_call_create(CALL_WRITE, fills ? FILLERS_AT_ONCE : WRITES_MAX);
    struct block_state *next = g_new0(struct block_state, 1);
    unsigned block = fills ? 0 : (unsigned)rng_below(&all->rng, BLOCKS);
    copy_state(next, state_at(w, w->acked));
    g_ptr_array_add(w->states, next);
    w->source = NULL;
    if (snapshots_chance(all, 2)) /* else the writes are blind */
        add_read(w, call, block, pages_go_bad(all->sim) ? NO_BYTES : WHOLE);
    if (fills) {
        write_fillers(w, call);
    } else if (snapshots_chance(all, 4)) {
        clone_file(w, call, next, block);
    } else {
        write_block(w, call, next, block);
        for (uint64_t n = rng_below(&all->rng, WRITES_MAX); n > 0; n--)
            write_block(w, call, next,
                        snapshots_chance(all, 4) ? block : (unsigned)rng_below(&all->rng, BLOCKS));
    }
    w->call = caller_start(&w->caller, call);
}

static void end(struct block_writer *w)
{
    struct sim *s = w->caller.sim;
    const struct msg_txn_reply *reply = &w->call->reply;
    const struct block_state *before = state_at(w, w->acked);
    bool clones = w->call->txn.writes[0].op == KV_CLONE;
    trace_line(s, "%s: state %u, first op %u: %s", w->caller.name, w->acked + 1,
               w->call->txn.writes[0].op, err_name((int)w->call->status));
    if (w->call->status == ERR_NO_SESSION) { /* either state may be the last */
        w->ended = true;
        return;
    }
    if (w->call->status == ERR_FAILED) {
        CHECK(s, w->source && w->source->removing, "%s: a transaction has failed", w->caller.name);
        copy_state(state_at(w, w->acked + 1), before);
    } else {
        if (w->call->txn.n_reads > 0)
            check_read(w);
        CHECK(s, !clones || (reply->n_deleted == 2 && reply->deleted[0].name.n == 0),
              "%s: a small clone is not done at once", w->caller.name);
        s->counters.clones += clones;
        s->counters.clones_from_snapshots += w->source != NULL;
    }
    w->acked++;
}

/* --- life ------------------------------------------------------------------------------------- */

/* It writes until the last snapshot has been taken, and then closes its session. */
static void writer_run(struct caller *c)
{
    struct block_writer *w = container_of(c, struct block_writer, caller);
    struct sim *s = c->sim;
    if (call_is_done(w->call)) {
        if (w->call->kind == CALL_WRITE)
            end(w);
        else if (w->call->kind == CALL_CLOSE)
            c->session = 0;
        else if (w->call->status != ERR_NO_SESSION)
            check_read(w);
        caller_drop(c, &w->call);
        bool hurries = s->now < w->all->delayed_until || snapshots_chance(w->all, 3);
        w->next_at = s->now + (hurries ? 0 : sim_spread(&w->all->rng, w->think));
        caller_wake(c, w->next_at);
    }
    if (w->call || s->now < w->next_at)
        return;
    w->ended |= w->all->phase != SNAPSHOTS_RUNNING;
    c->wants_session = !w->ended;
    if (!w->ended && c->session > 0)
        (s->now >= w->all->delayed_until && snapshots_chance(w->all, 4) ? begin_read : begin)(w);
    else if (w->ended && c->session > 0)
        w->call = caller_start(c, sim_call_create(CALL_CLOSE, 0));
    else if (w->ended)
        caller_kill(c, false);
}

void block_writer_init(struct sim_snapshots *all, unsigned id)
{
    struct block_writer *w = &all->writers[id];
    *w = (struct block_writer){.all = all,
                               .id = id,
                               .states = g_ptr_array_new_with_free_func(state_free),
                               .think = MS(100) << rng_below(&all->rng, 3),
                               .fills = id == 0 && snapshots_chance(all, 8)};
    g_ptr_array_add(w->states, g_new0(struct block_state, 1));
    caller_init(&w->caller, all->sim, &all->rng, ROLE_CLIENT);
    g_snprintf(w->caller.name, sizeof(w->caller.name), "block writer %u", id);
    w->caller.reads_anywhere = id > 0;
    w->caller.on_run = writer_run;
}

void block_writer_finish(struct block_writer *w)
{
    caller_finish(&w->caller);
    g_ptr_array_free(w->states, TRUE);
}

/* --- checks ----------------------------------------------------------------------------------- */

/* The rows must be one of the states from `first` to `last`. */
static void check_state_among(const struct block_writer *w, const struct kv_pair rows[BLOCKS],
                              unsigned first, unsigned last, const char *where)
{
    unsigned block = 0;
    for (unsigned state = first; state <= last; state++) {
        GBytes *const *blocks = state_at(w, state)->blocks;
        block = 0;
        while (block < BLOCKS && is_block(blocks[block], rows[block].version, rows[block].value))
            block++;
        if (block == BLOCKS)
            return;
    }
    sim_fail(w->caller.sim,
             "%s the blocks of writer %u are in none of its states %u to %u; the last differs in "
             "block %u, which has version %" G_GUINT64_FORMAT " and %zu bytes",
             where, w->id, first, last, block, rows[block].version, rows[block].value.n);
}

void block_writer_check_snapshot(const struct block_writer *w, const struct sim_snapshot *snapshot)
{
    struct arena a CLEANUP(arena_finish) = {0};
    struct kv_pair rows[BLOCKS] = {0};
    g_autofree char *where = g_strdup_printf("in snapshot %" G_GUINT64_FORMAT, snapshot->number);
    for (unsigned i = 0; i < BLOCKS; i++) {
        const struct kv_pair *row = image_find(&snapshot->images[place_of(i)], key_of(w, i, 0, &a));
        if (row)
            rows[i] = *row;
    }
    check_state_among(w, rows, snapshot->first_state[w->id], snapshot->last_state[w->id], where);
}

void block_writer_check_end(const struct block_writer *w)
{
    struct sim *s = w->caller.sim;
    struct arena a CLEANUP(arena_finish) = {0};
    struct kv_pair rows[BLOCKS];
    for (unsigned i = 0; i < BLOCKS; i++) {
        struct kv_read read = {.op = KV_GET, .key = key_of(w, i, 0, &a)};
        const struct msg_txn t = {.n_reads = 1, .reads = &read};
        struct msg_txn_reply reply;
        int err =
            kv_read(check_owner_state(s, check_owner_of(s, get_be16(read.key.p))), &t, &a, &reply);
        CHECK(s, err == 0, "block %u of writer %u cannot be read: %s", i, w->id, err_text(err));
        rows[i] =
            (struct kv_pair){.version = reply.reads[0].version, .value = reply.reads[0].value};
    }
    check_state_among(w, rows, w->acked, w->states->len - 1, "at the end");
}
