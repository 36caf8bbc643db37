/* SPDX-License-Identifier: Apache-2.0 */
/*
 * builtins.c - what the built-in maps and reduces do, in plain C with two threads over a local file: the
 * yardstick of builtins.sh.
 *
 *   builtins WHAT FILE [ARGUMENT]     writes part-0 and part-1, and syncs them as a job does
 *
 * words, grep PATTERN, uniq, count, sum, min, max, avg, top N, sort, join TABLE. As in the output of a job, what
 * comes of many lines is sorted. Numbers are whole ones, and each line ends with a newline. Two more prepare and
 * judge:
 *
 *   builtins pairs FILE MIB           lines `word TAB number` of the words of a text
 *   builtins digest FILE...           the same for the same lines in any order
 */
#include <err.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define THREADS   2
#define OUT_BYTES (1 << 20)

struct text {
    const char *p;
    size_t n;
};

/* A word or a line. Up to 16 bytes stand in a and b; of a longer one these have the beginning and a hash. */
struct key {
    uint64_t a, b;
    const char *p;
    uint32_t n;
};

/* A key, and what its values come to. */
struct entry {
    struct key key; /* p is NULL: a free place */
    uint32_t count;
    int64_t value;
};

struct table {
    struct entry *at;
    size_t size, used; /* size is a power of two */
};

struct list {
    struct key *at;
    size_t n, cap;
};

struct thread {
    pthread_t id;
    unsigned number;
    struct text part;
    struct table table;
    struct list lines;
    int fd;
    size_t n_out;
    char out[OUT_BYTES];
};

static struct thread threads[THREADS];
static const char *what, *argument;
static struct table joined;

static void *need(void *p)
{
    return p ? p : (err(1, "memory"), NULL);
}

/* Sixteen more bytes can be read behind it. */
static struct text map_file(const char *path)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) < 0)
        err(1, "%s", path);
    size_t n = (size_t)st.st_size;
    void *p = mmap(NULL, n + 16, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (p == MAP_FAILED || (n && mmap(p, n, PROT_READ, MAP_PRIVATE | MAP_FIXED, fd, 0) != p))
        err(1, "%s", path);
    close(fd);
    return (struct text){p, n};
}

static void both(void *(*run)(void *thread))
{
    for (unsigned i = 0; i < THREADS; i++)
        if (pthread_create(&threads[i].id, NULL, run, &threads[i]))
            errx(1, "no thread");
    for (unsigned i = 0; i < THREADS; i++)
        pthread_join(threads[i].id, NULL);
}

/* --- output ----------------------------------------------------------------------------------- */

static void flush(struct thread *t)
{
    for (size_t at = 0; at < t->n_out;) {
        ssize_t k = write(t->fd, t->out + at, t->n_out - at);
        if (k < 0)
            err(1, "output");
        at += (size_t)k;
    }
    t->n_out = 0;
}

static void put(struct thread *t, const char *p, size_t n, char end)
{
    if (t->n_out + n + 1 > OUT_BYTES)
        flush(t);
    if (n + 1 > OUT_BYTES)
        errx(1, "a line is too long");
    memcpy(t->out + t->n_out, p, n);
    t->out[t->n_out + n] = end;
    t->n_out += n + 1;
}

/* --- tables ----------------------------------------------------------------------------------- */

static uint64_t mix(uint64_t a, uint64_t b)
{
    uint64_t h = (a ^ b * UINT64_C(0xC2B2AE3D27D4EB4F)) * UINT64_C(0x9E3779B97F4A7C15);
    return h ^ h >> 32;
}

/* On a little-endian machine; n is at most 8. */
static uint64_t load(const char *p, size_t n)
{
    uint64_t v;
    memcpy(&v, p, 8);
    return n < 8 ? v & ((UINT64_C(1) << 8 * n) - 1) : v;
}

static struct key key_of(const char *p, size_t n)
{
    struct key k = {load(p, n), n > 8 ? load(p + 8, n - 8) : 0, p, (uint32_t)n};
    for (size_t i = 16; i < n; i += 8)
        k.b = mix(k.b, load(p + i, n - i));
    return k;
}

static uint64_t hash(const struct key *k)
{
    return mix(k->a, k->b + k->n);
}

static bool same(const struct key *x, const struct key *y)
{
    return x->a == y->a && x->b == y->b && x->n == y->n &&
           (x->n <= 16 || memcmp(x->p, y->p, x->n) == 0);
}

static void new_table(struct table *t, size_t size)
{
    *t = (struct table){need(calloc(size, sizeof(struct entry))), size, 0};
}

/* The place of a key, or the free one where it belongs. */
static struct entry *find(const struct table *t, const struct key *k)
{
    for (size_t at = hash(k);; at++) {
        struct entry *e = &t->at[at & (t->size - 1)];
        if (!e->key.p || same(&e->key, k))
            return e;
    }
}

static void double_size(struct table *t)
{
    struct table old = *t;
    new_table(t, old.size * 2);
    t->used = old.used;
    for (size_t i = 0; i < old.size; i++)
        if (old.at[i].key.p)
            *find(t, &old.at[i].key) = old.at[i];
    free(old.at);
}

static void add(struct table *t, const struct key *k, uint32_t count, int64_t value)
{
    struct entry *e = find(t, k);
    if (!e->key.p) {
        *e = (struct entry){*k, count, value};
        if (++t->used * 2 > t->size)
            double_size(t);
        return;
    }
    e->count += count;
    if (*what == 'm')
        e->value = (value < e->value) == (what[1] == 'i') ? value : e->value;
    else
        e->value += value;
}

/* --- words, count, sum, min, max, avg, top ---------------------------------------------------- */

static int is_letter(char c)
{
    return (unsigned char)((c | 32) - 'a') < 26;
}

static void *count_words(void *thread)
{
    struct thread *t = thread;
    const char *p = t->part.p, *end = p + t->part.n;
    new_table(&t->table, 1 << 16);
    while (p < end) {
        const char *word = p;
        while (is_letter(*p)) /* a newline is at the end */
            p++;
        const struct key k = key_of(word, (size_t)(p - word));
        if (k.n)
            add(&t->table, &k, 1, 0);
        p++;
    }
    return NULL;
}

static int64_t number(const char *p)
{
    int64_t v = 0, sign = *p == '-' ? -1 : 1;
    for (p += *p == '-'; *p >= '0' && *p <= '9'; p++)
        v = v * 10 + (*p - '0');
    return v * sign;
}

static void *add_up(void *thread)
{
    struct thread *t = thread;
    const char *p = t->part.p, *end = p + t->part.n;
    new_table(&t->table, 1 << 16);
    while (p < end) {
        const char *nl = memchr(p, '\n', (size_t)(end - p)),
                   *tab = memchr(p, '\t', (size_t)(nl - p));
        const struct key k = key_of(p, (size_t)((tab ? tab : nl) - p));
        add(&t->table, &k, 1, tab ? number(tab + 1) : 0);
        p = nl + 1;
    }
    return NULL;
}

static int64_t result(const struct entry *e)
{
    return *what == 'w' || *what == 'c' || *what == 't' ? e->count : e->value;
}

/* At most six places, without zeros at the end. */
static int write_average(char *to, int64_t sum, int64_t n)
{
    int64_t rest = llabs(sum % n), part = (rest * 2000000 + n) / (2 * n), whole = llabs(sum / n);
    int len = sprintf(to, "%s%" PRId64 ".%06" PRId64, sum < 0 ? "-" : "", whole + part / 1000000,
                      part % 1000000);
    while (to[len - 1] == '0')
        len--;
    return to[len - 1] == '.' ? len - 1 : len;
}

static int by_result(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (result(x) != result(y))
        return result(x) < result(y) ? 1 : -1;
    int c = memcmp(x->key.p, y->key.p, x->key.n < y->key.n ? x->key.n : y->key.n);
    return c ? c : (int)x->key.n - (int)y->key.n;
}

static void write_table(void)
{
    struct table *all = &threads[0].table, *more = &threads[1].table;
    for (size_t i = 0; i < more->size; i++)
        if (more->at[i].key.p)
            add(all, &more->at[i].key, more->at[i].count, more->at[i].value);
    size_t n = all->size;
    if (*what == 't') {
        size_t top = strtoul(argument, NULL, 10);
        for (size_t i = n = 0; i < all->size; i++)
            if (all->at[i].key.p)
                all->at[n++] = all->at[i];
        qsort(all->at, n, sizeof *all->at, by_result);
        n = n < top ? n : top;
    }
    for (size_t i = 0; i < n; i++) {
        const struct entry *e = &all->at[i];
        char text[48];
        if (!e->key.p)
            continue;
        int len = *what == 'a' ? write_average(text, e->value, e->count)
                               : sprintf(text, "%lld", (long long)result(e));
        put(&threads[0], e->key.p, e->key.n, '\t');
        put(&threads[0], text, (size_t)len, '\n');
    }
}

/* --- grep ------------------------------------------------------------------------------------- */

/* The longest run of letters in a pattern that has nothing but letters, dots, places and simple repeats: each match
 * has it in it, and memmem finds that much faster than regexec. */
static size_t needle(const char *pattern, const char **ret)
{
    size_t best = 0;
    for (const char *p = pattern; *p && !strpbrk(pattern, "|?{[(\\"); p++) {
        size_t n = 0;
        while (is_letter(p[n]))
            n++;
        if (n && p[n] == '*')
            n--;
        if (n > best) {
            *ret = p;
            best = n;
        }
        p += n ? n - 1 : 0;
    }
    return best;
}

static void *grep(void *thread)
{
    struct thread *t = thread;
    const char *p = t->part.p, *end = p + t->part.n;
    const char *with = "";
    size_t n = needle(argument, &with);
    regex_t re;
    if (regcomp(&re, argument, REG_EXTENDED | REG_NOSUB))
        errx(1, "bad pattern");
    while (p < end) {
        const char *hit = n ? memmem(p, (size_t)(end - p), with, n) : p;
        if (!hit)
            break;
        const char *nl = memchr(hit, '\n', (size_t)(end - hit)),
                   *line = memrchr(p, '\n', (size_t)(hit - p));
        line = line ? line + 1 : p;
        regmatch_t at = {0, (regoff_t)(nl - line)};
        if (argument[n] == '\0' || regexec(&re, line, 1, &at, REG_STARTEND) == 0)
            put(t, line, (size_t)(nl - line), '\n');
        p = nl + 1;
    }
    regfree(&re);
    return NULL;
}

/* --- uniq, sort, join ------------------------------------------------------------------------- */

static void append(struct list *l, const struct key *k)
{
    if (l->n == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 1024;
        l->at = need(realloc(l->at, l->cap * sizeof *l->at));
    }
    l->at[l->n++] = *k;
}

static int by_bytes(const void *a, const void *b)
{
    const struct key *x = a, *y = b;
    if (x->a != y->a)
        return __builtin_bswap64(x->a) < __builtin_bswap64(y->a) ? -1 : 1;
    bool whole = x->n <= 16 && y->n <= 16;
    if (whole && x->b != y->b)
        return __builtin_bswap64(x->b) < __builtin_bswap64(y->b) ? -1 : 1;
    int c = whole ? 0 : memcmp(x->p, y->p, x->n < y->n ? x->n : y->n);
    c = c ? c : (int)x->n - (int)y->n;
    return c ? c : (x->p > y->p) - (x->p < y->p); /* equal ones stay in their order */
}

/* By the whole line, or by the key. */
static void *sort_lines(void *thread)
{
    struct thread *t = thread;
    const char *p = t->part.p, *end = p + t->part.n;
    while (p < end) {
        const char *nl = memchr(p, '\n', (size_t)(end - p));
        const char *tab = *what == 'j' ? memchr(p, '\t', (size_t)(nl - p)) : nl;
        const struct key k = key_of(p, (size_t)(tab - p));
        append(&t->lines, &k);
        p = nl + 1;
    }
    qsort(t->lines.at, t->lines.n, sizeof *t->lines.at, by_bytes);
    return NULL;
}

static void put_line(struct thread *t, const struct key *x, const struct key *last)
{
    if (*what == 'j') {
        const struct entry *e = find(&joined, x);
        if (!e->key.p)
            return;
        put(t, e->key.p, (size_t)e->value, '\t');
        put(t, x->p + x->n + 1, strcspn(x->p + x->n + 1, "\n"), '\n');
    } else if (*what != 'u' || !last || !same(x, last)) {
        put(t, x->p, x->n, '\n');
    }
}

/* The first line of a list that does not come before x. */
static size_t lower_bound(const struct list *l, const struct key *x)
{
    size_t lo = 0, hi = l->n;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (by_bytes(&l->at[mid], x) < 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

/* Each thread merges the lines on its side of the middle one. */
static void *merge(void *thread)
{
    struct thread *t = thread;
    const struct list *a = &threads[0].lines, *b = &threads[1].lines;
    size_t from[2] = {0}, to[2] = {a->n, b->n}, *edge = t->number ? from : to;
    const struct key *last = NULL;
    edge[0] = a->n / 2;
    while (edge[0] && edge[0] < a->n && same(&a->at[edge[0] - 1], &a->at[edge[0]]))
        edge[0]--; /* equal ones to one side */
    edge[1] = edge[0] < a->n ? lower_bound(b, &a->at[edge[0]]) : b->n;
    while (from[0] < to[0] || from[1] < to[1]) {
        bool left = from[1] == to[1] ||
                    (from[0] < to[0] && by_bytes(&a->at[from[0]], &b->at[from[1]]) <= 0);
        const struct key *x = left ? &a->at[from[0]++] : &b->at[from[1]++];
        put_line(t, x, last);
        last = x;
    }
    return NULL;
}

/* The keys of the table differ. */
static void read_table(const char *path)
{
    struct text x = map_file(path);
    new_table(&joined, 1 << 16);
    for (const char *p = x.p, *nl; p < x.p + x.n; p = nl + 1) {
        nl = strchr(p, '\n');
        const struct key k = key_of(p, strcspn(p, "\t"));
        add(&joined, &k, 1, nl - p);
    }
}

/* --- preparing and judging -------------------------------------------------------------------- */

static int make_pairs(struct text x, size_t left)
{
    uint64_t seed = 1;
    for (const char *p = x.p, *end = p + x.n; p < end && left < SIZE_MAX / 2; p++) {
        const char *word = p;
        while (is_letter(*p))
            p++;
        seed = seed * UINT64_C(6364136223846793005) + 1;
        if (p > word)
            left -= (size_t)printf("%.*s\t%u\n", (int)(p - word), word, (unsigned)(seed >> 44));
    }
    return fflush(stdout) ? 1 : 0;
}

static int digest(char **files)
{
    uint64_t sum = 0, lines = 0;
    for (; *files; files++) {
        struct text x = map_file(*files);
        for (const char *p = x.p, *nl; p < x.p + x.n; p = nl + 1, lines++) {
            nl = memchr(p, '\n', (size_t)(x.p + x.n - p));
            const struct key k = key_of(p, (size_t)(nl - p));
            sum += mix(hash(&k), 1);
        }
    }
    return printf("%llu lines %016llx\n", (unsigned long long)lines, (unsigned long long)sum) < 0;
}

/* --- the whole -------------------------------------------------------------------------------- */

static void cut(struct text x)
{
    const char *half = x.n ? memchr(x.p + x.n / 2, '\n', x.n - x.n / 2) : NULL;
    size_t n = half ? (size_t)(half + 1 - x.p) : x.n;
    threads[0].part = (struct text){x.p, n};
    threads[1].part = (struct text){x.p + n, x.n - n};
    for (unsigned i = 0; i < THREADS; i++) {
        char name[] = {'p', 'a', 'r', 't', '-', (char)('0' + i), '\0'};
        threads[i].number = i;
        threads[i].fd = open(name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666);
        if (threads[i].fd < 0)
            err(1, "%s", name);
    }
}

static void *end_output(void *thread)
{
    struct thread *t = thread;
    flush(t);
    if (fdatasync(t->fd) < 0)
        err(1, "output");
    return NULL;
}

int main(int argc, char **argv)
{
    if (argc < 3)
        errx(2, "usage: builtins WHAT FILE [ARGUMENT]");
    what = argv[1];
    argument = argc > 3 ? argv[3] : "";
    if (strcmp(what, "digest") == 0)
        return digest(argv + 2);
    struct text x = map_file(argv[2]);
    if (strcmp(what, "pairs") == 0)
        return make_pairs(x, strtoul(argument, NULL, 10) << 20);
    cut(x);
    if (strcmp(what, "grep") == 0) {
        both(grep);
    } else if (strchr("usj", *what) && strcmp(what, "sum") != 0) {
        if (*what == 'j')
            read_table(argument);
        both(sort_lines);
        both(merge);
    } else {
        both(strcmp(what, "words") == 0 ? count_words : add_up);
        write_table();
    }
    both(end_output);
    return 0;
}
