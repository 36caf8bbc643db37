/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/sort/combine_command.h"

#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "mr/task/io/lines.h"
#include "mr/task/io/outbuf.h"
#include "mr/task/process/command.h"
#include "mr/task/sort/spill_scan.h"

#define FEED_BYTES KIB(256)

struct combining {
    struct sort_key_builder *sort_key_builder;
    struct spill_scan from_maps;
    struct outbuf feed;      /* only its memory: lines for the command */
    struct line_buffer from; /* what it writes */
    struct errmsg *msg;
};

static int feed(void *ctx, struct bytes *ret)
{
    struct combining *c = ctx;
    const struct spec *s = c->sort_key_builder->spec;
    struct record r;
    int rc = 1;
    c->feed.n = 0;
    while (c->feed.n < FEED_BYTES && (rc = spill_scan_next(&c->from_maps, &r)) > 0) {
        r = sort_key_strip(s, &r);
        outbuf_reserve(&c->feed, r.key.n + r.value.n + 2);
        outbuf_record(&c->feed, &r, s->sep);
    }
    if (rc < 0)
        return errmsg_set(c->msg, rc, "combine: %s", err_text(rc));
    collector_tick(c->sort_key_builder->collector);
    *ret = bytes_of(c->feed.p, c->feed.n);
    return c->feed.n > 0;
}

static int collect_lines(struct combining *c, struct bytes whole)
{
    const struct format *f = &c->sort_key_builder->spec->records;
    const uint8_t *p = whole.p, *end = p + whole.n;
    int rc = 0;
    for (size_t n; p < end && rc == 0; p += n + format_has_mark(f)) {
        n = format_first(f, p, (size_t)(end - p));
        rc = sort_key_collect_line(c->sort_key_builder, c->sort_key_builder->collector,
                                   bytes_of(p, n), c->msg);
    }
    return rc;
}

static int take(void *ctx, struct bytes b)
{
    struct combining *c = ctx;
    struct bytes whole;
    memcpy(lines_reserve(&c->from, b.n), b.p, b.n);
    if (lines_commit(&c->from, b.n, &whole) < 0)
        return errmsg_set(c->msg, -ERR_TOO_BIG, "combine: a line is longer than %d MiB",
                          (int)(RECORD_MAX >> 20));
    return collect_lines(c, whole);
}

static int judge(struct combining *c, int status)
{
    if (WIFSIGNALED(status))
        return errmsg_set(c->msg, -ERR_FAILED, "combine: the command was killed by signal %d",
                          WTERMSIG(status));
    const struct spec *s = c->sort_key_builder->spec;
    if (pipe_guard_succeeded(s, status))
        return 0;
    g_autofree char *part = pipe_guard_explain(s, s->combiner, status);
    return errmsg_set(c->msg, -ERR_FAILED, "combine: exit status %d%s", WEXITSTATUS(status), part);
}

static int run(struct combining *c)
{
    const struct spec *s = c->sort_key_builder->spec;
    const struct command_limits limits = command_limits_of(s);
    const struct command_io io = {feed, take, c};
    struct bytes last;
    int status;
    char **env = g_get_environ();
    for (guint i = 0; i < s->env->len; i++) {
        char **pair = g_strsplit(s->env->pdata[i], "=", 2);
        env = g_environ_setenv(env, pair[0], pair[1], TRUE);
        g_strfreev(pair);
    }
    int rc = command_run(s->combiner, env, &limits, &io, &status, c->msg);
    g_strfreev(env);
    if (rc == 0)
        rc = judge(c, status);
    if (rc < 0)
        return rc;
    if (lines_end(&c->from, &last) < 0)
        return errmsg_set(c->msg, -ERR_FORMAT,
                          "combine: the output ends in the middle of a record");
    return collect_lines(c, last);
}

int combine_command(void *sort_key_builder, int spill, struct errmsg *msg)
{
    struct combining c = {.sort_key_builder = sort_key_builder, .msg = msg};
    int rc = spill_scan_init(&c.from_maps, spill);
    if (rc < 0)
        return errmsg_set(msg, rc, "combine: %s", err_text(rc));
    outbuf_init(&c.feed, -1, 2 * FEED_BYTES);
    c.feed.format = c.from.format = c.sort_key_builder->spec->records;
    rc = run(&c);
    outbuf_finish(&c.feed);
    lines_finish(&c.from);
    spill_scan_finish(&c.from_maps);
    return rc;
}
