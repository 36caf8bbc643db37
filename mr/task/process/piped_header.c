/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/piped_header.h"

#include <string.h>
#include <sys/wait.h>
#include "cluster/base/fd.h"
#include "mr/task/builtin/aggregate.h"
#include "mr/task/process/printed_header.h"
#include "mr/task/process/skip.h"
#include "mr/task/process/sources.h"

#define INPUT_BYTES  MIB(4)
#define OUTPUT_BYTES KIB(64)
#define SCRIPT_BYTES KIB(256) /* of each side input are searched for names */

struct tap {
    struct task *t;
    const struct command_io *io;
    bool is_map;
    struct enc input, output; /* their first bytes */
};

static void keep_start(struct enc *start, size_t limit, struct bytes b)
{
    if (b.n && start->n < limit)
        enc_raw(start, b.p, MIN(b.n, limit - start->n));
}

static int pass_input(void *ctx, struct bytes *ret)
{
    struct tap *tap = ctx;
    int rc = tap->io->next(tap->io->ctx, ret);
    if (rc > 0)
        keep_start(&tap->input, INPUT_BYTES, *ret);
    return rc;
}

static int pass_output(void *ctx, struct bytes b)
{
    struct tap *tap = ctx;
    keep_start(&tap->output, OUTPUT_BYTES, b);
    if (tap->io->take)
        return tap->io->take(tap->io->ctx, b);
    int no = fd_write_all(tap->t->out, b);
    return no < 0 ? errmsg_set(&tap->t->msg, -ERR_IO, "output: %s", strerror(-no)) : 0;
}

/* The next one that is not blank, or none. */
static struct bytes take_row(const struct format *f, struct bytes text, size_t *at)
{
    struct bytes row = BYTES_NONE;
    while (!row.n && *at < text.n) {
        row = bytes_of(text.p + *at, format_first(f, text.p + *at, text.n - *at));
        *at += row.n + 1;
        row.n -= row.n && row.p[row.n - 1] == '\r';
    }
    return row;
}

static bool is_copied(const struct tap *tap, const struct first_rows *rows, struct bytes input)
{
    return printed_header_is_copied(tap->t->spec, tap->is_map, rows, &input, 1);
}

/* A single name may well be some value, too. So it counts only if it is one of the first record. */
static bool begins_with_data(const struct tap *tap, const struct first_rows *rows)
{
    const struct bytes input = enc_view(&tap->input);
    if (bytes_eq(input, enc_view(&tap->output)))
        return true;
    if (!is_copied(tap, rows, input))
        return false;
    size_t at = 0;
    return memchr(rows->first.p, rows->format.sep, rows->first.n) ||
           (rows->second.n && !bytes_eq(rows->first, rows->second) &&
            is_copied(tap, &(struct first_rows){rows->format, rows->first},
                      take_row(&tap->t->format, input, &at)));
}

/* A letter may stand before a name, as in `sed 1icity` and "\tamount". */
static bool ends_word(struct bytes text, struct bytes name)
{
    const uint8_t *end = text.p + text.n;
    for (const uint8_t *p = text.p; (p = memmem(p, (size_t)(end - p), name.p, name.n)); p++)
        if (p + name.n == end || !g_ascii_isalnum(p[name.n]))
            return true;
    return false;
}

/* What kinds of fields a row has. */
struct kinds {
    unsigned all, numbers, spelled; /* spelled: the commands or their scripts have that text */
    unsigned words, spelled_words;  /* these are neither empty nor numbers */
};

static struct kinds count_kinds(const struct spec *s, char **fields)
{
    g_autoptr(GString) sources = g_string_new(NULL);
    struct kinds k = {0};
    sources_append(s, SCRIPT_BYTES, sources);
    for (; *fields; fields++, k.all++) {
        const bool spelled = ends_word(bytes_of(sources->str, sources->len), bytes_str(*fields));
        const bool number = printed_header_is_number(*fields), word = !number && **fields;
        k.numbers += number;
        k.spelled += spelled;
        k.words += word;
        k.spelled_words += word && spelled;
    }
    return k;
}

static bool has_known_name(const struct task *t, const char *header, struct bytes row)
{
    g_autoptr(GPtrArray) headers = g_ptr_array_new();
    if (header)
        g_ptr_array_add(headers, (gpointer)(uintptr_t)header);
    for (char **name = t->headings.names[JOIN_LEFT]; !header && name && *name; name++)
        g_ptr_array_add(headers, *name);
    return printed_header_has_name(t->spec, headers, row);
}

static int check_first_row(const struct tap *tap, const char *header)
{
    struct task *t = tap->t;
    const struct spec *s = t->spec;
    struct first_rows rows = {.format = s->records};
    size_t at = 0;
    rows.first = take_row(&rows.format, enc_view(&tap->output), &at);
    rows.second = take_row(&rows.format, enc_view(&tap->output), &at);
    t->has_first_row = rows.first.n > 0;
    if (!rows.first.n || has_known_name(t, header, rows.first))
        return 0;
    g_auto(GStrv) fields = row_fields(&rows.format, rows.first);
    const struct kinds k = count_kinds(s, fields);
    /* The input of a reduce may have a header that a map command has printed. */
    const bool copied = (tap->is_map || s->map.builtin) && begins_with_data(tap, &rows);
    const bool spelled = k.spelled == k.all;
    if (copied && k.numbers && !spelled)
        return printed_header_refuse_copied(t, rows.first);
    if (spelled && !copied && k.numbers < k.all)
        return 0;
    g_autofree char *shown = excerpt(rows.first);
    g_autofree char *text = g_strdup_printf(
        "the next stage takes \"%s\" for a header (if it is a row, it is lost: name "
        "the columns with out-columns, and print only rows",
        shown);
    /* With `header` the input is all rows. Names would come from that header or from the commands, except
     * those of a cross table, which begin with one that does, or with an empty one. */
    const bool computed = k.numbers && k.words && !k.spelled_words && *fields[0];
    if (!s->table.header || spelled || !(copied || computed) || sources_mention(s, "MR_HEADER")) {
        remarks_add(&t->remarks, REMARK_WARNING, "printed-header", "%s)", text);
        return 0;
    }
    const int rc = remarks_object(&t->remarks, &t->msg, -ERR_FORMAT, "printed-header",
                                  "%s; if it is a header, end the command with the comment "
                                  "# MR_HEADER)",
                                  text);
    t->fatal |= rc < 0;
    return rc;
}

static int run(struct task *t, const char *command, char **env, const struct command_io *io,
               int *ret_status)
{
    const struct command_limits limits = command_limits_of(t->spec);
    return t->spec->skip_bad && !t->sample
               ? skip_run_command(t, command, env, &limits, io, ret_status)
               : command_run(command, env, &limits, io, ret_status, &t->msg);
}

int piped_header_run(struct task *t, const struct spec_command *c, const char *header, char **env,
                     const struct command_io *io, int *ret_status)
{
    const struct spec *s = t->spec;
    if (!s->owes_header || (c == &s->map && s->reduce.text) || t->sample || t->has_first_row)
        return run(t, c->text, env, io, ret_status);
    struct tap tap = {.t = t, .io = io, .is_map = c == &s->map};
    const struct command_io tapped = {pass_input, pass_output, &tap};
    int status;
    int rc = run(t, c->text, env, &tapped, &status);
    if (rc == 0 && pipe_guard_succeeded(s, status))
        rc = check_first_row(&tap, header);
    if (rc == 0)
        *ret_status = status;
    enc_finish(&tap.input);
    enc_finish(&tap.output);
    return rc;
}
