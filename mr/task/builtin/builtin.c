/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/builtin.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include "mr/base/pattern.h"
#include "mr/task/builtin/words.h"

#define PATTERN_BYTES GIB(1) /* that compiling and matching may take */
#define COMPILE_S     2      /* of the processor */

static int skip_bad_line(const struct map_out *o, int rc, const uint8_t *p, size_t n,
                         struct errmsg *msg)
{
    struct record r = record_of_line(p, n, o->sep);
    return skip_if_bad(&o->skipper, rc, &r, msg);
}

int map_out_line(struct map_out *o, const uint8_t *p, size_t n, struct errmsg *msg)
{
    int rc;
    if (o->sort_key_builder) {
        rc = sort_key_collect_line(o->sort_key_builder, o->collector, bytes_of(p, n), msg);
    } else {
        struct record r = record_of_line(p, n, o->sep);
        if (!o->collector) {
            outbuf_record(o->lines, &r, o->sep);
            return 0;
        }
        rc = collect_record(o->collector, &r, msg);
    }
    return rc < 0 ? skip_bad_line(o, rc, p, n, msg) : 0;
}

int map_out_record(struct map_out *o, const struct record *r, struct errmsg *msg)
{
    if (!o->collector) {
        outbuf_fields(o->lines, r, o->sep);
        return 0;
    }
    int rc = o->sort_key_builder
                 ? sort_key_collect_record(o->sort_key_builder, o->collector, r, msg)
                 : collect_record(o->collector, r, msg);
    return skip_if_bad(&o->skipper, rc, r, msg);
}

/* --- @words ----------------------------------------------------------------------------------- */

static int emit_words(struct map_builtin *m, const struct bytes *words, size_t n,
                      const uint8_t *end, struct errmsg *msg)
{
    struct map_out *o = m->out;
    const uint8_t one[] = {(uint8_t)o->sep, '1'};
    int rc = 0;
    if (o->collector && !o->sort_key_builder)
        return collect_ones(o->collector, words, n, end, msg);
    for (size_t i = 0; i < n && rc == 0; i++) {
        struct record r = {words[i], bytes_of(one + 1, 1), true};
        if (!o->sort_key_builder) {
            outbuf_record(o->lines, &r, o->sep);
            continue;
        }
        g_byte_array_set_size(m->scratch, 0);
        g_byte_array_append(m->scratch, r.key.p, (guint)r.key.n);
        if (!o->sort_key_builder->spec->whole_lines)
            g_byte_array_append(m->scratch, one, sizeof one);
        rc = map_out_line(o, m->scratch->data, m->scratch->len, msg);
    }
    return rc;
}

/* Memory can be read up to `end`. */
static int find_words(struct map_builtin *m, const uint8_t *p, size_t n, const uint8_t *end,
                      struct errmsg *msg)
{
    struct bytes words[WORDS_BATCH];
    struct words w;
    int rc = 0;
    words_init(&w, p, n);
    for (size_t k; rc == 0 && (k = words_next(&w));) {
        for (size_t i = 0; i < k; i++)
            words[i] = bytes_of(p + w.edges[2 * i], w.edges[2 * i + 1] - w.edges[2 * i]);
        rc = emit_words(m, words, k, end, msg);
    }
    return rc;
}

static int feed_words(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    /* What ends a record ends a word, too, if there is anything. */
    size_t step = format_has_mark(&m->format) ? n : m->format.bytes;
    const uint8_t *end = p + n;
    int rc = 0;
    if (m->cmd->fold)
        words_fold(p, n);
    for (; p < end && rc == 0; p += step)
        rc = find_words(m, p, step, end, msg);
    return rc;
}

/* --- @grep ------------------------------------------------------------------------------------ */

static int emit_match(struct map_builtin *m, const uint8_t *p, size_t n, struct errmsg *msg)
{
    if (!m->cmd->number)
        return map_out_line(m->out, p, n, msg);
    char *head = g_strdup_printf("%s:%llu:", m->path, (unsigned long long)m->line);
    g_byte_array_set_size(m->scratch, 0);
    g_byte_array_append(m->scratch, (const guint8 *)head, (guint)strlen(head));
    g_byte_array_append(m->scratch, p, (guint)n);
    g_free(head);
    return map_out_line(m->out, m->scratch->data, m->scratch->len, msg);
}

/* Lets this process grow by so many bytes from now on. Commands get limits of their own. */
static void limit_growth(uint64_t bytes)
{
    struct rlimit r;
    unsigned long long pages = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f && fscanf(f, "%llu", &pages) == 1 && getrlimit(RLIMIT_AS, &r) == 0) {
        r.rlim_cur = MIN(r.rlim_max, pages * (uint64_t)sysconf(_SC_PAGESIZE) + bytes);
        setrlimit(RLIMIT_AS, &r);
    }
    if (f)
        fclose(f);
}

/* Tries to compile the pattern in a process of its own, for that may take for ever. */
static bool compiles_in_time(const char *pattern, int flags)
{
    pid_t pid = fork();
    int status = 0;
    if (pid == 0) {
        const struct rlimit cpu = {COMPILE_S, COMPILE_S};
        regex_t re;
        setrlimit(RLIMIT_CPU, &cpu);
        _exit(regcomp(&re, pattern, flags) == REG_ESPACE);
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) &&
           WEXITSTATUS(status) == 0;
}

static int compile(struct map_builtin *m, struct errmsg *msg)
{
    const char *pattern = m->cmd->pattern;
    int flags = REG_EXTENDED | (m->cmd->fold ? REG_ICASE : 0);
    limit_growth(PATTERN_BYTES);
    if (pattern_cost(pattern) != PATTERN_QUICK && !compiles_in_time(pattern, flags))
        return errmsg_set(msg, -ERR_CONFIG,
                          "@grep: the pattern takes too long to compile (it repeats something that "
                          "may be empty): '%s'",
                          pattern);
    if (regcomp(&m->re, pattern, flags))
        return errmsg_set(msg, -ERR_CONFIG, "@grep: bad pattern '%s'", pattern);
    m->have_re = true;
    return 0;
}

/* 1 or 0, or an error. The newline at p[n] is taken away for the moment: regexec wants a string,
 * even with a length. */
static int line_matches(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    if (!m->have_re)
        return literals_in(&m->literals, bytes_of(p, n));
    regmatch_t at = {.rm_so = 0, .rm_eo = (regoff_t)n};
    uint8_t mark = p[n];
    p[n] = '\0';
    int rc = regexec(&m->re, (const char *)p, 1, &at, REG_STARTEND);
    p[n] = mark;
    if (rc != 0 && rc != REG_NOMATCH)
        return errmsg_set(msg, -ERR_NO_MEMORY,
                          "@grep: matching takes too much memory (use grep -E as a command)");
    return rc == 0;
}

/* A match has all literals, so only lines with one are looked at. */
static int feed_grep(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    bool seeks = m->literals.n && format_is_plain(&m->format);
    bool jumps = seeks && !m->cmd->invert && !m->cmd->number;
    uint8_t *end = p + n, *hit = p;
    int rc = 0;
    while (p < end && rc == 0) {
        if (seeks && hit <= p)
            hit = p + (literals_seek(&m->literals, p, end) - p);
        if (jumps && hit == end)
            break;
        if (jumps) {
            uint8_t *mark = memrchr(p, format_mark(&m->format), (size_t)(hit - p));
            p = mark ? mark + 1 : p;
        }
        size_t k = format_first(&m->format, p, (size_t)(end - p));
        rc = !seeks || hit < p + k ? line_matches(m, p, k, msg) : 0;
        if (rc >= 0)
            rc = rc != m->cmd->invert ? emit_match(m, p, k, msg) : 0;
        p += k + format_has_mark(&m->format);
        m->line++;
    }
    return rc;
}

/* --- maps ------------------------------------------------------------------------------------- */

static int feed_identity(struct map_builtin *m, const uint8_t *p, size_t n, struct errmsg *msg)
{
    size_t k;
    int rc = 0;
    for (const uint8_t *end = p + n; p < end && rc == 0; p += k + format_has_mark(&m->format)) {
        k = format_first(&m->format, p, (size_t)(end - p));
        rc = map_out_line(m->out, p, k, msg);
    }
    return rc;
}

int map_builtin_init(struct map_builtin *m, const struct spec_command *cmd, struct map_out *out,
                     struct errmsg *msg)
{
    *m = (struct map_builtin){.cmd = cmd, .out = out, .path = "", .line = 1};
    m->scratch = g_byte_array_new();
    if (cmd->builtin != BUILTIN_GREP)
        return 0;
    literals_init(&m->literals, cmd->fold ? "" : cmd->pattern);
    return m->literals.all ? 0 : compile(m, msg);
}

void map_builtin_finish(struct map_builtin *m)
{
    if (m->have_re)
        regfree(&m->re);
    literals_finish(&m->literals);
    if (m->scratch)
        g_byte_array_unref(m->scratch);
    *m = (struct map_builtin){0};
}

void map_builtin_segment(struct map_builtin *m, const char *path)
{
    m->path = path;
    m->line = 1;
}

int map_builtin_feed(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    if (m->cmd->builtin == BUILTIN_WORDS)
        return feed_words(m, p, n, msg);
    if (m->cmd->builtin == BUILTIN_GREP)
        return feed_grep(m, p, n, msg);
    return feed_identity(m, p, n, msg);
}
