/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/spec/spec_parser.h"

#include <string.h>

/* --- errors ----------------------------------------------------------------------------------- */

int spec_fail(struct parser *p, const char *key, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    char *text = g_strdup_vprintf(fmt, ap);
    va_end(ap);
    errmsg_set(p->msg, -ERR_CONFIG, "%s:%u: %s: %s", p->file, p->line, key, text);
    g_free(text);
    return -ERR_CONFIG;
}

int spec_fail_with(struct parser *p, const char *key, char *why)
{
    int rc = why ? spec_fail(p, key, "%s", why) : 0;
    g_free(why);
    return rc;
}

/* --- keys ------------------------------------------------------------------------------------- */

static struct spec *create_default(unsigned section)
{
    struct spec *s = g_new0(struct spec, 1);
    *s = (struct spec){
        .level = LEVEL_OLDEST,
        .stage = section,
        .stages = 1,
        .inputs = g_ptr_array_new_with_free_func(g_free),
        .files = spec_files_create(),
        .env = g_ptr_array_new_with_free_func(g_free),
        .after = g_ptr_array_new_with_free_func(g_free),
        .combine = true,
        .backup = true,
        .split = SPLIT_DEFAULT,
        .pack = SPLIT_DEFAULT,
        .sep = '\t',
        .table.point = '.',
        .sort = order_by_first(),
        .parts = order_by_first(),
        .tries = 4,
        .ok_exit = {1},
        .timeout_ms = 600000,
        .memory = GIB(1),
        .disk = GIB(10),
        .keep_runs = SPEC_KEEP,
    };
    return s;
}

static bool accepts(const struct spec_key *key, const char *value)
{
    struct spec *s CLEANUP(spec_destroy) = create_default(1);
    g_autofree char *why = key->set(s, value);
    return !why;
}

/* In the first of its spellings that the key accepts. */
static char *set_value(struct spec *s, const struct spec_key *key, const char *written)
{
    g_autofree char *meant = spec_meant_value(key->name, written);
    g_autoptr(GPtrArray) others = spec_other_spellings(key->name, meant);
    const char *value = meant;
    for (guint i = 0; i < others->len; i++) {
        if (strcmp(others->pdata[i], meant) != 0 && accepts(key, others->pdata[i])) {
            value = accepts(key, meant) ? meant : others->pdata[i];
            break;
        }
    }
    return key->set(s, value);
}

/* The next stage begins. */
static int end_stage(struct parser *p)
{
    if (!p->end && p->spec->stage == p->spec->stages - 1)
        p->end = p->line;
    if (!p->whole)
        return 0;
    p->line = line_of(p, p->whole);
    return spec_fail(p, p->whole,
                     "applies to the whole job, and belongs in its first or last stage");
}

/* What a stage must know of the other sections. */
static char *note_section(struct parser *p, const struct spec_key *key, const char *value)
{
    struct section *x = &p->sections[p->spec->stages - 1];
    p->spec->job_has_feed |= key->set == spec_set_feed;
    if (key->set != spec_set_repeat && key->set != spec_set_header)
        return NULL;
    struct spec said = {.stage = p->spec->stages - 1};
    char *why = set_value(&said, key, value);
    x->header |= said.table.header > 0;
    if (said.repeat) {
        x->more = said.repeat - 1;
        x->repeat_line = p->line;
    }
    return why;
}

/* What is said of other stages is not wanted here. */
static int set_key(struct parser *p, const char *name, const char *value)
{
    char *why = NULL;
    g_autofree char *dashed = g_strdelimit(g_strdup(name), "_", '-');
    const struct spec_key *key = spec_find_key(dashed, &why);
    if (!key)
        return spec_fail_with(p, name, why);
    if (key->set == spec_set_then) {
        int rc = end_stage(p);
        return rc < 0 ? rc : spec_fail_with(p, name, set_value(p->spec, key, value));
    }
    if ((why = note_section(p, key, value)))
        return spec_fail_with(p, name, why);
    if (!key->whole && p->spec->stage != p->spec->stages - 1)
        return 0;
    if (line_of(p, key->name))
        return spec_fail(p, name, "given twice (first in line %u)", line_of(p, key->name));
    g_hash_table_insert(p->seen, (gpointer)key->name, GUINT_TO_POINTER(p->line));
    if (key->whole && p->spec->stages > 1)
        p->whole = key->name;
    return spec_fail_with(p, name, set_value(p->spec, key, value));
}

/* --- lines ------------------------------------------------------------------------------------ */

static bool blank_line(const char *s)
{
    return s[strspn(s, " \t")] == '\0';
}

/* A key that is commented out ends the value, because the lines below it were its own. */
static bool is_inner_comment(const char *line)
{
    if (*line != '#')
        return false;
    line += strspn(line, "# \t");
    g_autofree char *word = g_strndup(line, strcspn(line, ":")), *why = NULL;
    return !strchr(line, ':') || !spec_find_key(g_strdelimit(g_strchomp(word), "_", '-'), &why);
}

/* Appends the continuation lines that follow lines[*at], minus their common indent. Blank lines
 * inside the block stay, those after it do not. */
static void take_continuation(char **lines, unsigned *at, GString *value)
{
    unsigned end = *at + 1, last = *at;
    size_t indent = SIZE_MAX;
    for (; lines[end]; end++) {
        if (blank_line(lines[end]) || is_inner_comment(lines[end]))
            continue;
        if (*lines[end] != ' ' && *lines[end] != '\t')
            break;
        indent = MIN(indent, strspn(lines[end], " \t"));
        last = end;
    }
    for (unsigned i = *at + 1; i <= last; i++) {
        if (*lines[i] == '#')
            continue;
        if (value->len)
            g_string_append_c(value, '\n');
        if (!blank_line(lines[i]))
            g_string_append(value, lines[i] + indent);
    }
    *at = last;
}

static bool is_continued(char *const *lines, unsigned at)
{
    do
        at++;
    while (lines[at] && (blank_line(lines[at]) || is_inner_comment(lines[at])));
    return lines[at] && (*lines[at] == ' ' || *lines[at] == '\t');
}

/* YAML has a mark before a block of lines, which needs none here. True for `>`, which joins them. */
static bool take_mark(const char *key, GString *value, bool continued)
{
    static const char *const marks[] = {"|", "|-", "|+", ">", ">-", ">+", NULL};
    bool any_byte = g_ascii_strcasecmp(key, "sep") == 0 || g_ascii_strcasecmp(key, "comment") == 0;
    if ((!continued && any_byte) || !g_strv_contains(marks, value->str))
        return false;
    bool folds = *value->str == '>';
    g_string_truncate(value, 0);
    return folds;
}

/* Joins the lines. One that may have a comment keeps its end, but that would end a shell command. */
static int fold(struct parser *p, const char *key, char *value)
{
    bool shell =
        g_regex_match_simple("^(map|reduce|combine)$", key, G_REGEX_CASELESS | G_REGEX_RAW, 0) &&
        *skip_comments(value) != '@';
    bool comment = false;
    if (strstr(value, "\n\n") || strstr(value, "\n ") || strstr(value, "\n\t"))
        return spec_fail(p, key, "only lines of equal indentation can be folded (remove the >)");
    for (char *at = value; *at; at++) {
        comment |= *at == '#' && (at == value || strchr(" \t\n;|&}", at[-1]));
        if (*at != '\n')
            continue;
        if (comment && shell)
            return spec_fail(p, key,
                             "a comment would hide the rest of the folded command (move it "
                             "to column 1, or write the command in one line)");
        *at = comment ? '\n' : ' ';
        comment = false;
    }
    return 0;
}

/* YAML allows the items of a list in column 1. */
static void indent_items(char **lines)
{
    for (; *lines && (g_str_has_prefix(*lines, "- ") || is_inner_comment(*lines)); lines++) {
        if (**lines == '#')
            continue;
        g_autofree char *item = *lines;
        *lines = g_strconcat(" ", item, NULL);
    }
}

/* Where there is no value to continue, indented lines are keys. */
static void unindent_keys(char **lines)
{
    size_t indent = strspn(*lines, " \t");
    for (; *lines && (blank_line(*lines) || **lines == '#' || strspn(*lines, " \t") >= indent);
         lines++)
        if (strspn(*lines, " \t") >= indent)
            memmove(*lines, *lines + indent, strlen(*lines + indent) + 1);
}

static int parse_line(struct parser *p, char **lines, unsigned *at)
{
    const char *line = lines[*at];
    p->line = *at + 1;
    if (*line == '#' || blank_line(line))
        return 0;
    if (!p->in_stage && (*line == ' ' || *line == '\t'))
        unindent_keys(lines + *at);
    if (!*skip_comments(line) || strcmp(line, p->in_stage ? "..." : "---") == 0)
        return 0;
    if (*line == ' ' || *line == '\t')
        return spec_fail(p, "indented line",
                         "there is no value to continue (a key begins in column 1)");
    const char *colon = strchr(line, ':');
    if (!colon || colon == line) {
        char *word = g_strndup(line, MIN(strcspn(line, " \t"), 40));
        int rc = spec_fail(p, word, "not a \"key: value\" line");
        g_free(word);
        return rc;
    }
    char *key = g_strstrip(g_strndup(line, (gsize)(colon - line)));
    GString *value = g_string_new(colon + 1);
    g_strstrip(value->str);
    g_string_truncate(value, strlen(value->str));
    if (!value->len)
        indent_items(lines + *at + 1);
    bool folds = take_mark(key, value, is_continued(lines, *at));
    p->in_stage = g_ascii_strcasecmp(key, "then") != 0;
    if (p->in_stage)
        take_continuation(lines, at, value);
    int rc = folds ? fold(p, key, value->str) : 0;
    if (rc == 0)
        rc = set_key(p, key, value->str);
    g_string_free(value, TRUE);
    g_free(key);
    return rc;
}

static int check_text(struct parser *p, const char *text, size_t n)
{
    if (n > SPEC_BYTES_MAX)
        return errmsg_set(p->msg, -ERR_CONFIG, "%s:1: the spec has more than %d bytes", p->file,
                          (int)SPEC_BYTES_MAX);
    if (n > 1 && memchr(text, '\r', n - 1) && !memchr(text, '\n', n))
        return errmsg_set(p->msg, -ERR_CONFIG,
                          "%s:1: the lines end with CR alone (save it with LF or CR LF)", p->file);
    for (size_t i = 0; i < n; i++) {
        if (text[i] == '\n')
            p->line++;
        if (text[i] == '\0')
            return errmsg_set(p->msg, -ERR_CONFIG, "%s:%u: a NUL byte: this is not a text file",
                              p->file, p->line);
    }
    return 0;
}

/* Without what some editors write: a byte-order mark, and CR LF at the ends of lines. */
static char *plain_text(const char *text, size_t n)
{
    GString *s = g_string_sized_new(n);
    for (size_t i = n >= 3 && memcmp(text, "\357\273\277", 3) == 0 ? 3 : 0; i < n; i++)
        if (text[i] != '\r' || (i + 1 < n && text[i + 1] != '\n'))
            g_string_append_c(s, text[i]);
    return g_string_free(s, FALSE);
}

/* --- the whole -------------------------------------------------------------------------------- */

/* Makes p->spec of one section, and fills p->sections. Returns the number of lines. */
static int read_section(struct parser *p, const char *text, size_t n, unsigned section)
{
    spec_destroy(p->spec);
    g_hash_table_remove_all(p->seen);
    *p = (struct parser){.file = p->file, .msg = p->msg, .seen = p->seen, .line = 1};
    p->spec = create_default(section);
    int rc = check_text(p, text, n);
    if (rc < 0)
        return rc;
    g_autofree char *copy = plain_text(text, n);
    g_auto(GStrv) lines = g_strsplit(copy, "\n", -1);
    unsigned i = 0;
    for (; lines[i] && rc == 0; i++)
        rc = parse_line(p, lines, &i);
    return rc < 0 ? rc : (int)MAX(1, n && text[n - 1] == '\n' ? i - 1 : i);
}

/* After the last stage, the number of sections. */
static unsigned section_of(const struct parser *p, unsigned stage)
{
    unsigned i = 0;
    while (i < p->spec->stages && stage > p->sections[i].more)
        stage -= 1 + p->sections[i++].more;
    return i;
}

/* Changes from counting sections to counting stages. */
static int number_stage(struct parser *p, unsigned stage)
{
    struct spec *s = p->spec;
    unsigned sections = s->stages, next = section_of(p, stage + 1);
    p->runs_again = next == s->stage;
    p->next_header = next < sections && p->sections[next].header;
    s->stage = stage;
    for (unsigned i = 0; i < sections; i++) {
        s->stages += p->sections[i].more;
        p->line = p->sections[i].repeat_line;
        if (s->stages > SPEC_STAGES_MAX)
            return spec_fail(p, "repeat", "makes more than %d stages", SPEC_STAGES_MAX);
    }
    return 0;
}

int spec_parse_next(const char *file, const char *text, size_t n, const struct spec *before,
                    struct spec **ret, struct errmsg *msg)
{
    struct errmsg own;
    struct parser p = {.file = file, .msg = msg ? msg : &own};
    p.seen = g_hash_table_new(g_str_hash, g_str_equal);
    const unsigned stage = before ? before->stage + 1 : 0;
    int lines = read_section(&p, text, n, stage);
    if (lines >= 0 && section_of(&p, stage) != stage)
        lines = read_section(&p, text, n, section_of(&p, stage));
    int rc = lines < 0 ? lines : number_stage(&p, stage);
    if (rc == 0 && before) {
        p.spec->after_select =
            before->after_select || g_str_has_prefix(before->map.text, "@select");
        if (p.spec->format.kind == before->records.kind) /* or else spec_parse reports that */
            p.spec->rows_in = spec_rows_written(before);
        p.spec->after_rows = spec_writes_only_rows(before);
        p.spec->table.header_dropped =
            !before->out_header && (before->table.header || before->table.header_dropped);
    }
    if (rc == 0)
        rc = spec_check_stage(&p, (unsigned)lines);
    if (rc == 0 && before)
        p.spec->table.check_header =
            p.spec->table.header_dropped && !spec_owes_header(before, p.spec);
    g_hash_table_unref(p.seen);
    if (rc < 0)
        spec_destroy(p.spec);
    else
        *ret = p.spec;
    return rc;
}

int spec_parse_stage(const char *file, const char *text, size_t n, unsigned stage,
                     struct spec **ret, struct errmsg *msg)
{
    struct spec *s = NULL;
    do {
        struct spec *before CLEANUP(spec_destroy) = s;
        int rc = spec_parse_next(file, text, n, before, &s, msg);
        if (rc < 0)
            return rc;
    } while (s->stage < stage);
    struct spec *next CLEANUP(spec_destroy) = NULL;
    if (!spec_is_last_stage(s) && spec_parse_next(file, text, n, s, &next, NULL) == 0)
        s->owes_header = spec_owes_header(s, next);
    *ret = s;
    return 0;
}

int spec_parse(const char *file, const char *text, size_t n, struct spec **ret, struct errmsg *msg)
{
    struct spec *first, *next;
    int rc = spec_parse_stage(file, text, n, 0, &first, msg);
    if (rc < 0)
        return rc;
    struct spec *before = first;
    bool commas = false; /* an earlier stage has passed on decimal commas */
    for (unsigned i = 1; i < first->stages && rc == 0; i++) {
        rc = spec_parse_next(file, text, n, before, &next, msg);
        if (rc < 0)
            break;
        g_autofree char *why = spec_check_header_passed(before, next);
        if (why)
            rc = errmsg_set(msg, -ERR_CONFIG, "%s: header: %s", file, why);
        commas = before->table.own_point ? before->table.point == ',' : commas;
        if (commas && !next->table.own_point && spec_reads_numbers(next))
            rc = errmsg_set(msg, -ERR_CONFIG,
                            "%s: decimal: stage %u reads numbers, and an earlier stage has decimal "
                            "commas (set decimal in each stage)",
                            file, i + 1);
        bool same = format_same(&next->format, &before->records);
        if (!same && next->format.kind == FORMAT_CSV && before->records.kind == FORMAT_CSV)
            rc = errmsg_set(msg, -ERR_CONFIG,
                            "%s: sep: stage %u reads a different separator than the previous stage "
                            "writes (set sep in each stage)",
                            file, i + 1);
        else if (!same)
            rc = errmsg_set(msg, -ERR_CONFIG,
                            "%s: format: stage %u reads a different format than the previous stage "
                            "writes (set format in each stage)",
                            file, i + 1);
        spec_needs(first, next->level, next->below_level);
        if (before != first)
            spec_destroy(before);
        before = next;
    }
    if (before != first)
        spec_destroy(before);
    if (rc < 0)
        spec_destroy(first);
    else
        *ret = first;
    return rc;
}

/* The lines are copied as the parser has left them, so that all keys are in column 1. */
char *spec_rewrite_key(GString *text, const char *name, const char *value)
{
    struct spec *trial CLEANUP(spec_destroy) = create_default(0);
    char *why = NULL;
    const struct spec_key *key = spec_find_key(name, &why);
    if (!key || (why = set_value(trial, key, value)))
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): CLEANUP frees it */
        return why;
    struct errmsg msg;
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    struct parser p = {.file = "spec", .msg = &msg, .spec = trial, .seen = seen};
    g_autofree char *copy = plain_text(text->str, text->len);
    g_auto(GStrv) lines = g_strsplit(copy, "\n", -1);
    g_autoptr(GString) others = g_string_new(NULL);
    for (unsigned i = 0; lines[i] && (*lines[i] || lines[i + 1]); i++) {
        const unsigned first = i;
        if (parse_line(&p, lines, &i) < 0)
            return g_strdup(msg.text);
        for (unsigned k = first; k <= i && line_of(&p, key->name) != first + 1; k++)
            g_string_append_printf(others, "%s\n", lines[k]);
    }
    g_string_printf(text, "%s%s: %s\n", others->str, key->name, value);
    return NULL;
}

void spec_destroy(struct spec *s)
{
    if (!s)
        return;
    if (s->inputs)
        g_ptr_array_unref(s->inputs);
    if (s->files)
        g_ptr_array_unref(s->files);
    if (s->env)
        g_ptr_array_unref(s->env);
    if (s->after)
        g_ptr_array_unref(s->after);
    for (unsigned i = 0; i < s->n_aggregates; i++)
        column_finish(&s->aggregates[i].column);
    g_free(s->aggregates);
    selection_finish(&s->select);
    selection_finish(&s->out_columns);
    selection_finish(&s->join_columns[JOIN_LEFT]);
    selection_finish(&s->join_columns[JOIN_RIGHT]);
    where_finish(&s->table.where);
    g_free(s->table.encoding);
    g_free(s->table.comment);
    g_strfreev(s->table.nulls);
    g_free(s->output);
    g_free(s->combiner);
    g_free(s->sort_text);
    g_free(s->partition_text);
    g_free(s->map.text);
    g_free(s->map.pattern);
    g_free(s->map.library);
    g_strfreev(s->map.args);
    g_free(s->reduce.text);
    g_free(s->reduce.pattern);
    g_free(s->reduce.library);
    g_strfreev(s->reduce.args);
    g_free(s);
}
