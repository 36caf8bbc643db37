/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gentext - writes the input of wordcount.sh and builtins.sh to standard output: lines of twelve
 * words whose frequencies follow Zipf's law. The same arguments give the same bytes.
 *
 *   gentext MIB [WORD_LIST]      default /usr/share/dict/words, from Debian's wamerican
 */
#include <err.h>
#include <glib.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define WORDS_PER_LINE 12
#define COMMA_PERCENT  6
#define LETTERS        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"

/* The alias method draws a word in constant time: a slot at random, then one of its two words. */
struct slot {
    const char *word, *alias;
    double share; /* of the word; the alias has the rest */
};

static uint64_t draw(void) /* xorshift64 */
{
    static uint64_t state = UINT64_C(0x9E3779B97F4A7C15);
    state ^= state << 13;
    state ^= state >> 7;
    state ^= state << 17;
    return state;
}

/* The lines that consist of letters, shuffled: a word's index is its rank. They point into list. */
static GPtrArray *ranked_words(char *list)
{
    GPtrArray *words = g_ptr_array_new();
    for (char *line; (line = strsep(&list, "\n"));)
        if (line[0] && !line[strspn(line, LETTERS)])
            g_ptr_array_add(words, line);
    for (size_t n = words->len; n > 1; n--) {
        size_t other = draw() % n;
        void *last = words->pdata[n - 1];
        words->pdata[n - 1] = words->pdata[other];
        words->pdata[other] = last;
    }
    return words;
}

/* One slot for each word. Those with less than the mean weight are filled up from the others. */
static struct slot *make_slots(const GPtrArray *words)
{
    size_t n = words->len, n_light = 0, n_heavy = 0;
    struct slot *slots = g_new(struct slot, n);
    size_t *light = g_new(size_t, n), *heavy = g_new(size_t, n);
    double total = 0;
    for (size_t i = 0; i < n; i++) {
        slots[i] = (struct slot){words->pdata[i], words->pdata[i], 1 / (double)(i + 1)};
        total += slots[i].share;
    }
    for (size_t i = 0; i < n; i++) {
        slots[i].share *= (double)n / total;
        if (slots[i].share < 1)
            light[n_light++] = i;
        else
            heavy[n_heavy++] = i;
    }
    while (n_light && n_heavy) {
        struct slot *to = &slots[light[--n_light]], *from = &slots[heavy[n_heavy - 1]];
        to->alias = from->word;
        from->share -= 1 - to->share;
        if (from->share < 1)
            light[n_light++] = heavy[--n_heavy];
    }
    g_free(light);
    g_free(heavy);
    return slots;
}

static void make_line(GString *line, const struct slot *slots, size_t n_slots)
{
    g_string_truncate(line, 0);
    for (int i = 1; i <= WORDS_PER_LINE; i++) {
        const struct slot *s = &slots[draw() % n_slots];
        double fraction = (double)(draw() >> 11) * 0x1p-53;
        g_string_append(line, fraction < s->share ? s->word : s->alias);
        const char *separator = draw() % 100 < COMMA_PERCENT ? ", " : " ";
        g_string_append(line, i == WORDS_PER_LINE ? ".\n" : separator);
    }
    line->str[0] = g_ascii_toupper(line->str[0]);
}

int main(int argc, char **argv)
{
    guint64 mib;
    if (argc < 2 || argc > 3 || !g_ascii_string_to_unsigned(argv[1], 10, 1, UINT32_MAX, &mib, NULL))
        errx(2, "usage: gentext MIB [WORD_LIST]");
    const char *path = argc > 2 ? argv[2] : "/usr/share/dict/words";
    char *list;
    GError *error = NULL;
    if (!g_file_get_contents(path, &list, NULL, &error))
        errx(1, "%s", error->message);
    GPtrArray *words = ranked_words(list);
    if (!words->len)
        errx(1, "%s has no words", path);

    struct slot *slots = make_slots(words);
    GString *line = g_string_new(NULL);
    for (uint64_t written = 0; written < mib << 20; written += line->len) {
        make_line(line, slots, words->len);
        if (fwrite(line->str, 1, line->len, stdout) != line->len)
            err(1, "write");
    }
    if (fflush(stdout))
        err(1, "write");
    g_string_free(line, TRUE);
    g_free(slots);
    g_ptr_array_unref(words);
    g_free(list);
    return 0;
}
