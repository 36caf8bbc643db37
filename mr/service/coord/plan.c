/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/plan.h"

#include <string.h>
#include "mr/base/hash.h"
#include "mr/base/literals.h"
#include "mr/base/compression.h"
#include "mr/base/record.h"
#include "mr/single_reduce.h"

#define SPLIT_MOST MIB(64)
#define SEEK_MOST  MIB(256)
#define PACK_FILES 64

#define UPDATE_REDUCES      32
#define UPDATE_REDUCES_FROM MIB(8)

/* Does the map leave out most of its input without a closer look? */
static bool only_seeks(const struct spec_command *c)
{
    struct literals l;
    if (c->builtin != BUILTIN_GREP || c->fold || c->invert)
        return false;
    literals_init(&l, c->pattern);
    bool rare = l.n && l.at[l.longest].n > 2;
    literals_finish(&l);
    return rare;
}

/* A task that combines makes a table of all keys that there are. One that splits CSV without quotes
 * first reads more than a default split, to prove where its records begin; but the user's limits may
 * rely on that size. */
static bool has_costly_tasks(const struct spec *s)
{
    bool selects_csv = s->map.builtin == BUILTIN_SELECT && s->table.syntax == TABLE_CSV;
    return s->combine || (selects_csv && !s->own_disk && !s->cpu_s);
}

/* The output of a job without reduces has a file for each task, so there the specification and the input alone
 * decide. But a map that only seeks takes as long for 16 MiB as it takes to begin a task and to record its end:
 * there each slot gets one task, if that is large enough. */
void plan_sizes(const struct spec *s, uint64_t bytes, unsigned slots, uint64_t *ret_split,
                uint64_t *ret_pack)
{
    uint64_t share = bytes / MAX(slots, 1), split = s->split, pack = s->pack;
    bool free = s->reduce.text && s->split == SPLIT_DEFAULT && !s->incremental;
    if (free && s->map.builtin == BUILTIN_NONE) /* it may take long for each of many small files */
        pack = CLAMP(share / 4, 1, pack);
    else if (free && has_costly_tasks(s))
        split = pack = CLAMP(share / 2, split, SPLIT_MOST);
    else if (!s->reduce.text && s->split == SPLIT_DEFAULT && !s->incremental && only_seeks(&s->map))
        split = CLAMP((share + split - 1) / split * split, split, SEEK_MOST);
    *ret_split = split;
    *ret_pack = pack;
}

void plan_keep_members_together(const struct spec *s, GArray *files)
{
    for (guint i = 0; i < files->len && !spec_splits_members(s); i++)
        g_array_index(files, struct glob_file, i).members = false;
}

static uint64_t expansion(const struct glob_file *f)
{
    return plan_is_compressed(f) ? COMPRESSION_RATIO : 1;
}

static uint64_t text_bytes(const struct glob_file *f)
{
    return f->size * expansion(f);
}

static bool can_cut(const struct glob_file *f)
{
    return plan_is_compressed(f) ? f->members : !f->container;
}

static void add_split(struct plan *p, const struct glob_file *f, uint64_t start, uint64_t end)
{
    struct split_record s = {bytes_str(f->path), f->ino, f->data_version, f->size, start, end,
                             f->snapshot};
    g_array_append_val(p->splits, s);
    p->bytes += end - start;
}

static void add_task(struct plan *p, uint32_t first, uint64_t bytes)
{
    struct plan_task t = {first, p->splits->len - first, bytes};
    if (t.n)
        g_array_append_val(p->tasks, t);
}

static void cut_file(struct plan *p, const struct glob_file *f, uint64_t split)
{
    split = can_cut(f) ? split / expansion(f) : 0;
    for (uint64_t at = 0, end; at < f->size && p->tasks->len <= PLAN_MAPS_MAX; at = end) {
        uint64_t left = f->size - at;
        end = split && left > split + split / 4 ? at + split : f->size;
        uint32_t first = p->splits->len;
        add_split(p, f, at, end);
        add_task(p, first, end - at);
    }
}

/* Certain files end their pack: on average one in PACK_FILES, or one for a quarter of `pack`. Which ones
 * they are depends on nothing else. So a file that comes, changes or goes is felt only in the pack where it
 * is, and now and then in the next one. */
static bool ends_pack(const struct glob_file *f, uint64_t pack)
{
    uint64_t share = MAX(4 * text_bytes(f), pack / PACK_FILES);
    return pack && mr_hash((const uint8_t *)f->path, strlen(f->path)) % pack < share;
}

/* Makes a task of files[0] and small ones that follow. Returns their number. */
static size_t pack_files(struct plan *p, const struct glob_file *files, size_t n, uint64_t pack,
                         bool stable)
{
    uint32_t first = p->splits->len;
    uint64_t bytes = 0, text = 0;
    size_t i = 0;
    for (bool last = false;
         i < n && !last && text_bytes(&files[i]) <= pack / 2 &&
         text + text_bytes(&files[i]) <= pack && p->splits->len - first < PLAN_PACK_MAX;
         i++) {
        if (files[i].size)
            add_split(p, &files[i], 0, files[i].size);
        bytes += files[i].size;
        text += text_bytes(&files[i]);
        last = stable && ends_pack(&files[i], pack);
    }
    add_task(p, first, bytes);
    return i;
}

static struct plan begin_plan(const struct glob_file *files, size_t n)
{
    struct plan p = {
        .splits = g_array_new(FALSE, FALSE, sizeof(struct split_record)),
        .tasks = g_array_new(FALSE, FALSE, sizeof(struct plan_task)),
    };
    for (size_t i = 0; i < n; i++)
        p.text += text_bytes(&files[i]);
    return p;
}

static int end_plan(struct plan *p, struct plan *ret)
{
    if (p->tasks->len > PLAN_MAPS_MAX) {
        plan_finish(p);
        return -ERR_TOO_BIG;
    }
    *ret = *p;
    return 0;
}

static int cut(const struct glob_file *files, size_t n, uint64_t split, uint64_t pack, bool stable,
               struct plan *ret)
{
    struct plan p = begin_plan(files, n);
    for (size_t i = 0; i < n;) {
        if (text_bytes(&files[i]) > pack / 2)
            cut_file(&p, &files[i++], split);
        else
            i += pack_files(&p, &files[i], n - i, pack, stable);
    }
    return end_plan(&p, ret);
}

int plan_maps(const struct glob_file *files, size_t n, uint64_t split, uint64_t pack,
              struct plan *ret)
{
    return cut(files, n, split, pack, false, ret);
}

int plan_stable_maps(const struct glob_file *files, size_t n, uint64_t split, uint64_t pack,
                     struct plan *ret)
{
    return cut(files, n, split, pack, true, ret);
}

static uint64_t divide_up(uint64_t a, uint64_t b)
{
    return (a + b - 1) / b;
}

/* The fewest tasks for `feed: files` that give each slot the same number. */
static uint64_t fill_slots(const struct spec *s, uint64_t text, unsigned slots)
{
    return slots * MAX(divide_up(text, slots * spec_files_budget(s)), 1);
}

struct cursor {
    const struct glob_file *file, *end;
    uint64_t at;
};

/* Makes a task of about `share` bytes of text, and returns how many it has. */
static uint64_t take_share(struct plan *p, const struct spec *s, struct cursor *c, uint64_t share)
{
    const uint64_t before = p->bytes, least = s->split / 4;
    const uint32_t first = p->splits->len;
    uint64_t text = 0;
    while (c->file < c->end && text < share && p->splits->len - first < PLAN_PACK_MAX) {
        const struct glob_file *f = c->file;
        uint64_t rest = f->size - c->at, room = divide_up(share - text, expansion(f));
        /* Smaller files have not been examined. */
        bool cuts = s->split && can_cut(f) && f->size > s->split && rest > room + least;
        if (text && (cuts ? room < least : rest / 2 > room))
            break;
        uint64_t n = cuts ? MAX(room, least) : rest;
        if (n)
            add_split(p, f, c->at, c->at + n);
        text += n * expansion(f);
        c->at = cuts ? c->at + n : 0;
        c->file += !cuts;
    }
    add_task(p, first, p->bytes - before);
    return text;
}

int plan_even_maps(const struct spec *s, const struct glob_file *files, size_t n, unsigned slots,
                   struct plan *ret)
{
    struct plan p = begin_plan(files, n);
    struct cursor c = {files, n ? files + n : files, 0};
    uint64_t tasks = MIN(fill_slots(s, p.text, MAX(slots, 1)), divide_up(p.text, s->pack));
    for (uint64_t left = p.text; left && p.tasks->len <= PLAN_MAPS_MAX; tasks -= tasks > 1)
        left -= take_share(&p, s, &c, MIN(divide_up(left, tasks), spec_files_budget(s)));
    return end_plan(&p, ret);
}

void plan_finish(struct plan *p)
{
    if (p->splits)
        g_array_unref(p->splits);
    if (p->tasks)
        g_array_unref(p->tasks);
    *p = (struct plan){0};
}

unsigned plan_reduces(uint64_t text, unsigned slots)
{
    uint64_t want = divide_up(text, REDUCE_INPUT_BYTES);
    return (unsigned)MAX(MIN(want, MIN(2 * (uint64_t)slots, PARTITIONS_MAX)), 1);
}

unsigned plan_command_reduces(const struct spec *s, uint64_t text, unsigned slots)
{
    if (!s->old_rules && spec_reduces_once(s))
        return 1;
    if (s->feeds_files)
        return (unsigned)MIN(fill_slots(s, text, slots), PARTITIONS_MAX);
    unsigned usual = plan_reduces(text, slots);
    return usual == 1 || !s->auto_reduces ? usual : MAX(usual, MIN(slots, PARTITIONS_MAX));
}

unsigned plan_update_reduces(const struct spec *s, uint64_t bytes)
{
    bool ranks = s->reduce.top > 0; /* mr/service/ranking.h */
    bool free =
        s->incremental && spec_adds_up(s) && (!s->reduces || ranks) && !s->own_sort && !s->range;
    return free && bytes >= UPDATE_REDUCES_FROM ? UPDATE_REDUCES + ranks : 0;
}
