/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/pipeline.h"

#include <glib.h>
#include <string.h>

/* A simple command within the text. */
struct simple_command {
    const char *begin, *end;
    bool piped;   /* its output goes to the next one */
    bool expands; /* it uses a variable of the shell, or a substitution */
};

/* True if the word at p is one of `words`, each of which is between two blanks. */
static bool is_one_of(const char *p, const char *words)
{
    g_autofree char *word = g_strdup_printf(" %.*s ", (int)strcspn(p, " \t\n|;&"), p);
    return strstr(words, word);
}

static const char *skip_blanks_and_comments(const char *p)
{
    for (p += strspn(p, " \t\n"); *p == '#'; p += strspn(p, " \t\n"))
        p += strcspn(p, "\n");
    return p;
}

static bool is_substitution(const char *p)
{
    return *p == '`' || (*p == '$' && (p[1] == '(' || p[1] == '{' || p[1] == '\''));
}

/* The last byte of the substitution at p. NULL if only a shell can find that. */
static const char *substitution_end(const char *p)
{
    const char *body = p + (*p == '`' ? 1 : 2), *end = body + strcspn(body, "(){}`'\"\\#<\n");
    int closing = *p == '`' ? '`' : p[1] == '(' ? ')' : p[1] == '{' ? '}' : -1;
    return *end == closing && !g_strstr_len(body, end - body, "case") ? end : NULL;
}

/* A subshell, a function, a comment or a here-document. */
static bool is_syntax(const char *p)
{
    return strchr("()#", *p) || (*p == '<' && p[1] == '<');
}

/* Sets c->end and c->expands. False: the command is not simple. */
static bool find_end(struct simple_command *c)
{
    char quote = 0, before = ' ';
    const char *p = c->begin;
    for (; *p; before = *p++) {
        if (quote == '\'') {
            quote = *p == '\'' ? 0 : '\'';
        } else if (*p == '\\' && p[1]) {
            p++;
        } else if (is_substitution(p)) {
            c->expands = true;
            p = substitution_end(p);
            if (!p)
                return false;
        } else if (!quote && is_syntax(p)) {
            return false;
        } else if (*p == '$') {
            c->expands = true;
        } else if (quote) {
            quote = *p == '"' ? 0 : '"';
        } else if (*p == '\'' || *p == '"') {
            quote = *p;
        } else if (strchr("|;&\n", *p) && before != '>' && before != '<') {
            break;
        }
    }
    c->end = p;
    return !quote && p > c->begin;
}

/* Takes the next command and the operator after it. False at the end of the text, where **at is
 * NUL, and at anything that is not simple. */
static bool next_command(const char **at, struct simple_command *ret)
{
    *at = skip_blanks_and_comments(*at);
    struct simple_command c = {.begin = *at};
    if (is_one_of(c.begin, " if for while until case function { ! [[ ") || !find_end(&c))
        return false;
    bool twice = (*c.end == '|' || *c.end == '&') && c.end[1] == *c.end;
    c.piped = *c.end == '|' && !twice;
    *at = c.end + (*c.end != '\0') + twice;
    *ret = c;
    return true;
}

char *pipeline_guard(const char *text)
{
    /* The commands of a pipeline run in subshells, so a signal has to carry the status. The last
     * case is death by SIGILL, ABRT, BUS, KILL, SEGV, XCPU and the like, but not by SIGPIPE. */
    static const char prelude[] =
        "trap 'exit 126' USR1; trap 'exit 127' USR2; trap 'exit 137' ALRM; "
        "mr_failed() { set -- $?; case $1 in 126) kill -USR1 $$;; 127) kill -USR2 $$;; "
        "13[245679]|15[23]) kill -ALRM $$;; esac; return $1; }; ";
    GString *s = g_string_new(NULL);
    const char *at = text, *copied = text;
    for (struct simple_command c; next_command(&at, &c);) {
        if (!c.piped)
            continue;
        g_string_append_printf(s, "%s%.*s{ %.*s || mr_failed; }", s->len ? "" : prelude,
                               (int)(c.begin - copied), copied, (int)(c.end - c.begin), c.begin);
        copied = c.end;
    }
    g_string_append(s, copied);
    return g_string_free(s, FALSE);
}

bool pipeline_only_filters(const char *text)
{
    static const char filters[] = " awk gawk mawk cat cut grep egrep fgrep head jq paste rev sed "
                                  "sort tail tr uniq wc ";
    /* How these filters reach the environment, other programs, or a script that we do not see. */
    static const char *const escapes[] = {"MR_", "ENV", "env", "system", "getline", "--file", "@"};
    for (size_t i = 0; i < G_N_ELEMENTS(escapes); i++)
        if (strstr(text, escapes[i]))
            return false;
    for (struct simple_command c; next_command(&text, &c);) {
        bool script = g_strstr_len(c.begin, c.end - c.begin, " -f") && !is_one_of(c.begin, " cut ");
        if (!is_one_of(c.begin, filters) || c.expands || script)
            return false;
    }
    return *text == '\0';
}

bool pipeline_decompresses(const char *text)
{
    struct simple_command c;
    if (!next_command(&text, &c))
        return false;
    g_autofree char *words = g_strndup(c.begin, (size_t)(c.end - c.begin));
    if (g_regex_match_simple(" (-[a-z]*f|--force)", words, 0, 0)) /* it copies plain input */
        return false;
    return is_one_of(words, " zcat gunzip unpigz bzcat bunzip2 xzcat unxz lz4cat unlz4 unzstd ") ||
           (is_one_of(words, " gzip pigz bgzip bzip2 pbzip2 xz lz4 zstd pzstd ") &&
            g_regex_match_simple(" (-[a-z]*d|--decompress)", words, 0, 0));
}
