/* SPDX-License-Identifier: Apache-2.0 */
/* @join: its options and columns, and the side that a file is on. */
#include "mr/spec/spec_keys.h"

#include <string.h>

#define BLANKS " \t\n"

/* --- which side ------------------------------------------------------------------------------- */

enum join_side join_side(const struct spec *s, const char *path)
{
    return spec_input_matches(s->inputs->pdata[0], path) ? JOIN_LEFT : JOIN_RIGHT;
}

char *spec_check_join_files(const struct spec *s, const GPtrArray *paths)
{
    if (s->inputs->len < 2)
        return g_strdup("@join needs a second input (for example input: /users /orders)");
    for (guint i = 1; i < s->inputs->len; i++) {
        const char *taken = NULL, *pattern = s->inputs->pdata[i];
        bool has_own = false;
        for (guint k = 0; k < paths->len && !has_own; k++) {
            if (spec_input_matches(pattern, paths->pdata[k])) {
                taken = paths->pdata[k];
                has_own = join_side(s, taken) == JOIN_RIGHT;
            }
        }
        if (taken && !has_own)
            return g_strdup_printf("@join gets no file of %s for side 2, because the first pattern "
                                   "matches %s, too (narrow the first pattern, or swap the sides)",
                                   pattern, taken);
    }
    return NULL;
}

/* --- arguments -------------------------------------------------------------------------------- */

static const char *skip_word(const char *at)
{
    at += strcspn(at, BLANKS);
    return at + strspn(at, BLANKS);
}

/* -a 1, -v2 and so on. */
static char *take_option(struct spec_command *c, const char **at)
{
    const char *option = *at, *last = strcspn(option, BLANKS) == 2 ? skip_word(option) : option;
    g_autofree char *text = g_strndup(option, (size_t)(last - option) + strcspn(last, BLANKS));
    g_autofree char *plain = g_shell_unquote(text, NULL);
    if (!plain || !g_regex_match_simple("^-[av]\\s*[12]$", plain, G_REGEX_RAW, 0))
        return g_strdup_printf("unknown argument \"%.*s\" (valid: -a 1, -a 2, -v 1, -v 2)",
                               (int)strcspn(option, BLANKS), option);
    c->alone[strchr(plain, '2') != NULL] = true;
    c->no_pairs |= plain[1] == 'v';
    *at = skip_word(last);
    return NULL;
}

/* KEYS [VALUES] [= KEYS [VALUES]], with options anywhere between them. */
static char *read_arguments(struct spec *s, struct spec_command *c)
{
    struct selection *side = &s->join_columns[JOIN_LEFT];
    unsigned lists = 0;
    for (const char *at = skip_word(c->text); *(at = skip_comments(at));) {
        if (*at == '-') {
            char *why = take_option(c, &at);
            if (why)
                return why;
        } else if (*at == '=' && lists && side == &s->join_columns[JOIN_LEFT]) {
            side++;
            lists = 0;
            at++;
        } else if (*at == '=' || lists++ == 2) {
            return g_strdup_printf("unexpected \"%s\" (for example @join id name = user amount)",
                                   at);
        } else {
            char *why = selection_add_list(side, &at);
            if (why)
                return why;
            side->keys = lists == 1 ? side->n : side->keys;
        }
    }
    return lists || side == s->join_columns
               ? NULL
               : g_strdup("a column must follow = (for example @join id=user)");
}

char *spec_set_join(struct spec *s, struct spec_command *c, char **args UNUSED)
{
    g_autofree char *why = read_arguments(s, c);
    return why ? g_strdup_printf("@join: %s", why) : NULL;
}

/* --- columns ---------------------------------------------------------------------------------- */

static void add_list(struct selection *to, const char *list)
{
    ASSERT(selection_add_list(to, &list) == NULL);
}

static void copy_columns(struct selection *to, const struct selection *from)
{
    for (unsigned i = 0; i < from->n; i++)
        add_list(to, from->columns[i].text);
    to->keys = from->keys;
}

void spec_select_all(struct spec *s)
{
    add_list(&s->select, "1,*");
    s->select.keys = 1;
    s->map.builtin = BUILTIN_SELECT;
}

static char *check_keys(const struct selection *left, const struct selection *right)
{
    if (left->keys != right->keys)
        return g_strdup_printf("@join has %u key columns before = and %u after it", left->keys,
                               right->keys);
    for (unsigned i = 0; i < left->keys; i++)
        if (left->columns[i].rest || right->columns[i].rest)
            return g_strdup("* cannot be the key of @join (name its columns)");
    return NULL;
}

static bool has_right_side(const struct spec *s)
{
    for (guint i = 1; i < s->inputs->len; i++)
        if (join_side(s, s->inputs->pdata[i]) == JOIN_RIGHT)
            return true;
    return false;
}

char *spec_complete_join(struct spec *s)
{
    struct selection *left = &s->join_columns[JOIN_LEFT], *right = &s->join_columns[JOIN_RIGHT];
    bool named = left->n, plain = s->map.builtin == BUILTIN_IDENTITY;
    if (s->reduce.builtin != BUILTIN_JOIN)
        return NULL;
    if (named && !plain)
        return g_strdup("@join with columns reads the input itself (remove map)");
    if (!named && plain && s->table.syntax == TABLE_JSON)
        return g_strdup("@join needs the members to join by (for example @join .id .name = .user "
                        ".amount)");
    if (!named && plain && (s->format.kind == FORMAT_CSV || s->table.header))
        spec_select_all(s);
    if (!named && !s->select.n)
        return NULL;
    if (!s->stage && !has_right_side(s))
        return g_strdup("@join needs a second input that the first pattern does not match (for "
                        "example input: /users.csv /orders/*.csv)");
    if (!named)
        copy_columns(left, &s->select);
    if (!right->n)
        copy_columns(right, left);
    for (struct selection *side = left; named && side <= right; side++)
        if (side->n == side->keys && side->n < COLUMNS_MAX && s->table.syntax != TABLE_JSON)
            add_list(side, "*");
    if (named)
        copy_columns(&s->select, left);
    s->map.builtin = BUILTIN_SELECT;
    if (named && s->table.where.n && s->table.syntax == TABLE_JSON)
        return g_strdup("where cannot tell the sides of a JSON @join apart (filter the result in a "
                        "later stage, after then:)");
    if (named && s->table.where.n && !s->table.header)
        return g_strdup("where needs names to tell the sides of @join apart (write header: yes, or "
                        "filter the result in a later stage)");
    return check_keys(left, right);
}

/* Then a condition on it removes a row together with its partners. */
static bool is_common_key(const struct spec *s, const struct column *c)
{
    const struct selection *left = &s->join_columns[JOIN_LEFT], *right = left + 1;
    for (unsigned i = 0; i < left->keys; i++) {
        const struct column *a = &left->columns[i], *b = &right->columns[i];
        bool whole = !a->from && !b->from;
        if (whole ? !g_ascii_strcasecmp(a->name, c->name) && !g_ascii_strcasecmp(b->name, c->name)
                  : !strcmp(a->text, c->text) && !strcmp(b->text, c->text))
            return true;
    }
    return !left->n && c->number == 1;
}

char *spec_check_join_where(const struct spec *s, const uint64_t has[JOIN_SIDES])
{
    for (unsigned side = 0; side < JOIN_SIDES; side++) {
        for (unsigned i = 0; s->reduce.alone[side] && i < s->table.where.n; i++) {
            const struct column *c = &s->table.where.conditions[i].column;
            if (has[!side] >> i & 1 && !is_common_key(s, c))
                return g_strdup_printf(
                    "the condition on %s would leave rows of side %u without their partners, and "
                    "-%c %u would write them (remove that option, or filter the result in another "
                    "stage, after then:)",
                    c->text, side + 1, s->reduce.no_pairs ? 'v' : 'a', side + 1);
        }
    }
    return NULL;
}

char *spec_check_join_columns(const struct spec *s)
{
    char *why = NULL;
    for (unsigned side = 0; side < JOIN_SIDES; side++)
        for (unsigned i = 0; i < s->join_columns[side].n && !why; i++)
            why = spec_check_column(s, &s->join_columns[side].columns[i]);
    for (unsigned i = 0; i < s->table.where.n && !why; i++)
        if (s->table.header && spec_joins_columns(s) && s->table.where.conditions[i].column.number)
            why = g_strdup("with @join, where needs names instead of column numbers");
    if (!why && !s->table.header && s->map.builtin != BUILTIN_NONE)
        why = spec_check_join_where(s, (const uint64_t[]){UINT64_MAX, UINT64_MAX});
    return why;
}
