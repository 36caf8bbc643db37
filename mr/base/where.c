/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/where.h"

#include <locale.h>
#include <string.h>
#include "cluster/base/err.h"
#include "mr/base/lookalike.h"
#include "mr/base/pattern.h"

#define BLANKS       " \t\n"
#define EXPONENT_MAX 1000000000
#define DAY_BYTES    10 /* of 2026-09-01 */

/* --- numbers ---------------------------------------------------------------------------------- */

static bool is_digit(uint8_t c)
{
    return (uint8_t)(c - '0') < 10;
}

static int take_sign(const uint8_t **at, const uint8_t *end)
{
    if (*at == end || (**at != '-' && **at != '+'))
        return 1;
    return *(*at)++ == '-' ? -1 : 1;
}

static bool parse_exponent(const uint8_t *p, const uint8_t *end, int64_t *ret)
{
    int64_t value = 0;
    if ((*p++ | 0x20) != 'e')
        return false;
    int sign = take_sign(&p, end);
    const uint8_t *first = p;
    for (; p < end && is_digit(*p); p++)
        value = MIN(value * 10 + (*p - '0'), EXPONENT_MAX);
    *ret = sign * value;
    return p > first && p == end;
}

bool number_parse(struct bytes text, char point, struct number *ret)
{
    if (!text.n)
        return false;
    const uint8_t *p = text.p, *end = p + text.n, *first = NULL, *dot = NULL;
    while (p < end && *p == ' ')
        p++;
    while (p < end && end[-1] == ' ')
        end--;
    int sign = take_sign(&p, end);
    const uint8_t *start = p;
    int64_t exponent = 0;
    for (; p < end && (is_digit(*p) || (*p == (uint8_t)point && !dot)); p++) {
        if (!is_digit(*p))
            dot = p;
        else if (!first && *p != '0')
            first = p;
    }
    if (p - start == (dot != NULL) || (p < end && !parse_exponent(p, end, &exponent)))
        return false;
    dot = dot ? dot : p;
    *ret = first ? (struct number){sign, bytes_of(first, (size_t)(p - first)),
                                   exponent + (dot - first) + (first > dot)}
                 : (struct number){0};
    return true;
}

/* The length of the match at the start of the text; 0: there is none. */
static unsigned match_prefix(const char *regex, struct bytes text)
{
    g_autoptr(GRegex) re = g_regex_new(regex, G_REGEX_RAW | G_REGEX_ANCHORED, 0, NULL);
    g_autoptr(GMatchInfo) found = NULL;
    g_autofree char *copy = g_strndup(text.n ? (const char *)text.p : "", MIN(text.n, 100));
    int end = 0;
    if (g_regex_match(re, copy, 0, &found))
        g_match_info_fetch_pos(found, 0, NULL, &end);
    return (unsigned)end;
}

const char *number_remedy(struct bytes text, char point, bool may_be_name)
{
    struct number ignored;
    bool other_point = number_parse(text, point == ',' ? '.' : ',', &ignored) &&
                       !number_parse(text, point, &ignored);
    if (match_prefix(" *[-+]?[1-9]\\d{0,2}(([,.' ]|\\xc2\\xa0)\\d{3})+([,.]\\d+)? *$", text))
        return other_point && point != ','
                   ? "remove the thousands separators, or write decimal: comma"
                   : "remove the thousands separators: export plain numbers, or use a command";
    if (other_point)
        return point == ',' ? "it has a point, but decimal is comma"
                            : "if that is a decimal comma, write decimal: comma";
    if (may_be_name && text.n && (g_ascii_isalpha(*text.p) || *text.p >= 0x80) &&
        !match_prefix("(?i)(n/?a|null|none|nil|nan)$", text))
        return "if it is the name of the column, write header: yes; if it means an empty field, "
               "list it in null; or set skip-bad";
    return "convert it with a command, list words for an empty field in null, or exclude the "
           "record with where or skip-bad";
}

static int next_digit(struct bytes digits, size_t *at)
{
    *at += *at < digits.n && !is_digit(digits.p[*at]);
    return *at < digits.n ? digits.p[(*at)++] : '0';
}

static int number_compare(const struct number *a, const struct number *b)
{
    if (a->sign != b->sign)
        return a->sign - b->sign;
    if (a->exponent != b->exponent)
        return a->exponent < b->exponent ? -a->sign : a->sign;
    int order = 0;
    for (size_t i = 0, k = 0; !order && (i < a->digits.n || k < b->digits.n);)
        order = next_digit(a->digits, &i) - next_digit(b->digits, &k);
    return order * a->sign;
}

/* --- parsing ---------------------------------------------------------------------------------- */

static const struct comparison {
    const char *text;
    bool less, equal, greater;
} comparisons[] = {
    /* Longer ones first. */
    {"<=", true, true, false},  {">=", false, true, true},  {"!=", true, false, true},
    {"<>", true, false, true},  {"==", false, true, false}, {"!~", true, false, true},
    {"=~", false, true, false}, {"<", true, false, false},  {">", false, false, true},
    {"=", false, true, false},  {"~", false, true, false},
};

static const char *skip_blanks(const char *at)
{
    return at + strspn(at, BLANKS);
}

/* A backslash is an ordinary character, so patterns need no escaping. */
static char *take_constant(const char **at, struct condition *c)
{
    const char *p = *at;
    if (*p != '"' && *p != '\'') {
        size_t date = match_prefix("\\d{4}-\\d\\d-\\d\\d (?=\\d\\d:\\d\\d)", bytes_str(p));
        c->constant = g_strndup(p, date + strcspn(p + date, BLANKS));
        c->numeric = number_parse(bytes_str(c->constant), '.', &c->number);
        *at += strlen(c->constant);
        return *c->constant ? NULL : g_strdup("a value is missing (write \"\" for an empty one)");
    }
    GString *text = g_string_new(NULL);
    for (p++; *p && (*p != **at || p[1] == **at); p += 1 + (*p == **at))
        g_string_append_c(text, *p);
    c->constant = g_string_free(text, FALSE);
    if (!*p)
        return g_strdup_printf("unterminated quote: %s", *at);
    *at = p + 1;
    return NULL;
}

/* locale 0: by bytes. */
static char *compile_in(locale_t locale, const char *text, regex_t **ret)
{
    char why[120];
    g_autofree regex_t *pattern = g_new(regex_t, 1);
    locale_t before = uselocale(locale);
    int rc = regcomp(pattern, text, REG_EXTENDED | REG_NOSUB);
    uselocale(before);
    if (rc == 0) {
        *ret = TAKE(pattern);
        return NULL;
    }
    regerror(rc, pattern, why, sizeof why);
    return g_strdup_printf("bad pattern '%s': %s%s", text, why,
                           rc == REG_ECOLLATE
                               ? " (ranges are for ASCII: list other letters, or write [[:alpha:]])"
                               : "");
}

static char *compile(struct condition *c)
{
    char *why = pattern_check_syntax(c->constant, true);
    c->numeric = false;
    if (why)
        return why;
    if (!pattern_is_quick(c->constant)) /* Every node compiles it. */
        return g_strdup_printf("the pattern '%s' is too complex (use a command)", c->constant);
    if (!pattern_utf8_locale())
        return g_strdup(PATTERN_NO_LOCALE);
    if (g_utf8_validate(c->constant, -1, NULL))
        why = compile_in(pattern_utf8_locale(), c->constant, &c->utf8_pattern);
    return why ? why : compile_in((locale_t)0, c->constant, &c->pattern);
}

/* `amount > 1,000` or `> 10k` would compare bytes, and be silently wrong. Bytes order only dates
 * like 2026-09-01 and times like 12:30 as they are meant. */
static char *check_ordered_text(struct condition *c, bool quoted)
{
    c->date_bytes = match_prefix(
        "(\\d{4}[-/]\\d\\d([-/]\\d\\d([T ]\\d\\d(:\\d\\d)?)?)?|\\d\\d:\\d\\d)(?![-/]?\\d)",
        bytes_str(c->constant));
    c->has_offset = iso_time_read(bytes_str(c->constant), &c->time) &&
                    match_prefix(".*:.*[-+ZzU]", bytes_str(c->constant));
    gunichar invisible = quoted ? 0 : lookalike_find_invisible(c->constant);
    if (invisible)
        return g_strdup_printf("\"%s\" has the invisible character U+%04X (type it again)",
                               c->constant, invisible);
    if (quoted || c->date_bytes)
        return NULL;
    return g_strdup_printf("%s is not a number (write one like 1000.5 or a date like 2026-09-01, "
                           "or put text in quotes; comparing two columns needs a command)",
                           c->constant);
}

/* Word processors and chat programs replace quotes by these. */
static bool has_curly_quote(const char *text)
{
    static const char *const quotes[] = {"“", "”", "„", "‘", "’", "‚", "«", "»", "`"};
    for (unsigned i = 0; i < ARRAY_LEN(quotes); i++)
        if (g_str_has_prefix(text, quotes[i]))
            return true;
    return false;
}

/* A slip of the hand or the clipboard must not become part of an unquoted constant. */
static char *check_unquoted(const char *op, const char *constant, bool adjacent)
{
    gunichar invisible = lookalike_find_invisible(constant);
    bool tag = *constant == '<' && g_str_has_suffix(constant, ">");
    int more = (int)strspn(constant, adjacent && !tag ? "<>=!~" : strchr(op, '~') ? "" : "=");
    if (invisible)
        return g_strdup_printf("the value after %s has the invisible character U+%04X (type the "
                               "condition again; if it is meant, put the value in quotes)",
                               op, invisible);
    if (more)
        return g_strdup_printf("%s%.*s is not one of = != < <= > >= ~ !~ (if the value begins "
                               "with %c, put it in quotes)",
                               op, more, constant, *constant);
    if (strstr(constant, "&&") || (!strchr(op, '~') && strstr(constant, "||")))
        return g_strdup_printf("%s: only \"and\" joins conditions (for alternatives write "
                               "~ '^(a|b)$'; if this is one value, put it in quotes)",
                               constant);
    return NULL;
}

static void condition_finish(struct condition *c)
{
    regex_t *patterns[] = {c->pattern, c->utf8_pattern};
    for (unsigned i = 0; i < ARRAY_LEN(patterns); i++) {
        if (patterns[i])
            regfree(patterns[i]);
        g_free(patterns[i]);
    }
    column_finish(&c->column);
    g_free(c->constant);
    g_free(c->typo);
}

/* An odd constant may be meant. Only a field that has the ordinary form shows that it is not. */
static void add_lookalike(struct condition *c)
{
    struct condition like = {.constant = lookalike_typed(c->constant, !c->pattern)};
    size_t n = strlen(c->constant);
    if (!like.constant && c->word && n > 1 && strchr(";,", c->constant[n - 1]))
        like.constant = g_strndup(c->constant, n - 1);
    if (!like.constant)
        like.constant = lookalike_recoded(c->constant);
    g_autofree char *why = like.constant && c->pattern ? compile(&like) : NULL;
    if (like.constant && !why)
        c->lookalike = g_memdup2(&like, sizeof like);
    else
        condition_finish(&like);
}

static char *take_condition(const char **at, struct condition *c)
{
    char *why = column_parse(at, BLANKS "<>=!~", &c->column);
    if (why || c->column.rest)
        return why ? why : g_strdup("* cannot be compared (name one column)");
    const struct comparison *op = comparisons, *end = op + ARRAY_LEN(comparisons);
    *at = skip_blanks(*at);
    while (op < end && !g_str_has_prefix(*at, op->text))
        op++;
    if (op == end)
        return g_strdup_printf(
            "one of = != < <= > >= ~ !~ must follow %s (put a name with blanks in quotes)",
            c->column.text);
    c->less = op->less;
    c->equal = op->equal;
    c->greater = op->greater;
    bool adjacent = !strspn(*at + strlen(op->text), BLANKS);
    *at = skip_blanks(*at + strlen(op->text));
    bool quoted = **at == '"' || **at == '\'';
    if (has_curly_quote(*at))
        return g_strdup_printf("%s: only straight quotes enclose a value (write \" or ')", *at);
    why = take_constant(at, c);
    if (why)
        return why;
    c->quoted = quoted;
    c->typo = quoted ? NULL : check_unquoted(op->text, c->constant, adjacent);
    if (c->typo && c->less != c->greater)
        return TAKE(c->typo);
    if (strchr(op->text, '~'))
        return compile(c);
    if (c->numeric)
        return NULL;
    if (c->less != c->greater)
        return check_ordered_text(c, quoted);
    c->null = !quoted && g_ascii_strcasecmp(c->constant, "null") == 0;
    c->word = !quoted && !c->null;
    return NULL;
}

/* `= >2` may name a category. Only a field that meets `>2` suggests that it does not. */
static bool add_second_operator(struct condition *c)
{
    if (!c->word || !strchr("<>~!", *c->constant))
        return false;
    bool negates = *c->constant == '!' && !strchr("=~", c->constant[1]);
    struct condition like = {0};
    g_autofree char *text = g_strconcat(negates ? "1 =" : "1 ", c->constant + negates, NULL);
    g_autofree char *why = take_condition(&(const char *){text}, &like);
    c->has_operator = !why && !like.typo;
    if (!c->has_operator)
        condition_finish(&like);
    else
        c->lookalike = g_memdup2(&like, sizeof like);
    return c->has_operator;
}

char *where_parse(const char *text, struct where *ret)
{
    ret->text = g_strdup(text);
    for (const char *at = text; ret->n < WHERE_MAX; at += strlen("and")) {
        ret->conditions = g_renew(struct condition, ret->conditions, ret->n + 1);
        struct condition *c = &ret->conditions[ret->n];
        *c = (struct condition){.index = (uint8_t)ret->n++};
        at = skip_blanks(at);
        char *why = take_condition(&at, c);
        if (!why && !c->quoted && !add_second_operator(c))
            add_lookalike(c);
        at = skip_comments(at);
        if (why || !*at)
            return why;
        bool goes_on = g_ascii_strncasecmp(at, "and", 3) == 0 && (!at[3] || strchr(BLANKS, at[3]));
        if (!goes_on && c->typo)
            return TAKE(c->typo);
        if (!goes_on)
            return g_strdup_printf("\"%s\": only \"and\" can follow a condition (put a value with "
                                   "blanks in quotes; for alternatives write ~ '^(a|b)$')",
                                   at);
    }
    return g_strdup_printf("more than %d conditions", WHERE_MAX);
}

void where_finish(struct where *w)
{
    for (unsigned i = 0; i < w->n; i++) {
        struct condition *c = &w->conditions[i];
        if (c->lookalike)
            condition_finish(c->lookalike);
        g_free(c->lookalike);
        condition_finish(c);
    }
    g_free(w->conditions);
    g_free(w->text);
    *w = (struct where){0};
}

/* --- testing ---------------------------------------------------------------------------------- */

static int match(const struct condition *c, struct bytes field)
{
    /* Sanitizers read a string to its end, even with REG_STARTEND. */
    char small[256];
    g_autofree char *large = field.n < sizeof small ? NULL : g_malloc(field.n + 1);
    char *text = large ? large : small;
    if (field.n)
        memcpy(text, field.p, field.n);
    text[field.n] = '\0';
    /* For ASCII the result is the same, and bytes are faster. */
    if (!c->utf8_pattern || (g_str_is_ascii(text) && g_str_is_ascii(c->constant)) ||
        !g_utf8_validate(text, -1, NULL))
        return regexec(c->pattern, text, 0, NULL, 0);
    locale_t before = uselocale(pattern_utf8_locale());
    int rc = regexec(c->utf8_pattern, text, 0, NULL, 0);
    uselocale(before);
    return rc;
}

/* Has the field digits and punctuation where the constant's date has? */
static bool has_date(const struct condition *c, struct bytes field)
{
    for (unsigned i = 0; i < c->date_bytes; i++) {
        uint8_t wanted = (uint8_t)c->constant[i];
        if (i == DAY_BYTES && i < field.n && (field.p[i] == 'T' || field.p[i] == ' '))
            continue;
        if (i == field.n || (is_digit(wanted) ? !is_digit(field.p[i]) : field.p[i] != wanted))
            return false;
    }
    return true;
}

/* Between a date and a time, T and a space are the same. */
static int compare_text(const struct condition *c, struct bytes field)
{
    size_t at = c->date_bytes > DAY_BYTES && memcmp(field.p, c->constant, DAY_BYTES) == 0
                    ? DAY_BYTES + 1
                    : 0;
    return bytes_cmp(at ? bytes_of(field.p + at, field.n - at) : field,
                     bytes_str(c->constant + at));
}

static bool is_lookalike(const struct condition *like, struct bytes field)
{
    if (!like->pattern)
        return bytes_eq(field, bytes_str(like->constant));
    bool utf8 = g_utf8_validate_len((const char *)field.p, field.n, NULL);
    return utf8 == (like->utf8_pattern != NULL) && match(like, field) == 0;
}

bool condition_matches(const struct condition *c, struct bytes field)
{
    return c->pattern ? match(c, field) == 0 : bytes_eq(field, bytes_str(c->constant));
}

int condition_holds(const struct condition *c, struct bytes field, char point)
{
    struct iso_time time;
    struct number number;
    int order;
    if (c->pattern) {
        order = match(c, field);
        if (order != 0 && order != REG_NOMATCH)
            return -ERR_NO_MEMORY;
    } else if (c->has_offset && iso_time_read(field, &time) && time.has_date == c->time.has_date) {
        order = (time.attoseconds > c->time.attoseconds) - (time.attoseconds < c->time.attoseconds);
    } else if (!c->numeric && has_date(c, field)) {
        order = compare_text(c, field);
    } else if (c->numeric && number_parse(field, point, &number)) {
        order = number_compare(&number, &c->number);
    } else {
        return field.n ? -ERR_INVALID : 0;
    }
    if (c->lookalike && order && !c->has_operator && is_lookalike(c->lookalike, field))
        return -ERR_FORMAT;
    return order < 0 ? c->less : order > 0 ? c->greater : c->equal;
}
