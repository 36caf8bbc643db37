/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/service/coord/task_error.h"

#include <inttypes.h>
#include <string.h>
#include "mr/base/escape.h"
#include "mr/resume.h"
#include "mr/service/remedy.h"
#include "mr/stage.h"
#include "mr/single_reduce.h"

static void indent(GString *s, struct bytes text)
{
    const uint8_t *p = text.p, *end = text.p + text.n;
    while (p < end) {
        const uint8_t *nl = memchr(p, '\n', (size_t)(end - p));
        const uint8_t *stop = nl ? nl : end;
        g_string_append(s, "    ");
        escape_line(s, bytes_of(p, (size_t)(stop - p)));
        g_string_append_c(s, '\n');
        p = stop + 1;
    }
}

/* The newest attempt that failed: killed and lost ones explain nothing. */
static const struct attempt_record *last_failure(const struct task_record *t)
{
    for (uint32_t i = t->n_attempts; i-- > 0;)
        if (t->attempts[i].state == ATTEMPT_FAILED)
            return &t->attempts[i];
    return t->n_attempts ? &t->attempts[t->n_attempts - 1] : NULL;
}

/* By its reason or the command's last messages. The kernel kills a process if the node's memory is short. */
static bool lacked_resources(const struct attempt_record *a)
{
    g_autofree char *text = g_strndup((const char *)a->text.p, a->text.n);
    return text && g_regex_match_simple(
                       "memory|bad_alloc|disk|space|too large|SIGKILL|status 137|\\(timeout\\)|CPU",
                       text, G_REGEX_CASELESS | G_REGEX_RAW, 0);
}

void task_error_text(GString *s, struct bytes name, const struct spec *spec,
                     const struct job_record *j, const struct task_record *t)
{
    const struct attempt_record *a = last_failure(t);
    bool map = t->kind == TASK_MAP;
    const char *command = map ? spec->map.text : spec->reduce.text;
    char task[TASK_NAME_MAX];
    task_name(task, epoch_at(0, spec->stage), t->kind, t->index);
    g_string_append_printf(s, "job %.*s FAILED after %u failed attempt%s of %s task %s\n",
                           (int)name.n, (const char *)name.p, t->failures,
                           t->failures == 1 ? "" : "s", map ? "map" : "reduce", task);
    if (!command) /* a record that is not ours */
        command = "none";
    if (strchr(command, '\n')) {
        g_string_append(s, "command:\n");
        indent(s, bytes_str(command));
    } else {
        g_string_append_printf(s, "command: %s\n", command);
    }
    if (!a)
        return;
    const uint8_t *nl = a->text.n ? memchr(a->text.p, '\n', a->text.n) : NULL;
    size_t first = nl ? (size_t)(nl - a->text.p) : a->text.n;
    g_string_append(s, "reason:  ");
    const uint8_t *mark = first ? memmem(a->text.p, first, REMEDY_MARK, strlen(REMEDY_MARK)) : NULL;
    const size_t reason = mark ? (size_t)(mark - a->text.p) : first;
    escape_line(s, bytes_of(a->text.p, reason));
    g_string_append_printf(s, " (after %.1f s, %" PRIu64 " records in, %" PRIu64 " out), node %u\n",
                           a->ended_ns > a->started_ns ? (double)(a->ended_ns - a->started_ns) / 1e9
                                                       : 0.0,
                           a->records_in, a->records_out, a->node);
    if (mark) {
        g_string_append(s, "remedy:  ");
        escape_line(s, bytes_of(mark + strlen(REMEDY_MARK), first - reason - strlen(REMEDY_MARK)));
        g_string_append_c(s, '\n');
    }
    if (first && g_strstr_len((const char *)a->text.p, (gssize)first, " s (timeout)"))
        g_string_append_printf(
            s, "remedy:  if it needs longer, write timeout: %" PRIu64 "m or more%s\n",
            MAX(6 * spec->timeout_ms / 60000, 1),
            spec_is_resumable(spec) ? "" : ", and submit the job again");
    if (!map && spec_reduces_once(spec) && single_reduce_is_large(j) && lacked_resources(a))
        g_string_append(s, "remedy:  " SINGLE_REDUCE_ADVICE "\n");
    if (map) {
        g_string_append(s, "input:   ");
        escape_line(s, t->input);
        g_string_append_c(s, '\n');
    } else {
        g_string_append_printf(s, "input:   partition %u of the map output\n", t->index);
    }
    if (nl) {
        g_string_append_printf(s, "stderr (last lines of tasks/%s/%u/stderr):\n", task, a->number);
        indent(s, bytes_of(nl + 1, a->text.n - first - 1));
    } else {
        g_string_append(s, "stderr:  nothing\n");
    }
}
