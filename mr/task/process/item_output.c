/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/item_output.h"

#include <inttypes.h>
#include <string.h>
#include "cluster/base/fd.h"

#define MESSAGE_MAX KIB(4) /* A longer line of standard error is broken. */

int item_output_add(struct item_output *o, struct bytes b)
{
    const struct spec *s = o->t->spec;
    if (spool_size(&o->printed) + b.n > s->disk)
        return errmsg_set(&o->t->msg, -ERR_FAILED, "the output exceeds %" PRIu64 " MiB%s",
                          s->disk >> 20, task_limit(SIGXFSZ));
    task_progress(o->t, false);
    o->binary = o->binary || memchr(b.p, '\0', b.n);
    o->open_record = b.p[b.n - 1] != (uint8_t)format_mark(&s->records);
    return spool_add(&o->printed, b, &o->t->msg);
}

static int write_errors(void *ctx UNUSED, struct bytes b)
{
    (void)!fd_write_all(TASK_ERR, b); /* A log that nobody reads is no reason to fail. */
    return 0;
}

static int end_line(struct item_output *o)
{
    enc_u8(&o->line, '\n');
    const struct bytes line = enc_view(&o->line);
    o->line.n = 0;
    if (bytes_has_prefix(line, bytes_str("reporter:counter:")))
        return spool_add(&o->counters, line, &o->t->msg);
    if (line.n > 1) {
        o->last_message.n = 0;
        enc_raw(&o->last_message, line.p, line.n - 1);
    }
    return write_errors(NULL, line);
}

int item_output_add_errors(struct item_output *o, struct bytes b)
{
    int rc = 0;
    task_progress(o->t, false);
    for (size_t i = 0; i < b.n && rc == 0; i++) {
        if (b.p[i] != '\n')
            enc_u8(&o->line, b.p[i]);
        if (b.p[i] == '\n' || o->line.n == MESSAGE_MAX)
            rc = end_line(o);
    }
    return rc;
}

int item_output_end(struct item_output *o)
{
    const struct spec *s = o->t->spec;
    const char mark = format_mark(&s->records);
    int rc = o->line.n ? end_line(o) : 0;
    /* A newline would damage compressed data, which can be concatenated as it is. */
    bool verbatim = o->binary && mark == '\n' && spec_is_last_stage(s);
    if (rc < 0 || !o->open_record || !format_has_mark(&s->records) || verbatim)
        return rc;
    return spool_add(&o->printed, bytes_of(&mark, 1), &o->t->msg);
}

static int write_output(void *task, struct bytes b)
{
    struct task *t = task;
    int no = fd_write_all(t->out, b);
    return no < 0 ? errmsg_set(&t->msg, -ERR_IO, "output: %s", strerror(-no)) : 0;
}

int item_output_keep(struct item_output *o, spool_take_fn *take, void *ctx)
{
    int rc = spool_replay(&o->printed, take ? take : write_output, take ? ctx : o->t, &o->t->msg);
    return rc < 0 ? rc : spool_replay(&o->counters, write_errors, NULL, &o->t->msg);
}

void item_output_finish(struct item_output *o)
{
    spool_finish(&o->printed);
    spool_finish(&o->counters);
    enc_finish(&o->line);
    enc_finish(&o->last_message);
    *o = (struct item_output){.t = o->t};
}
