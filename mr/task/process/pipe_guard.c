/* SPDX-License-Identifier: Apache-2.0 */
#include "mr/task/process/pipe_guard.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include "mr/base/escape.h"
#include "mr/base/shell_syntax.h"

#define NUMBER_SHIFT 16
#define SCRIPT_MAX   KIB(127) /* Linux limits each argument. */
#define SHOWN_MAX    60       /* bytes of a command in a message */

/* Its index is its number in records. The reader of a command has the next. */
struct guarded {
    const char *text;
    size_t n;
    bool is_last;
    bool
        last_owns_1; /* ok-exit does not allow it the status 1, which is there for the pipeline's last command */
};

enum mode {
    MODE_NONE,
    MODE_ALL,     /* a failure ends the script */
    MODE_CRASHES, /* that holds only for a command that is missing or is killed */
    MODE_STATUS,  /* a failure is the status of the pipeline */
};

/* How the records of a pipeline travel. */
enum route {
    ROUTE_TASK,         /* straight to the task */
    ROUTE_PIPE,         /* to the shell, through a pipe that serves one pipeline at a time */
    ROUTE_SUBSTITUTION, /* to the shell, through $(...), which costs a process */
};

struct insertion {
    size_t at;
    char *text;
};

struct rewriting {
    struct pipe_guard *g;
    const struct spec *spec;
    const char *text;
    int records,
        out; /* descriptors: for those of one pipeline; for its output meanwhile, or to read them */
    GArray *insertions;
    bool collects; /* the script needs mr_judge */
};

/* --- the script ------------------------------------------------------------------------------- */

/* Sets $? to what it was before the pipeline, also under set -e. */
#define RESTORE_STATUS   "mr_restore && :; "
#define RESTORE_FUNCTION "mr_restore() { return \"$mr_s\"; }; "

/* mr_begin NUMBER 'CASES' [STATUS] starts a wrapper. The cases may change the status that is recorded; the wrapper
 * exits with STATUS. A trap, unlike ||, leaves set -e in force.
 * Before it runs one, busybox undoes all redirections except those of exec. So inside a redirected group
 * its wrappers let go of their pipes too early, and their records may come in either order. */
#define BEGIN_FUNCTION                                                                             \
    "mr_begin() { trap \"mr_s=\\$?; case \\$mr_s in $2 esac; command printf $1=%%s, "              \
    "\\\"\\$mr_s\\\" >&%d${3:+; exit $3}\" EXIT; }; "

/* mr_judge LAST ENDS RECORDS is pipe_guard_judge for one pipeline. A wrapper that left no record was killed. */
#define JUDGE_FUNCTION                                                                             \
    "mr_judge() { mr_s=137 mr_seen=, mr_left=$3; while [ -n \"$mr_left\" ]; do "                   \
    "mr_r=${mr_left%%%%,*}; mr_left=${mr_left#*,}; case $mr_r in \"$1\"=*) mr_s=${mr_r#*=};; "     \
    "*=0) ;; "                                                                                     \
    "*) case $mr_seen in *,$((${mr_r%%=*} + 1))=*) ;; *) [ \"$2\" = 1 ] || return "                \
    "\"${mr_r#*=}\"; "                                                                             \
    "command printf %%s, \"$mr_r\" >&%d; exit \"${mr_r#*=}\";; esac;; esac; "                      \
    "mr_seen=$mr_seen$mr_r,; done; "                                                               \
    "return \"$mr_s\"; }; "

static bool names_descriptor(const char *text, int fd)
{
    for (const char *p = text; (p = strchr(p, '0' + fd)); p++) {
        const bool follows =
            !g_ascii_isalnum(p[1]) &&
            ((p > text && p[-1] == '&') || (p - text >= 3 && g_str_has_prefix(p - 3, "fd/")));
        const bool leads =
            (p[1] == '<' || p[1] == '>') && (p == text || strchr(" \t\n;&|(){", p[-1]));
        if (follows || leads)
            return true;
    }
    return false;
}

/* dash knows only one digit. Scripts prefer the lowest and 9. */
static bool choose_descriptors(struct rewriting *r)
{
    int *const wanted[] = {&r->g->fd, &r->records, &r->out};
    size_t n = 0;
    for (const char *digit = "7685943"; *digit && n < G_N_ELEMENTS(wanted); digit++)
        if (!names_descriptor(r->text, *digit - '0'))
            *wanted[n++] = *digit - '0';
    return n == G_N_ELEMENTS(wanted);
}

static const struct shell_command *command_at(const struct shell_pipeline *p, guint i)
{
    return &g_array_index(p->commands, struct shell_command, i);
}

/* `| grep x || true` is written for input without a match, and not for damaged input. But a script that redirects the
 * errors of an earlier command expects them. */
static bool ignores_only_answer(const struct rewriting *r, const struct shell_pipeline *p)
{
    static const char *const handlers[] = {"true", ":", "exit 0", "[ $?", "[ \"$?\"", "test $?"};
    const struct shell_command *last = command_at(p, p->commands->len - 1);
    const size_t begin = command_at(p, 0)->begin;
    const char *at = r->text + last->end;
    at += strspn(at, " \t\\\n)`\"");
    if (last->is_quiet || !g_str_has_prefix(at, "||") ||
        g_strstr_len(r->text + begin, (gssize)(last->begin - begin), "2>"))
        return false;
    at += 2 + strspn(at + 2, " \t\\\n");
    for (size_t i = 0; i < G_N_ELEMENTS(handlers); i++)
        if (g_str_has_prefix(at, handlers[i]) && strchr(" \t\n;&)`", at[strlen(handlers[i])]))
            return true;
    return false;
}

static enum mode mode_of(const struct rewriting *r, const struct shell_pipeline *p)
{
    const struct shell_command *last = command_at(p, p->commands->len - 1);
    if ((p->context & SHELL_BACKGROUND) && strstr(r->text, "kill") && strstr(r->text, "$!"))
        return MODE_NONE; /* That would kill a wrapper instead of the command. */
    /* In `check 2>&1 | grep -q damaged && a || b` the status is an answer, which a failure must not reverse. */
    const bool asks = last->answers & ~(unsigned)ANSWERS_ANY;
    if (p->context & SHELL_CONDITION)
        return asks ? MODE_NONE : MODE_STATUS;
    if (p->context & SHELL_BEFORE_OR)
        return !asks ? MODE_STATUS : ignores_only_answer(r, p) ? MODE_ALL : MODE_CRASHES;
    return last->is_quiet && (p->context & SHELL_BEFORE_AND) ? MODE_CRASHES : MODE_ALL;
}

/* The cases of mr_begin for a command before a pipe; g_free. */
static char *allowed_statuses(const struct rewriting *r, const struct shell_pipeline *p,
                              unsigned answers, bool last_owns_1)
{
    GString *s = g_string_new("0");
    for (int code = 1 + last_owns_1; code <= UINT8_MAX; code++)
        if (spec_exit_ok(r->spec, code))
            g_string_append_printf(s, "|%d", code);
    g_string_append(s, answers & ANSWERS_1 ? "|1" : "");
    g_string_append(s, answers & ANSWERS_123 ? "|123" : "");
    g_string_append(s, answers & ANSWERS_COUNT ? "|?|??|10[01]" : "");
    /* Its standard error may lead to the reader of the outer pipeline. */
    g_string_append(s, p->context & SHELL_PIPED ? "|141" : "");
    g_string_append(s, strstr(r->text, "kill") ? "|143" : ""); /* The script may stop it. */
    g_string_append(s, ") mr_s=0;;");
    /* 126, 127, and SIGILL, ABRT, BUS, FPE, KILL, SEGV, XCPU and XFSZ */
    if ((answers & ANSWERS_ANY) || mode_of(r, p) == MODE_CRASHES)
        g_string_append(s, " 12[67]|13[245679]|15[23]) ;; *) mr_s=0;;");
    return g_string_free(s, FALSE);
}

static enum route route_of(const struct rewriting *r, const struct shell_pipeline *p)
{
    if (p->ends_script && !(p->context & SHELL_TESTED))
        return ROUTE_TASK;
    /* The task may need descriptor 3 until the script begins. */
    const bool shares = !(p->context & (SHELL_NOT_ALONE | SHELL_BACKGROUND)) && r->out != 3 &&
                        !strstr(r->text, "pipefail");
    return shares ? ROUTE_PIPE : ROUTE_SUBSTITUTION;
}

/* Takes the text. */
static void insert(struct rewriting *r, size_t at, char *text)
{
    const struct insertion i = {at, text};
    g_array_append_val(r->insertions, i);
}

static void wrap_command(struct rewriting *r, const struct shell_pipeline *p, guint i)
{
    const struct shell_command *c = command_at(p, i), *last = command_at(p, p->commands->len - 1);
    const struct guarded guarded = {r->text + c->begin, c->end - c->begin, c == last,
                                    last->answers & ANSWERS_1};
    g_autofree char *cases =
        c == last ? g_strdup("") : allowed_statuses(r, p, c->answers, guarded.last_owns_1);
    g_autofree char *subshell = g_strdup_printf("( exec %d>&-; " RESTORE_STATUS, r->records);
    /* set -e must not end the shell before it has read the records. */
    const char *status = c == last && route_of(r, p) == ROUTE_PIPE ? " 0" : "";
    /* The wrapper must outlive the command, so only a program can do without a subshell. */
    insert(r, c->begin,
           g_strdup_printf(" { mr_begin %u '%s'%s; %s", r->g->commands->len, cases, status,
                           c->is_program ? RESTORE_STATUS : subshell));
    insert(r, c->end,
           c->is_program ? g_strdup_printf(" %d>&-; exit; }", r->records)
                         : g_strdup(" ); exit; }"));
    g_array_append_val(r->g->commands, guarded);
}

static void wrap_pipeline(struct rewriting *r, const struct shell_pipeline *p)
{
    const enum mode mode = mode_of(r, p);
    const guint n = p->commands->len, first = command_at(p, 0)->only_prints;
    if (mode == MODE_NONE || n - first < 2)
        return;
    const enum route route = route_of(r, p);
    const guint last = r->g->commands->len + n - first - 1;
    char *before, *after;
    if (route == ROUTE_TASK) {
        before = g_strdup_printf(" { mr_s=$?; exec %d>&%d; " RESTORE_STATUS, r->records, r->g->fd);
        after = g_strdup("; }");
    } else if (route == ROUTE_PIPE) {
        before = g_strdup(" { mr_s=$?; " RESTORE_STATUS);
        after = g_strdup_printf("; command echo >&%d; IFS= command read -r mr_left <&%d; "
                                "mr_judge %u %d \"$mr_left\"; }",
                                r->records, r->out, last, mode != MODE_STATUS);
        r->g->pipe_fds[0] = r->out;
        r->g->pipe_fds[1] = r->records;
    } else {
        /* A function, because the text of a here-document may follow only after the substitution has ended. Its loop is
         * for break and continue, which cannot reach one outside. Its own record has the status under set -o pipefail. */
        before = g_strdup_printf(" { mr_s=$?; mr_pipeline() { exec %d>&1 >&%d %d>&-; "
                                 "mr_begin %u ''; %sfor mr_r in 1; do " RESTORE_STATUS,
                                 r->records, r->out, r->out, last,
                                 p->context & SHELL_TESTED ? "set +e; " : "");
        /* In the background, bash takes the input from a group, but not from a pipeline. */
        after = g_strdup_printf(
            "; done; }; { mr_judge %u %d \"$(mr_pipeline \"$@\")\"; } %d>&1; }%s", last,
            mode != MODE_STATUS, r->out, p->context & SHELL_BACKGROUND ? " <&0" : "");
    }
    insert(r, command_at(p, 0)->begin, before);
    for (guint i = first; i < n; i++)
        wrap_command(r, p, i);
    insert(r, command_at(p, n - 1)->end, after);
    r->collects |= route != ROUTE_TASK;
}

static gint compare_insertions(gconstpointer a, gconstpointer b)
{
    const struct insertion *x = a, *y = b;
    return x->at < y->at ? -1 : x->at > y->at;
}

/* It adds no line, so the shell's messages have the right numbers. */
static char *assemble(const struct rewriting *r)
{
    GString *s = g_string_new(RESTORE_FUNCTION);
    g_string_append_printf(s, BEGIN_FUNCTION, r->records);
    if (r->collects)
        g_string_append_printf(s, JUDGE_FUNCTION, r->g->fd);
    g_array_sort(r->insertions, compare_insertions); /* stable */
    size_t copied = 0;
    for (guint k = 0; k < r->insertions->len; k++) {
        const struct insertion *i = &g_array_index(r->insertions, struct insertion, k);
        g_string_append_len(s, r->text + copied, (gssize)(i->at - copied));
        g_string_append(s, i->text);
        g_free(i->text);
        copied = i->at;
    }
    g_string_append(s, r->text + copied);
    return g_string_free(s, s->len > SCRIPT_MAX);
}

void pipe_guard_init(struct pipe_guard *g, const struct spec *spec, const char *text)
{
    *g = (struct pipe_guard){.fd = 9};
    struct rewriting r = {g, spec, text};
    if (!spec || !strchr(text, '|'))
        return;
    g->commands = g_array_new(FALSE, FALSE, sizeof(struct guarded));
    /* A script that reads PIPESTATUS judges the statuses itself. */
    if (strstr(text, "PIPESTATUS") || !choose_descriptors(&r)) {
        g->script = pipeline_guard(text);
        return;
    }
    g_autoptr(GArray) pipelines = shell_pipelines(text);
    g_autoptr(GArray) insertions = g_array_new(FALSE, FALSE, sizeof(struct insertion));
    r.insertions = insertions;
    for (guint i = 0; i < pipelines->len; i++)
        wrap_pipeline(&r, &g_array_index(pipelines, struct shell_pipeline, i));
    g->script = insertions->len ? assemble(&r) : NULL;
}

bool pipe_guard_open_pipe(const struct pipe_guard *g)
{
    int ends[2];
    if (!g->pipe_fds[0])
        return true;
    if (pipe2(ends, O_CLOEXEC) < 0)
        return false;
    for (int i = 0; i < 2; i++) /* out of each other's way */
        ends[i] = fcntl(ends[i], F_DUPFD_CLOEXEC, 10);
    return dup2(ends[0], g->pipe_fds[0]) >= 0 && dup2(ends[1], g->pipe_fds[1]) >= 0;
}

void pipe_guard_finish(struct pipe_guard *g)
{
    g_free(TAKE(g->script));
    if (g->commands)
        g_array_unref(TAKE(g->commands));
}

/* --- its outcome ------------------------------------------------------------------------------ */

int pipe_guard_judge(const struct pipe_guard *g, const char *records, int status)
{
    bool *ended = g_new0(bool, g->commands->len + 1);
    g_auto(GStrv) all = g_strsplit(records, ",", -1);
    for (char **record = all; *record && WIFEXITED(status); record++) {
        char *end;
        const guint64 number = g_ascii_strtoull(*record, &end, 10);
        if (*end != '=' || number >= g->commands->len)
            continue;
        const int code = (uint8_t)g_ascii_strtoull(end + 1, NULL, 10);
        if (code && !ended[number + 1] &&
            !g_array_index(g->commands, struct guarded, number).is_last) {
            status = W_EXITCODE(code, 0) | (int)(number + 1) << NUMBER_SHIFT;
            break;
        }
        ended[number] = true;
    }
    g_free(ended);
    return status;
}

bool pipe_guard_succeeded(const struct spec *spec, int status)
{
    return !(status >> NUMBER_SHIFT) && WIFEXITED(status) &&
           spec_exit_ok(spec, WEXITSTATUS(status));
}

/* With these, only the status 1 says that nothing was found. */
static bool is_grep(const struct guarded *c)
{
    g_autofree char *text = g_strndup(c->text, c->n);
    return g_regex_match_simple("^\\s*(\\w+=\\S*\\s+)*(\\S*/)?(\\w*grep|rg)\\s", text, G_REGEX_RAW,
                                0);
}

char *pipe_guard_explain(const struct spec *spec, const char *text, int status)
{
    const guint number = (guint)status >> NUMBER_SHIFT;
    const int code = WEXITSTATUS(status);
    struct pipe_guard g;
    pipe_guard_init(&g, number ? spec : NULL, text);
    GString *s = g_string_new(NULL);
    if (g.script && number <= g.commands->len) {
        const struct guarded *c = &g_array_index(g.commands, struct guarded, number - 1);
        g_string_append(s, " of \"");
        escape_line(s, bytes_of(c->text, MIN(c->n, SHOWN_MAX)));
        g_string_append(s, c->n > SHOWN_MAX ? "...\"" : "\"");
        if (code == 1 && c->last_owns_1) {
            g_string_append(s, " (if that is no failure, write it as { COMMAND || true; })");
        } else if (code < 126 && !(code == 2 && is_grep(c))) {
            g_string_append(s, " (if that is no failure, write ok-exit:");
            for (int other = 0; other <= UINT8_MAX; other++)
                if (other == code || spec_exit_ok(spec, other))
                    g_string_append_printf(s, " %d", other);
            g_string_append_c(s, ')');
        }
    }
    pipe_guard_finish(&g);
    return g_string_free(s, FALSE);
}
