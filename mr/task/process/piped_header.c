/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/piped_header.h"

#include <string.h>
#include <sys/wait.h>
#include "cluster/base/fd_write.h"
#include "mr/task/process/file_command.h"
#include "mr/task/process/printed_header.h"

#define INPUT_BYTES  MIB(4)
#define OUTPUT_BYTES KIB(64)

struct tap {
    struct task *t;
    const struct command_io *io;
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

/* A reduce gets no header. So its input may have one that a map command has printed, and a single field
 * may be both a value and the name that its column had. */
static bool reduce_can_tell(const struct spec *s, struct bytes row)
{
    return s->map.builtin && memchr(row.p, s->sep, row.n);
}

static int check_first_row(const struct tap *tap, bool is_map, const char *header)
{
    struct task *t = tap->t;
    const struct bytes input = enc_view(&tap->input);
    struct first_rows rows = {.format = t->spec->records};
    size_t at = 0;
    rows.first = take_row(&rows.format, enc_view(&tap->output), &at);
    rows.second = take_row(&rows.format, enc_view(&tap->output), &at);
    g_autoptr(GPtrArray) headers = g_ptr_array_new_with_free_func(g_free);
    if (header)
        g_ptr_array_add(headers, g_strdup(header));
    t->has_first_row = rows.first.n > 0;
    if (!rows.first.n || printed_header_has_name(t->spec, headers, rows.first))
        return 0;
    int rc = is_map || reduce_can_tell(t->spec, rows.first)
                 ? printed_header_check_copied(t, is_map, &rows, &input, 1)
                 : 0;
    return rc < 0 ? rc : file_command_send_header(t, rows.first);
}

int piped_header_run(struct task *t, const struct spec_command *c, const char *header, char **env,
                     const struct command_io *io, int *ret_status)
{
    const struct spec *s = t->spec;
    const struct command_limits limits = command_limits_of(s);
    if (!s->owes_header || s->table.legacy || io->take || t->has_first_row)
        return command_run(c->text, env, &limits, io, ret_status, &t->msg);
    struct tap tap = {.t = t, .io = io};
    const struct command_io tapped = {pass_input, pass_output, &tap};
    int status;
    int rc = command_run(c->text, env, &limits, &tapped, &status, &t->msg);
    if (rc == 0 && WIFEXITED(status) && spec_exit_ok(s, WEXITSTATUS(status)))
        rc = check_first_row(&tap, c == &s->map, header);
    if (rc == 0)
        *ret_status = status;
    enc_finish(&tap.input);
    enc_finish(&tap.output);
    return rc;
}
