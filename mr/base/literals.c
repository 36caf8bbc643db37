/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/base/literals.h"

#include <glib.h>
#include <string.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif

enum atom { ATOM_BYTE, ATOM_ANY, ATOM_OTHER, ATOM_OPEN, ATOM_CLOSE, ATOM_OR, ATOM_UNCLEAR };

/* Behind the bracket expression whose inside is p; NULL: it has no end. */
static const char *skip_bracket(const char *p)
{
    p += *p == '^';
    p += *p == ']';
    for (; *p && *p != ']'; p++) {
        if (*p == '[' && p[1] && strchr(":.=", p[1])) {
            p = strstr(p + 2, ((const char[]){p[1], ']', '\0'})); /* strstr may be a macro */
            if (!p++)
                return NULL;
        }
    }
    return *p ? p + 1 : NULL;
}

/* Goes on behind it. */
static enum atom next_atom(const char **p, char *ret)
{
    const char *at = (*p)++;
    *ret = *at;
    switch (*at) {
    case '.':
        return ATOM_ANY;
    case '(':
        return ATOM_OPEN;
    case ')':
        return ATOM_CLOSE;
    case '|':
        return ATOM_OR;
    case '^':
    case '$':
        return ATOM_OTHER;
    case '[':
        *p = skip_bracket(*p);
        return *p ? ATOM_OTHER : ATOM_UNCLEAR;
    case '\\':
        *ret = *(*p)++;
        return !*ret                                            ? ATOM_UNCLEAR
               : g_ascii_ispunct(*ret) && !strchr("<>`'", *ret) ? ATOM_BYTE
                                                                : ATOM_OTHER;
    default:
        return strchr("*+?{}\n", *at) ? ATOM_UNCLEAR : ATOM_BYTE;
    }
}

/* What follows an atom and tells how often it comes: one of `*+?`, `{` for any numbers, or 0. */
static char next_repeat(const char **p)
{
    char c = **p;
    if (!c || !strchr("*+?{", c))
        return 0;
    ++*p;
    if (c == '{') {
        *p += strspn(*p, "0123456789,");
        if (*(*p)++ != '}')
            return '\n'; /* which is not clear */
    }
    return **p && strchr("*+?{", **p) ? '\n' : c;
}

static void end_literal(struct literals *l, size_t n)
{
    struct bytes *b = &l->at[l->n];
    b->n = n - (size_t)((const char *)b->p - l->text);
    if (!b->n)
        return;
    if (b->n > l->at[l->longest].n)
        l->longest = l->n;
    if (++l->n < LITERALS_MAX)
        l->at[l->n].p = (const uint8_t *)l->text + n;
}

/* In UTF-8, what follows the last byte of a character repeats all of it. Returns the new length. */
static size_t drop_character(const struct literals *l, size_t n)
{
    const size_t start = (size_t)((const char *)l->at[l->n].p - l->text);
    while (n > start && (l->text[n - 1] & 0xc0) == 0x80)
        n--;
    return n - (n > start && (l->text[n - 1] & 0xc0) == 0xc0);
}

static bool find_literals(struct literals *l, const char *re)
{
    unsigned depth = 0;
    size_t n = 0;
    l->at[0].p = (const uint8_t *)l->text;
    while (*re && l->n < LITERALS_MAX) {
        char c, repeat;
        enum atom a = next_atom(&re, &c);
        if (a == ATOM_UNCLEAR || (a == ATOM_OR && !depth) || (a == ATOM_CLOSE && !depth))
            return false;
        repeat = next_repeat(&re);
        if (repeat == '\n' || (repeat && (a == ATOM_OPEN || a == ATOM_OR)))
            return false;
        depth += a == ATOM_OPEN;
        depth -= a == ATOM_CLOSE;
        bool is = a == ATOM_BYTE && !depth && (!repeat || repeat == '+');
        if (is)
            l->text[n++] = c;
        else if (repeat && (c & 0xc0) == 0x80)
            n = drop_character(l, n);
        if (!is || repeat)
            end_literal(l, n);
        l->all &= (is && !repeat) || (a == ATOM_ANY && repeat == '*');
    }
    if (*re)
        return false;
    if (l->n < LITERALS_MAX)
        end_literal(l, n);
    return l->n > 0;
}

void literals_init(struct literals *l, const char *re)
{
    *l = (struct literals){.text = g_malloc(strlen(re) + 1), .all = true};
    if (!find_literals(l, re)) {
        l->n = 0;
        l->all = false;
    }
}

void literals_finish(struct literals *l)
{
    g_free(l->text);
    *l = (struct literals){0};
}

/* --- looking for them ------------------------------------------------------------------------- */

#if defined(__x86_64__)
#define AVX2 __attribute__((target("avx2")))

AVX2 static inline __m256i equal_bytes(const uint8_t *p, uint8_t to)
{
    __m256i v = _mm256_loadu_si256((const __m256i *)(const void *)p);
    return _mm256_cmpeq_epi8(v, _mm256_set1_epi8((char)to));
}

/* A bit for each of 32 places: three bytes of the literal are there. */
AVX2 static inline uint64_t likely_places(struct bytes b, const uint8_t *p)
{
    __m256i all = equal_bytes(p, b.p[0]) & equal_bytes(p + 1, b.p[1]) &
                  equal_bytes(p + b.n - 1, b.p[b.n - 1]);
    return (uint32_t)_mm256_movemask_epi8(all);
}

/* Looks at 64 places at a time, and goes up to where so many are not left. */
AVX2 static bool seek_fast(struct bytes b, const uint8_t **at, const uint8_t *end)
{
    const uint8_t *p = *at;
    for (; (size_t)(end - p) >= b.n + 63; p += 64) {
        uint64_t places = likely_places(b, p) | likely_places(b, p + 32) << 32;
        for (; places; places &= places - 1) {
            *at = p + __builtin_ctzll(places);
            if (memcmp(*at, b.p, b.n) == 0)
                return true;
        }
    }
    *at = p;
    return false;
}

static bool have_avx2(void)
{
    return __builtin_cpu_supports("avx2");
}
#else
static bool have_avx2(void)
{
    return false;
}
static bool seek_fast(struct bytes b, const uint8_t **at, const uint8_t *end)
{
    return false;
}
#endif

const uint8_t *literals_seek(const struct literals *l, const uint8_t *p, const uint8_t *end)
{
    struct bytes b = l->at[l->longest];
    if (b.n > 1 && have_avx2() && seek_fast(b, &p, end))
        return p;
    const uint8_t *hit = memmem(p, (size_t)(end - p), b.p, b.n);
    return hit ? hit : end;
}

static bool in_order(const struct literals *l, const uint8_t *p, const uint8_t *end)
{
    for (unsigned i = 0; i < l->n; i++) {
        p = memmem(p, (size_t)(end - p), l->at[i].p, l->at[i].n);
        if (!p)
            return false;
        p += l->at[i].n;
    }
    return true;
}

bool literals_in(const struct literals *l, struct bytes b)
{
    const uint8_t *p = b.p, *end = b.p + b.n, *nul;
    while ((nul = memchr(p, '\0', (size_t)(end - p)))) {
        if (in_order(l, p, nul))
            return true;
        p = nul + 1;
    }
    return in_order(l, p, end);
}
