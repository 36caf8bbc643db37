/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/piped_header.h"

#include <string.h>
#include <sys/wait.h>
#include "cluster/base/fd.h"
#include "mr/task/process/file_command.h"
#include "mr/task/process/printed_header.h"
#include "mr/task/process/skip.h"

#define INPUT_BYTES  MIB(4)
#define OUTPUT_BYTES KIB(64)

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

/* Of a map before a reduce: its own header, or that of its input if it evidently prints none. */
static int report_names(const struct tap *tap, const struct first_rows *rows, bool named,
                        const char *header)
{
    const struct bytes input = enc_view(&tap->input);
    if (!named && is_copied(tap, rows, input))
        return header && spec_may_drop_header(tap->t->spec) && begins_with_data(tap, rows)
                   ? file_command_send_header(tap->t, bytes_str(header))
                   : 0;
    named = named || is_copied(tap, &(struct first_rows){rows->format, rows->second}, input);
    return named ? file_command_send_header(tap->t, rows->first) : 0;
}

static int check_first_row(const struct tap *tap, const char *command, const char *header)
{
    struct task *t = tap->t;
    const struct spec *s = t->spec;
    struct first_rows rows = {.format = s->records};
    size_t at = 0;
    rows.first = take_row(&rows.format, enc_view(&tap->output), &at);
    rows.second = take_row(&rows.format, enc_view(&tap->output), &at);
    t->has_first_row = rows.first.n > 0;
    if (!rows.first.n)
        return 0;
    g_autoptr(GPtrArray) headers = g_ptr_array_new_with_free_func(g_free);
    if (header)
        g_ptr_array_add(headers, g_strdup(header));
    if (t->map_header.n)
        g_ptr_array_add(headers, g_strndup((const char *)t->map_header.p, t->map_header.n - 1));
    bool named =
        printed_header_has_name(s, headers, rows.first) ||
        (!spec_may_drop_header(s) && memmem(command, strlen(command), rows.first.p, rows.first.n));
    if (tap->is_map && s->reduce.text)
        return report_names(tap, &rows, named, header);
    if (named)
        return 0;
    if ((tap->is_map || s->map.builtin || t->map_header.n) && begins_with_data(tap, &rows))
        return printed_header_refuse_copied(t, rows.first);
    /* A command that seems to print a header may print another one in each task. */
    return spec_may_drop_header(s) ? file_command_send_header(t, rows.first) : 0;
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
    if (!s->owes_header || s->table.legacy || t->sample || t->has_first_row)
        return run(t, c->text, env, io, ret_status);
    struct tap tap = {.t = t, .io = io, .is_map = c == &s->map};
    const struct command_io tapped = {pass_input, pass_output, &tap};
    int status;
    int rc = run(t, c->text, env, &tapped, &status);
    if (rc == 0 && WIFEXITED(status) && spec_exit_ok(s, WEXITSTATUS(status)))
        rc = check_first_row(&tap, c->text, header);
    if (rc == 0)
        *ret_status = status;
    enc_finish(&tap.input);
    enc_finish(&tap.output);
    return rc;
}
