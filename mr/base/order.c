/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/order.h"

#include <string.h>
#include "cluster/base/codec.h"
#include "mr/base/hash.h"
#include "mr/base/where.h"

#define ORDER_NUMBERS (ORDER_NUMERIC | ORDER_GENERAL | ORDER_HUMAN)

/* --- reading ---------------------------------------------------------------------------------- */

bool order_parse_separator(const char *text, char *ret)
{
    static const struct {
        const char *name;
        char c;
    } names[] = {{"TAB", '\t'}, {"\\t", '\t'}, {"SPACE", ' '}, {"COMMA", ','}};
    for (unsigned i = 0; i < ARRAY_LEN(names); i++) {
        if (strcmp(text, names[i].name) == 0) {
            *ret = names[i].c;
            return true;
        }
    }
    if (strlen(text) == 1)
        *ret = *text;
    return strlen(text) == 1;
}

struct order order_by_first(void)
{
    return (struct order){.n = 1};
}

bool order_is_first(const struct order *o, char sep)
{
    const struct order_key *k = o->keys;
    return o->n == 1 && o->sep == sep && !order_last_field(o) && !k->from_char && !k->to_char &&
           !k->options && !o->unique;
}

/* A position's number; the largest that fits if it is larger. */
static bool get_number(const char **s, uint32_t *ret)
{
    uint64_t v = 0;
    if (!g_ascii_isdigit(**s))
        return false;
    for (; g_ascii_isdigit(**s); (*s)++)
        v = MIN(v * 10 + (uint64_t)(**s - '0'), ORDER_TO_END - 1);
    *ret = (uint32_t)v;
    return true;
}

/* FIELD[.CHARACTER] */
static bool get_position(const char **s, uint32_t *ret_field, uint32_t *ret_char)
{
    if (!get_number(s, ret_field))
        return false;
    if (**s != '.')
        return true;
    (*s)++;
    return get_number(s, ret_char);
}

/* b, f, g, h, n, r; stops before anything else. */
static unsigned get_options(const char **s, unsigned blanks)
{
    unsigned options = 0;
    for (;; (*s)++) {
        if (**s == 'b')
            options |= blanks;
        else if (**s == 'f')
            options |= ORDER_FOLD;
        else if (**s == 'g')
            options |= ORDER_GENERAL;
        else if (**s == 'h')
            options |= ORDER_HUMAN;
        else if (**s == 'n')
            options |= ORDER_NUMERIC;
        else if (**s == 'r')
            options |= ORDER_REVERSE;
        else
            return options;
    }
}

/* POSITION[OPTIONS][,POSITION[OPTIONS]] */
static char *parse_key(const char *text, struct order_key *ret)
{
    struct order_key k = {.to = ORDER_TO_END};
    const char *s = text;
    uint32_t character = 1;
    if (!get_position(&s, &k.from, &character))
        return g_strdup_printf("-k%s: a key is FIELD.CHARACTER,FIELD.CHARACTER, such as -k2,2",
                               text);
    if (!k.from || !character)
        return g_strdup_printf("-k%s: fields and characters are counted from 1", text);
    k.from--;
    k.from_char = character - 1;
    k.options = get_options(&s, ORDER_BLANKS_FROM);
    if (*s == ',') {
        s++;
        if (!get_position(&s, &k.to, &k.to_char))
            return g_strdup_printf("-k%s: a key ends with FIELD or FIELD.CHARACTER", text);
        if (!k.to)
            return g_strdup_printf("-k%s: fields are counted from 1", text);
        k.to--;
        k.options |= get_options(&s, ORDER_BLANKS_TO);
    }
    if (*s)
        return g_strdup_printf("-k%s: unknown option \"%c\" (valid: b, f, g, h, n, r)", text, *s);
    *ret = k;
    return NULL;
}

/* One word with options, of which the last may have its argument in the next word. */
static char *parse_word(char ***word, struct order *o, unsigned *all)
{
    const char *s = **word;
    if (*s != '-' || !s[1])
        return g_strdup_printf("\"%s\" is not a sort option (for example -k1,1 -k2,2nr)", s);
    for (s++; *s; s++) {
        *all |= get_options(&s, ORDER_BLANKS_FROM | ORDER_BLANKS_TO);
        if (!*s)
            return NULL;
        o->unique |= *s == 'u';
        if (*s == 'u' || *s == 's') /* it is stable anyway */
            continue;
        if (*s != 'k' && *s != 't')
            return g_strdup_printf("%s: unknown option (valid: -k -t -b -f -g -h -n -r -s -u)",
                                   **word);
        const char *argument = s[1] ? s + 1 : *++*word;
        if (!argument)
            return g_strdup_printf("-%c needs an argument", *s);
        if (*s == 'k')
            return o->n == ORDER_KEYS_MAX ? g_strdup_printf("more than %d keys", ORDER_KEYS_MAX)
                                          : parse_key(argument, &o->keys[o->n++]);
        if (*argument == '$' && argument[1]) /* of the shell's $'\t' */
            argument++;
        if (!order_parse_separator(argument, &o->sep))
            return g_strdup_printf("-t: \"%s\" is not one byte, TAB, SPACE or COMMA", argument);
        return NULL;
    }
    return NULL;
}

char *order_parse(const char *text, struct order *ret)
{
    struct order o = {0};
    unsigned all = 0;
    char **argv, *why = NULL;
    GError *err = NULL;
    if (!g_shell_parse_argv(text, NULL, &argv, &err)) {
        why = g_strdup_printf("%s (for example -k1,1 -k2,2nr)",
                              g_error_matches(err, G_SHELL_ERROR, G_SHELL_ERROR_EMPTY_STRING)
                                  ? "needs a sort option"
                                  : err->message);
        g_error_free(err);
        return why;
    }
    for (char **w = argv; *w && !why; w += !why)
        why = parse_word(&w, &o, &all);
    g_strfreev(argv);
    if (why)
        return why;
    if (!o.n)
        o.keys[o.n++] = (struct order_key){.to = ORDER_TO_END};
    for (unsigned i = 0; i < o.n; i++) {
        if (!o.keys[i].options)
            o.keys[i].options = all;
        unsigned numeric = o.keys[i].options & ORDER_NUMBERS;
        if (numeric & (numeric - 1))
            return g_strdup("a key can have only one of the options g, h and n");
    }
    *ret = o;
    return NULL;
}

bool order_begins_with(const struct order *o, const struct order *first)
{
    return o->sep == first->sep && o->n >= first->n &&
           memcmp(o->keys, first->keys, first->n * sizeof *o->keys) == 0;
}

unsigned order_options(const struct order *o)
{
    unsigned options = 0;
    for (unsigned i = 0; i < o->n; i++)
        options |= o->keys[i].options;
    return options;
}

bool order_is_numeric(const struct order *o)
{
    return order_options(o) & ORDER_NUMBERS;
}

uint32_t order_last_field(const struct order *o)
{
    uint32_t last = 0;
    for (unsigned i = 0; i < o->n; i++)
        last = MAX(last, MAX(o->keys[i].from, o->keys[i].to));
    return last;
}

/* --- fields ----------------------------------------------------------------------------------- */

static const uint8_t *find_sep(const struct order *o, const uint8_t *p, const uint8_t *end)
{
    return o->one_field ? NULL : memchr(p, o->sep, (size_t)(end - p));
}

static const uint8_t *skip_fields(const struct order *o, const uint8_t *p, const uint8_t *end,
                                  uint32_t n)
{
    for (; n && p < end; n--) {
        const uint8_t *at = find_sep(o, p, end);
        p = at ? at + 1 : end;
    }
    return p;
}

static const uint8_t *skip_blanks(const uint8_t *p, const uint8_t *end)
{
    while (p < end && (*p == ' ' || *p == '\t'))
        p++;
    return p;
}

static const uint8_t *skip_chars(const uint8_t *p, const uint8_t *end, uint32_t n)
{
    return p + MIN((size_t)(end - p), n);
}

static struct bytes find_key(const struct order *o, const struct order_key *k, struct bytes line)
{
    const uint8_t *end = line.p + line.n, *from = skip_fields(o, line.p, end, k->from), *to = end;
    if (k->options & ORDER_BLANKS_FROM)
        from = skip_blanks(from, end);
    from = skip_chars(from, end, k->from_char);
    if (k->to != ORDER_TO_END) {
        to = skip_fields(o, line.p, end, k->to);
        if (k->to_char && (k->options & ORDER_BLANKS_TO))
            to = skip_blanks(to, end);
        const uint8_t *sep = k->to_char || to == end ? NULL : find_sep(o, to, end);
        to = k->to_char ? skip_chars(to, end, k->to_char) : sep ? sep : end;
    }
    return bytes_of(from, from < to ? (size_t)(to - from) : 0);
}

uint64_t order_hash(const struct order *o, struct bytes line)
{
    uint64_t h = 0;
    for (unsigned i = 0; i < o->n; i++) {
        struct bytes b = find_key(o, &o->keys[i], line);
        h = i ? hash_mix(h ^ MR_HASH_A, mr_hash(b.p, b.n) ^ MR_HASH_B) : mr_hash(b.p, b.n);
    }
    return h;
}

/* --- bytes that compare ----------------------------------------------------------------------- */

/* Lines have no newline, so the bytes below it can move up by one: 0 is the end, and comes first. */
static size_t write_text(uint8_t *out, struct bytes b, bool fold)
{
    typedef uint8_t eight __attribute__((vector_size(8)));
    if (fold || b.n < sizeof(eight)) {
        for (size_t i = 0; i < b.n; i++) {
            uint8_t c = b.p[i];
            if (fold && c >= 'a' && c <= 'z')
                c -= 'a' - 'A';
            out[i] = (uint8_t)(c + (c < '\n'));
        }
    } else {
        for (size_t i = 0; i < b.n; i += sizeof(eight)) {
            const size_t at = MIN(i, b.n - sizeof(eight)); /* the last ones overlap */
            eight v;
            memcpy(&v, b.p + at, sizeof v);
            v -= (eight)(v < '\n'); /* true is -1 */
            memcpy(out + at, &v, sizeof v);
        }
    }
    out[b.n] = 0;
    return b.n + 1;
}

/* The same of any bytes: 0 and 1 become two each. */
static size_t write_binary(uint8_t *out, struct bytes b, bool fold)
{
    uint8_t *to = out;
    for (size_t i = 0; i < b.n; i++) {
        uint8_t c = b.p[i];
        if (fold && c >= 'a' && c <= 'z')
            c -= 'a' - 'A';
        if (c <= 1)
            *to++ = 1;
        *to++ = (uint8_t)(c + (c <= 1));
    }
    *to++ = 0;
    return (size_t)(to - out);
}

static void invert(uint8_t *p, size_t n)
{
    for (size_t i = 0; i < n; i++)
        p[i] = (uint8_t)~p[i];
}

#define ZERO         0x80
#define SIZE_SMALL   (-30) /* sizes from here on need one byte */
#define SIZE_LARGE   90
#define NUMBER_ROOM  48        /* at least what a number takes besides the length of its text */
#define EXPONENT_MAX 100000000 /* larger ones count as this */

/* Above ZERO, and the larger the more. size: how many digits stand before the point; if negative, so
 * many zeros follow it. */
static uint8_t *write_size(uint8_t *out, int64_t size)
{
    if (size >= SIZE_SMALL && size <= SIZE_LARGE) {
        *out = (uint8_t)(ZERO + 2 + size - SIZE_SMALL);
        return out + 1;
    }
    *out = size < 0 ? ZERO + 1 : UINT8_MAX;
    put_be32(out + 1, (uint32_t)(size + INT32_MAX));
    return out + 5;
}

static const uint8_t *skip_digits(const uint8_t *p, const uint8_t *end)
{
    while (p < end && *p >= '0' && *p <= '9')
        p++;
    return p;
}

static const uint8_t *skip_zeros(const uint8_t *p, const uint8_t *end)
{
    while (p < end && *p == '0')
        p++;
    return p;
}

/* Digits, a point and digits, from p on. */
static const uint8_t *skip_mantissa(const uint8_t *p, const uint8_t *end)
{
    p = skip_digits(p, end);
    return p < end && *p == '.' ? skip_digits(p + 1, end) : p;
}

/* The mantissa at p, times ten to the exponent, becomes its size, its digits two in a byte without
 * zeros at either end, and 0; all inverted if negative. */
static size_t write_digits(uint8_t *out, bool minus, const uint8_t *p, const uint8_t *end,
                           int64_t exponent)
{
    bool half = false;
    const uint8_t *first = skip_zeros(p, end);
    p = skip_digits(first, end);
    int64_t size = p - first;
    if (p < end && *p == '.') {
        if (!size) {
            first = skip_zeros(p + 1, end);
            size = p + 1 - first;
        }
        p = skip_digits(MAX(first, p + 1), end);
    }
    uint8_t *digits = write_size(out, size + exponent), *to = digits;
    for (; first < p; first++) {
        if (*first == '.')
            continue;
        if (half)
            to[-1] = (uint8_t)(to[-1] + *first - '0');
        else
            *to++ = (uint8_t)(1 + 10 * (*first - '0'));
        half = !half;
    }
    while (to > digits && to[-1] == 1)
        to--;
    if (to == digits) {
        *out = ZERO;
        return 1;
    }
    *to++ = 0;
    if (minus)
        invert(out, (size_t)(to - out));
    return (size_t)(to - out);
}

/* `sort -h` compares the sign, then the unit, then the number: 2000K comes before 1M. */
static size_t write_human(uint8_t *out, struct bytes b, bool fold)
{
    static const char units[] = "KMGTPEZYRQ";
    const uint8_t *end = b.p + b.n, *p = skip_blanks(b.p, end);
    bool minus = p < end && *p == '-';
    size_t n = write_digits(out + 1, minus, p + minus, end, 0);
    p = skip_mantissa(p + minus, end);
    const char *unit = NULL;
    if (p < end && out[1] != ZERO)
        unit = memchr(units, fold || *p == 'k' ? g_ascii_toupper((char)*p) : *p, sizeof(units) - 1);
    int rank = unit ? (int)(unit - units) + 1 : 0;
    *out = (uint8_t)(ZERO + (minus ? -rank : rank));
    return n + 1;
}

/* The e+6 of 1.5e+6, or 0. */
static int64_t read_exponent(const uint8_t *p, const uint8_t *end)
{
    int64_t v = 0;
    if (end - p < 2 || (*p != 'e' && *p != 'E'))
        return 0;
    bool minus = p[1] == '-';
    for (p += minus || p[1] == '+' ? 2 : 1; p < end && g_ascii_isdigit(*p); p++)
        v = MIN(v * 10 + (*p - '0'), EXPONENT_MAX);
    return minus ? -v : v;
}

/* What `sort -n` takes for the number: blanks, a minus, digits, a point and digits. With `exponents`,
 * also a plus and an exponent. */
static size_t write_number(uint8_t *out, struct bytes b, bool exponents)
{
    const uint8_t *end = b.p + b.n, *p = skip_blanks(b.p, end);
    bool minus = p < end && *p == '-';
    p += minus || (exponents && p < end && *p == '+');
    return write_digits(out, minus, p, end,
                        exponents ? read_exponent(skip_mantissa(p, end), end) : 0);
}

static bool begins_with(const uint8_t *p, const uint8_t *end, const char *word)
{
    size_t n = strlen(word);
    return (size_t)(end - p) >= n && g_ascii_strncasecmp((const char *)p, word, n) == 0;
}

/* `sort -g` takes what strtod(3) does. Decimal numbers are not converted to a long double, which
 * differs between the architectures of a cluster. */
static size_t write_general(uint8_t *out, struct bytes b)
{
    enum { NO_NUMBER, NOT_A_NUMBER, MINUS_INFINITE, FINITE, INFINITE };
    const uint8_t *end = b.p + b.n, *p = b.p;
    char text[80];
    while (p < end && (g_ascii_isspace(*p) || *p == '\v'))
        p++;
    bool minus = p < end && *p == '-';
    p += minus || (p < end && *p == '+');
    if (begins_with(p, end, "0x")) {
        char *hex = g_strndup((const char *)p, (size_t)(end - p));
        p = (const uint8_t *)g_ascii_formatd(text, sizeof text, "%.60e", g_ascii_strtod(hex, NULL));
        end = p + strlen(text);
        g_free(hex);
    }
    const uint8_t *after = skip_mantissa(p, end);
    if (after == p || (after == p + 1 && *p == '.')) {
        bool infinite = begins_with(p, end, "inf");
        *out = infinite ? (minus ? MINUS_INFINITE : INFINITE)
                        : (begins_with(p, end, "nan") ? NOT_A_NUMBER : NO_NUMBER);
        return 1;
    }
    *out = FINITE;
    return 1 + write_digits(out + 1, minus, p, end, read_exponent(after, end));
}

/* Where the first digits of a number are followed by this byte; or NULL. */
static const uint8_t *find_mark(struct bytes b, uint8_t mark)
{
    const uint8_t *end = b.p + b.n, *p = skip_blanks(b.p, end);
    p = skip_digits(p + (p < end && (*p == '-' || *p == '+')), end);
    return p < end && *p == mark ? p : NULL;
}

bool order_finds_point(const struct order *o, struct bytes line)
{
    for (unsigned i = 0; o->comma && i < o->n; i++)
        if (o->keys[i].options & ORDER_NUMBERS && find_mark(find_key(o, &o->keys[i], line), '.'))
            return true;
    return false;
}

/* Without the K, KB or KiB after its last digit. */
static struct bytes strip_unit(struct bytes b)
{
    size_t n = b.n;
    n -= n && b.p[n - 1] == 'B';
    n -= n && b.p[n - 1] == 'i';
    n -= n && b.p[n - 1] && strchr("kKMGTPEZYRQ", b.p[n - 1]);
    return n && g_ascii_isdigit(b.p[n - 1]) ? bytes_of(b.p, n) : b;
}

static bool is_number(const struct order *o, unsigned options, struct bytes b)
{
    struct number ignored;
    const uint8_t *end = b.p + b.n, *p = skip_blanks(b.p, end);
    if (p == end ||
        number_parse(options & ORDER_HUMAN ? strip_unit(b) : b, o->comma ? ',' : '.', &ignored))
        return true;
    p += *p == '-' || *p == '+';
    return options & ORDER_GENERAL &&
           (begins_with(p, end, "inf") || begins_with(p, end, "nan") || begins_with(p, end, "0x"));
}

bool order_finds_text(const struct order *o, struct bytes line, struct bytes *ret)
{
    for (const struct order_key *k = o->keys; k < o->keys + o->n; k++) {
        struct bytes b = k->options & ORDER_NUMBERS ? find_key(o, k, line) : BYTES_NONE;
        if (!b.n)
            continue;
        const uint8_t *sep = find_sep(o, b.p, b.p + b.n);
        b.n = sep ? (size_t)(sep - b.p) : b.n;
        if (!is_number(o, k->options, b)) {
            *ret = b;
            return true;
        }
    }
    return false;
}

void order_add(const struct order *o, struct bytes line, struct enc *out)
{
    for (unsigned i = 0; i < o->n; i++) {
        const struct order_key *k = &o->keys[i];
        struct bytes b = find_key(o, k, line);
        const uint8_t *comma = o->comma && k->options & ORDER_NUMBERS ? find_mark(b, ',') : NULL;
        uint8_t *copy = comma ? g_memdup2(b.p, b.n) : NULL;
        if (copy) {
            copy[comma - b.p] = '.';
            b.p = copy;
        }
        const size_t had = out->n;
        uint8_t *to = enc_room(out, b.n * (o->binary ? 2 : 1) + NUMBER_ROOM);
        bool fold = k->options & ORDER_FOLD;
        size_t n = k->options & ORDER_NUMERIC   ? write_number(to, b, o->exponents)
                   : k->options & ORDER_GENERAL ? write_general(to, b)
                   : k->options & ORDER_HUMAN   ? write_human(to, b, fold)
                   : o->binary                  ? write_binary(to, b, fold)
                                                : write_text(to, b, fold);
        if (k->options & ORDER_REVERSE)
            invert(to, n);
        out->n = had + n;
        if (copy) /* even the call would show in a sort's time */
            g_free(copy);
    }
}
