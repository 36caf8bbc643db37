/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/item_journal.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>
#include "cluster/base/clock.h"
#include "cluster/base/fd.h"

#define CHUNK KIB(256)
/* The time between checkpoints is a fraction of the task's age, within bounds. So a task of tiny items has hardly any. */
#define CHECKPOINT_FRACTION 16
#define CHECKPOINT_MIN_MS   500
#define CHECKPOINT_MAX_MS   10000

static int read_error(const struct item_journal *j)
{
    return errmsg_set(&j->t->msg, -ERR_IO, "the saved items cannot be read from the local disk");
}

int item_journal_open(struct item_journal *j)
{
    gsize n;
    j->earlier_printed = open(TASK_PRINTED_FILE, O_RDONLY | O_CLOEXEC);
    if (j->earlier_printed < 0)
        return errno == ENOENT ? 0 : read_error(j);
    j->earlier = journal_create();
    j->opened_ms = j->checkpoint_ms = clock_mono_ms();
    if (!g_file_get_contents(TASK_JOURNAL_FILE, &j->earlier_bytes, &n, NULL))
        return read_error(j);
    (void)unlink(TASK_JOURNAL_FILE);
    (void)unlink(TASK_PRINTED_FILE);
    struct dec d = dec_of(bytes_of(j->earlier_bytes, n));
    j->other_nodes = dec_u32(&d);
    journal_add_encoded(j->earlier, bytes_of(d.p, d.n));
    return 0;
}

void item_journal_close(struct item_journal *j)
{
    if (j->earlier)
        close_fd(&j->earlier_printed);
    journal_destroy(j->earlier);
    g_free(j->earlier_bytes);
    enc_finish(&j->entries);
    spool_finish(&j->copy);
    *j = (struct item_journal){.t = j->t};
}

/* --- earlier attempts ------------------------------------------------------------------------- */

struct journal_entry item_journal_claim(struct item_journal *j, const struct item_key *key)
{
    const struct journal_entry *x = j->earlier ? journal_claim(j->earlier, key) : NULL;
    return x ? *x : (struct journal_entry){.key = *key, .state = ITEM_FAILED};
}

int item_journal_replay(const struct item_journal *j, const struct journal_entry *x,
                        struct item_output *o)
{
    g_autofree uint8_t *buf = g_malloc(MIN(x->printed, CHUNK));
    int rc = spool_add(&o->counters, x->counters, &j->t->msg);
    for (uint64_t at = 0; at < x->printed && rc == 0; at += CHUNK) {
        const size_t n = MIN(x->printed - at, CHUNK);
        rc = pread(j->earlier_printed, buf, n, (off_t)(x->offset + at)) == (ssize_t)n
                 ? spool_add(&o->printed, bytes_of(buf, n), &j->t->msg)
                 : read_error(j);
        task_progress(j->t, false);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): g_autofree frees it */
    return rc;
}

/* --- counters: a command may report one for each of its records, so they are added up --------- */

struct sums {
    GString *line;
    GHashTable *by_name; /* of uint64_t; a name is a line up to its last comma */
    GString *text;       /* starts with the malformed lines, which the worker counts */
};

static void add_line(struct sums *s)
{
    const char *comma = strrchr(s->line->str, ',');
    if (!comma || !g_ascii_isdigit(comma[1]) || comma[1 + strspn(comma + 1, "0123456789 \r\n")]) {
        g_string_append_len(s->text, s->line->str, (gssize)s->line->len);
        return;
    }
    char *name = g_strndup(s->line->str, (gsize)(comma - s->line->str));
    const uint64_t *before = g_hash_table_lookup(s->by_name, name);
    const uint64_t sum = (before ? *before : 0) + g_ascii_strtoull(comma + 1, NULL, 10);
    g_hash_table_insert(s->by_name, name, g_memdup2(&sum, sizeof sum));
}

static int add_lines(void *sums, struct bytes b)
{
    struct sums *s = sums;
    for (size_t i = 0; i < b.n; i++) {
        g_string_append_c(s->line, (char)b.p[i]);
        if (b.p[i] != '\n')
            continue;
        add_line(s);
        g_string_truncate(s->line, 0);
    }
    return s->text->len + g_hash_table_size(s->by_name) > KIB(16) ? -ERR_TOO_BIG : 0;
}

static void print_sum(void *name, void *sum, void *text)
{
    g_string_append_printf(text, "%s,%" PRIu64 "\n", (const char *)name, *(const uint64_t *)sum);
}

/* False: there are too many to save. */
static bool sum_counters(const struct spool *lines, GString *text)
{
    g_autoptr(GString) line = g_string_new(NULL);
    g_autoptr(GHashTable) by_name = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    struct errmsg ignored;
    int rc = spool_replay(lines, add_lines, &(struct sums){line, by_name, text}, &ignored);
    g_hash_table_foreach(by_name, print_sum, text);
    return rc == 0;
}

/* --- this attempt ----------------------------------------------------------------------------- */

/* An item with an id is always recorded, because only that makes the worker take over its files. */
void item_journal_add(struct item_journal *j, const struct journal_entry *x)
{
    const size_t before = j->entries.n;
    if (j->earlier)
        enc_journal_entry(&j->entries, x);
    if (j->entries.n > JOURNAL_BYTES_MAX && !x->id)
        j->entries.n = before;
}

static int copy_printed(void *journal, struct bytes b)
{
    struct item_journal *j = journal;
    return spool_add(&j->copy, b, &j->t->msg);
}

int item_journal_add_done(struct item_journal *j, struct journal_entry x,
                          const struct item_output *o)
{
    g_autoptr(GString) counters = g_string_new(NULL);
    const bool fits = sum_counters(&o->counters, counters);
    x.state = ITEM_DONE;
    x.offset = j->printed;
    x.printed = spool_size(&o->printed);
    x.counters = bytes_of(counters->str, counters->len);
    j->printed += x.printed;
    if (fits)
        item_journal_add(j, &x);
    if (!j->t->partitions || !j->other_nodes)
        return 0;
    return spool_replay(&o->printed, copy_printed, j, &j->t->msg);
}

bool item_journal_needs_checkpoint(const struct item_journal *j)
{
    const uint64_t now = clock_mono_ms(), interval = (now - j->opened_ms) / CHECKPOINT_FRACTION;
    return !j->t->partitions && j->entries.n > j->checkpointed &&
           now - j->checkpoint_ms >= CLAMP(interval, CHECKPOINT_MIN_MS, CHECKPOINT_MAX_MS);
}

void item_journal_send_checkpoint(struct item_journal *j)
{
    uint8_t head[8];
    put_le64(head, j->t->header_bytes);
    task_send(TASK_CHECKPOINT, bytes_of(head, sizeof head));
    task_send_pieces(TASK_CHECKPOINT,
                     bytes_of(j->entries.p + j->checkpointed, j->entries.n - j->checkpointed));
    task_send(TASK_CHECKPOINT, BYTES_NONE);
    j->checkpointed = j->entries.n;
    j->checkpoint_ms = clock_mono_ms();
}

static int write_output(void *task, struct bytes b)
{
    return fd_write_all(((const struct task *)task)->out, b);
}

void item_journal_send(struct item_journal *j, bool deferred)
{
    struct enc head CLEANUP(enc_finish) = {0};
    if (!j->earlier || (deferred && spool_replay(&j->copy, write_output, j->t, &j->t->msg) < 0))
        return;
    enc_u8(&head, deferred);
    enc_u64(&head, j->printed);
    task_send(TASK_JOURNAL, enc_view(&head));
    task_send_pieces(TASK_JOURNAL, enc_view(&j->entries));
    task_send(TASK_JOURNAL, BYTES_NONE);
}
