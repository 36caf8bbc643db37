/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/builtin.h"

#include <string.h>
#include "mr/base/utf8.h"
#include "mr/task/builtin/words.h"

#define ENCODING_SAMPLE KIB(2)  /* of each piece of input */
#define HEAD_BYTES KIB(64) /* of a file, by which its encoding is judged */
#define GARBAGE_SHARE 50 /* Fewer than one in so many lines may be in any encoding. */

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

/* A word is the same whether or not its accents are characters of their own. */
static int emit_composed(struct map_builtin *m, const struct bytes *words, size_t n,
                         const uint8_t *end, struct errmsg *msg)
{
    int rc = 0;
    for (size_t i = 0; i < n && rc == 0; i++) {
        g_autofree char *composed = words_compose(words[i]);
        const struct bytes word = composed ? bytes_str(composed) : words[i];
        rc = emit_words(m, &word, 1, composed ? word.p + word.n : end, msg);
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
    words_init(&w, p, n, m->only_ascii);
    for (size_t k; rc == 0 && (k = words_next(&w));) {
        for (size_t i = 0; i < k; i++)
            words[i] = bytes_of(p + w.edges[2 * i], w.edges[2 * i + 1] - w.edges[2 * i]);
        rc = w.edges[0] < w.detached_end ? emit_composed(m, words, k, end, msg)
                                         : emit_words(m, words, k, end, msg);
    }
    return rc;
}

/* may_fold: the text may have capitals beyond ASCII. Their small letters may have other lengths. */
static int find_folded_words(struct map_builtin *m, const uint8_t *p, size_t n, const uint8_t *end,
                             bool may_fold, struct errmsg *msg)
{
    if (!may_fold || !words_fold_beyond_ascii(bytes_of(p, n), m->folded))
        return find_words(m, p, n, end, msg);
    return find_words(m, m->folded->data, m->folded->len, m->folded->data + m->folded->len, msg);
}

static int feed_words(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    /* What ends a record ends a word, too, if there is anything. */
    size_t step = format_has_mark(&m->format) ? n : m->format.bytes;
    const uint8_t *end = p + n;
    const bool may_fold = m->cmd->fold && words_fold(p, n) && !m->only_ascii;
    int rc = 0;
    for (; p < end && rc == 0; p += step)
        rc = find_folded_words(m, p, step, end, may_fold, msg);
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

/* 1 or 0, or an error. */
static int line_matches(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    return m->literals.all ? literals_in(&m->literals, bytes_of(p, n))
                           : matcher_matches(&m->matcher, p, n, msg);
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

static bool depends_on_encoding(const struct spec_command *c)
{
    if (c->builtin != BUILTIN_GREP)
        return c->builtin == BUILTIN_WORDS;
    return !g_str_is_ascii(c->pattern) && g_utf8_validate(c->pattern, -1, NULL);
}

/* Is this byte, which begins no character of UTF-8, a letter of a word in an encoding such as Windows-1252? Below
 * 0xc0 those have mostly punctuation, the last two bytes are common in garbage, and a log may cut a character. */
static bool is_legacy_letter(struct bytes line, size_t i)
{
    const uint8_t c = line.p[i], next = i + 1 < line.n ? line.p[i + 1] : 0;
    if (c < 0xc0 || c >= 0xfe)
        return false;
    return g_ascii_isalpha(next) || next >= 0xc0 ||
           (c >= 0xe0 && next < 0x80 && i && g_ascii_isalpha(line.p[i - 1]));
}

static void count_line(struct head_lines *h, struct bytes line)
{
    const uint8_t *end = line.p + line.n, *bad = utf8_skip_valid(line.p, end);
    h->all++;
    h->utf8 += bad == end && !utf8_is_ascii(line.p, line.n);
    while (bad < end && !is_legacy_letter(line, (size_t)(bad - line.p)))
        bad = utf8_skip_valid(bad + 1, end);
    if (bad == end)
        return;
    for (const uint8_t *p = line.p; p < end; p++)
        if (*p < ' ' && !g_ascii_isspace(*p) && *p != '\033')
            return; /* It is no text. */
    h->legacy++;
}

static void examine_head(struct map_builtin *m, const uint8_t *p, size_t n)
{
    for (size_t at = 0, k; at < n && m->head.room; at += k + 1) {
        k = format_first(&m->format, p + at, n - at);
        size_t cut = MIN(k, m->head.room);
        while (cut < k && (p[at + cut] & 0xc0) == 0x80) /* Half a character is no UTF-8. */
            cut++;
        count_line(&m->head, bytes_of(p + at, cut));
        m->head.room -= MIN(k + 1, m->head.room);
    }
}

/* Any log may have some garbage, so this is no error. */
static void check_encoding(struct map_builtin *m, const uint8_t *p, size_t n)
{
    const uint8_t *sample_end = p + MIN(n, MAX(m->head.room, ENCODING_SAMPLE)), *bad = utf8_skip_valid(p, sample_end);
    gunichar c;
    if (bad == sample_end || utf8_decode(bad, p + n, &c))
        return;
    m->warned_encoding = true;
    remarks_add(m->remarks, REMARK_WARNING, "encoding",
                "%s is not all UTF-8, so its letters beyond ASCII may be missed (write for "
                "example encoding: windows-1252, or confirm with encoding: bytes)",
                m->path);
}

/* The lines of a file without any LF end with CR. In other files a CR may belong to a progress bar.
 * Returns the new length of the first lines. */
static size_t convert_returns(const struct map_builtin *m, uint8_t *p, size_t n)
{
    if (!m->lacks_newline || format_first(&m->format, p, n) != n - 1 || n < 2 ||
        !memchr(p, '\r', n - 2))
        return n;
    n -= p[n - 2] == '\r';
    for (uint8_t *at = p; (at = memchr(at, '\r', (size_t)(p + n - at)));)
        *at = '\n';
    return n;
}

int map_builtin_init(struct map_builtin *m, const struct spec *s, struct map_out *out,
                     struct errmsg *msg)
{
    const struct spec_command *cmd = &s->map;
    *m = (struct map_builtin){.cmd = cmd, .out = out, .format = s->format, .path = "", .line = 1};
    m->scratch = g_byte_array_new();
    m->folded = g_byte_array_new();
    m->only_ascii = s->old_rules;
    m->first_stage = !s->stage;
    m->converts_lines = spec_converts_lines(s);
    m->expects_utf8 = !m->only_ascii && !s->table.encoding && format_has_mark(&s->format) &&
                      depends_on_encoding(cmd);
    if (cmd->builtin != BUILTIN_GREP)
        return 0;
    literals_init(&m->literals, cmd->fold ? "" : cmd->pattern);
    return m->literals.all ? 0 : matcher_init(&m->matcher, cmd->pattern, cmd->fold, m->only_ascii, msg);
}

void map_builtin_finish(struct map_builtin *m)
{
    matcher_finish(&m->matcher);
    literals_finish(&m->literals);
    if (m->scratch)
        g_byte_array_unref(m->scratch);
    if (m->folded)
        g_byte_array_unref(m->folded);
    *m = (struct map_builtin){0};
}

void map_builtin_segment(struct map_builtin *m, const char *path, bool at_start)
{
    m->path = path;
    m->at_start = at_start && m->first_stage;
    m->lacks_newline = false;
    m->head = (struct head_lines){m->at_start && m->expects_utf8 ? HEAD_BYTES : 0};
    m->line = 1;
}

int map_builtin_end_segment(struct map_builtin *m, struct errmsg *msg)
{
    const struct head_lines *h = &m->head;
    if (h->legacy <= h->utf8 || h->legacy * GARBAGE_SHARE < h->all)
        return 0;
    return errmsg_set(msg, -ERR_CONFIG,
                      "%s is not UTF-8, so its letters beyond ASCII would be missed (write for "
                      "example encoding: windows-1252, or confirm with encoding: bytes)",
                      m->path);
}

int map_builtin_feed(struct map_builtin *m, uint8_t *p, size_t n, struct errmsg *msg)
{
    if (m->at_start && n && m->converts_lines && m->cmd->builtin == BUILTIN_GREP)
        n = convert_returns(m, p, n);
    m->at_start &= !n;
    if (m->expects_utf8 && !m->warned_encoding && n)
        check_encoding(m, p, n);
    examine_head(m, p, n);
    if (m->cmd->builtin == BUILTIN_WORDS)
        return feed_words(m, p, n, msg);
    if (m->cmd->builtin == BUILTIN_GREP)
        return feed_grep(m, p, n, msg);
    return feed_identity(m, p, n, msg);
}
