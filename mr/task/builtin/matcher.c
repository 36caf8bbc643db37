/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/builtin/matcher.h"

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#include "mr/base/pattern.h"
#include "mr/base/utf8.h"

#define PATTERN_BYTES GIB(1) /* that compiling and matching may take */
#define COMPILE_S     2      /* of the processor */

/* --- compiling -------------------------------------------------------------------------------- */

/* Lets this process grow by so many bytes from now on. Commands get limits of their own. */
static void limit_growth(uint64_t bytes)
{
    struct rlimit r;
    unsigned long long pages = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (f && fscanf(f, "%llu", &pages) == 1 && getrlimit(RLIMIT_AS, &r) == 0) {
        r.rlim_cur = MIN(r.rlim_max, pages * (uint64_t)sysconf(_SC_PAGESIZE) + bytes);
        setrlimit(RLIMIT_AS, &r);
    }
    if (f)
        fclose(f);
}

/* Tries to compile the pattern in a process of its own, for that may take for ever. */
static bool compiles_in_time(const char *pattern, int flags)
{
    pid_t pid = fork();
    int status = 0;
    if (pid == 0) {
        const struct rlimit cpu = {COMPILE_S, COMPILE_S};
        regex_t re;
        setrlimit(RLIMIT_CPU, &cpu);
        _exit(regcomp(&re, pattern, flags) == REG_ESPACE);
    }
    return pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) &&
           WEXITSTATUS(status) == 0;
}

/* In the locale of this thread. text: the pattern as regcomp(3) is to get it. */
static int compile(const struct matcher *m, const char *text, bool quick, regex_t *ret,
                   struct errmsg *msg)
{
    if (!quick && !compiles_in_time(text, m->flags))
        return errmsg_set(msg, -ERR_CONFIG,
                          "@grep: the pattern takes too long to compile (it repeats something that "
                          "may be empty): '%s'",
                          m->pattern);
    if (regcomp(ret, text, m->flags))
        return errmsg_set(msg, -ERR_CONFIG, "@grep: bad pattern '%s'", m->pattern);
    return 0;
}

static int compile_characters(struct matcher *m, struct errmsg *msg)
{
    if (!pattern_utf8_locale())
        return errmsg_set(msg, -ERR_FAILED, "@grep: %s", PATTERN_NO_LOCALE);
    g_autofree char *text = pattern_expand_ranges(m->pattern);
    const locale_t before = uselocale(pattern_utf8_locale());
    const int rc = compile(m, text, pattern_is_quick(m->pattern), &m->characters, msg);
    uselocale(before);
    m->has_characters = rc == 0;
    return rc;
}

int matcher_init(struct matcher *m, const char *pattern, bool fold, bool plain, struct errmsg *msg)
{
    *m = (struct matcher){.pattern = pattern,
                          .flags = REG_EXTENDED | (fold ? REG_ICASE : 0),
                          .is_ascii = g_str_is_ascii(pattern),
                          .before_return = !plain && strchr(pattern, '$')};
    limit_growth(PATTERN_BYTES);
    int rc = compile(m, pattern, pattern_cost(pattern) == PATTERN_QUICK, &m->bytes, msg);
    m->has_bytes = rc == 0;
    if (rc < 0 || plain || !g_utf8_validate(pattern, -1, NULL))
        return rc;
    narrow_init(&m->narrow, pattern, fold);
    m->by_characters = fold || !m->narrow.same_by_bytes;
    const char *narrowed = m->narrow.pattern;
    if (m->by_characters && narrowed && pattern_cost(narrowed) == PATTERN_QUICK)
        m->has_narrowed = regcomp(&m->narrowed, narrowed, m->flags) == 0;
    /* This reports a bad range at once. */
    return m->by_characters && !m->has_narrowed && !m->is_ascii ? compile_characters(m, msg) : 0;
}

void matcher_finish(struct matcher *m)
{
    if (m->has_bytes)
        regfree(&m->bytes);
    if (m->has_narrowed)
        regfree(&m->narrowed);
    narrow_finish(&m->narrow);
    if (m->has_characters)
        regfree(&m->characters);
    *m = (struct matcher){0};
}

/* --- matching --------------------------------------------------------------------------------- */

/* regexec wants a string, even with a length. */
static inline int execute(const regex_t *re, uint8_t *p, size_t n)
{
    regmatch_t at = {.rm_so = 0, .rm_eo = (regoff_t)n};
    const uint8_t mark = p[n];
    p[n] = '\0';
    const int rc = regexec(re, (const char *)p, 1, &at, REG_STARTEND);
    p[n] = mark;
    return rc;
}

static inline int search(const struct matcher *m, const regex_t *re, uint8_t *p, size_t n,
                         struct errmsg *msg)
{
    int rc = execute(re, p, n);
    if (rc == REG_NOMATCH && m->before_return && n && p[n - 1] == '\r')
        rc = execute(re, p, n - 1);
    if (rc != 0 && rc != REG_NOMATCH)
        return errmsg_set(msg, -ERR_NO_MEMORY,
                          "@grep: matching takes too much memory (use grep -E as a command)");
    return rc == 0;
}

/* Dotless i and long s, which begin with these bytes, have capitals in ASCII. */
static bool may_fold_to_ascii(const uint8_t *p, size_t n)
{
    return memchr(p, 0xc4, n) || memchr(p, 0xc5, n);
}

/* Uses the fastest way that gives the right result: the bytes, the narrowed line, or the locale. */
int matcher_matches(struct matcher *m, uint8_t *line, size_t n, struct errmsg *msg)
{
    if (!m->by_characters)
        return search(m, &m->bytes, line, n, msg);
    const bool ascii = utf8_is_ascii(line, n);
    if (m->is_ascii && (ascii || (m->narrow.same_by_bytes && !may_fold_to_ascii(line, n))))
        return search(m, &m->bytes, line, n, msg);
    if (!ascii && !(m->has_narrowed ? narrow_line(&m->narrow, bytes_of(line, n))
                                    : utf8_skip_valid(line, line + n) == line + n))
        return search(m, &m->bytes, line, n, msg);
    int rc;
    if (m->has_narrowed) {
        const GByteArray *narrowed = m->narrow.line;
        rc = search(m, &m->narrowed, ascii ? line : narrowed->data, ascii ? n : narrowed->len, msg);
        if (rc <= 0 || m->narrow.exact)
            return rc;
    }
    if (!m->has_characters && (rc = compile_characters(m, msg)) < 0)
        return rc;
    const locale_t before = uselocale(pattern_utf8_locale());
    rc = search(m, &m->characters, line, n, msg);
    uselocale(before);
    return rc;
}
