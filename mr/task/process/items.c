/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/items.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include "cluster/base/fd.h"
#include "mr/base/escape.h"
#include "mr/base/stage_warnings.h"
#include "mr/task/io/item_file.h"
#include "mr/task/process/file_command.h"
#include "mr/task/process/item_journal.h"
#include "mr/task/process/run_dir.h"
#include "mr/task/process/skip.h"

#define ARGUMENT_MAX (KIB(128) - 1) /* of Linux */
#define SHOWN_MAX    200            /* bytes of a line in a message */
#define DELETED      "input changed: the file was deleted"
#define UTF8_BOM     "\357\273\277"

struct items {
    struct task *t;
    struct input *in;
    struct item_sink sink;
    uint64_t *bytes_in;
    struct run_dir dir;
    struct item_output output;
    struct item_file file, next;
    struct item_key file_key, next_key;
    struct item_journal journal;
    uint64_t deferred; /* items */
    /* The lines of deleted lists are those that the plan has counted, and that have not come. */
    uint64_t planned, arrived;
    bool fetch_due; /* the input is at the segment of `next` */
    int empty;      /* the standard input of commands; -1 before the first run */
    sigset_t timeout;
};

struct item {
    const char *path;       /* of the input file */
    struct item_file *file; /* NULL: it is a line */
    struct bytes line;
    uint64_t offset; /* of the line; or PLACE_UNKNOWN */
    struct item_key key;
};

struct items *items_create(struct input *in, const struct item_sink *sink, uint64_t *bytes_in)
{
    struct items *x = g_new(struct items, 1);
    *x = (struct items){.t = in->t, .in = in, .sink = *sink, .output.t = in->t, .empty = -1};
    x->bytes_in = bytes_in;
    x->journal.t = x->t;
    run_dir_init(&x->dir, x->t);
    sigemptyset(&x->timeout);
    sigaddset(&x->timeout, TASK_TIMEOUT_SIGNAL);
    sigprocmask(SIG_BLOCK, &x->timeout, NULL);
    return x;
}

void items_destroy(struct items *x)
{
    if (!x)
        return;
    run_dir_finish(&x->dir);
    item_journal_close(&x->journal);
    item_output_finish(&x->output);
    item_file_finish(&x->file);
    item_file_finish(&x->next);
    close_fd(&x->empty);
    g_free(x);
}

int items_begin(struct items *x)
{
    struct task *t = x->t;
    const char *why = spec_check_item_path(t->spec);
    if (why && remarks_object(&t->remarks, &t->msg, -ERR_CONFIG, "cut", "%s", why) < 0) {
        t->fatal = true;
        return -ERR_CONFIG;
    }
    return item_journal_open(&x->journal);
}

/* --- one run: -ERR_FAILED is the item's failure, and any other error the task's ---------------- */

static int fetch_next(struct items *x)
{
    if (!x->fetch_due)
        return 0;
    x->fetch_due = false;
    int rc = item_file_fetch(&x->next, x->in);
    *x->bytes_in += x->next.size;
    return rc;
}

static bool take_timeout(const struct items *x)
{
    return sigtimedwait(&x->timeout, NULL, &(struct timespec){0}) > 0;
}

/* It happens while a command runs, so it delays none, and a long item does not hold back those before it. */
static int checkpoint(struct items *x)
{
    if (!item_journal_needs_checkpoint(&x->journal))
        return 0;
    const int busy = run_dir_offer_batch(&x->dir);
    if (!busy)
        item_journal_send_checkpoint(&x->journal);
    return MIN(busy, 0);
}

static int on_start(void *items)
{
    struct items *x = items;
    int rc = fetch_next(x);
    task_progress(x->t, true);
    (void)take_timeout(x); /* Waiting for input is not the fault of this item. */
    return rc < 0 ? rc : checkpoint(x);
}

static int on_poll(void *items)
{
    struct items *x = items;
    if (!take_timeout(x))
        return checkpoint(x);
    return errmsg_set(&x->t->msg, -ERR_FAILED, "no progress for %" PRIu64 " s (timeout)",
                      x->t->spec->timeout_ms / 1000);
}

static int take_output(void *items, struct bytes b)
{
    return item_output_add(&((struct items *)items)->output, b);
}

static int take_errors(void *items, struct bytes b)
{
    return item_output_add_errors(&((struct items *)items)->output, b);
}

/* Fills in $1 and $2, which the caller frees in any case. */
static int prepare_file(struct items *x, const struct item *item, char **args)
{
    g_autofree char *name = spec_item_name(x->t->spec, item->path);
    args[0] = g_build_filename(x->dir.base, RUN_DIR_IN, name, NULL);
    args[1] = g_build_filename(x->dir.base, RUN_DIR_OUT, name, NULL);
    g_autofree char *copy = g_build_filename(RUN_DIR_IN, name, NULL);
    int rc = run_dir_reset(&x->dir, name);
    return rc < 0 ? rc : item_file_place(item->file, x->t, copy);
}

static int judge(struct items *x, int status)
{
    struct task *t = x->t;
    if (!t->spec->names_item && file_command_has_read_stdin(x->empty)) {
        t->fatal = true;
        return errmsg_set(&t->msg, -ERR_CONFIG,
                          "the command reads standard input, which is empty with each (give it "
                          "\"$1\"; if it needs no item, add </dev/null)");
    }
    int rc = task_judge(t, t->spec->map.text, NULL, status);
    if (t->fatal) /* A missing program is the fault of the node or the spec. */
        return -ERR_NOT_FOUND;
    return rc < 0 ? rc : run_dir_check(&x->dir);
}

static int run_command(struct items *x, const struct item *item, char *const *args)
{
    struct task *t = x->t;
    g_autofree char *input = g_strconcat("MR_INPUT=", item->path, NULL);
    g_auto(GStrv) env = run_dir_environment(&x->dir, task_env(t, (char *[]){input, NULL}));
    const struct command_limits limits = command_limits_of(t->spec);
    const struct command_io io = {.take = take_output,
                                  .ctx = x,
                                  .args = {args[0], args[1]},
                                  .dir = RUN_DIR_WORK,
                                  .take_errors = take_errors,
                                  .on_start = on_start,
                                  .check = on_poll};
    int status;
    int rc = command_run_from(x->empty, t->spec->map.text, env, &limits, &io, &status, &t->msg);
    int ended = item_output_end(&x->output);
    if (ended < 0)
        return ended;
    return rc < 0 ? rc : judge(x, status);
}

static int run_once(struct items *x, const struct item *item)
{
    if (x->empty < 0 && (x->empty = file_command_create_stdin(&x->t->msg)) < 0)
        return x->empty;
    item_output_finish(&x->output);
    int rc = run_dir_isolate(&x->dir);
    if (rc < 0)
        return rc;
    run_dir_sweep(&x->dir);
    g_auto(GStrv) args = g_new0(char *, 3);
    if (!item->file)
        args[0] = g_strndup((const char *)item->line.p, item->line.n);
    rc = item->file ? prepare_file(x, item, args) : run_dir_reset(&x->dir, "");
    return rc < 0 ? rc : run_command(x, item, args);
}

/* --- one item --------------------------------------------------------------------------------- */

static int check_item(struct task *t, const struct item *item)
{
    if (item->file && !item->file->path)
        return errmsg_set(&t->msg, -ERR_FAILED, DELETED);
    if (item->file && item->file->size > t->spec->disk)
        return errmsg_set(&t->msg, -ERR_FAILED, "the input exceeds %" PRIu64 " MiB%s",
                          t->spec->disk >> 20, task_limit(SIGXFSZ));
    if (item->line.n > ARGUMENT_MAX)
        return errmsg_set(&t->msg, -ERR_FAILED, "an argument must be shorter than 128 KiB");
    if (item->line.n && memchr(item->line.p, '\0', item->line.n))
        return errmsg_set(&t->msg, -ERR_FAILED, "an argument cannot contain NUL");
    return 0;
}

/* The task's msg, which item it is about, and how often this attempt has run it, if known; g_free. */
static char *describe_failure(const struct task *t, const struct item *item, uint32_t runs)
{
    GString *s = g_string_new(t->msg.text);
    g_string_append(s, item->file ? " at " : " at the line \"");
    escape_line(s, bytes_of(item->line.p, MIN(item->line.n, SHOWN_MAX)));
    g_string_append(s, item->file ? "" : "\" of ");
    escape_line(s, bytes_str(item->path));
    if (runs > 1)
        g_string_append_printf(s, ", the last of %" PRIu32 " runs on this node", runs);
    return g_string_free(s, FALSE);
}

static void forget_failure(struct task *t)
{
    t->exit_code = -1;
    t->signal = 0;
}

static int skip(struct items *x, const struct item *item, const struct journal_entry *entry)
{
    g_autofree char *reason = g_strndup((const char *)entry->reason.p, entry->reason.n);
    remarks_add(&x->t->remarks, REMARK_WARNING, TOPIC_ALL_SKIPPED, "%s",
                "every item failed and was skipped (see the stderr of the tasks)");
    item_journal_add(&x->journal, entry);
    return skip_item(x->t, item->path, item->offset, reason, entry->message);
}

/* hopeless: another node would not help, or it has had all its tries. */
static int give_up(struct items *x, const struct item *item, struct journal_entry entry,
                   bool hopeless)
{
    struct task *t = x->t;
    g_autofree char *text = describe_failure(t, item, t->spec->skip_bad ? 0 : entry.runs);
    if (!t->spec->skip_bad) {
        entry.runs = 0; /* Each attempt has all tries. */
        item_journal_add(&x->journal, &entry);
        t->fatal = hopeless;
        return errmsg_set(&t->msg, -ERR_FAILED, "%s", text);
    }
    (void)fprintf(stderr, "raftfs-task: %s\n", text); /* This shows whose messages precede it. */
    if (!hopeless && x->journal.other_nodes) {
        item_journal_add(&x->journal, &entry);
        x->deferred++;
        return 0;
    }
    g_autoptr(GString) why = g_string_new(NULL), message = g_string_new(NULL);
    escape_field(why, bytes_str(t->msg.text));
    if (item->file)
        escape_line(message, enc_view(&x->output.last_message));
    else if (t->format.kind != FORMAT_LINE)
        escape_field(message, item->line);
    else
        g_string_append_len(message, (const char *)item->line.p, (gssize)item->line.n);
    entry.state = ITEM_SKIPPED;
    entry.reason = bytes_of(why->str, why->len);
    entry.message = bytes_of(message->str, message->len);
    return skip(x, item, &entry);
}

static void report_success(struct items *x, bool wrote_files)
{
    struct remarks *remarks = &x->t->remarks;
    if (x->t->spec->skip_bad)
        remarks_clear_doubt(remarks, TOPIC_ALL_SKIPPED);
    if (wrote_files || spool_size(&x->output.printed) || spool_size(&x->output.counters))
        remarks_clear_doubt(remarks, TOPIC_ALL_SILENT);
    else
        remarks_add(remarks, REMARK_WARNING, TOPIC_ALL_SILENT,
                    "no item has any output (print it, or write it to %s; other files are removed)",
                    x->t->spec->each == EACH_FILE ? "\"$2\"" : "$MR_OUT");
}

/* Passes on the output of the run that has just succeeded, or that of an earlier attempt. */
static int keep(struct items *x, const struct item *item, struct journal_entry entry)
{
    const bool saved = entry.state == ITEM_DONE;
    x->sink.begin(x->sink.ctx, item->path);
    int rc = saved ? item_journal_replay(&x->journal, &entry, &x->output) : run_dir_keep(&x->dir);
    if (!saved)
        entry.files = enc_view(&x->dir.kept);
    if (!saved && item->file && !x->t->spec->incremental && !x->t->spec->old_rules) {
        entry.has_digest = true;
        entry.digest = item->file->digest;
    }
    report_success(x, entry.files.n > 0);
    if (rc == 0)
        rc = item_output_keep(&x->output, x->sink.take, x->sink.ctx);
    if (rc == 0)
        rc = x->sink.end(x->sink.ctx);
    if (rc == 0)
        rc = item_journal_add_done(&x->journal, entry, &x->output);
    if (rc == 0)
        rc = run_dir_send_batch(&x->dir);
    if (rc < 0) /* The output may have a part of the item, so it does not fit the journal. */
        item_journal_close(&x->journal);
    return rc;
}

static int try_item(struct items *x, const struct item *item)
{
    struct journal_entry entry = item_journal_claim(&x->journal, &item->key);
    if (entry.state != ITEM_FAILED)
        return entry.state == ITEM_DONE ? keep(x, item, entry) : skip(x, item, &entry);
    if (check_item(x->t, item) < 0)
        return give_up(x, item, entry, true);
    const uint32_t tries = x->t->spec->tries, nodes = x->journal.other_nodes + 1;
    const uint32_t last_here = entry.runs + (tries - MIN(entry.runs, tries) + nodes - 1) / nodes;
    for (;;) {
        int rc = run_once(x, item);
        if (rc == -ERR_NOT_FOUND) /* If another node has the program, `status` names this one. */
            item_journal_add(&x->journal, &entry);
        if (rc != -ERR_FAILED)
            return rc < 0 ? rc : keep(x, item, entry);
        if (++entry.runs >= last_here || (item->file && !item_file_is_intact(item->file)))
            return give_up(x, item, entry, entry.runs >= tries);
        forget_failure(x->t);
    }
}

static int run_item(struct items *x, const struct item *item)
{
    const char *place = x->t->place;
    x->t->place = item->path; /* for printed records that a built-in reduce skips */
    int rc = try_item(x, item);
    x->t->place = place;
    item_output_finish(&x->output);
    if (rc < 0)
        return rc;
    forget_failure(x->t);
    x->t->records_in++;
    return 0;
}

/* --- files ------------------------------------------------------------------------------------ */

int items_take_attributes(struct items *x, size_t n)
{
    uint8_t p[TASK_ATTRIBUTES_BYTES];
    if (n != sizeof p)
        return errmsg_set(&x->t->msg, -ERR_INVALID, "attributes of %zu bytes", n);
    int rc = task_read_body(x->t, p, n);
    if (rc == 0)
        x->next = (struct item_file){.mtime_ns = get_le64(p), .mode = get_le32(p + 8)};
    return rc;
}

static int run_fetched(struct items *x)
{
    const struct item item = {
        .path = x->file.path, .file = &x->file, .offset = PLACE_UNKNOWN, .key = x->file_key};
    int rc = item.path ? run_item(x, &item) : 0;
    item_file_finish(&x->file);
    return rc;
}

static int take_file(struct items *x)
{
    x->fetch_due = true;
    int rc = run_fetched(x);
    if (rc == 0)
        rc = fetch_next(x);
    x->file = x->next;
    x->file_key = x->next_key;
    x->next = (struct item_file){0};
    return rc;
}

int items_take_announcement(struct items *x, size_t n)
{
    g_autofree uint8_t *frame = g_malloc0(n + 1);
    int rc = task_read_body(x->t, frame, n);
    struct dec d = dec_of(bytes_of(frame, n));
    const enum task_item how = (enum task_item)dec_u8(&d);
    const struct bytes key = dec_raw(&d, sizeof x->next_key);
    const uint64_t size = dec_u64(&d);
    if (rc < 0 || !key.p || !dec_ok(&d))
        return rc < 0 ? rc : errmsg_set(&x->t->msg, -ERR_INVALID, "an item of %zu bytes", n);
    memcpy(&x->next_key, key.p, key.n);
    if (how == TASK_ITEM_FOLLOWS)
        return 0;
    struct item_file absent = {0};
    const struct item item = {(const char *)d.p, &absent, .offset = PLACE_UNKNOWN,
                              .key = x->next_key};
    if (how == TASK_ITEM_LIST_DELETED) {
        x->planned = size;
        x->arrived++;
    }
    *x->bytes_in += how == TASK_ITEM_SAVED ? size : 0;
    rc = run_fetched(x);
    return rc < 0 ? rc : run_item(x, &item);
}

/* --- lines ------------------------------------------------------------------------------------ */

static int not_lines(struct items *x, const char *what)
{
    x->t->fatal = true;
    return errmsg_set(&x->t->msg, -ERR_FORMAT,
                      "%s is %s (each: line needs plain text, such as UTF-8 with LF)", x->in->path,
                      what);
}

/* at: where it begins in the text of the segment. */
static int run_line(struct items *x, struct bytes line, uint64_t at)
{
    const uint64_t offset = x->t->first == PLACE_UNKNOWN ? PLACE_UNKNOWN : x->t->first + at;
    const struct item_key key = item_key_of(bytes_str(x->in->path), line);
    if (offset == 0 && format_has_utf16_mark(line))
        return not_lines(x, "UTF-16");
    if (offset == 0 && bytes_has_prefix(line, bytes_str(UTF8_BOM)))
        line = bytes_of(line.p + strlen(UTF8_BOM), line.n - strlen(UTF8_BOM));
    bool has_cr = x->t->format.kind == FORMAT_LINE && line.n && line.p[line.n - 1] == '\r';
    line.n -= has_cr;
    if (offset == 0 && has_cr && memchr(line.p, '\r', line.n))
        return not_lines(x, "text whose lines end with CR alone");
    return run_item(
        x, &(struct item){.path = x->in->path, .line = line, .offset = offset, .key = key});
}

/* The input ends its last line (input.h). */
static int take_lines(struct items *x)
{
    struct line_buffer lines __attribute__((cleanup(lines_finish))) = {.format = x->t->format};
    struct bytes b, whole;
    uint64_t at = 0;
    int rc;
    while ((rc = input_next(x->in, &b)) > 0) {
        if (x->in->container)
            return not_lines(x, x->in->container->name);
        *x->bytes_in += b.n;
        memcpy(lines_reserve(&lines, b.n), b.p, b.n);
        if (lines_commit(&lines, b.n, &whole) < 0)
            return not_lines(x, "without line ends");
        for (size_t i = 0, n; i < whole.n; i += n + 1) {
            n = format_first(&lines.format, whole.p + i, whole.n - i);
            if ((rc = run_line(x, bytes_of(whole.p + i, n), at + i)) < 0)
                return rc;
        }
        at += whole.n;
    }
    return rc;
}

int items_take_segment(struct items *x)
{
    if (x->t->spec->each == EACH_FILE)
        return take_file(x);
    const uint64_t before = x->t->records_in;
    const bool planned_as_one = x->in->compression != COMPRESSION_NONE;
    int rc = take_lines(x);
    x->arrived += planned_as_one ? 1 : x->t->records_in - before;
    return rc;
}

int items_end(struct items *x, int rc)
{
    if (rc == 0)
        rc = run_fetched(x);
    if (rc == 0 && x->planned > x->arrived) {
        const unsigned lost = (unsigned)MIN(x->planned - x->arrived, SPEC_SKIP_MAX);
        x->t->records_in += lost;
        rc = skip_more(x->t, lost, DELETED);
    }
    const bool defers = rc == 0 && x->deferred;
    item_journal_send(&x->journal, defers);
    if (!defers)
        return rc;
    return errmsg_set(&x->t->msg, -ERR_FAILED, "%" PRIu64 " items have failed on this node",
                      x->deferred);
}
