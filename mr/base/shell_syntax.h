/* SPDX-License-Identifier: Apache-2.0 */
/*
 * shell_syntax.h - finds the pipelines in a script for sh, and what the script does with their status. Pure.
 *
 * It follows the POSIX grammar into compound commands, functions and substitutions, but not into here-documents or
 * strings that another shell will run. It stops at a syntax error, and at syntax on which dash, bash and busybox
 * disagree. The result then has the pipelines of the complete commands before that.
 */
#pragma once

#include <glib.h>

/* The exit codes with which a command answers a question, and does not report a failure. */
enum shell_answers {
    ANSWERS_1 = 1 << 0,     /* grep, diff, test */
    ANSWERS_123 = 1 << 1,   /* those under xargs */
    ANSWERS_COUNT = 1 << 2, /* those under parallel, which counts them up to 101 */
    /* a loop, whose status is only that of its last round; ls or cat that is silent about missing files */
    ANSWERS_ANY = 1 << 3,
};

struct shell_command {
    size_t begin, end; /* in the text */
    unsigned answers;  /* enum shell_answers */
    bool
        is_program; /* certainly not a built-in, a function or a compound command; contains no pipeline */
    bool only_prints; /* echo or printf */
    bool is_quiet;    /* grep -q: its status is all that it gives */
};

/* Each applies also to what is nested in such a place, and to the functions that are called there. */
enum shell_context {
    SHELL_BEFORE_AND = 1 << 0,
    SHELL_BEFORE_OR = 1 << 1,
    SHELL_CONDITION = 1 << 2, /* of if, while or until; or after ! */
    SHELL_BACKGROUND = 1 << 3,
    SHELL_PIPED = 1 << 4, /* within a command of another pipeline that is not the last */
    /* It may run beside another pipeline, or after code that we have not seen: in a function, in a command of another
     * pipeline, in <(...), or in a script that has . or eval. */
    SHELL_NOT_ALONE = 1 << 5,
    /* These do not reach a substitution in a command's arguments, whose status is lost. */
    SHELL_TESTED = SHELL_BEFORE_AND | SHELL_BEFORE_OR | SHELL_CONDITION,
};

struct shell_pipeline {
    GArray *commands; /* of struct shell_command; at least two */
    unsigned context; /* enum shell_context */
    bool ends_script; /* it runs at most once, and no command follows */
};

/* Of struct shell_pipeline, ordered by their ends; g_array_unref. */
GArray *shell_pipelines(const char *text);
