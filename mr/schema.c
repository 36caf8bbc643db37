/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/schema.h"

#include <string.h>
#include "mr/base/hash.h"
#include "mr/base/record.h"

#define LIST_MAX 100000

/* --- values ----------------------------------------------------------------------------------- */

const char *job_state_name(enum job_state s)
{
    static const char *const names[] = {"?",          "submitted", "queued", "running",
                                        "committing", "done",      "failed", "killed"};
    return s < ARRAY_LEN(names) ? names[s] : "?";
}

/* --- fields: one walk over a record encodes or decodes it, so the two always agree ------------ */

struct walk {
    struct enc *e; /* NULL: decoding */
    struct dec d;
    struct arena *a;
    uint8_t version;
};

static void u8(struct walk *w, uint8_t *v)
{
    if (w->e)
        enc_u8(w->e, *v);
    else
        *v = dec_u8(&w->d);
}

static void u32(struct walk *w, uint32_t *v)
{
    if (w->e)
        enc_u32(w->e, *v);
    else
        *v = dec_u32(&w->d);
}

static void u64(struct walk *w, uint64_t *v)
{
    if (w->e)
        enc_u64(w->e, *v);
    else
        *v = dec_u64(&w->d);
}

static void text(struct walk *w, struct bytes *v)
{
    if (w->e)
        enc_bytes(w->e, *v);
    else
        *v = dec_bytes(&w->d);
}

static void i32(struct walk *w, int32_t *v)
{
    uint32_t u = (uint32_t)*v;
    u32(w, &u);
    *v = (int32_t)u;
}

static void flag(struct walk *w, bool *v)
{
    uint8_t u = *v;
    u8(w, &u);
    *v = u != 0;
}

/* An enum of any type, as one byte. */
#define CODE(w, v)                                                                                 \
    do {                                                                                           \
        uint8_t u_ = (uint8_t) * (v);                                                              \
        u8((w), &u_);                                                                              \
        if (!(w)->e)                                                                               \
            *(v) = u_;                                                                             \
    } while (0)

static void zeros(struct walk *w, size_t n)
{
    static const uint8_t zero[8];
    if (w->e)
        enc_raw(w->e, zero, n);
    else
        (void)dec_raw(&w->d, n);
}

/* A count that cannot be right is damage: above max, or too many items of at least `least` bytes
 * for what is left. */
static void count(struct walk *w, uint32_t *n, uint32_t max, size_t least)
{
    u32(w, n);
    if (!w->e && (*n > max || *n > w->d.n / least)) {
        w->d.bad = true;
        *n = 0;
    }
}

/* The same for a list that is made in the arena. */
#define LIST(w, n, items, least)                                                                   \
    do {                                                                                           \
        count((w), (n), LIST_MAX, (least));                                                        \
        if (!(w)->e)                                                                               \
            (items) = arena_array((w)->a, *(n), sizeof *(items));                                  \
    } while (0)

/* --- records ---------------------------------------------------------------------------------- */

static void counters(struct walk *w, uint32_t *n, struct counter **c)
{
    LIST(w, n, *c, 12);
    for (uint32_t i = 0; i < *n; i++) {
        text(w, &(*c)[i].name);
        u64(w, &(*c)[i].value);
    }
}

static void job(struct walk *w, void *record)
{
    struct job_record *j = record;
    CODE(w, &j->state);
    flag(w, &j->unprivileged);
    flag(w, &j->exact_tables);
    flag(w, &j->resumed);
    flag(w, &j->new_rules);
    zeros(w, 2);
    u64(w, &j->epoch);
    u64(w, &j->coordinator);
    u64(w, &j->submitted_ns);
    u64(w, &j->started_ns);
    u64(w, &j->ended_ns);
    u32(w, &j->uid);
    u32(w, &j->gid);
    LIST(w, &j->n_groups, j->groups, 4);
    for (uint32_t i = 0; i < j->n_groups; i++)
        u32(w, &j->groups[i]);
    u64(w, &j->dir);
    u64(w, &j->work_dir);
    u32(w, &j->maps);
    u32(w, &j->reduces);
    u64(w, &j->input_bytes);
    text(w, &j->spec);
    text(w, &j->error);
    counters(w, &j->n_counters, &j->counters);
    if (w->e ? !j->snapshot_name.n && !j->has_umask : !w->d.n)
        return;
    u64(w, &j->snapshot);
    text(w, &j->snapshot_name);
    j->has_umask = w->e ? j->has_umask : w->d.n > 0;
    if (j->has_umask)
        u32(w, &j->umask);
    w->d.bad |= j->has_umask ? j->umask > 0777 : !j->snapshot_name.n;
}

static void attempt(struct walk *w, struct attempt_record *t)
{
    u32(w, &t->number);
    u32(w, &t->node);
    u64(w, &t->incarnation);
    CODE(w, &t->state);
    u64(w, &t->started_ns);
    u64(w, &t->ended_ns);
    i32(w, &t->exit_code);
    i32(w, &t->signal);
    flag(w, &t->fatal);
    u64(w, &t->records_in);
    u64(w, &t->records_out);
    text(w, &t->text);
}

static void task(struct walk *w, void *record)
{
    struct task_record *t = record;
    CODE(w, &t->kind);
    u32(w, &t->index);
    u32(w, &t->winner);
    u32(w, &t->failures);
    u32(w, &t->started);
    u32(w, &t->blames);
    u64(w, &t->input_bytes);
    text(w, &t->input);
    count(w, &t->n_attempts, ATTEMPTS_KEPT, 1);
    for (uint32_t i = 0; i < t->n_attempts; i++)
        attempt(w, &t->attempts[i]);
    u64(w, &t->digest);
    u64(w, &t->out_ino);
    u64(w, &t->out_bytes);
    counters(w, &t->n_counters, &t->counters);
    if (w->version == 1)
        return;
    count(w, &t->n_near, NEAR_MAX, 4);
    for (uint32_t i = 0; i < t->n_near; i++)
        u32(w, &t->near[i]);
    if (w->e ? !t->items : !w->d.n)
        return;
    u64(w, &t->items);
    w->d.bad |= !t->items;
}

struct splits {
    uint32_t n;
    struct split_record *items;
};

static bool has_snapshots(const struct splits *list)
{
    for (uint32_t i = 0; i < list->n; i++)
        if (list->items[i].snapshot)
            return true;
    return false;
}

static void splits(struct walk *w, void *record)
{
    struct splits *list = record;
    LIST(w, &list->n, list->items, 44);
    for (uint32_t i = 0; i < list->n; i++) {
        struct split_record *s = &list->items[i];
        text(w, &s->path);
        u64(w, &s->ino);
        u64(w, &s->data_version);
        u64(w, &s->size);
        u64(w, &s->start);
        u64(w, &s->end);
    }
    if (w->e ? !has_snapshots(list) : !w->d.n)
        return;
    for (uint32_t i = 0; i < list->n; i++)
        u64(w, &list->items[i].snapshot);
    w->d.bad |= !has_snapshots(list);
}

static void bounds(struct walk *w, void *record)
{
    struct bounds *b = record;
    LIST(w, &b->n, b->keys, 4);
    for (uint32_t i = 0; i < b->n; i++)
        text(w, &b->keys[i]);
}

static void running(struct walk *w, uint32_t *n, struct running_record **list)
{
    LIST(w, n, *list, 41);
    for (uint32_t i = 0; i < *n; i++) {
        struct running_record *r = &(*list)[i];
        text(w, &r->job);
        u64(w, &r->epoch);
        CODE(w, &r->kind);
        u32(w, &r->task);
        u32(w, &r->attempt);
        u64(w, &r->bytes_in);
        u64(w, &r->bytes_total);
        text(w, &r->status);
    }
}

static void worker(struct walk *w, void *record)
{
    struct worker_record *r = record;
    u64(w, &r->incarnation);
    u64(w, &r->beat);
    u32(w, &r->slots);
    flag(w, &r->stopped);
    running(w, &r->n_running, &r->running);
}

static void inbox(struct walk *w, void *record)
{
    struct inbox_record *x = record;
    zeros(w, 7);
    u64(w, &x->coordinator);
    u64(w, &x->incarnation);
    flag(w, &x->awake);
    running(w, &x->n_jobs, &x->jobs);
    running(w, &x->n_attempts, &x->attempts);
}

/* --- encoding and decoding -------------------------------------------------------------------- */

typedef void walk_fn(struct walk *w, void *record);

/* The record must be a copy: a walk may write to it, though not to its lists. */
static void encode(struct enc *e, uint8_t version, walk_fn *fields, void *record)
{
    struct walk w = {.e = e, .version = version};
    enc_u8(e, version);
    fields(&w, record);
}

static int decode(struct bytes in, struct arena *a, uint8_t newest, walk_fn *fields, void *record)
{
    struct walk w = {.d = dec_of(in), .a = a};
    w.version = dec_u8(&w.d);
    if (w.version == 0 || w.version > newest)
        return -ERR_FORMAT;
    fields(&w, record);
    return dec_done(&w.d) ? 0 : -ERR_CORRUPT;
}

void enc_job_record(struct enc *e, const struct job_record *j)
{
    struct job_record copy = *j;
    encode(e, SCHEMA_VERSION, job, &copy);
}

int dec_job_record(struct bytes in, struct arena *a, struct job_record *ret)
{
    struct job_record j = {0};
    int rc = decode(in, a, SCHEMA_VERSION, job, &j);
    if (rc == 0 && (j.state < JOB_SUBMITTED || j.state > JOB_KILLED || j.maps > LIST_MAX ||
                    j.reduces > PARTITIONS_MAX))
        rc = -ERR_CORRUPT;
    if (rc == 0)
        *ret = j;
    return rc;
}

void enc_task_record(struct enc *e, const struct task_record *t)
{
    struct task_record copy = *t;
    encode(e, TASK_VERSION, task, &copy);
}

int dec_task_record(struct bytes in, struct arena *a, struct task_record *ret)
{
    struct task_record t = {0};
    int rc = decode(in, a, TASK_VERSION, task, &t);
    if (rc == 0 && t.kind != TASK_MAP && t.kind != TASK_REDUCE)
        rc = -ERR_CORRUPT;
    if (rc == 0)
        *ret = t;
    return rc;
}

void enc_splits(struct enc *e, const struct split_record *s, uint32_t n)
{
    struct splits list = {n, (struct split_record *)(uintptr_t)s};
    encode(e, SCHEMA_VERSION, splits, &list);
}

int dec_splits(struct bytes in, struct arena *a, struct split_record **ret, uint32_t *ret_n)
{
    struct splits list = {0};
    int rc = decode(in, a, SCHEMA_VERSION, splits, &list);
    if (rc == 0) {
        *ret = list.items;
        *ret_n = list.n;
    }
    return rc;
}

void enc_bounds(struct enc *e, const struct bounds *b)
{
    struct bounds copy = *b;
    encode(e, SCHEMA_VERSION, bounds, &copy);
}

int dec_bounds(struct bytes in, struct arena *a, struct bounds *ret)
{
    struct bounds b = {0};
    int rc = decode(in, a, SCHEMA_VERSION, bounds, &b);
    if (rc == 0)
        *ret = b;
    return rc;
}

void enc_worker_record(struct enc *e, const struct worker_record *r)
{
    struct worker_record copy = *r;
    encode(e, SCHEMA_VERSION, worker, &copy);
}

int dec_worker_record(struct bytes in, struct arena *a, struct worker_record *ret)
{
    struct worker_record r = {0};
    int rc = decode(in, a, SCHEMA_VERSION, worker, &r);
    if (rc == 0)
        *ret = r;
    return rc;
}

void enc_inbox_record(struct enc *e, const struct inbox_record *x)
{
    struct inbox_record copy = *x;
    encode(e, SCHEMA_VERSION, inbox, &copy);
}

int dec_inbox_record(struct bytes in, struct arena *a, struct inbox_record *ret)
{
    struct inbox_record x = {0};
    int rc = decode(in, a, SCHEMA_VERSION, inbox, &x);
    if (rc == 0)
        *ret = x;
    return rc;
}

/* --- keys ------------------------------------------------------------------------------------- */

static struct bytes make_key(struct arena *a, uint16_t shard, char kind, struct bytes rest)
{
    uint8_t *p = arena_alloc(a, KEY_REGISTRY_HEAD + rest.n);
    put_be16(p, shard);
    p[2] = 'J';
    p[3] = (uint8_t)kind;
    if (rest.n)
        memcpy(p + KEY_REGISTRY_HEAD, rest.p, rest.n);
    return bytes_of(p, KEY_REGISTRY_HEAD + rest.n);
}

struct bytes key_bell(struct arena *a)
{
    return make_key(a, 0, 'b', BYTES_NONE);
}

struct bytes key_coordinator(struct arena *a)
{
    return make_key(a, 0, 'c', BYTES_NONE);
}

struct bytes key_last_error(struct arena *a, uint32_t uid)
{
    uint8_t p[4];
    put_be32(p, uid);
    return make_key(a, 0, 'e', bytes_of(p, 4));
}

struct bytes key_worker(struct arena *a, uint32_t node)
{
    uint8_t p[4];
    put_be32(p, node);
    return make_key(a, 0, 'h', bytes_of(p, 4));
}

struct bytes key_inbox(struct arena *a, uint32_t node)
{
    uint8_t p[4];
    put_be32(p, node);
    return make_key(a, 0, 'i', bytes_of(p, 4));
}

struct bytes key_active(struct arena *a, struct bytes name)
{
    return make_key(a, 0, 'l', name);
}

struct bytes key_dir(struct arena *a, uint64_t ino)
{
    uint8_t p[8];
    put_be64(p, ino);
    return make_key(a, 0, 'd', bytes_of(p, 8));
}

void key_registry_range(struct arena *a, char kind, struct bytes *ret_lo, struct bytes *ret_hi)
{
    *ret_lo = make_key(a, 0, kind, BYTES_NONE);
    *ret_hi = make_key(a, 0, (char)(kind + 1), BYTES_NONE);
}

static uint16_t shard_of(uint16_t shards, struct bytes name)
{
    return (uint16_t)(mr_hash(name.p, name.n) % MAX(shards, 1));
}

struct bytes key_job(struct arena *a, uint16_t shards, struct bytes name)
{
    return make_key(a, shard_of(shards, name), 'j', name);
}

/* name 0 epoch [kind [task]]; n counts the bytes after the name. */
static struct bytes run_key(struct arena *a, uint16_t shards, char table, struct bytes name,
                            uint64_t epoch, uint8_t kind, uint32_t task, size_t n)
{
    uint8_t *p = arena_alloc(a, name.n + 14);
    memcpy(p, name.p, name.n);
    p[name.n] = 0;
    put_be64(p + name.n + 1, epoch);
    p[name.n + 9] = kind;
    put_be32(p + name.n + 10, task);
    return make_key(a, shard_of(shards, name), table, bytes_of(p, name.n + n));
}

struct bytes key_task(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                      enum task_kind kind, uint32_t task)
{
    return run_key(a, shards, 't', name, epoch, (uint8_t)kind, task, 14);
}

struct bytes key_splits(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                        uint32_t task)
{
    return run_key(a, shards, 's', name, epoch, TASK_MAP, task, 14);
}

struct bytes key_side(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch)
{
    return run_key(a, shards, 's', name, epoch, 'f', 0, 14);
}

struct bytes key_bounds(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch)
{
    return run_key(a, shards, 's', name, epoch, 'b', 0, 14);
}

struct bytes key_verified(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch)
{
    return run_key(a, shards, 's', name, epoch, 'v', 0, 14);
}

struct bytes key_headings(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                          bool preliminary)
{
    return run_key(a, shards, 's', name, epoch, 'h', preliminary, 14);
}

struct bytes key_column_map(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                            uint32_t piece)
{
    return run_key(a, shards, 's', name, epoch, 'p', piece, 14);
}

struct bytes key_header_row(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                            enum task_kind kind)
{
    return run_key(a, shards, 's', name, epoch, 'o', kind, 14);
}

static uint8_t extra_kind(enum task_kind kind)
{
    return kind == TASK_MAP ? 'M' : 'R';
}

static struct bytes piece_key(struct arena *a, struct bytes k, uint32_t attempt, uint32_t n)
{
    uint8_t *p = arena_alloc(a, k.n + 8);
    memcpy(p, k.p, k.n);
    put_be32(p + k.n, attempt);
    put_be32(p + k.n + 4, n);
    return bytes_of(p, k.n + 8);
}

struct bytes key_extra(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                       enum task_kind kind, uint32_t task, uint32_t attempt, uint32_t n)
{
    return piece_key(a, run_key(a, shards, 's', name, epoch, extra_kind(kind), task, 14), attempt, n);
}

struct bytes key_journal(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                         uint32_t task, uint32_t generation, uint32_t n)
{
    return piece_key(a, run_key(a, shards, 's', name, epoch, 'I', task, 14), generation, n);
}

struct bytes key_carried(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                         uint32_t try, uint32_t n)
{
    return piece_key(a, run_key(a, shards, 's', name, epoch, 'K', 0, 14), try, n);
}

/* No run has the epoch 0, so the row outlives a run's clean-up, and is deleted with the job. */
struct bytes key_refusal(struct arena *a, uint16_t shards, struct bytes name)
{
    return run_key(a, shards, 's', name, 0, 'e', 0, 14);
}

struct bytes key_own_output(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch)
{
    return run_key(a, shards, 's', name, epoch, 'd', 0, 14);
}

void key_extra_range(struct arena *a, uint16_t shards, struct bytes name, uint64_t epoch,
                     enum task_kind kind, struct bytes *ret_lo, struct bytes *ret_hi)
{
    *ret_lo = run_key(a, shards, 's', name, epoch, extra_kind(kind), 0, 10);
    *ret_hi = run_key(a, shards, 's', name, epoch, (uint8_t)(extra_kind(kind) + 1), 0, 10);
}

void key_extra_of(struct bytes key, uint32_t *ret_task, uint32_t *ret_attempt)
{
    ASSERT(key.n > 12);
    *ret_task = get_be32(key.p + key.n - 12);
    *ret_attempt = get_be32(key.p + key.n - 8);
}

void key_tasks_range(struct arena *a, uint16_t shards, char table, struct bytes name,
                     uint64_t epoch, struct bytes *ret_lo, struct bytes *ret_hi)
{
    *ret_lo = run_key(a, shards, table, name, epoch, 0, 0, 9);
    *ret_hi = run_key(a, shards, table, name, epoch + 1, 0, 0, 9);
}

void key_runs_range(struct arena *a, uint16_t shards, char table, struct bytes name,
                    struct bytes *ret_lo, struct bytes *ret_hi)
{
    *ret_lo = run_key(a, shards, table, name, 0, 0, 0, 9);
    *ret_hi = run_key(a, shards, table, name, UINT64_MAX, 0, 0, 9);
}
