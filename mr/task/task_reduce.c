/* SPDX-License-Identifier: Apache-2.0 */
/* Runs one reduce task. */
#include "mr/task/task.h"

#include <errno.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>
#include "mr/task/sort/sort_key.h"
#include "mr/task/process/command.h"
#include "mr/task/process/file_command.h"
#include "mr/task/process/native.h"
#include "mr/task/process/piped_header.h"
#include "mr/task/builtin/reducer.h"
#include "mr/task/process/scratch.h"
#include "mr/task/process/skip.h"

#define OUT_BYTES  KIB(256)
#define FEED_BYTES KIB(256)

/* One reduce attempt: sections of map output (raw: those of a whole spill file), merged. */
struct reduce {
    struct task *t;
    GArray *sources; /* of struct merge_source, in the order of the map tasks */
    int pass_fd;     /* intermediate runs; -1 */
    struct merge *merge;
    struct outbuf lines;
    struct outbuf feed; /* only its memory: lines for the command */
    struct reduce_stats stats;
    GByteArray *flat; /* the key of a CSV record */
};

static int read_raw_sources(struct reduce *r)
{
    struct spill_index x;
    int rc = spill_index_read(TASK_FILE, &x);
    if (rc < 0)
        return errmsg_set(&r->t->msg, rc, "fd 4: %s", err_text(rc));
    for (uint32_t p = 0; p < x.partitions; p++) {
        struct merge_source s = {TASK_FILE, x.sections[p].off, x.sections[p].bytes};
        g_array_append_val(r->sources, s);
    }
    spill_index_finish(&x);
    return 0;
}

static int reduce_read_sources(struct reduce *r)
{
    if (r->t->raw)
        return read_raw_sources(r);
    for (;;) {
        enum task_frame type;
        uint8_t p[TASK_RUN_BYTES];
        size_t n;
        int rc = task_read_head(r->t, &type, &n);
        if (rc < 0)
            return rc;
        if (type == TASK_END)
            return 0;
        if (type != TASK_RUN || (n != sizeof p && n != TASK_RUN_HEAD))
            return errmsg_set(&r->t->msg, -ERR_INVALID, "frame '%c' among runs", type);
        rc = task_read_body(r->t, p, n);
        if (rc < 0)
            return rc;
        struct merge_source s = {TASK_FILE, get_le64(p), get_le64(p + 8)};
        if (n > TASK_RUN_HEAD)
            s.fd = (int)get_le32(p + TASK_RUN_HEAD);
        if (s.bytes)
            g_array_append_val(r->sources, s);
    }
}

/* --- merging in passes ------------------------------------------------------------------------ */

static int merge_group(struct reduce *r, guint from, guint n, int fd, uint64_t at,
                       struct merge_source *ret)
{
    struct merge *m;
    int rc = merge_create(&g_array_index(r->sources, struct merge_source, from), n, &m);
    if (rc < 0)
        return rc;
    struct spill_writer *w = spill_writer_create(fd, at, 1, 0);
    const struct spill_section *s;
    struct record rec;
    while ((rc = merge_next(m, &rec)) > 0 && (rc = spill_put(w, 0, &rec)) == 0)
        task_progress(r->t, false);
    if (rc == 0)
        rc = spill_sections(w, &s);
    if (rc == 0)
        *ret = (struct merge_source){fd, s->off, s->bytes};
    spill_writer_destroy(w);
    merge_destroy(m);
    return rc;
}

/* Each section takes up to two blocks of memory. */
static guint merge_ways(const struct spec *s)
{
    return (guint)CLAMP(s->memory / 2 / (2 * SPILL_BLOCK), 2, MERGE_WAYS);
}

/* More sections than can be open at once: neighbours become one, which keeps the order. */
static int shrink_sources(struct reduce *r)
{
    int fd = scratch_open(&r->t->msg);
    if (fd < 0)
        return fd;
    GArray *out = g_array_new(FALSE, FALSE, sizeof(struct merge_source));
    uint64_t at = 0;
    guint ways = merge_ways(r->t->spec);
    int rc = 0;
    for (guint i = 0; i < r->sources->len && rc == 0; i += ways) {
        struct merge_source s = {0};
        rc = merge_group(r, i, MIN(ways, r->sources->len - i), fd, at, &s);
        at = s.off + s.bytes;
        g_array_append_val(out, s);
    }
    g_array_unref(r->sources);
    r->sources = out;
    if (r->pass_fd >= 0)
        close(r->pass_fd);
    r->pass_fd = fd;
    return rc < 0 ? errmsg_set(&r->t->msg, rc, "merging: %s", err_text(rc)) : 0;
}

/* --- reducing --------------------------------------------------------------------------------- */

/* Merged records as lines, a buffer at a time. */
static int reduce_feed_command(void *ctx, struct bytes *ret)
{
    struct reduce *r = ctx;
    struct record rec;
    int rc = 1;
    r->feed.n = 0;
    while (r->feed.n < FEED_BYTES && (rc = reduce_next(r->t->spec, r->merge, &rec)) > 0) {
        rec = sort_key_strip(r->t->spec, &rec);
        outbuf_reserve(&r->feed, rec.key.n + rec.value.n + 2);
        outbuf_record(&r->feed, &rec, r->t->spec->sep);
        r->stats.records++;
    }
    if (rc < 0)
        return errmsg_set(&r->t->msg, rc, "merging: %s", err_text(rc));
    r->t->records_in = r->stats.records;
    task_progress(r->t, false);
    *ret = bytes_of(r->feed.p, r->feed.n);
    return r->feed.n > 0;
}

static int reduce_run_command(struct reduce *r)
{
    const struct spec *s = r->t->spec;
    char **env = task_env(r->t, NULL);
    struct command_io io = {reduce_feed_command, NULL, r};
    int status;
    int rc = piped_header_run(r->t, &s->reduce, NULL, env, &io, &status);
    g_strfreev(env);
    return rc < 0 ? rc : task_judge(r->t, s->reduce.text, NULL, status);
}

static int skip_line(void *reduce, const struct record *r, struct errmsg *msg)
{
    char *why = g_strdup(msg->text);
    int rc = skip_record(((struct reduce *)reduce)->t, r, PLACE_UNKNOWN, why);
    g_free(why);
    return rc;
}

/* A spill writer needs a file, and our output is a pipe. */
static int reduce_to_candidates(struct reduce *r, const struct skipper *skipper)
{
    struct task *t = r->t;
    const struct spill_section *section;
    int fd = scratch_open(&t->msg);
    if (fd < 0)
        return fd;
    struct spill_writer *w = spill_writer_create(fd, 0, 1, 0);
    int rc = reduce_candidates(t->spec, r->merge, skipper, w, &r->stats, &t->msg);
    if (rc == 0 && (rc = spill_sections(w, &section)) < 0)
        errmsg_set(&t->msg, rc, "output: %s", err_text(rc));
    for (off_t at = 0; rc == 0 && (uint64_t)at < section->bytes;)
        if (sendfile(t->out, fd, &at, OUT_BYTES) <= 0)
            rc = errmsg_set(&t->msg, -ERR_IO, "output: %s", strerror(errno));
    spill_writer_destroy(w);
    close(fd);
    return rc;
}

static int reduce_run_builtin(struct reduce *r)
{
    const struct spec *s = r->t->spec;
    const struct skipper skipper = {s->skip_bad ? skip_line : NULL, r};
    if (r->t->candidates)
        return reduce_to_candidates(r, &skipper);
    if (r->t->ranks)
        return reduce_ranking(s, r->merge, &r->lines, &r->t->msg);
    return reduce_builtin(s, &r->t->headings, r->merge, &skipper, &r->lines, &r->stats, &r->t->msg);
}

/* What a built-in or a function has made. */
static int reduce_complete(struct reduce *r)
{
    int no = outbuf_flush(&r->lines);
    r->t->records_out = r->lines.lines;
    task_warn_of_guards(r->t, &r->lines);
    if (no)
        return errmsg_set(&r->t->msg, -ERR_IO, "output: %s", strerror(no));
    if (r->stats.groups)
        task_counter("raftfs\treduce-input-groups", r->stats.groups);
    if (r->stats.empty)
        task_counter(TASK_EMPTY_COUNTER, r->stats.empty);
    return 0;
}

static int reduce_run_on_file(struct reduce *r)
{
    struct task *t = r->t;
    const struct in_file file = {t->place, in_files_reduce_suffix(t->spec),
                                 enc_view(&t->map_header)};
    struct map_out out = {.lines = &r->lines, .sep = t->spec->sep};
    struct in_files files;
    in_files_init(&files, t, t->spec->reduce.text);
    int rc = in_files_add(&files, &file, reduce_feed_command, r);
    if (rc == 0)
        rc = file_command_run(&files, false, &out);
    in_files_finish(&files);
    return rc < 0 ? rc : reduce_complete(r);
}

/* --- functions of a library ------------------------------------------------------------------- */

static int put_emitted(void *reduce, const struct record *rec, struct errmsg *msg)
{
    struct reduce *r = reduce;
    outbuf_fields(&r->lines, rec, r->t->spec->sep);
    return r->lines.error ? errmsg_set(msg, -ERR_IO, "output: %s", strerror(r->lines.error)) : 0;
}

static int next_merged(void *reduce, struct record *ret)
{
    struct reduce *r = reduce;
    struct record rec;
    int rc = reduce_next(r->t->spec, r->merge, &rec);
    if (rc > 0)
        *ret = sort_key_strip_fields(r->t->spec, &rec, r->flat);
    r->t->records_in += rc > 0;
    return rc < 0 ? errmsg_set(&r->t->msg, rc, "merging: %s", err_text(rc)) : rc;
}

static int reduce_run_function(struct reduce *r)
{
    const struct native_io io = {.put = put_emitted, .next = next_merged, .ctx = r};
    struct native *n;
    int rc = native_create(r->t, &r->t->spec->reduce, NATIVE_REDUCE, &io, &n);
    if (rc < 0)
        return rc;
    r->flat = g_byte_array_new();
    rc = native_groups(n, &r->stats.records, &r->stats.groups);
    if (rc == 0)
        rc = native_end(n);
    g_byte_array_unref(r->flat);
    native_destroy(n);
    return rc;
}

/* --- the whole -------------------------------------------------------------------------------- */

static int reduce(struct reduce *r)
{
    int rc = reduce_read_sources(r);
    while (rc == 0 && r->sources->len > merge_ways(r->t->spec))
        rc = shrink_sources(r);
    if (rc < 0)
        return rc;
    rc = merge_create((struct merge_source *)(void *)r->sources->data, r->sources->len, &r->merge);
    if (rc < 0)
        return errmsg_set(&r->t->msg, rc, "merging: %s", err_text(rc));
    if (spec_runs(&r->t->spec->reduce)) {
        outbuf_init(&r->feed, -1, 2 * FEED_BYTES);
        r->feed.format = r->t->spec->records;
        rc = r->t->spec->feeds_files ? reduce_run_on_file(r) : reduce_run_command(r);
    } else {
        rc = r->t->spec->reduce.library ? reduce_run_function(r) : reduce_run_builtin(r);
        if (rc == 0)
            rc = reduce_complete(r);
    }
    if (rc < 0)
        return rc;
    r->t->records_in = r->stats.records;
    task_counter("raftfs\treduce-input-records", r->stats.records);
    if (r->t->skipped)
        task_counter(TASK_SKIPPED_COUNTER, r->t->skipped);
    return 0;
}

int task_reduce(struct task *t)
{
    struct reduce r = {.t = t, .pass_fd = -1};
    const char *name = g_getenv("MR_TASK");
    t->place = name ? name : "-";
    t->first = PLACE_UNKNOWN;
    if (!t->spec->reduce.text)
        return errmsg_set(&t->msg, -ERR_INVALID, "the job has no reduce");
    r.sources = g_array_new(FALSE, FALSE, sizeof(struct merge_source));
    outbuf_init(&r.lines, t->out, OUT_BYTES);
    t->format = r.lines.format = t->spec->records;
    r.lines.guards_formulas = t->spec->reduce.builtin && spec_guards_formulas(t->spec);
    int rc = reduce(&r);
    t->fatal |= rc == -ERR_CONFIG && t->spec->reduce.builtin; /* a bad value */
    merge_destroy(r.merge);
    outbuf_finish(&r.lines);
    outbuf_finish(&r.feed);
    g_array_unref(r.sources);
    if (r.pass_fd >= 0)
        close(r.pass_fd);
    return rc;
}
