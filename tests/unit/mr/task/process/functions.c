/* SPDX-License-Identifier: Apache-2.0 */
/* The library that native.c gives to jobs. The first argument says what it does. */
#include <raftfs/mapreduce.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#ifndef VERSION
#define VERSION MR_VERSION
#endif

static int is(const struct mr_task *t, const char *what)
{
    return t->argc > 1 && strcmp(t->argv[1], what) == 0;
}

static int emit_text(struct mr_task *t, const char *key, const char *value)
{
    return mr_emit(t, key, strlen(key), value, value ? strlen(value) : 0);
}

static int emit_words(struct mr_task *t, const char *line)
{
    for (size_t n; *(line += strspn(line, " ")); line += n) {
        n = strcspn(line, " ");
        (void)mr_emit(t, line, n, "1", 1);
    }
    return 0;
}

/* What it does at a line "bad". */
static int go_wrong(struct mr_task *t)
{
    if (is(t, "crash"))
        abort();
    if (is(t, "exit"))
        _exit(3); /* a leak checker would have another status */
    while (is(t, "hang"))
        ;
    while (is(t, "leak")) { /* not malloc: sanitizers hang when that has no more */
        void *p = mmap(NULL, 1 << 20, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (p == MAP_FAILED)
            abort();
        memset(p, 1, 1 << 20);
    }
    return mr_fail(t, "no number in '%s'", "bad");
}

static int map(struct mr_task *t, const char *line, size_t n)
{
    static const char raw[] = "a\n\t\0b";
    if (is(t, "raw"))
        return mr_emit(t, raw, sizeof raw - 1, line, n);
    if (is(t, "fields")) {
        size_t k = strcspn(line, "\t");
        return k < n ? mr_emit(t, line, k, line + k + 1, n - k - 1) : mr_emit(t, line, n, NULL, 0);
    }
    if (is(t, "run"))
        return system("cat; echo heard") ? -1 : mr_emit(t, line, n, NULL, 0);
    if (is(t, "where"))
        return emit_text(t, t->input, getenv("WORD"));
    if (strcmp(line, "good") == 0)
        (void)mr_fail(t, "a reason that does not count, for we return 0");
    emit_words(t, line);
    mr_count(t, "test", "lines", 1);
    return strcmp(line, "bad") == 0 ? go_wrong(t) : 0;
}

/* Sums; or each key with its first value, or with the bytes of key and values as numbers. */
static int reduce(struct mr_task *t, const char *key, size_t n)
{
    struct mr_bytes v = {0};
    char text[100];
    long sum = 0;
    if (is(t, "first"))
        return mr_next(t, &v) ? mr_emit(t, key, n, v.p, v.n) : -1;
    if (is(t, "bytes")) {
        while (mr_next(t, &v))
            sum += (long)v.n;
        (void)snprintf(text, sizeof text, "%zu %d %ld", n, key[3], sum);
        return emit_text(t, "bytes", text);
    }
    while (mr_next(t, &v))
        sum += strtol(v.p, NULL, 10);
    (void)snprintf(text, sizeof text, "%ld", sum);
    return mr_emit(t, key, n, text, strlen(text));
}

static int combine(struct mr_task *t, const char *key, size_t n)
{
    mr_count(t, "test", "combined", 1);
    return reduce(t, key, n);
}

static int begin(struct mr_task *t)
{
    struct mr_bytes v;
    return mr_next(t, &v); /* there is no key yet, and so no value */
}

static int end(struct mr_task *t)
{
    printf("the end"); /* goes to the log, and not into the output */
    return is(t, "end") ? emit_text(t, "end", "7") : 0;
}

#ifndef NOTHING
const struct mr_functions raftfs_mapreduce = {
    VERSION, .map = map, .reduce = reduce, .combine = combine, .begin = begin, .end = end};
#endif
