/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each 64 bytes of the text become the 64 bits of a number: is it a letter? Words begin and end where
 * a bit differs from the one before. Only bytes above 127 are looked at one by one.
 */
#include "mr/task/builtin/words.h"

#include <endian.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif
#include "mr/base/utf8.h"

#define SIGMA        0x3a3
#define FINAL_SIGMA  0x3c2
#define COMPOSED_MAX KIB(1) /* glib takes quadratic time, and no real word is so long */

/* --- beyond ASCII ----------------------------------------------------------------------------- */

/* What glib has told of the characters of two bytes, since most alphabets have those. 0: not asked yet. */
static _Thread_local struct {
    uint32_t type_bit;
    gunichar small;
} known[0x800];

static inline uint32_t type_bit_of(gunichar c)
{
    if (c >= ARRAY_LEN(known))
        return 1u << g_unichar_type(c);
    return known[c].type_bit ? known[c].type_bit : (known[c].type_bit = 1u << g_unichar_type(c));
}

static inline gunichar small_of(gunichar c)
{
    if (c >= ARRAY_LEN(known))
        return g_unichar_tolower(c);
    return known[c].small ? known[c].small : (known[c].small = g_unichar_tolower(c));
}

/* A mark belongs to what it follows, which may be an emoji. */
static inline bool is_in_word(gunichar c, bool follows_word)
{
    const unsigned letters = 1u << G_UNICODE_LOWERCASE_LETTER | 1u << G_UNICODE_UPPERCASE_LETTER |
                             1u << G_UNICODE_TITLECASE_LETTER | 1u << G_UNICODE_MODIFIER_LETTER |
                             1u << G_UNICODE_OTHER_LETTER;
    const unsigned marks = 1u << G_UNICODE_SPACING_MARK | 1u << G_UNICODE_ENCLOSING_MARK |
                           1u << G_UNICODE_NON_SPACING_MARK;
    return (letters | (follows_word ? marks : 0)) & type_bit_of(c);
}

/* The accents, voicing marks of kana and parts of Hangul that some systems store apart from their letter. */
static bool is_detached(gunichar c)
{
    return (c >= 0x300 && c < 0x370) || (c >= 0x1160 && c < 0x1200) || c == 0x3099 || c == 0x309a;
}

/* Completes the bits of the 64 bytes at w->at. high: those of the bytes above 127. */
static __attribute__((noinline)) uint64_t add_other_letters(struct words *w, uint64_t bits,
                                                            uint64_t high)
{
    const uint8_t *block = w->text + w->at, *end = w->text + w->n;
    if (w->only_ascii)
        return bits;
    bits |= w->overhang;
    w->overhang = 0;
    while (high) {
        const unsigned i = (unsigned)__builtin_ctzll(high);
        gunichar c;
        const unsigned n = utf8_decode(block + i, end, &c);
        const uint64_t own = (UINT64_C(1) << MAX(n, 1)) - 1;
        high &= ~(own << i);
        if (!n || !is_in_word(c, i ? bits >> (i - 1) & 1 : w->inside))
            continue;
        bits |= own << i;
        if (is_detached(c))
            w->detached_end = w->at + i + n;
        w->overhang = i + n > 64 ? own >> (64 - i) : 0;
    }
    return bits;
}

/* 0 at the end, and for a byte that begins no character. *ret_n: its length. */
static inline gunichar character_at(const uint8_t *p, const uint8_t *end, unsigned *ret_n)
{
    gunichar c = p < end && *p < 0x80 ? *p : 0;
    const unsigned n = p < end ? utf8_decode(p, end, &c) : 0;
    *ret_n = MAX(n, 1);
    return c;
}

/* Greek has a small sigma of its own for the end of a word. */
static bool ends_word(struct bytes text, const uint8_t *p, const uint8_t *next)
{
    const uint8_t *before = p;
    unsigned n;
    while (before > text.p && p - before < 4 && (*--before & 0xc0) == 0x80)
        continue;
    return is_in_word(character_at(before, p, &n), true) && before + n == p &&
           !is_in_word(character_at(next, text.p + text.n, &n), true);
}

bool words_fold_beyond_ascii(struct bytes text, GByteArray *ret)
{
    const uint8_t *from = text.p, *end = text.p + text.n;
    unsigned n;
    g_byte_array_set_size(ret, 0);
    for (const uint8_t *p = from; (p = utf8_skip_ascii(p, end)) < end; p += n) {
        const gunichar c = character_at(p, end, &n);
        const gunichar small = c == SIGMA && ends_word(text, p, p + n) ? FINAL_SIGMA : small_of(c);
        char bytes[6];
        if (small == c)
            continue;
        g_byte_array_append(ret, from, (guint)(p - from));
        g_byte_array_append(ret, (const uint8_t *)bytes, (guint)g_unichar_to_utf8(small, bytes));
        from = p + n;
    }
    if (from > text.p)
        g_byte_array_append(ret, from, (guint)(end - from));
    return from > text.p;
}

char *words_compose(struct bytes word)
{
    const uint8_t *end = word.p + word.n;
    unsigned n;
    for (const uint8_t *p = word.p; (p = utf8_skip_ascii(p, end)) < end; p += n)
        if (is_detached(character_at(p, end, &n)))
            return word.n > COMPOSED_MAX
                       ? NULL
                       : g_utf8_normalize((const char *)word.p, (gssize)word.n, G_NORMALIZE_NFC);
    return NULL;
}

/* --- blocks ----------------------------------------------------------------------------------- */

/* The bits of the ASCII letters; *ret_high: those of the bytes above 127. */
typedef uint64_t letters_fn(const uint8_t *p, uint64_t *ret_high);

static inline uint64_t gather_top_bits(uint64_t tops)
{
    return (tops >> 7) * UINT64_C(0x0102040810204080) >> 56;
}

/* Eight bytes at a time: additions carry into the upper bit of those that are in the range. */
static inline uint64_t letters_plain(const uint8_t *p, uint64_t *ret_high)
{
    const uint64_t each = UINT64_C(0x0101010101010101), top = each * 0x80;
    uint64_t bits = 0, high = 0;
    for (unsigned i = 0; i < 64; i += 8) {
        uint64_t v;
        memcpy(&v, p + i, 8);
        v = le64toh(v);
        uint64_t low = (v | each * 0x20) & ~top;
        uint64_t is = (low + each * (0x80 - 'a')) & ~(low + each * (0x7f - 'z')) & ~v & top;
        bits |= gather_top_bits(is) << i;
        if (v & top)
            high |= gather_top_bits(v & top) << i;
    }
    *ret_high = high;
    return bits;
}

/* Adds the places where bits change. Writes more than there are: a loop of just as many rounds would
 * be guessed wrong by the processor most of the time. */
static inline void add_edges(struct words *w, uint64_t bits)
{
    uint64_t edges = bits ^ (bits << 1 | w->inside);
    uint32_t *to = w->edges + w->n_edges, at = (uint32_t)w->at;
    w->n_edges += (size_t)__builtin_popcountll(edges);
    w->inside = bits >> 63;
    while (edges)
        for (int i = 0; i < 8; i++) {
            *to++ = at + (uint32_t)__builtin_ctzll(edges | UINT64_C(1) << 63);
            edges &= edges - 1;
        }
}

static inline __attribute__((always_inline)) void scan_block(struct words *w, letters_fn *letters,
                                                             const uint8_t *p)
{
    uint64_t high;
    const uint64_t bits = letters(p, &high);
    add_edges(w, __builtin_expect(high != 0, 0) ? add_other_letters(w, bits, high) : bits);
}

static inline __attribute__((always_inline)) void scan(struct words *w, letters_fn *letters)
{
    for (; w->at + 64 <= w->n && w->n_edges + 64 <= 2 * (size_t)WORDS_BATCH; w->at += 64)
        scan_block(w, letters, w->text + w->at);
}

static void scan_plain(struct words *w)
{
    scan(w, letters_plain);
}

#if defined(__x86_64__)
#define AVX2 __attribute__((target("avx2,bmi,popcnt")))

AVX2 static inline uint64_t letters_avx2(const uint8_t *p, uint64_t *ret_high)
{
    uint64_t bits = 0, high = 0;
    for (int i = 0; i < 64; i += 32) {
        __m256i v = _mm256_loadu_si256((const __m256i *)(const void *)(p + i));
        high |= (uint64_t)(uint32_t)_mm256_movemask_epi8(v) << i;
        v = _mm256_or_si256(v, _mm256_set1_epi8(0x20));
        v = _mm256_add_epi8(v, _mm256_set1_epi8(INT8_MAX - 'z')); /* letters become the largest */
        v = _mm256_cmpgt_epi8(v, _mm256_set1_epi8(INT8_MAX - 26));
        bits |= (uint64_t)(uint32_t)_mm256_movemask_epi8(v) << i;
    }
    *ret_high = high;
    return bits;
}

AVX2 static void scan_avx2(struct words *w)
{
    scan(w, letters_avx2);
}

static bool have_avx2(void)
{
    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") &&
           __builtin_cpu_supports("popcnt");
}
#else
#define scan_avx2 scan_plain
static bool have_avx2(void)
{
    return false;
}
#endif

/* The last bytes, and the end of a word that the text ends with. */
static void scan_rest(struct words *w)
{
    uint8_t rest[64] = {0};
    memcpy(rest, w->text + w->at, w->n - w->at);
    scan_block(w, letters_plain, rest);
    w->at = w->n + 1;
}

bool words_fold(uint8_t *text, size_t n)
{
    typedef int8_t byte_vector __attribute__((vector_size(16)));
    byte_vector v, all = {0};
    size_t i = 0;
    for (; i + sizeof v <= n; i += sizeof v) {
        memcpy(&v, text + i, sizeof v);
        all |= v;
        v |= (v > 0) & 0x20;
        memcpy(text + i, &v, sizeof v);
    }
    uint8_t any = 0;
    for (; i < n; i++) {
        any |= text[i];
        text[i] |= text[i] < 0x80 ? 0x20 : 0;
    }
    for (i = 0; i < sizeof all; i++)
        any |= (uint8_t)all[i];
    return any >= 0x80;
}

void words_init(struct words *w, const uint8_t *text, size_t n, bool only_ascii)
{
    ASSERT(n < UINT32_MAX);
    w->text = text;
    w->n = n;
    w->at = w->n_edges = 0;
    w->vectors = have_avx2();
    w->inside = false;
    w->only_ascii = only_ascii;
    w->overhang = w->detached_end = 0;
}

size_t words_next(struct words *w)
{
    bool open = w->n_edges % 2; /* its end is still to come */
    w->edges[0] = open ? w->edges[w->n_edges - 1] : 0;
    w->n_edges = open;
    while (w->n_edges < 2 && w->at <= w->n) {
        if (w->at + 64 > w->n)
            scan_rest(w);
        else if (w->vectors)
            scan_avx2(w);
        else
            scan_plain(w);
    }
    return w->n_edges / 2;
}
