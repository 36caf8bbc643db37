/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/shell_syntax.h"

#include <string.h>

#define DEPTH_MAX   100
#define FORWARD_MAX 4
#define WORD_ENDS   " \t\n|&;<>()"

/* What has been parsed is a sequence of pipelines and calls of functions, so a part of the script is a range. */
struct entry {
    struct shell_pipeline pipeline; /* of a call, only the context */
    const struct function *called;
    bool in_argument; /* in a substitution whose status nothing can test */
};

struct function {
    guint body, body_end;
    unsigned answers;
};

struct here_document {
    char *delimiter;
    bool strips_tabs;
};

struct parser {
    char *text, *at;
    bool stopped, calls_are_known;
    unsigned depth;
    GArray *entries;
    GHashTable *functions; /* by name */
    bool runs_unseen_code; /* which may define any function */
    GArray *pending;       /* here-documents that begin after the next newline */
};

static unsigned parse_list(struct parser *p);
static struct shell_command parse_command(struct parser *p);

/* All loops end at the end of the text. */
static void stop(struct parser *p)
{
    p->stopped = true;
    p->at += strlen(p->at);
}

/* context: one of enum shell_context. */
static void add_context(struct parser *p, guint from, guint to, unsigned context)
{
    for (guint i = from; i < to; i++) {
        struct entry *e = &g_array_index(p->entries, struct entry, i);
        if ((e->pipeline.context & context) || (e->in_argument && (context & SHELL_TESTED)))
            continue;
        e->pipeline.context |= context;
        if (e->called && p->calls_are_known)
            add_context(p, e->called->body, e->called->body_end, context);
    }
}

static void pass_contexts_to_functions(struct parser *p)
{
    p->calls_are_known = true;
    for (guint i = 0; i < p->entries->len; i++) {
        const struct entry *e = &g_array_index(p->entries, struct entry, i);
        for (unsigned bit = 1; e->called && bit <= e->pipeline.context; bit <<= 1)
            if (e->pipeline.context & bit)
                add_context(p, e->called->body, e->called->body_end, bit);
    }
}

/* --- tokens ----------------------------------------------------------------------------------- */

static void skip_blanks(struct parser *p)
{
    for (p->at += strspn(p->at, " \t"); g_str_has_prefix(p->at, "\\\n");)
        p->at += 2 + strspn(p->at + 2, " \t");
    if (*p->at == '#')
        p->at += strcspn(p->at, "\n");
}

static bool take(struct parser *p, const char *token)
{
    skip_blanks(p);
    const bool found = strncmp(p->at, token, strlen(token)) == 0;
    p->at += found ? strlen(token) : 0;
    return found;
}

static bool is_at_keyword(struct parser *p, const char *word)
{
    skip_blanks(p);
    return strncmp(p->at, word, strlen(word)) == 0 && strchr(WORD_ENDS, p->at[strlen(word)]);
}

static bool take_keyword(struct parser *p, const char *word)
{
    return is_at_keyword(p, word) && take(p, word);
}

static void expect(struct parser *p, const char *token)
{
    if (!(*token == ')' ? take(p, token) : take_keyword(p, token)))
        stop(p);
}

static void skip_here_document(struct parser *p, const struct here_document *h)
{
    for (bool ended = false; *p->at && !ended;) {
        p->at += h->strips_tabs ? strspn(p->at, "\t") : 0;
        const size_t n = strcspn(p->at, "\n");
        ended = n == strlen(h->delimiter) && strncmp(p->at, h->delimiter, n) == 0;
        p->at += n + (p->at[n] == '\n');
    }
}

static void skip_newlines(struct parser *p)
{
    while (take(p, "\n")) {
        for (guint i = 0; i < p->pending->len; i++)
            skip_here_document(p, &g_array_index(p->pending, struct here_document, i));
        g_array_set_size(p->pending, 0);
    }
}

static void finish_here_document(void *h)
{
    g_free(((struct here_document *)h)->delimiter);
}

static GArray *create_pending(void)
{
    GArray *a = g_array_new(FALSE, FALSE, sizeof(struct here_document));
    g_array_set_clear_func(a, finish_here_document);
    return a;
}

/* --- words ------------------------------------------------------------------------------------ */

static void scan_until(struct parser *p, const char *ends, bool quoted);

static void scan_through(struct parser *p, const char *end, bool quoted)
{
    scan_until(p, end, quoted);
    if (*p->at)
        p->at++;
    else
        stop(p);
}

static void parse_substitution(struct parser *p)
{
    GArray *outer = p->pending;
    p->pending = create_pending();
    (void)parse_list(p);
    if (p->pending->len)
        stop(p);
    g_array_unref(p->pending);
    p->pending = outer;
}

static void scan_backquotes(struct parser *p)
{
    char *end = ++p->at;
    while (*end && *end != '`')
        end += 1 + (*end == '\\' && end[1]);
    if (!*end) {
        stop(p);
        return;
    }
    *end = '\0';
    if (!strchr(p->at, '\\')) /* The shell would remove some of them first. */
        parse_substitution(p);
    *end = '`';
    p->at = end + 1;
    if (p->stopped)
        stop(p);
}

static void scan_arithmetic(struct parser *p)
{
    for (unsigned open = 1; open && !p->stopped;) {
        scan_through(p, "()", true);
        open = p->at[-1] == '(' ? open + 1 : open - 1;
    }
}

static void scan_single_quotes(struct parser *p, bool after_dollar)
{
    char *end = strchr(p->at + 1, '\'');
    if (!end || (after_dollar && end[-1] == '\\'))
        stop(p);
    else
        p->at = end + 1;
}

/* One character, or all of what it opens. */
static void scan_part(struct parser *p, bool quoted)
{
    const char *at = p->at;
    if (*at == '\\' && !at[1]) {
        stop(p);
    } else if (*at == '\\' || (*at == '$' && at[1] == '$')) {
        p->at += 2;
    } else if (!quoted && (*at == '\'' || (*at == '$' && at[1] == '\''))) {
        p->at += *at == '$';
        scan_single_quotes(p, *at == '$');
    } else if (*at == '"') {
        p->at++;
        scan_through(p, "\"", true);
    } else if (*at == '`') {
        scan_backquotes(p);
    } else if (*at == '$' && at[1] == '{') {
        p->at += 2;
        scan_through(p, "}", quoted);
    } else if (*at == '$' && at[1] == '(' && at[2] == '(') {
        p->at += 2;
        scan_arithmetic(p);
    } else if (*at == '$' && at[1] == '(') {
        p->at += 2;
        parse_substitution(p);
        expect(p, ")");
    } else {
        p->at++;
    }
}

static void scan_until(struct parser *p, const char *ends, bool quoted)
{
    if (++p->depth > DEPTH_MAX)
        stop(p);
    while (!strchr(ends, *p->at))
        scan_part(p, quoted);
    p->depth--;
}

/* Returns it without quotes (g_free), or NULL if no word follows. */
static char *take_word(struct parser *p)
{
    skip_blanks(p);
    const char *begin = p->at;
    if (take(p, "<(") || take(p, ">(")) {
        const guint first = p->entries->len;
        parse_substitution(p);
        add_context(p, first, p->entries->len, SHELL_NOT_ALONE);
        expect(p, ")");
    }
    scan_until(p, WORD_ENDS, false);
    if (p->at == begin)
        return NULL;
    g_autofree char *word = g_strndup(begin, (size_t)(p->at - begin));
    char *plain = g_shell_unquote(word, NULL);
    return plain ? plain : g_steal_pointer(&word);
}

static char *expect_word(struct parser *p)
{
    char *word = take_word(p);
    if (!word)
        stop(p);
    return word;
}

static bool take_redirection(struct parser *p)
{
    skip_blanks(p);
    char *sign = p->at + strspn(p->at, G_CSET_DIGITS);
    if ((*sign != '<' && *sign != '>') || sign[1] == '(')
        return false;
    p->at = sign;
    const bool strips_tabs = take(p, "<<-");
    const bool is_document = strips_tabs || (!take(p, "<<<") && take(p, "<<"));
    if (p->at == sign)
        p->at += sign[1] && strchr(">&|", sign[1]) ? 2 : 1;
    g_autofree char *word = expect_word(p);
    if (is_document && word) {
        const struct here_document h = {g_steal_pointer(&word), strips_tabs};
        g_array_append_val(p->pending, h);
    }
    return true;
}

/* --- simple commands -------------------------------------------------------------------------- */

static const char *program_of(const char *word)
{
    const char *slash = strrchr(word, '/');
    return slash ? slash + 1 : word;
}

static bool is_among(const char *word, const char *words)
{
    g_autofree char *padded = g_strconcat(" ", word, " ", NULL);
    return !strchr(word, ' ') && strstr(words, padded);
}

/* Also by a variable, such as ${GREP}. */
static bool compares(const char *word)
{
    g_autofree char *name =
        g_strchomp(g_strdelimit(g_ascii_strdown(program_of(word), -1), "}", ' '));
    return g_str_has_suffix(name, "grep") || g_str_has_suffix(name, "diff") ||
           is_among(name, " cmp zcmp bzcmp xzcmp diff3 rg ag ack look ");
}

static unsigned answers_of(char *const *words)
{
    static const char wrappers[] =
        " timeout env nice ionice nohup stdbuf time command exec eval setsid taskset "
        "chrt flock busybox git find xargs parallel sh dash bash ";
    const char *name = program_of(words[0]);
    if (compares(name) || is_among(name, " test [ [[ expr read which pidof "))
        return ANSWERS_1;
    if (!is_among(name, wrappers))
        return 0;
    g_autofree char *line = g_strjoinv(" ", (char **)(guintptr)words);
    g_auto(GStrv) parts = g_strsplit_set(line, WORD_ENDS, -1); /* also those of sh -c '...' */
    unsigned answers = ANSWERS_1;
    for (char **part = parts; *part; part++) {
        if (compares(*part))
            return answers;
        if (strcmp(program_of(*part), "xargs") == 0)
            answers = ANSWERS_123;
        else if (strcmp(program_of(*part), "parallel") == 0)
            answers = ANSWERS_COUNT;
    }
    return 0;
}

static bool has_quiet_option(char *const *words)
{
    for (; *words; words++) {
        const char *w = *words;
        if (is_among(w, " --quiet --silent ") ||
            (*w == '-' && w[1 + strspn(w + 1, "EFGPaiswvx")] == 'q'))
            return true;
    }
    return false;
}

static void describe(struct parser *p, char *const *words, struct shell_command *c)
{
    /* Those that can end or replace the shell, change its traps, or die in it of SIGPIPE. */
    static const char builtins[] =
        " . source eval exec exit return command builtin trap time echo printf pwd set "
        "export type kill ulimit umask times alias cd ";
    const struct function *f = g_hash_table_lookup(p->functions, words[0]);
    if (f) {
        const struct entry call = {.called = f};
        g_array_append_val(p->entries, call);
        c->answers = f->answers;
        return;
    }
    g_autofree char *text = g_strndup(p->text + c->begin, c->end - c->begin);
    const bool files_may_lack = is_among(program_of(words[0]), " ls cat find du stat ") &&
                                (strstr(text, "2>/dev/null") || strstr(text, "2> /dev/null"));
    c->answers = files_may_lack ? ANSWERS_ANY : answers_of(words);
    p->runs_unseen_code |= is_among(words[0], " . source eval alias ");
    c->is_program =
        !p->runs_unseen_code && !is_among(words[0], builtins) && !strpbrk(words[0], "$`");
    c->only_prints = is_among(words[0], " echo printf ");
    c->is_quiet = c->answers && has_quiet_option(words);
}

static void parse_function(struct parser *p, const char *name)
{
    skip_newlines(p);
    if (!g_hash_table_contains(p->functions, name))
        g_hash_table_insert(p->functions, g_strdup(name), g_new0(struct function, 1));
    struct function *f = g_hash_table_lookup(p->functions, name);
    const guint body = p->entries->len;
    const unsigned answers = parse_command(p).answers;
    add_context(p, body, p->entries->len, SHELL_NOT_ALONE);
    *f = (struct function){body, p->entries->len, answers};
}

static bool is_assignment(const char *word)
{
    const size_t n = strspn(word, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_");
    return n && word[n] == '=';
}

static void parse_simple(struct parser *p, struct shell_command *c)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new_with_free_func(g_free);
    const guint first = p->entries->len;
    for (;; c->end = (size_t)(p->at - p->text)) {
        if (take_redirection(p))
            continue;
        g_autofree char *word = take_word(p);
        if (!word)
            break;
        if (words->len || !is_assignment(word))
            g_ptr_array_add(words, g_steal_pointer(&word));
    }
    if (c->end == c->begin) {
        stop(p);
    } else if (words->len == 1 && take(p, "(")) {
        expect(p, ")");
        parse_function(p, words->pdata[0]);
        c->end = (size_t)(p->at - p->text);
    } else if (words->len) {
        const guint end = p->entries->len;
        for (guint i = first; i < end; i++)
            g_array_index(p->entries, struct entry, i).in_argument = true;
        g_ptr_array_add(words, NULL);
        describe(p, (char **)words->pdata, c);
        c->is_program &= end == first;
    }
}

/* --- compound commands: each function returns their enum shell_answers ------------------------- */

static void parse_condition(struct parser *p)
{
    const guint first = p->entries->len;
    (void)parse_list(p);
    add_context(p, first, p->entries->len, SHELL_CONDITION);
}

static unsigned parse_until(struct parser *p, const char *end)
{
    const unsigned answers = parse_list(p);
    expect(p, end);
    return answers;
}

static unsigned parse_if(struct parser *p)
{
    unsigned answers = 0;
    do {
        parse_condition(p);
        expect(p, "then");
        answers |= parse_list(p);
    } while (take_keyword(p, "elif"));
    if (take_keyword(p, "else"))
        answers |= parse_list(p);
    expect(p, "fi");
    return answers;
}

static void parse_for_head(struct parser *p)
{
    g_free(expect_word(p));
    skip_newlines(p);
    if (take_keyword(p, "in"))
        for (char *word; (word = take_word(p));)
            g_free(word);
    (void)take(p, ";");
    skip_newlines(p);
}

static unsigned parse_loop_body(struct parser *p)
{
    expect(p, "do");
    (void)parse_until(p, "done");
    return ANSWERS_ANY;
}

static unsigned parse_case(struct parser *p)
{
    unsigned answers = 0;
    g_free(expect_word(p));
    skip_newlines(p);
    expect(p, "in");
    for (skip_newlines(p); !p->stopped && !take_keyword(p, "esac"); skip_newlines(p)) {
        (void)take(p, "(");
        do
            g_free(expect_word(p));
        while (take(p, "|"));
        expect(p, ")");
        answers |= parse_list(p);
        (void)take(p, ";;");
    }
    return answers;
}

/* False: it is a simple command. */
static bool parse_compound(struct parser *p, unsigned *ret_answers)
{
    if (g_str_has_prefix(p->at, "((")) { /* arithmetic or subshells, depending on the shell */
        p->at++;
        scan_arithmetic(p);
        *ret_answers = ANSWERS_1;
    } else if (take(p, "(")) {
        *ret_answers = parse_until(p, ")");
    } else if (take_keyword(p, "{")) {
        *ret_answers = parse_until(p, "}");
    } else if (take_keyword(p, "if")) {
        *ret_answers = parse_if(p);
    } else if (take_keyword(p, "case")) {
        *ret_answers = parse_case(p);
    } else if (take_keyword(p, "for")) {
        parse_for_head(p);
        *ret_answers = parse_loop_body(p);
    } else if (take_keyword(p, "while") || take_keyword(p, "until")) {
        parse_condition(p);
        *ret_answers = parse_loop_body(p);
    } else if (take_keyword(p, "[[")) { /* Its | and && are not those of commands. */
        while (!p->stopped && !take_keyword(p, "]]"))
            if (*p->at && strchr(WORD_ENDS, *p->at))
                p->at++;
            else
                g_free(expect_word(p));
        *ret_answers = ANSWERS_1;
    } else {
        return false;
    }
    return true;
}

static struct shell_command parse_command(struct parser *p)
{
    if (++p->depth > DEPTH_MAX || is_at_keyword(p, "function") || is_at_keyword(p, "coproc"))
        stop(p);
    struct shell_command c = {.begin = (size_t)(p->at - p->text)};
    c.end = c.begin;
    if (parse_compound(p, &c.answers)) {
        do
            c.end = (size_t)(p->at - p->text);
        while (take_redirection(p));
    } else {
        parse_simple(p, &c);
    }
    p->at = p->stopped ? p->at : p->text + c.end;
    p->depth--;
    return c;
}

/* --- lists ------------------------------------------------------------------------------------ */

static bool take_pipe(struct parser *p)
{
    skip_blanks(p);
    return !g_str_has_prefix(p->at, "||") && take(p, "|");
}

static unsigned parse_pipeline(struct parser *p)
{
    const guint first = p->entries->len;
    const bool negated = take_keyword(p, "!");
    g_autoptr(GArray) commands = g_array_new(FALSE, FALSE, sizeof(struct shell_command));
    struct shell_command c;
    for (;;) {
        c = parse_command(p);
        g_array_append_val(commands, c);
        if (!take_pipe(p))
            break;
        add_context(p, first, p->entries->len, SHELL_PIPED);
        skip_newlines(p);
    }
    if (commands->len > 1) {
        add_context(p, first, p->entries->len, SHELL_NOT_ALONE);
        const struct entry e = {.pipeline.commands = g_steal_pointer(&commands)};
        g_array_append_val(p->entries, e);
    }
    if (negated)
        add_context(p, first, p->entries->len, SHELL_CONDITION);
    return negated ? ANSWERS_1 : c.answers;
}

static bool is_at_end_of_list(struct parser *p)
{
    static const char *const ends[] = {"then", "elif", "else", "fi", "do", "done", "esac", "}"};
    for (size_t i = 0; i < G_N_ELEMENTS(ends); i++)
        if (is_at_keyword(p, ends[i]))
            return true;
    return !*p->at || *p->at == ')' || g_str_has_prefix(p->at, ";;");
}

/* Pipelines that are joined by && and ||, and what separates them from the next. */
static unsigned parse_and_or(struct parser *p)
{
    const guint first = p->entries->len;
    unsigned answers = parse_pipeline(p);
    for (bool is_or; (is_or = take(p, "||")) || take(p, "&&");) {
        add_context(p, first, p->entries->len, is_or ? SHELL_BEFORE_OR : SHELL_BEFORE_AND);
        skip_newlines(p);
        answers = (is_or ? 0 : answers) | parse_pipeline(p);
    }
    if (!g_str_has_prefix(p->at, "&>") && take(p, "&"))
        add_context(p, first, p->entries->len, SHELL_BACKGROUND);
    else if (!is_at_end_of_list(p) && !take(p, ";") && *p->at != '\n')
        stop(p);
    skip_newlines(p);
    return answers;
}

static unsigned parse_list(struct parser *p)
{
    unsigned answers = 0;
    for (skip_newlines(p); !is_at_end_of_list(p);)
        answers = parse_and_or(p);
    return answers;
}

static void finish_pipeline(void *pipeline)
{
    const struct shell_pipeline *p = pipeline;
    if (p->commands)
        g_array_unref(p->commands);
}

/* Is nothing but separators and comments left after it? */
static bool ends_script(struct parser *p, const struct shell_pipeline *last)
{
    p->at =
        p->text + g_array_index(last->commands, struct shell_command, last->commands->len - 1).end;
    (void)take(p, ";");
    skip_newlines(p);
    return !*p->at;
}

/* Forgets earlier entries. Returns how many belong to complete commands. */
static guint parse_script(struct parser *p)
{
    for (guint i = 0; i < p->entries->len; i++)
        finish_pipeline(&g_array_index(p->entries, struct entry, i).pipeline);
    g_array_set_size(p->entries, 0);
    p->at = p->text;
    p->stopped = false;
    guint complete = 0;
    for (skip_newlines(p); !is_at_end_of_list(p);) {
        (void)parse_and_or(p);
        complete = p->stopped ? complete : p->entries->len;
    }
    g_array_set_size(p->pending, 0);
    return complete;
}

GArray *shell_pipelines(const char *text)
{
    g_autofree char *copy = g_strdup(text);
    g_autoptr(GArray) entries = g_array_new(FALSE, FALSE, sizeof(struct entry));
    g_autoptr(GArray) pending = create_pending();
    g_autoptr(GHashTable) functions =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    struct parser p = {copy, copy, .entries = entries, .functions = functions, .pending = pending};
    guint complete = parse_script(&p);
    /* A call may precede the definition. Each pass follows one more such call. */
    for (guint n = MIN(g_hash_table_size(functions) + p.runs_unseen_code, FORWARD_MAX); n > 0; n--)
        complete = parse_script(&p);
    if (p.runs_unseen_code)
        add_context(&p, 0, entries->len, SHELL_NOT_ALONE);
    pass_contexts_to_functions(&p);
    GArray *found = g_array_new(FALSE, FALSE, sizeof(struct shell_pipeline));
    g_array_set_clear_func(found, finish_pipeline);
    for (guint i = 0; i < entries->len; i++) {
        struct shell_pipeline *line = &g_array_index(entries, struct entry, i).pipeline;
        if (line->commands && i < complete) {
            line->ends_script = ends_script(&p, line);
            g_array_append_val(found, *line);
        } else {
            finish_pipeline(line);
        }
    }
    return found;
}
