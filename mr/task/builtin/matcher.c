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
    m->names_only_ascii = m->is_ascii && !strpbrk(pattern, ".[\\");
    m->by_characters =
        !plain && g_utf8_validate(pattern, -1, NULL) && (fold || !m->names_only_ascii);
    limit_growth(PATTERN_BYTES);
    const int rc = compile(m, pattern, pattern_cost(pattern) == PATTERN_QUICK, &m->bytes, msg);
    m->has_bytes = rc == 0;
    return rc == 0 && m->by_characters && !m->is_ascii ? compile_characters(m, msg) : rc;
}

void matcher_finish(struct matcher *m)
{
    if (m->has_bytes)
        regfree(&m->bytes);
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

/* Dotless i and long s have capitals in ASCII. */
static bool folds_to_ascii(const uint8_t *p, size_t n)
{
    return memmem(p, n, "\xc4\xb1", 2) || memmem(p, n, "\xc5\xbf", 2);
}

/* Bytes are several times faster, so they are used wherever they give the same result. */
static bool needs_characters(const struct matcher *m, const uint8_t *p, size_t n)
{
    if (utf8_is_ascii(p, n))
        return !m->is_ascii;
    return (!m->names_only_ascii || folds_to_ascii(p, n)) && utf8_skip_valid(p, p + n) == p + n;
}

int matcher_matches(struct matcher *m, uint8_t *line, size_t n, struct errmsg *msg)
{
    if (!m->by_characters || !needs_characters(m, line, n))
        return search(m, &m->bytes, line, n, msg);
    int rc = m->has_characters ? 0 : compile_characters(m, msg);
    if (rc < 0)
        return rc;
    const locale_t before = uselocale(pattern_utf8_locale());
    rc = search(m, &m->characters, line, n, msg);
    uselocale(before);
    return rc;
}
