/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The second part of a pass: empties the blob files with the most garbage, the "victims".
 *
 * It lists the keys that still refer to a victim, and compacts the tables with these keys level by
 * level from the top. That drops the references that are out of date, and copies the values of the
 * others to new files. RocksDB removes a blob file with its last reference.
 */
#include "cluster/store/state/collector_pass.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include "cluster/store/state/blob_file.h"

/* A pass may rewrite all tables once, so it may copy many times their size. */
#define PASS_BYTES       MIB(256)
#define PASS_TABLE_TIMES 16
#define PASS_KEY_BYTES   MIB(32) /* of memory */
/* A step keeps RocksDB from compacting this store, so it is short. */
#define STEP_BYTES       MIB(64)
#define STEP_TABLE_TIMES 4
#define STEP_TABLE_BYTES MIB(16)
#define POSTPONE_PASSES  5

struct key {
    struct bytes name;
    bool copy; /* its value lies in a victim; else only an older one does */
};

struct move {
    struct pass *pass;
    GArray *victims; /* struct rocks_blob_file */
    GArray *keys;    /* struct key; in order once all victims are chosen */
    struct arena memory;
    uint64_t key_bytes;
    uint64_t live, garbage; /* bytes in the victims */
    /* The step under way: */
    struct rocks_mover mover;
    uint64_t step_bytes;
    size_t left_at; /* the first key that did not fit; SIZE_MAX: all did */
};

static struct key *key_at(const struct move *m, size_t i)
{
    return &g_array_index(m->keys, struct key, i);
}

/* --- files that have to wait ------------------------------------------------------------------ */

static void postpone(struct pass *p, uint64_t number)
{
    if (g_hash_table_size(p->postponed) == 0) {
        p->postponed_snapshot = rocks_oldest_snapshot(p->db);
        p->postponed_passes = 0;
    }
    g_hash_table_add(p->postponed, GSIZE_TO_POINTER(number));
}

/* Mostly a snapshot is the reason, and it may stay for hours. */
static void resume_postponed(struct pass *p)
{
    uint64_t snapshot = rocks_oldest_snapshot(p->db);
    if (++p->postponed_passes >= POSTPONE_PASSES &&
        (snapshot == ROCKS_NO_SNAPSHOT || snapshot != p->postponed_snapshot))
        g_hash_table_remove_all(p->postponed);
}

/* --- the keys of a victim --------------------------------------------------------------------- */

struct scan {
    struct move *move;
    uint64_t file, snapshot;
    int fd;
    /* Of the key at hand: */
    uint64_t replaced; /* sequence number of the last version seen, if it is in a table; else 0 */
    bool refers, live;
};

/* A newer version in a memtable does not count: no compaction meets it, and a crash may lose it. */
static void look_at_version(void *arg, uint64_t sequence, uint64_t blob_file)
{
    struct scan *s = arg;
    if (s->refers)
        return;
    s->refers = blob_file == s->file;
    if (s->refers)
        s->live = s->replaced == 0;
    else if (sequence <= s->move->pass->tables.flushed)
        s->replaced = sequence;
}

static int look_at_key(void *arg, struct bytes name, uint64_t offset)
{
    struct scan *s = arg;
    struct move *m = s->move;
    s->replaced = 0;
    s->refers = false;
    if (pass_stopped(m->pass))
        return -ERR_CLOSED;
    if (!rocks_list_versions(m->pass->db, (const char *)name.p, name.n, look_at_version, s))
        return -ERR_IO;
    if (!s->refers)
        return 0;
    if (s->replaced > s->snapshot)
        return -ERR_BUSY; /* a snapshot may need the old value, so the file would stay */
    /* A damaged value would fail the compaction, and with it the store. So the file is not moved
     * until the value is repaired. */
    if (s->live && !blob_file_is_sound_at(s->fd, offset))
        return -ERR_CORRUPT;
    const struct key k = {arena_copy(&m->memory, name), s->live};
    g_array_append_val(m->keys, k);
    m->key_bytes += sizeof(k) + name.n;
    return 0;
}

static char *path_of(const struct pass *p, const struct rocks_blob_file *f)
{
    return g_strdup_printf("%s/%06" G_GUINT64_FORMAT ".blob", p->dir, f->number);
}

/* A file with a second name, in a checkpoint, would keep its space. */
static bool can_be_freed(const struct pass *p, const struct rocks_blob_file *f)
{
    g_autofree char *path = path_of(p, f);
    struct stat st;
    return !g_hash_table_contains(p->postponed, GSIZE_TO_POINTER(f->number)) &&
           stat(path, &st) == 0 && st.st_nlink == 1;
}

static void add_victim(struct move *m, const struct rocks_blob_file *f)
{
    struct pass *p = m->pass;
    struct scan scan = {.move = m, .file = f->number, .snapshot = rocks_oldest_snapshot(p->db)};
    const guint keys_before = m->keys->len;
    g_autofree char *path = path_of(p, f);
    scan.fd = open(path, O_RDONLY | O_CLOEXEC);
    int err = scan.fd < 0 || !blob_file_has_sound_ends(scan.fd)
                  ? -ERR_IO
                  : blob_file_keys(scan.fd, look_at_key, &scan);
    if (scan.fd >= 0)
        close(scan.fd);
    if (err < 0) {
        g_array_set_size(m->keys, keys_before);
        postpone(p, f->number);
        return;
    }
    g_array_append_val(m->victims, *f);
    m->live += f->bytes - f->garbage;
    m->garbage += f->garbage;
}

static int by_name(const void *a, const void *b)
{
    return bytes_cmp(((const struct key *)a)->name, ((const struct key *)b)->name);
}

static void sort_keys(struct move *m)
{
    guint n = 0;
    g_array_sort(m->keys, by_name);
    for (guint i = 0; i < m->keys->len; i++) {
        if (n > 0 && by_name(key_at(m, n - 1), key_at(m, i)) == 0)
            key_at(m, n - 1)->copy |= key_at(m, i)->copy;
        else
            *key_at(m, n++) = *key_at(m, i);
    }
    g_array_set_size(m->keys, n);
}

/* --- choosing victims ------------------------------------------------------------------------- */

/* Bytes of garbage that this pass shall free. */
static uint64_t goal(const struct pass *p)
{
    const uint64_t all = p->size.tables + p->size.blobs;
    if (p->garbage < COLLECT_GARBAGE_MIN)
        return 0;
    if (p->urgent)
        return p->garbage;
    if (p->garbage <= all / COLLECT_BEGIN_PART)
        return 0;
    return MAX(p->garbage - all / COLLECT_END_PART, MIN(p->size.tables, p->garbage / 2));
}

static double garbage_share(const struct rocks_blob_file *f)
{
    return (double)f->garbage / (double)f->bytes;
}

static int by_garbage_share(const void *a, const void *b)
{
    return (garbage_share(a) < garbage_share(b)) - (garbage_share(a) > garbage_share(b));
}

static void add_file(void *files, const struct rocks_blob_file *f)
{
    if (f->garbage > 0)
        g_array_append_val(files, *f);
}

/* The room that copying so many bytes takes: the tables of a step are there twice for a moment. */
static uint64_t room_for(const struct pass *p, uint64_t live)
{
    return live + MIN(p->size.tables, STEP_TABLE_BYTES / 4);
}

/* Returns the room that clients must leave: for the victims, or else for one that fits as soon as the
 * owner has seen what the last pass freed. */
static uint64_t choose_victims(struct move *m, uint64_t goal_bytes)
{
    struct pass *p = m->pass;
    const uint64_t room = collector_room(),
                   most = MAX(PASS_BYTES, PASS_TABLE_TIMES * p->size.tables);
    double least = 1.0 / (p->urgent ? COLLECT_VICTIM_PART_URGENT : COLLECT_VICTIM_PART);
    uint64_t waiting = 0;
    GArray *files = g_array_new(FALSE, FALSE, sizeof(struct rocks_blob_file));
    rocks_list_blob_files(p->db, add_file, files);
    g_array_sort(files, by_garbage_share);
    for (guint i = 0; i < files->len; i++) {
        const struct rocks_blob_file *f = &g_array_index(files, struct rocks_blob_file, i);
        if (garbage_share(f) < least || m->garbage >= goal_bytes || m->live >= most ||
            m->key_bytes >= PASS_KEY_BYTES || pass_stopped(p))
            break;
        const uint64_t needed = room_for(p, m->live + f->bytes - f->garbage);
        if (needed <= room && can_be_freed(p, f))
            add_victim(m, f);
        else if (waiting == 0 && needed <= collector_room_given() && can_be_freed(p, f))
            waiting = needed;
        if (m->victims->len == 1) /* cheap space must not wait for expensive space */
            least = MAX(least, garbage_share(f) / 2);
    }
    g_array_free(files, TRUE);
    return m->victims->len > 0 ? room_for(p, m->live) : waiting;
}

/* --- compacting ------------------------------------------------------------------------------- */

static bool wants(struct rocks_mover *mover, const char *name, size_t n)
{
    struct move *m = container_of(mover, struct move, mover);
    const struct key sought = {.name = bytes_of(name, n)};
    struct key *k = bsearch(&sought, m->keys->data, m->keys->len, sizeof(*k), by_name);
    if (!k || !k->copy)
        return false;
    if (mover->copied >= m->step_bytes) {
        m->left_at = MIN(m->left_at, (size_t)(k - key_at(m, 0)));
        return false;
    }
    k->copy = false;
    return true;
}

/* Moves *next to the first key that needs a compaction in this level, and returns its table.
 * SIZE_MAX: there is none. */
static size_t next_table(const struct move *m, unsigned level, size_t *next)
{
    const struct table_list *l = &m->pass->tables;
    if (level == 0)
        return *next < m->keys->len && l->first[1] > 0 ? 0 : SIZE_MAX;
    for (; *next < m->keys->len; ++*next) {
        const struct key *k = key_at(m, *next);
        size_t i = table_list_find(l, level, k->name);
        if (i == l->first[level + 1])
            break;
        if (bytes_cmp(l->at[i].lo, k->name) <= 0 && (k->copy || level < LAST_LEVEL))
            return i;
    }
    return SIZE_MAX;
}

static size_t keys_up_to(const struct move *m, size_t next, const struct table *t)
{
    while (next < m->keys->len && (t->level == 0 || bytes_cmp(key_at(m, next)->name, t->hi) <= 0))
        next++;
    return next;
}

/* Plans the step for table `from`, and moves *next behind its keys. In the last level it takes
 * neighbours along, because each step makes a blob file. */
static struct compaction plan_step(const struct move *m, size_t from, size_t *next)
{
    const struct table_list *l = &m->pass->tables;
    const uint64_t most = MIN(STEP_TABLE_BYTES, collector_room() / 8);
    size_t to = from;
    uint64_t bytes = 0;
    do {
        bytes += l->at[to].bytes;
        *next = keys_up_to(m, *next, &l->at[to++]);
    } while (l->at[from].level == LAST_LEVEL && bytes < most &&
             next_table(m, LAST_LEVEL, next) == to);
    return table_list_plan(l, from, to);
}

/* False: the pass must end. A step for which there is no room is left out. */
static bool compact_level(struct move *m, unsigned level)
{
    size_t next = 0, table;
    while ((table = next_table(m, level, &next)) != SIZE_MAX) {
        size_t behind = next;
        const struct compaction plan = plan_step(m, table, &behind);
        const uint64_t room = collector_room();
        if (plan.bytes >= room) {
            next = behind;
            continue;
        }
        m->step_bytes = MIN(MAX(STEP_BYTES, STEP_TABLE_TIMES * plan.bytes), room - plan.bytes);
        m->mover.copied = 0;
        m->left_at = SIZE_MAX;
        enum rocks_outcome outcome = pass_compact(m->pass, &plan, &m->mover);
        m->pass->usage->copied += m->mover.copied;
        if (outcome == ROCKS_FAILED)
            return false;
        if (outcome == ROCKS_COMPACTED)
            next = level == LAST_LEVEL ? MIN(behind, m->left_at) : behind;
    }
    return true;
}

static void add_number(void *numbers, const struct rocks_blob_file *f)
{
    g_hash_table_add(numbers, GSIZE_TO_POINTER(f->number));
}

/* Returns whether any victim is free. Its file may still be there, until a reader is done with it. */
static bool count_results(struct move *m)
{
    struct pass *p = m->pass;
    if (m->victims->len == 0)
        return false;
    GHashTable *in_use = g_hash_table_new(NULL, NULL);
    bool any = false;
    rocks_list_blob_files(p->db, add_number, in_use);
    for (guint i = 0; i < m->victims->len; i++) {
        const struct rocks_blob_file *f = &g_array_index(m->victims, struct rocks_blob_file, i);
        if (g_hash_table_contains(in_use, GSIZE_TO_POINTER(f->number))) {
            postpone(p, f->number);
        } else {
            p->usage->freed += f->garbage;
            any = true;
        }
    }
    g_hash_table_destroy(in_use);
    return any;
}

bool move_blobs(struct pass *p)
{
    struct move m = {
        .pass = p,
        .victims = g_array_new(FALSE, FALSE, sizeof(struct rocks_blob_file)),
        .keys = g_array_new(FALSE, FALSE, sizeof(struct key)),
        .mover.wants = wants,
    };
    resume_postponed(p);
    const uint64_t goal_bytes = goal(p);
    p->usage->claimed = goal_bytes > 0 ? choose_victims(&m, goal_bytes) : 0;
    sort_keys(&m);
    for (unsigned level = 0; level < ROCKS_LEVELS && compact_level(&m, level); level++)
        continue;
    bool freed = count_results(&m);
    g_array_free(m.victims, TRUE);
    g_array_free(m.keys, TRUE);
    arena_finish(&m.memory);
    return freed;
}
