/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Each 64 bytes of the text become the 64 bits of a number: is it a letter? Words begin and end where
 * a bit differs from the one before.
 */
#include "mr/task/builtin/words.h"

#include <endian.h>
#if defined(__x86_64__)
#include <immintrin.h>
#endif

typedef uint64_t letters_fn(const uint8_t *p);

/* Eight bytes at a time: additions carry into the upper bit of those that are in the range. */
static inline uint64_t letters_plain(const uint8_t *p)
{
    const uint64_t each = UINT64_C(0x0101010101010101), top = each * 0x80;
    uint64_t bits = 0;
    for (unsigned i = 0; i < 64; i += 8) {
        uint64_t v;
        memcpy(&v, p + i, 8);
        v = le64toh(v);
        uint64_t low = (v | each * 0x20) & ~top;
        uint64_t is = (low + each * (0x80 - 'a')) & ~(low + each * (0x7f - 'z')) & ~v & top;
        bits |= ((is >> 7) * UINT64_C(0x0102040810204080) >> 56) << i; /* gathers the eight bits */
    }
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

static inline __attribute__((always_inline)) void scan(struct words *w, letters_fn *letters)
{
    for (; w->at + 64 <= w->n && w->n_edges + 64 <= 2 * (size_t)WORDS_BATCH; w->at += 64)
        add_edges(w, letters(w->text + w->at));
}

static void scan_plain(struct words *w)
{
    scan(w, letters_plain);
}

#if defined(__x86_64__)
#define AVX2 __attribute__((target("avx2,bmi,popcnt")))

AVX2 static inline uint64_t letters_avx2(const uint8_t *p)
{
    uint64_t bits = 0;
    for (int i = 0; i < 64; i += 32) {
        __m256i v = _mm256_loadu_si256((const __m256i *)(const void *)(p + i));
        v = _mm256_or_si256(v, _mm256_set1_epi8(0x20));
        v = _mm256_add_epi8(v, _mm256_set1_epi8(INT8_MAX - 'z')); /* letters become the largest */
        v = _mm256_cmpgt_epi8(v, _mm256_set1_epi8(INT8_MAX - 26));
        bits |= (uint64_t)(uint32_t)_mm256_movemask_epi8(v) << i;
    }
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
    add_edges(w, letters_plain(rest));
    w->at = w->n + 1;
}

void words_fold(uint8_t *text, size_t n)
{
    uint64_t v;
    size_t i = 0;
    for (; i + 8 <= n; i += 8) {
        memcpy(&v, text + i, 8);
        v |= UINT64_C(0x2020202020202020);
        memcpy(text + i, &v, 8);
    }
    for (; i < n; i++)
        text[i] |= 0x20;
}

void words_init(struct words *w, const uint8_t *text, size_t n)
{
    ASSERT(n < UINT32_MAX);
    w->text = text;
    w->n = n;
    w->at = w->n_edges = 0;
    w->vectors = have_avx2();
    w->inside = false;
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
