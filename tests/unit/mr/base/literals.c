/* SPDX-License-Identifier: Apache-2.0 */
/* What literals.h says of a pattern, beside regexec: a line without them never matches. */
#include "tests/lib/t.h"
#include "mr/task/builtin/builtin.h"

#include <regex.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include "mr/base/pattern.h"

static char *described(const char *re)
{
    struct literals l;
    GString *s = g_string_new(NULL);
    literals_init(&l, re);
    for (unsigned i = 0; i < l.n; i++)
        g_string_append_printf(s, "%s%.*s%s", i ? " " : "", (int)l.at[i].n, (const char *)l.at[i].p,
                               i == l.longest ? "!" : "");
    g_string_append(s, l.all ? " all" : "");
    literals_finish(&l);
    return g_string_free(s, FALSE);
}

TEST(literals_are_found_in_a_pattern)
{
    static const struct {
        const char *re, *want;
    } cases[] = {
        {"the.*of", "the! of all"},
        {"house", "house! all"},
        {".*a.*", "a! all"},
        {"77$", "77!"},
        {"^From: .*@", "From: ! @"},
        {"a.bcd+e*f", "a bcd! f"},
        {"colou?r", "colo! r"},
        {"(GET|POST) /[a-z]+\\.html", " / .html!"},
        {"[[:digit:]]{3} [^]a]x[]|]", " ! x"},
        {"a|b", ""},
        {"(a)|b", ""},
        {"a+?b", ""},
        {"(ab)*", ""},
        {"x{2,}y", "y!"},
        {"\\<a\\>", "a!"},
        {"", ""},
        {".*", ""},
        {"a\nb", ""},
        {"[a", ""},
        {"a\\", ""},
        {"a.b.c.d.e.f.g.h.i", ""},
    };
    for (unsigned i = 0; i < ARRAY_LEN(cases); i++) {
        char *got = described(cases[i].re);
        if (strcmp(got, cases[i].want) != 0)
            fail_msg("%s: '%s' is not '%s'", cases[i].re, got, cases[i].want);
        g_free(got);
    }
}

TEST(the_longest_literal_is_found_wherever_it_lies)
{
    for (size_t n = 1; n < 40; n++) {
        char text[200], re[41] = {0};
        struct literals l;
        memset(re, 'a', n);
        re[n - 1] = 'b';
        literals_init(&l, re);
        for (size_t at = 0; at + n <= sizeof text; at++) {
            const uint8_t *p = (uint8_t *)text, *end = p + sizeof text;
            memset(text, 'a', sizeof text);
            text[at + n - 1] = 'b';
            assert_ptr_equal(literals_seek(&l, p, end), p + at);
            assert_ptr_equal(literals_seek(&l, p, p + at + n - 1), p + at + n - 1);
            assert_ptr_equal(literals_seek(&l, p + at + 1, end), end);
        }
        literals_finish(&l);
    }
}

static char *random_text(GRand *r, const char *of, int most)
{
    GString *s = g_string_new(NULL);
    for (int n = g_rand_int_range(r, 0, most); n > 0; n--)
        g_string_append_c(s, of[(size_t)g_rand_int_range(r, 0, (gint32)strlen(of))]);
    return g_string_free(s, FALSE);
}

static void compare(const char *re, const regex_t *compiled, GRand *r)
{
    struct literals l;
    literals_init(&l, re);
    for (unsigned i = 0; i < 20 && l.n; i++) {
        char *text = random_text(r, "aaabbbc]|(-", 12);
        bool matches = regexec(compiled, text, 0, NULL, 0) == 0;
        bool has = literals_in(&l, bytes_str(text));
        if (matches ? !has : l.all && has)
            fail_msg("'%s' %s '%s'", re, matches ? "matches" : "does not match", text);
        g_free(text);
    }
    literals_finish(&l);
}

TEST(a_text_without_the_literals_of_a_pattern_does_not_match_it)
{
    GRand *r = g_rand_new_with_seed(1);
    unsigned compared = 0;
    for (unsigned i = 0; i < 60000; i++) {
        char *re = random_text(r, "aabbc..**+?()|[]^$\\-{}1,:", 10);
        regex_t compiled;
        if (pattern_cost(re) == PATTERN_QUICK && regcomp(&compiled, re, REG_EXTENDED) == 0) {
            compare(re, &compiled, r);
            regfree(&compiled);
            compared++;
        }
        g_free(re);
    }
    assert_true(compared > 1000);
    g_rand_free(r);
}

static void replace(char *p, size_t n, char from, char to)
{
    for (size_t i = 0; i < n; i++)
        p[i] = p[i] == from ? to : p[i];
}

/* What @grep writes, of a text that comes in two pieces. A 0 stands for NUL. */
static char *grep(struct spec_command *c, const char *pattern, const char *text)
{
    struct errmsg msg = {0};
    struct outbuf lines;
    struct map_out out = {.lines = &lines, .sep = '\t'};
    struct map_builtin m;
    size_t n = strlen(text);
    char *copy = g_strdup(text), *second = strchr(copy, '\n') + 1;
    replace(copy, n, '0', '\0');
    c->builtin = BUILTIN_GREP;
    c->pattern = (char *)(uintptr_t)pattern;
    outbuf_init(&lines, memfd_create("grep", MFD_CLOEXEC), KIB(64));
    const struct spec s = {.map = *c};
    T_OK(map_builtin_init(&m, &s, &out, &msg));
    map_builtin_segment(&m, "/f", true);
    T_OK(map_builtin_feed(&m, (uint8_t *)copy, (size_t)(second - copy), &msg));
    T_OK(map_builtin_feed(&m, (uint8_t *)second, n - (size_t)(second - copy), &msg));
    replace((char *)lines.p, lines.n, '\0', '0');
    char *ret = g_strndup((const char *)lines.p, lines.n);
    map_builtin_finish(&m);
    close(lines.fd);
    outbuf_finish(&lines);
    g_free(copy);
    return ret;
}

TEST(grep_gives_the_same_lines_whether_a_pattern_has_literals_or_not)
{
    static const char *const with[] = {"ab", "a.*b", "ab$", "^ab"};
    static const char *const without[] = {"[a][b]", "[a].*[b]", "[a][b]$", "^[a][b]"};
    GRand *r = g_rand_new_with_seed(1);
    for (unsigned i = 0; i < 4000; i++) {
        struct spec_command c = {.number = i & 4, .invert = i & 8};
        char *text = random_text(r, "aabbc0\n\n", 30), *lines = g_strconcat(text, "\nab\n", NULL);
        char *got = grep(&c, with[i % 4], lines), *want = grep(&c, without[i % 4], lines);
        if (strcmp(got, want) != 0)
            fail_msg("%s%s%s in '%s' gives '%s', not '%s'", c.number ? "-n " : "",
                     c.invert ? "-v " : "", with[i % 4], lines, got, want);
        g_free(text);
        g_free(lines);
        g_free(got);
        g_free(want);
    }
    g_rand_free(r);
}

static void greps(bool fold, const char *pattern, const char *text, const char *want)
{
    g_autofree char *got = grep(&(struct spec_command){.fold = fold}, pattern, text);
    assert_string_equal(got, want);
}

TEST(grep_matches_by_characters)
{
    greps(false, "^gr.n$", "grün\ngrn\ngruen\n", "grün\n");
    greps(false, "grü?n", "grün\ngrn\ngrän\n", "grün\ngrn\n");
    greps(false, "^[äö]", "über\nöl\n", "öl\n");
    greps(false, "\\bber", "über\nberg\n", "berg\n");
    greps(false, "a[^x]b", "0aüb\n", "0aüb\n");
    greps(true, "grün", "GRÜN\ngrun\n", "GRÜN\n");
}

static char *random_join(GRand *r, const char *const *of, size_t n, int most)
{
    GString *s = g_string_new(NULL);
    for (int i = g_rand_int_range(r, 0, most); i > 0; i--)
        g_string_append(s, of[g_rand_int_range(r, 0, (gint32)n)]);
    return g_string_free(s, FALSE);
}

TEST(the_shortcuts_of_a_matcher_give_what_the_locale_gives)
{
    static const char *const atoms[] = {
        "a",           "s",     "ä",    "Я",     "σ",     "中",          "ſ",
        ".",           ".*",    "ä?",   "я+",    "a*",    "|",           "^",
        "$",           "(ä|a)", "[^a]", "[^a]*", "[^ä]",  "[äя]",        "\\.",
        "\\w",         "\\W",   "\\s",  "\\S",   "\\b",   "\\<",         "\\>",
        "(.)",         "\\1",   "[]-]", "[а-я]", "[a-ä]", "[[:alpha:]]", "[^[:lower:]]",
        "[[:digit:]ä]"};
    static const char *const letters[] = {"a", "A", "s", "ſ", "ä", "Ä", "я",  "Я",  "б",
                                          "ς", "Σ", " ", ".", "1", "—", "中", "😀", "\u2003"};
    GRand *r = g_rand_new_with_seed(1);
    for (unsigned i = 0; i < 3000; i++) {
        g_autofree char *re = random_join(r, atoms, ARRAY_LEN(atoms), 5);
        g_autofree char *expanded = pattern_expand_ranges(re);
        struct errmsg msg = {0};
        struct matcher m;
        regex_t slow;
        if (strstr(re, "\\1") && !strstr(re, "(.)\\1"))
            continue;
        const bool compiles = matcher_init(&m, re, i % 2, false, &msg) == 0;
        const locale_t before = uselocale(pattern_utf8_locale());
        assert_int_equal(regcomp(&slow, expanded, m.flags) == 0, compiles);
        uselocale(before);
        for (unsigned k = 0; k < 30 && compiles; k++) {
            g_autofree char *line = random_join(r, letters, ARRAY_LEN(letters), 5);
            const int got = matcher_matches(&m, (uint8_t *)line, strlen(line), &msg);
            uselocale(pattern_utf8_locale());
            const bool want = regexec(&slow, line, 1, &(regmatch_t){0}, 0) == 0;
            uselocale(before);
            if (got != want)
                fail_msg("%s'%s' gives %d for '%s'", i % 2 ? "-i " : "", re, got, line);
        }
        if (compiles)
            regfree(&slow);
        matcher_finish(&m);
    }
    g_rand_free(r);
}

TEST(a_range_has_the_characters_between_its_ends)
{
    greps(false, "^[а-я]+$", "да\nДа\nno\n", "да\n");
    greps(false, "^[^x-é]$", "a\nz\nä\né\nü\n", "a\nü\n");
    greps(false, "^[]ä-]\\[ä-ü]$", "-[ä-ü]\nö[ä-ü]\n", "-[ä-ü]\n");
}

TEST(grep_matches_by_bytes_in_a_line_that_is_not_utf_8)
{
    greps(false, "^gr.n", "gr\xfcn\ngrün\ngrün \xfc\n", "gr\xfcn\ngrün\n");
    greps(false, "gr\xfcn", "gr\xfcn\ngrün\n", "gr\xfcn\n");
}

TEST(a_line_may_end_with_cr_lf_for_grep)
{
    greps(false, "a$", "a\r\nab\r\na\n", "a\r\na\n");
    greps(false, "[[:cntrl:]]$", "a\r\na\n", "a\r\n");
}

T_MAIN()
